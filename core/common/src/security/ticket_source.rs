//! Where somebody gets the tickets that he logs in with by GSSAPI.
//!
//! Kafka: `KerberosLogin`; the options are those of Java's `Krb5LoginModule`.

use klamm_wire::Str;

use super::jaas::LoginModule;
use crate::config::{ConfigError, parse_boolean};

/// `sasl.kerberos.service.name`.
pub const SERVICE: &str = "sasl.kerberos.service.name";
const JAAS: &str = "sasl.jaas.config";

/// Who logs in by Kerberos, and what with.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TicketSource {
    /// The first part of what brokers are called there: `kafka` in `kafka/broker.example.com@EXAMPLE.COM`.
    pub service: Str,
    /// Who logs in; `None` for the first one in the keytab or in the cache.
    pub principal: Option<Str>,
    /// The file with his keys, for which tickets are fetched.
    pub keytab: Option<Str>,
    /// Without a keytab: where `kinit` has put his tickets, if not where it does so by default.
    pub cache: Option<Str>,
}

impl TicketSource {
    /// Reads it. `get` is asked for settings; `module` has what stands in the JAAS text. Without one, tickets are those of `kinit`.
    ///
    /// # Errors
    /// A keytab is to be used, and none is named; or the service has two names.
    pub fn read(
        get: impl Fn(&str) -> Option<Str>,
        module: Option<&LoginModule>,
    ) -> Result<Self, ConfigError> {
        let option = |name: &str| {
            let text = module.and_then(|module| module.options.get(name)?.text());
            text.map(str::trim).filter(|text| !text.is_empty())
        };
        let path =
            |name: &str| option(name).map(|path| Str::from(path.strip_prefix("file:").unwrap_or(path)));
        let says = |name: &str| option(name).and_then(parse_boolean).unwrap_or_default();
        let keytab = path("keyTab");
        if says("useKeyTab") && keytab.is_none() {
            return Err(ConfigError::value(JAAS, "useKeyTab is true, but keyTab is not set"));
        }
        let principal = option("principal").map(Str::from);
        let given = get(SERVICE).filter(|name| !name.trim().is_empty());
        let in_module = option("serviceName").map(Str::from);
        if let (Some(one), Some(other)) = (&given, &in_module)
            && one != other
        {
            return Err(ConfigError::value(SERVICE, "differs from serviceName in sasl.jaas.config"));
        }
        // A node is called as the others are.
        let own = principal.as_deref().and_then(|name| Some(Str::from(name.split_once('/')?.0)));
        Ok(Self {
            service: given.or(in_module).or(own).unwrap_or_else(|| "kafka".into()),
            principal,
            keytab,
            cache: path("ticketCache"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::jaas;
    use super::*;

    fn read(options: &str, service: Option<&str>) -> Result<TicketSource, ConfigError> {
        let module = jaas::parse(&alloc::format!("x.Krb5LoginModule required {options};")).expect(options);
        TicketSource::read(|_| service.map(Str::from), Some(&module))
    }

    /// Goal: the lines that Java's clients have say the same here.
    #[test]
    fn keytabs_and_caches_are_named_as_for_java() {
        let node =
            read("useKeyTab=true keyTab=\"/etc/kafka.keytab\" principal=\"broker/b1@EXAMPLE.COM\"", None);
        let node = node.expect("legal");
        assert_eq!((&*node.service, node.keytab.as_deref()), ("broker", Some("/etc/kafka.keytab")));
        let person =
            read("useTicketCache=true ticketCache=\"file:/tmp/tickets\"", Some("queue")).expect("legal");
        assert_eq!((&*person.service, person.cache.as_deref()), ("queue", Some("/tmp/tickets")));
        assert_eq!(&*TicketSource::read(|_| None, None).expect("those of kinit").service, "kafka");
    }

    #[test]
    fn what_contradicts_itself_is_refused() {
        assert!(read("useKeyTab=true", None).expect_err("no file").reason.contains("keyTab"));
        assert_eq!(&*read("serviceName=\"a\"", Some("b")).expect_err("two names").key, SERVICE);
    }
}
