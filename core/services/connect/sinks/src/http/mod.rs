//! The HTTP sink. A request has consecutive records with the same method, URL and headers.

mod config;
mod oauth;
mod template;

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Call, ConfigError, ConnectorClass, Error, Record, Reply, SinkRecord};
use klamm_service::CallError;
use klamm_service::http::header::AUTHORIZATION;
use klamm_service::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

use crate::class::class;
use crate::destination::{Destination, Limits, Trouble, Verdict};
use crate::values;
use crate::web::{self, Session};
use oauth::Oauth;
use template::Template;

const HEADERS_MAX: usize = 100;
/// A record cannot set the headers that authenticate, route or frame a request.
const RESERVED_HEADERS: [&str; 12] = [
    "authorization",
    "connection",
    "content-length",
    "cookie",
    "expect",
    "host",
    "keep-alive",
    "proxy-authorization",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

pub(crate) fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    vec![
        class("io.confluent.connect.http.HttpSinkConnector", &config::CONFLUENT),
        class("io.aiven.kafka.connect.http.HttpSinkConnector", &config::AIVEN),
    ]
}

/// For values other than strings and bytes.
#[derive(Clone, Copy, Debug)]
enum Format {
    Text,
    Json,
}

#[derive(Clone, Debug, Default)]
struct Framing {
    prefix: String,
    separator: String,
    suffix: String,
}

#[derive(Clone, Copy, Debug)]
enum OnNull {
    Ignore,
    Skip,
    Reject,
    Delete,
}

#[derive(Clone, Debug)]
struct Message {
    url: Uri,
    headers: Vec<(HeaderName, HeaderValue)>,
    /// `None` for a deletion.
    body: Option<Bytes>,
}

#[derive(Clone, Debug)]
struct Http {
    session: Session,
    url_key: &'static str,
    url: Template,
    method: Method,
    headers: HeaderMap,
    forwards_headers: bool,
    oauth: Option<Oauth>,
    format: Format,
    replaces_null: bool,
    framing: Framing,
    on_null: OnNull,
    retried: Vec<RangeInclusive<u16>>,
    skips_refused: bool,
    limits: Limits,
}

impl Http {
    fn body(&self, record: &Record) -> Result<Option<Bytes>, Verdict> {
        if record.value.value.is_null() {
            let error = Error::data("The value is null");
            return match self.on_null {
                OnNull::Ignore => Err(Verdict::Done),
                OnNull::Skip => Err(Verdict::Skipped(error)),
                OnNull::Reject => Err(self.refusal(error)),
                OnNull::Delete => Ok(None),
            };
        }
        let body = match (self.format, values::raw(&record.value.value)) {
            (_, Some(bytes)) => Ok(bytes),
            (Format::Text, None) => values::text(&record.value),
            (Format::Json, None) => values::json(&record.value, self.replaces_null),
        };
        body.map(Some).map_err(|error| self.refusal(error))
    }

    fn forwarded(&self, record: &Record) -> Result<Vec<(HeaderName, HeaderValue)>, Error> {
        let mut headers = Vec::new();
        for header in
            record.headers.iter().filter(|header| self.forwards_headers && !header.data.value.is_null())
        {
            let invalid =
                || Error::data(format!("The header {:?} cannot be sent as an HTTP header", &*header.name));
            let name: HeaderName = header.name.parse().map_err(|_| invalid())?;
            if headers.len() == HEADERS_MAX {
                return Err(Error::data(format!("The record has more than {HEADERS_MAX} headers")));
            }
            if !RESERVED_HEADERS.contains(&name.as_str()) && !self.headers.contains_key(&name) {
                headers.push((
                    name,
                    HeaderValue::from_bytes(&values::text(&header.data)?).map_err(|_| invalid())?,
                ));
            }
        }
        Ok(headers)
    }

    fn refusal(&self, error: Error) -> Verdict {
        Verdict::skipped_if(self.skips_refused, error)
    }

    fn without_token(&mut self) -> Option<&mut Oauth> {
        self.oauth.as_mut().filter(|oauth| oauth.token.is_none())
    }

    fn request_token(&self) -> Option<Call> {
        self.oauth.as_ref().filter(|oauth| oauth.token.is_none()).map(|oauth| oauth.request(&self.session))
    }
}

