//! Stores of keys that are damaged or made to do harm: whoever names one is told what is wrong, and nothing else happens.
//!
//! Reproducible: `KLAMM_FUZZ_SEED` and `KLAMM_FUZZ_ROUNDS` say which stores are tried; a failure names its round.

use std::path::Path;

use base64::Engine as _;
use klamm_core::Rng;
use klamm_core::config::{ConfigError, TlsSettings};
use tempfile::TempDir;

use crate::process::{run, stderr};

const ROUNDS: u64 = 5000;
const PASSWORD: &str = "changeit";

fn rounds() -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).ok().and_then(|n| n.parse::<u64>().ok());
    let first = number("KLAMM_FUZZ_SEED").unwrap_or(0);
    // A store takes ten times as long as what others try in a round.
    first..first + number("KLAMM_FUZZ_ROUNDS").unwrap_or(ROUNDS) / 10
}

/// A listener with this store for its own key, and for those whom it trusts.
fn check(store: &Path, password: Option<&str>) -> Result<(), ConfigError> {
    let store = store.to_str().expect("text");
    let settings = TlsSettings::read(|key| {
        let value = match key {
            "ssl.keystore.location" | "ssl.truststore.location" => store,
            "ssl.keystore.password" | "ssl.truststore.password" | "ssl.key.password" => password?,
            _ => return None,
        };
        Some((key.into(), value))
    });
    klamm_net::tls::check(&settings.expect("legal"))
}

/// A store of the type JKS with a key that nobody can use, and with these certificates. No password fits.
fn jks(certificates: &[Vec<u8>]) -> Vec<u8> {
    let number = |number: usize| u32::try_from(number).expect("small").to_be_bytes();
    let certificate = |der: &Vec<u8>| [&b"\0\x05X.509"[..], &number(der.len()), der].concat();
    let sealed = [&[0x30, 0x48, 0x30, 0x02, 0x05, 0x00, 0x04, 0x42][..], &[7; 66]].concat();
    let entry = |kind: usize| [&number(kind)[..], b"\0\x01a", &[0; 8]].concat();
    let mut store = [&[0xFE, 0xED, 0xFE, 0xED][..], &number(2), &number(1 + certificates.len())].concat();
    store.extend(
        [entry(1), number(sealed.len()).into(), sealed, number(1).into(), certificate(&certificates[0])]
            .concat(),
    );
    certificates.iter().for_each(|der| store.extend([entry(2), certificate(der)].concat()));
    store.extend([0; 20]);
    store
}

/// An element of DER.
fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = u8::try_from(content.len()).expect("short");
    [if length < 0x80 { vec![tag, length] } else { vec![tag, 0x81, length] }, content].concat()
}

/// A PEM store and one of the type PKCS12 that are sealed by a function with these numbers.
fn sealed(function: &[u8], numbers: &[u64]) -> [Vec<u8>; 2] {
    let sequence = |parts: &[&[u8]]| der(0x30, parts);
    let number = |number: &u64| {
        let bytes = [&[0][..], &number.to_be_bytes()].concat();
        der(0x02, &[&bytes[number.leading_zeros().div_ceil(8) as usize..]])
    };
    let numbers: Vec<u8> = numbers.iter().flat_map(number).collect();
    let function = sequence(&[&der(0x06, &[function]), &sequence(&[&der(0x04, &[b"salt"]), &numbers])]);
    let aes = sequence(&[&der(0x06, &[b"\x60\x86\x48\x01\x65\x03\x04\x01\x2A"]), &der(0x04, &[&[0; 16]])]);
    let pbes2 = der(0x06, &[b"\x2A\x86\x48\x86\xF7\x0D\x01\x05\x0D"]);
    let sealing = sequence(&[&pbes2, &sequence(&[&function, &aes])]);
    let key =
        base64::engine::general_purpose::STANDARD.encode(sequence(&[&sealing, &der(0x04, &[&[0; 32]])]));
    let pem = format!("-----BEGIN ENCRYPTED PRIVATE KEY-----\n{key}\n-----END ENCRYPTED PRIVATE KEY-----\n");
    let [data, encrypted] = [1, 6].map(|kind| der(0x06, &[b"\x2A\x86\x48\x86\xF7\x0D\x01\x07", &[kind]]));
    let content = sequence(&[&data, &sealing, &der(0x80, &[&[0; 32]])]);
    let safe = sequence(&[&encrypted, &der(0xA0, &[&sequence(&[&der(0x02, &[&[0]]), &content])])]);
    let safes = der(0xA0, &[&der(0x04, &[&sequence(&[&safe])])]);
    [pem.into(), sequence(&[&der(0x02, &[&[3]]), &sequence(&[&data, &safes])])]
}

