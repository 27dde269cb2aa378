//! What the page for operators tells them to watch, call and set is there.

use crate::assert_none;
use crate::tree::read;

#[test]
fn every_metric_route_and_setting_on_the_page_for_operators_is_there() {
    let page = read("crates/bulla-api/OPERATING.md");
    let metrics = read("crates/bulla-api/src/http/metric_help.rs");
    let routes = read("crates/bulla-api/src/http/routes.rs");
    let settings = read("cluster.toml");
    let is_there = |name: &&str| match name {
        metric if metric.starts_with("bulla_") => metrics.contains(&format!("\"{metric}\"")),
        route if route.starts_with('/') => routes.contains(&format!("route(\"{route}\"")),
        setting => settings.lines().any(|line| line.trim_start_matches("# ").starts_with(&format!("{setting} = "))),
    };
    let missing: Vec<String> = names(&page).into_iter().filter(|name| !is_there(name)).map(str::to_owned).collect();
    assert_none(&missing, "operators look for these in vain: correct crates/bulla-api/OPERATING.md");
}

/// Every word of the code within lines of `markdown` that can only be the name of a metric, a route or a setting.
fn names(markdown: &str) -> Vec<&str> {
    let code = markdown.split('`').skip(1).step_by(2).filter(|code| !code.contains('\n'));
    let words = code.flat_map(|code| code.split(|c: char| !(c.is_ascii_alphanumeric() || "_/".contains(c))));
    words.filter(|word| word.starts_with('/') || word.contains('_')).collect()
}

#[test]
fn names_are_found_in_code_and_not_in_blocks_or_prose() {
    let page =
        "a_word, `/readyz`\n```yaml\njob_name: x\n```\n`rate(bulla_x_total[5m]) > 0` of `bytes_max`, `set-aside/`\n";
    assert_eq!(names(page), ["/readyz", "bulla_x_total", "bytes_max"]);
}
