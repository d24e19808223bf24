//! Name constraints and certificate policies of a path. A path begins with the peer's certificate and excludes the trust anchor.
//!
//! Source: `NameConstraintsExtension` and `PolicyChecker` of the JDK; RFC 5280, 4.2.1.10 and 6.1.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::net::IpAddr;

use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, GeneralSubtree, ParsedExtension};

use super::ber::Element;
use super::certificate::{
    CanonicalName, canonical, common_name, extension, general_names, ip, is_self_issued, label, shown,
};
use super::chain::Purpose;
use super::hostname::is_domain_name;

const ANY_POLICY: &str = "2.5.29.32.0";

/// A name of a certificate, or the base of a subtree. Texts are in lower case.
enum Name {
    Directory(CanonicalName),
    Dns(String),
    Email(String),
    /// The host of a URI.
    Uri(String),
    /// An address, which a mask follows in a subtree.
    Ip(Vec<u8>),
    /// A type that cannot be compared, by its tag.
    Other(u32),
}

impl Name {
    fn of(name: &GeneralName<'_>) -> Self {
        match name {
            GeneralName::DirectoryName(name) => Self::Directory(canonical(name)),
            GeneralName::DNSName(name) => Self::Dns(name.to_ascii_lowercase()),
            GeneralName::RFC822Name(name) => Self::Email(name.to_ascii_lowercase()),
            GeneralName::URI(uri) => {
                let rest = uri.split_once("://").map_or(*uri, |(_, rest)| rest);
                let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
                let host = authority.rsplit('@').next().and_then(|host| host.split(':').next());
                Self::Uri(host.unwrap_or_default().to_ascii_lowercase())
            }
            GeneralName::IPAddress(bytes) => Self::Ip(bytes.to_vec()),
            GeneralName::OtherName(..) => Self::Other(0),
            GeneralName::X400Address(_) => Self::Other(3),
            GeneralName::EDIPartyName(_) => Self::Other(5),
            GeneralName::RegisteredID(_) => Self::Other(8),
            GeneralName::Invalid(tag, _) => Self::Other(tag.0),
        }
    }

    fn has_type_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Other(own), Self::Other(other)) => own == other,
            _ => discriminant(self) == discriminant(other),
        }
    }

    /// Whether the name is in a subtree of its type; `None` if that cannot be decided.
    fn is_within(&self, base: &Self) -> Option<bool> {
        let is_host =
            |host: &str, base: &str| host == base || (base.starts_with('.') && host.ends_with(base));
        Some(match (self, base) {
            (Self::Directory(name), Self::Directory(base)) => name.starts_with(base),
            (Self::Dns(name), Self::Dns(base)) => {
                base.is_empty() || is_host(name, base) || name.ends_with(&format!(".{base}"))
            }
            (Self::Email(name), Self::Email(base)) => name == base || is_host(name.rsplit('@').next()?, base),
            (Self::Uri(host), Self::Uri(base)) => is_host(host, base),
            (Self::Ip(address), Self::Ip(base)) => {
                base.len() == 2 * address.len() && {
                    let (network, mask) = base.split_at(address.len());
                    address.iter().zip(mask).map(|(byte, mask)| byte & mask).eq(network.iter().copied())
                }
            }
            _ => return None,
        })
    }

    fn describe(&self) -> String {
        match self {
            Self::Directory(_) => "distinguished name".into(),
            Self::Dns(name) | Self::Email(name) | Self::Uri(name) => format!("name {}", shown(name)),
            Self::Ip(bytes) => ip(bytes).map_or_else(|| "address".into(), |it| format!("address {it}")),
            Self::Other(_) => "alternative name of an unsupported type".into(),
        }
    }
}

/// The names that constraints apply to. With `has_host`, the `CN` stands in for a missing DNS name or address.
fn names_of(certificate: &X509Certificate<'_>, has_host: bool) -> Vec<Name> {
    let subject = certificate.subject();
    let mut names: Vec<Name> = general_names(certificate).iter().map(Name::of).collect();
    if names.is_empty() {
        names.extend(
            subject.iter_email().filter_map(|it| Some(Name::Email(it.as_str().ok()?.to_ascii_lowercase()))),
        );
    }
    let host = common_name(subject).filter(|_| has_host).and_then(|name| match name.parse() {
        Ok(IpAddr::V4(address)) => Some(Name::Ip(address.octets().into())),
        Ok(IpAddr::V6(address)) => Some(Name::Ip(address.octets().into())),
        Err(_) => is_domain_name(&name.replace('*', "z")).then(|| Name::Dns(name.to_ascii_lowercase())),
    });
    if let Some(host) = host.filter(|host| !names.iter().any(|name| name.has_type_of(host))) {
        names.push(host);
    }
    names.extend(Some(canonical(subject)).filter(|name| !name.is_empty()).map(Name::Directory));
    names
}

