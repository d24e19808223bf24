//! Getting a small document: redirects, retries, a size limit, and the server's reason for a refusal.
//!
//! Kafka: `HttpJwtRetriever`, `Retry`.

use std::io::{self, ErrorKind};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::header::{ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HeaderValue, LOCATION, RETRY_AFTER};
use hyper::{Method, Request, StatusCode, Uri};
use klamm_common::security::oauth_settings::Backoff;
use klamm_wire::Secret;
use serde_json::Value;

use super::{Body, Client, body, explain, url};
use crate::connector::entropy;
use crate::untrusted::escaped;

/// The largest response body that [`Client::fetch`] reads.
pub const DOCUMENT_BYTES_MAX: usize = 1 << 20;
const REDIRECTS_MAX: usize = 20;
/// Bytes of a server's error that are shown.
const REASON_BYTES_MAX: usize = 600;

/// A request for a JSON document.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Fetch<'a> {
    url: &'a str,
    /// It may hold credentials, so it is only sent to the origin of `url`.
    form: Option<Secret>,
    basic: Option<Secret>,
    /// The waits between attempts.
    pub backoff: Backoff,
    /// The most attempts, if the backoff has time for them.
    pub attempts_max: u32,
}

impl<'a> Fetch<'a> {
    /// A GET request.
    #[must_use]
    pub fn get(url: &'a str) -> Self {
        Self { url, form: None, basic: None, backoff: Backoff::default(), attempts_max: u32::MAX }
    }

    /// A POST request with a form. `basic` is `NAME:PASSWORD` in base64.
    #[must_use]
    pub fn post(url: &'a str, form: &str, basic: Option<&str>) -> Self {
        Self { form: Some(form.into()), basic: basic.map(Secret::from), ..Self::get(url) }
    }

    fn request(&self, uri: &Uri, posts: bool) -> io::Result<Request<Body>> {
        let mut request = Request::builder().uri(uri).header(ACCEPT, "application/json");
        request = request.header(CACHE_CONTROL, "no-cache");
        if let Some(basic) = &self.basic {
            request = request.header(AUTHORIZATION, [b"Basic ", &basic[..]].concat());
        }
        let request = match self.form.as_ref().filter(|_| posts) {
            Some(form) => request
                .method(Method::POST)
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
                .body(body(Bytes::clone(form))),
            None => request.body(body(Bytes::new())),
        };
        request.map_err(|_| io::Error::new(ErrorKind::InvalidInput, "the credentials are not base64"))
    }
}

/// A failed attempt.
struct Failed {
    error: io::Error,
    /// From `Retry-After`.
    wait_ms: i64,
}

impl From<io::Error> for Failed {
    fn from(error: io::Error) -> Self {
        Self { error, wait_ms: 0 }
    }
}

fn permanent(reason: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

impl Client {
    /// Returns the body of a response with status 200 or 201.
    ///
    /// Redirects are followed, but never from HTTPS to HTTP, and never to another origin with a form. Network errors, time-outs and
    /// the statuses 408, 425, 429 and 5xx (except 501 and 505) are retried.
    ///
    /// # Errors
    /// The reason of the last attempt, including the server's explanation, and without the request's secrets.
    pub async fn fetch(&self, fetch: &Fetch<'_>) -> io::Result<Vec<u8>> {
        let (uri, runtime) = (url::parse(fetch.url)?, &self.connector.0);
        let end = runtime.now().after_ms(fetch.backoff.total_ms);
        let first_ms = u32::try_from(fetch.backoff.initial_ms.max(0)).unwrap_or(u32::MAX);
        let (mut attempts, mut rng) = (0, entropy());

        loop {
            attempts += 1;
            let Failed { error, wait_ms } = match self.follow(fetch, uri.clone()).await {
                Ok(document) => return Ok(document),
                Err(failed) => failed,
            };
            let backoff_ms = klamm_common::Backoff::new(first_ms, u32::MAX).delay_ms(attempts, &mut rng);
            let next = runtime.now().after_ms(backoff_ms.max(wait_ms));
            let is_permanent = matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::InvalidInput);
            if is_permanent || backoff_ms == 0 || next > end || attempts >= fetch.attempts_max {
                return Err(match attempts {
                    1 => error,
                    _ => io::Error::new(error.kind(), format!("{error} (after {attempts} attempts)")),
                });
            }
            runtime.sleep_until(next).await;
        }
    }

    async fn follow(&self, fetch: &Fetch<'_>, mut uri: Uri) -> Result<Vec<u8>, Failed> {
        let mut posts = true;
        for _ in 0..=REDIRECTS_MAX {
            let (response, deadline) = self.exchange(fetch.request(&uri, posts)?).await?;
            let (head, body) = response.into_parts();
            let location = head.headers.get(LOCATION).map(HeaderValue::as_bytes).map(String::from_utf8_lossy);
            if let (301..=303 | 307 | 308, Some(location)) = (head.status.as_u16(), location) {
                uri = redirect(&uri, &location, fetch.form.is_some())?;
                posts &= head.status != StatusCode::SEE_OTHER;
                continue;
            }
            let body = self.connector.until(deadline, collect(body)).await;
            let body = body.unwrap_or_else(|| Err(self.timed_out()));
            if matches!(head.status, StatusCode::OK | StatusCode::CREATED) {
                return Ok(body?);
            }
            let seconds =
                head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse::<u32>().ok());
            let error = refusal(head.status, &body.unwrap_or_default(), fetch);
            return Err(Failed { error, wait_ms: i64::from(seconds.unwrap_or(0)) * 1000 });
        }
        Err(permanent(format!("the server redirects more than {REDIRECTS_MAX} times")).into())
    }
}

