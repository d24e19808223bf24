//! Who clients are, and what they may do. What clients need of it, too, is in `klamm_common`.

mod certificate_names;
pub mod kerberos;

pub use certificate_names::CertificateNames;
pub use klamm_common::security::{
    Principal, acl, assertion, delegation, jaas, jwks, oauth_settings, sasl, ticket_source, token_options,
    token_source, tokens,
};
