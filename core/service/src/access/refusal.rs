//! The gate's own responses.

use http::header::{RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderName, HeaderValue, StatusCode};

use crate::routes::BASIC_CHALLENGE;
use crate::{Body, Cx, ExchangeId, ResponseHead};

/// Why a request does not reach its service.
#[derive(Clone, Debug)]
pub(super) enum Refusal {
    /// The reason is only for the audit log.
    Unauthenticated(String),
    Forbidden(String),
    /// The cluster cannot be asked.
    Unavailable(String),
}

impl Refusal {
    pub(super) fn reason(&self) -> &str {
        let (Self::Unauthenticated(reason) | Self::Forbidden(reason) | Self::Unavailable(reason)) = self;
        reason
    }

    pub(super) fn send<C>(&self, cx: &mut Cx<'_, C>, id: ExchangeId, is_enforced: bool) {
        let value = HeaderValue::from_static;
        let (mut head, code, message) = match self {
            Self::Unauthenticated(_) => {
                let head = ResponseHead::new(StatusCode::UNAUTHORIZED)
                    .header(WWW_AUTHENTICATE, value(BASIC_CHALLENGE))
                    .header(WWW_AUTHENTICATE, value("Bearer realm=\"klamm\""));
                (head, 401, "Unauthorized")
            }
            Self::Forbidden(reason) => (ResponseHead::new(StatusCode::FORBIDDEN), 40301, &**reason),
            Self::Unavailable(reason) => (
                ResponseHead::new(StatusCode::SERVICE_UNAVAILABLE).header(RETRY_AFTER, value("1")),
                503,
                &**reason,
            ),
        };
        // The console leaves authorization to a service that sends this.
        head.headers.extend(is_enforced.then(|| (HeaderName::from_static("klamm-access"), value("cluster"))));

        let body = serde_json::json!({"error_code": code, "message": message}).to_string();
        cx.respond_with(id, head.content_type("application/json"), Body::Full(body.into()));
    }
}
