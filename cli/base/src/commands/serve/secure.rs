//! `klamm serve --secure`: certificates, users, ACLs and a profile for one node with its services.
//!
//! The node and the services get new passwords at each start, which are never stored.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use klamm_access::{AUDIT_TOPIC, Role};
use klamm_cli_common::services::Security;
use klamm_core::security::Principal;
use klamm_core::security::acl::{Operation, PatternType, Permission};
use klamm_core::security::sasl::Scram;

use super::own_client::{Pairs, pairs};
use crate::access::{parse_resource, rules, told};
use crate::certificates::Certificates;
use crate::client_properties::ClientProperties;
use crate::connection::{AdminSession, ClusterOptions, all_or_failure};
use crate::console::has_certificate_login;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::profiles::{Profiles, SERVERS};
use crate::properties::Properties;
use crate::service_profile::{SERVICES_KEY, scram_login};
use crate::users::{NewUser, random_password};

/// Below the data directory.
const DIRECTORY: &str = "security";
const ADMINISTRATOR: &str = "admin";
const NODE_USER: &str = "klamm-node";
const PROFILE: &str = "secure";
const MECHANISM: &str = "SCRAM-SHA-512";
const TOKEN_KEY: &str = "delegation.token.secret.key";

/// The files of a secured node.
#[derive(Clone)]
pub(super) struct Secure {
    directory: PathBuf,
}

/// Fails if a data directory would be served without the protection that it had.
pub(super) fn refuse_open_start(data: &Path) -> Outcome {
    if !data.join(DIRECTORY).join("ca.pem").exists() {
        return Ok(());
    }
    let why = format!("{} belongs to a secured node, and would be open to every client", data.display());
    Err(Failure::new(Exit::Usage, "cannot start", why)
        .next("add --secure, or choose another directory with --data"))
}

