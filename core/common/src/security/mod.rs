//! Who clients are, and what they may do.

pub mod acl;
pub mod assertion;
#[doc(hidden)]
pub mod audit;
mod certificate_names;
mod claims;
#[doc(hidden)]
pub mod client_credentials;
pub mod delegation;
#[doc(hidden)]
pub mod groups;
pub mod jaas;
mod jose;
pub mod jwks;
pub mod oauth_settings;
mod principal;
pub mod sasl;
pub mod ticket_source;
pub mod token_options;
pub mod token_source;
pub mod tokens;

pub use certificate_names::CertificateNames;
#[doc(hidden)]
pub use certificate_names::{replace, replace_first};
pub use principal::Principal;
