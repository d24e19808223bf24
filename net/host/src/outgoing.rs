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
use klamm_common::config::TlsSettings;
use klamm_net_client::TokioPlatform;
use klamm_net_client::http::{self, Client, Proxies};
use klamm_service::{CloseReason, ExchangeId, HttpInput, RequestHead, ResponseHead};

use crate::body::{Receiving, Sending, receive, remove_connection_headers};
use crate::task::Inbox;

/// The client of all tasks. It keeps connections, and uses no proxy: forwarded requests carry the callers' credentials.
pub(crate) fn client(platform: &TokioPlatform, tls: &TlsSettings) -> Client {
    let mut settings = http::Settings::default();
    settings.tls = tls.clone();
    settings.read_timeout_ms = 0;
    settings.proxies = Arc::new(Proxies::read(&|_| None, &|_| None));
    Client::new(platform, settings)
}

/// Sends a request, and passes its response to the task.
pub(crate) async fn exchange(client: Client, id: ExchangeId, head: RequestHead, body: Sending, inbox: Inbox) {
    let RequestHead { method, uri, mut headers, timeout, .. } = head;
    if !matches!(uri.scheme_str(), Some("http" | "https")) {
        let reason = CloseReason::NotSent("the URL must begin with http:// or https://".into());
        return inbox.part(id, HttpInput::Closed(reason));
    }
    remove_connection_headers(&mut headers);
    if body.is_open() {
        // hyper would send a GET of unknown length without its body.
        headers.insert(hyper::header::TRANSFER_ENCODING, hyper::header::HeaderValue::from_static("chunked"));
    }
    let is_begun = Arc::new(AtomicBool::new(false));
    let mut request = Request::new(Watched { body, is_begun: is_begun.clone() }.boxed_unsync());
    (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) = (method, uri, headers);
    let reason = match tokio::time::timeout(timeout, client.send(request)).await {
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
