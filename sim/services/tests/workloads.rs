//! Every workload holds and repeats, and its runs can be named, replayed and shrunk. `.ci/run` has longer campaigns.

use klamm_sim::campaign::{CampaignOptions, Shard, campaign, rows};
use klamm_sim::run::{Options, run};
use klamm_sim::swarm::Size;
use klamm_sim::trace::Detail;
use klamm_sim::{replay, shrink, workload};
use klamm_sim_host::{Checker, Cluster, Draw, Stage, Workload};

fn options(name: &str, bug: Option<&str>) -> Options {
    klamm_sim_services::all().into_iter().for_each(workload::register);
    let mut options = Options { size: Size::Small, ..Options::default() };
    options.select(Some(name), bug).expect("the names are known");
    options
}

#[test]
fn every_workload_holds_and_a_trace_does_not_change_its_digest() {
    for workload in klamm_sim_services::all() {
        let (name, options) = (workload.name(), options(workload.name(), None));
        let plain = run(1, &options);
        assert_eq!(plain.failure, None, "{name}");
        let traced = run(1, &Options { trace: Some(Detail::All), ..options });
        assert_eq!((plain.digest, plain.events), (traced.digest, traced.events), "{name}");
        assert!(traced.trace.expect("it was requested").render().contains(">> "), "{name}");
    }
}

#[test]
fn a_bug_of_a_workload_is_found_shrunk_and_replayed() {
    let options = options("groups", Some("revocation-not-awaited"));
    let seed =
        (1..20).find(|seed| run(*seed, &options).failure.is_some()).expect("most runs have a revocation");
    let shrunk = shrink::shrink(seed, &options, 1, &mut |progress| progress.runs < 12).expect("it fails");
    let violation = shrunk.outcome.failure.clone().expect("it still fails");
    assert_eq!(violation.code(), "REVOKE");
    assert!(workload::meaning(&violation).contains("before its owner had confirmed"));
    let (seed, parsed, digest) = shrink::parse(&shrink::token(&shrunk)).expect("a token can be read");
    assert_eq!((&parsed, run(seed, &parsed).digest), (&shrunk.options, digest));
    assert_eq!(
        replay::read(&replay::write(&shrunk.outcome, &options)).expect("it can be read").options,
        options
    );
}

#[test]
fn unknown_names_are_rejected_with_the_known_ones() {
    let mut options = options("admin", None);
    assert!(options.select(Some("nonsense"), None).unwrap_err().contains("groups"));
    assert!(options.select(Some("admin"), Some("loss-ignored")).unwrap_err().contains("timeout-as-success"));
}

#[test]
fn a_fault_of_the_second_cluster_or_of_a_process_can_be_left_out() {
    let mut options = options("copier", None);
    options.wanted =
        ["reset at 2s", "process-crash at 2s"].map(|it| klamm_sim::faults::Wanted::parse(it).unwrap()).into();
    let whole = run(2, &options);
    let find =
        |text: &str| whole.decisions.iter().find(|it| it.time.as_ms() == 2_000 && it.text.starts_with(text));
    let second = find("in cluster target").expect("the second cluster has faults");
    let process = find("sender").or(find("receiver")).expect("a process has crashed");
    options.cuts.strikes = [second, process].map(|it| (it.fault, it.turn)).into();
    let less = run(2, &options);
    assert!(!less.decisions.iter().any(|it| options.cuts.strikes.contains(&(it.fault, it.turn))));
    assert_eq!(
        less.decisions.iter().filter(|it| it.time.as_ms() == 2_000).count(),
        1,
        "the first cluster keeps its own"
    );
    assert_ne!(less.digest, whole.digest);
}

/// Requires comparisons, and makes none.
struct Idle;

impl Workload for Idle {
    fn name(&self) -> &str {
        "idle"
    }

    fn description(&self) -> &str {
        "nothing"
    }

    fn clusters(&self, _: &mut Draw) -> Vec<Cluster> {
        vec![Cluster::new("default")]
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn workload::Activity> {
        stage.require_comparisons();
        klamm_sim_host::host(stage, Vec::new(), Self)
    }
}

impl Checker for Idle {
    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        None
    }
}

#[test]
fn a_run_that_has_compared_nothing_fails() {
    let workload = Some(workload::Selection::new(std::sync::Arc::new(Idle)));
    let outcome = run(1, &Options { size: Size::Small, workload, ..Options::default() });
    assert_eq!(outcome.failure.unwrap().code(), "EMPTY");
}

#[test]
fn the_counts_of_a_campaign_survive_its_file_and_include_sasl() {
    let run = Options { size: Size::One, ..options("reader", None) };
    let options =
        CampaignOptions { first_seed: 1, seeds: 10, jobs: 1, failures_max: 1, shard: Shard::default(), run };
    let summary = campaign(&options, &|_| true);
    assert!(summary.work().comparisons["STALE"] > 0 && summary.work().operations["SaslAuthenticate"] > 0);

    let mut merged = rows::Merged::default();
    merged.add(&rows::write(&options, &summary)).unwrap();
    assert_eq!(merged.summary.work(), summary.work());
}

#[test]
fn the_manual_has_each_workload_and_the_sentence_of_each_waiver() {
    let page = include_str!("../../../docs/simulate/workloads.md");
    for waiver in klamm_sim_host::waivers::ALL {
        assert!(page.contains(&format!("| `{}` | {} |", waiver.name, waiver.contract)), "{}", waiver.name);
    }
    for workload in klamm_sim_services::all() {
        assert!(page.contains(&format!("`{}`", workload.name())), "{}", workload.name());
    }
}
