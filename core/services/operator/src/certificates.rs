//! The two CAs of a cluster, and the certificates that they issue.
//!
//! A CA is renewed with its old key, so old and new certificates verify each other and the order of restarts does not matter.

use klamm_service::Secret;
use serde_json::{Value, json};

use crate::apply::{Owner, ensure, remove_annotation, secret, secret_value};
use crate::call::{Call, Signing};
use crate::json::{Json as _, digest, format_time, parse_time};
use crate::kubernetes::{Kind, Object};
use crate::pass::{Flow, Pass, fail, invalid};

/// The `O` of Strimzi's certificates. Those of users have none, so a user cannot have the name of a node.
pub(crate) const ORGANIZATION: &str = "io.strimzi";
pub(crate) const FIELDS: &str = "generateCertificateAuthority generateSecretOwnerReference validityDays renewalDays \
                                 certificateExpirationPolicy";
const FORCE_RENEW: &str = "strimzi.io/force-renew";
const FORCE_REPLACE: &str = "strimzi.io/force-replace";
const NOT_AFTER: &str = "klamm/not-after";
/// The digest of the subject, the hosts and the CA certificate.
const ISSUED_FOR: &str = "klamm/issued-for";
const DAY_MS: i64 = 86_400_000;
const DAYS_MAX: u32 = 36_500;

/// Which of the two CAs: its field in the Kafka resource, and the suffix of its Secrets.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Purpose {
    pub(crate) field: &'static str,
    name: &'static str,
}

pub(crate) const CLUSTER_CA: Purpose = Purpose { field: "clusterCa", name: "cluster-ca" };
pub(crate) const CLIENTS_CA: Purpose = Purpose { field: "clientsCa", name: "clients-ca" };

/// How long certificates last, and how long before their end they are renewed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lifetime {
    validity_days: u32,
    renewal_days: u32,
}

impl Lifetime {
    pub(crate) const DEFAULT: Self = Self { validity_days: 365, renewal_days: 30 };

    /// This lifetime with the values that `spec` sets.
    pub(crate) fn with(self, spec: &Value) -> Flow<Self> {
        let validity_days = spec["validityDays"].integer().unwrap_or(self.validity_days);
        let renewal_days = spec["renewalDays"].integer().unwrap_or(self.renewal_days);
        if renewal_days >= validity_days || validity_days > DAYS_MAX {
            return invalid(format!(
                "validityDays ({validity_days}) must be above renewalDays ({renewal_days}), and at most {DAYS_MAX}."
            ));
        }
        Ok(Self { validity_days, renewal_days })
    }

    fn is_due(self, pass: &Pass, secret: &Object) -> bool {
        ends_before(secret, pass.now.wall_ms + i64::from(self.renewal_days) * DAY_MS)
    }

    fn end_ms(self, pass: &mut Pass) -> Flow<i64> {
        let now = pass.once("time of issue", |pass| Ok(pass.now.wall_ms))?;
        Ok(now.as_i64().unwrap_or_default() + i64::from(self.validity_days) * DAY_MS)
    }
}

fn ends_before(secret: &Object, wall_ms: i64) -> bool {
    parse_time(secret.annotation(NOT_AFTER)).is_none_or(|end| end <= wall_ms)
}

/// Whom a certificate is for. It is kept under `PREFIX.crt` and `PREFIX.key` of a Secret.
#[derive(Debug)]
pub(crate) struct Subject<'a> {
    pub(crate) secret: &'a str,
    pub(crate) prefix: &'a str,
    pub(crate) common_name: &'a str,
    pub(crate) organization: Option<&'static str>,
    pub(crate) hosts: Vec<String>,
}

/// A certificate with its key.
pub(crate) struct Issued {
    pub(crate) certificate: String,
    pub(crate) key: String,
    /// For the Secret that keeps it.
    annotations: Value,
}

