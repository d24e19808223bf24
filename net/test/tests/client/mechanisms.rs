//! SCRAM and OAUTHBEARER. PLAIN and TLS are in `errors.rs`.

use klamm_net_client::klamm_client::admin::UserChange;
use klamm_net_client::klamm_common::security::sasl::Scram;
use klamm_net_client::{ClientConfig, ErrorKind, Mechanism, Result, StartAt};
use klamm_test::TestBroker;

use crate::{bounded, fill, partition, text};

const OAUTH: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";

async fn round_trip(config: &ClientConfig, topic: &str) -> Result<()> {
    fill(config, topic, 1, 1).await?;
    let mut consumer = config.consumer().await?;
    consumer.assign([(partition(topic, 0), StartAt::Earliest)])?;
    assert_eq!(text(&consumer.recv().await?), "0");
    Ok(())
}

#[tokio::test]
async fn a_token_and_both_scram_mechanisms_authenticate() {
    let token = format!("{OAUTH} unsecuredLoginStringClaim_sub=\"admin\";");
    let broker = TestBroker::start_with(&[
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("inter.broker.listener.name", "SASL_PLAINTEXT"),
        ("sasl.enabled.mechanisms", "OAUTHBEARER,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
        ("listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config", &token),
        ("listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config", SCRAM),
        ("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config", SCRAM),
    ])
    .await;
    let config = broker.config().set("security.protocol", "SASL_PLAINTEXT");
    let bearer = config.clone().set("sasl.mechanism", "OAUTHBEARER").set("sasl.jaas.config", &token);
    bounded(async {
        round_trip(&bearer, "token").await?;
        for scram in Scram::ALL {
            let salted = scram.salt_password(b"right", b"salt", 4096);
            let (name, salt) = ("user".into(), "salt".into());
            let user = UserChange::Set { name, scram, iterations: 4096, salt, salted };
            assert!(
                bearer.admin().await?.alter_users(vec![user]).await?.values().all(|result| result.is_ok())
            );
            let with = |password| config.clone().sasl(Mechanism::Scram(scram), "user", password);
            round_trip(&with("right"), scram.name()).await?;
            let refused = round_trip(&with("wrong"), "refused").await.expect_err("the password is wrong");
            assert_eq!(refused.kind(), ErrorKind::Authentication);
        }
        Ok(())
    })
    .await;
}
