//! The sink for Elasticsearch and OpenSearch: bulk requests, with a verdict for each document.

mod config;
mod document;
mod mapping;
mod streams;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{Call, ConfigError, ConnectorClass, Error, Reply, Settings, SinkRecord};
use klamm_service::http::header::CONTENT_TYPE;
use klamm_service::http::{HeaderMap, HeaderValue, Method};
use klamm_service::{CallError, Str};
use serde::Deserialize;

use crate::calls::HttpReply;
use crate::class::class;
use crate::destination::{Destination, Limits, Trouble, Verdict};
use crate::web::{self, Session};
use document::{Document, Encoder};

/// Indexes that are forgotten are prepared again, which changes nothing.
const INDEXES_MAX: usize = 10_000;
const BULK: &str = "/_bulk?filter_path=items.*.status,items.*.error.type,items.*.error.reason";

/// The errors that a document causes. Others with the status 400, such as that of a closed index, would befall every record.
const DOCUMENT_ERRORS: [&str; 5] = [
    "action_request_validation_exception",
    "document_parsing_exception",
    "illegal_argument_exception",
    "mapper_parsing_exception",
    "strict_dynamic_mapping_exception",
];

pub(crate) fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    vec![
        class("io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", &config::CONFLUENT),
        class("io.aiven.connect.elasticsearch.ElasticsearchSinkConnector", &config::AIVEN),
        class("io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector", &config::AIVEN),
        class("io.aiven.kafka.connect.opensearch.OpensearchSinkConnector", &config::AIVEN),
    ]
}

/// The steps before the first document of an index. A mapping from a template or an operator is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Preparation {
    Create,
    ReadMapping,
    WriteMapping,
    Done,
}

#[derive(Clone, Debug)]
struct Search {
    session: Session,
    urls: Vec<String>,
    /// Counts up after each failure.
    node: usize,
    headers: HeaderMap,
    limits: Limits,
    encoder: Encoder,
    skips_malformed: bool,
    on_conflict: OnConflict,
    indexes: BTreeMap<Str, Preparation>,
    /// The document whose index the current call prepares.
    preparing: Option<Document>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnConflict {
    Ignore,
    Skip,
    Reject,
}

#[derive(Deserialize)]
struct BulkResponse {
    items: Vec<BTreeMap<String, ItemResponse>>,
}

#[derive(Deserialize)]
struct ItemResponse {
    status: u16,
    error: Option<ItemError>,
}

#[derive(Deserialize)]
struct ItemError {
    #[serde(rename = "type")]
    kind: String,
    reason: Option<String>,
}

impl Search {
    fn new(
        session: Session,
        urls: Vec<String>,
        mut headers: HeaderMap,
        limits: Limits,
        encoder: Encoder,
        settings: &Settings,
    ) -> Self {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        let on_conflict =
            match settings.text("behavior.on.version.conflict").map(str::to_ascii_lowercase).as_deref() {
                Some("fail") => OnConflict::Reject,
                Some("warn" | "report") => OnConflict::Skip,
                _ => OnConflict::Ignore,
            };
        let skips_malformed = !settings.is("behavior.on.malformed.documents", "fail");
        let indexes = BTreeMap::new();
        Self {
            session,
            urls,
            node: 0,
            headers,
            limits,
            encoder,
            skips_malformed,
            on_conflict,
            indexes,
            preparing: None,
        }
    }

    fn call(&self, method: Method, path: &str, body: Vec<u8>) -> Call {
        let url = format!("{}{path}", self.urls[self.node % self.urls.len()]);
        let url = url.parse().expect("the base is a URL, and the path is encoded and short");
        self.session.call(method, url, self.headers.clone(), body)
    }

    fn preparation(&self, document: &Document) -> Preparation {
        match self.indexes.get(&document.index).copied().unwrap_or(Preparation::Create) {
            Preparation::ReadMapping | Preparation::WriteMapping if document.schema.is_none() => {
                Preparation::Done
            }
            step => step,
        }
    }

    fn prepare(&self, document: &Document) -> Call {
        let path = format!("/{}", web::encoded(document.index.as_bytes()));
        match (self.preparation(document), &document.schema) {
            (Preparation::Create, _) if self.encoder.streams.is_some() => {
                self.call(Method::PUT, &format!("/_data_stream{path}"), Vec::new())
            }
            (Preparation::ReadMapping, _) => self.call(Method::GET, &(path + "/_mapping"), Vec::new()),
            (Preparation::WriteMapping, Some(schema)) => {
                let mapping = mapping::mapping(schema, self.encoder.is_compact);
                self.call(Method::PUT, &(path + "/_mapping"), mapping.to_string().into_bytes())
            }
            _ => self.call(Method::PUT, &path, Vec::new()),
        }
    }

    /// A refusal is left to the bulk request, which reports it for each document if it matters.
    fn on_prepared(&mut self, document: &Document, response: &HttpReply) {
        let next = match self.preparation(document) {
            Preparation::Create => Preparation::ReadMapping,
            Preparation::ReadMapping if response.status.is_success() && !has_mapping(&response.body) => {
                Preparation::WriteMapping
            }
            _ => Preparation::Done,
        };
        if self.indexes.len() >= INDEXES_MAX {
            self.indexes.clear();
        }
        self.indexes.insert(document.index.clone(), next);
    }

