//! SASL requests on a connection that has no other request in flight.

use std::io;

use klamm_common::security::sasl::{AUTHENTICATE_VERSION, HANDSHAKE_VERSION};
use klamm_wire::ApiKey;
use klamm_wire::frame::{self, RequestHeader};
use klamm_wire::messages::{Request, Response};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::frames::FrameReader;
use crate::writing::write_all;

/// Sends a `SaslHandshake` or `SaslAuthenticate` request, and reads its response.
///
/// # Errors
/// The connection is closed, or the response is invalid.
pub async fn ask(
    request: Request,
    reader: &mut (impl AsyncRead + Unpin),
    writer: &mut (impl AsyncWrite + Unpin),
    frames: &mut FrameReader,
) -> io::Result<Response> {
    let api_key = request.api_key();
    let api_version = if api_key == ApiKey::SaslHandshake { HANDSHAKE_VERSION } else { AUTHENTICATE_VERSION };
    let header = RequestHeader { api_key, api_version, correlation_id: 0, client_id: None };
    let wrong = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let request = frame::encode_request(&header, &request).map_err(|error| wrong(error.to_string()))?;
    write_all(writer, request.into_vec()).await?;
    loop {
        if let Some(frame) = frames.take().map_err(|error| wrong(error.to_string()))? {
            let why = match frame::decode_response(frame, api_key, api_version) {
                Ok((0, response)) => return Ok(response),
                Ok((found, _)) => format!("correlation id {found} does not match the expected 0"),
                Err(error) => error.to_string(),
            };
            return Err(wrong(format!("invalid {} response: {why}", api_key.name())));
        }
        if frames.fill(reader).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}
