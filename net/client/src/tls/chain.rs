//! Validation of certificate chains, by the rules of Java's PKIX trust manager. `docs/operate/tls.md` lists where Klamm is stricter.
//!
//! Source: `PKIXValidator` and `EndEntityChecker` in `sun.security.validator`, and the checkers in
//! `sun.security.provider.certpath`, of the JDK; RFC 5280, 6.1.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::x509::X509Version;

use super::certificate::{CanonicalName, canonical, extension, is_self_issued, label, parse, shown};
use super::constraints;
use super::signature::{Algorithm, KeyType};

/// Certificates that a peer may send: Java's `jdk.tls.maxCertificateChainLength`.
const CHAIN_MAX: usize = 10;
/// Intermediate CAs in a path that has to be built from an unordered chain: the default of `PKIXBuilderParameters`.
const INTERMEDIATES_MAX: usize = 5;
/// Steps of one validation, each of which may verify a signature. A peer can send a chain with very many possible paths.
const STEPS_MAX: u32 = 100;

/// Extensions that are enforced, and may therefore be critical: key usage, subject alternative name, basic constraints, name
/// constraints, certificate policies, policy mappings, policy constraints, extended key usage, inhibit any policy.
const ENFORCED: [&str; 9] = [
    "2.5.29.15",
    "2.5.29.17",
    "2.5.29.19",
    "2.5.29.30",
    "2.5.29.32",
    "2.5.29.33",
    "2.5.29.36",
    "2.5.29.37",
    "2.5.29.54",
];

/// The role of the peer whose certificate is validated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Server,
    Client,
}

/// Why a chain is rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Rejection {
    /// No path leads to the truststore.
    UnknownIssuer,
    /// The peer's own certificate has expired.
    Expired,
    /// The peer's own certificate is not valid yet.
    NotValidYet,
    /// Any other reason, as a sentence.
    Other(String),
}

impl From<String> for Rejection {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

/// The certificates of a truststore, by subject.
#[derive(Debug, Default)]
pub(super) struct Anchors(BTreeMap<CanonicalName, Vec<CertificateDer<'static>>>);

impl Anchors {
    /// Skips certificates that cannot be parsed.
    pub(super) fn new(certificates: Vec<CertificateDer<'static>>) -> Self {
        let mut anchors = Self::default();
        for der in certificates {
            if let Some(subject) = parse(&der).map(|certificate| canonical(certificate.subject())) {
                anchors.0.entry(subject).or_default().push(der);
            }
        }
        anchors
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All certificates, as DER.
    pub(super) fn certificates(&self) -> Vec<Vec<u8>> {
        self.0.values().flatten().map(|der| der.to_vec()).collect()
    }

    /// The distinct subjects, as DER.
    pub(super) fn subjects(&self) -> Vec<Vec<u8>> {
        self.0.values().filter_map(|named| Some(parse(&named[0])?.subject().as_raw().to_vec())).collect()
    }

    fn named(&self, subject: &CanonicalName) -> impl Iterator<Item = X509Certificate<'_>> {
        self.0.get(subject).into_iter().flatten().filter_map(|der| parse(der))
    }

    /// Validates the chain that a peer has sent.
    pub(super) fn validate(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<(), Rejection> {
        if others.len() >= CHAIN_MAX {
            return Err(format!("its certificate chain is longer than {CHAIN_MAX} certificates").into());
        }
        let chain: Option<Vec<_>> = [own].into_iter().chain(others).map(|der| parse(der)).collect();
        let chain =
            chain.ok_or_else(|| "its certificate chain contains a malformed certificate".to_owned())?;
        chain.iter().try_for_each(check_form)?;
        let leaf = &chain[0];
        KeyType::of(leaf.public_key()).map_err(|key| format!("its certificate has {key}"))?;
        // A certificate that is itself in the truststore needs no issuer, and may be used for any purpose.
        if self.0.get(&canonical(leaf.subject())).is_some_and(|named| named.iter().any(|known| known == own))
        {
            return check_validity(leaf, now);
        }
        let search = Search { anchors: self, purpose, now, steps: Cell::new(0) };
        match self.ordered_length(&chain) {
            Some(length) => search.finish(&chain[..length].iter().collect::<Vec<_>>())?,
            None => search.build(&mut vec![leaf], &chain[1..])?,
        }
        check_validity(leaf, now)?;
        Ok(check_usage(leaf, purpose)?)
    }

    /// If the chain is in order and leads to the truststore, the number of certificates below the trust anchor. Java tries no
    /// other path then.
    fn ordered_length(&self, chain: &[X509Certificate<'_>]) -> Option<usize> {
        for (index, pair) in chain.windows(2).enumerate() {
            let subject = canonical(pair[1].subject());
            if subject != canonical(pair[0].issuer()) {
                return None;
            }
            if self.named(&subject).any(|anchor| anchor.public_key().raw == pair[1].public_key().raw) {
                return Some(index + 1);
            }
        }
        self.0.contains_key(&canonical(chain.last()?.issuer())).then_some(chain.len())
    }
}

/// The search for a valid path. Paths begin with the peer's certificate, and do not include the trust anchor.
struct Search<'a> {
    anchors: &'a Anchors,
    purpose: Purpose,
    now: UnixTime,
    steps: Cell<u32>,
}

impl Search<'_> {
    fn step(&self) -> Result<(), Rejection> {
        self.steps.set(self.steps.get() + 1);
        if self.steps.get() > STEPS_MAX {
            return Err("its certificate chain has too many possible paths: send it in order"
                .to_owned()
                .into());
        }
        Ok(())
    }

    /// Extends a path with certificates of the pool until it is valid.
    fn build<'c>(
        &self,
        path: &mut Vec<&'c X509Certificate<'c>>,
        pool: &'c [X509Certificate<'c>],
    ) -> Result<(), Rejection> {
        let Err(mut rejection) = self.finish(path) else { return Ok(()) };
        let last = path[path.len() - 1];
        for issuer in pool.iter().filter(|it| it.version() == X509Version::V3 && may_have_issued(it, last)) {
            if path.len() > INTERMEDIATES_MAX || path.iter().any(|used| used.as_raw() == issuer.as_raw()) {
                continue;
            }
            self.step()?;
            path.push(issuer);
            let Err(found) = self.build(path, pool) else { return Ok(()) };
            path.pop();
            if rejection == Rejection::UnknownIssuer {
                rejection = found;
            }
        }
        Err(rejection)
    }

