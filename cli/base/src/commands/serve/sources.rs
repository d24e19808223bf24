//! Collects a node's configuration: its properties file, environment variables, mounted files, Java options and the JAAS file.

use std::path::{Path, PathBuf};

use klamm_core::config::{Config, Settings, is_security_key};
use klamm_core::properties::Property;
use klamm_core::security::sasl::Mechanism;
use klamm_net::java::Options;

use super::bitnami::{self, Bitnami};
use super::environment::{self, Variables};
use super::first_start::{self, FirstStart};
use super::login_file::{self, SaslListener, get};
use crate::exit::{Exit, Failure};
use crate::jaas::JaasFile;
use crate::java_options::{self, Features, TRUSTSTORE_KEYS};
use crate::properties::Properties;
use crate::secrets;

/// Where Kafka's image looks for a mounted file, and where it has the default one, which a mount can replace.
const MOUNTED: [&str; 2] = ["mnt/shared/config/server.properties", "etc/kafka/docker/server.properties"];
/// The value of `KAFKA_LOG_DIRS` in Klamm's image.
const IMAGE_LOG_DIRS: &str = "/var/lib/klamm";

/// Something outside the properties that has no effect.
pub(super) struct Note {
    pub(super) subject: String,
    pub(super) reason: String,
    /// It concerns security, so it is logged by default.
    pub(super) is_warning: bool,
}

impl Note {
    pub(super) fn warning(subject: String, reason: impl Into<String>) -> Self {
        Self { subject, reason: reason.into(), is_warning: true }
    }
}

/// Everything that configures a node.
#[derive(Default)]
pub(super) struct Sources {
    pub(super) properties: Properties,
    /// How many of the last properties stand for the JAAS file.
    pub(super) from_jaas_file: usize,
    pub(super) notes: Vec<Note>,
    /// Only with configuration from the environment.
    pub(super) first_start: Option<FirstStart>,
}

/// What a node is started with.
pub(super) struct Request<'a> {
    /// `--config`.
    pub(super) file: Option<&'a Path>,
    /// `--config-from-env`.
    pub(super) with_environment: bool,
    pub(super) variables: Variables,
    pub(super) options: &'a Options,
    /// The root directory, below which files are mounted.
    pub(super) root: &'a Path,
}

impl Sources {
    /// Variables override the file, as in Kafka's images. The JAAS file applies where neither has a `sasl.jaas.config`.
    pub(super) fn gather(mut request: Request<'_>) -> Result<Self, Failure> {
        let mut sources = Self::default();
        let (mut bitnami, mut mounted_jaas) = (None, None);
        if request.with_environment {
            bitnami = Bitnami::take(&mut request.variables, request.root)?;
            mounted_jaas = bitnami::mounted(request.root, "kafka_jaas.conf");
            sources.read_environment(&request, bitnami.as_ref())?;
        } else {
            sources.properties = request.file.map(Properties::read).transpose()?.unwrap_or_default();
            sources.note_unread_variables(&request.variables);
        }
        secrets::check_swallowed(&sources.properties)?;
        // Whatever is wrong with the keys is reported later. Only listeners and roles are needed here.
        let config = Settings::examine(Config::default(), sources.properties.pairs()).0.config;
        let jaas_file = match (JaasFile::named_by(request.options)?, mounted_jaas) {
            (None, Some(file)) => Some(JaasFile::read(&file, request.options)?),
            (named, _) => named,
        };
        if request.with_environment {
            let arguments = request.variables.get(first_start::ARGUMENTS).cloned().unwrap_or_default();
            let controllers = bitnami.as_ref().and_then(|bitnami| bitnami.get(bitnami::INITIAL_CONTROLLERS));
            let controllers =
                controllers.map(|list| format!("--initial-controllers {list}")).unwrap_or_default();
            let mut first_start = FirstStart::parse(&format!("{arguments} {controllers}"), &config)?;
            if let Some(bitnami) = &bitnami {
                sources.add_defaults(Bitnami::mechanisms(&sources.properties, &config));
                sources.add_defaults(bitnami.tls(&sources.properties, &config)?);
                let results = (&mut first_start.users, &mut sources.notes);
                let texts = bitnami.sasl(&sources.properties, &config, jaas_file.is_some(), results)?;
                sources.add_defaults(texts);
            }
            sources.first_start = Some(first_start);
        }
        sources.apply_java(&request, &config, jaas_file.as_ref())?;
        Ok(sources)
    }

