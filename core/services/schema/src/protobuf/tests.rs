use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost_reflect::DynamicMessage;

use super::Parsed;
use crate::{
    Definition, Field, Format, Kind, ModelOptions, Policy, Reference, Schema, SchemaError, SchemaErrorKind,
    Value,
};

const PROTO3: &str = r#"syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";

option java_package = "é\"\n";

message Order {
  reserved 20, 30 to max;
  reserved "old";

  sint64 order_id = 1;
  optional string note = 2 [json_name = "remark"];
  map<string, Line> lines = 3;
  repeated int32 sizes = 4 [
    packed = false,
    deprecated = true
  ];
  google.protobuf.Timestamp at = 5;
  google.protobuf.Int32Value tip = 6;
  State state = 9;

  oneof payment {
    string card = 7;
    bytes token = 8;
  }

  message Line {
    uint32 count = 1;
  }
  message Empty {}
}
enum State {
  NEW = 0;
  PAID = 1;
}

service Shop {
  rpc Watch (Order) returns (stream Order);
}
"#;

const PROTO2: &str = r#"
package a.b; import "google/protobuf/descriptor.proto";
message Rule { optional string text = 1; map<string, int32> limits = 2; repeated Rule more = 3; optional float f = 4; }
extend google.protobuf.FieldOptions { optional Rule rule = 5000; repeated sint32 marks = 5001; }
message M {
  option (undeclared) = { x: [1, -2] y < z: 'é' "x" > };
  required bytes b = 2 [default = "\x00\xff'", (rule).text = "t", (rule).f = 0.1, (marks) = -1, (a.b.marks) = 2];
  optional double d = 1 [default = 1e30, (rule) = { limits { key: "z" value: 1 } limits { key: "a" } more {} }];
  optional float n = 3 [default = -inf];
  repeated group G = 4 { optional E e = 1 [default = B]; }
  oneof o { group H = 5 {} }
  enum E { option allow_alias = true; B = 2; A = -1; C = 2 [deprecated = true]; reserved 5 to max; }
  extensions 100 to max;
  extend M { optional int32 x = 100; }
}
service S { option deprecated = true; rpc R (stream M) returns (M) { option deprecated = true; } }"#;

fn parse(text: &str, references: &[Reference]) -> Result<Definition, SchemaError> {
    Definition::parse(Format::Protobuf, text, references.to_vec())
}

fn proto3(body: &str) -> Definition {
    parse(&format!("syntax = \"proto3\"; {body}"), &[]).unwrap()
}

