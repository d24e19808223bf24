//! HTTP URLs: parsing, comparing origins, and resolving the target of a redirect.

use std::io;

use hyper::Uri;

/// Parses an absolute HTTP or HTTPS URL. A user name and password in it are dropped, as in Java.
pub(super) fn parse(text: &str) -> io::Result<Uri> {
    let is_usable = |uri: &Uri| {
        let Some(authority) = uri.authority() else { return false };
        let has_valid_port = authority.port().is_some() || authority.as_str() == authority.host();
        matches!(uri.scheme_str(), Some("http" | "https")) && !authority.host().is_empty() && has_valid_port
    };
    let uri = without_user(text).parse().ok().filter(is_usable);
    uri.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "it is not a valid HTTP or HTTPS URL"))
}

fn without_user(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let authority = &rest[..rest.find(['/', '?', '#']).unwrap_or(rest.len())];
    format!("{scheme}://{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}

/// A URL for messages: without user name, password and query, which may be secret.
pub(crate) fn redacted(text: &str) -> String {
    let url = without_user(text);
    crate::untrusted::Untrusted(url.split('?').next().unwrap_or_default()).to_string()
}

pub(super) fn is_https(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

/// The host, without the brackets of an IPv6 address, and the port.
pub(super) fn address(uri: &Uri) -> (&str, u16) {
    let host = uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
    (host, uri.port_u16().unwrap_or(if is_https(uri) { 443 } else { 80 }))
}

pub(super) fn is_same_origin(one: &Uri, other: &Uri) -> bool {
    let ((host, port), (other_host, other_port)) = (address(one), address(other));
    is_https(one) == is_https(other) && port == other_port && host.eq_ignore_ascii_case(other_host)
}

/// Resolves a reference against a URL. Source: RFC 3986, section 5.2.
pub(super) fn resolve(base: &Uri, reference: &str) -> io::Result<Uri> {
    let reference = reference.split('#').next().unwrap_or_default().replace(' ', "%20");
    let (path, query) = reference.split_at(reference.find('?').unwrap_or(reference.len()));
    let scheme = base.scheme_str().unwrap_or_default();
    if path.split('/').next().is_some_and(|first| first.contains(':')) {
        return parse(&reference);
    }
    if path.starts_with("//") {
        return parse(&format!("{scheme}:{reference}"));
    }
    let merged = match path {
        "" if query.is_empty() => return Ok(base.clone()),
        "" => base.path().to_owned(),
        _ if path.starts_with('/') => path.to_owned(),
        _ => format!("{}/{path}", base.path().rsplit_once('/').map_or("", |(directory, _)| directory)),
    };
    let mut segments = Vec::new();
    for segment in merged.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    if merged.ends_with("/.") || merged.ends_with("/..") {
        segments.push("");
    }
    let authority = base.authority().map_or("", |authority| authority.as_str());
    parse(&format!("{scheme}://{authority}/{}{query}", segments.join("/")))
}
