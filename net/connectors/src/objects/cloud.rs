//! Amazon S3, Google Cloud Storage and Azure Blob Storage.

use std::fmt::Display;
use std::time::Duration;

use klamm_connect_objects::calls::{Condition, Content, ObjectReply, Request, Version};
use klamm_connect_objects::store::{Backend, Encryption, S3Options, StoreConfig};
use klamm_net_client::http::{Client, Proxies, Settings};
use klamm_net_client::platform::TokioPlatform;
use klamm_service::CallError;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path;
use object_store::{
    ClientOptions, Error, GetOptions, HeaderMap, HeaderValue, ObjectStore, PutMode, RetryConfig,
    UpdateVersion,
};

use super::transport::{Failure, Transport};

/// A request may take this long, and a second for each [`BYTES_PER_SECOND_MIN`] of its object.
const TIMEOUT: Duration = Duration::from_secs(60);
const BYTES_PER_SECOND_MIN: u64 = 100_000;
/// S3 takes up to 10,000 parts, which have at least 5 MiB except for the last one.
const PART_BYTES: usize = 16 << 20;

pub(super) struct Cloud {
    store: Box<dyn ObjectStore>,
    /// The same store, if it has multipart uploads.
    s3: Option<AmazonS3>,
    bucket: String,
    /// What the credentials need.
    permissions: String,
    lacks_credentials: bool,
}

impl Cloud {
    pub(super) async fn open(config: &StoreConfig) -> Result<Self, CallError> {
        let bucket = config.bucket.clone();
        let refused = |error: &dyn Display| {
            CallError::Refused(format!("Cannot use the bucket {bucket}: {error}").into())
        };
        // The signers of `object_store` panic on a URL that they cannot parse.
        let endpoint = config.endpoint.as_deref().map(url::Url::parse).transpose();
        let endpoint = endpoint.map_err(|error| refused(&format!("its URL is invalid: {error}")))?;
        let mut settings = Settings::default();
        (settings.opened_tls, settings.read_timeout_ms) = (crate::tls::open(&config.tls).await?, 0);
        if !config.proxy.is_empty() {
            settings.proxies =
                Proxies::read(&|_| None, &|name| Some(config.proxy.get(name)?.reveal().to_owned())).into();
        }
        let transport = Transport(Client::new(&TokioPlatform::current(), settings));
        let mut multipart = None;
        let (store, permissions): (Box<dyn ObjectStore>, _) = match &config.backend {
            Backend::S3(options) => (
                Box::new(
                    multipart
                        .insert(s3(&bucket, options, endpoint, transport).map_err(|error| refused(&error))?)
                        .clone(),
                ),
                format!(
                    "s3:GetObject and s3:PutObject on arn:aws:s3:::{bucket}/*, and s3:ListBucket on arn:aws:s3:::{bucket}"
                ),
            ),
            Backend::Gcs(key) => {
                let store = gcs(config, key.as_ref().map(|key| key.reveal()), transport);
                // The error of a parser may quote the key.
                let invalid = || refused(&"its credentials are not the JSON key of a service account");
                (store.map_err(|_| invalid())?, "the role roles/storage.objectUser".into())
            }
            Backend::Azure { account, key } => {
                let store = azure(config, account, key.as_ref().map(|key| key.reveal()), transport);
                (store.map_err(|error| refused(&error))?, "the role Storage Blob Data Contributor".into())
            }
            _ => return Err(crate::unsupported()),
        };
        Ok(Self {
            store,
            s3: multipart,
            bucket,
            permissions,
            lacks_credentials: config.backend.lacks_credentials(),
        })
    }

