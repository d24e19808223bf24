//! The web console: the cluster and its services in a browser.
//!
//! It is a Kafka client that uses the login of its visitor, so ACLs decide what each visitor sees and does. Beside a node it also shows
//! what only the node knows (the timeline and request latency), filtered by the same ACLs.
//!
//! ```text
//!  request ──▶ session (cookie) ──▶ page or change, on a thread that may block ──▶ AdminSession ──▶ brokers
//!                                                                              └─▶ Remote ────────▶ services
//! ```
//!
//! A page is a function from the cluster's responses to HTML, built from the components in `ui`. A change ends in a sentence and a page
//! to continue with. `routes` lists all of them.

#![forbid(unsafe_code)]

mod access;
mod auth;
mod cluster;
mod clusters;
mod command;
mod doctor;
mod fields;
mod groups;
mod handlers;
mod records;
mod remote;
mod routes;
mod sampler;
mod search;
mod services;
mod timeline;
mod topics;
mod transactions;
mod ui;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use klamm_cli_base::connection::AdminSession;
use klamm_net::pages::{NodeView, Pages};
use tokio::sync::Semaphore;

use auth::{Admission, Session, Sessions};
pub use command::{Command, ConsoleOptions};
use fields::Fields;
pub use routes::paths;

/// Password checks that run at the same time.
const LOGINS_MAX: usize = 4;
/// Searches that run at the same time. Each holds some tens of megabytes.
const SEARCHES_MAX: usize = 4;
/// Exports that run at the same time.
const EXPORTS_MAX: usize = 2;
/// The time that a page waits for one response of a broker.
const REQUEST_TIMEOUT_MS: u32 = 5_000;
/// The `client.id` of the console's Kafka clients.
const CLIENT_ID: &str = "klamm-console";

/// Declares the console to `klamm serve`.
pub fn register() {
    klamm_cli_base::console::register(pages, paths());
}

/// The pages of the console, for [`klamm_net::Bound::serve_pages`].
#[must_use]
pub fn pages(is_read_only: bool) -> Pages {
    let siblings = Siblings::default();
    Pages::new(move |view| {
        let console = Arc::new(Console::new(Backend::Node(view), siblings.clone(), is_read_only));
        let mut all = lock(&siblings);
        all.retain(|sibling| sibling.strong_count() > 0);
        all.push(Arc::downgrade(&console));
        routes::router(&console)
    })
}

/// The consoles of all nodes in this process.
type Siblings = Arc<Mutex<Vec<Weak<Console>>>>;

/// Where a console runs.
enum Backend {
    /// In the process of a broker.
    Node(NodeView),
    /// In its own process, against any Kafka cluster.
    Standalone(Box<Admission>),
}

/// The state that all pages share.
struct Console {
    backend: Backend,
    siblings: Siblings,
    sessions: Sessions,
    samplers: sampler::Samplers,
    remotes: remote::Clients,
    changes: timeline::Changes,
    is_read_only: bool,
    logins: Arc<Semaphore>,
    searches: Arc<Semaphore>,
    exports: Arc<Semaphore>,
}

impl Console {
    fn clusters(&self) -> &[Arc<clusters::Cluster>] {
        match &self.backend {
            Backend::Standalone(admission) if let Admission::Password(_, clusters) = &**admission => clusters,
            _ => &[],
        }
    }

    fn new(backend: Backend, siblings: Siblings, is_read_only: bool) -> Self {
        let [logins, searches, exports] =
            [LOGINS_MAX, SEARCHES_MAX, EXPORTS_MAX].map(|max| Arc::new(Semaphore::new(max)));
        let (sessions, samplers, remotes, changes) = Default::default();
        Self {
            backend,
            siblings,
            sessions,
            samplers,
            remotes,
            changes,
            is_read_only,
            logins,
            searches,
            exports,
        }
    }

    /// The node beside this console.
    fn node(&self) -> Option<&NodeView> {
        match &self.backend {
            Backend::Node(view) => Some(view),
            Backend::Standalone(_) => None,
        }
    }

    /// All nodes of this process.
    fn nodes(&self) -> Vec<NodeView> {
        lock(&self.siblings).iter().filter_map(|sibling| sibling.upgrade()?.node().cloned()).collect()
    }
}

/// One request of a visitor who has logged in.
struct Visit<'a> {
    console: &'a Arc<Console>,
    session: &'a Arc<Session>,
    admin: &'a mut AdminSession,
    /// The query of a page, or the fields of a form.
    fields: &'a Fields,
    /// The form that has just failed, so that the page can fill it in again.
    draft: Option<&'a ui::Draft>,
}

/// The result of a change: a sentence for the visitor and the audit log, and the page to continue with.
struct Done {
    sentence: String,
    next: String,
}

/// No holder of a lock leaves its data half changed.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Waits for a future on the thread of a page, which may block.
fn wait<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Handle::current().block_on(future)
}
