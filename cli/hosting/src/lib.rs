//! What the commands of all services share: options, configuration, start and an HTTP client.

#![forbid(unsafe_code)]

pub mod http;
#[cfg(feature = "laboratory")]
mod injection;
pub mod serve;

use std::pin::Pin;

use klamm_cli_common::services::{Place, Started, Starting};
use klamm_host::{Builder, Cluster, Host, Listener, Restart, Settings};
use klamm_service::Service;

/// The settings of a service beside a broker: the defaults, with one listener.
pub fn settings(place: &Place) -> Settings {
    let mut settings = Settings::default();
    settings.listeners = vec![Listener::http(&place.host, place.port)];
    settings
}

/// Connects a service to the brokers of this process, starts it, and waits until it is ready or has failed. It is restarted after
/// every failure.
pub fn start<S: Service>(place: &Place, builder: Builder<S>) -> Starting {
    let mut builder = supervised(builder, Restart::Always).cluster(Cluster::plaintext(place.brokers.clone()));
    allow_from_environment(builder.settings_mut());
    started(Box::pin(builder.start()))
}

fn supervised<S: Service>(builder: Builder<S>, restart: Restart) -> Builder<S> {
    #[cfg(feature = "laboratory")]
    let builder = injection::enable(builder);
    builder.restart(restart)
}

/// A service beside a broker has no properties file.
fn allow_from_environment(settings: &mut Settings) {
    let lists = [
        ("KLAMM_ALLOWED_HOSTS", &mut settings.allowed_hosts),
        ("KLAMM_ALLOWED_ORIGINS", &mut settings.allowed_origins),
    ];
    for (variable, list) in lists {
        let value = std::env::var(variable).unwrap_or_default();
        list.extend(value.split(',').map(str::trim).filter(|entry| !entry.is_empty()).map(str::to_owned));
    }
}

fn started(starting: Pin<Box<dyn Future<Output = Result<Host, klamm_host::Error>> + Send>>) -> Starting {
    Box::pin(async move {
        let mut host = starting.await?;
        let mut health = host.health();
        // Stored state on which the service fails at every start must not keep the broker from serving.
        tokio::select! {
            ready = host.ready() => ready?,
            true = async { health.wait_for(|health| health.is_down).await.is_ok() } => {}
        }

        let mut started = Started::new(host.url().unwrap_or_default().to_owned(), |stop| async move {
            let ended = tokio::select! {
                ended = host.ended() => ended,
                _ = stop => host.shutdown().await,
            };
            Ok(ended?)
        });
        started.health = Some(health);
        Ok(started)
    })
}
