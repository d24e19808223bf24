//! Sessions: a cookie in the browser, and clients of the cluster here.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use axum::http::header::{COOKIE, ORIGIN};
use klamm_cli_base::console::is_own;
use klamm_net::pages::Site;
use ring::rand::{SecureRandom as _, SystemRandom};

use super::standing::Login;
use crate::sampler::Sampler;
use crate::ui::Draft;
use crate::{CLIENT_ID, lock};
use klamm_cli_base::connection::AdminSession;
use klamm_cli_base::exit::Failure;

/// Sessions at a time. Beyond that, the user with the most sessions loses the least recently used one.
const SESSIONS_MAX: usize = 32;
/// A session ends when it was not used for so long, as when its page was closed.
const IDLE_MAX: Duration = Duration::from_secs(30 * 60);
/// A session ends after a day's work.
const AGE_MAX: Duration = Duration::from_secs(12 * 60 * 60);
/// So many clients are kept for the next page.
const CLIENTS_KEPT_MAX: usize = 2;
const NAME: &str = "klamm-session";

/// What the last change has come to.
pub(crate) struct Notice {
    pub(crate) is_good: bool,
    pub(crate) sentence: String,
    pub(crate) draft: Option<Draft>,
}

/// Somebody who has logged in.
pub(crate) struct Session {
    pub(crate) login: Login,
    /// Stands in each form: a page of another site does not know it.
    pub(crate) token: String,
    pub(crate) sampler: Arc<Sampler>,
    /// The visitor's own client of the registry, and when it was created.
    pub(crate) registry: Mutex<Option<(Instant, crate::remote::SharedRegistry)>>,
    clients: Mutex<Vec<AdminSession>>,
    notice: Mutex<Option<Notice>>,
    begun: Instant,
    used: Mutex<Instant>,
}

impl Session {
    pub(crate) fn new(login: Login, sampler: Arc<Sampler>) -> Self {
        let (now, (clients, registry, notice)) = (Instant::now(), Default::default());
        Self { login, token: secret(), sampler, clients, registry, notice, begun: now, used: Mutex::new(now) }
    }

    /// The changes to this session's cluster.
    pub(crate) fn changes<'a>(&'a self, console: &'a crate::Console) -> &'a crate::timeline::Changes {
        self.login.cluster.as_ref().map_or(&console.changes, |cluster| &cluster.changes)
    }

    fn is_over(&self) -> bool {
        self.begun.elapsed() > AGE_MAX || lock(&self.used).elapsed() > IDLE_MAX
    }

    /// Does something with a client of the cluster. Waits for brokers.
    pub(crate) fn with_admin<T>(
        &self,
        act: impl FnOnce(&mut AdminSession) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let kept = lock(&self.clients).pop();
        let mut admin = match kept {
            Some(admin) => admin,
            None => AdminSession::quiet(&self.login.options, CLIENT_ID)?,
        };
        let done = act(&mut admin);
        let mut clients = lock(&self.clients);
        if clients.len() < CLIENTS_KEPT_MAX && !admin.is_kept_waiting() {
            clients.push(admin);
        }
        done
    }

    /// To be shown on the next page.
    pub(crate) fn tell(&self, notice: Notice) {
        *lock(&self.notice) = Some(notice);
    }

    /// What is to be shown, once.
    pub(crate) fn notice(&self) -> Option<Notice> {
        lock(&self.notice).take()
    }
}

/// Everybody who has logged in, by the secret in the cookie.
#[derive(Default)]
pub(crate) struct Sessions(Mutex<BTreeMap<String, Arc<Session>>>);

impl Sessions {
    /// Keeps only the cookie and the age.
    pub(crate) fn replace(&self, old: &Arc<Session>, login: Login, sampler: Arc<Sampler>) {
        if let Some(session) = lock(&self.0).values_mut().find(|session| Arc::ptr_eq(session, old)) {
            *session = Arc::new(Session { begun: old.begun, ..Session::new(login, sampler) });
        }
    }

    /// Whose cookie this is.
    pub(crate) fn of(&self, headers: &HeaderMap) -> Option<Arc<Session>> {
        let key = key_of(headers)?;
        let mut all = lock(&self.0);
        all.retain(|_, session| !session.is_over());
        let session = all.get(&key)?;
        *lock(&session.used) = Instant::now();
        Some(session.clone())
    }

    /// Lets somebody in. The cookie to be set.
    pub(crate) fn begin(&self, login: Login, sampler: Arc<Sampler>, is_secure: bool) -> String {
        let session = Session::new(login, sampler);
        let key = secret();
        let mut all = lock(&self.0);
        all.retain(|_, session| !session.is_over());
        if all.len() >= SESSIONS_MAX {
            let held = |user: &str| all.values().filter(|session| session.login.user == user).count();
            let order = |session: &Session| (Reverse(held(&session.login.user)), *lock(&session.used));
            let longest = all.iter().min_by_key(|(_, session)| order(session)).map(|(key, _)| key.clone());
            longest.and_then(|key| all.remove(&key));
        }
        all.insert(key.clone(), Arc::new(session));
        let secure = if is_secure { "; Secure" } else { "" };
        format!("{NAME}={key}; Path=/; HttpOnly; SameSite=Strict{secure}")
    }