    pub(super) async fn request(&self, path: &Path, request: &Request) -> Result<ObjectReply, CallError> {
        let result = match request {
            Request::Get { bytes_max, .. } => self.get(path, *bytes_max).await,
            Request::Put { body, condition, .. } => {
                let mode = match condition {
                    Condition::Always => PutMode::Overwrite,
                    Condition::Absent => PutMode::Create,
                    Condition::Unchanged(Version { e_tag, generation }) => {
                        PutMode::Update(UpdateVersion { e_tag: e_tag.clone(), version: generation.clone() })
                    }
                    _ => return Err(crate::unsupported()),
                };
                self.put(path, body, mode).await
            }
            Request::Stage { body, .. } => self.stage(path, body).await,
            Request::Complete { upload, .. } => self.complete(path, upload).await,
            _ => return Err(crate::unsupported()),
        };
        result.map_err(|error| self.explain(request, &error))
    }

    async fn stage(&self, path: &Path, Content(bytes): &Content) -> Result<ObjectReply, Error> {
        let Some(s3) = &self.s3 else { return Ok(ObjectReply::Missing) };
        let mut upload = vec![within(0, s3.create_multipart(path)).await?];
        for (index, part) in bytes.chunks(PART_BYTES).enumerate() {
            let sent =
                within(part.len() as u64, s3.put_part(path, &upload[0], index, bytes.slice_ref(part).into()))
                    .await;
            if sent.is_err() {
                _ = within(0, s3.abort_multipart(path, &upload[0])).await;
            }
            upload.push(sent?.content_id);
        }
        Ok(ObjectReply::Staged(upload))
    }

    async fn complete(&self, path: &Path, upload: &[String]) -> Result<ObjectReply, Error> {
        let (Some(s3), [id, parts @ ..]) = (&self.s3, upload) else { return Ok(ObjectReply::Conflict) };
        let parts = parts.iter().map(|part| PartId { content_id: part.clone() }).collect();
        match within(0, s3.complete_multipart(path, id, parts)).await {
            Ok(written) => {
                Ok(ObjectReply::Written(Version { e_tag: written.e_tag, generation: written.version }))
            }
            Err(Error::NotFound { .. }) => Ok(ObjectReply::Conflict),
            Err(error) => Err(error),
        }
    }

    async fn get(&self, path: &Path, bytes_max: u64) -> Result<ObjectReply, Error> {
        let found = match within(0, self.store.get_opts(path, GetOptions::default())).await {
            Err(Error::NotFound { .. }) => return Ok(ObjectReply::Missing),
            Ok(found) if found.meta.size > bytes_max => return Ok(ObjectReply::TooLarge),
            found => found?,
        };
        let version = Version { e_tag: found.meta.e_tag.clone(), generation: found.meta.version.clone() };
        Ok(ObjectReply::Found(Content(within(found.meta.size, found.bytes()).await?), version))
    }

    async fn put(&self, path: &Path, body: &[Content], mode: PutMode) -> Result<ObjectReply, Error> {
        let (payload, is_conditional) = (super::payload(body), mode != PutMode::Overwrite);
        let is_update = matches!(mode, PutMode::Update(_));
        match within(payload.content_length() as u64, self.store.put_opts(path, payload, mode.into())).await {
            Ok(written) => {
                Ok(ObjectReply::Written(Version { e_tag: written.e_tag, generation: written.version }))
            }
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) if is_conditional => {
                Ok(ObjectReply::Conflict)
            }
            Err(Error::NotFound { .. }) if is_update => Ok(ObjectReply::Conflict),
            Err(error) => Err(error),
        }
    }

    fn explain(&self, request: &Request, error: &Error) -> CallError {
        let action = format!(
            "Cannot {} the object {} in the bucket {}",
            super::verb(request),
            request.key(),
            self.bucket
        );
        // The request that has failed may be the one for credentials.
        let action = action
            + if self.lacks_credentials { " with the credentials of the worker's environment" } else { "" };
        let Some(failure) = super::causes(error).find_map(|cause| cause.downcast_ref::<Failure>()) else {
            return CallError::Unknown(format!("{action}: {error}").into());
        };
        if failure.is_transient() {
            return CallError::Unknown(format!("{action}: {failure}").into());
        }
        let advice = match failure {
            _ if failure.is_missing_bucket() => ". Create the bucket".into(),
            Failure::Response { status, .. } if status.is_redirection() => {
                ". Check the region of the bucket".into()
            }
            Failure::Response { status, .. } if matches!(status.as_u16(), 401 | 403) => {
                format!(". Check the credentials, which need {}", self.permissions)
            }
            Failure::Response { status, .. } if status.as_u16() == 501 => {
                ". The server must support conditional writes".into()
            }
            _ => String::new(),
        };
        CallError::Refused(format!("{action}: {failure}{advice}").into())
    }
}

