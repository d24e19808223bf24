//! The JAAS file that `-Djava.security.auth.login.config` names: see [`jaas::JaasFile`].

use std::path::Path;

use klamm_common::security::jaas::LoginModule;
use klamm_common::security::sasl::Mechanism;
use klamm_net_client::config::jaas;
pub use klamm_net_client::config::jaas::{ALLOWED_MODULES, DISALLOWED_MODULES, FILE_PROPERTY, check_class};
use klamm_net_client::java::Options;

use crate::exit::Failure;
use crate::settings::{failure, forward};

/// A parsed JAAS file.
#[derive(Debug)]
pub struct JaasFile(jaas::JaasFile);

impl JaasFile {
    /// As [`jaas::JaasFile::named_by`].
    pub fn named_by(options: &Options) -> Result<Option<Self>, Failure> {
        jaas::JaasFile::named_by(options).map(|file| file.map(Self)).map_err(failure)
    }

    /// As [`jaas::JaasFile::read`].
    pub fn read(path: &Path, options: &Options) -> Result<Self, Failure> {
        jaas::JaasFile::read(path, options).map(Self).map_err(failure)
    }
}

forward!(JaasFile => jaas::JaasFile {
    fn module(section: &str, mechanism: Mechanism, options: &Options) -> LoginModule;
});
