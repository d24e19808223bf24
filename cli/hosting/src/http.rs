//! A blocking HTTP client for the commands that call a service's API.

use std::io;
use std::sync::mpsc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use klamm_cli_common::exit::{Exit, Failure};
use klamm_net_client::TokioPlatform;
use klamm_net_client::config::ClientProperties;
use klamm_net_client::http::{self, Client, Settings};
use klamm_service::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderValue, Method, Request, Response};
use klamm_service::{CloseReason, HttpInput, RequestHead, ResponseHead};
use tokio::runtime::{Builder, Runtime};

use crate::serve::settings_failure;

/// The size of one response.
const RESPONSE_BYTES: usize = 1 << 30;

/// An HTTP client with a thread of its own, so that it can also be called from within another runtime.
#[derive(Debug)]
pub struct Http {
    runtime: Option<Runtime>,
    client: Client,
    timeout: Duration,
}

impl Http {
    /// A client whose requests take at most `timeout`. `ssl` has Kafka's `ssl.*` keys; without any, HTTPS trusts the system's CAs.
    ///
    /// # Errors
    /// A TLS setting is invalid.
    pub fn new(mut ssl: Vec<(String, String)>, timeout: Duration) -> Result<Self, Failure> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(Exit::Failure, "cannot start a thread", error))?;
        let mut settings = Settings::default();
        settings.read_timeout_ms = 0;
        if !ssl.is_empty() {
            ssl.push(("security.protocol".into(), "SSL".into()));
            settings.opened_tls =
                ClientProperties::given(ssl).and_then(|it| it.tls()).map_err(settings_failure)?;
        }
        let client = {
            let _inside = runtime.enter();
            Client::new(&TokioPlatform::current(), settings)
        };
        Ok(Self { runtime: Some(runtime), client, timeout })
    }

    /// Sends a request, and returns the whole response, whatever its status.
    ///
    /// # Errors
    /// There is no complete response in time.
    pub fn send(&self, request: Request<Bytes>) -> io::Result<Response<Bytes>> {
        let (client, timeout) = (self.client.clone(), self.timeout);
        let exchange = async move {
            let (head, body) = client.send(request.map(http::body)).await?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES).collect().await.map_err(io::Error::other)?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        let (sender, receiver) = mpsc::channel();
        self.runtime.as_ref().expect("the runtime exists until the drop").spawn(async move {
            sender.send(tokio::time::timeout(timeout, exchange).await).ok();
        });
        let timed_out =
            || io::Error::new(io::ErrorKind::TimedOut, format!("no response within {} s", timeout.as_secs()));
        receiver.recv().map_err(io::Error::other)?.map_err(|_| timed_out())?
    }

    /// Performs the request of a state machine, and returns the inputs that answer it.
    pub fn exchange(&self, head: RequestHead, body: Bytes) -> Vec<HttpInput> {
        let mut request = Request::new(body);
        (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) =
            (head.method, head.uri, head.headers);
        match self.send(request) {
            Ok(response) => {
                let head = Box::new(ResponseHead::new(response.status()));
                vec![HttpInput::Response(head), HttpInput::Data(response.into_body()), HttpInput::End]
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                vec![HttpInput::Closed(CloseReason::NotSent(error.to_string().into()))]
            }
            Err(error) => vec![HttpInput::Closed(CloseReason::Lost(error.to_string().into()))],
        }
    }

    /// Sends JSON, or no body, to a URL without credentials.
    ///
    /// # Errors
    /// The URL is invalid, or there is no complete response in time.
    pub fn json(
        &self,
        method: Method,
        url: &str,
        authorization: Option<&HeaderValue>,
        body: Option<&serde_json::Value>,
    ) -> io::Result<Response<Bytes>> {
        let mut request = Request::builder().method(method).uri(url).header(ACCEPT, "application/json");
        if let Some(authorization) = authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        if body.is_some() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        let request = request.body(body.map(|body| body.to_string().into()).unwrap_or_default());
        self.send(request.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?)
    }
}

/// A runtime that is dropped normally waits for its thread, which panics within another runtime.
impl Drop for Http {
    fn drop(&mut self) {
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
