//! The crate `schema_registry_converter`, driven by lines of JSON as `services/registry_clients_suite.py` describes.

use std::error::Error;

use schema_registry_converter::blocking::avro::{AvroDecoder, AvroEncoder};
use schema_registry_converter::blocking::json::{JsonDecoder, JsonEncoder};
use schema_registry_converter::blocking::proto_decoder::ProtoDecoder;
use schema_registry_converter::blocking::proto_encoder::ProtoEncoder;
use schema_registry_converter::blocking::schema_registry::SrSettings;
use schema_registry_converter::schema_registry_common::{
    SchemaType, SubjectNameStrategy, SuppliedReference, SuppliedSchema,
};
use serde_json::{Value, json};

type Outcome = Result<Value, Box<dyn Error>>;

fn main() -> Result<(), Box<dyn Error>> {
    let settings = SrSettings::new(std::env::args().nth(1).ok_or("the URL of the registry is missing")?);
    for line in std::io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let run = if request["operation"] == "write" { write } else { read };
        let result = run(settings.clone(), &request);
        println!("{}", result.unwrap_or_else(|error| json!({"error": error.to_string()})));
    }
    Ok(())
}

fn write(settings: SrSettings, request: &Value) -> Outcome {
    let (strategy, record) = (strategy(request), &request["record"]);
    let name = text(&request["name"]);
    let format = request["format"].as_str();
    if request["use_header"] != true {
        let value = match format {
            Some("AVRO") => AvroEncoder::new(settings).encode(fields(record)?, &strategy)?,
            Some("JSON") => JsonEncoder::new(settings).encode(record, &strategy)?,
            _ => ProtoEncoder::new(settings).encode_json(record, &name, &strategy)?,
        };
        return Ok(json!({"value": value, "header": null}));
    }
    let (value, header) = match format {
        Some("AVRO") => {
            AvroEncoder::new(settings).encode_with_header_id(fields(record)?, &strategy, false)?
        }
        Some("JSON") => JsonEncoder::new(settings).encode_with_header_id(record, &strategy, false)?,
        _ => ProtoEncoder::new(settings).encode_json_with_header_id(record, &name, &strategy, false)?,
    };
    Ok(json!({"value": value, "header": header.value}))
}

fn read(settings: SrSettings, request: &Value) -> Outcome {
    let value: Vec<u8> = serde_json::from_value(request["value"].clone())?;
    let header: Option<Vec<u8>> = serde_json::from_value(request["header"].clone())?;
    let (header, value) = (header.as_deref(), Some(&value[..]));
    let record = match request["format"].as_str() {
        Some("AVRO") => AvroDecoder::new(settings).decode_with_header_id(header, value)?.value.try_into()?,
        Some("JSON") => {
            JsonDecoder::new(settings).decode_with_header_id(header, value)?.ok_or("no value")?.value
        }
        _ => {
            let decoded = ProtoDecoder::new(settings).decode_with_context_and_header_id(header, value)?;
            serde_json::to_value(decoded.ok_or("no value")?.value)?
        }
    };
    Ok(json!({"record": record}))
}

/// Registers the schema and its reference on first use.
fn strategy(request: &Value) -> SubjectNameStrategy {
    let [name, subject, schema] = ["name", "subject", "schema"].map(|key| text(&request["reference"][key]));
    let schema_type = match request["format"].as_str() {
        Some("AVRO") => SchemaType::Avro,
        Some("JSON") => SchemaType::Json,
        _ => SchemaType::Protobuf,
    };
    let schema = SuppliedSchema::new(Some(text(&request["name"])), schema_type, text(&request["schema"]))
        .with_references(vec![SuppliedReference::new(name, subject, schema)]);
    SubjectNameStrategy::TopicNameStrategyWithSchema(text(&request["topic"]), false, schema)
}

fn fields(record: &Value) -> Result<Vec<(&str, apache_avro::types::Value)>, Box<dyn Error>> {
    use apache_avro::types::Value as Avro;
    let members = record.as_object().ok_or("the record is not an object")?;
    let field = |value: &Value| -> Result<Avro, Box<dyn Error>> {
        Ok(match Avro::try_from(value.clone())? {
            Avro::Map(members) => Avro::Record(members.into_iter().collect()),
            other => other,
        })
    };
    members.iter().map(|(name, value)| Ok((name.as_str(), field(value)?))).collect()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().into()
}