impl Issued {
    /// The JSON of a Secret with this certificate and further values.
    pub(crate) fn secret(&self, prefix: &str, others: &[(&str, &[u8])]) -> Value {
        let (certificate, key) = (format!("{prefix}.crt"), format!("{prefix}.key"));
        let own = [(certificate.as_str(), self.certificate.as_bytes()), (&key, self.key.as_bytes())];
        let mut json = secret(own.into_iter().chain(others.iter().copied()));
        json.set("metadata", json!({"annotations": self.annotations}));
        json
    }
}

pub(crate) struct Authority {
    pub(crate) certificate: String,
    /// All certificates in its Secret. While a user replaces their own CA, the former one is among them.
    pub(crate) trusted: String,
    pub(crate) lifetime: Lifetime,
    key: Secret,
}

impl Authority {
    pub(crate) fn read(pass: &Pass, kafka: &Object, purpose: Purpose) -> Flow<Self> {
        let name = format!("{}-{}", kafka.name(), purpose.name);
        let key = secret_value(pass, &name, "ca.key")?;
        let name = format!("{name}-cert");
        let certificate = secret_value(pass, &name, "ca.crt")?;
        let secret = pass.known(&Kind::Secret.named(kafka.namespace(), name));
        let trusted = secret.map(|secret| bundle(&secret, |key| key.ends_with(".crt"))).unwrap_or_default();
        let lifetime = Lifetime::DEFAULT.with(&kafka["spec"][purpose.field])?;
        Ok(Self { certificate, trusted, lifetime, key: key.as_str().into() })
    }

    /// Creates or renews a CA, unless the user provides it. The key is written first, and never changes.
    pub(crate) fn maintain(pass: &mut Pass, owner: &Owner, purpose: Purpose) -> Flow {
        let spec = &owner.resource["spec"][purpose.field];
        let lifetime = Lifetime::DEFAULT.with(spec)?;
        if spec["generateCertificateAuthority"] == false {
            return Ok(());
        }
        let (key_name, name) = (owner.name(purpose.name), owner.name(&format!("{}-cert", purpose.name)));
        let is_dependent = spec["generateSecretOwnerReference"] != false;
        let (stored, current) =
            (pass.get(&owner.key(Kind::Secret, &key_name))?, pass.get(&owner.key(Kind::Secret, &name))?);
        if stored.as_ref().is_some_and(|it| it.is_annotated(FORCE_REPLACE)) {
            pass.warn(
                "UnsupportedField",
                format!("{FORCE_REPLACE} on {key_name} is not supported: the key stays."),
            );
        }
        let key = match (stored.and_then(|it| it.secret("ca.key")), &current) {
            (Some(key), _) => key.as_str().into(),
            (None, None) => pass.call(format!("key {key_name}"), Call::PrivateKey)?,
            (None, Some(_)) => {
                return fail(
                    "MissingSecret",
                    format!("The Secret {key_name} with the CA's key is missing. Restore it."),
                );
            }
        };
        ensure(
            pass,
            &owner.object_if(is_dependent, Kind::Secret, &key_name, secret([("ca.key", &*key as &[u8])])),
        )?;

        let valid = current.as_ref().filter(|it| !lifetime.is_due(pass, it) && !it.is_annotated(FORCE_RENEW));
        let (certificate, end) = match valid
            .and_then(|it| Some((it.secret("ca.crt")?, it.annotation(NOT_AFTER))))
        {
            Some((certificate, end)) => (certificate, end.to_owned()),
            None => {
                let (common_name, not_after_ms) = (format!("{} v0", purpose.name), lifetime.end_ms(pass)?);
                let organization = Some(ORGANIZATION);
                let signing =
                    Signing { common_name, organization, hosts: Vec::new(), key, issuer: None, not_after_ms };
                (sign(pass, &name, signing)?, format_time(not_after_ms, 0))
            }
        };
        let (store, password) = pkcs12(pass, &name, "ca", &certificate, None)?;
        let mut json =
            secret([("ca.crt", certificate.as_bytes()), ("ca.p12", &store), ("ca.password", &password)]);
        json.set("metadata", json!({"annotations": {NOT_AFTER: end}}));
        ensure(pass, &owner.object_if(is_dependent, Kind::Secret, &name, json))?;
        current.map_or(Ok(()), |current| remove_annotation(pass, &current, FORCE_RENEW))
    }