    /// Validates a path with each trust anchor that may have issued its last certificate.
    fn finish(&self, path: &[&X509Certificate<'_>]) -> Result<(), Rejection> {
        let last = path[path.len() - 1];
        let mut rejection = Rejection::UnknownIssuer;
        for anchor in self.anchors.named(&canonical(last.issuer())).filter(|it| may_have_issued(it, last)) {
            match self.check_path(path, &anchor) {
                Ok(()) => return Ok(()),
                Err(Rejection::UnknownIssuer) => {}
                Err(found) => rejection = found,
            }
        }
        Err(rejection)
    }

    fn check_path(
        &self,
        path: &[&X509Certificate<'_>],
        anchor: &X509Certificate<'_>,
    ) -> Result<(), Rejection> {
        // From the anchor down, so that only keys which a trusted CA has certified are computed with.
        let mut issuer = anchor;
        for certificate in path.iter().rev() {
            self.step()?;
            check_signature(certificate, issuer)?;
            check_critical_extensions(certificate)?;
            issuer = certificate;
        }
        check_issuer(anchor, true)?;
        let mut below = 0;
        for (index, authority) in path.iter().enumerate().skip(1) {
            check_issuer(authority, index == path.len() - 1)?;
            let name = label(authority);
            check_validity(authority, self.now).map_err(|rejection| {
                let state = if rejection == Rejection::Expired { "has expired" } else { "is not valid yet" };
                format!("the certificate of the intermediate CA {name} {state}")
            })?;
            let allowed = extension!(authority, BasicConstraints).and_then(|it| it.path_len_constraint);
            if let Some(allowed) = allowed.filter(|allowed| below > *allowed) {
                return Err(format!(
                    "the CA {name} allows {allowed} CAs below it (pathlen), but there are {below}"
                )
                .into());
            }
            below += u32::from(!is_self_issued(authority));
        }
        constraints::check_names(path, anchor, self.purpose)?;
        Ok(constraints::check_policies(path)?)
    }
}

/// Whether the name and the key identifiers fit.
pub(super) fn may_have_issued(issuer: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    canonical(issuer.subject()) == canonical(certificate.issuer())
        && extension!(certificate, AuthorityKeyIdentifier).is_none_or(|wanted| {
            let ids = wanted.key_identifier.as_ref().zip(extension!(issuer, SubjectKeyIdentifier));
            let serial = wanted.authority_cert_serial.filter(|_| issuer.version() == X509Version::V3);
            ids.is_none_or(|(wanted, own)| wanted.0 == own.0)
                && serial.is_none_or(|it| it == issuer.raw_serial())
        })
}

/// What Java checks when it parses a certificate.
pub(super) fn check_form(certificate: &X509Certificate<'_>) -> Result<(), String> {
    let malformed = |what: &str| Err(format!("the certificate {} is malformed: {what}", label(certificate)));
    let (outer, inner) = (&certificate.signature_algorithm, &certificate.tbs_certificate.signature);
    let [outer_parameters, inner_parameters] =
        [outer, inner].map(|it| it.parameters.as_ref().map(|it| it.data).unwrap_or_default());
    if outer.algorithm != inner.algorithm || outer_parameters != inner_parameters {
        return malformed("it names two different signature algorithms");
    }
    if certificate.version().0 > 2 || (certificate.version().0 < 2 && !certificate.extensions().is_empty()) {
        return malformed("its version is unknown, or does not allow extensions");
    }
    let has_critical_names =
        certificate.subject_alternative_name().ok().flatten().is_some_and(|it| it.critical);
    if certificate.issuer().iter().next().is_none() {
        return malformed("its issuer is empty");
    }
    if certificate.subject().iter().next().is_none() && !has_critical_names {
        return malformed("its subject is empty, and it has no critical subjectAltName");
    }
    let mut seen = BTreeSet::new();
    for extension in certificate.extensions() {
        let oid = extension.oid.to_id_string();
        if ENFORCED.contains(&&*oid)
            && matches!(extension.parsed_extension(), ParsedExtension::ParseError { .. })
        {
            return malformed(&format!("the extension {oid} cannot be parsed"));
        }
        if !seen.insert(extension.oid.as_bytes()) {
            return malformed(&format!("the extension {} occurs twice", shown(&oid)));
        }
    }
    Ok(())
}

fn check_signature(certificate: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> Result<(), Rejection> {
    KeyType::of(issuer.public_key()).map_err(|key| format!("the CA {} has {key}", label(issuer)))?;
    let algorithm = Algorithm::of_certificate(&certificate.signature_algorithm).map_err(|name| {
        let (subject, name) = (label(certificate), shown(&name));
        format!(
            "the certificate {subject} is signed with {name}, which is not accepted: reissue it with SHA-256"
        )
    })?;
    let (signed, signature) = (certificate.tbs_certificate.as_ref(), &certificate.signature_value.data);
    algorithm.verifies(issuer.public_key(), signed, signature).then_some(()).ok_or(Rejection::UnknownIssuer)
}

fn check_critical_extensions(certificate: &X509Certificate<'_>) -> Result<(), String> {
    let mut critical =
        certificate.extensions().iter().filter(|it| it.critical).map(|it| it.oid.to_id_string());
    critical.find(|oid| !ENFORCED.contains(&&**oid)).map_or(Ok(()), |oid| {
        let oid = shown(&oid);
        Err(format!("the certificate {} has the unsupported critical extension {oid}", label(certificate)))
    })
}

/// Whether a certificate may sign others. Versions 1 and 2 cannot say so: only a self-issued one at the top of a path is a CA.
fn check_issuer(issuer: &X509Certificate<'_>, is_at_top: bool) -> Result<(), String> {
    let lacks = if issuer.version() != X509Version::V3 {
        (!is_at_top || !is_self_issued(issuer)).then_some("it is a version 1 certificate, and not a root")
    } else if !extension!(issuer, BasicConstraints).is_some_and(|it| it.ca) {
        Some("it lacks basicConstraints CA:TRUE")
    } else {
        extension!(issuer, KeyUsage)
            .filter(|it| !it.key_cert_sign())
            .map(|_| "its keyUsage lacks keyCertSign")
    };
    lacks.map_or(Ok(()), |lacks| {
        Err(format!("its certificate chain is signed by {}, which is not a CA: {lacks}", label(issuer)))
    })
}

pub(super) fn check_validity(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), Rejection> {
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    if now > certificate.validity().not_after.timestamp() {
        return Err(Rejection::Expired);
    }
    if now < certificate.validity().not_before.timestamp() {
        return Err(Rejection::NotValidYet);
    }
    Ok(())
}

/// Whether the peer's own certificate may be used in this role.
pub(super) fn check_usage(certificate: &X509Certificate<'_>, purpose: Purpose) -> Result<(), String> {
    /// Old equivalents of serverAuth, by Microsoft and Netscape.
    const GATED: [&str; 2] = ["1.3.6.1.4.1.311.10.3.3", "2.16.840.1.113730.4.1"];
    let is_server = purpose == Purpose::Server;
    let is_extended = extension!(certificate, ExtendedKeyUsage).is_none_or(|usage| {
        let is_gated = || usage.other.iter().any(|oid| GATED.contains(&&*oid.to_id_string()));
        usage.any || if is_server { usage.server_auth || is_gated() } else { usage.client_auth }
    });
    let is_typed = extension!(certificate, NSCertType)
        .is_none_or(|it| if is_server { it.ssl_server() } else { it.ssl_client() });
    let role = if is_server { "server" } else { "client" };
    let lacks = if extension!(certificate, KeyUsage).is_some_and(|usage| !usage.digital_signature()) {
        "keyUsage lacks digitalSignature".to_owned()
    } else if !is_extended {
        format!("extendedKeyUsage lacks {role}Auth")
    } else if !is_typed {
        format!("nsCertType lacks {role}")
    } else {
        return Ok(());
    };
    Err(format!("its certificate is not valid for this purpose: its {lacks}"))
}
