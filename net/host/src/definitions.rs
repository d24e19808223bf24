//! Turns the properties of a cluster that a service defines into a [`Cluster`]. This reads files, and may wait for a token.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use klamm_common::config::security_keys::{TLS_KEYS, is_security_key};
use klamm_common::security::{jaas, oauth_settings};
use klamm_net_client::config::{ClientProperties, SettingsError, SettingsErrorKind};
use klamm_net_client::connector::parse_address;
use klamm_service::{ClusterError, ClusterProperties, Str};

use crate::kafka::Cluster;

const BOOTSTRAP: &str = "bootstrap.servers";
const JAAS: &str = "sasl.jaas.config";
/// If this Java option is set, the client itself checks each URL against it.
const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
/// The security keys of Kafka's clients, apart from those of TLS and OAUTHBEARER.
const SECURITY_KEYS: [&str; 15] = [
    "sasl.client.callback.handler.class",
    JAAS,
    "sasl.kerberos.kinit.cmd",
    "sasl.kerberos.min.time.before.relogin",
    "sasl.kerberos.service.name",
    "sasl.kerberos.ticket.renew.jitter",
    "sasl.kerberos.ticket.renew.window.factor",
    "sasl.login.callback.handler.class",
    "sasl.login.class",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "security.providers",
];

/// The files and URLs that untrusted properties may name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Allowed {
    /// Directories and single files.
    pub(crate) paths: Vec<PathBuf>,
    urls: BTreeSet<String>,
}

enum Resource {
    File(PathBuf),
    Url(String),
}

impl Allowed {
    /// Allows exactly the resources that a property names.
    pub(crate) fn add_named(&mut self, key: &str, value: &str) {
        for resource in resources(key, value) {
            match resource {
                Resource::File(path) => self.paths.push(path),
                Resource::Url(url) => _ = self.urls.insert(url),
            }
        }
    }

    fn check(&self, key: &str, value: &str) -> Result<(), SettingsError> {
        let refuse = |why: &str| SettingsError::invalid(format!("cannot apply {key}"), why);
        resources(key, value).into_iter().try_for_each(|resource| match resource {
            Resource::File(path) if !self.has_file(&path) => {
                Err(refuse("it names a file outside the directories that this service may read")
                    .next("move the file, or allow its directory in the configuration of the service"))
            }
            Resource::Url(url)
                if !self.urls.contains(&url) && klamm_net_client::java::property(ALLOWED_URLS).is_none() =>
            {
                Err(refuse("it names a URL that is not allowed")
                    .next(format!("add the URL to the Java option -D{ALLOWED_URLS}")))
            }
            _ => Ok(()),
        })
    }

    /// Follows symbolic links. The answer does not reveal whether a file outside exists.
    fn has_file(&self, path: &Path) -> bool {
        resolve(path).is_some_and(|path| {
            self.paths.iter().filter_map(|allowed| resolve(allowed)).any(|allowed| path.starts_with(allowed))
        })
    }
}

/// The canonical form of the part of a path that exists, followed by the rest.
fn resolve(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let (existing, canonical) = path.ancestors().find_map(|it| Some((it, it.canonicalize().ok()?)))?;
    let rest = path.strip_prefix(existing).ok()?;
    let is_plain = rest.components().all(|part| matches!(part, Component::Normal(_)));
    is_plain.then(|| canonical.join(rest))
}

/// The files and URLs that a property names. `key` may have a prefix.
fn resources(key: &str, value: &str) -> Vec<Resource> {
    let value = value.trim();
    if key.ends_with(JAAS) {
        let options = jaas::parse(value).map(|module| module.options).unwrap_or_default();
        return options.iter().filter_map(|(name, value)| resource(name, value.text()?.trim())).collect();
    }
    resource(key, value).filter(|_| key.contains("ssl.") || key.contains("sasl.")).into_iter().collect()
}

