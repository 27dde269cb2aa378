//! Requests are counted and timed by their route, so that ids in paths make no new series.

use std::sync::OnceLock;
use std::time::Duration;

use axum::http::{Method, StatusCode};
use metrics::{Counter, Histogram, counter, histogram};

/// A caller may make up methods; all that are not named here share the last one's series.
const METHODS: [&str; 4] = ["GET", "HEAD", "POST", "other"];

/// The series of one route. The usual ones are looked up once, when they have something to tell.
pub(super) struct RouteMetrics {
    route: &'static str,
    seconds: [OnceLock<Histogram>; METHODS.len()],
    answered_ok: [OnceLock<Counter>; METHODS.len()],
}

impl RouteMetrics {
    pub(super) fn new(route: &'static str) -> RouteMetrics {
        RouteMetrics { route, seconds: Default::default(), answered_ok: Default::default() }
    }

    /// Starts at 0 the series of refused writes. An alert on `increase` misses the first step of a series that was not there.
    pub(super) fn expect_writes(&self) {
        super::metrics::recorder();
        for status in ["429", "500", "503", "507"] {
            counter!("bulla_http_requests_total", "method" => "POST", "route" => self.route, "status" => status)
                .increment(0);
        }
    }

    pub(super) fn answered(&self, method: &Method, status: StatusCode, took: Duration) {
        let at = METHODS.iter().position(|named| method == named).unwrap_or(METHODS.len() - 1);
        let (method, route) = (METHODS[at], self.route);
        let seconds = || histogram!("bulla_http_request_seconds", "method" => method, "route" => route);
        self.seconds[at].get_or_init(seconds).record(took);
        let answered = || {
            let status = status.as_str().to_owned();
            counter!("bulla_http_requests_total", "method" => method, "route" => route, "status" => status)
        };
        match status {
            StatusCode::OK => self.answered_ok[at].get_or_init(answered).increment(1),
            _ => answered().increment(1),
        }
    }
}
