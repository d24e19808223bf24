//! Verdicts on generated pairs, checked with the validator. `KLAMM_SCHEMA_PAIRS` sets their number.

use super::broken;
use super::generate::Generator;
use crate::Policy;
use crate::test_rng::{Rng, pair_count};

#[test]
fn a_compatible_reader_accepts_every_document_of_the_writer() {
    let count = pair_count(200);
    let (mut compatible, mut refused, mut refuted, mut documents) = (0, 0, 0, 0);
    for seed in 0.. {
        let mut generator = Generator(Rng::new(seed));
        let schemas = generator.pair();
        let [Ok(reader), Ok(writer)] = schemas.each_ref().map(|it| super::try_parse(&it.to_string())) else {
            continue;
        };
        if schemas[0] == schemas[1] {
            continue;
        }
        let [reads, writes] = schemas.each_ref().map(|it| jsonschema::validator_for(it).unwrap());
        let context = || format!("seed {seed}\nreader {}\nwriter {}", schemas[0], schemas[1]);
        assert_eq!(broken(&writer, &writer, Policy::Strict), "", "{}", context());
        for text in [writer.text(), writer.normalized()] {
            let again = super::try_parse(&text).unwrap();
            assert_eq!(
                (again.text(), again.meaning().normalized),
                (text, writer.meaning().normalized),
                "{}",
                context()
            );
        }
        let candidates =
            (0..60).map(|at| generator.document(&schemas[1], &schemas[usize::from(at % 4 > 0)], 6));
        let written: Vec<_> = candidates.filter(|it| writes.is_valid(it)).collect();
        let unreadable = written.iter().find(|it| !reads.is_valid(it));
        if broken(&reader, &writer, Policy::Strict).is_empty() {
            assert!(unreadable.is_none(), "{}\ndocument {}", context(), unreadable.unwrap());
            assert_eq!(broken(&reader, &writer, Policy::Lenient), "", "{}", context());
            (compatible, documents) = (compatible + 1, documents + written.len() as u64);
        } else {
            (refused, refuted) = (refused + 1, refuted + u64::from(unreadable.is_some()));
        }
        if compatible + refused == count {
            break;
        }
    }
    println!(
        "{compatible} compatible with {documents} documents; {refused} refused, {refuted} with a counterexample"
    );
    assert!(compatible > count / 4 && refused > count / 8);
    assert!(documents > 10 * compatible && refuted > refused / 3, "the documents test too little");
}
