//! One request to a cluster: which server is asked, how often, and what counts as an answer.

use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bulla_sealing::Policy;
use bytes::{Bytes, BytesMut};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, LOCATION, RETRY_AFTER};
use reqwest::redirect;
use reqwest::{RequestBuilder, Url};
use serde::de::DeserializeOwned;
use uuid::Uuid;

use crate::failure::Failure;
use crate::pause::pause;
use crate::{ClientError, ClientOptions, Problem, https};

/// A server that is there answers at once, and one that lets every packet drop would take as long as the whole attempt.
const CONNECT_MAX: Duration = Duration::from_secs(5);
/// How long an answer may take before the server is asked whether it lives at all.
const LOOK_AFTER: Duration = Duration::from_secs(2);
/// Twice the longest answer of this API, a certificate: the most that a server which lies can make a client hold.
const BODY_BYTES_MAX: usize = 64 << 20;
/// Below the time after which a server closes a connection that asks for nothing.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// The servers of a cluster, and how patient to be with them.
pub(crate) struct Exchange {
    http: reqwest::Client,
    endpoints: Vec<Url>,
    /// The ledger that is meant, if the caller knows it.
    ledger_id: Option<Uuid>,
    /// The endpoint that answered last; the next request begins there.
    preferred: AtomicUsize,
    attempts_max: u32,
    /// For one attempt; those that wait for sealing may take longer.
    timeout: Duration,
}

/// A successful answer.
pub(crate) struct Answer {
    pub(crate) endpoint: Url,
    pub(crate) status: u16,
    pub(crate) body: Bytes,
    /// The header `Bulla-Payload`.
    pub(crate) of_payloads: Option<String>,
}

/// Why no attempt gave anything.
struct Unanswered {
    error: ClientError,
    /// Whether one of them may have been done all the same, and its answer lost.
    may_be_done: bool,
}

impl Exchange {
    pub(crate) fn new(options: &ClientOptions) -> Result<Exchange, ClientError> {
        let endpoints: Vec<Url> = options
            .endpoints
            .iter()
            .map(|endpoint| {
                Url::parse(endpoint)
                    .ok()
                    .filter(|url| ["http", "https"].contains(&url.scheme()) && url.has_host())
                    .ok_or_else(|| ClientError::BadEndpoint { endpoint: endpoint.clone() })
            })
            .collect::<Result<_, _>>()?;
        if endpoints.is_empty() {
            return Err(ClientError::NoEndpoint);
        }
        let mut http = match &options.authority {
            Some(pem) => https::trusting(options.timeout, https::authorities(pem)?),
            None => {
                let urls: Vec<&str> = endpoints.iter().map(Url::as_str).collect();
                https::trusting_this_machine(options.timeout, &urls)
            }
        };
        if let Some(token) = &options.token {
            if let Some(endpoint) = endpoints.iter().find(|endpoint| is_in_the_clear(endpoint)) {
                return Err(ClientError::TokenInTheClear { endpoint: endpoint.to_string() });
            }
            http = http.default_headers(bearer(token)?);
        }
        if options.linearizable {
            let read = (HeaderName::from_static("bulla-read"), HeaderValue::from_static("linearizable"));
            http = http.default_headers(HeaderMap::from_iter([read]));
        }
        if endpoints.iter().any(is_this_machine) {
            // A proxy is another machine: it could read the token, and does not reach this one. The other endpoints do without
            // it too.
            http = http.no_proxy();
        }
        // Nobody may lead a token to where it would not have been sent, nor make a read of a write.
        http = http.redirect(redirect::Policy::none());
        let http =
            http.connect_timeout(CONNECT_MAX).pool_idle_timeout(IDLE_MAX).build().map_err(ClientError::Unreachable)?;
        Ok(Exchange {
            http,
            endpoints,
            ledger_id: options.policy.as_ref().map(Policy::ledger_id),
            preferred: AtomicUsize::new(0),
            attempts_max: options.attempts_max.max(1),
            timeout: options.timeout,
        })
    }

