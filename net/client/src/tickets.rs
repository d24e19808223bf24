//! GSSAPI as it is spoken by those who come: clients and nodes show a ticket of the system's Kerberos. In builds with the feature
//! `gssapi`.
//!
//! Source: RFC 4752. Those who are come to are in `klamm_net::kerberos`.

use std::io;

use klamm_common::security::sasl::{LoginError, Mechanism};
use klamm_common::security::ticket_source::TicketSource;
use klamm_wire::Secret;
use klamm_wire::messages::{Response, SaslAuthenticateRequest, SaslHandshakeRequest};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::frames::FrameReader;
use crate::platform::Platform;
use crate::sasl::ask;

#[cfg(feature = "gssapi")]
use system::Visit;

/// What to do about a program without Kerberos.
pub const NOT_BUILT: &str = "this binary has no GSSAPI support: build it with `--features gssapi`, which needs MIT \
     Kerberos";

/// Whether this program can show tickets.
pub const IS_BUILT: bool = cfg!(feature = "gssapi");

/// Somebody who logs in with tickets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tickets(TicketSource);

/// Why somebody is not in.
#[derive(Debug)]
pub enum Failed {
    /// The connection is gone.
    Lost(io::Error),
    /// There is no ticket, or it is not taken.
    Refused(String),
}

impl From<io::Error> for Failed {
    fn from(error: io::Error) -> Self {
        Self::Lost(error)
    }
}

/// What is said next.
#[derive(Debug)]
struct Shown {
    message: Secret,
    is_last: bool,
}

impl Tickets {
    /// With tickets from there.
    #[must_use]
    pub fn new(source: TicketSource) -> Self {
        Self(source)
    }

    /// Logs in at a host, on a connection on which nothing else is under way. Returns how long that lasts in milliseconds; 0 for as
    /// long as the connection does.
    pub async fn log_in<P: Platform>(
        &self,
        platform: &P,
        host: &str,
        (reader, writer): (&mut (impl AsyncRead + Unpin), &mut (impl AsyncWrite + Unpin)),
        frames: &mut FrameReader,
    ) -> Result<i64, Failed> {
        let (source, host) = (self.0.clone(), host.to_owned());
        let begun = platform.compute(move || Visit::begin(&source, &host)).await;
        let (mut visit, mut shown) = begun.map_err(Failed::Refused)?;
        let refused = |error: LoginError| Failed::Refused(error.to_string());
        let handshake = SaslHandshakeRequest { mechanism: Mechanism::Gssapi.name().into() };
        let response = ask(handshake.into(), reader, writer, frames).await?;
        LoginError::look_for(&response).map_err(refused)?;
        loop {
            let request = SaslAuthenticateRequest { auth_bytes: shown.message };
            let response = ask(request.into(), reader, writer, frames).await?;
            LoginError::look_for(&response).map_err(refused)?;
            let Response::SaslAuthenticate(response) = response else {
                return Err(refused(LoginError::Server("it sent an unexpected response")));
            };
            if shown.is_last {
                return Ok(response.session_lifetime_ms);
            }
            let take = move || {
                let shown = visit.take(&response.auth_bytes);
                (visit, shown)
            };
            let next;
            (visit, next) = platform.compute(take).await;
            shown = next.map_err(Failed::Refused)?;
        }
    }
}

/// Without Kerberos there is nothing to show; settings that ask for it are refused before.
#[cfg(not(feature = "gssapi"))]
#[derive(Debug)]
struct Visit;

#[cfg(not(feature = "gssapi"))]
impl Visit {
    fn begin(_: &TicketSource, _: &str) -> Result<(Self, Shown), String> {
        Err(NOT_BUILT.into())
    }

    fn take(&mut self, _: &[u8]) -> Result<Shown, String> {
        Err(NOT_BUILT.into())
    }
}

#[cfg(feature = "gssapi")]
mod system {
    use std::ffi::CString;
    use std::ptr;

    use klamm_common::security::ticket_source::TicketSource;
    use klamm_wire::Secret;
    use libgssapi::context::{ClientCtx, CtxFlags, SecurityContext as _};
    use libgssapi::credential::Cred;
    use libgssapi::error::{Error, MajorFlags};
    use libgssapi::name::Name;
    use libgssapi::oid::{GSS_MECH_KRB5, GSS_NT_HOSTBASED_SERVICE};
    use libgssapi_sys as sys;

    use super::Shown;

    /// Messages go on as they are: TLS hides them. Source: RFC 4752, section 3.1; nobody is named, so it is whom the ticket names.
    const NO_LAYER: [u8; 4] = [1, 0, 0, 0];

    /// One login.
    #[derive(Debug)]
    pub(super) struct Visit {
        context: ClientCtx,
        /// As Kerberos knows the other side.
        target: String,
    }

    impl Visit {
        /// Gets a ticket for a node, which may take a while, and what is said first.
        pub(super) fn begin(source: &TicketSource, host: &str) -> Result<(Self, Shown), String> {
            let credentials = credentials(source).map_err(|error| no_ticket(source, error))?;
            let target = format!("{}/{host}", source.service);
            let name = format!("{}@{host}", source.service);
            let name = Name::new(name.as_bytes(), Some(GSS_NT_HOSTBASED_SERVICE));
            let name = name.map_err(|error| format!("{target} is not a valid Kerberos name: {error}"))?;
            let flags = CtxFlags::GSS_C_MUTUAL_FLAG | CtxFlags::GSS_C_INTEG_FLAG;
            let context = ClientCtx::new(Some(credentials), name, flags, Some(GSS_MECH_KRB5));
            let mut visit = Self { context, target };
            let first = visit.context.step(None, None).map_err(|error| visit.no_way_in(source, error))?;
            let message = first.map(|token| Secret::from(&*token)).ok_or("Kerberos produced no token")?;
            Ok((visit, Shown { message, is_last: false }))
        }

