//! What a new name must not be, so that it cannot pass for another one (after Unicode's UTS 39).
//!
//! This is a check of the API, not a rule of the ledger: names that exist stay usable, and the check may follow Unicode.

use bulla_ledger::Name;
use unicode_script::{Script, UnicodeScript};

/// Why this cannot be the name of a new party, asset or class.
pub(super) fn check(name: &Name) -> Result<(), String> {
    let name = name.as_str();
    if matches!(name, "." | "..") {
        return Err(format!("{name} cannot be a name, because it cannot stand in a URL; choose another one"));
    }
    if name.is_ascii() {
        return Ok(());
    }
    let letters: Vec<char> = [' '].into_iter().chain(name.chars()).chain([' ']).collect();
    for &[before, letter, after] in letters.array_windows() {
        let code = u32::from(letter);
        if is_hidden(before, letter, after) {
            return Err(format!("a new name must not contain U+{code:04X}, which is invisible; remove it"));
        }
        let is_ideographic = letter == '\u{3000}' && is_unspaced(before.script()) && is_unspaced(after.script());
        if letter.is_whitespace() && letter != ' ' && !is_ideographic {
            return Err(format!(
                "a new name must not contain U+{code:04X}, which looks like a space; use a plain space"
            ));
        }
    }
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter.script() != Script::Common;
    name.split(|letter| !is_in_word(letter)).try_for_each(one_script)
}

fn is_hidden(before: char, letter: char, after: char) -> bool {
    let is_virama = |letter: char| letter == '\u{dca}' || (letter >= '\u{900}' && u32::from(letter) & 0x7f == 0x4d);
    // Arabic letters that never join the next one: a non-joiner changes nothing after them.
    let never_joins = matches!(before, '\u{621}'..='\u{625}' | '\u{627}' | '\u{629}' | '\u{62f}'..='\u{632}' | '\u{648}'
        | '\u{671}'..='\u{677}' | '\u{688}'..='\u{699}' | '\u{6c3}'..='\u{6cb}' | '\u{6d2}'..='\u{6d3}');
    match letter {
        '\u{200c}' if before.script() == Script::Arabic => never_joins,
        '\u{200c}' | '\u{200d}' => !is_virama(before) && !is_virama(after),
        '\u{2800}' | '\u{fe00}'..='\u{fe0f}' | '\u{fffc}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d159}' => true,
        _ => false,
    }
}

fn one_script(word: &str) -> Result<(), String> {
    // Units are written with these Greek letters: 10μF, 50Ω.
    let letters = word.chars().filter(|letter| !matches!(letter, 'μ' | 'Ω'));
    let mut letters =
        letters.filter(|letter| !matches!(letter.script(), Script::Common | Script::Inherited | Script::Unknown));
    let Some(first) = letters.next() else { return Ok(()) };
    let mixes = |letter: char| letter.script() == Script::Latin || is_unspaced(letter.script());
    match letters.find(|letter| letter.script() != first.script() && !(mixes(*letter) && mixes(first))) {
        None => Ok(()),
        Some(other) => {
            let [one, two] =
                [first, other].map(|it| format!("{} {it} (U+{:04X})", it.script().full_name(), u32::from(it)));
            Err(format!("the word {word:?} mixes {one} with {two}; write it in one script, or separate the parts"))
        }
    }
}

/// Scripts in which Latin words and each other's letters stand without a space.
fn is_unspaced(script: Script) -> bool {
    use Script::{Bopomofo, Han, Hangul, Hiragana, Katakana, Khmer, Lao, Myanmar, Thai};
    matches!(script, Han | Hiragana | Katakana | Hangul | Bopomofo | Thai | Lao | Khmer | Myanmar)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(name: &str) -> Result<(), String> {
        check(&Name::parse(name).map_err(|error| error.to_string())?)
    }

    #[test]
    fn real_names_in_any_script_pass() {
        let names = "Zoë O’Brien|Nguyễn Thị Ánh|Иванов-Smith|Μαρία|山田\u{3000}たろう|ノートPC|김민수|مهدی\u{200c}پور|مُحَمَّد|שרה|\
                     ศรีสุข|ශ්\u{200d}රී|क्\u{200c}ष|10μF 50Ω|tag:Ж123|a..b";
        for name in names.split('|') {
            assert_eq!(checked(name), Ok(()), "{name}");
        }
    }

    #[test]
    fn look_alikes_are_refused_and_the_character_is_named() {
        let refused = [
            ("Ada Byron\u{fe0f}", "U+FE0F"),
            ("Ada Byron\u{2800}", "U+2800"),
            ("Ada\u{a0}Byron", "U+00A0"),
            ("Ada\u{3000}Byron", "U+3000"),
            ("Ada\u{200c}Byron", "U+200C"),
            ("دار\u{200c}ا", "U+200C"),
            ("\u{410}da Byron", "Cyrillic"),
            ("\u{410}\u{336}1da", "Cyrillic"),
            ("Byr\u{3bf}n", "Greek"),
            ("..", "URL"),
        ];
        for (name, cause) in refused {
            assert!(checked(name).is_err_and(|why| why.contains(cause)), "{name:?}: {:?}", checked(name));
        }
    }

    #[tokio::test]
    async fn a_name_that_exists_stays_usable_and_a_new_one_cannot_come_in_by_its_id() {
        let directory = tempfile::tempdir().unwrap();
        let node = bulla_node::Node::single(directory.path()).await.unwrap();
        let (name, ledger_id) = ("Ada\u{a0}Byron", node.ledger_id());
        let id = bulla_ledger::party_id(ledger_id, &Name::parse(name).unwrap());
        let passes = |request: serde_json::Value| {
            let request = serde_json::from_str(&request.to_string()).unwrap();
            super::super::prepare::Preparation::new(ledger_id, node.ledger(), false).item(&request).is_ok()
        };
        let by_name = serde_json::json!({ "act": "enroll", "party": name });
        assert!(!passes(by_name.clone()));
        assert!(!passes(serde_json::json!({ "act": "enroll", "party": id.0, "payload": { "name": name } })));

        let transfer = bulla_ledger::Transfer::enroll(bulla_node::new_record_id(), id);
        node.submit(bulla_node::Item { transfer, payload: None }).await.unwrap();
        assert!(passes(by_name));
        assert!(passes(serde_json::json!({ "act": "transfer", "asset": "a", "from": name, "to": "Bob" })));
    }
}