    /// The subject's current certificate, or a new one if that is missing, due or no longer fits. Unless `may_replace`, a
    /// certificate is kept until it expires.
    pub(crate) fn issue(&self, pass: &mut Pass, subject: Subject<'_>, may_replace: bool) -> Flow<Issued> {
        let Subject { secret, prefix, common_name, organization, hosts } = subject;
        let issued_for = digest(&[&self.certificate, common_name, &hosts.join(",")]);
        let is_usable = |it: &Object| match may_replace {
            true => it.annotation(ISSUED_FOR) == issued_for && !self.lifetime.is_due(pass, it),
            false => !ends_before(it, pass.now.wall_ms),
        };
        if let Some(current) = pass.get(&Kind::Secret.named(&pass.key.namespace, secret))?.filter(is_usable)
            && let Some(certificate) = current.secret(&format!("{prefix}.crt"))
            && let Some(key) = current.secret(&format!("{prefix}.key"))
        {
            let annotations =
                json!({NOT_AFTER: current.annotation(NOT_AFTER), ISSUED_FOR: current.annotation(ISSUED_FOR)});
            return Ok(Issued { certificate, key, annotations });
        }
        let (key, not_after_ms) =
            (pass.call(format!("key {secret}"), Call::PrivateKey)?, self.lifetime.end_ms(pass)?);
        let issuer = Some((self.certificate.clone(), self.key.clone()));
        let signing = Signing {
            common_name: common_name.into(),
            organization,
            hosts,
            key: key.clone(),
            issuer,
            not_after_ms,
        };
        let annotations = json!({NOT_AFTER: format_time(not_after_ms, 0), ISSUED_FOR: issued_for});
        Ok(Issued { certificate: sign(pass, secret, signing)?, key: text(&key), annotations })
    }
}

fn sign(pass: &Pass, secret: &str, signing: Signing) -> Flow<String> {
    Ok(text(&pass.call(format!("certificate {secret}"), Call::Sign(Box::new(signing)))?))
}

pub(crate) fn text(reply: &Secret) -> String {
    String::from_utf8_lossy(reply).into_owned()
}

/// The values of a Secret whose keys are selected, as one PEM text.
pub(crate) fn bundle(secret: &Object, select: impl Fn(&str) -> bool) -> String {
    let selected =
        secret["data"].entries().filter(|(key, _)| select(key)).filter_map(|(key, _)| secret.secret(key));
    selected.fold(String::new(), |all, pem| all + pem.trim_end() + "\n")
}

/// `PREFIX.p12` and `PREFIX.password` of a Secret: those that it has, unless its `PREFIX.crt` changes.
pub(crate) fn pkcs12(
    pass: &Pass,
    secret: &str,
    prefix: &str,
    certificate: &str,
    key: Option<&str>,
) -> Flow<(Vec<u8>, Vec<u8>)> {
    let current = pass.get(&Kind::Secret.named(&pass.key.namespace, secret))?;
    let value = |suffix: &str| current.as_ref()?.secret_bytes(&format!("{prefix}.{suffix}"));
    // The password stays, because applications often have it in an environment variable.
    let password = match value("password") {
        Some(password) => password,
        None => pass.call(format!("store password {secret}"), Call::Password)?.to_vec(),
    };
    if let Some(store) = value("p12").filter(|_| value("crt").is_some_and(|it| it == certificate.as_bytes()))
    {
        return Ok((store, password));
    }
    let call = Call::Pkcs12 {
        certificates: certificate.into(),
        key: key.map(Secret::from),
        password: password[..].into(),
    };
    Ok((pass.call(format!("store {secret}"), call)?.to_vec(), password))
}
