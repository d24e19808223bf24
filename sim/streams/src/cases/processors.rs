//! Processors that use each kind of store, and punctuation.

use std::time::Duration;

use klamm_streams_core::state::Window;
use klamm_streams_core::{
    KeyValueStore, Processor, ProcessorContext, PunctuationType, Record, Result, Schedule, SessionStore,
    StoreBuilder, StreamsBuilder, ValueAndTimestamp, WindowStore, WindowedEntry, processor_fn,
};

use super::Processor as Kind;
use super::build::{Stream, store_name};
use super::functions::{Functions, or_null};

const RETENTION: Duration = Duration::from_millis(40);
const INTERVAL: Duration = Duration::from_millis(10);

type Context<'a> = ProcessorContext<'a, String, String>;

pub(super) fn process(builder: &StreamsBuilder, stream: &Stream, kind: Kind, f: Functions) -> Stream {
    let name = store_name(f);
    builder.add_state_store::<String, String>(match kind {
        Kind::WindowStore => StoreBuilder::window(&name, RETENTION, INTERVAL, false),
        Kind::SessionStore => StoreBuilder::session(&name, RETENTION),
        Kind::VersionedStore => StoreBuilder::versioned(&name, RETENTION),
        _ => StoreBuilder::key_value(&name),
    });
    stream.process(Stateful { kind, f }, &[&name])
}

/// Appends the stream time to each value.
pub(super) fn process_values(stream: &Stream, f: Functions) -> Stream {
    let append = processor_fn(move |cx: &mut Context<'_>, record: Record<String, String>| {
        let value = f.combine(record.value.as_ref(), '~', Some(&cx.stream_time_ms().to_string()));
        cx.forward(record.with_value(Some(value)))
    });
    stream.process_values(append, &[])
}

/// Writes each record to its store, and forwards what it then reads there.
#[derive(Clone)]
struct Stateful {
    kind: Kind,
    f: Functions,
}

impl Processor<String, String> for Stateful {
    type Key = String;
    type Value = String;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        match self.kind {
            Kind::StreamTimePunctuation => _ = cx.schedule(INTERVAL, PunctuationType::StreamTime),
            Kind::WallClockPunctuation => _ = cx.schedule(INTERVAL, PunctuationType::WallClockTime),
            _ => {}
        }
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<'_>, mut record: Record<String, String>) -> Result<()> {
        let Some(key) = &record.key else { return cx.forward(record) };
        let (name, value, time) = (store_name(self.f), record.value.as_ref(), record.timestamp);
        let read = match self.kind {
            Kind::WindowStore => update_window(cx.stores().window(&name)?, key, value, time),
            Kind::SessionStore => update_session(cx.stores().session(&name)?, key, value, time),
            Kind::VersionedStore => update_versions(cx.stores().key_value(&name)?, key, value, time),
            _ => update_value(cx.stores().key_value(&name)?, key, value, self.f),
        }?;
        record.headers.push(("p".into(), Some(self.f.0.to_string().into())));
        cx.forward(record.with_value(Some(self.f.clip(read))))
    }

    /// Forwards and deletes every entry.
    fn punctuate(&mut self, cx: &mut Context<'_>, _: Schedule, timestamp: i64) -> Result<()> {
        let name = store_name(self.f);
        let entries: Vec<(String, String)> = cx.stores().key_value(&name)?.all().collect::<Result<_>>()?;
        for (key, value) in entries {
            cx.stores().key_value::<String, String>(&name)?.delete(&key)?;
            cx.forward(Record::new(Some(key), Some(value), timestamp))?;
        }
        Ok(())
    }
}

fn update_value(
    mut store: KeyValueStore<'_, String, String>,
    key: &String,
    value: Option<&String>,
    f: Functions,
) -> Result<String> {
    let old = store.get(key)?;
    if value.is_none() {
        store.delete(key)?;
        return Ok(or_null(old.as_ref()).to_owned());
    }
    store.put(key, &f.combine(old.as_ref(), '+', value))?;
    let entries = store.range("ab".to_owned()..="c".to_owned());
    let entries = entries.map(|entry| entry.map(|(key, value)| format!("{key}={value}")));
    Ok(entries.collect::<Result<Vec<_>>>()?.join(";"))
}

fn update_window(
    mut store: WindowStore<'_, String, String>,
    key: &String,
    value: Option<&String>,
    time: i64,
) -> Result<String> {
    let start = time - time % 10;
    match value {
        Some(value) => store.put(key, start, value)?,
        None => store.delete(key, start)?,
    }
    store.fetch(key, (time - 25).max(0)..=time).map(listed)
}

fn update_session(
    mut store: SessionStore<'_, String, String>,
    key: &String,
    value: Option<&String>,
    time: i64,
) -> Result<String> {
    let session = Window::of_size(time, 3);
    match value {
        Some(value) => store.put(key, session, value)?,
        None => store.remove(key, session)?,
    }
    store.find_sessions(key, (time - 5).max(0)..=time + 5).map(listed)
}

fn update_versions(
    mut store: KeyValueStore<'_, String, String>,
    key: &String,
    value: Option<&String>,
    time: i64,
) -> Result<String> {
    let text = |version: Option<ValueAndTimestamp<String>>| {
        version.map_or("null".to_owned(), |version| format!("{}={}", version.timestamp, version.value))
    };
    store.put_at(key, value, time)?;
    Ok(format!("{};{}", text(store.get_as_of(key, (time - 7).max(0))?), text(store.get_timestamped(key)?)))
}

fn listed(entries: Vec<WindowedEntry<String, String>>) -> String {
    Vec::from_iter(entries.iter().map(|entry| format!("{}={}", entry.window.start, entry.value))).join(";")
}
