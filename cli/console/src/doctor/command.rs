//! `klamm doctor`.

use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use klamm_cli_base::connection::{AdminSession, ClusterOptions};
use klamm_cli_base::context::Context;
use klamm_cli_base::exit::{Exit, Failure, Outcome};
use klamm_cli_base::logging::say;
use klamm_cli_base::render::{counted, print_json, print_line};
use serde_json::{Value, json};

use super::Finding;
use crate::auth::{Admission, Login, Session};
use crate::clusters::Cluster;
use crate::fields::Fields;
use crate::sampler::Sample;
use crate::{Backend, Console, Visit, ui};

#[derive(Debug, Args)]
pub struct Doctor {
    /// How long to watch groups that have lag: at least twice the time between their commits
    #[arg(long, value_name = "SECONDS", default_value_t = 12)]
    watch: u16,
    #[command(flatten)]
    cluster: ClusterOptions,
}

impl Doctor {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        let (findings, sample) = self.examine()?;
        let severity = |finding: &Finding| if finding.is_problem { "problem" } else { "warning" };
        if context.is_json() {
            let entry = |finding: &Finding| json!({"check": finding.check, "severity": severity(finding), "what": finding.what, "next": finding.next});
            print_json(&json!({"findings": findings.iter().map(entry).collect::<Value>()}));
        } else if findings.is_empty() {
            print_line(&format!(
                "Nothing is wrong with {} and {}.",
                counted(sample.topics.len(), "topic"),
                counted(sample.groups.len(), "group")
            ));
        } else {
            for finding in &findings {
                print_line(
                    format!(
                        "{}: {}\n  {}",
                        severity(finding),
                        ui::visible(&finding.what),
                        ui::visible(&finding.next)
                    )
                    .trim_end(),
                );
            }
        }
        match findings.len() {
            0 => Ok(()),
            count => {
                Err(Failure::new(Exit::Violation, "the cluster needs attention", counted(count, "finding")))
            }
        }
    }

    /// It looks at the cluster as the administrator of `klamm console` does.
    fn examine(&self) -> Result<(Vec<Finding>, Sample), Failure> {
        let mut admin = AdminSession::open(&self.cluster)?;
        let runtime = admin.runtime.handle().clone();
        let _inside = runtime.enter();
        let earlier = Sample::take(&mut admin, &[])?;
        if earlier.groups.values().any(|group| group.lag() > Some(0)) {
            say(&format!("Watching the consumer groups for {} s.", self.watch));
            std::thread::sleep(Duration::from_secs(self.watch.into()));
        }
        let (now, described, quorum) =
            (Sample::take(&mut admin, &[])?, admin.describe_cluster()?, admin.describe_quorum_soon());

        let cluster = Arc::new(Cluster::first(self.cluster.clone()));
        let session = Arc::new(Session::new(Login::of_administrator("", &cluster), Arc::default()));
        let backend = Backend::Standalone(Box::new(Admission::Password(String::new(), vec![cluster])));
        let console = Arc::new(Console::new(backend, Arc::default(), true));
        let mut visit = Visit {
            console: &console,
            session: &session,
            admin: &mut admin,
            fields: &Fields(Vec::new()),
            draft: None,
        };
        let mut findings = super::examine(&mut visit, &described, quorum.as_ref().ok(), &earlier, &now);
        findings.extend(quorum.err().map(|failure| Finding::unchecked("The quorum and the disks", &failure)));
        if admin.is_kept_waiting()
            || !now.has_all_groups
            || now.groups.values().any(|group| group.topics.is_none())
        {
            findings.push(Finding::warning(
                "unchecked",
                "Some checks are incomplete, because a broker did not respond in time.",
                "Try again.",
            ));
        }
        Ok((findings, now))
    }
}
