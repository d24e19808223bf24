//! The HTTP client.

use std::sync::Arc;

use klamm_core::config::TlsSettings;
use klamm_net::TokioPlatform;
use klamm_net::http::{self, Client, Fetch, Proxies, Settings};

use super::issuer::{Issuer, response};

/// Names with a dot are Java's properties, the others environment variables.
fn settings(environment: &[(&str, &str)], tls: &TlsSettings) -> Settings {
    let get =
        |name: &str| environment.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
    let mut settings = Settings::default();
    (settings.proxies, settings.tls) = (Arc::new(Proxies::read(&get, &get)), tls.clone());
    (settings.connect_timeout_ms, settings.read_timeout_ms) = (60_000, 60_000);
    settings
}

async fn fetch_with(settings: Settings, mut fetch: Fetch<'_>) -> Result<String, String> {
    (fetch.backoff.initial_ms, fetch.backoff.total_ms, fetch.attempts_max) = (1, 60_000, 3);
    let body = Client::new(&TokioPlatform::current(), settings).fetch(&fetch).await;
    body.map(|body| String::from_utf8(body).expect("text")).map_err(|error| error.to_string())
}

async fn fetch(fetch: Fetch<'_>) -> Result<String, String> {
    fetch_with(settings(&[], &TlsSettings::default()), fetch).await
}

/// Goal: every framing of a response is read, also after interim responses.
#[tokio::test]
async fn responses_are_read_in_every_framing() {
    for raw in [
        "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 201 Created\r\nContent-Length: 2\r\n\r\nok",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1;x\r\no\r\n1\r\nk\r\n0\r\nTrailer: 1\r\n\r\n",
    ] {
        let issuer = Issuer::start(move |_, _| raw.into());
        let body = http::post(&TokioPlatform::current(), None, &issuer.url, "YTpi", "a=b").await;
        assert_eq!(body.expect("a body"), "ok");
        let request = &issuer.requests()[0];
        assert!(
            request.contains("User-Agent: klamm/") && request.contains("Authorization: Basic YTpi"),
            "{request}"
        );
    }
}

/// Goal: the target of a redirect is resolved as in RFC 3986, section 5.4, and a loop ends.
#[tokio::test]
async fn redirects_are_followed() {
    for (status, location, target) in [
        (301, "/x?y#z", "/x?y"),
        (302, "g", "/b/c/g"),
        (303, "../g/.", "/b/g/"),
        (307, "?y", "/b/c/d?y"),
        (308, "../../../g", "/g"),
    ] {
        let head = format!("{status} Moved\r\nLocation: {location}");
        let issuer = Issuer::start(move |request, index| match index {
            0 => response(&head, "moved"),
            _ => response("200 OK", request.split(' ').nth(1).expect("a target")),
        });
        assert_eq!(fetch(Fetch::get(&format!("{}/b/c/d?q", issuer.url))).await.as_deref(), Ok(target));
    }
    let circle = Issuer::start(|_, _| response("302 Found\r\nLocation: /", ""));
    assert!(fetch(Fetch::get(&circle.url)).await.expect_err("a loop").contains("more than 20"));
}

/// Goal: credentials reach only the configured origin, and nothing follows a redirect out of TLS.
#[tokio::test]
async fn redirects_never_weaken_a_request() {
    let other = Issuer::start(|_, _| response("200 OK", "other"));
    let away = format!("307 Moved\r\nLocation: {}", other.url);
    let script = move |request: &str, _| match request.split(' ').nth(1) {
        Some("/old") => response("308 Moved\r\nLocation: /new", ""),
        Some("/new") => response("200 OK", request.rsplit('\n').next().expect("a body")),
        _ => response(&away, ""),
    };
    let issuer = Issuer::start(script.clone());
    assert_eq!(fetch(Fetch::post(&format!("{}/old", issuer.url), "a=b", None)).await.as_deref(), Ok("a=b"));
    assert!(
        fetch(Fetch::post(&issuer.url, "a=b", None)).await.expect_err("refused").contains("another origin")
    );
    let directory = tempfile::tempdir().expect("a directory");
    let (secure, trust) = Issuer::start_tls(directory.path(), script);
    let downgrade = fetch_with(settings(&[], &trust), Fetch::get(&secure.url)).await;
    assert!(downgrade.expect_err("refused").contains("HTTPS to HTTP"));
    assert_eq!(other.requests().len(), 0);
    assert_eq!(fetch(Fetch::get(&issuer.url)).await.as_deref(), Ok("other"));
}

