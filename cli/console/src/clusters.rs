//! The clusters of `klamm console`, with the services that each of them names.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::response::{IntoResponse as _, Redirect, Response};
use klamm_cli_base::client_properties::ClientProperties;
use klamm_cli_base::connection::ClusterOptions;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::profiles::{Profiles, SERVERS};
use klamm_cli_base::properties::Properties;
use klamm_cli_base::service_profile;
use maud::{Markup, html};

use crate::auth::{Login, Session};
use crate::{CLIENT_ID, REQUEST_TIMEOUT_MS, Visit, lock, remote, timeline, ui};

pub(crate) const SWITCH: &str = "/cluster";
const MEMORY: Duration = Duration::from_secs(30);

pub(crate) struct Cluster {
    pub(crate) name: String,
    pub(crate) options: ClusterOptions,
    /// Whether options such as `--connect-url` apply to it.
    pub(crate) is_first: bool,
    pub(crate) remotes: remote::Clients,
    pub(crate) changes: timeline::Changes,
    profile: Option<PathBuf>,
    services: Mutex<Option<(Instant, BTreeMap<String, Properties>)>>,
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name)
    }
}

impl Cluster {
    /// The cluster of the command line.
    pub(crate) fn first(options: ClusterOptions) -> Self {
        let (remotes, changes, services) = Default::default();
        Self {
            name: options.shown(),
            options,
            is_first: true,
            remotes,
            changes,
            profile: service_profile::cluster_file().map(Into::into),
            services,
        }
    }

    pub(crate) fn of_profile(name: &str) -> Result<Self, Failure> {
        let file = Profiles::of_user()?.private_file(name)?;
        let options = ClusterOptions::of(Properties::read(&file)?.get(SERVERS).unwrap_or_default())
            .within_ms(Some(REQUEST_TIMEOUT_MS));
        let options = options.with(ClientProperties::read(Some(&file), &[])?)?;
        options.config(CLIENT_ID)?;
        Ok(Self { name: name.to_owned(), is_first: false, profile: Some(file), ..Self::first(options) })
    }

    /// The client properties of a service. It blocks.
    pub(crate) fn service(&self, name: &str) -> Option<Properties> {
        let mut known = lock(&self.services);
        known.take_if(|(at, _)| at.elapsed() > MEMORY);
        let find = || {
            (Instant::now(), service_profile::all(&self.options, self.profile.as_deref()).unwrap_or_default())
        };
        known.get_or_insert_with(find).1.get(name).cloned()
    }
}

/// The session gets a new token, so that a form in another tab cannot change the wrong cluster.
pub(crate) fn switch(visit: &mut Visit<'_>) -> Result<Response, Failure> {
    let chosen = visit.console.clusters().iter().find(|cluster| cluster.name == visit.fields.text("name"));
    let cluster =
        chosen.ok_or_else(|| Failure::new(Exit::Usage, "cannot show the cluster", "it is unknown"))?;
    let login = Login::of_administrator(&visit.session.login.password, cluster);
    visit.console.sessions.replace(visit.session, login, visit.console.samplers.of(&cluster.name));
    Ok(Redirect::to("/").into_response())
}

pub(crate) fn menu(clusters: &[Arc<Cluster>], session: &Session) -> Markup {
    let Some(current) = session.login.cluster.as_ref().filter(|_| clusters.len() > 1) else {
        return html! {};
    };
    html! {
        details.clusters {
            summary aria-label="Choose a cluster" { (ui::name(&current.name)) }
            form method="post" action=(SWITCH) {
                input type="hidden" name="token" value=(session.token);
                @for cluster in clusters { button name="name" value=(cluster.name) { (ui::name(&cluster.name)) } }
            }
        }
    }
}
