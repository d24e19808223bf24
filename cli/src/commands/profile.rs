//! `klamm profile`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use klamm_cli_base::secrets;
use serde_json::{Map, Value, json};

use crate::client_properties::ClientProperties;
use crate::connection::ClusterOptions;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::profiles::{Profiles, SERVERS};
use crate::properties::{Properties, parse_setting};
use crate::render::{print_json, print_line, print_table};

/// Saves connection settings under a name, for `--profile` and `KLAMM_PROFILE`.
#[derive(Debug, Args)]
pub struct Profile {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Saves broker addresses and client settings under a name
    #[command(visible_alias = "create")]
    Add(Add),
    /// Lists the profiles
    List,
    /// Shows the settings of a profile, without secrets
    Show {
        /// Name of the profile
        name: String,
    },
    /// Sets the default profile, for commands that specify no cluster
    Use {
        /// Name of the profile
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Use no profile by default
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Deletes a profile
    #[command(visible_alias = "delete")]
    Remove {
        /// Name of the profile
        name: String,
    },
}

#[derive(Debug, Args)]
struct Add {
    /// Name of the profile
    name: String,
    /// Brokers to connect to [default: bootstrap.servers of the client settings]
    #[arg(short = 'b', long = "bootstrap-server", visible_alias = "bootstrap", value_name = "HOST:PORT,...")]
    servers: Option<String>,
    /// A client properties file to copy into the profile
    #[arg(long = "command-config", value_name = "FILE")]
    file: Option<PathBuf>,
    /// A client setting that overrides the file; may be repeated
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_setting)]
    settings: Vec<(String, String)>,
    /// Replace an existing profile of this name
    #[arg(long)]
    force: bool,
}

impl Profile {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let profiles = Profiles::of_user()?;
        let (text, value) = match self.action {
            Action::List => return list(context, &profiles),
            Action::Show { name } => return show(context, &profiles.file(&name)?),
            Action::Add(add) => {
                let file = add.save(&profiles)?.display().to_string();
                (format!("Saved profile {} in {file}.", add.name), json!({ "added": add.name, "file": file }))
            }
            Action::Use { name, .. } => {
                profiles.set_default(name.as_deref())?;
                let text = match &name {
                    Some(name) => format!("Commands that specify no cluster now use profile {name}."),
                    None => "No profile is used by default.".to_owned(),
                };
                (text, json!({ "default": name }))
            }
            Action::Remove { name } => {
                profiles.remove(&name)?;
                (format!("Deleted profile {name}."), json!({ "removed": name }))
            }
        };
        if context.is_json() {
            print_json(&value);
        } else {
            print_line(&text);
        }
        Ok(())
    }
}

impl Add {
    fn save(&self, profiles: &Profiles) -> Result<PathBuf, Failure> {
        let refused =
            |why: &str| Failure::new(Exit::Usage, format!("cannot save profile {}", self.name), why);
        if !self.force && profiles.file(&self.name).is_ok() {
            return Err(refused("it already exists").next("add --force to replace it"));
        }
        // Placeholders such as ${env:PASSWORD} are copied as they are, and resolved on each use.
        let copied = self.file.as_deref().map(Properties::parse).transpose()?.unwrap_or_default();
        let copied = copied.into_iter().map(|entry| (entry.key, entry.value.trim().to_owned()));
        let servers = self.servers.clone().map(|servers| (SERVERS.to_owned(), servers));
        let mut pairs: Vec<(String, String)> = Vec::new();
        for (key, value) in copied.chain(self.settings.iter().cloned()).chain(servers) {
            pairs.retain(|(other, _)| *other != key);
            let value =
                if key.ends_with(".location") || key.ends_with(".file") { absolute(value) } else { value };
            pairs.push((key, value));
        }
        let Some((_, servers)) = pairs.iter().find(|(key, _)| key == SERVERS) else {
            return Err(refused("it has no broker address").next("add --bootstrap-server HOST:PORT"));
        };
        if !pairs.iter().any(|(_, value)| value.contains("${")) {
            ClusterOptions::of(servers).with(ClientProperties::read(None, &pairs)?)?.addresses()?;
        }
        profiles.save(&self.name, &pairs)
    }
}

/// A profile is used from any directory, so it holds absolute paths.
fn absolute(path: String) -> String {
    match std::path::absolute(&path) {
        Ok(absolute) if !path.starts_with("${") => absolute.display().to_string(),
        _ => path,
    }
}

fn list(context: &Context, profiles: &Profiles) -> Outcome {
    let default = profiles.default_name();
    let (mut rows, mut values) = (Vec::new(), Vec::new());
    for name in profiles.names() {
        let entries = Properties::parse(&profiles.file(&name)?)?;
        let get =
            |key: &str| entries.iter().rev().find(|entry| entry.key == key).map(|entry| entry.value.trim());
        let (servers, protocol) =
            (get(SERVERS).unwrap_or_default(), get("security.protocol").unwrap_or("PLAINTEXT"));
        let is_default = default.as_ref() == Some(&name);
        values.push(json!({ "name": name, "bootstrap_servers": servers, "security_protocol": protocol, "default": is_default }));
        rows.push(
            [name.as_str(), servers, protocol, if is_default { "yes" } else { "" }].map(str::to_owned).into(),
        );
    }
    if context.is_json() {
        print_json(&Value::Array(values));
    } else {
        print_table(context, &["NAME", "BOOTSTRAP SERVERS", "PROTOCOL", "DEFAULT"], rows);
    }
    Ok(())
}

fn show(context: &Context, file: &Path) -> Outcome {
    let entries = Properties::parse(file)?;
    let shown = entries.iter().map(|entry| {
        let is_known = ClientProperties::knows(&entry.key);
        (
            secrets::shown_key(&entry.key, &entry.value, is_known),
            secrets::shown_value(&entry.key, &entry.value, is_known),
        )
    });
    if context.is_json() {
        let settings: Map<String, Value> = shown.map(|(key, value)| (key, value.into())).collect();
        print_json(&json!({ "file": file.display().to_string(), "settings": settings }));
    } else {
        print_line(&format!("# {}", file.display()));
        shown.for_each(|(key, value)| print_line(&format!("{key}={value}")));
    }
    Ok(())
}
