//! The requests of the sinks over HTTP.

use std::io::{self, ErrorKind};
use std::time::Duration;

use http_body_util::{BodyExt as _, Limited};
use klamm_connect_api::remote::TlsMode;
use klamm_connect_api::{Payload, Reply};
use klamm_connect_sinks::calls::{HttpCall, HttpReply};
use klamm_net_client::TokioPlatform;
use klamm_net_client::http::{Client, Settings, body};
use klamm_service::CallError;
use klamm_service::http::{HeaderMap, Request};
use object_store::aws::{AwsAuthorizer, AwsCredential};

const RESPONSE_BYTES_MAX: usize = 64 << 20;

pub(crate) async fn execute(call: &HttpCall) -> Result<Reply, CallError> {
    let client = match call.client.as_ref().and_then(Payload::get::<Client>) {
        Some(client) => client.clone(),
        None => open(call).await?,
    };
    let mut request = Request::new(body(call.body.clone()));
    *request.method_mut() = call.method.clone();
    *request.uri_mut() = call.url.clone();
    *request.headers_mut() = signed_headers(call)?;
    let (head, content) = client.send(request).await.map_err(|error| failure(call, &error))?.into_parts();
    let limit = Some(call.options.read_timeout_ms).filter(|ms| *ms > 0).unwrap_or(u32::MAX);
    let read = Limited::new(content, RESPONSE_BYTES_MAX).collect();
    let body = match tokio::time::timeout(Duration::from_millis(limit.into()), read).await {
        Ok(Ok(body)) => body.to_bytes(),
        Ok(Err(error)) => return Err(failure(call, &io::Error::other(error))),
        Err(elapsed) => return Err(failure(call, &elapsed.into())),
    };
    Ok(Reply::new(HttpReply {
        client: Payload::new(client),
        status: head.status,
        headers: head.headers,
        body,
    }))
}

async fn open(call: &HttpCall) -> Result<Client, CallError> {
    let mut settings = Settings::default();
    // Without stores of its own, the client opens the system's when it first needs them.
    if call.url.scheme_str() == Some("https") || call.options.tls.mode != TlsMode::VerifyFull {
        settings.opened_tls = crate::tls::open(&call.options.tls).await?;
    }
    settings.connect_timeout_ms = call.options.connect_timeout_ms;
    settings.read_timeout_ms = call.options.read_timeout_ms;
    Ok(Client::new(&TokioPlatform::current(), settings))
}

fn failure(call: &HttpCall, error: &io::Error) -> CallError {
    let server = call.url.authority().map(ToString::to_string).unwrap_or_default();
    let message = format!("The request to {server} has failed: {error}").into();
    match error.kind() {
        ErrorKind::InvalidData | ErrorKind::InvalidInput => CallError::Refused(message),
        ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => {
            CallError::NotSent(message)
        }
        _ => CallError::Unknown(message),
    }
}

fn signed_headers(call: &HttpCall) -> Result<HeaderMap, CallError> {
    let Some(signature) = &call.signature else { return Ok(call.headers.clone()) };
    let [key_id, secret_key] = signature.keys.each_ref().map(|key| key.reveal().to_owned());
    let credential = AwsCredential { key_id, secret_key, token: None };

    let mut request = Request::new(call.body.clone().into());
    (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) =
        (call.method.clone(), call.url.clone(), call.headers.clone());
    let signed = AwsAuthorizer::new(&credential, &signature.service, &signature.region)
        .try_authorize(&mut request, None);
    signed.map_err(|error| CallError::Refused(format!("Cannot sign the request: {error}").into()))?;
    Ok(request.into_parts().0.headers)
}
