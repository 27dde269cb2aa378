//! The figures as a page: how long transfers took, and how many there were each second.

use std::fmt::{self, Write};

use super::course::Course;
use super::latencies;
use super::measured::Measured;
use crate::html::opening;

const STYLE: &str = "body{font:16px/1.5 system-ui,sans-serif;max-width:64rem;margin:2rem auto;padding:0 1rem;color:#222;background:#fff}\
 pre{white-space:pre-wrap}svg{width:100%;height:auto}text{font-size:14px;fill:currentColor}\
 .recorded{fill:#d80;color:#b60}.sealed{fill:#28c;color:#16a}path{fill-opacity:.4;stroke:currentColor}\
 @media(prefers-color-scheme:dark){body{background:#181818;color:#ddd}}";

/// The page of a measurement that people were told in these words.
pub(super) fn page(measured: &Measured, words: &str) -> String {
    let mut html = String::new();
    write_page(&mut html, measured, words).expect("writing to a string does not fail");
    html
}

fn write_page(html: &mut String, measured: &Measured, words: &str) -> fmt::Result {
    write!(
        html,
        "{}<pre>{words}</pre>\
         <p><b class=recorded>■</b> recorded, on the disks of a majority. <b class=sealed>■</b> sealed, signed by all.</p>\
         <h2>Transfers each second</h2>",
        opening("bulla bench", STYLE)
    )?;
    let of = |figures: fn(&Course) -> Vec<u64>| [figures(&measured.recorded), figures(&measured.sealed)];
    chart(html, &of(|course| course.each_second.clone()), |second| format!("{} s", second + 1))?;
    html.write_str("<h2>Transfers by how long they took</h2>")?;
    chart(html, &of(|course| course.latencies.steps()), |step| format!("{:.1} ms", latencies::step_ms(step)))
}

/// Two rows of figures as steps, one before the other, from the first that is not nothing. `mark` tells where a step
/// ends.
fn chart(html: &mut String, [recorded, sealed]: &[Vec<u64>; 2], mark: impl Fn(usize) -> String) -> fmt::Result {
    let begins = |figures: &[u64]| figures.iter().take_while(|figure| **figure == 0).count();
    let (first, end) = (begins(recorded).min(begins(sealed)), recorded.len().max(sealed.len()));
    let most = recorded.iter().chain(sealed).copied().max().unwrap_or_default().max(1);
    let x = |step: usize| WIDTH * (step - first) as f64 / (end - first) as f64;
    write!(html, "<svg viewBox='0 0 {WIDTH} {}'><text y=14>{most}</text>", HEIGHT + 20.0)?;
    for (name, figures) in [("recorded", recorded), ("sealed", sealed)] {
        write!(html, "<path class={name} d='M0 {HEIGHT}")?;
        for (step, figure) in figures.iter().enumerate().skip(first) {
            write!(html, "V{:.1}H{:.1}", HEIGHT * (1.0 - *figure as f64 / most as f64), x(step + 1))?;
        }
        write!(html, "V{HEIGHT}Z'/>")?;
    }
    for step in (first..end).step_by((end - first).div_ceil(MARKS).max(1)) {
        write!(html, "<text text-anchor=end x={:.1} y={}>{}</text>", x(step + 1), HEIGHT + 16.0, mark(step))?;
    }
    html.write_str("</svg>")
}

const WIDTH: f64 = 1_000.0;
const HEIGHT: f64 = 260.0;
/// As many marks find room below a chart.
const MARKS: usize = 12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_has_a_step_as_high_as_each_figure() {
        let mut html = String::new();
        chart(&mut html, &[vec![0, 50, 100], vec![0, 25]], |step| format!("<{step}>")).unwrap();
        assert!(html.contains("class=recorded d='M0 260V130.0H500.0V0.0H1000.0V260Z'"), "{html}");
        assert!(html.contains("class=sealed d='M0 260V195.0H500.0V260Z'"), "{html}");
        assert!(html.contains("x=500.0 y=276><1></text>"), "{html}");
    }
}
