//! OAuth against a mock issuer on loopback: the HTTP client, a client's tokens, and a broker's keys.

mod http;
mod issuer;
mod keys;
mod tokens;
