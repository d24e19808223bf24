use klamm_connect_api::{ConnectorClass as _, Error, Input, Reply, SinkProgress, SinkTask, Task, Value};
use klamm_service::CallError;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::source::{CHUNK_BYTES, LINE_BYTES_MAX};
use super::{Sink, Source};
use crate::calls::{Chunk, FileCall};
use crate::testing::{Bench, consumed, context};

/// The lines with their offsets, from a stored offset to the end, if each read gives at most `step` bytes.
fn read(file: &[u8], from: u64, step: usize) -> Result<Vec<(String, u64)>, Error> {
    let (mut bench, mut context) =
        (Bench::new(), context(&[("file", "f"), ("topic", "t"), ("batch.size", "2")]));
    context.offsets.set(vec![("filename".into(), "f".into())], Some(vec![("position".into(), from.into())]));
    let Task::Source(mut task) = Source.task(&mut bench.cx(), context)? else { panic!() };
    let mut records = Vec::new();
    while task.next_deadline().is_none() {
        let before = records.len();
        task.poll(&mut bench.cx(), &mut records)?;
        assert!(records.len() <= before + 2);
        for (id, call) in bench.calls() {
            let FileCall::Read { position, .. } = call else { panic!() };
            let rest = &file[position as usize..];
            let chunk =
                Chunk { bytes: rest[..step.min(rest.len())].to_vec().into(), file_size: file.len() as u64 };
            task.handle(&mut bench.cx(), Input::Reply(id, Ok(Reply::new(Some(chunk)))))?;
        }
    }
    let lines = records
        .iter()
        .map(|it| (it.record.value.value.as_str().unwrap().into(), it.offset[0].1.as_u64().unwrap()));
    Ok(lines.collect())
}

#[test]
fn lines_end_as_in_java_and_offsets_count_bytes() {
    let lines = read("\u{feff}é\r\n\nb\rc\nunfinished".as_bytes(), 0, 100).unwrap();
    assert_eq!(lines, [("é".into(), 7), (String::new(), 8), ("b".into(), 10), ("c".into(), 12)]);
}

#[test]
fn an_endless_line_fails_the_task() {
    let error = read(&vec![b'x'; LINE_BYTES_MAX + 1], 0, CHUNK_BYTES).unwrap_err();
    assert!(error.message.contains("byte 0 of f is longer"), "{error}");
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn neither_chunks_nor_restarts_change_the_lines(text in "[aé\r\n]{0,30}", step in 1..5_usize) {
        let all = read(text.as_bytes(), 0, 100).unwrap();
        prop_assert_eq!(&read(text.as_bytes(), 0, step).unwrap(), &all);
        for (at, (_, offset)) in all.iter().enumerate() {
            prop_assert_eq!(&read(text.as_bytes(), *offset, step).unwrap()[..], &all[at + 1..]);
        }
    }
}

#[test]
fn the_sink_reports_only_offsets_that_are_synced_and_still_assigned() {
    let mut bench = Bench::new();
    let Task::Sink(mut task) = Sink.task(&mut bench.cx(), context(&[("file", "f")])).unwrap() else {
        panic!()
    };
    let durable = |task: &mut Box<dyn SinkTask>| {
        let mut progress = SinkProgress::default();
        task.progress(&mut progress);
        progress.durable.into_iter().map(|((_, partition), offset)| (partition, offset)).collect::<Vec<_>>()
    };
    task.handle(&mut bench.cx(), Input::Start).unwrap();
    let list = Value::Array(vec![Value::Int8(1), "x".into()]);
    task.put(
        &mut bench.cx(),
        vec![consumed(0, 4, "a".into()), consumed(1, 9, Value::Null), consumed(0, 5, list)],
    )
    .unwrap();
    let [(create, _)] = bench.calls::<FileCall>()[..] else { panic!() };
    task.handle(&mut bench.cx(), Input::Reply(create, Ok(Reply::new(())))).unwrap();
    let [(append, FileCall::Append(_, bytes))] = &bench.calls()[..] else { panic!() };
    assert_eq!((&bytes[..], durable(&mut task)), (&b"a\nnull\n[1, x]\n"[..], vec![]));

    task.revoked(&mut bench.cx(), &[("t".into(), 1)]).unwrap();
    task.put(&mut bench.cx(), vec![consumed(0, 6, "b".into())]).unwrap();
    task.handle(&mut bench.cx(), Input::Reply(*append, Ok(Reply::new(())))).unwrap();
    assert_eq!(durable(&mut task), [(0, 6)]);
    let [(failing, _)] = bench.calls::<FileCall>()[..] else { panic!() };
    let error =
        task.handle(&mut bench.cx(), Input::Reply(failing, Err(CallError::Unknown("disk full".into()))));
    assert_eq!((error.unwrap_err().message, durable(&mut task)), ("disk full".into(), vec![]));
}
