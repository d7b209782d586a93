//! Handling of Unicode bidirectional text.

use alloc::string::String;

use super::Line;

/// FIRST STRONG ISOLATE and POP DIRECTIONAL ISOLATE.
const ISOLATE: (char, char) = ('\u{2068}', '\u{2069}');

/// Letters from right to left: Hebrew, Arabic, Syriac, Thaana, N'Ko, Adlam and the scripts beside them.
fn is_from_right(letter: char) -> bool {
    matches!(letter, '\u{590}'..='\u{8ff}' | '\u{fb1d}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}'
        | '\u{10800}'..='\u{10fff}' | '\u{1e800}'..='\u{1efff}')
}

/// Finds a control character that could make a statement display differently from how it parses.
#[must_use]
pub fn turning(line: &Line<'_>) -> Option<char> {
    let letters = line.tokens.iter().flat_map(|token| token.raw.chars()).chain(line.rest.chars());
    letters.into_iter().find(|it| matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'))
}

/// Wraps each right-to-left run in isolates, so that it does not reorder adjacent numbers.
#[must_use]
pub fn isolated(sentence: String) -> String {
    // Fast path: every RTL character has a UTF-8 lead byte of at least 0xd6.
    if sentence.bytes().all(|byte| byte < 0xd6) || !sentence.chars().any(is_from_right) {
        return sentence;
    }
    let mut shown = String::with_capacity(sentence.len() + 8);
    // End offset of the current RTL run.
    let mut end = None;
    for letter in sentence.chars() {
        if is_from_right(letter) {
            if end.is_none() {
                shown.push(ISOLATE.0);
            }
            shown.push(letter);
            end = Some(shown.len());
            continue;
        }
        // Spaces and punctuation do not end a run.
        let goes_on = letter.is_whitespace() || matches!(letter, '.' | ',' | '-' | '\'' | '"');
        if !goes_on && let Some(end) = end.take() {
            shown.insert(end, ISOLATE.1);
        }
        shown.push(letter);
    }
    if let Some(end) = end {
        shown.insert(end, ISOLATE.1);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::lines;

    #[test]
    fn a_stretch_from_right_to_left_stands_by_itself() {
        let told = |sentence: &str| isolated(String::from(sentence));
        assert_eq!(told("n1: put x 12"), "n1: put x 12");
        assert_eq!(told("put שלום 12"), "put \u{2068}שלום\u{2069} 12");
        assert_eq!(
            told("“שלום, עולם” = مرحبا"),
            "“\u{2068}שלום, עולם\u{2069}” = \u{2068}مرحبا\u{2069}"
        );
    }

    #[test]
    fn a_mark_that_turns_a_text_around_is_found() {
        let found = |text: &str| lines(text).iter().find_map(turning);
        assert_eq!(found("title  a\u{202e}b"), Some('\u{202e}'));
        assert_eq!(found("at 1s say \"a\u{2067}b\""), Some('\u{2067}'));
        assert_eq!(found("title  שלום\nload these \"مرحبا\""), None);
    }
}
