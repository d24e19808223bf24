//! The classes of converters.

use klamm_connect_api::{ConfigDef, Kind};
use klamm_schema::Format;

use crate::converter::{Binary, Converter, Json, Text, registry_options};
use crate::plugin::{Class, ConverterClass};

/// For keys and values.
pub(crate) const CLASSES: &[ConverterClass] = &[
    BOOLEAN,
    BYTE_ARRAY,
    DOUBLE,
    FLOAT,
    INTEGER,
    LONG,
    SHORT,
    JSON,
    STRING,
    AVRO,
    JSON_SCHEMA,
    PROTOBUF,
    APICURIO,
];

/// For headers.
pub(crate) const HEADER_CLASSES: &[ConverterClass] =
    &[BOOLEAN, BYTE_ARRAY, DOUBLE, FLOAT, INTEGER, LONG, SHORT, JSON, SIMPLE_HEADER, STRING];

const BOOLEAN: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.BooleanConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Boolean))),
};
const BYTE_ARRAY: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.ByteArrayConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Bytes))),
};
const DOUBLE: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.DoubleConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Float64))),
};
const FLOAT: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.FloatConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Float32))),
};
const INTEGER: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.IntegerConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Int32))),
};
const LONG: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.LongConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Int64))),
};
const SHORT: ConverterClass = Class {
    name: "org.apache.kafka.connect.converters.ShortConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::Binary(Binary::new(Kind::Int16))),
};
const JSON: ConverterClass = Class {
    name: "org.apache.kafka.connect.json.JsonConverter",
    definition: Json::definition,
    create: |settings, _| Ok(Converter::Json(Box::new(Json::new(settings)?))),
};
const SIMPLE_HEADER: ConverterClass = Class {
    name: "org.apache.kafka.connect.storage.SimpleHeaderConverter",
    definition: ConfigDef::default,
    create: |_, _| Ok(Converter::SimpleHeader),
};
const STRING: ConverterClass = Class {
    name: "org.apache.kafka.connect.storage.StringConverter",
    definition: Text::definition,
    create: |settings, _| Text::new(settings).map(Converter::Text),
};
const AVRO: ConverterClass = Class {
    name: "io.confluent.connect.avro.AvroConverter",
    definition: || registry_options::definition(Format::Avro),
    create: |settings, origin| registry_options::create(Format::Avro, settings, origin),
};
const JSON_SCHEMA: ConverterClass = Class {
    name: "io.confluent.connect.json.JsonSchemaConverter",
    definition: || registry_options::definition(Format::Json),
    create: |settings, origin| registry_options::create(Format::Json, settings, origin),
};
const PROTOBUF: ConverterClass = Class {
    name: "io.confluent.connect.protobuf.ProtobufConverter",
    definition: || registry_options::definition(Format::Protobuf),
    create: |settings, origin| registry_options::create(Format::Protobuf, settings, origin),
};

const APICURIO: ConverterClass = Class {
    name: "io.apicurio.registry.utils.converter.AvroConverter",
    definition: super::apicurio::definition,
    create: super::apicurio::create,
};