impl Secure {
    /// Writes the certificates for these hosts.
    pub(super) fn prepare(data: &Path, hosts: Vec<String>) -> Result<Self, Failure> {
        let create = || {
            let directory = std::path::absolute(data.join(DIRECTORY))?;
            DirBuilder::new().recursive(true).mode(0o700).create(&directory).map(|()| directory)
        };
        let directory = create().map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot create {}", data.display()), error)
        })?;

        Certificates::renew_server(&directory, hosts)?;
        Ok(Self { directory })
    }

    /// Adds the node's settings. Those of `--config` may extend them, but not weaken them.
    pub(super) fn configure(&self, given: &mut Properties, listen: &str, http: &str) -> Outcome {
        let password = random_password();
        let module = format!(
            r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="{NODE_USER}" password="{password}" user_{NODE_USER}="{password}";"#
        );
        let fixed = pairs([
            ("listeners", &format!("SASL_SSL://{listen}")),
            ("listener.security.protocol.map", "SASL_SSL:SASL_SSL"),
            ("inter.broker.listener.name", "SASL_SSL"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("listener.name.sasl_ssl.plain.sasl.jaas.config", &module),
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.location", &self.path("server.pem")),
            ("authorizer.class.name", klamm_core::security::acl::STANDARD_AUTHORIZER),
            ("allow.everyone.if.no.acl.found", "false"),
            ("klamm.http.ssl.enable", "true"),
            ("log.dirs", &self.directory.parent().expect("it is below the data directory").to_string_lossy()),
        ]);
        for (key, value) in fixed.into_iter().chain(self.trust()) {
            if given.get(&key).is_some() {
                return Err(Failure::new(
                    Exit::Usage,
                    "cannot use --secure",
                    format!("it sets {key} itself"),
                )
                .next("remove the key from the file"));
            }
            given.push(key, value);
        }

        let users = format!("User:{NODE_USER};User:{ADMINISTRATOR}");
        for (key, own, separator) in [
            ("super.users", &*users, ";"),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN", ","),
        ] {
            let all: Vec<&str> = std::iter::once(own).chain(given.get(key)).collect();
            given.push(key.into(), all.join(separator));
        }

        let defaults = pairs([
            ("connections.max.reauth.ms", "60000"),
            (TOKEN_KEY, &self.token_key()?),
            ("ssl.principal.mapping.rules", "RULE:^CN=([^,]*)$/$1/,DEFAULT"),
            ("klamm.audit.topic", AUDIT_TOPIC),
            ("klamm.http.listener", http),
            // They have no authentication, and name all topics and groups.
            ("klamm.metrics.enable", "false"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("klamm.http.ssl.client.auth", if has_certificate_login() { "requested" } else { "none" }),
        ]);
        for (key, value) in defaults {
            if given.get(&key).is_none() {
                given.push(key, value);
            }
        }
        Ok(())
    }

    /// Creates the administrator at the first start, and the users of the services. Returns the settings of each service. Blocks.
    pub(super) fn provision(
        &self,
        brokers: &str,
        node: &Security,
        services: &[&str],
    ) -> Result<Vec<Security>, Failure> {
        let options = ClusterOptions::of(brokers).with(ClientProperties::given(node.client.clone())?)?;
        let admin = &mut AdminSession::quiet(&options, "klamm-secure")?;
        if self.files().file(ADMINISTRATOR).is_err() {
            self.files().save(ADMINISTRATOR, &self.add_user(admin, ADMINISTRATOR, &Scram::ALL)?)?;
        }

        // The console and the schema validator present the node's password to services, which verify passwords with SCRAM.
        let is_presented = has_certificate_login() || services.contains(&"registry");
        if let Some(password) = options.properties.get("sasl.password").filter(|_| is_presented) {
            let change = NewUser::new(NODE_USER, Scram::Sha512, password, None)?.into_change();
            all_or_failure("cannot add a user", admin.alter_users(vec![change])?)?;
        }

        let provision = |service: &&str| {
            let user = Principal::user(format!("klamm-{service}"));
            let mut acls = Role::Service
                .acls(&user, service)
                .map_err(|why| Failure::new(Exit::Usage, "cannot use --secure", why))?;
            if matches!(*service, "rest" | "sql") {
                let users = parse_resource("user:*").expect("it is a resource");
                acls.extend(rules(
                    Permission::Allow,
                    &user,
                    &[Operation::CreateTokens],
                    (&users, PatternType::Literal),
                    "*",
                )?);
            }
            told(admin.create_acls(acls)?)?;

            let host = [node.host.clone(), pairs([("ssl.client.authentication", "REQUESTED")])].concat();
            Ok(Security { client: self.add_user(admin, &user.name, &[Scram::Sha512])?, host })
        };
        services.iter().map(provision).collect()
    }

    /// Writes the addresses to the administrator's client properties and profile. Returns the option with which commands use them.
    pub(super) fn publish(&self, brokers: &str, services: &[(&str, String)]) -> Result<String, Failure> {
        let urls: Vec<String> = services.iter().map(|(name, url)| format!("{name}={url}")).collect();
        let mut all = [pairs([(SERVERS, brokers), (SERVICES_KEY, &urls.join(","))]), self.trust()].concat();
        for (key, value) in Properties::read(&self.files().file(ADMINISTRATOR)?)?.pairs() {
            all.extend(all.iter().all(|(known, _)| known != key).then(|| (key.to_owned(), value.to_owned())));
        }
        let file = self.files().save(ADMINISTRATOR, &all)?;

        Ok(save_profile(&all).unwrap_or_else(|failure| {
            say(&format!("warning: {failure}"));
            format!(" -b {brokers} --command-config {}", file.display())
        }))
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.directory.join(name).display().to_string()
    }

    /// Returns the user's client properties.
    fn add_user(&self, admin: &mut AdminSession, name: &str, mechanisms: &[Scram]) -> Result<Pairs, Failure> {
        let password = random_password();
        for scram in mechanisms {
            let change = NewUser::new(name, *scram, &password, None)?.into_change();
            all_or_failure("cannot add a user", admin.alter_users(vec![change])?)?;
        }
        Ok([
            pairs([("security.protocol", "SASL_SSL")]),
            scram_login(MECHANISM, name, &password).into(),
            self.trust(),
        ]
        .concat())
    }

    fn token_key(&self) -> Result<String, Failure> {
        let file = self
            .files()
            .file("tokens")
            .or_else(|_| self.files().save("tokens", &pairs([(TOKEN_KEY, &random_password())])))?;
        Ok(Properties::read(&file)?.get(TOKEN_KEY).unwrap_or_default().to_owned())
    }

    fn trust(&self) -> Pairs {
        pairs([("ssl.truststore.type", "PEM"), ("ssl.truststore.location", &self.path("ca.pem"))])
    }

    fn files(&self) -> Profiles {
        Profiles::at(self.directory.clone())
    }
}

/// It replaces only a profile that `--secure` has written, and becomes the default only if there is none.
fn save_profile(settings: &Pairs) -> Result<String, Failure> {
    let profiles = Profiles::of_user()?;
    if let Ok(file) = profiles.file(PROFILE)
        && !Properties::read(&file)?
            .get("ssl.truststore.location")
            .is_some_and(|path| Path::new(path).ends_with(Path::new(DIRECTORY).join("ca.pem")))
    {
        return Err(Failure::new(
            Exit::Failure,
            format!("cannot save profile {PROFILE}"),
            "it belongs to another cluster",
        ));
    }

    profiles.save(PROFILE, settings)?;
    if profiles.default_name().is_none() {
        profiles.set_default(Some(PROFILE))?;
        say(&format!(
            "commands now use the profile {PROFILE} by default; `klamm profile use --none` undoes that"
        ));
    }
    Ok(if profiles.default_name().as_deref() == Some(PROFILE) {
        String::new()
    } else {
        format!(" --profile {PROFILE}")
    })
}
