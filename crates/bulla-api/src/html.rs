//! What all pages for people have in common: how they are asked for and begin, and that no text in them becomes markup.

use axum::http::HeaderMap;

/// Whether a request is for a page, as that of a person's browser is.
pub(crate) fn is_wanted(headers: &HeaderMap) -> bool {
    crate::accept::accepts(headers, "text/html")
}

/// A page up to its heading, which is its title too.
pub(crate) fn opening(title: &str, style: &str) -> String {
    format!(
        "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content='width=device-width'>\
         <title>{title}</title><style>{style}</style><h1>{title}</h1>"
    )
}

/// Names come from callers: none of them may become markup.
pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;").replace('\'', "&#39;")
}
