//! Finding the proxy that owns a consumer instance, forwarding to it, and deciding that it is gone.
//!
//! A request goes only to a URL from the topic of the owners, and at most one hop.

use std::time::Duration;

use klamm_service::http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use klamm_service::http::{HeaderName, HeaderValue, Method, StatusCode};
use klamm_service::{
    Body, Bytes, CloseReason, Collected, Cx, ExchangeId, HttpInput, Proof, RequestHead, ResponseHead, Secret,
    Timestamp,
};
use klamm_wire::Str;
use percent_encoding::percent_decode;

use super::owners::{Claim, Owners};
use super::{Consumers, Name, creator, exists, missing};
use crate::error::{Code, Error, Step, Stop};
use crate::proxy::{Part, Proxy};
use crate::request::{Request, Response, V2, Work, encode};
use crate::routes::{Action, Parameters};

/// In a request from another proxy: the id of the claim that it has read.
const CLAIM: HeaderName = HeaderName::from_static("klamm-claim");
/// In a request from another proxy: only say whether the claim is held.
const PROBE: HeaderName = HeaderName::from_static("klamm-probe");
/// In a request from another proxy: the caller, whose client certificate cannot be forwarded.
const CALLER: HeaderName = HeaderName::from_static("klamm-caller");
/// In a response to another proxy: [`HELD`] or [`GONE`].
const CLAIM_STATE: HeaderName = HeaderName::from_static("klamm-claim-state");
const HELD: &str = "held";
const GONE: &str = "gone";

/// The time for a probe, and between probes while a forwarded request has no response.
const PROBE_MS: u64 = 5_000;
const PROBE_FAILURES_MAX: u8 = 2;

#[derive(Clone, Debug)]
pub(crate) struct Search {
    /// For waiting on the topic.
    deadline: Timestamp,
    /// `Some(true)` once the claims are as new as the request.
    is_caught_up: Option<bool>,
    contact: Option<Contact>,
    /// The claim whose deletion it waits for.
    evicted: Option<Str>,
}

/// The requests to the owner of a claim.
#[derive(Clone, Debug)]
struct Contact {
    name: Name,
    claim: Claim,
    forward: Option<ExchangeId>,
    probe: Option<ExchangeId>,
    probe_at: Timestamp,
    failures: u8,
}

enum Verdict {
    Wait,
    Finish(Result<Response, Error>),
    Evict(String),
}

impl Search {
    pub(super) fn on_caught_up(&mut self) {
        self.is_caught_up = Some(true);
    }

    pub(super) fn has_contact(&self) -> bool {
        self.contact.is_some()
    }
}

impl Contact {
    fn judge(&mut self, now: Timestamp, id: ExchangeId, collected: Collected, is_creation: bool) -> Verdict {
        let is_probe = self.probe.take_if(|probe| *probe == id).is_some();
        self.forward.take_if(|forward| *forward == id);
        match collected {
            Collected::Response(head, _) if is_probe => self.on_probed(now, &head, is_creation),
            Collected::Response(head, _) if state_of(&head) == Some(GONE) => {
                Verdict::Evict("the instance is closed".into())
            }
            Collected::Response(head, body) => Verdict::Finish(Ok(relay(&head, body))),
            Collected::Closed(CloseReason::NotSent(reason)) => {
                Verdict::Evict(format!("its owner is unreachable: {reason}"))
            }
            _ if is_probe && self.failures + 1 >= PROBE_FAILURES_MAX => {
                Verdict::Evict("its owner does not respond".into())
            }
            _ => {
                self.failures += u8::from(is_probe);
                self.probe_at = now;
                Verdict::Wait
            }
        }
    }

    fn on_probed(&mut self, now: Timestamp, head: &ResponseHead, is_creation: bool) -> Verdict {
        let retriable = |why: &str| Verdict::Finish(Err(Code::RETRIABLE.because(why)));
        match (state_of(head), head.status.as_u16()) {
            _ if self.forward.is_some() => {
                (self.failures, self.probe_at) = (0, now.after(Duration::from_millis(PROBE_MS)));
                Verdict::Wait
            }
            (Some(HELD), _) if is_creation => Verdict::Finish(Err(exists(&self.name))),
            (Some(HELD), _) => retriable(
                "the connection to the owner of the consumer instance failed; it may have executed the request",
            ),
            (None, status @ (401 | 403 | 421 | 503)) => {
                retriable(&format!("the owner of the consumer instance responds with {status}"))
            }
            _ => Verdict::Evict("the instance is closed".into()),
        }
    }
}

impl Consumers {
    /// Answers a probe at once, so that a proxy does not look dead while Kafka is slow.
    pub(crate) fn answer_probe(&self, head: &RequestHead, parameters: &Parameters) -> Option<Response> {
        let claim = claim_of(head).filter(|_| head.headers.contains_key(PROBE))?;
        let [("group_name", group), ("instance", name)] = &parameters[..] else { return None };
        let name = (group.clone(), name.clone());
        Some(match self.named(&name).is_some_and(|instance| *instance.claim == *claim) {
            true => Response::empty(StatusCode::NO_CONTENT).with(CLAIM_STATE, HELD),
            false => gone(&name),
        })
    }