    /// Gives a session another login, unless it has ended. Its cookie and its forms stay valid.
    pub(crate) fn renew(&self, headers: &HeaderMap, login: Login) {
        let mut all = lock(&self.0);
        let Some(session) = key_of(headers).and_then(|key| all.get_mut(&key)) else { return };
        *session = Arc::new(Session {
            login,
            token: session.token.clone(),
            sampler: session.sampler.clone(),
            clients: Mutex::default(),
            registry: Mutex::default(),
            notice: Mutex::new(session.notice()),
            begun: session.begun,
            used: Mutex::new(Instant::now()),
        });
    }

    /// Ends a session. The cookie to be set.
    pub(crate) fn end(&self, headers: &HeaderMap) -> String {
        if let Some(key) = key_of(headers) {
            lock(&self.0).remove(&key);
        }
        format!("{NAME}=; Path=/; HttpOnly; SameSite=Strict; Max-Age=0")
    }
}

/// A random string that cannot be guessed.
pub(crate) fn secret() -> String {
    let mut bytes = [0; 32];
    SystemRandom::new().fill(&mut bytes).expect("the system draws random numbers");
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn key_of(headers: &HeaderMap) -> Option<String> {
    cookie(headers, NAME)
}

pub(super) fn cookie(headers: &HeaderMap, wanted: &str) -> Option<String> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs =
        cookies.flat_map(|cookies| cookies.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(name, _)| *name == wanted).map(|(_, key)| key.to_owned())
}

/// As [`is_own`], but a form may also come from `klamm.http.public.url`, whatever `Host` the proxy sends.
pub(crate) fn is_from(site: &Site, headers: &HeaderMap) -> bool {
    let is_public =
        |origin: &str| site.public_origins.iter().any(|public| public.eq_ignore_ascii_case(origin));
    is_own(headers) || origin(headers).is_some_and(is_public)
}

/// Whether the browser uses HTTPS, to this listener or to a proxy.
pub(crate) fn is_secure(site: &Site, headers: &HeaderMap) -> bool {
    let is_https = |origin: &str| origin.starts_with("https://");
    site.is_tls
        || origin(headers).map_or_else(|| site.public_origins.iter().any(|public| is_https(public)), is_https)
}

fn origin(headers: &HeaderMap) -> Option<&str> {
    headers.get(ORIGIN)?.to_str().ok()
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use axum::http::header::HOST;

    use klamm_core::security::Principal;
    use klamm_core::security::acl::{Asker, Host};

    use super::*;
    use klamm_cli_base::connection::ClusterOptions;

    fn login(user: &str) -> Login {
        let asker = Asker { principal: Principal::user(user), host: Host::Any };
        Login::new(user.to_owned(), "", ClusterOptions::of("h:1"), asker, Vec::new())
    }

    fn headers(pairs: &[(axum::http::HeaderName, &str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (name.clone(), HeaderValue::from_str(value).expect("legal")))
            .collect()
    }

    fn cookie(set: &str) -> HeaderMap {
        headers(&[(COOKIE, &format!("other=1; {}", set.split(';').next().expect("one")))])
    }

    /// Goal: a cookie leads to its session until that ends, and no other does.
    #[test]
    fn a_session_belongs_to_its_cookie() {
        let sessions = Sessions::default();
        let set = sessions.begin(login("alice"), Arc::default(), false);
        assert!(set.contains("HttpOnly") && set.contains("SameSite=Strict"), "{set}");
        assert_eq!(
            sessions.of(&cookie(&set)).map(|session| session.login.user.clone()).as_deref(),
            Some("alice")
        );
        assert!(
            sessions.of(&cookie("klamm-session=0")).is_none() && sessions.of(&HeaderMap::new()).is_none()
        );
        sessions.end(&cookie(&set));
        assert!(sessions.of(&cookie(&set)).is_none());
    }

    /// Goal: a user who logs in again and again neither fills the memory nor logs others out.
    #[test]
    fn the_number_of_sessions_has_a_bound() {
        let sessions = Sessions::default();
        let first = sessions.begin(login("a"), Arc::default(), false);
        let others: Vec<String> =
            (0..SESSIONS_MAX).map(|_| sessions.begin(login("b"), Arc::default(), false)).collect();
        assert!(sessions.of(&cookie(&first)).is_some());
        assert_eq!(
            others.iter().filter(|other| sessions.of(&cookie(other)).is_some()).count(),
            SESSIONS_MAX - 1
        );
    }

    #[test]
    fn forms_of_other_sites_are_told() {
        let from = |origin| is_own(&headers(&[(HOST, "localhost:9404"), (ORIGIN, origin)]));
        assert!(from("http://localhost:9404") && is_own(&HeaderMap::new()));
        assert!(!from("http://evil.example") && !from("null") && !from("http://localhost:9405"));
    }
}
