//! An HTTP client that has one request in progress at a time.

use std::fmt::Debug;

use klamm_service::http::Method;
use klamm_service::{
    Body, Collected, Collector, Cx, Halt, Input, RequestHead, ResponseHead, Service, Timestamp,
};

use crate::process::{Process, url};

const BODY_BYTES_MAX: usize = 1 << 20;
/// Long enough for most elections. Some requests are still given up before their server does so.
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(4);

/// Chooses the requests of a client.
pub trait Conversation: Clone + Debug + Send + 'static {
    /// The next request with its body. `None` ends the process.
    fn request(&mut self, cx: &mut Cx<'_, ()>) -> Option<(RequestHead, String)>;

    /// Takes the response. `None` leaves open whether the request had an effect.
    fn on_response(&mut self, cx: &mut Cx<'_, ()>, response: Option<(&ResponseHead, &str)>);

    /// A process that waits up to `pause_ms` between a response and the next request.
    fn process(self, name: &str, pause_ms: u32) -> Process {
        let client = Client {
            conversation: self,
            pause_ms,
            collector: Collector::new(BODY_BYTES_MAX),
            send_at: Some(Timestamp::default()),
        };
        Process::new(name, move |_| client.clone()).without_faults()
    }
}

/// A time up to `most_ms` from now.
pub fn within(cx: &mut Cx<'_, ()>, most_ms: u32) -> Timestamp {
    cx.now.monotonic.after_ms(cx.rng.below(u64::from(most_ms) + 1).cast_signed())
}

pub fn head(method: Method, process: &str, path: &str) -> RequestHead {
    let mut head = RequestHead::new(method, format!("{}{path}", url(process)).parse().expect("a URL"));
    head.timeout = TIMEOUT;
    head
}

#[derive(Clone, Debug)]
struct Client<C> {
    conversation: C,
    pause_ms: u32,
    collector: Collector,
    send_at: Option<Timestamp>,
}

impl<C: Conversation> Service for Client<C> {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Stop => cx.halt(Halt::Done),
            Input::Http(id, part) => {
                match self.collector.collect(cx, id, part) {
                    None => return,
                    Some(Collected::Response(head, body)) => {
                        self.conversation.on_response(cx, Some((&head, &String::from_utf8_lossy(&body))))
                    }
                    Some(_) => self.conversation.on_response(cx, None),
                }
                self.send_at = Some(within(cx, self.pause_ms));
            }
            _ if self.send_at.take_if(|at| *at <= cx.now.monotonic).is_none() => {}
            _ => match self.conversation.request(cx) {
                Some((head, body)) => _ = cx.request(head, Body::Full(body.into())),
                None => cx.halt(Halt::Done),
            },
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.send_at
    }
}