    pub(super) fn end_search(&mut self, cx: &mut Cx<'_, ()>, request: ExchangeId, search: &Search) {
        if let Some(owners) = &mut self.owners {
            owners.waiting.remove(&request);
        }
        search.contact.iter().for_each(|contact| self.abort(cx, contact));
    }

    fn abort(&mut self, cx: &mut Cx<'_, ()>, contact: &Contact) {
        for id in contact.forward.into_iter().chain(contact.probe) {
            self.outgoing.remove(&id);
            self.collector.abort(cx, id);
        }
    }
}

impl Proxy {
    /// Succeeds when a new claim is the earliest one to its name. Earlier claims are deleted unless their owners hold them.
    pub(super) fn await_first_place(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        name: &Name,
        own: &Str,
    ) -> Step<()> {
        self.search(cx, request, name, |_, _, claims| {
            match claims.iter().position(|claim| claim.id == *own) {
                Some(0) => Ok(Some(())),
                Some(_) => Ok(None),
                None => Err(Stop::Pending),
            }
        })
    }

    /// Handles a request for an instance that is not active in this task. The owner's response finishes it.
    pub(super) fn forward(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        name: &Name,
    ) -> Step<Response> {
        self.search(cx, request, name, |owners, search, claims| match claims.first() {
            Some(claim) if owners.is_own(&claim.id) => Err(missing(name).into()),
            Some(_) => Ok(None),
            None if search.is_caught_up == Some(true) => Err(missing(name).into()),
            None => Err(Stop::Pending),
        })
    }

    /// Runs `decide` on the claims to a name. If that returns `None`, the request goes to the owner of the earliest claim.
    fn search<T>(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &mut Request,
        name: &Name,
        decide: impl Fn(&Owners, &Search, &[Claim]) -> Step<Option<T>>,
    ) -> Step<T> {
        let mut search = match std::mem::replace(&mut request.work, Work::New) {
            Work::Search(search) => search,
            _ => Box::new(Search {
                deadline: self.topic_deadline(cx),
                is_caught_up: None,
                contact: None,
                evicted: None,
            }),
        };
        let found = match search.contact {
            Some(_) => Err(Stop::Pending),
            None => self.read_claims(cx, request, name, &mut search, decide),
        };
        let deadline = match &mut search.contact {
            Some(contact) => self.maybe_probe(cx, request, contact),
            None => Some(search.deadline),
        };
        self.timers.set(Part::Request(request.id), deadline);
        request.work = Work::Search(search);
        found
    }

    fn read_claims<T>(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &Request,
        name: &Name,
        search: &mut Search,
        decide: impl Fn(&Owners, &Search, &[Claim]) -> Step<Option<T>>,
    ) -> Step<T> {
        if search.deadline <= cx.now.monotonic {
            return Err(Code::RETRIABLE
                .because("timed out reading the owners of consumer instances from Kafka")
                .into());
        }
        let owners = self.owners(cx).expect("a search needs the topic");
        owners.waiting.insert(request.id);
        let claims = owners.claims(name)?.ok_or(Stop::Pending)?.to_vec();
        if claims.is_empty() && search.is_caught_up.is_none() && !is_creation(request) {
            search.is_caught_up = Some(false);
            owners.catch_up(cx, request.id);
        }
        if let Some(found) = decide(owners, search, &claims)? {
            return Ok(found);
        }
        let claim = claims.into_iter().next().expect("there is an owner to ask");
        if search.evicted.as_ref() == Some(&claim.id) {
            return Err(Stop::Pending);
        }
        if cx.instance.url.as_ref() == Some(&claim.url) {
            owners.evict(cx, name, &claim, "it has the URL of this proxy, which does not hold it");
            search.evicted = Some(claim.id);
        } else {
            search.contact = Some(self.contact(cx, request, name, claim)?);
        }
        Err(Stop::Pending)
    }

    /// Forwards a request. A creation only probes.
    fn contact(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &Request,
        name: &Name,
        claim: Claim,
    ) -> Result<Contact, Error> {
        if request.is_https && !claim.url.starts_with("https:") {
            return Err(Code::KAFKA.because(
                "the owner of the consumer instance does not use https; check its advertised.listeners",
            ));
        }
        let mut contact = Contact {
            name: name.clone(),
            claim,
            forward: None,
            probe: None,
            probe_at: cx.now.monotonic,
            failures: 0,
        };
        if !is_creation(request) {
            let mut head = request
                .head
                .forward_to(&contact.claim.url)
                .map_err(|error| Code::BAD_REQUEST.because(error))?;
            let config = &self.config;
            let longest_ms =
                [config.instance_timeout_ms, config.join_timeout_ms, config.api_timeout_ms].map(u64::from);
            head.timeout = Duration::from_millis(longest_ms.iter().sum());
            head.headers.remove(PROBE);
            head.headers.insert(CALLER, header_value(creator_name(request).as_deref().unwrap_or_default()));
            contact.forward =
                Some(self.ask(cx, request, head, &contact.claim, Bytes::copy_from_slice(&request.body)));
            contact.probe_at = cx.now.monotonic.after(Duration::from_millis(PROBE_MS));
            self.consumers.requests_forwarded += 1;
        }
        Ok(contact)
    }

