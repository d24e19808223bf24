//! The services that are compiled into the `klamm` binary.
//!
//! `klamm-cli-base` starts and stops them without knowing them, so a change to a service rebuilds only this crate and the binary.

use klamm_cli_base::commands::serve::services::{Entry, Place, Started, Starting};
use klamm_host::{Builder, Cluster, Listener, Settings};
use klamm_service::Service;

/// One row for each service, behind its Cargo feature. They start in this order, and stop in the reverse order. A row looks like
/// this:
///
/// ```text
/// #[cfg(feature = "example")]
/// Entry::new("example", 8080, |place| start(&place, Host::builder(place.name, settings(&place), Example::new))),
/// ```
pub const SERVICES: &[Entry] = &[];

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