fn redirect(from: &Uri, location: &str, has_credentials: bool) -> io::Result<Uri> {
    let refused =
        |why: &str| permanent(format!("the server redirects to {}, {why}", url::redacted(location)));
    let to = url::resolve(from, location).map_err(|_| refused("which is not a valid HTTP or HTTPS URL"))?;
    if url::is_https(from) && !url::is_https(&to) {
        return Err(refused("and a redirect from HTTPS to HTTP is never followed"));
    }
    if has_credentials && !url::is_same_origin(from, &to) {
        return Err(refused(
            "and credentials are not sent to another origin: configure that URL if you trust it",
        ));
    }
    Ok(to)
}

async fn collect(mut body: Incoming) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let data = frame.map_err(|error| explain(&error))?.into_data().unwrap_or_default();
        if bytes.len() + data.len() > DOCUMENT_BYTES_MAX {
            return Err(permanent("the response is larger than 1 MiB".into()));
        }
        bytes.extend_from_slice(&data);
    }
    Ok(bytes)
}

/// The status with the server's explanation: the members of RFC 6749, section 5.2, or Okta's, or else the start of the body.
fn refusal(status: StatusCode, body: &[u8], fetch: &Fetch<'_>) -> io::Error {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let members = ["error", "error_description", "errorCode", "errorSummary"];
    let told: Vec<&str> = members.iter().filter_map(|name| json[name].as_str()).collect();
    let mut reason =
        if told.is_empty() { String::from_utf8_lossy(body).into_owned() } else { told.join(": ") };
    // Some servers quote the request. A very short secret would match ordinary words, and be revealed by the gap.
    for secret in secrets(fetch).iter().filter(|secret| secret.len() >= 8) {
        reason = reason.replace(secret, "(hidden)");
    }
    let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
    let reason = if reason.is_empty() { reason } else { format!(": {}", escaped(&reason, REASON_BYTES_MAX)) };
    let kind = match status.as_u16() {
        408 | 425 | 429 | 500 | 502..=504 | 506.. => ErrorKind::Other,
        _ => ErrorKind::InvalidData,
    };
    let name = status.canonical_reason().map(|name| format!(" {name}")).unwrap_or_default();
    io::Error::new(kind, format!("HTTP status {}{name}{reason}", status.as_u16()))
}

/// The request's password and assertion, in the forms in which they were sent.
fn secrets(fetch: &Fetch<'_>) -> Vec<String> {
    use base64::Engine as _;
    let basic = fetch.basic.as_ref().and_then(Secret::text).unwrap_or_default();
    let user = base64::engine::general_purpose::STANDARD.decode(basic).unwrap_or_default();
    let user = String::from_utf8_lossy(&user);
    let form = fetch.form.as_ref().and_then(Secret::text).unwrap_or_default();
    let after = |text: &str, mark: &str| text.split_once(mark).map(|(_, rest)| rest.to_owned());
    [Some(basic.to_owned()), after(&user, ":"), after(form, "assertion=")].into_iter().flatten().collect()
}