async fn within<T>(bytes: u64, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let limit = TIMEOUT + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN);
    tokio::time::timeout(limit, work).await.unwrap_or_else(|_| {
        let reason = format!("no complete response within {} s", limit.as_secs());
        let failure = Failure::Connection(std::io::Error::new(std::io::ErrorKind::TimedOut, reason));
        Err(Error::Generic { store: "HTTP", source: Box::new(failure) })
    })
}

fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

fn s3(
    bucket: &str,
    options: &S3Options,
    endpoint: Option<url::Url>,
    transport: Transport,
) -> Result<AmazonS3, Box<dyn std::error::Error>> {
    let mut builder = match &options.keys {
        Some((id, secret)) => {
            AmazonS3Builder::new().with_access_key_id(id.reveal()).with_secret_access_key(secret.reveal())
        }
        None => AmazonS3Builder::from_env(),
    };
    if let Some(mut endpoint) = endpoint {
        if !options.is_path_style {
            let host = endpoint.domain().ok_or("its URL has an IP address, which needs path-style access")?;
            endpoint.set_host(Some(&format!("{bucket}.{host}")))?;
        }
        builder = builder.with_endpoint(endpoint.as_str().trim_end_matches('/'));
    }
    match &options.encryption {
        Some(Encryption::Managed { algorithm, key_id }) => {
            builder = builder.with_config("aws_server_side_encryption".parse()?, algorithm);
            if let Some(key_id) = key_id {
                builder = builder.with_config("aws_sse_kms_key_id".parse()?, key_id);
            }
        }
        Some(Encryption::Customer(key)) => builder = builder.with_ssec_encryption(key.reveal()),
        Some(_) => return Err("this worker does not support its encryption".into()),
        None => {}
    }
    if let Some(acl) = &options.acl {
        let mut headers = HeaderMap::new();
        headers.insert("x-amz-acl", HeaderValue::from_str(acl)?);
        builder = builder.with_client_options(ClientOptions::new().with_default_headers(headers));
    }
    url::Url::parse(&format!("https://{bucket}.s3.{}.amazonaws.com", options.region))?;
    let builder = builder.with_bucket_name(bucket).with_region(&options.region);
    let builder = builder.with_virtual_hosted_style_request(!options.is_path_style);
    Ok(builder.with_retry(no_retries()).with_http_connector(transport).build()?)
}

fn gcs(config: &StoreConfig, key: Option<&str>, transport: Transport) -> Result<Box<dyn ObjectStore>, Error> {
    let mut builder = match key {
        Some(key) => GoogleCloudStorageBuilder::new().with_service_account_key(key),
        None => GoogleCloudStorageBuilder::from_env(),
    };
    if let Some(endpoint) = &config.endpoint {
        builder = builder.with_base_url(endpoint);
    }
    Ok(Box::new(
        builder
            .with_bucket_name(&config.bucket)
            .with_retry(no_retries())
            .with_http_connector(transport)
            .build()?,
    ))
}

fn azure(
    config: &StoreConfig,
    account: &str,
    key: Option<&str>,
    transport: Transport,
) -> Result<Box<dyn ObjectStore>, Error> {
    let mut builder = match key {
        Some(key) => MicrosoftAzureBuilder::new().with_access_key(key),
        None => MicrosoftAzureBuilder::from_env(),
    };
    if let Some(endpoint) = &config.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    let builder = builder.with_account(account).with_container_name(&config.bucket);
    Ok(Box::new(builder.with_retry(no_retries()).with_http_connector(transport).build()?))
}
