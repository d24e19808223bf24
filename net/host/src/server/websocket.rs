//! WebSocket (RFC 6455) as a way to deliver a response.
//!
//! The service sees the handshake as an ordinary request, and accepts it with status 200 and a `Sec-WebSocket-Version` header.
//! Each line of its body is then a text message, and the end of the body closes the socket. The client's messages are dropped.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use http_body_util::BodyExt as _;
use hyper::body::{Body, Incoming};
use hyper::header::{
    CONNECTION, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper::{Method, Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::body::{LINGER_MAX, Sending};

const KEY_SUFFIX: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// The size of a client's message.
const MESSAGE_BYTES: usize = 16 << 10;

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// A request for a WebSocket.
pub(super) struct Handshake {
    accept: HeaderValue,
    upgrade: OnUpgrade,
}

impl Handshake {
    pub(super) fn of(request: &mut Request<Incoming>) -> Option<Self> {
        let headers = request.headers();
        let is_handshake = headers.get(UPGRADE)?.as_bytes().eq_ignore_ascii_case(b"websocket")
            && headers.get(SEC_WEBSOCKET_VERSION)? == "13"
            && (request.method(), request.version()) == (&Method::GET, Version::HTTP_11);
        let key = [headers.get(SEC_WEBSOCKET_KEY)?.as_bytes(), KEY_SUFFIX].concat();
        let accept = STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, &key)).try_into().ok()?;
        is_handshake.then(|| Self { accept, upgrade: hyper::upgrade::on(request) })
    }

    pub(super) fn is_accepted(response: &Response<Sending>) -> bool {
        response.status() == StatusCode::OK && response.headers().contains_key(SEC_WEBSOCKET_VERSION)
    }

    /// The response that switches the protocol. The socket is closed if the client reads nothing for `patience`.
    pub(super) fn complete(
        self,
        lines: impl Body<Data = Bytes, Error: Send> + Send + Unpin + 'static,
        patience: Duration,
    ) -> Response<Sending> {
        tokio::spawn(async move {
            let Ok(Ok(stream)) = timeout(patience, self.upgrade).await else { return };
            let config = WebSocketConfig::default()
                .read_buffer_size(MESSAGE_BYTES)
                .max_frame_size(Some(MESSAGE_BYTES))
                .max_message_size(Some(MESSAGE_BYTES));
            let mut socket = Socket::from_raw_socket(TokioIo::new(stream), Role::Server, Some(config)).await;
            let code = relay(&mut socket, lines, patience).await;
            let _ = timeout(LINGER_MAX, async {
                let _ = socket.close(Some(CloseFrame { code, reason: "".into() })).await;
                while let Some(Ok(_)) = socket.next().await {}
            })
            .await;
        });
        let mut response = Response::new(Sending::default());
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        response.headers_mut().extend([
            (CONNECTION, HeaderValue::from_static("upgrade")),
            (UPGRADE, HeaderValue::from_static("websocket")),
            (SEC_WEBSOCKET_ACCEPT, self.accept),
        ]);
        response
    }
}

/// Returns when either side has ended.
async fn relay(
    socket: &mut Socket,
    mut lines: impl Body<Data = Bytes, Error: Send> + Unpin,
    patience: Duration,
) -> CloseCode {
    let mut line = Vec::new();
    loop {
        let frame = tokio::select! {
            frame = lines.frame() => frame,
            message = socket.next() => match message {
                Some(Ok(Message::Close(_)) | Err(_)) | None => return CloseCode::Normal,
                Some(Ok(_)) => continue,
            },
        };
        let bytes = match frame {
            Some(Ok(frame)) => frame.into_data().unwrap_or_default(),
            Some(Err(_)) => return CloseCode::Error,
            None => return CloseCode::Normal,
        };
        if !matches!(timeout(patience, send_lines(socket, &mut line, &bytes)).await, Ok(Ok(()))) {
            return CloseCode::Away;
        }
    }
}

/// `line` has the start of a line that is not complete yet.
async fn send_lines(socket: &mut Socket, line: &mut Vec<u8>, bytes: &[u8]) -> Result<(), Error> {
    for part in bytes.split_inclusive(|byte| *byte == b'\n') {
        line.extend_from_slice(part);
        if line.pop_if(|byte| *byte == b'\n').is_some() {
            socket.feed(Message::text(String::from_utf8_lossy(line).into_owned())).await?;
            line.clear();
        }
    }
    socket.flush().await
}
