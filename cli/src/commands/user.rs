//! `klamm user`.

use std::io::{BufRead as _, IsTerminal as _};
use std::path::PathBuf;
use std::process::Command;

use clap::{Args, Subcommand};
use klamm_access::Role;
use klamm_cli_base::service_profile::{self, scram_login};
use klamm_client::admin::UserChange;
use klamm_core::security::Principal;
use klamm_core::security::sasl::Scram;
use serde_json::{Value, json};

use crate::access::{role_rules, told};
use crate::connection::{AdminSession, ClusterOptions, all_or_failure, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::profiles::{Profiles, SERVERS};
use crate::properties::Properties;
use crate::render::{print_json, print_line, print_table};
use crate::users::{NewUser, random_password};

/// Shows, adds and removes those who can log in by SCRAM.
#[derive(Debug, Args)]
pub struct User {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists SCRAM users with their mechanisms
    List,
    /// Adds a user or changes a password; reads the password from stdin
    Add {
        /// Name of the user
        name: String,
        /// Only for this mechanism [default: SCRAM-SHA-256 and SCRAM-SHA-512]
        #[arg(short, long, value_parser = parse_mechanism)]
        mechanism: Option<Scram>,
        /// Read the password from the first line of this file
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// Number of hash iterations [default: 4096]
        #[arg(short, long, value_name = "TIMES")]
        iterations: Option<u32>,
        /// Grant a role, such as owner:payroll or admin; may be repeated
        #[arg(long, value_name = "ROLE[:PREFIX]")]
        role: Vec<String>,
        /// Save a profile with the user's name and password, for the cluster of the current profile. Without --password-file, the
        /// password is generated
        #[arg(long)]
        save_profile: bool,
    },
    /// Removes the SCRAM credentials of users
    Remove {
        /// Names of users
        #[arg(required = true)]
        names: Vec<String>,
        /// Only for this mechanism
        #[arg(short, long, value_parser = parse_mechanism)]
        mechanism: Option<Scram>,
    },
}

fn parse_mechanism(text: &str) -> Result<Scram, String> {
    Scram::parse(text).ok_or_else(|| "expected SCRAM-SHA-256 or SCRAM-SHA-512".into())
}

impl User {
    pub(super) fn run(self, context: &Context) -> Outcome {
        match self.action {
            Action::List => list(context, &mut AdminSession::open(&self.cluster)?),
            Action::Add { name, mechanism, password_file, iterations, role, save_profile } => {
                let acls =
                    role.iter().map(|text| acls_of(text, &name)).collect::<Result<Vec<_>, _>>()?.concat();
                let base = save_profile.then(|| profile_base(&self.cluster, &name)).transpose()?;
                let password = if save_profile && password_file.is_none() {
                    random_password()
                } else {
                    read_password(&name, password_file)?
                };
                let scrams = mechanism.map_or(Scram::ALL.to_vec(), |scram| vec![scram]);
                let users: Vec<UserChange> = scrams
                    .into_iter()
                    .map(|scram| NewUser::new(&name, scram, &password, iterations).map(NewUser::into_change))
                    .collect::<Result<_, _>>()?;
                let mut admin = AdminSession::open(&self.cluster)?;
                // A request changes each user once.
                for user in users {
                    all_or_failure("cannot add the user", admin.alter_users(vec![user])?)?;
                }
                if let Some(mut settings) = base {
                    let own = self.cluster.properties.get("sasl.mechanism").and_then(Scram::parse);
                    settings.extend(scram_login(
                        mechanism.or(own).unwrap_or(Scram::Sha512).name(),
                        &name,
                        &password,
                    ));
                    let file = Profiles::of_user()?.save(&name, &settings)?;
                    say(&format!("saved profile {name}, with the password, in {}", file.display()));
                }
                if !acls.is_empty() {
                    told(admin.create_acls(acls)?)?;
                }
                report(context, "added", &[name]);
                Ok(())
            }
            Action::Remove { names, mechanism } => {
                let mut admin = AdminSession::open(&self.cluster)?;
                remove(&mut admin, &names, mechanism)?;
                report(context, "removed", &names);
                Ok(())
            }
        }
    }
}

fn acls_of(binding: &str, user: &str) -> Result<Vec<klamm_core::security::acl::Acl>, Failure> {
    let (role, scope) = binding.split_once(':').unwrap_or((binding, ""));
    let role = Role::parse(role).map_err(|why| Failure::new(Exit::Usage, "invalid role", why))?;
    role_rules(role, &Principal::user(user), scope)
}

/// The settings of the current profile, without its credentials.
fn profile_base(cluster: &ClusterOptions, name: &str) -> Result<Vec<(String, String)>, Failure> {
    let refuse = |why: &str| Failure::new(Exit::Usage, format!("cannot save profile {name}"), why);
    let current = service_profile::selected()
        .ok_or_else(|| refuse("this command uses no profile to copy").next("add --profile NAME"))?;
    let file = Profiles::of_user()?.path(name)?;
    if file.exists() && Properties::read(&file)?.get(SERVERS) != Some(&cluster.shown()) {
        return Err(refuse("it exists for another cluster")
            .next(format!("delete it with `klamm profile remove {name}`")));
    }

    let shared = Properties::parse(current)?.into_iter().map(|entry| (entry.key, entry.value));
    let shared =
        shared.filter(|(key, _)| !["sasl.", "ssl.key", SERVERS].iter().any(|start| key.starts_with(start)));
    Ok(std::iter::once((SERVERS.to_owned(), cluster.shown())).chain(shared).collect())
}

fn report(context: &Context, what: &str, names: &[String]) {
    if context.is_json() {
        print_json(&json!({ what: names }));
    } else {
        print_line(&format!("{what} {}", names.join(", ")));
    }
}

/// Nobody sees a password in the list of processes: so it is no argument.
fn read_password(name: &str, file: Option<PathBuf>) -> Result<String, Failure> {
    let read = match &file {
        Some(file) => {
            std::fs::read_to_string(file).map(|text| text.lines().next().unwrap_or_default().to_owned())
        }
        None => {
            let stdin = std::io::stdin();
            let is_typed = stdin.is_terminal();
            if is_typed {
                say(&format!("password for {name}:"));
                show_typing(false);
            }
            let mut line = String::new();
            let read = stdin.lock().read_line(&mut line);
            if is_typed {
                show_typing(true);
            }
            read.map(|_| line.trim_end_matches(['\r', '\n']).to_owned())
        }
    };
    let what = "cannot read the password";
    let password = read.map_err(|error| Failure::new(Exit::Failure, what, error))?;
    match password.is_empty() {
        true => {
            let next = format!("for example: echo SECRET | klamm user add {name}");
            Err(Failure::new(Exit::Usage, what, "the password is empty").next(next))
        }
        false => Ok(password),
    }
}

/// Has the terminal show what is typed, or not.
fn show_typing(shown: bool) {
    // Where there is no such command the password is seen on the screen, and nowhere else.
    let _ = Command::new("stty").arg(if shown { "echo" } else { "-echo" }).status();
}

fn remove(admin: &mut AdminSession, names: &[String], mechanism: Option<Scram>) -> Outcome {
    let known = admin.describe_users(names.iter().map(|name| name.as_str().into()).collect())?;
    let (known, failure) = split("cannot remove the user", known, |name| name.to_string());
    for scram in mechanism.map_or(Scram::ALL.to_vec(), |scram| vec![scram]) {
        let has = |mechanisms: &[(Scram, u32)]| mechanisms.iter().any(|(of, _)| *of == scram);
        let changes: Vec<UserChange> = known
            .iter()
            .filter(|(_, mechanisms)| mechanism.is_some() || has(mechanisms))
            .map(|(name, _)| UserChange::Remove(name.clone(), scram))
            .collect();
        if !changes.is_empty() {
            all_or_failure("cannot remove the user", admin.alter_users(changes)?)?;
        }
    }
    failure.map_or(Ok(()), Err)
}

fn list(context: &Context, admin: &mut AdminSession) -> Outcome {
    let (users, failure) =
        split("cannot list the users", admin.describe_users(Vec::new())?, |name| name.to_string());
    if context.is_json() {
        let mechanism = |(scram, iterations): &(Scram, u32)| json!({ "mechanism": scram.name(), "iterations": iterations });
        let users = users.iter().map(|(name, mechanisms)| {
            let mechanisms: Vec<Value> = mechanisms.iter().map(mechanism).collect();
            json!({ "name": **name, "mechanisms": mechanisms })
        });
        print_json(&Value::Array(users.collect()));
    } else {
        let row = |(name, mechanisms): (&klamm_wire::Str, &Vec<(Scram, u32)>)| {
            vec![
                name.to_string(),
                mechanisms.iter().map(|(scram, _)| scram.name()).collect::<Vec<_>>().join(", "),
            ]
        };
        print_table(context, &["USER", "MECHANISMS"], users.iter().map(row).collect());
    }
    failure.map_or(Ok(()), Err)
}
