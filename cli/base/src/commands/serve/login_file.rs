//! The file in which a Kafka server finds its users if its properties name none: a JAAS configuration, which `KAFKA_OPTS` names.

use std::path::Path;

use klamm_core::properties::Property;

use crate::exit::{Exit, Failure};
use crate::text;

/// How Java is told where the file is.
const OPTION: &str = "-Djava.security.auth.login.config=";
/// The section of a server; `NAME.KafkaServer` is for the listener NAME alone.
const SECTION: &str = "KafkaServer";

/// What the file says, as keys that say the same; nothing if no file is named.
///
/// # Errors
/// The file cannot be read, or is none.
///
/// Kafka: `JaasContext.loadServerContext`.
pub(super) fn entries(options: Option<&str>) -> Result<Vec<Property>, Failure> {
    let named = options.unwrap_or_default().split_whitespace().find_map(|option| option.strip_prefix(OPTION));
    let Some(file) = named.map(|file| Path::new(file.trim_start_matches('='))) else { return Ok(Vec::new()) };
    let sections = sections(&text::read(file)?).ok_or_else(|| {
        let why = "it does not read `KafkaServer { MODULE required NAME=\"VALUE\"; };`";
        Failure::new(Exit::Usage, format!("cannot use {}, which KAFKA_OPTS names", file.display()), why)
    })?;
    let mut entries = Vec::new();
    for (name, modules) in sections {
        let beginning = match name.strip_suffix(SECTION) {
            Some("") => String::new(),
            Some(listener) => format!("listener.name.{}", listener.to_lowercase()),
            None => continue,
        };
        for module in modules {
            let class = module.split_whitespace().next().unwrap_or_default();
            let mechanisms: &[&str] = match class.rsplit('.').next() {
                Some("PlainLoginModule") => &["plain"],
                Some("ScramLoginModule") => &["scram-sha-256", "scram-sha-512"],
                _ => continue,
            };
            entries.extend(mechanisms.iter().map(|mechanism| Property {
                key: format!("{beginning}{mechanism}.sasl.jaas.config"),
                value: module.clone(),
                line: 0,
            }));
        }
    }
    Ok(entries)
}

/// Sections by name, with the texts of their modules; `None` if it reads otherwise.
fn sections(text: &str) -> Option<Vec<(String, Vec<String>)>> {
    let mut sections = Vec::new();
    let (mut open, mut word): (Option<(String, Vec<String>)>, String) = (None, String::new());
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '/' if letters.peek() == Some(&'/') => while letters.next_if(|next| *next != '\n').is_some() {},
            '/' if letters.next_if_eq(&'*').is_some() => {
                let mut last = ' ';
                loop {
                    let next = letters.next()?;
                    if (last, next) == ('*', '/') {
                        break;
                    }
                    last = next;
                }
            }
            '"' | '\'' => {
                word.push(letter);
                loop {
                    let next = letters.next()?;
                    word.push(next);
                    match next {
                        '\\' => word.push(letters.next()?),
                        end if end == letter => break,
                        _ => {}
                    }
                }
            }
            '{' if open.is_none() => {
                open = Some((std::mem::take(&mut word).trim().to_owned(), Vec::new()));
            }
            '}' if word.trim().is_empty() => sections.push(open.take()?),
            ';' => {
                let module = std::mem::take(&mut word);
                match &mut open {
                    Some((_, modules)) => modules.push(format!("{};", module.trim())),
                    // Behind a section.
                    None if module.trim().is_empty() => {}
                    None => return None,
                }
            }
            _ => word.push(letter),
        }
    }
    (open.is_none() && word.trim().is_empty()).then_some(sections)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: the file beside Kafka's compose files names the same users here. Source: `docker/examples/fixtures/sasl` of Kafka 4.3.
    #[test]
    fn sections_stand_for_keys() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("broker_jaas.conf");
        let text = "// mine\nKafkaServer {\n  org.apache.kafka.common.security.plain.PlainLoginModule required\n  \
                    username=\"admin\"\n  password=\"a;}\\\"{b\"\n  user_admin=\"x\";\n  a.ScramLoginModule required;\n};\n\
                    /* and */ internal.KafkaServer { a.PlainLoginModule required user_b=c; };\nClient { x.Y required; };\n";
        std::fs::write(&file, text).expect("a file");
        let options = format!("-Xmx1G -Djava.security.auth.login.config={} -Dx=y", file.display());
        let read = entries(Some(&options)).expect("a file");
        let keys: Vec<&str> = read.iter().map(|entry| &*entry.key).collect();
        let expected = [
            "plain.sasl.jaas.config",
            "scram-sha-256.sasl.jaas.config",
            "scram-sha-512.sasl.jaas.config",
            "listener.name.internal.plain.sasl.jaas.config",
        ];
        assert_eq!(keys, expected);
        assert!(
            read[0].value.ends_with("password=\"a;}\\\"{b\"\n  user_admin=\"x\";"),
            "{:?}",
            read[0].value
        );
        assert_eq!(entries(Some("-Xmx1G")), Ok(Vec::new()));
        assert_eq!(sections("KafkaServer { a required;"), None);
        assert_eq!(sections("a required;"), None);
        let missing = entries(Some("-Djava.security.auth.login.config=/no/such/file"));
        assert!(missing.expect_err("no file").to_string().contains("/no/such/file"));
    }
}