/// Changes bytes, cuts something off, or repeats a part.
fn damage(bytes: &mut Vec<u8>, random: &mut Rng) {
    let mut below = |end: usize| usize::try_from(random.below(end.max(1) as u64)).expect("it was one");
    for _ in 0..=below(4) {
        let place = below(bytes.len());
        match below(6) {
            0 => bytes.truncate(place),
            1 => {
                let end = place + below(bytes.len() - place);
                bytes.extend_from_within(place..end);
            }
            2 => drop(bytes.drain(place..place + below(bytes.len() - place).min(9))),
            3 => bytes.iter_mut().skip(place).take(4).for_each(|byte| *byte = 0xFF),
            _ => bytes.iter_mut().skip(place).take(1).for_each(|byte| *byte = below(256) as u8),
        }
    }
}

/// Goal: who has sealed a store does not decide how long a node computes, and how much memory it takes. Method: numbers that are legal, and
/// larger than anything.
#[test]
fn stores_that_cost_too_much_are_refused() {
    let directory = TempDir::new().expect("a directory");
    let made = directory.path().join("made");
    assert!(run(&["storage", "certificates", "--directory", made.to_str().expect("text")]).status.success());
    let certificate = std::fs::read(made.join("ca.pem")).expect("it was made");
    let file = directory.path().join("store");
    let refused = |store: &[u8], reason: &str| {
        std::fs::write(&file, store).expect("a small file");
        let error = check(&file, Some(PASSWORD)).expect_err("nobody can wait for that");
        assert!(error.reason.contains(reason), "{error:?}");
    };
    let [pem, _] = sealed(b"\x2A\x86\x48\x86\xF7\x0D\x01\x05\x0C", &[u32::MAX.into()]);
    refused(&[pem, certificate.clone()].concat(), "too long");
    for cost in [0, 1 << 20, 1 << 62] {
        let [pem, pkcs12] = sealed(b"\x2B\x06\x01\x04\x01\xDA\x47\x04\x0B", &[cost, 8, 1]);
        refused(&[pem, certificate.clone()].concat(), "too much memory");
        refused(&pkcs12, "scrypt");
    }
}

/// Goal: nothing that lies where a store should be brings a node down. Method: stores of each type, damaged anywhere.
#[test]
fn no_store_brings_a_node_down() {
    let directory = TempDir::new().expect("a directory");
    let path = |name: &str| directory.path().join(name);
    let made = run(&["storage", "certificates", "--directory", path("made").to_str().expect("text")]);
    assert!(made.status.success(), "{}", stderr(&made));
    let read = |name: &str| std::fs::read(path("made").join(name)).expect("it was made");
    let pem = read("server.pem");
    let certificates =
        klamm_net::tls::certificates_in(std::str::from_utf8(&pem).expect("text")).expect("whole");
    let stores = [pem, read("server.p12"), read("truststore.p12"), jks(&certificates)];
    let file = path("store");
    for (store, is_whole) in stores.iter().zip([true, true, false, false]) {
        std::fs::write(&file, store).expect("a small file");
        assert_eq!(check(&file, Some(PASSWORD)).is_ok(), is_whole);
    }
    for round in rounds() {
        let mut random = Rng::new(round);
        let mut store = stores[usize::try_from(random.below(4)).expect("small")].clone();
        damage(&mut store, &mut random);
        std::fs::write(&file, &store).expect("a small file");
        let password = Some(PASSWORD).filter(|_| random.below(2) == 0);
        let checked = std::panic::catch_unwind(|| check(&file, password));
        let checked = checked.unwrap_or_else(|_| panic!("round {round}: {} bytes", store.len()));
        if let Err(error) = checked {
            assert!(!error.reason.is_empty() && !error.reason.contains(PASSWORD), "round {round}: {error:?}");
        }
    }
}
