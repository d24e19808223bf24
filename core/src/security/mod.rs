//! Who clients are, and what they may do. What clients need of it, too, is in `klamm_common`.

pub mod kerberos;

pub use klamm_common::security::{
    CertificateNames, Principal, acl, assertion, delegation, jaas, jwks, oauth_settings, sasl, ticket_source,
    token_options, token_source, tokens,
};
pub(crate) use klamm_common::security::{audit, groups};