    /// As [`Exchange::send`], for what is recorded under these ids. It may be sent twice this way, which is safe: they are the
    /// same each time. Where nobody knows whether it was recorded, the error has them; also where `take` cannot tell from
    /// the answer.
    pub(crate) async fn write<T>(
        &self,
        path: &[&str],
        record_ids: Vec<Uuid>,
        request: impl Fn(&reqwest::Client, Url) -> RequestBuilder,
        take: impl Fn(Answer) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let request = |http: &reqwest::Client, url| self.meant(request(http, url));
        let answered = self.ask(path, request, |answer| take(answer).map_err(Failure::Final)).await;
        answered.map_err(|Unanswered { error, may_be_done }| match may_be_done {
            true => error.undecided(record_ids),
            false => error,
        })
    }

    /// Has other ledgers refuse the request: what is recorded in the wrong one stays there for ever.
    pub(crate) fn meant(&self, request: RequestBuilder) -> RequestBuilder {
        match self.ledger_id {
            Some(ledger_id) => request.header("Bulla-Ledger", ledger_id.to_string()),
            None => request,
        }
    }

    /// Sends what `request` makes of the path below one endpoint after another, until one answers,
    /// one refuses for good, or the attempts are used up.
    pub(crate) async fn send(
        &self,
        path: &[&str],
        request: impl Fn(&reqwest::Client, Url) -> RequestBuilder,
    ) -> Result<Answer, ClientError> {
        self.send_for(path, request, Ok).await
    }

    /// As [`Exchange::send`], for what `take` makes of the answer: it may turn one away, and another server is asked.
    pub(crate) async fn send_for<T>(
        &self,
        path: &[&str],
        request: impl Fn(&reqwest::Client, Url) -> RequestBuilder,
        take: impl Fn(Answer) -> Result<T, Failure>,
    ) -> Result<T, ClientError> {
        self.ask(path, request, take).await.map_err(|unanswered| unanswered.error)
    }

    async fn ask<T>(
        &self,
        path: &[&str],
        request: impl Fn(&reqwest::Client, Url) -> RequestBuilder,
        take: impl Fn(Answer) -> Result<T, Failure>,
    ) -> Result<T, Unanswered> {
        let (mut attempt, mut may_be_done) = (0, false);
        loop {
            let at = self.preferred.load(Ordering::Relaxed) % self.endpoints.len();
            let endpoint = &self.endpoints[at];
            let (answer, is_silent) = tokio::select! {
                answer = self.attempt(endpoint, request(&self.http, below(endpoint, path))) => (answer, false),
                silent = self.silence(endpoint) => (Err(silent), true),
            };
            let failure = match answer.and_then(&take) {
                Ok(taken) => return Ok(taken),
                Err(failure) => failure,
            };
            attempt += 1;
            may_be_done = is_silent || failure.may_be_done(may_be_done);
            if let Failure::Passing(..) = failure {
                // Only if nobody else moved on meanwhile, or two callers would skip a server.
                let next = (at + 1) % self.endpoints.len();
                let _ = self.preferred.compare_exchange(at, next, Ordering::Relaxed, Ordering::Relaxed);
            }
            match failure {
                Failure::Passing(_, after) if attempt < self.attempts_max => {
                    tokio::time::sleep(pause(attempt, self.endpoints.len(), after)).await;
                }
                Failure::Passing(error, _) | Failure::Final(error) => return Err(Unanswered { error, may_be_done }),
            }
        }
    }

    /// Resolves once a server does not even say that it lives: it hangs, or nothing comes back from it. One that takes long
    /// over an answer does say so. Where there is no other server to ask, it has as long for that as for a whole attempt.
    async fn silence(&self, endpoint: &Url) -> Failure {
        let (look_after, answer_max) = match self.endpoints.len() {
            1 => (self.timeout, self.timeout),
            _ => (LOOK_AFTER, CONNECT_MAX),
        };
        loop {
            tokio::time::sleep(look_after).await;
            let asked = self.http.get(below(endpoint, &["livez"])).timeout(answer_max).send().await;
            if let Err(error) = asked {
                return Failure::Passing(ClientError::Unreachable(error), None);
            }
        }
    }