impl Destination for Http {
    type Item = Message;

    fn limits(&self) -> Limits {
        self.limits
    }

    fn encode(&mut self, consumed: &SinkRecord) -> Result<(Message, usize), Verdict> {
        let record = &consumed.record;
        let body = self.body(record)?;
        let url = self.url.fill(record).map_err(|error| self.refusal(error))?;
        let headers = self.forwarded(record).map_err(|error| self.refusal(error))?;
        let framed = body.as_ref().map_or(0, |body| body.len() + self.framing.separator.len());
        let header_bytes: usize = headers.iter().map(|(_, value)| value.len()).sum();
        let bytes = framed + header_bytes + self.url.own_bytes(&url);
        Ok((Message { url, headers, body }, bytes))
    }

    fn request(&mut self, messages: &[Message]) -> (Call, usize) {
        if let Some(call) = self.request_token() {
            return (call, 0);
        }
        let first = &messages[0];
        let mut headers = self.headers.clone();
        first.headers.iter().for_each(|(name, value)| _ = headers.append(name, value.clone()));
        headers.extend(self.oauth.as_ref().and_then(|oauth| Some((AUTHORIZATION, oauth.token.clone()?))));
        let alike = messages.iter().take_while(|it| it.url == first.url && it.headers == first.headers);
        let bodies: Vec<&[u8]> = alike.map_while(|message| message.body.as_deref()).collect();
        if bodies.is_empty() {
            return (self.session.call(Method::DELETE, first.url.clone(), headers, Bytes::new()), 1);
        }
        let Framing { prefix, separator, suffix } = &self.framing;
        let body = [prefix.as_bytes(), &bodies.join(separator.as_bytes()), suffix.as_bytes()].concat();
        (self.session.call(self.method.clone(), first.url.clone(), headers, body), bodies.len())
    }

    fn response(
        &mut self,
        messages: &[Message],
        reply: Result<Reply, CallError>,
    ) -> Result<Vec<Verdict>, Trouble> {
        let response = self.session.response(reply)?;
        if let Some(oauth) = self.without_token() {
            return oauth.on_response(&response).map(|()| Vec::new());
        }
        let status = response.status.as_u16();
        if let Some(oauth) = &mut self.oauth {
            if status == 401 && oauth.is_proven {
                oauth.token = None;
                return Ok(Vec::new());
            }
            oauth.is_proven = true;
        }
        let is_deleted = status == 404 && messages[0].body.is_none();
        let described = || web::describe(&response);
        match status {
            _ if response.status.is_success() || is_deleted => Ok(vec![Verdict::Done; messages.len()]),
            // These concern the connector, and would send every record to the dead-letter queue.
            300..=399 | 401 | 403 | 405 | 407 => Err(Trouble::Fatal(described())),
            _ if self.retried.iter().any(|range| range.contains(&status)) => {
                Err(Trouble::Failed(described(), Some(self.refusal(Error::new(described())))))
            }
            _ => Err(Trouble::Refused(self.refusal(Error::data(described())))),
        }
    }
}

/// Gets a token, and sends `OPTIONS`. Any response to that will do, because servers need not support it.
impl Probe for Http {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        let Some(reply) = reply else {
            let options = || {
                self.session.call(Method::OPTIONS, self.url.sample.clone(), HeaderMap::new(), Bytes::new())
            };
            return ProbeStep::Call(self.request_token().unwrap_or_else(options));
        };
        let (key, result) = match self.oauth.as_mut().filter(|oauth| oauth.token.is_none()) {
            Some(oauth) => {
                match self.session.response(reply).and_then(|response| oauth.on_response(&response)) {
                    Ok(()) => return self.step(None),
                    Err(trouble) => (oauth.url_key, Err(trouble)),
                }
            }
            None if matches!(reply, Ok(_) | Err(CallError::Unknown(_))) => (self.url_key, Ok(())),
            None => (self.url_key, self.session.response(reply).map(drop)),
        };
        ProbeStep::Done(
            result.err().map(|trouble| ConfigError::new(key, trouble.into_reason())).into_iter().collect(),
        )
    }
}
