//! Invalid settings, failures, and secured listeners.

use klamm_net_client::{ClientConfig, Error, ErrorKind, Mechanism, Record, Result, StartAt};
use klamm_test::TestBroker;

use crate::{bounded, fill, partition};

/// The errors of the first operation of each kind of client.
async fn first_errors(config: &ClientConfig) -> Result<[Error; 5]> {
    let (producer, admin) = (config.producer().await?, config.admin().await?);
    let mut consumer = config.consumer().await?;
    consumer.assign([(partition("t", 0), StartAt::Earliest)])?;
    let mut share = config.clone().group_id("g").share_consumer().await?;
    share.subscribe(["t"])?;
    let transactional = config.clone().transactional_id("x");
    let results = tokio::join!(
        producer.send(Record::to("t")),
        admin.create_topic("t", 1, 1),
        consumer.recv(),
        share.poll(),
        transactional.producer()
    );
    let errors = [results.0.err(), results.1.err(), results.2.err(), results.3.err(), results.4.err()];
    Ok(errors.map(|error| error.expect("it fails")))
}

#[tokio::test]
async fn unknown_and_invalid_properties_are_named() {
    for (key, value) in [
        ("lingerms", "1"),
        ("max.poll.records", "0"),
        ("group.protocol", "new"),
        ("bootstrap.servers", "host"),
        ("sasl.password", "hush"),
    ] {
        let error = ClientConfig::new("127.0.0.1:1").set(key, value).consumer().await.expect_err(key);
        assert_eq!(error.kind(), ErrorKind::Config);
        assert!(error.to_string().starts_with(key) && !error.to_string().contains("hush"), "{error}");
    }
}

#[tokio::test]
async fn an_unreachable_cluster_is_a_retriable_error() {
    // Bound, so that no other test takes the port, but not listening.
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let address = socket.local_addr().expect("an address");
    let config = ClientConfig::new(address).set("max.block.ms", 200).set("default.api.timeout.ms", 200);
    for error in bounded(first_errors(&config)).await {
        assert_eq!((error.kind(), error.is_retriable()), (ErrorKind::Unreachable, true), "{error}");
        assert!(error.to_string().contains(&address.to_string()), "{error}");
    }
}

#[tokio::test]
async fn a_wrong_password_fails_without_waiting_for_a_timeout() {
    let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let (certificate, key) = (certified.cert.pem(), certified.signing_key.serialize_pem());
    let users = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"ada\" password=\"right\" user_ada=\"right\";";
    let broker = TestBroker::start_with(&[
        ("listeners", "SASL_SSL://127.0.0.1:0"),
        ("inter.broker.listener.name", "SASL_SSL"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.sasl_ssl.plain.sasl.jaas.config", users),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.certificate.chain", &certificate),
        ("ssl.keystore.key", &key),
    ])
    .await;
    let config = broker
        .config()
        .set("security.protocol", "SASL_SSL")
        .set("ssl.truststore.type", "PEM")
        .set("ssl.truststore.certificates", &certificate);
    let config = config.set("max.block.ms", 3_600_000).set("default.api.timeout.ms", 3_600_000);
    for error in bounded(first_errors(&config.clone().sasl(Mechanism::Plain, "ada", "wrong"))).await {
        assert_eq!(
            (error.kind(), error.is_retriable(), error.is_outcome_unknown()),
            (ErrorKind::Authentication, false, false),
            "{error}"
        );
    }
    bounded(fill(&config.sasl(Mechanism::Plain, "ada", "right"), "t", 1, 3)).await;
}

#[tokio::test]
async fn an_oversized_record_fails_in_the_client_or_in_the_broker() {
    let broker = TestBroker::start_with(&[("message.max.bytes", "1000")]).await;
    bounded(async {
        let producer = broker.config().set("max.request.size", 5000).producer().await?;
        for size in [2000, 6000] {
            let error =
                producer.send(Record::to("t").value(&vec![0; size])).await.expect_err("it is too large");
            assert_eq!(
                (error.kind(), error.is_outcome_unknown()),
                (ErrorKind::RecordTooLarge, false),
                "{error}"
            );
        }
        producer.flush().await?;
        drop(producer.enqueue(Record::to("t").value(&[0; 2000])).await?);
        assert_eq!(
            producer.flush().await.expect_err("its delivery was dropped").kind(),
            ErrorKind::RecordTooLarge
        );
        producer.close().await
    })
    .await;
}

#[tokio::test]
async fn a_record_without_a_response_has_an_unknown_outcome() {
    let broker = TestBroker::start().await;
    bounded(async {
        fill(&broker.config(), "t", 1, 0).await?;
        let config = broker
            .config()
            .set("linger.ms", 0)
            .set("request.timeout.ms", 1000)
            .set("delivery.timeout.ms", 1000);
        let producer = config.producer().await?;
        while producer.send(Record::to("t")).await.is_err() {}
        broker.server().pause();
        let error = producer.send(Record::to("t")).await.expect_err("the broker is paused");
        assert_eq!((error.is_outcome_unknown(), error.is_retriable()), (true, false), "{error}");
        Ok(())
    })
    .await;
}
