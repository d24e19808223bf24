//! The `Host` header of a request, for servers that guard against DNS rebinding.

use std::net::IpAddr;

/// `HOST[:PORT]` without the port and without the brackets of an IPv6 address.
pub fn host_name(authority: &str) -> &str {
    let name = match authority.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => authority,
    };
    name.trim_start_matches('[').trim_end_matches(']')
}

/// Whether `HOST[:PORT]` is `localhost` or an IP address, which no web page of another site can have as its name.
pub fn is_direct_host(authority: &str) -> bool {
    let name = host_name(authority);
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok()
}
