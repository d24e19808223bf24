//! Where objects are stored, and how to authenticate there.

use klamm_common::config::SecretText;
use klamm_connect_api::remote::Tls;
use klamm_connect_builtin::calls::Location;

/// A validated description of a bucket. One with an endpoint always has explicit credentials.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StoreConfig {
    /// The bucket, the container, or the name of the directory.
    pub bucket: String,
    /// The HTTP or HTTPS URL of the server, if it is not the provider's own.
    pub endpoint: Option<String>,
    /// The settings for HTTPS.
    pub tls: Tls,
    /// The kind of store.
    pub backend: Backend,
    /// Java's properties for the proxy of this store, such as `proxyHost`. Without any, the worker's apply.
    #[doc(hidden)]
    pub proxy: std::collections::BTreeMap<&'static str, SecretText>,
}

/// A kind of store.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Backend {
    /// Amazon S3, or a server with its API.
    S3(S3Options),
    /// Google Cloud Storage, with the JSON key of a service account.
    Gcs(Option<SecretText>),
    /// Azure Blob Storage.
    Azure {
        /// The storage account.
        account: String,
        /// Its access key.
        key: Option<SecretText>,
    },
    /// A directory of the worker.
    Directory(Location),
}

impl Backend {
    /// Whether the worker's environment or the cloud's instance metadata must provide the credentials.
    pub fn lacks_credentials(&self) -> bool {
        matches!(
            self,
            Self::S3(S3Options { keys: None, .. }) | Self::Gcs(None) | Self::Azure { key: None, .. }
        )
    }
}

/// The settings of an S3 bucket.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct S3Options {
    /// The region.
    pub region: String,
    /// The access key id and the secret access key.
    pub keys: Option<(SecretText, SecretText)>,
    /// Whether the bucket is in the path of a URL, instead of its host name.
    pub is_path_style: bool,
    /// The server-side encryption that uploads ask for.
    pub encryption: Option<Encryption>,
    /// The canned ACL of uploads.
    pub acl: Option<String>,
}

/// Server-side encryption in S3.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Encryption {
    /// With a key that AWS manages.
    Managed {
        /// `AES256`, `aws:kms` or `aws:kms:dsse`.
        algorithm: String,
        /// The key in KMS.
        key_id: Option<String>,
    },
    /// With the customer's key, in Base64.
    Customer(SecretText),
}
