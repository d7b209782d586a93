//! Handling of Unicode bidirectional text in scenarios and in the sentences that quote them.
//!
//! Right-to-left (RTL) text causes two problems. Invisible control characters can reorder a line on
//! the screen, so that a shared scenario appears to do something other than it does; the parser
//! finds them with [`find_bidi_control`]. And an ordinary Hebrew or Arabic key in an English
//! sentence swaps places with a number that follows it, unless [`isolate_rtl`] has marked where it
//! ends.

use alloc::string::String;

use super::Line;

const FIRST_STRONG_ISOLATE: char = '\u{2068}';
const POP_DIRECTIONAL_ISOLATE: char = '\u{2069}';

/// Whether `ch` is in a Unicode block of a right-to-left script, such as Hebrew or Arabic.
fn is_rtl(ch: char) -> bool {
    matches!(ch, '\u{590}'..='\u{8ff}' | '\u{fb1d}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}'
        | '\u{10800}'..='\u{10fff}' | '\u{1e800}'..='\u{1efff}')
}

/// Finds a control character that could make a statement display differently from how it parses.
#[must_use]
pub fn find_bidi_control(line: &Line<'_>) -> Option<char> {
    let token_chars = line.tokens.iter().flat_map(|token| token.raw.chars());
    token_chars.chain(line.verbatim_text.chars()).find(|ch| is_bidi_control(*ch))
}

/// Whether `ch` begins or ends a directional embedding, override or isolate.
fn is_bidi_control(ch: char) -> bool {
    matches!(ch, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Wraps each right-to-left run in isolates, so that it does not reorder adjacent numbers.
#[must_use]
pub fn isolate_rtl(sentence: String) -> String {
    // Fast path: every RTL character has a UTF-8 lead byte of at least 0xd6.
    if sentence.bytes().all(|byte| byte < 0xd6) || !sentence.chars().any(is_rtl) {
        return sentence;
    }
    let mut output = String::with_capacity(sentence.len() + 8);
    // The offset in `output` after the last RTL character of the open run, if a run is open.
    let mut end = None;
    for ch in sentence.chars() {
        if is_rtl(ch) {
            if end.is_none() {
                output.push(FIRST_STRONG_ISOLATE);
            }
            output.push(ch);
            end = Some(output.len());
            continue;
        }
        // Spaces and punctuation do not end a run.
        let is_neutral = ch.is_whitespace() || matches!(ch, '.' | ',' | '-' | '\'' | '"');
        if !is_neutral && let Some(end) = end.take() {
            output.insert(end, POP_DIRECTIONAL_ISOLATE);
        }
        output.push(ch);
    }
    if let Some(end) = end {
        output.insert(end, POP_DIRECTIONAL_ISOLATE);
    }
    output
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tokenize;

    #[test]
    fn isolates_rtl_runs() {
        let isolate = |sentence: &str| isolate_rtl(String::from(sentence));
        assert_eq!(isolate("n1: put x 12"), "n1: put x 12");
        assert_eq!(isolate("put שלום 12"), "put \u{2068}שלום\u{2069} 12");
        assert_eq!(
            isolate("“שלום, עולם” = مرحبا"),
            "“\u{2068}שלום, עולם\u{2069}” = \u{2068}مرحبا\u{2069}"
        );
    }

    #[test]
    fn finds_bidi_controls() {
        let found = |text: &str| tokenize(text).iter().find_map(find_bidi_control);
        assert_eq!(found("title  a\u{202e}b"), Some('\u{202e}'));
        assert_eq!(found("at 1s caption \"a\u{2067}b\""), Some('\u{2067}'));
        assert_eq!(found("title  שלום\nload these \"مرحبا\""), None);
    }
}
