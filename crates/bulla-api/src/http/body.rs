//! The body of a request: of a media type that the route takes, no longer and no slower than allowed.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::{FromRequest, Request};
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use bulla_client::{ANSWERS_MEDIA_TYPE, TRANSFERS_MEDIA_TYPE};
use bytes::{Bytes, BytesMut};
use futures::{FutureExt, StreamExt};
use serde::de::{DeserializeOwned, IgnoredAny};

use super::app::App;
use super::caller::Caller;
use super::connections::Place;
use super::errors::{ApiError, Fault};
use super::room::{Held, SHORT_BODY_BYTES};
use crate::accept::accepts;

/// A body as it arrived.
pub(crate) enum Posted {
    /// `application/json`.
    Json(Bytes, Sender),
    /// `application/vnd.bulla.transfers`.
    Transfers(Bytes, Sender, AnswersAs),
}

/// How encoded transfers are to be answered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnswersAs {
    Json,
    Compact,
}

/// A JSON body of one shape.
pub(crate) struct Json<T>(pub(crate) T, pub(crate) Sender);

/// Who sent a body, as long as the server works on it: with the room that a long one takes, and a place that nobody else gets.
pub(crate) struct Sender {
    pub(super) caller: Caller,
    held: Held,
    /// Without a socket there is none to lose.
    place: Option<Arc<Place>>,
}

impl Sender {
    /// Waits for something that the server does not do for this sender alone, until the server stops; whether it came.
    /// Others may have room and place meanwhile.
    pub(super) async fn wait_for(self, event: impl Future<Output = bool>) -> bool {
        drop(self.held);
        let Some(place) = &self.place else { return event.await };
        place.wait(true);
        let came = tokio::select! {
            biased; // What is there already counts.
            came = event => came,
            () = place.server_stops() => false,
        };
        place.work().await;
        came
    }
}

impl FromRequest<App> for Posted {
    type Rejection = ApiError;

    async fn from_request(request: Request, app: &App) -> Result<Posted, ApiError> {
        let encoded = match media_type(request.headers()).as_deref() {
            Some("application/json") => None,
            Some(TRANSFERS_MEDIA_TYPE) if accepts(request.headers(), ANSWERS_MEDIA_TYPE) => Some(AnswersAs::Compact),
            Some(TRANSFERS_MEDIA_TYPE) => Some(AnswersAs::Json),
            _ => return Err(unsupported("application/json or application/vnd.bulla.transfers")),
        };
        let (body, sender) = receive(request, app).await?;
        Ok(match encoded {
            Some(answers) => Posted::Transfers(body, sender, answers),
            None => Posted::Json(body, sender),
        })
    }
}

impl<T: DeserializeOwned> FromRequest<App> for Json<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, app: &App) -> Result<Json<T>, ApiError> {
        if media_type(request.headers()).as_deref() != Some("application/json") {
            return Err(unsupported("application/json"));
        }
        let (body, sender) = receive(request, app).await?;
        Ok(Json(parse(&body)?, sender))
    }
}

/// Reads a JSON object.
///
/// # Errors
/// `malformed_json` when it is no JSON, `invalid_request` when it is not of this shape.
pub(crate) fn parse<'a, T: serde::Deserialize<'a>>(body: &'a [u8]) -> Result<T, ApiError> {
    object(body).ok_or_else(|| refused(body, "a request is a JSON object"))?.map_err(|error| refused(body, error))
}

/// The same without looking for what is wrong; `None` when it does not begin as an object does.
pub(super) fn object<'a, T: serde::Deserialize<'a>>(body: &'a [u8]) -> Option<serde_json::Result<T>> {
    // Serde would take an array for the fields in their order: nobody should come to rely on that.
    (body.trim_ascii_start().first() == Some(&b'{')).then(|| match str::from_utf8(body) {
        // Else each string is looked at by itself.
        Ok(text) => serde_json::from_str(text),
        Err(_) => serde_json::from_slice(body),
    })
}

/// Whether it is JSON at all is asked again here: serde blames the syntax for some wrong types.
fn refused(body: &[u8], error: impl ToString) -> ApiError {
    match serde_json::from_slice::<IgnoredAny>(body) {
        Ok(_) => ApiError::request(Fault::InvalidRequest, error),
        Err(error) => ApiError::request(Fault::MalformedJson, format!("the body is not JSON: {error}")),
    }
}

async fn receive(request: Request, app: &App) -> Result<(Bytes, Sender), ApiError> {
    let place = request.extensions().get::<Arc<Place>>().cloned();
    let caller = request.extensions().get::<Caller>().cloned().expect("every route asks who calls");
    let mut body = pin!(collect(request.into_body(), app));
    // A short one has come with its head.
    let (body, held) = match body.as_mut().now_or_never() {
        Some(whole) => whole,
        None => in_time(body, place.as_deref(), app).await?,
    }?;
    Ok((body, Sender { caller, held, place }))
}

/// Waits for the rest of a body. Its sender may lose its place meanwhile.
async fn in_time<T>(body: impl Future<Output = T>, place: Option<&Place>, app: &App) -> Result<T, ApiError> {
    let time = Duration::from_millis(u64::from(app.limits().body_ms_max));
    if let Some(place) = place {
        place.wait(false);
    }
    let received = tokio::time::timeout(time, body).await;
    if let Some(place) = place {
        place.work().await;
    }
    received.map_err(|_late| {
        ApiError::request(Fault::BodyTooSlow, format!("the body was not complete after {} ms", time.as_millis()))
    })
}

async fn collect(body: Body, app: &App) -> Result<(Bytes, Held), ApiError> {
    let bytes_max = usize::try_from(app.limits().body_bytes_max).unwrap_or(usize::MAX);
    let too_large = || ApiError::request(Fault::BodyTooLarge, format!("a body has at most {bytes_max} bytes"));
    // One that says so is refused before it is sent.
    if body.size_hint().lower() > bytes_max as u64 {
        return Err(too_large());
    }
    let mut pieces = body.into_data_stream();
    let (mut received, mut held) = (BytesMut::new(), Held::default());
    while let Some(piece) = pieces.next().await {
        let piece = piece.map_err(|error| ApiError::request(Fault::BodyIncomplete, error))?;
        let length = received.len() + piece.len();
        if length > bytes_max {
            return Err(too_large());
        }
        if length > SHORT_BODY_BYTES {
            app.room.hold(&mut held, length - received.len().max(SHORT_BODY_BYTES))?;
        }
        received.extend_from_slice(&piece);
    }
    Ok((received.freeze(), held))
}

/// The media type without its parameters, in lower case.
fn media_type(headers: &HeaderMap) -> Option<String> {
    let text = headers.get(CONTENT_TYPE)?.to_str().ok()?;
    Some(text.split(';').next()?.trim().to_ascii_lowercase())
}

fn unsupported(takes: &str) -> ApiError {
    ApiError::request(Fault::UnsupportedMediaType, format!("this route takes {takes}"))
}
