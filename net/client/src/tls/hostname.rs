//! Host name verification.
//!
//! Source: `sun.security.util.HostnameChecker` of Java 17.

use std::net::IpAddr;

use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

use super::certificate::{alternative_names, common_name, general_names, ip, shown};

/// Checks that a certificate is for a host. The subject's `CN` counts only if there is no DNS name, and never for an address.
/// Certificates of public CAs are held to stricter rules for wildcards.
pub(super) fn check(certificate: &X509Certificate<'_>, host: &str, is_public: bool) -> Result<(), String> {
    const DISABLE: &str =
        "or disable host name verification with an empty ssl.endpoint.identification.algorithm";
    let host = host.strip_suffix('.').unwrap_or(host);
    let names = general_names(certificate).iter();
    let is_match = if let Ok(address) = host.parse::<IpAddr>() {
        let address = Some(address.to_canonical());
        names.into_iter().any(|name| {
            matches!(name, GeneralName::IPAddress(bytes) if ip(bytes).map(|it| it.to_canonical()) == address)
        })
    } else if is_domain_name(host) {
        let dns = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(name) => Some((*name).to_owned()),
            GeneralName::Invalid(tag, _) if tag.0 == 2 => Some(String::new()),
            _ => None,
        };
        let mut templates: Vec<String> = names.filter_map(dns).collect();
        if templates.is_empty() {
            templates.extend(common_name(certificate.subject()));
        }
        templates.iter().any(|template| matches(template, host, is_public))
    } else {
        return Err(format!(
            "its certificate cannot be checked for {}, because a host name may only contain \
             letters, digits and inner hyphens: connect with another host name, {DISABLE}",
            shown(host)
        ));
    };
    if is_match {
        return Ok(());
    }
    let mut presented = alternative_names(certificate);
    if presented.is_empty() {
        presented.extend(common_name(certificate.subject()));
    }
    let presented = if presented.is_empty() { "no host".into() } else { shown(&presented.join(", ")) };
    Err(format!(
        "its certificate is for {presented} and not for {host}: connect with a name from the \
         certificate, {DISABLE}"
    ))
}

/// The syntax that `javax.net.ssl.SNIHostName` accepts.
pub(super) fn is_domain_name(name: &str) -> bool {
    name.split('.').all(|label| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    })
}

/// A `*` stands for any part of one label, except in the last label.
fn matches(template: &str, host: &str, is_public: bool) -> bool {
    let (template, host) = (template.to_ascii_lowercase(), host.to_ascii_lowercase());
    if !is_domain_name(&template.replace('*', "z")) {
        return false;
    }
    let (patterns, labels): (Vec<_>, Vec<_>) = (template.split('.').collect(), host.split('.').collect());
    let is_legal = match patterns.iter().rposition(|pattern| pattern.contains('*')) {
        None => true,
        Some(last) if is_public => last == 0 && patterns.len() > 2,
        Some(last) => last + 1 < patterns.len(),
    };
    is_legal
        && patterns.len() == labels.len()
        && patterns.iter().zip(labels).all(|(pattern, label)| matches_label(pattern, label))
}

fn matches_label(pattern: &str, label: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == label };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(label) = label.strip_prefix(first) else { return false };
    let left = middle.split('*').try_fold(label, |left, part| Some(left.split_once(part)?.1));
    left.is_some_and(|left| left.ends_with(last))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a wildcard never crosses a dot, and never stands for the last label.
    #[test]
    fn wildcards_match_within_one_label() {
        for (template, host, expected) in [
            ("Kafka.example.com", "kafka.EXAMPLE.com", true),
            ("*.kafka", "b0.kafka", true),
            ("broker*.example.test", "broker1.example.test", true),
            ("b*k*r.test", "broker.test", true),
            ("*.*.svc", "b0.kafka.svc", true),
            ("ab*ba.test", "aba.test", false),
            ("*.example.com", "example.com", false),
            ("*.example.com", "a.b.example.com", false),
            ("example.com", "a.example.com", false),
            ("kafka.*", "kafka.test", false),
            ("*", "localhost", false),
            ("kafka.test.", "kafka.test", false),
        ] {
            assert_eq!(matches(template, host, false), expected, "{template} {host}");
        }
        assert!(matches("*.example.com", "a.example.com", true));
        assert!(!matches("*.com", "example.com", true) && !matches("*.*.com", "a.example.com", true));
    }
}