    fn read_environment(&mut self, request: &Request<'_>, bitnami: Option<&Bitnami>) -> Result<(), Failure> {
        let mounted = MOUNTED
            .map(|file| request.root.join(file))
            .into_iter()
            .chain(bitnami::mounted(request.root, "server.properties"));
        let mut files: Vec<PathBuf> = request.file.map(Path::to_owned).into_iter().collect();
        for file in mounted.filter(|file| file.exists()) {
            match files.first() {
                Some(first) if first.canonicalize().ok() != file.canonicalize().ok() => {
                    let why = format!("{} is mounted too, and would be ignored", file.display());
                    return Err(Failure::new(Exit::Usage, format!("cannot use {}", first.display()), why)
                        .next("remove one of them"));
                }
                _ => files.push(file),
            }
        }
        let mut entries = files.first().map(|file| Properties::parse(file)).transpose()?.unwrap_or_default();
        let mut variables = environment::entries(&request.variables, request.root)?;
        // The image's default yields to a mounted file and to Bitnami's volume.
        if request.file.is_none() && variables.get("log.dirs").is_some_and(|dirs| dirs == IMAGE_LOG_DIRS) {
            let volume = request.root.join("bitnami/kafka");
            if entries.iter().any(|entry| entry.key == "log.dirs" || entry.key == "log.dir") {
                variables.remove("log.dirs");
            } else if bitnami.is_some()
                && volume.exists()
                && !crate::formatting::is_formatted(Path::new(IMAGE_LOG_DIRS))
            {
                variables.insert("log.dirs".to_owned(), volume.join("data").display().to_string());
            }
        }
        for (key, value) in bitnami.map(Bitnami::entries).transpose()?.unwrap_or_default() {
            if is_security_key(&key) && variables.get(&key).is_some_and(|other| *other != value) {
                let why =
                    format!("a KAFKA_CFG_* variable and a KAFKA_* variable give different values for {key}");
                return Err(
                    Failure::new(Exit::Usage, "cannot use the environment", why).next("remove one of them")
                );
            }
            variables.insert(key, value);
        }
        entries.extend(variables.into_iter().map(|(key, value)| Property { key, value, line: 0 }));
        let name = match files.first() {
            Some(file) => format!("{} with the environment", file.display()),
            None => "the environment".to_owned(),
        };
        self.properties = Properties::resolved(name, entries)?;
        self.add_listeners()
    }

    /// As Kafka's image does: a container listens on every interface, because nothing else can reach its loopback address.
    fn add_listeners(&mut self) -> Result<(), Failure> {
        if self.properties.get("listeners").is_some() {
            return Ok(());
        }
        if let Some(advertised) = self.properties.get("advertised.listeners") {
            self.properties.push("listeners".to_owned(), everywhere(advertised));
            return Ok(());
        }
        let is_for_listeners = |key: &&str| key.starts_with("ssl.") || key.starts_with("sasl.");
        if let Some(key) = self.properties.pairs().map(|(key, _)| key).find(is_for_listeners) {
            let why = format!(
                "{key} is set, but no listener is, so the node would accept PLAINTEXT on every interface"
            );
            return Err(Failure::new(Exit::Usage, format!("cannot use {}", self.properties.name()), why)
                .next("set KAFKA_LISTENERS"));
        }
        self.properties.push("listeners".to_owned(), "PLAINTEXT://:9092".to_owned());
        self.properties.push("advertised.listeners".to_owned(), "PLAINTEXT://localhost:9092".to_owned());
        Ok(())
    }

    fn add_defaults(&mut self, defaults: Vec<(String, String)>) {
        for (key, value) in defaults {
            if get(&self.properties, &key).is_none() {
                self.properties.push(key, value);
            }
        }
    }

    fn add_default_truststore(&mut self, config: &Config, options: &Options) {
        for (listener, _) in config.secured_listeners.iter().filter(|(_, protocol)| protocol.uses_tls()) {
            let own = |key: &str| format!("listener.name.{}.{key}", listener.to_lowercase());
            let value = |key: &str| get(&self.properties, &own(key)).or(get(&self.properties, key));
            if TRUSTSTORE_KEYS.iter().all(|key| value(key).is_none_or(str::is_empty)) {
                for (key, value) in java_options::default_truststore(options) {
                    self.properties.push(own(key), value.to_owned());
                }
            }
        }
    }

    fn note_unread_variables(&mut self, variables: &Variables) {
        for (name, _) in variables.iter().filter(|(name, value)| !environment::is_service_link(name, value)) {
            if environment::key_of(name).is_some_and(|key| key.starts_with("cfg.") || is_security_key(&key)) {
                self.notes
                    .push(Note::warning(name.clone(), "variables are only read with --config-from-env"));
            }
        }
    }

