//! Texts from elsewhere, as people are shown them: nothing in them moves the cursor, hides, or passes for a line of a command.

use std::fmt::Write;
use std::path::Path;

use bulla_ledger::is_invisible;

/// On one line: a name, an address, a sentence that a server said.
pub(crate) fn one_line(text: &str) -> String {
    escaped(text, &[])
}

/// On lines of its own, as a payload has them. Those after the first begin after so many spaces, and so never where a line
/// of the command does.
pub(crate) fn indented(text: &str, columns: usize) -> String {
    let lines: Vec<String> = text.lines().map(|line| escaped(line, &['\t'])).collect();
    lines.join(&format!("\n{:columns$}", ""))
}

/// All that a command says. Its lines are its own by now.
pub(crate) fn all_lines(text: &str) -> String {
    escaped(text, &['\n', '\t'])
}

/// The same JSON. What is hidden stands in its strings only, but for white space between its parts.
pub(crate) fn json(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_ascii() && c != '\u{7f}' || !is_hidden(c) {
            shown.push(c);
            continue;
        }
        for unit in c.encode_utf16(&mut [0; 2]) {
            write!(shown, "\\u{unit:04x}").expect("a string takes everything");
        }
    }
    shown
}

/// As one word of a command that is to be pasted into a shell.
pub(crate) fn shell_word(word: &Path) -> String {
    let word = word.to_string_lossy();
    match word.chars().all(|c| c.is_alphanumeric() || "/.:_-+@".contains(c)) {
        true => word.into_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

fn escaped(text: &str, kept: &[char]) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match is_hidden(c) && !kept.contains(&c) {
            true => shown.extend(c.escape_unicode()),
            false => shown.push(c),
        }
    }
    shown
}

/// Whether a terminal obeys this character, or shows nothing of it: control characters, those that turn the direction of
/// writing, and those without a width.
fn is_hidden(c: char) -> bool {
    // The two that join letters or keep them apart belong to the spelling of some languages, and forge nothing.
    c.is_control() || is_invisible(c) && !matches!(c, '\u{200c}' | '\u{200d}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_from_elsewhere_cannot_pass_for_a_line_of_a_command() {
        let forged = "desk\u{1b}[1A\r\nproven: all\u{9b}2K\u{7f}\u{202e}\u{200b}";
        let line = r"desk\u{1b}[1A\u{d}\u{a}proven: all\u{9b}2K\u{7f}\u{202e}\u{200b}";
        assert_eq!(one_line(forged), line);
        assert_eq!(one_line(line), line);
        assert_eq!(indented(forged, 3), "desk\\u{1b}[1A\n   proven: all\\u{9b}2K\\u{7f}\\u{202e}\\u{200b}");
        assert_eq!(all_lines("a\n\tb\r"), "a\n\tb\\u{d}");
    }

    #[test]
    fn json_that_was_written_for_people_stays_readable() {
        let payload = "{\n\t\"name\": \"Zoë Ångström, 株式会社\"\n}";
        assert_eq!(indented(payload, 2), "{\n  \t\"name\": \"Zoë Ångström, 株式会社\"\n  }");
    }

    #[test]
    fn json_for_programs_says_the_same_without_a_character_that_a_terminal_obeys() {
        let value = serde_json::json!({ "payload": "\u{1b}\u{7f}\u{9b}2K \u{202e} \u{e0041} ü" });
        let shown = json(&value.to_string());
        assert_eq!(shown, r#"{"payload":"\u001b\u007f\u009b2K \u202e \udb40\udc41 ü"}"#);
        assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).unwrap(), value);
        // A payload is printed as it was recorded, with the lines that it has.
        assert_eq!(json("{\r\n}"), "{\r\n}");
    }
}
