//! Tests of errors, and of the interface for runtimes.

use std::sync::Arc;
use std::time::Duration;

use klamm_service::MemoryStore;

use crate::dsl::tests::{Run, or_dash, stream};
use crate::state::StoreId;
use crate::{
    Codec, Consumed, ErrorHandler, Io, Materialized, Offer, Output, Partitioning, ProcessorContext, Produced,
    PunctuationType, RawRecord, Record, Requirement, Response, Serde, SerdeContext, SerdeError,
    StreamsBuilder, Task, TaskConfig, processor_fn,
};

/// Strings, except for two.
fn picky() -> Serde<String> {
    let check = |text: &str| match text {
        "bad" => Err(SerdeError::invalid("it is bad")),
        "fatal" => Err(SerdeError::Fatal("the registry is down".to_owned())),
        _ => Ok(text.to_owned()),
    };
    Serde::from_fns(
        move |text: &String, out| check(text).map(|text| out.extend(text.bytes())),
        move |bytes| check(str::from_utf8(bytes).unwrap()),
    )
}

fn fragile() -> StreamsBuilder {
    let builder = StreamsBuilder::new();
    let input = builder.stream_with("in", Consumed::with(Serde::string(), picky()).with_name("source"));
    let lower = input.with_name("lower").map_values(|value| {
        assert!(value != "boom", "it exploded");
        value.to_lowercase()
    });
    lower.to_with("out", Produced::named("sink").with_value_serde(picky()));
    input.to("all");
    builder
}

#[test]
fn an_error_names_the_processor_and_the_record() {
    let error =
        |value| Run::new(&fragile()).try_pipe("in", &format!("a=ok a={value}")).unwrap_err().to_string();
    let at = "failed at topic in, partition 0, offset 1";
    assert_eq!(error("bad"), format!("processor source {at}: cannot deserialize the value: it is bad"));
    assert_eq!(error("boom"), format!("processor lower {at}: panic: it exploded"));
    assert_eq!(
        error("BAD"),
        format!("processor sink {at}: cannot serialize the value for topic out: it is bad")
    );
}

#[test]
fn handlers_skip_records_into_dead_letter_topics() {
    let mut run = Run::with(&fragile(), |config| {
        config.task.deserialization_handler = ErrorHandler::log_and_continue();
        config.task.serialization_handler = ErrorHandler::log_and_continue();
        config.task.processing_handler = ErrorHandler::new(|failure| match failure.record.unwrap().key {
            Some(_) => Response::DeadLetter("panics".into()),
            None => Response::Fail,
        });
        config.task.dead_letter_topic = Some("dead".into());
    });
    run.pipe("in", "a=bad@1 b=boom@2 -=BAD@3 d=ok@4");
    assert_eq!([run.read("out"), run.read("all")], ["d=ok@4", "b=boom@2 -=BAD@3 d=ok@4"]);
    assert_eq!((run.read("dead"), run.0.stats().skipped), ("a=bad@1 -=BAD@3".into(), 3));
    let headers = run.0.read_bytes("panics").remove(0).headers;
    let headers: Vec<_> = headers.iter().map(|(name, value)| (&**name, value.as_deref().unwrap())).collect();
    assert_eq!(headers[0], ("__streams.errors.exception", &b"Panic"[..]));
    assert_eq!(headers[2..].iter().map(|header| header.1).collect::<Vec<_>>(), [&b"in"[..], b"0", b"1"]);
    assert!(run.try_pipe("in", "-=boom").is_err());
}

#[test]
fn no_handler_can_skip_a_fatal_error() {
    let mut run = Run::with(&fragile(), |config| {
        config.task.deserialization_handler = ErrorHandler::log_and_continue()
    });
    assert!(run.try_pipe("in", "a=fatal").unwrap_err().to_string().ends_with("the registry is down"));
}

#[test]
fn a_panic_in_a_handler_stops_the_task() {
    let mut run = Run::with(&fragile(), |config| {
        config.task.deserialization_handler = ErrorHandler::new(|_| panic!("oops"))
    });
    let error = run.try_pipe("in", "a=bad").unwrap_err().to_string();
    assert!(error.ends_with("it is bad; the error handler has also failed: panic: oops"), "{error}");
}