    fn apply_java(
        &mut self,
        request: &Request<'_>,
        config: &Config,
        file: Option<&JaasFile>,
    ) -> Result<(), Failure> {
        let listeners = SaslListener::all(&self.properties, config);
        let uses = |wanted| listeners.iter().any(|listener| listener.mechanisms().any(|it| it == wanted));
        let features = Features {
            tls: config.secured_listeners.values().any(|protocol| protocol.uses_tls())
                || uses(Mechanism::OAuthBearer),
            sasl: !listeners.is_empty(),
            kerberos: uses(Mechanism::Gssapi),
        };
        for unused in java_options::check(request.options, features)? {
            let reason = match file {
                Some(_) if unused.option.starts_with("-D") => {
                    "Klamm runs no JVM; only placeholders in the JAAS file can use it"
                }
                _ => "Klamm runs no JVM",
            };
            let (subject, is_warning) =
                (format!("{} in {}", unused.option, unused.variable), is_security_key(&unused.option));
            self.notes.push(Note { subject, reason: reason.to_owned(), is_warning });
        }
        if request.variables.get("JAVA_OPTS").is_some_and(|value| value.contains("-D")) {
            self.notes.push(Note::warning(
                "JAVA_OPTS".to_owned(),
                "Kafka's scripts do not read it either; use KAFKA_OPTS",
            ));
        }
        self.add_default_truststore(config, request.options);
        login_file::check_texts(&self.properties, &listeners, request.options)?;
        if let Some(file) = file {
            let entries =
                login_file::entries(file, &self.properties, &listeners, request.options, &mut self.notes)?;
            self.from_jaas_file = entries.len();
            for (key, value) in entries {
                // Keys are matched in any letter case, and one spelling must replace the other.
                let given = self
                    .properties
                    .pairs()
                    .map(|(given, _)| given)
                    .find(|given| given.eq_ignore_ascii_case(&key));
                self.properties.push(given.map_or(key, str::to_owned), value);
            }
        }
        Ok(())
    }
}

/// The same listeners on every interface.
fn everywhere(listeners: &str) -> String {
    let one = |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
        (Some((name, _)), Some((_, port))) => format!("{}://:{port}", name.trim()),
        _ => listener.to_owned(),
    };
    listeners.split(',').map(one).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn gather(root: &Path, variables: &[(&str, &str)]) -> Result<Sources, Failure> {
        let variables =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Sources::gather(Request {
            file: None,
            with_environment: true,
            variables,
            options: &Options::default(),
            root,
        })
    }

    fn mount(root: &Path, name: &str, text: &str) {
        let file = root.join(name);
        fs::create_dir_all(file.parent().expect("it is below the root")).expect("a directory");
        fs::write(file, text).expect("a file");
    }

    /// Goal: a container listens where its clients come from. Source: `configure` of Kafka's image.
    #[test]
    fn what_is_advertised_is_listened_at() {
        let advertised = "PLAINTEXT://broker:19092, OUT://[::1]:9092";
        assert_eq!(everywhere(advertised), "PLAINTEXT://:19092,OUT://:9092");
    }

    /// Goal: a mounted file counts, below the variables but above the image's default.
    #[test]
    fn mounted_files_are_read() {
        for place in [
            MOUNTED[0],
            "bitnami/kafka/config/server.properties",
            "opt/bitnami/kafka/config/server.properties",
        ] {
            let root = tempfile::tempdir().expect("a directory");
            mount(root.path(), place, "listeners=SSL://:1\nnode.id=1\nlog.dirs=/data\n");
            let sources = gather(root.path(), &[("KAFKA_NODE_ID", "2"), ("KAFKA_LOG_DIRS", IMAGE_LOG_DIRS)])
                .expect(place);
            let values = ["listeners", "node.id", "log.dirs"].map(|key| sources.properties.get(key));
            assert_eq!(values, ["SSL://:1", "2", "/data"].map(Some), "{place}");
        }
    }

    /// Goal: Bitnami's certificates and JAAS file are found, and clients need a certificate by default, as there.
    #[test]
    fn bitnamis_files_are_found() {
        let root = tempfile::tempdir().expect("a directory");
        let variables = [
            ("KAFKA_CFG_LISTENERS", "SSL://:1,SASL_SSL://:2"),
            ("KAFKA_TLS_TYPE", "PEM"),
            ("KAFKA_TLS_SASL_SSL_CLIENT_AUTH", "requested"),
        ];
        assert!(
            gather(root.path(), &variables)
                .is_err_and(|failure| failure.why.contains("kafka.truststore.pem"))
        );
        for name in ["keystore.pem", "keystore.key", "truststore.pem"] {
            mount(root.path(), &format!("opt/bitnami/kafka/config/certs/kafka.{name}"), name);
        }
        let jaas = format!("KafkaServer {{ {} required user_a=b; }};", klamm_core::security::jaas::PLAIN);
        mount(root.path(), "bitnami/kafka/config/kafka_jaas.conf", &jaas);
        let properties = gather(root.path(), &variables).expect("complete").properties;
        let keys = ["ssl.client.auth", "ssl.keystore.key", "listener.name.sasl_ssl.ssl.client.auth"];
        assert_eq!(keys.map(|key| properties.get(key)), ["required", "keystore.key", "requested"].map(Some));
        assert!(
            properties
                .get("listener.name.sasl_ssl.plain.sasl.jaas.config")
                .is_some_and(|text| text.contains("user_a"))
        );
    }
}
