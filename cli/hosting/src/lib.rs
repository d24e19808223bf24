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
    let mut builder = supervised(builder, Restart::Always);
    allow_from_environment(builder.settings_mut());
    match secure(place, builder.settings_mut()) {
        Ok(cluster) => started(Box::pin(builder.cluster(cluster).start())),
        Err(error) => Box::pin(async { Err(error) }),
    }
}

/// The mechanism of callers' credentials beside a broker that authenticates its clients. The gate chooses the actual one.
#[doc(hidden)]
pub fn caller_mechanism(place: &Place) -> Option<klamm_net_client::Mechanism> {
    place.security.as_ref().map(|_| klamm_net_client::Mechanism::Plain)
}

/// Gives a service the security settings of its broker, and returns its cluster.
fn secure(place: &Place, settings: &mut Settings) -> Result<Cluster, klamm_cli_common::services::Error> {
    let Some(security) = &place.security else { return Ok(Cluster::plaintext(place.brokers.clone())) };
    if settings.authentication.is_on() {
        return Err(
            "beside a secured broker, the cluster's users apply; remove the service's authentication.method"
                .into(),
        );
    }

    let listener = Listener::http(&place.host, place.port).to_string().replacen("http", security.scheme(), 1);
    let pairs = security.host.iter().map(|(key, value)| (&**key, &**value));
    let (secured, _) = Settings::from_properties(pairs.chain([("listeners", &*listener)]), None)?;
    (settings.listeners, settings.tls, settings.authentication) =
        (secured.listeners, secured.tls, secured.authentication);
    if settings.listeners[0].is_tls {
        // The name in the broker's certificate.
        let mut advertised = settings.listeners[0].clone();
        advertised.host = place.brokers[0].0.to_string();
        settings.advertised = Some(advertised).filter(|_| {
            place.port != 0 && place.host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified())
        });
    }

    let client = klamm_net_client::config::ClientProperties::given(security.client.clone())?;
    Ok(Cluster::with_properties(place.brokers.clone(), &client)?)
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