#[test]
fn a_processor_cannot_hide_a_downstream_failure() {
    let builder = StreamsBuilder::new();
    let careless =
        processor_fn(|cx: &mut ProcessorContext<'_, String, String>, record| cx.forward(record).or(Ok(())));
    stream(&builder, "in")
        .process(careless, &[])
        .with_name("last")
        .foreach(|_, value| panic!("{}", or_dash(value.as_ref())));
    assert_eq!(Run::new(&builder).try_pipe("in", "a=x").unwrap_err().processor(), Some("last"));
}

fn open(builder: &StreamsBuilder, disk: &MemoryStore) -> Task {
    Task::open(&builder.build().unwrap().plan("app").subtopologies[0], 3, TaskConfig::default(), disk, b"t")
        .unwrap()
}

/// Processes a record, commits, and returns the output.
fn commit(task: &mut Task, disk: &MemoryStore, value: &str, timestamp: i64) -> Output {
    let mut output = Output::default();
    let io = &mut Io::new(disk, &mut output, 0);
    let record =
        RawRecord { timestamp, key: Some(b"k"), value: Some(value.as_bytes()), ..RawRecord::default() };
    assert!(matches!(task.offer(io, 0, record), Ok(Offer::Ready(extracted)) if extracted == timestamp));
    task.process(io, task.next_input().unwrap()).unwrap();
    task.flush(io).unwrap();
    output
}

#[test]
fn a_clone_and_a_restored_task_continue_like_the_original() {
    #[derive(Clone)]
    struct Ticker;
    impl crate::Processor<String, String> for Ticker {
        type Key = String;
        type Value = String;

        fn init(&mut self, cx: &mut ProcessorContext<'_, String, String>) -> crate::Result<()> {
            cx.schedule(Duration::from_millis(10), PunctuationType::StreamTime);
            Ok(())
        }

        fn process(
            &mut self,
            _: &mut ProcessorContext<'_, String, String>,
            _: Record<String, String>,
        ) -> crate::Result<()> {
            Ok(())
        }

        fn punctuate(
            &mut self,
            cx: &mut ProcessorContext<'_, String, String>,
            _: crate::Schedule,
            time: i64,
        ) -> crate::Result<()> {
            cx.forward(Record::new(None, None, time))
        }
    }

    let (builder, disk) = (StreamsBuilder::new(), MemoryStore::new());
    let input = stream(&builder, "in");
    input.process(Ticker, &[]).to("ticks");
    input
        .group_by_key()
        .reduce_with(|all, value| all + value, Materialized::named("s"))
        .to_stream()
        .to("out");
    let (mut original, mut restored) = (open(&builder, &disk), open(&builder, &disk));
    original.start(&mut Io::new(&disk, &mut Output::default(), 0)).unwrap();
    let output = commit(&mut original, &disk, "a", 25);
    let logged = output.iter().find(|record| &**record.topic == "app-s-changelog").unwrap();
    assert_eq!((output.len(), logged.partitioning), (3, Partitioning::Fixed(3)));

    restored
        .state_mut()
        .restore(StoreId(0), &disk, logged.key.unwrap(), logged.value, logged.timestamp)
        .unwrap();
    restored.restore_metadata(0, &original.commit_metadata(0));
    restored.start(&mut Io::new(&disk, &mut Output::default(), 0)).unwrap();
    for mut task in [original.clone(), original, restored] {
        let output = commit(&mut task, &disk, "b", 21);
        assert_eq!(output.iter().map(|record| record.value).collect::<Vec<_>>(), [Some(&b"ab"[..]); 2]);
        assert_eq!(task.stream_time(), 25);
    }
}

#[test]
fn a_deserializer_can_wait_for_a_resource() {
    struct NeedsSchema;
    impl Codec<String> for NeedsSchema {
        fn serialize(&self, _: &SerdeContext<'_>, _: &String, _: &mut Vec<u8>) -> Result<(), SerdeError> {
            Ok(())
        }

        fn deserialize(&self, cx: &SerdeContext<'_>, _: &[u8]) -> Result<String, SerdeError> {
            cx.resources.downcast_ref().cloned().ok_or_else(|| SerdeError::Pending(Arc::new(7)))
        }

        fn requirement(&self) -> Option<Requirement> {
            Some(Arc::new("register me"))
        }
    }

    let (builder, disk, mut output) = (StreamsBuilder::new(), MemoryStore::new(), Output::default());
    builder.stream_with("in", Consumed::with(Serde::string(), Serde::new(NeedsSchema))).to("out");
    let requirements = builder.build().unwrap().plan("app").requirements;
    assert_eq!(
        requirements.iter().map(|it| (it.topic.as_deref(), it.is_key)).collect::<Vec<_>>(),
        [(Some("out"), false)]
    );
    let (mut task, schema) = (open(&builder, &disk), "schema".to_owned());
    let (io, record) =
        (&mut Io::new(&disk, &mut output, 0), RawRecord { value: Some(b"x"), ..RawRecord::default() });
    task.start(io).unwrap();
    assert!(matches!(task.offer(io, 0, record), Ok(Offer::Pending(id)) if id.downcast_ref() == Some(&7)));
    assert_eq!(task.next_input(), None);
    io.resources = &schema;
    assert!(matches!(task.offer(io, 0, record), Ok(Offer::Ready(0))));
}