/// Checks the names of each certificate against the constraints of every CA above it. Unlike in Java, those of the trust anchor
/// count too; there the `CN` of a client is not taken for a host name.
pub(super) fn check_names(
    path: &[&X509Certificate<'_>],
    anchor: &X509Certificate<'_>,
    purpose: Purpose,
) -> Result<(), String> {
    for index in 1..=path.len() {
        let authority = if index < path.len() { path[index] } else { anchor };
        let Some(constraints) = extension!(authority, NameConstraints) else { continue };
        if has_distances(authority) {
            return Err(format!(
                "the CA {} has name constraints with a minimum or maximum",
                label(authority)
            ));
        }
        let bases = |subtrees: &Option<Vec<GeneralSubtree<'_>>>| -> Vec<Name> {
            subtrees.iter().flatten().map(|subtree| Name::of(&subtree.base)).collect()
        };
        let (permitted, excluded) =
            (bases(&constraints.permitted_subtrees), bases(&constraints.excluded_subtrees));
        for (place, certificate) in path[..index].iter().enumerate() {
            if place > 0 && is_self_issued(certificate) {
                continue;
            }
            let has_host = index < path.len() || (place == 0 && purpose == Purpose::Server);
            for name in names_of(certificate, has_host) {
                let compare = |bases: &[Name]| -> Vec<Option<bool>> {
                    bases
                        .iter()
                        .filter(|base| name.has_type_of(base))
                        .map(|base| name.is_within(base))
                        .collect()
                };
                let (permitted, excluded) = (compare(&permitted), compare(&excluded));
                let is_permitted = permitted.is_empty() || permitted.contains(&Some(true));
                if !is_permitted || excluded.iter().any(|within| *within != Some(false)) {
                    return Err(format!(
                        "the name constraints of the CA {} do not allow the {} of the certificate {}",
                        label(authority),
                        name.describe(),
                        label(certificate)
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Whether a subtree has more than its base, which RFC 5280 forbids and `x509-parser` skips.
fn has_distances(authority: &X509Certificate<'_>) -> bool {
    let extensions = authority.extensions().iter();
    let constraints =
        extensions.filter(|it| matches!(it.parsed_extension(), ParsedExtension::NameConstraints(_)));
    let lists = constraints.filter_map(|it| Element::sequence(it.value)).flatten();
    lists.filter_map(Element::children).flatten().filter_map(Element::children).any(|fields| fields.len() > 1)
}

/// Any policy is acceptable, so policies only matter where a CA requires one. Of the policy tree, only the policies that the next
/// certificate is expected to have are kept.
pub(super) fn check_policies(path: &[&X509Certificate<'_>]) -> Result<(), String> {
    let mut expected = BTreeSet::from([ANY_POLICY.to_owned()]);
    // Certificates until a policy is required, until mappings are inhibited, and until anyPolicy is.
    let mut counters = [u32::MAX; 3];
    for (index, certificate) in path.iter().enumerate().rev() {
        let [until_required, until_no_mapping, until_no_any] = counters;
        let (is_leaf, is_self_issued) = (index == 0, is_self_issued(certificate));
        let is_critical =
            certificate.extensions().iter().any(|it| it.critical && it.oid.as_bytes() == [85, 29, 32]);
        let mut valid = BTreeSet::new();
        for policy in extension!(certificate, CertificatePolicies).into_iter().flatten() {
            let id = policy.policy_id.to_id_string();
            if id == ANY_POLICY {
                if until_no_any > 0 || (!is_leaf && is_self_issued) {
                    valid.extend(expected.iter().cloned());
                }
            } else if is_critical && policy.policy_qualifiers.is_some() && !expected.is_empty() {
                return Err(format!(
                    "the certificate {} has a critical policy with qualifiers",
                    label(certificate)
                ));
            } else if expected.contains(&id) || expected.contains(ANY_POLICY) {
                valid.insert(id);
            }
        }
        let mappings = extension!(certificate, PolicyMappings).filter(|_| !is_leaf && !valid.is_empty());
        let mut mapped = BTreeSet::new();
        expected = valid.clone();
        for mapping in mappings.iter().flat_map(|it| &it.mappings) {
            let (from, to) =
                (mapping.issuer_domain_policy.to_id_string(), mapping.subject_domain_policy.to_id_string());
            if from == ANY_POLICY || to == ANY_POLICY {
                return Err(format!("the CA {} has a policy mapping with anyPolicy", label(certificate)));
            }
            expected.remove(&from);
            if until_no_mapping > 0 && (valid.contains(&from) || valid.contains(ANY_POLICY)) {
                mapped.insert(to);
            }
        }
        expected.append(&mut mapped);
        let constraints = extension!(certificate, PolicyConstraints);
        let limits = [
            constraints.and_then(|it| it.require_explicit_policy),
            constraints.and_then(|it| it.inhibit_policy_mapping),
            extension!(certificate, InhibitAnyPolicy).map(|it| it.skip_certs),
        ];
        for (counter, limit) in counters.iter_mut().zip(limits) {
            *counter = counter.saturating_sub(u32::from(!is_self_issued)).min(limit.unwrap_or(u32::MAX));
        }
        if expected.is_empty() && (if is_leaf { counters[0] } else { until_required }) == 0 {
            let name = label(certificate);
            return Err(format!("the certificate {name} lacks a certificate policy that its CA requires"));
        }
    }
    Ok(())
}
