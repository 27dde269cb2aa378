//! The `Accept` header of a request.

use axum::http::HeaderMap;
use axum::http::header::ACCEPT;

/// Whether the caller asks for this media type by name, with a weight above 0.
pub(crate) fn accepts(headers: &HeaderMap, media_type: &str) -> bool {
    let is_zero = |parameter: &str| {
        let weight = parameter.split_once('=').filter(|(name, _)| name.eq_ignore_ascii_case("q"));
        weight.is_some_and(|(_, weight)| weight.parse() == Ok(0.0))
    };
    let values = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|range| {
        let mut parts = range.split(';').map(str::trim);
        parts.next().is_some_and(|named| named.eq_ignore_ascii_case(media_type)) && !parts.any(is_zero)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_weight_of_zero_refuses_a_media_type() {
        let html = |value: &str| accepts(&HeaderMap::from_iter([(ACCEPT, value.parse().unwrap())]), "text/html");
        assert!(["text/html", "*/*, TEXT/HTML; q=0.001", "text/html;level=0"].into_iter().all(html));
        assert!(!["text/html;q=0", "*/*, text/html; Q=0.000", "*/*", "text/html5"].into_iter().any(html));
    }
}