    /// Returns the time of the next probe.
    fn maybe_probe(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &Request,
        contact: &mut Contact,
    ) -> Option<Timestamp> {
        if contact.probe.is_none() && contact.probe_at <= cx.now.monotonic {
            let ((group, name), url) = (&contact.name, contact.claim.url.trim_end_matches('/'));
            let url = format!("{url}/consumers/{}/instances/{}/subscription", encode(group), encode(name));
            let mut head =
                RequestHead::new(Method::GET, url.parse().expect("a claim has a URL and short names"));
            head.timeout = Duration::from_millis(PROBE_MS);
            head.headers
                .extend(request.head.headers.get(AUTHORIZATION).map(|value| (AUTHORIZATION, value.clone())));
            head.headers.insert(PROBE, HeaderValue::from_static("1"));
            contact.probe = Some(self.ask(cx, request, head, &contact.claim, Bytes::new()));
        }
        contact.probe.is_none().then_some(contact.probe_at)
    }

    fn ask(
        &mut self,
        cx: &mut Cx<'_, ()>,
        request: &Request,
        mut head: RequestHead,
        claim: &Claim,
        body: Bytes,
    ) -> ExchangeId {
        head.headers.insert(CLAIM, header_value(&claim.id));
        head.sign();
        if request.head.caller.proof == Some(Proof::Certificate) {
            head.forward_as(&request.head.caller);
        }
        let id = cx.request(head, Body::Full(body));
        self.consumers.outgoing.insert(id, request.id);
        id
    }

    /// An input of a request to another proxy.
    pub(crate) fn on_peer_input(&mut self, cx: &mut Cx<'_, ()>, id: ExchangeId, part: HttpInput) {
        let Some(incoming) = self.consumers.outgoing.get(&id).copied() else { return };
        let Some(collected) = self.consumers.collector.collect(cx, id, part) else { return };
        self.consumers.outgoing.remove(&id);
        let deadline = self.topic_deadline(cx);
        let request = self.requests.get_mut(&incoming).expect("the end of a request aborts its contact");
        let is_creation = is_creation(request);
        let Work::Search(search) = &mut request.work else { unreachable!("only a search has a contact") };
        let contact = search.contact.as_mut().expect("it has sent this request");
        self.ready.insert(incoming);
        match contact.judge(cx.now.monotonic, id, collected, is_creation) {
            Verdict::Wait => {}
            Verdict::Finish(result) => self.finish(cx, incoming, result),
            Verdict::Evict(reason) => {
                let contact = search.contact.take().expect("it was just used");
                (search.evicted, search.deadline) = (Some(contact.claim.id.clone()), deadline);
                self.consumers.abort(cx, &contact);
                self.owners(cx).expect("a search needs the topic").evict(
                    cx,
                    &contact.name,
                    &contact.claim,
                    &reason,
                );
            }
        }
    }

    fn topic_deadline(&self, cx: &Cx<'_, ()>) -> Timestamp {
        cx.now.monotonic.after_ms(self.config.api_timeout_ms.into())
    }
}

/// The claim in a request that another proxy has sent.
pub(super) fn claim_of(head: &RequestHead) -> Option<&str> {
    head.headers.get(CLAIM).map(|value| value.to_str().unwrap_or_default())
}

/// The caller behind another proxy's client certificate. Call it only if the claim matches, which only proxies can know.
pub(super) fn forwarded_creator(head: &RequestHead) -> Option<Secret> {
    let value = head.headers.get(CALLER).filter(|_| claim_of(head).is_some() && has_no_header_proof(head))?;
    Some(Secret(percent_decode(value.as_bytes()).collect()))
}

pub(super) fn gone(name: &Name) -> Response {
    Response::error(V2, &missing(name)).with(CLAIM_STATE, GONE)
}

fn has_no_header_proof(head: &RequestHead) -> bool {
    matches!(head.caller.proof, None | Some(Proof::Certificate))
}

fn creator_name(request: &Request) -> Option<String> {
    creator(&request.head.caller).text().filter(|_| has_no_header_proof(&request.head)).map(str::to_owned)
}

fn is_creation(request: &Request) -> bool {
    matches!(request.endpoint.action, Action::CreateConsumer)
}

fn header_value(text: &str) -> HeaderValue {
    HeaderValue::try_from(encode(text).to_string()).expect("the text is percent-encoded")
}

fn state_of(head: &ResponseHead) -> Option<&str> {
    head.headers.get(CLAIM_STATE)?.to_str().ok()
}

fn relay(from: &ResponseHead, body: Bytes) -> Response {
    let mut head = ResponseHead::new(from.status);
    for name in [CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE] {
        head.headers.extend(from.headers.get(&name).map(|value| (name.clone(), value.clone())));
    }
    Response { head, body }
}
