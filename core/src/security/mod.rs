//! Who clients are, and what they may do. What clients need of it, too, is in `klamm_common`.

pub mod assertion;
mod certificate_names;
mod jose;
pub mod jwks;
pub mod kerberos;
pub mod oauth_settings;
pub mod ticket_source;
pub mod token_options;
pub mod token_source;
pub mod tokens;

pub use certificate_names::CertificateNames;
pub use klamm_common::security::{Principal, acl, delegation, jaas, sasl};
