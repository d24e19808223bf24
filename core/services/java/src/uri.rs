//! `java.net.URI`, which follows RFC 2396 with deviations, and `application/x-www-form-urlencoded`.

use std::borrow::Cow;
use std::net::Ipv6Addr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The punctuation that each component may contain, besides unreserved characters.
const ANY: &str = ";/?:@&=+$,[]";
const PATH: &str = ";/:@&=+$,";
const REGISTRY: &str = ";:@&=+$,";
const USER: &str = ";:&=+$,";
const FORM: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'*').remove(b' ');

/// The components of a URI, not yet decoded.
#[derive(Debug, Default)]
pub struct Uri<'a> {
    pub scheme: Option<&'a str>,
    pub host: Option<&'a str>,
    pub port: Option<i32>,
    pub path: Option<&'a str>,
    pub query: Option<&'a str>,
    pub fragment: Option<&'a str>,
}

impl<'a> Uri<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let (mut rest, fragment) = split(text, '#');
        let mut uri = Self { fragment, ..Self::default() };
        if let Some((scheme, specific)) = rest.split_once(':').filter(|it| !it.0.contains(['/', '?'])) {
            let is_part = |it: char| it.is_ascii_alphanumeric() || "+-.".contains(it);
            require(scheme.starts_with(|it: char| it.is_ascii_alphabetic()) && scheme.chars().all(is_part))?;
            (uri.scheme, rest) = (Some(scheme), specific);
        }
        require(fragment.is_none_or(|it| consists_of(it, ANY)))?;
        if uri.scheme.is_some() && !rest.starts_with('/') {
            // An opaque URI, such as mailto:name, has neither a path nor a query.
            return (!rest.is_empty() && consists_of(rest, ANY)).then_some(uri);
        }
        require(rest != "//" || fragment.is_some())?;
        (rest, uri.query) = split(rest, '?');
        if let Some(after) = rest.strip_prefix("//") {
            let (authority, path) = after.split_at(after.find('/').unwrap_or(after.len()));
            match server(authority) {
                Some((host, port)) => (uri.host, uri.port) = (Some(host), port),
                None => require(consists_of(authority, REGISTRY))?,
            }
            rest = path;
        }
        uri.path = Some(rest);
        (consists_of(rest, PATH) && uri.query.is_none_or(|it| consists_of(it, ANY))).then_some(uri)
    }
}

/// Decodes the escapes in a component.
pub fn decode(component: &str) -> Cow<'_, str> {
    percent_decode_str(component).decode_utf8_lossy()
}

/// `URLEncoder.encode`.
pub fn encode_form(text: &str) -> String {
    utf8_percent_encode(text, FORM).to_string().replace(' ', "+")
}

/// `URLDecoder.decode`. Fails on an incomplete escape.
pub fn decode_form(text: &str) -> Option<String> {
    has_valid_escapes(text).then(|| decode(&text.replace('+', " ")).into_owned())
}

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

fn split(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(first, second)| (first, Some(second)))
}

fn has_valid_escapes(text: &str) -> bool {
    text.split('%').skip(1).all(|rest| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2)
}

fn consists_of(text: &str, punctuation: &str) -> bool {
    let is_allowed = |it: char| match it {
        '\0'..='\x7f' => it.is_ascii_alphanumeric() || "_-!.~'()*%".contains(it) || punctuation.contains(it),
        _ => !it.is_control() && !it.is_whitespace(),
    };
    text.chars().all(is_allowed) && has_valid_escapes(text)
}

/// The host and port of an authority of the form `user@host:port`.
fn server(authority: &str) -> Option<(&str, Option<i32>)> {
    let (user, address) = authority.split_once('@').unwrap_or(("", authority));
    let end = if address.starts_with('[') {
        address.find(']')? + 1
    } else {
        address.find(':').unwrap_or(address.len())
    };
    let (host, port) = address.split_at(end);
    require(consists_of(user, USER) && (is_host_name(host) || is_ipv4(host) || is_ipv6(host)))?;
    match port {
        "" | ":" => Some((host, None)),
        _ => Some((host, Some(decimal(port.strip_prefix(':')?)?))),
    }
}

fn decimal(text: &str) -> Option<i32> {
    text.parse().ok().filter(|_| !text.starts_with(['+', '-']))
}

fn is_host_name(host: &str) -> bool {
    let host = host.strip_suffix('.').unwrap_or(host);
    let is_label = |label: &str| {
        let is_part = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty() && !label.starts_with('-') && !label.ends_with('-') && label.bytes().all(is_part)
    };
    let is_top_level = |label: &str| label.starts_with(|it: char| it.is_ascii_alphabetic());
    host.split('.').all(is_label) && host.rsplit_once('.').is_none_or(|(_, last)| is_top_level(last))
}

fn is_ipv4(host: &str) -> bool {
    host.split('.').count() == 4 && host.split('.').all(|part| decimal(part).is_some_and(|it| it <= 255))
}

fn is_ipv6(host: &str) -> bool {
    let Some(inner) = host.strip_prefix('[').and_then(|it| it.strip_suffix(']')) else { return false };
    let (address, scope) = split(inner, '%');
    let is_scope = |scope: &str| {
        !scope.is_empty() && scope.chars().all(|it| it.is_ascii_alphanumeric() || "_.".contains(it))
    };
    address.parse::<Ipv6Addr>().is_ok() && scope.is_none_or(is_scope)
}