        /// | the other side has sent | it gets |
        /// |---|---|
        /// | the proof that it could read the ticket | nothing |
        /// | how messages may go on | which way is wanted |
        pub(super) fn take(&mut self, said: &[u8]) -> Result<Shown, String> {
            let target = &self.target;
            if !self.context.is_complete() {
                let next = self.context.step(Some(said), None);
                let next = next
                    .map_err(|error| format!("the server could not be authenticated as {target}: {error}"))?;
                let message = next.map_or_else(Secret::new, |token| Secret::from(&*token));
                return Ok(Shown { message, is_last: false });
            }
            let offer = self.context.unwrap(said);
            let offer = offer.map_err(|error| format!("a response from {target} is invalid: {error}"))?;
            if offer.first().is_none_or(|ways| ways & NO_LAYER[0] == 0) {
                return Err(format!(
                    "{target} requires a GSSAPI security layer, which is not supported: use \
                     SASL_SSL"
                ));
            }
            let choice = self.context.wrap(false, &NO_LAYER);
            let choice = choice.map_err(|error| format!("the ticket cannot be used: {error}"))?;
            Ok(Shown { message: Secret::from(&*choice), is_last: true })
        }

        /// There is a ticket to begin with, and none for that node.
        fn no_way_in(&self, source: &TicketSource, error: Error) -> String {
            let target = &self.target;
            // `krb5.h`: `KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN`.
            if error.minor.cast_signed().wrapping_add(1_765_328_384) == 7 {
                return format!(
                    "the KDC does not know {target}: sasl.kerberos.service.name must be the first \
                     part of the broker's principal, and the broker's host name the second"
                );
            }
            match source.keytab {
                None => no_ticket(source, error),
                Some(_) => format!("cannot get a ticket for {target}: {error}"),
            }
        }
    }

    /// What to do about it.
    fn no_ticket(source: &TicketSource, error: Error) -> String {
        let who = source.principal.as_deref().unwrap_or("this user");
        match &source.keytab {
            Some(keytab) => {
                format!(
                    "cannot get a ticket for {who} with the keytab {keytab} (keyTab in \
                     sasl.jaas.config): {error}"
                )
            }
            None => format!(
                "there is no ticket for {who}: run kinit, or set keyTab in sasl.jaas.config \
                 ({error})"
            ),
        }
    }

    fn check(major: u32, minor: u32) -> Result<(), Error> {
        let major = MajorFlags::from_bits_retain(major);
        if major.is_empty() { Ok(()) } else { Err(Error { major, minor }) }
    }

    /// What stands for the one who logs in. Tickets that a keytab gives are kept in the memory of this process, and fetched again when
    /// they have ended.
    #[expect(unsafe_code, reason = "the crate has no call that takes a keytab or a cache")]
    fn credentials(source: &TicketSource) -> Result<Cred, Error> {
        let text = |text: &str| {
            CString::new(text).map_err(|_| Error { major: MajorFlags::GSS_S_BAD_NAME, minor: 0 })
        };
        let who = source.principal.as_deref().unwrap_or_default();
        let places = match (&source.keytab, &source.cache) {
            (Some(keytab), _) => {
                vec![(c"client_keytab", text(keytab)?), (c"ccache", text(&format!("MEMORY:klamm {who}"))?)]
            }
            (None, Some(cache)) => vec![(c"ccache", text(cache)?)],
            (None, None) => Vec::new(),
        };
        let mut elements: Vec<_> = places
            .iter()
            .map(|(key, value)| sys::gss_key_value_element_desc { key: key.as_ptr(), value: value.as_ptr() })
            .collect();
        let store = sys::gss_key_value_set_desc {
            count: u32::try_from(elements.len()).expect("a few"),
            elements: elements.as_mut_ptr(),
        };
        let (mut minor, mut name, mut credentials) = (0, ptr::null_mut(), ptr::null_mut());
        // SAFETY: every pointer is to something that lives until the calls have returned, which keep copies. The name is released here,
        // and the credentials are by what they are handed to.
        unsafe {
            if !who.is_empty() {
                let mut text =
                    sys::gss_buffer_desc { length: who.len(), value: who.as_ptr().cast_mut().cast() };
                // Without a type, it is a principal.
                let major =
                    sys::gss_import_name(&raw mut minor, &raw mut text, ptr::null_mut(), &raw mut name);
                check(major, minor)?;
            }
            let major = sys::gss_acquire_cred_from(
                &raw mut minor,
                name,
                u32::MAX,
                ptr::null_mut(),
                sys::GSS_C_INITIATE.cast_signed(),
                if places.is_empty() { ptr::null() } else { &raw const store },
                &raw mut credentials,
                ptr::null_mut(),
                ptr::null_mut(),
            );
            let result = check(major, minor).map(|()| Cred::from_c(credentials));
            if !name.is_null() {
                sys::gss_release_name(&raw mut minor, &raw mut name);
            }
            result
        }
    }
}