fn to_json(definition: &Definition, payload: &[u8]) -> String {
    let mut out = Vec::new();
    definition.codec(&[]).unwrap().to_json(payload, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

fn from_json(definition: &Definition, json: &str) -> Vec<u8> {
    let mut out = Vec::new();
    definition.codec(&[]).unwrap().write_json(json, &mut out).unwrap();
    out
}

/// Printing and normalising are fixed points, and every form of the schema normalises alike.
pub(super) fn assert_stable(text: &str, references: &[Reference]) {
    let again = |text: &str| parse(text, references).unwrap_or_else(|error| panic!("{error} in\n{text}"));
    let first = again(text);
    let (printed, normalized) = (first.text(), first.normalized());
    let (second, compiled) = (again(&printed), again(&first.serialized().unwrap()));
    assert_eq!(second.text(), printed);
    assert_eq!(second.normalized(), normalized);
    assert_eq!(again(&normalized).normalized(), normalized);
    assert_eq!(compiled.normalized(), normalized);
    assert!(first.incompatibilities(&compiled, Policy::Strict).is_empty());
}

#[test]
fn printing_keeps_every_declaration() {
    let order = parse(PROTO3, &[]).unwrap();
    assert_eq!(order.text(), PROTO3);
    assert_eq!(parse(&format!("\u{feff}{}", PROTO3.replace('\n', "\r\n")), &[]).unwrap().text(), PROTO3);
    assert_stable(PROTO3, &[]);
    let declared: Vec<_> = PROTO2.lines().filter(|line| !line.contains("undeclared")).collect();
    assert_stable(&declared.join("\n"), &[]);
    let first = parse(PROTO2, &[]).unwrap();
    let second = parse(&first.text(), &[]).unwrap();
    assert_eq!((second.text(), second.serialized()), (first.text(), first.serialized()));
    for part in ["z: \"éx\"", "(a.b.marks) = -1", "f: 0.1", "default = \"\\000\\377'\"", "extend .a.b.M {"] {
        assert!(first.normalized().contains(part), "{part} is not in {}", first.normalized());
    }
}

#[test]
fn order_and_spelling_do_not_survive_normalisation() {
    let a = proto3("package p; message M { int32 a = 1; M b = 2; map<bool, M> c_d = 3; }");
    let b = proto3(
        "package p; message M { .p.M b = 2 [json_name = 'b']; repeated M.CDEntry c_d = 3; int32 a = 1;
         message CDEntry { option map_entry = true; bool key = 1; p.M value = 2; } }",
    );
    assert_ne!(a.text(), b.text());
    assert_eq!(a.normalized(), b.normalized());
}

#[test]
fn errors_have_a_line_and_a_reason() {
    for (body, line, reason) in [
        ("message M {\n int32 a = ;\n}", 3, "expected an integer"),
        ("message M {\n\n Other a = 1;\n}", 4, "Other"),
        ("message M {\n int32 a = 1;\n int32 b = 1;\n}", 4, "number '1'"),
        ("import \"etc/passwd\";", 2, "not among the schema's references"),
        ("message M {\n reserved \"a\";\n int32 a = 1; }", 4, "reserved"),
        ("message M { option map_entry = true; }", 2, "map entry"),
        ("option java_pakage = 'x';", 2, "java_pakage"),
        ("message M {", 2, "end of file"),
    ] {
        let parsed = parse(&format!("syntax = \"proto3\";\n{body}"), &[]);
        let error = parsed.and_then(|it| it.validate(crate::Validation::Strict)).unwrap_err();
        assert!(error.line == Some(line) && error.message.contains(reason), "{body}: {error}");
    }
    assert!(parse("nonsense", &[]).unwrap_err().message.contains("neither"));
}

#[test]
fn input_above_a_limit_is_rejected() {
    for text in [
        "message M {".repeat(50_000),
        format!("option (a) = {{ {} }};", "a <".repeat(50_000)),
        format!("option (a){} = 1;", ".b".repeat(1_000)),
        format!("package {};", "a".repeat(1_000)),
        format!("message M {{ extensions {}1 [a = 1]; }}", "1, ".repeat(1_000)),
    ] {
        assert_eq!(parse(&text, &[]).unwrap_err().kind, SchemaErrorKind::TooLarge);
    }
    proto3(&format!("// {0}\n/* {0} */ option java_package = '{0}';", "{".repeat(200)));
}

#[test]
fn a_damaged_descriptor_is_rejected_or_has_a_valid_text() {
    let small =
        "message M { map<string, E> m = 1; oneof o { M x = 2; } optional group G = 3 {} enum E { A = 0; } }";
    let bytes = STANDARD.decode(parse(small, &[]).unwrap().serialized().unwrap()).unwrap();
    for (at, flip) in (0..bytes.len()).flat_map(|at| [(at, 1), (at, 8)]) {
        let mut damaged = bytes.clone();
        damaged[at] ^= flip;
        if let Ok(definition) = parse(&STANDARD.encode(damaged), &[]) {
            assert_eq!(parse(&definition.text(), &[]).unwrap().text(), definition.text());
        }
    }
}

#[test]
fn imports_are_references_or_known_files() {
    let reference = |name: &str, text: &str, references: &[Reference]| Reference {
        name: name.into(),
        definition: parse(&format!("syntax = 'proto3'; {text}"), references).unwrap(),
    };
    let chain = |kind: &str| {
        let a = reference("a.proto", &format!("message A {{ {kind} n = 1; }}"), &[]);
        let b = reference("b.proto", "import public 'a.proto';", &[a]);
        [reference("c.proto", "import public 'b.proto';", &[b])]
    };
    let text = "syntax = 'proto3'; import 'c.proto'; message M { A a = 1; }";
    assert_stable(text, &chain("int32"));
    let (old, new) = (parse(text, &chain("int32")).unwrap(), parse(text, &chain("string")).unwrap());
    assert_eq!(new.incompatibilities(&old, Policy::Strict)[0].path, "A.n");

    let types = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text \
        money month phone_number postal_address quaternion timeofday";
    let types: String = types.split(' ').map(|name| format!("import 'google/type/{name}.proto';")).collect();
    proto3(&format!(
        "{types} import 'confluent/types/decimal.proto'; message M {{ confluent.type.Decimal d = 1; }}"
    ));
    let tagged =
        "package io.confluent.x; message M { optional int32 a = 1 [(confluent.field_meta).tags = 'PII']; }";
    assert_stable(tagged, &[]);
    proto3(
        "package io.confluent.x; import 'confluent/type/decimal.proto'; message M { confluent.type.Decimal d = 1; }",
    );
}

#[test]
fn each_rule_names_its_field() {
    for (old, new, expected) in [
        ("int32 a = 1; string b = 2;", "uint64 c = 1; repeated bytes b = 2; bool d = 3;", ""),
        ("map<int32, M> a = 1;", "map<int64, M> b = 1;", ""),
        ("int32 a = 1;", "oneof o { int32 a = 1; int32 b = 2; }", ""),
        ("oneof o { int32 a = 1; int32 b = 2; }", "", ""),
        ("int32 a = 1;", "repeated int32 a = 1;", ""),
        ("int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED M.a"),
        ("bytes a = 1;", "M a = 1;", "FIELD_KIND_CHANGED M.a"),
        ("M a = 1;", "N a = 1; message N {}", "FIELD_NAMED_TYPE_CHANGED M.a"),
        ("message N {}", "", "MESSAGE_REMOVED M.N"),
        ("repeated int32 a = 1;", "int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED M.a"),
        ("optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED M.a"),
        ("oneof o { M a = 1; M b = 2; }", "oneof o { M a = 1; }", "ONEOF_FIELD_REMOVED M.b"),
        ("M a = 1; M b = 2;", "oneof o { M a = 1; M b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.o"),
        (
            "oneof o { M a = 1; } M b = 2;",
            "oneof o { M a = 1; M b = 2; }",
            "FIELD_MOVED_TO_EXISTING_ONEOF M.o",
        ),
    ] {
        let (writer, reader) =
            (proto3(&format!("message M {{ {old} }}")), proto3(&format!("message M {{ {new} }}")));
        let found = reader.incompatibilities(&writer, Policy::Strict);
        let found: String = found.iter().map(|it| format!("{} {}", it.rule, it.path)).collect();
        assert_eq!(found, expected, "{old} to {new}");
    }
}

#[test]
fn a_long_recursive_chain_is_compared_without_recursion() {
    let chain = |count: usize, last: &str| {
        let link = |at| format!("message M{at} {{ M{0} a = 1 [deprecated = true]; M{0} b = 2; }}\n", at + 1);
        proto3(&format!("{} message M{count} {{ {last} a = 1; }}", (0..count).map(link).collect::<String>()))
    };
    let (old, new) = (chain(500, "M0"), chain(500, "int32"));
    assert_eq!(new.incompatibilities(&old, Policy::Strict).len(), 1);
    assert_eq!(new.codec(&[]).unwrap().schema().unwrap_err().kind, SchemaErrorKind::Unsupported);
    assert!(chain(1, "M0").codec(&[]).unwrap().schema().unwrap_err().message.contains("recursive"));
}

#[test]
fn records_convert_to_json_and_to_the_model_and_back() {
    let order = parse(PROTO3, &[]).unwrap();
    let json = concat!(
        r#"{"orderId":"-3","remark":"","lines":{"a":{"count":0},"b":{"count":4000000000}},"sizes":[1,-2],"#,
        r#""at":"2024-02-29T01:02:03.004Z","tip":0,"card":"x","state":"PAID"}"#
    );
    let payload = from_json(&order, json);
    assert_eq!(to_json(&order, &payload), json);
    let message = Parsed::new(PROTO3, &[]).unwrap().linked().messages().next().unwrap();
    let expected =
        DynamicMessage::deserialize(message.clone(), &mut serde_json::Deserializer::from_str(json));
    let expected =
        DynamicMessage::decode(message.clone(), expected.unwrap().encode_to_vec().as_slice()).unwrap();
    assert_eq!(DynamicMessage::decode(message, payload.as_slice()).unwrap(), expected);

    let codec = order.codec(&[]).unwrap();
    let (schema, value) = (codec.schema().unwrap(), codec.decode(&payload).unwrap());
    let Value::Struct(values) = &value else { panic!("{value:?}") };
    assert_eq!(values[schema.position("payment_0").unwrap()], Value::Struct(vec!["x".into(), Value::Null]));
    assert_eq!(values[schema.position("at").unwrap()], Value::Timestamp(1_709_168_523_004));
    let mut again = Vec::new();
    codec.encode(&schema, &value, &mut again).unwrap();
    assert_eq!(again, payload);

    let options = ModelOptions { optional_for_nullables: true, ..ModelOptions::default() };
    let derived = Definition::from_model(Format::Protobuf, &schema, &options).unwrap().codec(&[]).unwrap();
    again.clear();
    derived.encode(&schema, &value, &mut again).unwrap();
    assert_eq!(derived.decode(&again).unwrap(), value);
    (0..payload.len()).for_each(|end| drop(codec.decode(&payload[..end])));
    assert!(codec.write_json(r#"{"missing":1}"#, &mut again).unwrap_err().message.contains("missing"));
    assert!(codec.decode(&[0x1a, 0xff, 0xff, 0xff, 0xff, 0x07]).is_err());
}

#[test]
fn well_known_types_have_their_json_form() {
    let definition = proto3(
        "import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
         message M { google.protobuf.Any any = 1; google.protobuf.Struct s = 2; map<int32, double> d = 3; }",
    );
    let json =
        r#"{"any":{"@type":"t/M","d":{}},"s":{"a":[null,1.5,{}],"b":"x"},"d":{"-1":"-Infinity","2":"NaN"}}"#;
    assert_eq!(to_json(&definition, &from_json(&definition, json)), json);
    let wrap = |inner: Vec<u8>, _| {
        let any = prost_types::Any { type_url: "t/M".into(), value: inner };
        [vec![0x0a], any.encode_length_delimited_to_vec()].concat()
    };
    let error = definition.codec(&[]).unwrap().to_json(&(0..500).fold(Vec::new(), wrap), &mut Vec::new());
    assert!(error.unwrap_err().message.contains("nested"));
}

#[test]
fn message_indexes_count_declared_messages() {
    let order = parse(PROTO3, &[]).unwrap();
    assert_eq!(order.name().as_deref(), Some("shop.Order"));
    assert_eq!(order.message_indexes("Order.Line"), Some(vec![0, 0]));
    assert_eq!(order.message_indexes("google.protobuf.Timestamp"), None);
    assert!(order.codec(&[1]).is_err() && order.codec(&[0, 2]).is_err());

    // A client that reads the descriptor, and a registry that prints it, count the same messages.
    for (order, index) in [(order.clone(), 1), (order.with_compiled_indexes(), 2)] {
        let compiled = parse(&order.serialized().unwrap(), &[]).unwrap();
        assert!(compiled.text().contains("option map_entry = true;"));
        let [printed, normalized] =
            [compiled.text(), compiled.normalized()].map(|text| parse(&text, &[]).unwrap());
        for form in [order, compiled, printed, normalized] {
            assert_eq!(form.message_indexes("shop.Order.Empty"), Some(vec![0, index]));
            assert_eq!(
                form.codec(&[0, index]).unwrap().schema().unwrap().name().unwrap().to_string(),
                "Empty"
            );
        }
    }
}

#[test]
fn values_of_the_model_survive_their_derived_schema() {
    let point = Schema::optional(Kind::Struct(vec![Field::new("x", Schema::new(Kind::Int16))]));
    let point = point.with_name(Some("geo.Point".into()));
    let list = Schema::new(Kind::Array(Schema::new(Kind::Float32)));
    let decimal = Value::Decimal(Box::new("-12.50".parse().unwrap()));
    let (fields, values) = [
        ("a b", Schema::new(Kind::Int8).with_doc(Some("a \"doc\"".into())), Value::Int8(-8)),
        ("price", Schema::new(Kind::Decimal { precision: Some(9), scale: 2 }), decimal),
        ("day", Schema::new(Kind::Date), Value::Date(-719_162)),
        ("time", Schema::new(Kind::Time), Value::Time(86_399_999)),
        ("at", Schema::new(Kind::Timestamp), Value::Timestamp(-1)),
        ("note", Schema::optional(Kind::String), Value::Null),
        ("Point", point.clone(), Value::Struct(vec![Value::Int16(300)])),
        ("other", point.clone(), Value::Null),
        (
            "paths",
            Schema::new(Kind::Map(point, list)),
            Value::Map(vec![(Value::Struct(vec![Value::Int16(1)]), Value::Array(vec![Value::Float32(0.5)]))]),
        ),
    ]
    .into_iter()
    .map(|(name, schema, value)| (Field::new(name, schema), value))
    .unzip();
    let row = Schema::new(Kind::Struct(fields)).with_name(Some("io.confluent.db-1.Row".into()));
    assert!(Definition::from_model(Format::Protobuf, &row, &ModelOptions::default()).is_err());
    let options = ModelOptions { scrub_names: true, wrapper_for_nullables: true, ..ModelOptions::default() };
    for (schema, value) in [(row, Value::Struct(values)), (Schema::new(Kind::String), "key".into())] {
        let codec = Definition::from_model(Format::Protobuf, &schema, &options).unwrap().codec(&[]).unwrap();
        let mut payload = Vec::new();
        codec.encode(&schema, &value, &mut payload).unwrap();
        assert_eq!(codec.decode(&payload).unwrap(), value);
    }
}
