//! `ksql-migrations.properties`.

use std::path::{Path, PathBuf};

use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_cli_common::properties::Properties;
use klamm_common::config::security_keys::is_security_key;
use klamm_net_client::config::secrets::shown_key;
use klamm_schema_client::Settings;

use super::files;
use crate::remote::{Remote, TIMEOUT_S};
use crate::shell::api::Api;

pub(super) const CONFIG_FILE: &str = "ksql-migrations.properties";
const DIRECTORY: &str = "migrations";
const URL: &str = "ksql.server.url";

/// The stream or the table of the metadata.
pub(super) struct Source {
    pub(super) name: String,
    pub(super) topic: Option<String>,
}

pub(super) struct Project {
    pub(super) directory: PathBuf,
    pub(super) stream: Source,
    pub(super) table: Source,
    pub(super) replicas: Option<u16>,
    url: String,
    /// Credentials and TLS settings, with the keys of the shell.
    client: Vec<(String, String)>,
}

impl Project {
    pub(super) fn read(file: &Path) -> Result<Self, Failure> {
        let invalid = |why: String| Failure::new(Exit::Usage, format!("cannot use {}", file.display()), why);
        let properties = Properties::read(file)?;
        let mut given: std::collections::BTreeMap<_, _> =
            properties.pairs().map(|(key, value)| (key, value.trim())).collect();
        given.retain(|_, value| !value.is_empty());
        let mut take = |key: &str| given.remove(key).map(str::to_owned);

        let [stream, table] = [("stream", "MIGRATION_EVENTS"), ("table", "MIGRATION_SCHEMA_VERSIONS")].map(
            |(kind, default)| Source {
                name: take(&format!("ksql.migrations.{kind}.name")).unwrap_or_else(|| default.into()),
                topic: take(&format!("ksql.migrations.{kind}.topic.name")),
            },
        );
        let replicas = take("ksql.migrations.topic.replicas").map(|text| text.parse()).transpose();
        let replicas =
            replicas.map_err(|_| invalid("ksql.migrations.topic.replicas is not a number".into()))?;
        let directory = take("ksql.migrations.dir.override")
            .map_or_else(|| file.with_file_name(DIRECTORY), PathBuf::from);
        let url = take(URL).ok_or_else(|| invalid(format!("{URL} is missing")))?;

        let mut client = match (take("ksql.auth.basic.username"), take("ksql.auth.basic.password")) {
            (Some(name), Some(password)) => {
                vec![("basic.auth.user.info".to_owned(), format!("{name}:{password}"))]
            }
            (None, None) => Vec::new(),
            _ => {
                return Err(invalid(
                    "ksql.auth.basic.username and ksql.auth.basic.password belong together".into(),
                ));
            }
        };
        if take("ssl.verify.host").is_some_and(|value| value.eq_ignore_ascii_case("false"))
            && url.starts_with("https:")
        {
            client.push(("ssl.endpoint.identification.algorithm".into(), String::new()));
        }
        // It only selects HTTP/2.
        take("ssl.alpn");

        for (key, value) in given {
            match key.contains("auth") || key.starts_with("ssl.") || is_security_key(key) {
                true => client.push((key.into(), value.into())),
                false => say(&format!("warning: the setting {} has no effect", shown_key(key, value, false))),
            }
        }
        Ok(Self { directory, stream, table, replicas, url, client })
    }

    /// Without credentials of its own, a project uses those of the profile for its URL.
    pub(super) fn connect(&self) -> Result<Remote, Failure> {
        Remote::connect(|| match self.client.is_empty() {
            true => Api::find(Some(&self.url), None, TIMEOUT_S),
            false => Api::at(&self.url, self.client.iter().map(|(key, value)| (&**key, &**value)), TIMEOUT_S),
        })
    }
}

/// Returns the properties file.
pub(super) fn create(directory: &Path, url: &str) -> Result<PathBuf, Failure> {
    let failed = |exit, why: String| Failure::new(exit, "cannot create the project", why);
    Settings::new(url)
        .map_err(|_| failed(Exit::Usage, "a URL must have the form http[s]://HOST[:PORT][/PATH]".into()))?;
    std::fs::create_dir_all(directory.join(DIRECTORY))
        .map_err(|error| failed(Exit::Failure, format!("{}: {error}", directory.display())))?;
    files::write_new(directory.join(CONFIG_FILE), &format!("{URL}={}\n", url.trim()))
}
