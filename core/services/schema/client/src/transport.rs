//! Requests to the instances of a registry, and the cache of their responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use klamm_service::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use klamm_service::http::{HeaderValue, Method};
use klamm_service::{Body, Cx, ExchangeId, HttpEffect, HttpInput, Input, RequestHead, Timestamp};

use crate::error::Error;
use crate::settings::Settings;

const MEDIA_TYPE: HeaderValue = HeaderValue::from_static("application/vnd.schemaregistry.v1+json");
/// The size of one response.
const RESPONSE_BYTES: usize = 16 << 20;
/// The requests in flight. Further ones start when these have ended.
const IN_FLIGHT: usize = 32;
/// The entries of the cache, and their total size.
const ENTRIES: usize = 4_096;
const CACHE_BYTES: usize = 64 << 20;
/// How long a failure is cached. Every caller that has waited sees it, and a run of bad records causes few requests.
const FAILURE_TTL: Duration = Duration::from_secs(1);

/// A request whose repetition is harmless: a GET, or with a body a POST.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Query {
    pub(crate) path: String,
    pub(crate) body: Option<Bytes>,
    /// Whether the response can change, as that for a latest version does.
    pub(crate) expires: bool,
}

#[derive(Clone, Debug)]
struct Entry {
    result: Result<Arc<serde_json::Value>, Error>,
    sent: Timestamp,
    received: Timestamp,
    bytes: usize,
    /// The registry has warned that it has not read all of its topic.
    is_stale: bool,
}

#[derive(Clone, Debug)]
struct Attempt {
    query: Query,
    sent: Timestamp,
    /// The index of the URL.
    instance: usize,
    /// The number of instances that have failed this query.
    failures: usize,
    status: u16,
    is_stale: bool,
    body: Vec<u8>,
}

#[derive(Clone, Debug)]
pub(crate) struct Transport {
    settings: Settings,
    /// The instance that has responded last.
    instance: usize,
    in_flight: BTreeMap<ExchangeId, Attempt>,
    cache: BTreeMap<Query, Entry>,
    cache_bytes: usize,
}

impl Transport {
    pub(crate) fn new(settings: Settings) -> Self {
        Self { settings, instance: 0, in_flight: BTreeMap::new(), cache: BTreeMap::new(), cache_bytes: 0 }
    }

