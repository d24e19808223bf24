//! The certificates that the brokers present on the client's listener.

use std::time::Duration;

use klamm_cli_base::connection::ClusterOptions;
use klamm_cli_base::when::{now_ms, show_time};
use klamm_client::admin::{ClusterBroker, ClusterDescription};
use klamm_net::TokioPlatform;
use klamm_net_client::tls::{Secured, dial};

use super::Finding;
use crate::wait;

const WARNING_MS: i64 = 30 * 86_400_000;
const PATIENCE: Duration = Duration::from_secs(2);

pub(super) fn examine(options: &ClusterOptions, cluster: &ClusterDescription) -> Vec<Finding> {
    let Ok(Some(tls)) = options.properties.tls() else { return Vec::new() };
    let next = "Replace it in the broker's key store.";
    let finding = |broker: &ClusterBroker| {
        let port = broker.port.try_into().ok()?;
        match wait(async {
            tokio::time::timeout(PATIENCE, dial(&TokioPlatform::current(), Some(&tls), &broker.host, port))
                .await
        })
        .ok()?
        {
            Ok(Secured::Tls(stream)) => {
                let first = stream
                    .first_to_expire()
                    .filter(|first| first.not_after * 1000 - now_ms() < WARNING_MS)?;
                let what = format!(
                    "The certificate {} of broker {} expires at {}.",
                    first.subject,
                    broker.id,
                    show_time(first.not_after * 1000)
                );
                Some(Finding::warning("certificate", what, next))
            }
            Err(error) if error.to_string().contains("certificate") => Some(Finding::problem(
                "certificate",
                format!("TLS with broker {} fails: {error}.", broker.id),
                next,
            )),
            _ => None,
        }
    };
    cluster.brokers.iter().filter(|broker| !broker.is_fenced).filter_map(finding).collect()
}
