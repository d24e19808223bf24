//! Requests that a service sends.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::Request;
use hyper::body::{Body, Frame, SizeHint};
use klamm_net_client::TokioPlatform;
use klamm_net_client::bearer::Bearer;
use klamm_net_client::http::{self, Proxies};
use klamm_service::{CloseReason, ExchangeId, HttpInput, RequestHead, ResponseHead};

use crate::body::{Receiving, Sending, receive, remove_connection_headers};
use crate::task::Inbox;

/// The client of all tasks. It keeps connections, and uses no proxy: forwarded requests carry the callers' credentials.
#[derive(Clone)]
pub(crate) struct Client {
    http: http::Client,
    /// For requests that are not for another service.
    external: http::Client,
    platform: TokioPlatform,
    tokens: Arc<[(String, Arc<Bearer>)]>,
}

impl Client {
    pub(crate) fn new(platform: &TokioPlatform, host: &crate::Settings) -> Self {
        let client = |tls| {
            let mut settings = http::Settings::default();
            settings.tls = tls;
            settings.read_timeout_ms = 0;
            settings.proxies = Arc::new(Proxies::read(&|_| None, &|_| None));
            http::Client::new(platform, settings)
        };
        let http = client(host.tls.clone());
        let external =
            if host.authentication.separates_external { client(Default::default()) } else { http.clone() };
        Self { http, external, platform: platform.clone(), tokens: host.peer_tokens.clone().into() }
    }

    /// The header with the OAuth token for a URL, if it has one.
    async fn authorization(&self, uri: &hyper::Uri) -> io::Result<Option<hyper::header::HeaderValue>> {
        let is_below =
            |base: &str| uri.to_string().strip_prefix(base).is_some_and(|path| path.starts_with('/'));
        let Some((_, bearer)) = self.tokens.iter().find(|(base, _)| is_below(base)) else { return Ok(None) };
        Ok(token(bearer, &self.platform).await?.text().and_then(klamm_service::access::bearer))
    }
}

/// Generic and boxed, because the compiler cannot prove that this future is `Send` for a concrete platform.
fn token<'a, P: klamm_net_client::Platform>(
    bearer: &'a Bearer,
    platform: &'a P,
) -> Pin<Box<dyn Future<Output = io::Result<klamm_service::Secret>> + Send + 'a>> {
    Box::pin(bearer.token(platform))
}

/// Sends a request, and passes its response to the task.
pub(crate) async fn exchange(client: Client, id: ExchangeId, head: RequestHead, body: Sending, inbox: Inbox) {
    let RequestHead { method, uri, mut headers, timeout, is_signed, .. } = head;
    let http = if is_signed { &client.http } else { &client.external };
    if !matches!(uri.scheme_str(), Some("http" | "https")) {
        let reason = CloseReason::NotSent("the URL must begin with http:// or https://".into());
        return inbox.part(id, HttpInput::Closed(reason));
    }
    match client.authorization(&uri).await {
        Ok(None) => {}
        Ok(Some(value)) => _ = headers.insert(hyper::header::AUTHORIZATION, value),
        Err(error) => {
            return inbox.part(id, HttpInput::Closed(CloseReason::NotSent(error.to_string().into())));
        }
    }
    remove_connection_headers(&mut headers);
    if body.is_open() {
        // hyper would send a GET of unknown length without its body.
        headers.insert(hyper::header::TRANSFER_ENCODING, hyper::header::HeaderValue::from_static("chunked"));
    }
    let is_begun = Arc::new(AtomicBool::new(false));
    let mut request = Request::new(Watched { body, is_begun: is_begun.clone() }.boxed_unsync());
    (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) = (method, uri, headers);
    let reason = match tokio::time::timeout(timeout, http.send(request)).await {
        Ok(Ok(response)) => {
            let (parts, body) = response.into_parts();
            let mut head = ResponseHead::new(parts.status);
            head.headers = parts.headers;
            inbox.part(id, HttpInput::Response(Box::new(head)));
            return receive(id, Receiving::new(body, false), None, inbox).await;
        }
        Ok(Err(error)) if is_begun.load(Ordering::SeqCst) => CloseReason::Lost(error.to_string().into()),
        Ok(Err(error)) => CloseReason::NotSent(error.to_string().into()),
        Err(_) => CloseReason::TimedOut,
    };
    inbox.part(id, HttpInput::Closed(reason));
}

/// Notes the first access to a body. hyper needs its framing to write the head, so before that no byte has been sent.
struct Watched {
    body: Sending,
    is_begun: Arc<AtomicBool>,
}

impl Body for Watched {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        self.is_begun.store(true, Ordering::SeqCst);
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.is_begun.store(true, Ordering::SeqCst);
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.is_begun.store(true, Ordering::SeqCst);
        self.body.size_hint()
    }
}
