//! GSSAPI: what the system's Kerberos says of clients that show a ticket. In builds with the feature `gssapi`.
//!
//! Source: RFC 4752.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use klamm_core::config::{ConfigError, ConfigErrorKind, SaslConfig};
use klamm_core::edge::{ConnId, Negotiated};
use klamm_core::security::kerberos::KerberosRules;
use klamm_core::security::sasl::Mechanism;
use klamm_wire::Str;

#[cfg(feature = "gssapi")]
use system::{Negotiation, try_keytab, use_keytab};

pub use klamm_net_client::tickets::NOT_BUILT;

/// A listener wants what this build has not.
///
/// # Errors
/// GSSAPI is enabled, or this node is to log in by it, and Kerberos was not built in; listeners have different keytabs, or theirs has no key for this node.
pub fn check(sasl: &SaslConfig) -> Result<(), ConfigError> {
    let refuse_at = |key: &str, reason: String| {
        Err(ConfigError { key: key.into(), kind: ConfigErrorKind::Value, reason })
    };
    let refuse = |reason| refuse_at("sasl.enabled.mechanisms", reason);
    let mut keytabs = sasl.listeners.values().filter_map(|listener| listener.get(&Mechanism::Gssapi));
    let first = keytabs.next();
    if !cfg!(feature = "gssapi") && (first.is_some() || !sasl.ticket_sources.is_empty()) {
        let key = match first {
            Some(_) => "sasl.enabled.mechanisms",
            None => "sasl.mechanism.inter.broker.protocol",
        };
        return refuse_at(key, NOT_BUILT.into());
    }
    let Some(first) = first else { return Ok(()) };
    let keytab = |rules: &Option<KerberosRules>| rules.as_ref().and_then(|rules| rules.keytab.clone());
    if keytabs.any(|other| keytab(&other.kerberos) != keytab(&first.kerberos)) {
        return refuse("all GSSAPI listeners must use the same keytab".into());
    }
    let mut all =
        sasl.listeners.values().filter_map(|listener| listener.get(&Mechanism::Gssapi)?.kerberos.as_ref());
    all.try_for_each(try_keytab).or_else(refuse)
}

/// Those who are showing their tickets.
#[derive(Debug, Default)]
pub(crate) struct Kerberos {
    listeners: BTreeMap<Str, KerberosRules>,
    /// How far they are; `None` while the next message is looked at.
    begun: Mutex<BTreeMap<ConnId, Option<Negotiation>>>,
}

impl Kerberos {
    /// As listeners have it.
    pub(crate) fn new(sasl: &SaslConfig) -> Self {
        let rules = sasl.listeners.iter().filter_map(|(name, mechanisms)| {
            Some((name.clone(), mechanisms.get(&Mechanism::Gssapi)?.kerberos.clone()?))
        });
        let listeners: BTreeMap<Str, KerberosRules> = rules.collect();
        if let Some(keytab) = listeners.values().find_map(|rules| rules.keytab.as_deref()) {
            use_keytab(keytab);
        }
        Self { listeners, begun: Mutex::default() }
    }

    fn begun(&self) -> MutexGuard<'_, BTreeMap<ConnId, Option<Negotiation>>> {
        self.begun.lock().expect("no holder of this lock panics")
    }

    /// A client's next message has come. To be said before [`take`](Self::take), in the order of what happens to the connection.
    pub(crate) fn expect(&self, id: ConnId) {
        self.begun().entry(id).or_default();
    }

    /// A connection is gone.
    pub(crate) fn forget(&self, id: ConnId) {
        if !self.listeners.is_empty() {
            self.begun().remove(&id);
        }
    }

    /// Takes a client's next message, which may take a while.
    pub(crate) fn take(&self, id: ConnId, listener: &str, token: &[u8]) -> Result<Negotiated, &'static str> {
        let rules = self.listeners.get(listener).ok_or("GSSAPI is not configured")?;
        let known = self.begun().get_mut(&id).and_then(Option::take);
        let mut negotiation = known.map_or_else(|| Negotiation::new(&rules.principal), Ok)?;
        let negotiated = negotiation.take(token);
        let mut begun = self.begun();
        if !matches!(negotiated, Ok(Negotiated::Challenge(_))) {
            begun.remove(&id);
        } else if let Some(slot) = begun.get_mut(&id) {
            *slot = Some(negotiation);
        }
        negotiated
    }
}

/// Without Kerberos there is nobody to ask; [`check`] has refused the configuration.
#[cfg(not(feature = "gssapi"))]
#[derive(Debug)]
struct Negotiation;

#[cfg(not(feature = "gssapi"))]
impl Negotiation {
    fn new(_: &str) -> Result<Self, &'static str> {
        Err(NOT_BUILT)
    }

    fn take(&mut self, _: &[u8]) -> Result<Negotiated, &'static str> {
        Err(NOT_BUILT)
    }
}

#[cfg(not(feature = "gssapi"))]
fn use_keytab(_: &str) {}

#[cfg(not(feature = "gssapi"))]
fn try_keytab(_: &KerberosRules) -> Result<(), String> {
    Ok(())
}

#[cfg(feature = "gssapi")]
mod system {
    use std::ffi::{CString, c_char};

