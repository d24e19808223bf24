//! The reader of properties files against Java's own. Skipped where there is no `java` of release 17 or later.
//!
//! `KLAMM_PROPERTIES=/etc:/opt/kafka/config cargo test -p klamm --test integration properties` adds every `*.properties` below these directories.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use klamm_cli::text::decode;
use klamm_core::properties::parse;

/// What files are made of: each piece means something to a reader, or nearly does.
const PIECES: [&[u8]; 44] = [
    b"a",
    b"bc",
    b"log.dirs",
    b"listeners",
    b"=",
    b"=",
    b":",
    b" ",
    b" ",
    b"\t",
    b"\x0c",
    b"\n",
    b"\n",
    b"\n",
    b"\r",
    b"\r\n",
    b"\r\n",
    b"\\",
    b"\\",
    b"\\\\",
    b"\\\n",
    b"\\\r\n",
    b"\\\r",
    b"\\n",
    b"\\t",
    b"\\u0041",
    b"\\u00fc",
    b"\\uD83D",
    b"\\uDE00",
    b"\\u20",
    b"\\u",
    b"#",
    b"!",
    b"\n#",
    b"\n !",
    b"\\=",
    b"\\:",
    b"\\ ",
    b"PLAINTEXT://:9092",
    b"/data",
    b"\xc3\xbc",
    b"\xe2\x82\xac",
    b"\xf0\x9f\x98\x80",
    b"\xfc",
];

/// Files as people have them.
const FILES: [&[u8]; 12] = [
    b"process.roles=broker,controller\nnode.id=1\n\n# where\nlog.dirs=/tmp/kraft-combined-logs\n",
    b"log.dirs /data\r\nnode.id\t2\r\n",
    b"listeners = PLAINTEXT://:9092,\\\r\n    CONTROLLER://:9093\r\n",
    b"log.dirs=C:\\\\kafka\\\\logs\n",
    b"log.dirs=C:\\kafka\\logs",
    b"log.dirs=C:\\users\\kafka",
    b"# Gr\xfc\xdfe\nnode.id=3",
    "# Grüße\nbroker.rack=Zürich".as_bytes(),
    b"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  username=\"a\" \\\n  password=\"b=c:d\";\n",
    b"a=1\ra=2\ra=3",
    b"   \n\t\n=x\n:y\nkey\n",
    b"group.id = my\\ group \nkey\\ with\\ blanks=1",
];

/// Reproducible, and no better than it has to be.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }
}

fn random_file(numbers: &mut Numbers) -> Vec<u8> {
    // Half of them are in one encoding throughout.
    let pieces = if numbers.below(2) == 0 { PIECES.len() } else { PIECES.len() - 1 };
    (0..numbers.below(40)).flat_map(|_| PIECES[numbers.below(pieces)].iter().copied()).collect()
}

/// Every properties file below the directories that a variable names.
fn real_files() -> Vec<Vec<u8>> {
    let named = std::env::var_os("KLAMM_PROPERTIES").unwrap_or_default();
    let mut left: Vec<PathBuf> = std::env::split_paths(&named).filter(|path| path.is_dir()).collect();
    let mut files = Vec::new();
    while let Some(directory) = left.pop() {
        // What may not be read is left out.
        for path in fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()) {
            if path.is_dir() && !path.is_symlink() {
                left.push(path);
            } else if path.extension().is_some_and(|extension| extension == "properties") {
                let file = fs::read(path).unwrap_or_default();
                // For Java a byte order mark belongs to the first key. Here it is stepped over.
                files.push(file.strip_prefix(b"\xef\xbb\xbf").map_or_else(|| file.clone(), <[u8]>::to_vec));
            }
        }
    }
    files
}

/// As the Java program beside this file writes it.
fn line(file: &[u8]) -> String {
    let Ok(entries) = parse(&decode(file)) else { return "malformed".to_owned() };
    let hex = |text: &str| text.bytes().map(|byte| format!("{byte:02x}")).collect::<String>();
    let sorted: BTreeMap<String, String> =
        entries.iter().map(|entry| (hex(&entry.key), hex(&entry.value))).collect();
    sorted.iter().map(|(key, value)| format!("{key}={value} ")).collect()
}

fn has_java_17() -> bool {
    let Ok(output) = Command::new("java").arg("--version").output() else { return false };
    let text = String::from_utf8_lossy(&output.stdout);
    let release = text.split_whitespace().nth(1).and_then(|version| version.split('.').next()?.parse().ok());
    release.is_some_and(|release: u32| release >= 17)
}

/// Goal: a file means here what it means to Kafka. Method: files as people have them and a thousand random ones. Keys without a
/// name are left out: Java makes one of a backslash alone at the end.
#[test]
fn files_are_read_as_java_reads_them() {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/properties/Load.java");
    let mut numbers = Numbers(17);
    let random = std::iter::repeat_with(|| random_file(&mut numbers)).take(1000);
    let (known, real) = (FILES.iter().map(|file| file.to_vec()), real_files());
    eprintln!("{} files of this machine", real.len());
    let files: Vec<Vec<u8>> = known.chain(random).chain(real).collect();
    if !has_java_17() {
        eprintln!("skipped: there is no java of release 17 or later");
        return;
    }
    let mut java = Command::new("java");
    let started = java.arg(source).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut java = started.expect("it has just told its version");
    let mut input = java.stdin.take().expect("a pipe");
    let mut sent = Vec::new();
    for file in &files {
        sent.extend_from_slice(&i32::try_from(file.len()).expect("small").to_be_bytes());
        sent.extend_from_slice(file);
    }
    sent.extend_from_slice(&(-1i32).to_be_bytes());
    input.write_all(&sent).expect("it reads");
    drop(input);
    let output = java.wait_with_output().expect("it ends");
    assert!(output.status.success());
    let theirs = String::from_utf8(output.stdout).expect("hexadecimal");
    assert_eq!(theirs.lines().count(), files.len());
    let named = |line: &str| line.split(' ').filter(|pair| !pair.starts_with('=')).collect::<String>();
    for (file, theirs) in files.iter().zip(theirs.lines()) {
        assert_eq!(named(&line(file)), named(theirs), "{:?}", String::from_utf8_lossy(file));
    }
}
