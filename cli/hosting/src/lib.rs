//! What the commands of all services share: options, configuration, start and an HTTP client.

#![forbid(unsafe_code)]

pub mod http;
pub mod serve;

use klamm_cli_common::services::{Place, Started, Starting};
use klamm_host::{Builder, Cluster, Listener, Settings};
use klamm_service::Service;

/// The settings of a service beside a broker: the defaults, with one listener.
pub fn settings(place: &Place) -> Settings {
    let mut settings = Settings::default();
    settings.listeners = vec![Listener::http(&place.host, place.port)];
    settings
}

/// Connects a service to the brokers of this process, starts it, and waits until it is ready.
pub fn start<S: Service>(place: &Place, builder: Builder<S>) -> Starting {
    let builder = builder.cluster(Cluster::plaintext(place.brokers.clone()));
    Box::pin(async move {
        let mut host = builder.start().await?;
        host.ready().await?;
        Ok(Started::new(host.url().unwrap_or_default().to_owned(), |stop| async move {
            let ended = tokio::select! {
                ended = host.ended() => ended,
                _ = stop => host.shutdown().await,
            };
            Ok(ended?)
        }))
    })
}
