//! The schemas that a thread's serdes use. A serde that misses one notes it here, and processing pauses until it is fetched.

mod access;
mod serdes;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use klamm_schema_client::{Error, Registry};
use klamm_service::{Cx, Event, Input, Str, Timestamp};
use klamm_streams_core::{Plan, SerdeError};

use crate::config::ThreadConfig;
use crate::interrupt::{Interrupt, Result};
use serdes::{Format, WriterSpec};

pub use access::RegistryAccess;
pub use serdes::RegistrySerde;

const RETRY_MS: i64 = 1_100;
const READERS_MAX: usize = 1_024;
const UNREADABLE_MAX: usize = 256;

/// A record's schema id: at the start of its bytes, or in a header.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Framed {
    bytes: Vec<u8>,
    is_header: bool,
}

#[derive(Clone, Debug)]
enum Want {
    Writer(Arc<WriterSpec>, Str, bool),
    Reader(Framed),
}

/// The frame and the format with which a serde writes keys or values of a topic.
#[derive(Clone, Debug)]
struct Writer {
    spec: Arc<WriterSpec>,
    is_key: bool,
    frame: Vec<u8>,
    format: Format,
}

#[derive(Clone, Debug)]
pub(crate) struct Schemas {
    registry: Option<Registry>,
    /// By topic.
    writers: BTreeMap<Str, Vec<Writer>>,
    /// By frame. No frame is a prefix of another.
    prefixes: BTreeMap<Vec<u8>, Format>,
    headers: BTreeMap<Vec<u8>, Format>,
    /// The last records whose schema does not exist or cannot be used, with the reason.
    unreadable: VecDeque<(Framed, String)>,
    wanted: RefCell<VecDeque<Want>>,
    /// `None` while a request is in flight.
    retry_at: Option<Timestamp>,
    is_mock: bool,
}

impl Schemas {
    pub(crate) fn new(config: &ThreadConfig, plan: &Plan) -> std::result::Result<Self, String> {
        let specs =
            plan.requirements.iter().filter_map(|it| Some((it.requirement.clone().downcast().ok()?, it)));
        let specs: Vec<_> = specs.filter(|_| !config.mock_registry).collect();
        if config.registry.is_none() && !specs.is_empty() {
            return Err(NO_REGISTRY.into());
        }
        let wanted =
            specs.into_iter().filter_map(|(spec, it)| Some(Want::Writer(spec, it.topic.clone()?, it.is_key)));
        Ok(Self {
            registry: config.registry.clone().map(Registry::new),
            writers: BTreeMap::new(),
            prefixes: BTreeMap::new(),
            headers: BTreeMap::new(),
            unreadable: VecDeque::new(),
            wanted: RefCell::new(wanted.collect()),
            retry_at: Some(Timestamp::default()),
            is_mock: config.mock_registry,
        })
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.wanted.borrow().is_empty()
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.retry_at.filter(|_| self.is_waiting())
    }

