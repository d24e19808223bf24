//! Confluent's console producers and consumers: Kafka's tools, with further properties.

use std::path::Path;

use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::kafka_tools::{KafkaConsoleConsumer, KafkaConsoleProducer};
use klamm_cli_common::schemas::{Encoder, Part, Registry as _, RegistryOptions};
use klamm_client::consumer::ConsumerRecord;
use klamm_schema::Format;
use klamm_schema_client::{Choice, SchemaText, Settings, SubjectNameStrategy};

use super::api::{Api, failure};
use super::client::{Blocking, encoder};
use super::files;
use crate::serve::invalid;

/// The properties of a reader or formatter. Those that remain are Kafka's.
struct Properties<'a>(&'a mut Vec<(String, String)>);

impl Properties<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.iter().rev().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    fn take(&mut self, key: &str) -> Option<String> {
        self.0.extract_if(.., |(name, _)| name == key).last().map(|(_, value)| value)
    }

    fn is_true(&self, key: &str) -> bool {
        self.get(key).is_some_and(is_true)
    }

    fn take_boolean(&mut self, key: &str) -> Option<bool> {
        self.take(key).as_deref().map(is_true)
    }

    fn connect(&mut self) -> Result<Blocking, Failure> {
        let mut client = RegistryOptions::default().properties()?;
        client.extend(self.0.extract_if(.., |(key, _)| Settings::is_key(key)));
        Ok(Blocking::new(Api::new(client)?, self.take_boolean("normalize.schemas").unwrap_or(false)))
    }
}

fn is_true(text: &str) -> bool {
    text.trim().eq_ignore_ascii_case("true")
}

pub(super) fn produce(tool: KafkaConsoleProducer, format: Format) -> Outcome {
    tool.run_encoded(|topic, properties| {
        let mut properties = Properties(properties);
        let registry = properties.connect()?;
        let registers =
            properties.take_boolean("auto.register.schemas").or(properties.take_boolean("auto.register"));
        let uses_latest = properties.take_boolean("use.latest.version").unwrap_or(false);
        let is_plain_key = match properties.take("key.serializer") {
            Some(class) if !class.ends_with("StringSerializer") => {
                return Err(invalid("key.serializer", "only StringSerializer is supported"));
            }
            class => class.is_some(),
        };
        let mut encoders = Vec::new();
        for part in [Part::Key, Part::Value] {
            let request =
                Request::read(&mut properties, part, format, registers.unwrap_or(!uses_latest), uses_latest)?;
            if part == Part::Value || properties.is_true("parse.key") && !is_plain_key {
                encoders.push((part, request.encoder(&registry, topic, format)?));
            }
        }
        Ok(encoders)
    })
}

/// The schema that the properties ask for.
struct Request {
    part: Part,
    choice: Option<Choice>,
    strategy: SubjectNameStrategy,
    message: Option<String>,
}

impl Request {
    fn read(
        properties: &mut Properties<'_>,
        part: Part,
        format: Format,
        registers: bool,
        uses_latest: bool,
    ) -> Result<Self, Failure> {
        let key = |suffix: &str| format!("{}.{suffix}", part.name());
        let file = properties
            .take(&key("schema.file"))
            .map(|file| files::read(Path::new(&file), None))
            .transpose()?;
        let text = properties.take(&key("schema")).map(Into::into).or(file.map(|file| file.text));
        let references = properties.take(&key("refs")).map(|json| serde_json::from_str(&json));
        let references = references.transpose().map_err(|error| invalid(&key("refs"), error))?;
        let id = properties.take(&key("schema.id")).map(|id| id.trim().parse());
        let choice = match (id.transpose().map_err(|error| invalid(&key("schema.id"), error))?, text) {
            (Some(id), _) => Some(Choice::Id(id)),
            _ if uses_latest && !registers => Some(Choice::Latest),
            (None, Some(text)) => {
                let mut schema = SchemaText::new(format, text);
                schema.references = references.unwrap_or_default();
                Some(if registers { Choice::Register(schema) } else { Choice::LookUp(schema) })
            }
            (None, None) => None,
        };
        let strategy = properties.take(&key("subject.name.strategy")).map(|name| {
            SubjectNameStrategy::from_name(&name)
                .ok_or_else(|| invalid(&key("subject.name.strategy"), "unknown strategy"))
        });
        let message = properties.take(&key("schema.full.name"));
        Ok(Self { part, choice, strategy: strategy.transpose()?.unwrap_or_default(), message })
    }

    fn encoder(self, registry: &Blocking, topic: &str, format: Format) -> Result<Encoder, Failure> {
        let name = self.part.name();
        let what = format!("cannot use the schema of the {name}s");
        let choice = self.choice.ok_or_else(|| {
            Failure::new(Exit::Usage, &what, "none is given")
                .next(format!("set {name}.schema, {name}.schema.file or {name}.schema.id with --property"))
        })?;
        let record = match &choice {
            Choice::Register(schema) | Choice::LookUp(schema) if self.message.is_none() => {
                let definition = registry.wait(|registry, cx| registry.definition(cx, "", schema));
                definition.map_err(|error| failure(&what, error))?.name()
            }
            Choice::Id(_) => Some(String::new()),
            _ => self.message.clone(),
        };
        let subject = self.strategy.subject(topic, self.part == Part::Key, record.as_deref());
        let subject = subject.ok_or_else(|| {
            Failure::new(Exit::Usage, &what, "the subject name strategy needs a named schema")
        })?;
        let writer =
            registry.wait(|registry, cx| registry.writer(cx, &subject, &choice, self.message.as_deref()));
        let writer = writer.map_err(|error| failure(&what, error))?;
        match writer.definition.format() {
            found if found == format => Ok(encoder(writer)),
            found => Err(Failure::new(
                Exit::Usage,
                what,
                format!("it has the type {found}, and this tool writes {format}"),
            )),
        }
    }
}

pub(super) fn consume(tool: KafkaConsoleConsumer) -> Outcome {
    tool.run_decoded(|properties| {
        let mut properties = Properties(properties);
        let registry = properties.connect()?;
        let separator = properties.take("schema.id.separator").unwrap_or_else(|| "\t".into());
        let prints_ids = properties.take_boolean("print.schema.ids").unwrap_or(false);
        let has_plain_key = !properties.is_true("print.key") || properties.get("key.deserializer").is_some();
        let parts = if has_plain_key { &[Part::Value][..] } else { &[Part::Key, Part::Value] };
        Ok(Some(Box::new(move |record: &ConsumerRecord| {
            let mut converted = record.clone();
            for (part, decoded) in
                parts.iter().filter_map(|part| Some((*part, registry.decode(record, *part)?)))
            {
                if let (Err(why), true) = (&decoded.json, decoded.is_retriable) {
                    return Err(why.clone());
                }
                let mut text = decoded.shown(part.of(record)).to_vec();
                if prints_ids {
                    text.extend(format!("{separator}{}", decoded.id_text()).bytes());
                }
                part.set(&mut converted, text.into());
            }
            Ok(converted)
        })))
    })
}
