//! Properties of generated schemas and records. `net/interop/registry/avro_pairs` compares the same cases with Java.

use serde_json::{Value as Json, json};

use super::generate::Generator;
use super::{broken, try_parse};
use crate::definition::Parsed;
use crate::test_rng::pair_count;
use crate::{Definition, Format, ModelOptions};

/// Writes the cases to the file `KLAMM_AVRO_CASES`, if that is set.
#[test]
fn generated_pairs_have_both_verdicts_and_their_records_round_trip() {
    let (mut cases, mut verdicts) = (String::new(), [0, 0]);
    let count = pair_count(100);
    for seed in 0.. {
        let mut generator = Generator::new(seed);
        let texts = generator.pair().map(|json| json.to_string());
        let [reader, writer] = texts.each_ref().map(|text| try_parse(text).ok());
        let printed = [&reader, &writer].map(|it| it.as_ref().map(Definition::text));
        let mut case = json!({"seed": seed, "schemas": texts, "printed": printed});
        if let (Some(reader), Some(writer)) = (reader, writer) {
            let is_compatible = broken(&reader, &writer).is_empty();
            verdicts[usize::from(is_compatible)] += 1;
            case["compatible"] = is_compatible.into();
            check_printing(&writer);
            case["record"] = check_record(&mut generator, &writer).into();
        }
        cases += &format!("{case}\n");
        if verdicts[0] + verdicts[1] == count {
            break;
        }
    }
    assert!(verdicts.iter().all(|&it| it > count / 5), "{verdicts:?}");
    if let Some(path) = std::env::var_os("KLAMM_AVRO_CASES") {
        std::fs::write(path, cases).unwrap();
    }
}

#[test]
fn apache_avro_reads_our_records_and_we_read_its_records() {
    let mut compared = 0;
    for seed in 0..100 {
        let mut generator = Generator::new(seed);
        let [schema, _] = generator.pair();
        let Ok(ours) = try_parse(&schema.to_string()) else { continue };
        // The crate reads an empty namespace as the enclosing one.
        if ours.text().contains(r#""namespace":"""#) {
            continue;
        }
        let Ok(theirs) = apache_avro::Schema::parse_str(&ours.text()) else { continue };
        let Some((json, payload)) = sample(&mut generator, &ours) else { continue };
        let reader = apache_avro::reader::datum::GenericDatumReader::builder(&theirs).build().unwrap();
        let value = reader.read_value(&mut &payload[..]).unwrap();
        let writer = apache_avro::writer::datum::GenericDatumWriter::builder(&theirs).build().unwrap();
        let mut text = Vec::new();
        ours.codec(&[]).unwrap().to_json(&writer.write_value_to_vec(value).unwrap(), &mut text).unwrap();
        assert_eq!(serde_json::from_slice::<Json>(&text).unwrap(), json, "seed {seed}");
        compared += 1;
    }
    assert!(compared > 20, "{compared}");
}

fn check_printing(definition: &Definition) {
    let text = definition.text();
    assert_eq!(try_parse(&text).unwrap().text(), text);
    let normalized = try_parse(&definition.normalized()).unwrap();
    assert_eq!(normalized.normalized(), definition.normalized());
    let problems = broken(&normalized, definition);
    assert!(problems.iter().all(|it| it.starts_with("AMBIGUOUS_FIELD_ALIAS")), "{text}: {problems:?}");
}

/// A record of a schema that is not `bytes`, whose payload is not Avro.
fn sample(generator: &mut Generator, definition: &Definition) -> Option<(Json, Vec<u8>)> {
    let Parsed::Avro(parsed) = definition.parsed() else { unreachable!() };
    let graph = &parsed.graph;
    let json = generator.value(graph, graph.root, 9).filter(|_| graph[graph.root].label() != "bytes")?;
    let mut payload = Vec::new();
    definition.codec(&[]).unwrap().write_json(&json.to_string(), &mut payload).unwrap();
    Some((json, payload))
}

fn check_record(generator: &mut Generator, definition: &Definition) -> Option<Json> {
    let (json, payload) = sample(generator, definition)?;
    let codec = definition.codec(&[]).unwrap();
    let mut text = Vec::new();
    codec.to_json(&payload, &mut text).unwrap();
    assert_eq!(serde_json::from_slice::<Json>(&text).unwrap(), json, "{}", definition.text());
    if let Some((_, truncated)) = payload.split_last() {
        assert!(codec.to_json(truncated, &mut Vec::new()).is_err());
        let mut damaged = payload.clone();
        damaged[generator.rng.below(payload.len())] = generator.rng.bits() as u8;
        let is_readable = codec.to_json(&damaged, &mut Vec::new()).is_ok();
        assert!(is_readable || codec.decode(&damaged).is_err());
    }
    if let Ok(schema) = codec.schema() {
        let value = codec.decode(&payload).unwrap();
        let mut again = Vec::new();
        codec.encode(&schema, &value, &mut again).unwrap();
        assert_eq!(codec.decode(&again).unwrap(), value, "{}", definition.text());
        // A union of an enum and a string has no equivalent, because both become strings.
        if let Ok(derived) = Definition::from_model(Format::Avro, &schema, &ModelOptions::default()) {
            derived.codec(&[]).unwrap().encode(&schema, &value, &mut Vec::new()).unwrap();
        }
    }
    let hex: String = payload.iter().map(|byte| format!("{byte:02x}")).collect();
    Some(json!({"json": String::from_utf8(text).unwrap(), "hex": hex}))
}