/// Goal: temporary failures are retried and others are not; the server's reason is shown as one line without secrets.
#[tokio::test]
async fn failures_are_retried_or_explained() {
    let busy = Issuer::start(|_, index| response(["429 Slow", "503 Busy", "200 OK"][index], "ok"));
    assert_eq!(fetch(Fetch::get(&busy.url)).await.as_deref(), Ok("ok"));
    let large = "x".repeat(http::DOCUMENT_BYTES_MAX + 1);
    for (raw, attempts, told) in [
        (
            response("400 Bad", r#"{"error":"invalid_scope","error_description":"no\nway \u001b"}"#),
            1,
            r"invalid_scope: no way \u{1b}",
        ),
        (
            response("401 No", r#"{"errorCode":"E1","errorSummary":"hush-hush is wrong"}"#),
            1,
            "E1: (hidden) is wrong",
        ),
        (response("502 Bad", "<h1>Gateway</h1>"), 3, "502 Bad Gateway: <h1>Gateway</h1> (after 3 attempts)"),
        (response("429 Slow\r\nRetry-After: 3600", ""), 1, "429 Too Many Requests"),
        (response("200 OK", &large), 1, "larger than 1 MiB"),
        ("SSH-2.0\r\n".into(), 1, "not valid HTTP"),
    ] {
        let issuer = Issuer::start(move |_, _| raw.clone());
        let error = fetch(Fetch::post(&issuer.url, "a=b", Some("aWQ6aHVzaC1odXNo"))).await.expect_err(told);
        assert!(error.contains(told), "{error}");
        assert_eq!(issuer.requests().len(), attempts, "{error}");
    }
    for unfinished in ["", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nslow"] {
        let issuer = Issuer::start(move |_, _| unfinished.into());
        let mut impatient = settings(&[], &TlsSettings::default());
        impatient.read_timeout_ms = 20;
        assert!(
            fetch_with(impatient, Fetch::get(&issuer.url)).await.expect_err("late").contains("within 20 ms")
        );
    }
    for url in ["issuer", "ftp://127.0.0.1/", "http://", "http://127.0.0.1:x/", "http://127.0.0.1:70000/"] {
        assert!(fetch(Fetch::get(url)).await.expect_err(url).contains("not a valid"), "{url}");
    }
}

/// Goal: proxies are chosen as by curl and by Java, and one that cannot be used is never bypassed.
#[tokio::test]
async fn proxies_are_used() {
    let issuer = Issuer::start(|_, _| response("200 OK", "direct"));
    let proxy = Issuer::start(|request, _| match request.starts_with("CONNECT") {
        true => "HTTP/1.1 200 Connected\r\n\r\n".into(),
        false => response("200 OK", "proxied"),
    });
    let port = proxy.url.rsplit(':').next().expect("a port");
    let (host, port) = (("http.proxyHost", "127.0.0.1"), ("http.proxyPort", port));
    for (environment, expected) in [
        (&[("http_proxy", &*proxy.url)][..], "proxied"),
        (&[("ALL_PROXY", &proxy.url)], "proxied"),
        (&[("https_proxy", &proxy.url)], "direct"),
        (&[("HTTP_PROXY", &proxy.url), ("no_proxy", "a.test, 127.0.0.0/8")], "direct"),
        (&[("http_proxy", &proxy.url), ("NO_PROXY", "*")], "direct"),
        (&[host, port], "direct"),
        (&[host, port, ("http.nonProxyHosts", "")], "proxied"),
        (&[("http_proxy", "ftp://127.0.0.1")], "http_proxy must name"),
    ] {
        let told = fetch_with(settings(environment, &TlsSettings::default()), Fetch::get(&issuer.url)).await;
        assert!(
            told.as_ref().unwrap_or_else(|error| error).starts_with(expected),
            "{environment:?}: {told:?}"
        );
    }
    assert!(proxy.requests()[0].starts_with(&format!("GET {}/ ", issuer.url)));

    let directory = tempfile::tempdir().expect("a directory");
    let (secure, trust) = Issuer::start_tls(directory.path(), |_, _| response("200 OK", "secure"));
    let with_user = proxy.url.replace("//", "//a:b@");
    let tunnelled =
        fetch_with(settings(&[("https_proxy", &with_user)], &trust), Fetch::get(&secure.url)).await;
    assert_eq!(tunnelled.as_deref(), Ok("secure"));
    let connect = proxy.requests().pop().expect("a request");
    assert!(connect.starts_with("CONNECT") && connect.contains("Basic YTpi"), "{connect}");
    assert!(!secure.requests()[0].contains("YTpi"));
}