    /// The cached response, or else [`Error::Pending`].
    pub(crate) fn fetch<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        query: Query,
    ) -> Result<Arc<serde_json::Value>, Error> {
        if let Some(entry) = self.cache.get(&query) {
            let age = cx.now.monotonic.since(entry.received);
            let is_fresh = entry.result.is_ok() && (!query.expires || age < self.settings.latest_ttl);
            if is_fresh || age < FAILURE_TTL {
                return entry.result.clone();
            }
        }
        self.request(cx, query)
    }

    /// What `find` finds in a response. A miss counts only in a recent response to a request that was sent at `since` or later.
    pub(crate) fn search<C, T>(
        &mut self,
        cx: &mut Cx<'_, C>,
        query: Query,
        since: Timestamp,
        find: impl FnOnce(&serde_json::Value) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        let Some(entry) = self.cache.get(&query) else { return self.request(cx, query) };
        let age = cx.now.monotonic.since(entry.received);
        match entry.result.as_deref().map(find) {
            Ok(Some(found)) if !query.expires || age < self.settings.latest_ttl.max(FAILURE_TTL) => {
                Ok(Some(found))
            }
            Ok(Some(_)) => self.request(cx, query),
            Err(error) if !error.is_not_found() => {
                if age < FAILURE_TTL {
                    Err(error.clone())
                } else {
                    self.request(cx, query)
                }
            }
            Ok(None) if entry.is_stale && age < FAILURE_TTL => {
                Err(Error::Unavailable("its state is not current".into()))
            }
            _ if !entry.is_stale && entry.sent >= since && age < self.settings.timeout => Ok(None),
            _ => self.request(cx, query),
        }
    }

    fn request<C, T>(&mut self, cx: &mut Cx<'_, C>, query: Query) -> Result<T, Error> {
        if self.in_flight.len() < IN_FLIGHT && !self.in_flight.values().any(|attempt| attempt.query == query)
        {
            self.send(cx, query, self.instance, 0)?;
        }
        Err(Error::Pending)
    }

    /// Consumes an input of one of the requests. Returns whether a query has its result.
    pub(crate) fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) -> bool {
        let Input::Http(id, part) = input else { return false };
        let id = *id;
        let Some(attempt) = self.in_flight.get_mut(&id) else { return false };
        let result = match part {
            HttpInput::Response(head) => {
                attempt.status = head.status.as_u16();
                attempt.is_stale =
                    head.headers.get("warning").is_some_and(|it| it.as_bytes().starts_with(b"110 "));
                None
            }
            HttpInput::Data(data) if attempt.body.len() + data.len() <= RESPONSE_BYTES => {
                attempt.body.extend_from_slice(data);
                None
            }
            HttpInput::Data(_) => {
                cx.http(id, HttpEffect::Abort);
                Some(Err(Error::Unavailable(format!("the response exceeds {RESPONSE_BYTES} bytes"))))
            }
            HttpInput::End if (200..300).contains(&attempt.status) => {
                let json = serde_json::from_slice(&attempt.body).map(Arc::new);
                Some(json.map_err(|_| Error::Unavailable("the response is not JSON; check the URL".into())))
            }
            HttpInput::End => Some(Err(Error::of_response(attempt.status, &attempt.body))),
            HttpInput::Closed(reason) => Some(Err(Error::Unavailable(reason.to_string()))),
            _ => None,
        };
        *input = Input::Wake;
        result.is_some_and(|result| self.finish(cx, id, result))
    }

    pub(crate) fn owns(&self, id: ExchangeId) -> bool {
        self.in_flight.contains_key(&id)
    }

    fn finish<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        id: ExchangeId,
        mut result: Result<Arc<serde_json::Value>, Error>,
    ) -> bool {
        let Attempt { query, sent, instance, failures, body, is_stale, .. } =
            self.in_flight.remove(&id).expect("the exchange is in flight");
        let instances = self.settings.urls.len();
        if let Err(Error::Unavailable(reason)) = &mut result {
            let next = (instance + 1) % instances;
            if failures + 1 < instances && self.send(cx, query.clone(), next, failures + 1).is_ok() {
                return false;
            }
            *reason = format!("{}: {reason}", self.settings.urls[instance]);
        } else {
            self.instance = instance;
        }
        let bytes = body.len() + query.path.len() + query.body.as_ref().map_or(0, Bytes::len);
        self.remember(query, Entry { result, sent, received: cx.now.monotonic, bytes, is_stale });
        true
    }

    fn send<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        query: Query,
        instance: usize,
        failures: usize,
    ) -> Result<(), Error> {
        let uri =
            self.settings.urls.get(instance).and_then(|url| format!("{url}{}", query.path).parse().ok());
        let rejected =
            || Error::Rejected { status: 414, code: 414, message: "the request has no valid URL".into() };
        let method = if query.body.is_some() { Method::POST } else { Method::GET };
        let mut head = RequestHead::new(method, uri.ok_or_else(rejected)?).header(ACCEPT, MEDIA_TYPE);
        head.timeout = self.settings.timeout;
        if self.settings.is_signed {
            head.sign();
        }
        self.settings.on_behalf_of.iter().for_each(|actor| head.sign_for(actor));
        head.headers.extend(query.body.as_ref().map(|_| (CONTENT_TYPE, MEDIA_TYPE)));
        head.headers.extend(self.settings.authorization.clone().map(|value| (AUTHORIZATION, value)));
        let id = cx.request(head, Body::Full(query.body.clone().unwrap_or_default()));
        self.in_flight.insert(
            id,
            Attempt {
                query,
                sent: cx.now.monotonic,
                instance,
                failures,
                status: 0,
                is_stale: false,
                body: Vec::new(),
            },
        );
        Ok(())
    }

    /// Adds an entry. A full cache first loses its older half.
    fn remember(&mut self, query: Query, entry: Entry) {
        if self.cache.len() >= ENTRIES || self.cache_bytes > CACHE_BYTES {
            let mut times: Vec<Timestamp> = self.cache.values().map(|entry| entry.received).collect();
            let middle = times.len() / 2;
            let median = *times.select_nth_unstable(middle).1;
            self.cache.retain(|_, entry| entry.received > median);
            self.cache_bytes = self.cache.values().map(|entry| entry.bytes).sum();
        }
        self.cache_bytes += entry.bytes;
        self.cache_bytes -= self.cache.insert(query, entry).map_or(0, |old| old.bytes);
    }
}
