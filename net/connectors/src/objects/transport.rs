//! The HTTP client of `object_store`. It turns each failed response that a request does not expect into a [`Failure`].

use std::fmt;
use std::io::{self, ErrorKind};

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use klamm_net_client::http::Client;
use klamm_service::http::StatusCode;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};

const ERROR_BYTES_MAX: usize = 64 * 1024;
const MESSAGE_CHARS_MAX: usize = 300;
/// Codes with the status 400 after which another attempt may succeed.
const TRANSIENT_CODES: [&str; 4] =
    ["RequestTimeout", "IncompleteBody", "ExpiredToken", "KMS.ThrottlingException"];

/// Why a request has failed.
#[derive(Debug)]
pub(super) enum Failure {
    Connection(io::Error),
    /// With the fields of the XML body that S3, GCS and Azure have in common. They may be empty.
    Response {
        status: StatusCode,
        code: String,
        message: String,
    },
}

impl Failure {
    pub(super) fn is_transient(&self) -> bool {
        match self {
            Self::Connection(error) => {
                !matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::InvalidInput)
            }
            Self::Response { status, code, .. } => {
                matches!(status.as_u16(), 408 | 429 | 499 | 500 | 502..)
                    || TRANSIENT_CODES.contains(&code.as_str())
            }
        }
    }

    pub(super) fn is_missing_bucket(&self) -> bool {
        matches!(self, Self::Response { code, .. } if code == "NoSuchBucket" || code == "ContainerNotFound")
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connection(error) => error.fmt(f),
            Self::Response { status, code, .. } if code.is_empty() => write!(f, "{status}"),
            Self::Response { status, code, message } => {
                write!(f, "{status} ({code}: {})", message.trim_end_matches('.'))
            }
        }
    }
}

impl std::error::Error for Failure {}

impl From<Failure> for HttpError {
    fn from(failure: Failure) -> Self {
        Self::new(HttpErrorKind::Unknown, failure)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Transport(pub(super) Client);

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let request = request.map(|body| body.map_err(io::Error::other).boxed_unsync());
        let (head, body) = self.0.send(request).await.map_err(Failure::Connection)?.into_parts();
        let status = head.status;
        if status.is_success() {
            let body = body.map_err(|error| Failure::Connection(io::Error::other(error)).into());
            return Ok(HttpResponse::from_parts(head, HttpResponseBody::new(body)));
        }
        let body = Limited::new(body, ERROR_BYTES_MAX).collect().await;
        let body = body.map_err(|error| Failure::Connection(io::Error::other(error)))?.to_bytes();
        let failure =
            Failure::Response { status, code: element(&body, "Code"), message: element(&body, "Message") };
        if matches!(status.as_u16(), 304 | 404 | 409 | 412) && !failure.is_missing_bucket() {
            return Ok(HttpResponse::from_parts(head, body.into()));
        }
        Err(failure.into())
    }
}

/// The first line of the text of an XML element.
fn element(body: &Bytes, name: &str) -> String {
    let body = String::from_utf8_lossy(body);
    let text = body.split_once(&format!("<{name}>")).map_or("", |(_, rest)| rest);
    text.chars().take_while(|letter| *letter != '<' && !letter.is_control()).take(MESSAGE_CHARS_MAX).collect()
}