    pub(crate) fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        if self.registry.as_mut().is_some_and(|registry| registry.drive(cx, input)) {
            self.retry_at = Some(Timestamp::default());
        }
    }

    /// Fetches what is missing. An unavailable registry is tried again without a limit.
    pub(crate) fn advance<C>(&mut self, cx: &mut Cx<'_, C>) -> Result {
        while self.retry_at.is_some_and(|at| at <= cx.now.monotonic)
            && let Some(want) = self.wanted.get_mut().pop_front()
        {
            match (self.fetch(cx, &want), want) {
                (Ok(()), _) => {}
                (Err(error @ (Error::Pending | Error::Unavailable(_))), want) => {
                    self.retry_at = (error != Error::Pending).then(|| cx.now.monotonic.after_ms(RETRY_MS));
                    if self.retry_at.is_some() {
                        cx.observe(Event::warn("cannot fetch a schema").with("reason", error.to_string()));
                    }
                    self.wanted.get_mut().push_front(want);
                }
                (Err(error), Want::Reader(framed)) if is_about_record(&error) => {
                    self.unreadable.truncate(UNREADABLE_MAX);
                    self.unreadable.push_front((framed, error.to_string()));
                }
                (Err(error), Want::Reader(_)) => {
                    return Err(Interrupt::Fatal(format!("cannot fetch a schema: {error}")));
                }
                (Err(error), Want::Writer(spec, topic, is_key)) => {
                    let subject = spec.subject(&topic, is_key);
                    return Err(Interrupt::Fatal(format!(
                        "cannot use the schema for the subject {subject}: {error}"
                    )));
                }
            }
        }
        Ok(())
    }

    fn fetch<C>(&mut self, cx: &mut Cx<'_, C>, want: &Want) -> std::result::Result<(), Error> {
        let registry = self.registry.as_mut().expect("nothing is wanted without a registry");
        match want {
            Want::Writer(spec, topic, is_key) => {
                let subject = spec.subject(topic, *is_key);
                let writer = registry.writer(cx, &subject, &spec.choice(), spec.message.as_deref())?;
                let (mut frame, format) = (Vec::new(), Format::new(&writer.definition, writer.codec.clone()));
                writer.write_frame(&mut frame);
                // A store reads back what it has written.
                self.prefixes.insert(frame.clone(), format.clone());
                let writer = Writer { spec: spec.clone(), is_key: *is_key, frame, format };
                self.writers.entry(topic.clone()).or_default().push(writer);
            }
            Want::Reader(Framed { bytes, is_header }) => {
                let (reader, payload) = registry.reader(cx, "", bytes, is_header.then_some(bytes))?;
                let (formats, frame_len) = match is_header {
                    true => (&mut self.headers, bytes.len()),
                    false => (&mut self.prefixes, bytes.len() - payload.len()),
                };
                if formats.len() >= READERS_MAX {
                    formats.clear();
                }
                formats.insert(
                    bytes[..frame_len].to_vec(),
                    Format::new(&reader.definition, reader.codec.clone()),
                );
            }
        }
        Ok(())
    }

    fn writer(
        &self,
        spec: &Arc<WriterSpec>,
        topic: &str,
        is_key: bool,
    ) -> std::result::Result<&Writer, SerdeError> {
        let mut writers = self.writers.get(topic).into_iter().flatten();
        let found = writers.find(|writer| writer.is_key == is_key && Arc::ptr_eq(&writer.spec, spec));
        found.ok_or_else(|| self.want(Want::Writer(spec.clone(), topic.into(), is_key)))
    }

    /// The format of a key or value, and its payload.
    fn reader<'a>(
        &self,
        bytes: &'a [u8],
        header: Option<&[u8]>,
    ) -> std::result::Result<(&Format, &'a [u8]), SerdeError> {
        let found = match header {
            Some(header) => self.headers.get(header).map(|format| (format, bytes)),
            None => {
                let below =
                    self.prefixes.range::<[u8], _>((Bound::Unbounded, Bound::Included(bytes))).next_back();
                below.and_then(|(frame, format)| Some((format, bytes.strip_prefix(&frame[..])?)))
            }
        };
        found.ok_or_else(|| {
            // No frame is longer, and an unreadable record should not be kept whole.
            let frame = header.unwrap_or(bytes);
            let framed =
                Framed { bytes: frame[..frame.len().min(512)].to_vec(), is_header: header.is_some() };
            match self.unreadable.iter().find(|(known, _)| *known == framed) {
                Some((_, reason)) => SerdeError::invalid(reason),
                None => self.want(Want::Reader(framed)),
            }
        })
    }

    fn want(&self, want: Want) -> SerdeError {
        if self.registry.is_none() {
            return SerdeError::Fatal(NO_REGISTRY.into());
        }
        self.wanted.borrow_mut().push_back(want);
        SerdeError::Pending(Arc::new(()))
    }
}

const NO_REGISTRY: &str =
    "the topology has a serde for the schema registry, so schema.registry.url must be set";

/// Whether the record is at fault, and not the configuration. Only then may an error handler skip it.
fn is_about_record(error: &Error) -> bool {
    error.is_not_found() || matches!(error, Error::Data(_) | Error::Schema(_))
}