    use klamm_core::edge::Negotiated;
    use klamm_core::security::kerberos::KerberosRules;
    use klamm_wire::Secret;
    use libgssapi::context::{SecurityContext as _, ServerCtx};
    use libgssapi::credential::{Cred, CredUsage};
    use libgssapi::error::Error;
    use libgssapi::name::Name;
    use libgssapi::oid::{GSS_MECH_KRB5, GSS_NT_KRB5_PRINCIPAL, OidSet};

    /// Messages go on as they are: TLS hides them. Source: RFC 4752, section 3.3; it has no size then.
    const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

    /// One client.
    #[derive(Debug)]
    pub(super) struct Negotiation {
        context: ServerCtx,
        step: Step,
    }

    /// | step | the client sends | and gets |
    /// |---|---|---|
    /// | Accepts | its ticket | the proof that this node could read it |
    /// | Offers | nothing | how messages may go on |
    /// | Awaits | which way it wants | that it is in |
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    enum Step {
        Accepts,
        Offers,
        Awaits,
    }

    /// The key of this node.
    fn credentials(principal: &str) -> Result<Cred, Error> {
        let mut mechanisms = OidSet::new();
        mechanisms.add(GSS_MECH_KRB5)?;
        let name = Name::new(principal.as_bytes(), Some(GSS_NT_KRB5_PRINCIPAL))?;
        Cred::acquire(Some(&name), None, CredUsage::Accept, Some(&mechanisms))
    }

    /// Whether this node can read tickets for it.
    ///
    /// # Errors
    /// Its key is not there, with what the system says of it.
    pub(super) fn try_keytab(rules: &KerberosRules) -> Result<(), String> {
        let keytab = rules.keytab.as_deref();
        keytab.map(use_keytab);
        credentials(&rules.principal).map(drop).map_err(|error| {
            let keytab = keytab.unwrap_or("the system's keytab");
            format!("GSSAPI needs a key for {} in {keytab}: {error}", rules.principal)
        })
    }

    /// Why a ticket is refused.
    fn reason(error: Error) -> &'static str {
        tracing::debug!(%error, "Kerberos ticket rejected");
        // `krb5.h`: `KRB5KRB_AP_ERR_TKT_EXPIRED`, `_TKT_NYV` and `_SKEW`.
        match error.minor.cast_signed() + 1_765_328_384 {
            32 | 33 | 37 => "the ticket has expired, or the clocks of client and broker differ",
            _ => "the ticket is for another service, or its key is not in this node's keytab",
        }
    }

    impl Negotiation {
        pub(super) fn new(principal: &str) -> Result<Self, &'static str> {
            let credentials = credentials(principal).map_err(|error| {
                tracing::warn!(principal, %error, "the keytab cannot be used");
                "the keytab has no key for this node's principal"
            })?;
            Ok(Self { context: ServerCtx::new(Some(credentials)), step: Step::Accepts })
        }

        pub(super) fn take(&mut self, token: &[u8]) -> Result<Negotiated, &'static str> {
            match self.step {
                Step::Accepts => {
                    let answer = self.context.step(token, None).map_err(reason)?;
                    if !self.context.is_complete() {
                        return Ok(challenge(&answer.ok_or("the GSSAPI handshake produced no token")?));
                    }
                    self.step = Step::Offers;
                    answer.map_or_else(|| self.offer(), |answer| Ok(challenge(&answer)))
                }
                Step::Offers if token.is_empty() => self.offer(),
                Step::Offers => Err("the client sent an unexpected GSSAPI token"),
                Step::Awaits => {
                    let chosen =
                        self.context.unwrap(token).map_err(|_| "the final GSSAPI message is invalid")?;
                    if chosen.len() < NO_LAYER.len() || chosen[0] != NO_LAYER[0] {
                        return Err("the client requires a GSSAPI security layer, which is not supported: \
                             use SASL_SSL");
                    }
                    let name = self.context.source_name().and_then(|name| name.display_name());
                    let name = name.map_err(|_| "the ticket has no client principal")?;
                    let name =
                        std::str::from_utf8(&name).map_err(|_| "the ticket has no client principal")?;
                    Ok(Negotiated::Done(name.into()))
                }
            }
        }

        fn offer(&mut self) -> Result<Negotiated, &'static str> {
            let offer = self.context.wrap(false, &NO_LAYER).map_err(|_| "the ticket cannot be used")?;
            self.step = Step::Awaits;
            Ok(challenge(&offer))
        }
    }

    fn challenge(bytes: &[u8]) -> Negotiated {
        Negotiated::Challenge(Secret::from(bytes))
    }

    /// Lets this process take its keys from this file.
    #[expect(
        unsafe_code,
        reason = "the crate has no call for it, and the environment cannot be changed while threads run"
    )]
    pub(super) fn use_keytab(path: &str) {
        unsafe extern "C" {
            /// MIT Kerberos; keeps a copy of the name.
            fn krb5_gss_register_acceptor_identity(keytab: *const c_char) -> u32;
        }
        let Ok(name) = CString::new(path) else { return };
        // SAFETY: the name is a string of C that lives until the call returns.
        let code = unsafe { krb5_gss_register_acceptor_identity(name.as_ptr()) };
        if code != 0 {
            tracing::warn!(path, "the keytab cannot be used");
        }
    }
}
