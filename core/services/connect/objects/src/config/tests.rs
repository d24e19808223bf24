use klamm_connect_api::{Access, ConnectorClass as _};
use proptest::prelude::*;

use super::Dialect::{self, Aiven, Confluent};
use crate::class::Sink;
use crate::testing::{access, cases, config};

const KEYS: &str = "aws.access.key.id=id|aws.secret.access.key=very-secret";

/// The keys that validation objects to. It makes no call.
fn problems(dialect: Dialect, changes: &str) -> Vec<String> {
    let (class, config) = (Sink { dialect, flaw: None }, config(dialect, changes));
    let errors = class.definition().check(&config).into_iter().chain(class.check(&config, &access()));
    errors.map(|error| error.key).collect()
}

#[test]
fn an_endpoint_needs_explicit_credentials() {
    let url = "store.url=http://127.0.0.1:9";
    assert_eq!(problems(Confluent, url), ["aws.access.key.id"]);
    assert_eq!(problems(Confluent, "store.url=|s3.proxy.url=http://127.0.0.1:9"), ["aws.access.key.id"]);
    assert_eq!(
        problems(Confluent, &format!("{url}|aws.access.key.id= |aws.secret.access.key=")),
        ["aws.access.key.id"]
    );
    assert_eq!(problems(Confluent, &format!("{url}|aws.access.key.id=id")), ["aws.secret.access.key"]);
    assert_eq!(
        problems(Confluent, &format!("{url}|{KEYS}|klamm.store.type=gcs")),
        ["klamm.gcs.credentials.json"]
    );
    let azure = format!("{url}|klamm.store.type=azure|klamm.azure.account.name=a");
    assert_eq!(problems(Confluent, &azure), ["klamm.azure.account.key"]);
    assert_eq!(problems(Aiven, "aws.s3.endpoint=127.0.0.1:9"), ["aws.access.key.id"]);

    let valid = Confluent.parse(&config(Confluent, &format!("{url}|{KEYS}")), &access()).unwrap();
    assert!(!format!("{valid:?}").contains("very-secret"));
}

#[test]
fn invalid_and_unsupported_values_name_their_key() {
    let server = format!("{KEYS}|store.url=http://127.0.0.1:9");
    let time = "partitioner.class=TimeBasedPartitioner|partition.duration.ms=1";
    let confluent = [
        "s3.bucket.name=../b",
        "store.url=file://relative",
        "format.class=com.example.JsonFormat",
        "partitioner.class=com.example.Own",
        "topics.dir=a/../b",
        "s3.proxy.url=http://user:password@127.0.0.1:9",
        "topics.dir=a\0",
        "timezone=Nowhere",
        "store.kafka.keys=true",
        "behavior.on.null.values=write",
        "parquet.codec=lzo",
        "s3.ssea.name=AES256",
        "s3.sse.kms.key.id=k",
        "klamm.journal.dir=../x",
        "partitioner.class=FieldPartitioner|partition.field.name=",
        &format!("{time}|path.format=yyyy/../dd"),
        &format!("{time}|path.format=MMM|locale=de"),
        &format!("{server}|store.url=http://user:password@127.0.0.1:9"),
        &format!("{server}|store.url=http://127.0.0.1:99999"),
        &format!("{server}|s3.region=a/b"),
        &format!("{server}|aws.access.key.id=a\nb"),
        &format!("{server}|klamm.ssl.truststore.location=/data/ca.pem"),
        &format!(
            "{server}|s3.credentials.provider.class=io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider"
        ),
    ];
    let aiven = [
        "aws.s3.bucket.name=",
        "aws.sts.role.arn=arn",
        "file.name.template={{topic}}-{{start_offset}}",
        "file.name.template={{key}}-{{start_offset}}",
        "file.name.template=../{{key}}",
        "file.name.template={{key",
        "format.output.fields=key,key",
        "format.output.fields=key,value|format.output.envelope=false",
    ];
    for (dialect, changes) in
        confluent.map(|it| (Confluent, it)).into_iter().chain(aiven.map(|it| (Aiven, it)))
    {
        let (key, _) = changes.rsplit('|').next().unwrap().split_once('=').unwrap();
        assert_eq!(problems(dialect, changes), [key], "{changes}");
    }
    assert!(Confluent.parse(&config(Confluent, ""), &Access::default()).is_err());
}

#[test]
fn a_deprecated_key_has_its_effect_and_a_warning() {
    let mut config = config(Aiven, "aws_s3_bucket=old");
    assert_eq!(Aiven.parse(&config, &access()).unwrap().store.bucket, "b");
    config.remove("aws.s3.bucket.name");
    assert_eq!(Aiven.parse(&config, &access()).unwrap().store.bucket, "old");
    assert_eq!(
        Aiven.warnings(&config)[0].message,
        "The key aws_s3_bucket is deprecated. Use aws.s3.bucket.name"
    );
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn no_text_panics(text in "(\\{\\{|\\}\\}|key|topic|:|'|\\\\u?|Y|/|\\.|é|\0|http://){0,8}") {
        problems(Aiven, &format!("file.name.template={text}"));
        problems(Confluent, &format!("{KEYS}|store.url={text}"));
        problems(Confluent, &format!("format.class=ByteArrayFormat|format.bytearray.separator={text}"));
        problems(Confluent, &format!("partitioner.class=TimeBasedPartitioner|partition.duration.ms=1|path.format={text}"));
    }
}