    async fn attempt(&self, endpoint: &Url, request: RequestBuilder) -> Result<Answer, Failure> {
        let unreachable = |error| Failure::Passing(ClientError::Unreachable(error), None);
        let mut response = request.send().await.map_err(unreachable)?;
        let status = response.status();
        let is_problem = response
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|value| value.as_bytes().starts_with(Problem::MEDIA_TYPE.as_bytes()));
        let after = response
            .headers()
            .get(RETRY_AFTER)
            .and_then(|value| value.to_str().ok()?.parse().ok())
            .map(Duration::from_secs);
        let header = |name: &str| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        let (location, of_payloads) = (header(LOCATION.as_str()), header("bulla-payload"));
        let mut answer =
            Answer { endpoint: endpoint.clone(), status: status.as_u16(), body: Bytes::new(), of_payloads };
        let mut body = BytesMut::new();
        while let Some(piece) = response.chunk().await.map_err(unreachable)? {
            body.extend_from_slice(&piece);
            if body.len() > BODY_BYTES_MAX {
                let too_long = answer.unintelligible(&format!("it is longer than {BODY_BYTES_MAX} bytes"));
                return Err(Failure::Final(too_long));
            }
        }
        answer.body = body.freeze();
        if status.is_success() {
            return Ok(answer);
        }
        match serde_json::from_slice::<Problem>(&answer.body) {
            Ok(problem) if is_problem && problem.retryable => {
                Err(Failure::Passing(ClientError::Refused(Box::new(problem)), after))
            }
            Ok(problem) if is_problem => Err(Failure::Final(ClientError::Refused(Box::new(problem)))),
            // Something between us and the server answered in its place.
            _ => {
                let error = answer.unintelligible(&match location {
                    Some(location) => format!("it leads to {location}; write that address instead"),
                    None => "no problem+json".to_owned(),
                });
                match status.is_server_error() || [408, 429].contains(&answer.status) {
                    true => Err(Failure::Passing(error, after)),
                    false => Err(Failure::Final(error)),
                }
            }
        }
    }
}

impl Answer {
    /// The body as JSON.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        let text = str::from_utf8(&self.body).map_err(|error| self.unintelligible(&error.to_string()))?;
        serde_json::from_str(text).map_err(|error| self.unintelligible(&error.to_string()))
    }

    /// The body as text.
    pub(crate) fn text(&self) -> Result<String, ClientError> {
        String::from_utf8(self.body.to_vec()).map_err(|error| self.unintelligible(&error.to_string()))
    }

    pub(crate) fn unintelligible(&self, what: &str) -> ClientError {
        ClientError::Unintelligible { endpoint: self.endpoint.to_string(), status: self.status, what: what.to_owned() }
    }
}

/// Whether other machines could read what is sent there.
fn is_in_the_clear(endpoint: &Url) -> bool {
    endpoint.scheme() != "https" && !is_this_machine(endpoint)
}

fn is_this_machine(endpoint: &Url) -> bool {
    let host = endpoint.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host.parse().map_or(host == "localhost", |ip: IpAddr| ip.is_loopback())
}

/// The header that shows the token.
fn bearer(token: &str) -> Result<HeaderMap, ClientError> {
    let is_word = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
    let value = HeaderValue::from_str(&format!("Bearer {token}")).ok().filter(|_| is_word);
    let mut value = value.ok_or(ClientError::BadToken)?;
    value.set_sensitive(true);
    Ok(HeaderMap::from_iter([(AUTHORIZATION, value)]))
}

fn below(endpoint: &Url, path: &[&str]) -> Url {
    let mut url = endpoint.clone();
    if let Ok(mut segments) = url.path_segments_mut() {
        segments.pop_if_empty().extend(path);
    }
    url
}