fn resource(key: &str, value: &str) -> Option<Resource> {
    let ends_with = |endings: &[&str]| !value.is_empty() && endings.iter().any(|end| key.ends_with(end));
    if ends_with(&[".url", ".uri"]) {
        let file = oauth_settings::file_path(value).map(|path| Resource::File(path.into()));
        return Some(file.unwrap_or_else(|| Resource::Url(value.to_owned())));
    }
    if ends_with(&["keyTab", "ticketCache"]) {
        return Some(Resource::File(value.strip_prefix("file:").unwrap_or(value).into()));
    }
    ends_with(&[".location", ".file"]).then(|| Resource::File(value.into()))
}

fn security_keys() -> impl Iterator<Item = &'static str> {
    TLS_KEYS.into_iter().chain(oauth_settings::KEYS).chain(SECURITY_KEYS)
}

fn check_known(key: &str) -> Result<(), SettingsError> {
    let concerns_security = ["sasl.", "security.", "ssl."].iter().any(|start| key.starts_with(start))
        || !ClientProperties::knows(key) && is_security_key(key);
    if concerns_security && !security_keys().any(|known| known == key) {
        let why = "Kafka's clients have no such security setting";
        return Err(SettingsError::invalid(format!("cannot apply {key}"), why).next("check its spelling"));
    }
    Ok(())
}

/// The cluster that `properties` define.
pub(crate) fn define(
    properties: &ClusterProperties,
    named: &BTreeMap<Str, Cluster>,
    allowed: &Allowed,
) -> Result<Cluster, ClusterError> {
    read(properties, named, allowed).map_err(|error| match error.kind {
        SettingsErrorKind::Unavailable => ClusterError::Unavailable(error.to_string().into()),
        _ => ClusterError::Invalid(error.to_string().into()),
    })
}

fn read(
    properties: &ClusterProperties,
    named: &BTreeMap<Str, Cluster>,
    allowed: &Allowed,
) -> Result<Cluster, SettingsError> {
    let unknown =
        |name| SettingsError::invalid(format!("cannot use the cluster '{name}'"), "it is not configured");
    let base =
        properties.base.as_ref().map(|name| named.get(name).ok_or_else(|| unknown(name))).transpose()?;
    let inherited = security_keys().filter_map(|key| Some((key, base?.properties.get(key)?)));
    let mut pairs: BTreeMap<&str, &str> = inherited.collect();
    for (key, value) in properties.trusted.iter().chain(&properties.untrusted) {
        check_known(key.trim())?;
        if ClientProperties::knows(key.trim()) {
            pairs.insert(key.trim(), value);
        }
    }
    properties.untrusted.iter().try_for_each(|(key, value)| allowed.check(key.trim(), value))?;
    let pairs: Vec<_> = pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let merged = ClientProperties::read(None, &pairs)?;

    let mut config = base.map(|base| base.config.clone()).unwrap_or_default();
    config.credentials = None;
    if base.is_none() || merged.get(BOOTSTRAP).is_some() {
        config.bootstrap = addresses(&merged)?;
    }
    Cluster::configured(config, &merged)
}