    fn verdicts(&self, documents: &[Document], response: &HttpReply) -> Result<Vec<Verdict>, Trouble> {
        let parsed = serde_json::from_slice::<BulkResponse>(&response.body).map(|bulk| bulk.items);
        let items: Vec<ItemResponse> = parsed.into_iter().flatten().flat_map(BTreeMap::into_values).collect();
        if items.len() != documents.len() {
            return Err(Trouble::Fatal(format!(
                "The response is not one to the bulk request. {}",
                web::describe(response)
            )));
        }
        let (mut verdicts, mut postponed) = (Vec::new(), BTreeSet::new());
        for (document, item) in documents.iter().zip(items) {
            let id = document.id.as_ref().map(|id| (&document.index, id));
            // A later change of a postponed document is applied again after it.
            let verdict = match id.is_some_and(|id| postponed.contains(&id)) {
                true => Verdict::Again("An earlier change of the document is postponed".into()),
                false => self.verdict(document, item)?,
            };
            postponed.extend(id.filter(|_| matches!(verdict, Verdict::Again(_))));
            verdicts.push(verdict);
        }
        Ok(verdicts)
    }

    fn verdict(&self, document: &Document, item: ItemResponse) -> Result<Verdict, Trouble> {
        // The deletion of a missing document has the status 404, and no error.
        let Some(ItemError { kind, reason }) = item.error else { return Ok(Verdict::Done) };
        let message = format!(
            "The index {} has refused a document: {kind}: {}",
            document.index,
            reason.unwrap_or_default()
        );
        Ok(match item.status {
            409 if self.on_conflict == OnConflict::Ignore && document.is_versioned => {
                Verdict::Outdated(message)
            }
            409 if document.is_versioned => {
                Verdict::skipped_if(self.on_conflict == OnConflict::Skip, Error::data(message))
            }
            409 | 429 | 503 => Verdict::Again(message),
            400 if DOCUMENT_ERRORS.contains(&&*kind) => {
                Verdict::skipped_if(self.skips_malformed, Error::data(message))
            }
            500.. => return Err(Trouble::Failed(message, None)),
            _ => return Err(Trouble::Fatal(message)),
        })
    }
}

/// Whether one of its actions has made the server refuse a whole request.
fn is_invalid_action(body: &[u8]) -> bool {
    let response: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
    response["error"]["type"] == "action_request_validation_exception"
}

fn has_mapping(body: &[u8]) -> bool {
    let indexes: BTreeMap<String, serde_json::Value> = serde_json::from_slice(body).unwrap_or_default();
    indexes.values().any(|index| index["mappings"].as_object().is_some_and(|mappings| !mappings.is_empty()))
}

impl Destination for Search {
    type Item = Document;

    fn limits(&self) -> Limits {
        self.limits
    }

    fn encode(&mut self, record: &SinkRecord) -> Result<(Document, usize), Verdict> {
        let document = self.encoder.encode(record)?;
        let bytes = document.lines.len();
        Ok((document, bytes))
    }

    fn request(&mut self, documents: &[Document]) -> (Call, usize) {
        let count =
            documents.iter().take_while(|document| self.preparation(document) == Preparation::Done).count();
        self.preparing = (count == 0).then(|| documents[0].clone());
        if let Some(document) = &self.preparing {
            return (self.prepare(document), 0);
        }
        let lines: Vec<&[u8]> = documents[..count].iter().map(|document| &*document.lines).collect();
        (self.call(Method::POST, BULK, lines.concat()), count)
    }

    fn response(
        &mut self,
        documents: &[Document],
        reply: Result<Reply, CallError>,
    ) -> Result<Vec<Verdict>, Trouble> {
        let response = self.session.response(reply).inspect_err(|_| self.node += 1)?;
        let described = || web::describe(&response);
        match (response.status.as_u16(), self.preparing.take()) {
            (408 | 500.., _) => {
                self.node += 1;
                Err(Trouble::Failed(described(), None))
            }
            // Without an index template, a write would create an ordinary index.
            (400, Some(_))
                if self.encoder.streams.is_some() && described().contains("no matching index template") =>
            {
                Err(Trouble::Fatal(described()))
            }
            (200..300 | 400 | 403 | 404, Some(document)) => {
                self.on_prepared(&document, &response);
                Ok(Vec::new())
            }
            (200..300, None) => self.verdicts(documents, &response),
            (413, None) => Err(Trouble::TooLarge(described())),
            (400, None) if is_invalid_action(&response.body) => {
                Err(Trouble::Refused(Verdict::skipped_if(self.skips_malformed, Error::data(described()))))
            }
            _ => Err(Trouble::Fatal(described())),
        }
    }
}

/// One node must answer, and accept the credentials. 403 is no problem: a user may write without reading the cluster's state.
impl Probe for Search {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        let problem = match reply.map(|reply| self.session.response(reply)) {
            None => return ProbeStep::Call(self.call(Method::GET, "/", Vec::new())),
            Some(Ok(response)) => match response.status.as_u16() {
                200..300 | 403 => return ProbeStep::Done(Vec::new()),
                401 => ConfigError::new(config::USER, "The server has not accepted the user and password"),
                _ => ConfigError::new(config::URL, web::describe(&response)),
            },
            Some(Err(trouble)) => ConfigError::new(config::URL, trouble.into_reason()),
        };
        self.node += 1;
        if self.node < self.urls.len() { self.step(None) } else { ProbeStep::Done(vec![problem]) }
    }
}
