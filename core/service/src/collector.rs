//! Whole HTTP messages, for services that do not stream.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::StatusCode;

use crate::cx::Cx;
use crate::edge::ExchangeId;
use crate::exchange::{CloseReason, HttpEffect, HttpInput, RequestHead, ResponseHead};

/// A complete message, or the failure of an exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Collected {
    /// An incoming request with its body.
    Request(Box<RequestHead>, Bytes),
    /// The response to an outgoing request, with its body.
    Response(Box<ResponseHead>, Bytes),
    /// The exchange has failed: forget it. The service may never have seen its request.
    Closed(CloseReason),
}

#[derive(Clone, Debug)]
enum Head {
    Request(Box<RequestHead>),
    Response(Box<ResponseHead>),
}

/// Collects the bodies of any number of exchanges, each up to a limit.
#[derive(Clone, Debug)]
pub struct Collector {
    body_bytes_max: usize,
    partial: BTreeMap<ExchangeId, (Head, Vec<u8>)>,
}

impl Collector {
    /// A collector of bodies with at most this many bytes.
    pub fn new(body_bytes_max: usize) -> Self {
        Self { body_bytes_max, partial: BTreeMap::new() }
    }

    /// Takes the next part of an exchange, and returns the message once it is complete.
    ///
    /// A request above the limit is answered with 413, at once if it declares its length. A response above the limit is aborted.
    /// Both give [`CloseReason::TooLarge`].
    pub fn collect<C>(&mut self, cx: &mut Cx<'_, C>, id: ExchangeId, part: HttpInput) -> Option<Collected> {
        let head = match part {
            HttpInput::Request(head) => {
                if head.content_length().is_some_and(|length| length > self.body_bytes_max as u64) {
                    return Some(self.reject(cx, id, &Head::Request(head)));
                }
                Head::Request(head)
            }
            HttpInput::Response(head) => Head::Response(head),
            HttpInput::Data(chunk) => {
                let (_, body) = self.partial.get_mut(&id)?;
                if chunk.len() > self.body_bytes_max - body.len() {
                    let (head, _) = self.partial.remove(&id)?;
                    return Some(self.reject(cx, id, &head));
                }
                body.extend_from_slice(&chunk);
                return None;
            }
            HttpInput::End => {
                return Some(match self.partial.remove(&id)? {
                    (Head::Request(head), body) => Collected::Request(head, body.into()),
                    (Head::Response(head), body) => Collected::Response(head, body.into()),
                });
            }
            HttpInput::Closed(reason) => {
                self.partial.remove(&id);
                return Some(Collected::Closed(reason));
            }
            HttpInput::Writable => return None,
        };
        self.partial.insert(id, (head, Vec::new()));
        None
    }

    /// Aborts an exchange, and drops what was collected of it.
    pub fn abort<C>(&mut self, cx: &mut Cx<'_, C>, id: ExchangeId) {
        self.partial.remove(&id);
        cx.http(id, HttpEffect::Abort);
    }

    fn reject<C>(&self, cx: &mut Cx<'_, C>, id: ExchangeId, head: &Head) -> Collected {
        match head {
            Head::Request(_) => {
                let text = format!("the request body exceeds the limit of {} bytes\n", self.body_bytes_max);
                cx.respond_text(id, StatusCode::PAYLOAD_TOO_LARGE, text);
            }
            Head::Response(_) => cx.http(id, HttpEffect::Abort),
        }
        Collected::Closed(CloseReason::TooLarge)
    }
}