fn addresses(properties: &ClientProperties) -> Result<Vec<(Str, u16)>, SettingsError> {
    let protocol = properties.security_protocol()?;
    let texts = properties.get(BOOTSTRAP).unwrap_or_default().split(',').map(str::trim);
    let addresses = texts.filter(|text| !text.is_empty()).map(|text| parse_address(text, protocol));
    let addresses = addresses.collect::<Result<Vec<_>, _>>()?;
    if addresses.is_empty() {
        return Err(SettingsError::invalid("cannot reach the cluster", "bootstrap.servers is not set"));
    }
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: &str =
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="hush";"#;

    fn untrusted(pairs: &[(&str, &str)]) -> ClusterProperties {
        ClusterProperties::default().untrusted([(BOOTSTRAP, "127.0.0.1:9092")]).untrusted(pairs.to_vec())
    }

    fn refusal(properties: &ClusterProperties, allowed: &Allowed) -> String {
        define(properties, &BTreeMap::new(), allowed).expect_err("invalid properties").to_string()
    }

    #[test]
    fn overrides_apply_on_top_of_the_base() {
        let own = [("security.protocol", "SASL_PLAINTEXT"), ("sasl.mechanism", "PLAIN"), (JAAS, PLAIN)];
        let own = ClientProperties::given(own.map(|(key, value)| (key.into(), value.into())).into()).unwrap();
        let base = Cluster::with_properties(vec![("127.0.0.1".into(), 1)], &own).unwrap();
        let named = BTreeMap::from([("default".into(), base)]);
        let config = |pairs: &[(&str, &str)]| {
            let properties = ClusterProperties::based_on("default").untrusted(pairs.to_vec());
            let cluster = define(&properties, &named, &Allowed::default()).unwrap();
            assert!(!format!("{properties:?} {cluster:?}").contains("hush"));
            cluster.config
        };
        assert_eq!(config(&[("batch.size", "1")]), named["default"].config);
        let other = config(&[(JAAS, &PLAIN.replace("\"u\"", "\"v\"")), (BOOTSTRAP, "127.0.0.1:2, [::1]:3")]);
        assert_eq!(other.bootstrap, [("127.0.0.1".into(), 2), ("::1".into(), 3)]);
        assert_eq!(&*other.credentials.unwrap().username, "v");
        assert_eq!(config(&[("security.protocol", "PLAINTEXT")]).credentials, None);
    }

    #[test]
    fn invalid_and_unknown_security_properties_are_errors() {
        let pairs = [
            ("security.protocol", "TLS"),
            ("security.protocoll", "SSL"),
            ("sasl.mechansim", "PLAIN"),
            ("ssl.truststore.locaton", "/x"),
        ];
        for (key, value) in pairs {
            assert!(refusal(&untrusted(&[(key, value)]), &Allowed::default()).contains(key), "{key}");
        }
        assert!(refusal(&ClusterProperties::default(), &Allowed::default()).contains(BOOTSTRAP));
    }

    #[test]
    fn untrusted_properties_name_only_allowed_resources() {
        let root = tempfile::tempdir().unwrap();
        let (inside, outside) = (root.path().join("inside"), root.path().join("outside.pem"));
        std::fs::create_dir(&inside).unwrap();
        std::fs::write(&outside, "").unwrap();
        std::os::unix::fs::symlink(&outside, inside.join("link")).unwrap();
        let mut allowed = Allowed { paths: vec![inside.clone()], ..Allowed::default() };
        let store = |path: &Path| {
            untrusted(&[("security.protocol", "SSL"), ("ssl.truststore.location", path.to_str().unwrap())])
        };
        let paths = ["../outside.pem", "link", "missing/../../outside.pem", "../missing"];
        for path in paths.map(|path| inside.join(path)) {
            assert!(refusal(&store(&path), &allowed).contains("outside the directories"), "{path:?}");
        }
        assert!(refusal(&store(&inside.join("missing")), &allowed).contains("cannot be read"));

        let (url, shown) = ("sasl.oauthbearer.token.endpoint.url", outside.display());
        let keytab = format!("x.Krb5LoginModule required keyTab=\"{shown}\";");
        for (key, value) in
            [(url, format!("file:{shown}")), (JAAS, keytab), (url, "http://127.0.0.1:1".into())]
        {
            let mut allowed = allowed.clone();
            assert!(allowed.check(key, &value).is_err(), "{value}");
            allowed.add_named(&format!("A.{key}"), &value);
            assert!(allowed.check(key, &value).is_ok(), "{value}");
        }
        allowed.paths.clear();
        let trusted = ClusterProperties::default().trusted(store(&inside.join("missing")).untrusted);
        assert!(refusal(&trusted, &allowed).contains("cannot be read"));
    }
}
