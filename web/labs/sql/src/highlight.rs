//! Syntax highlighting of SQL, for the editor and for the text of a completed statement.
//!
//! It uses the engine's scanner, so the colors agree with the parser about where a string or
//! comment ends. The scanner can keep comments, and accepts SQL that is still being typed.

use leptos::prelude::*;
use shardlab_lab_sql::language::command::is_keyword;
use shardlab_lab_sql::language::command::scanner::{Class, Token, scan};
use shardlab_ui::widgets::editor::HighlightSpan;

/// Empty for a token that has no color.
fn css_class(token: Token<'_>) -> &'static str {
    match token.class {
        Class::Comment => "token-comment",
        Class::Text => "token-string",
        Class::Number => "token-number",
        Class::Word if is_keyword(token.text) => "token-keyword",
        // The opening character says what was left open. A string may have a prefix, as in `E'`.
        Class::Unterminated => match token.text[token.prefix().len()..].chars().next() {
            Some('/') => "token-comment",
            Some('\'' | '$') => "token-string",
            _ => "",
        },
        _ => "",
    }
}

/// Spans that cover the whole text.
pub(crate) fn spans(text: &str) -> Vec<HighlightSpan> {
    let mut spans = Vec::<HighlightSpan>::new();
    // Covers the text up to `end`, merging with the last span if that has the same class.
    let mut extend_to = |end: usize, class: &'static str| {
        let start = spans.last().map_or(0, |last| last.end);
        match spans.last_mut() {
            _ if start == end => {}
            Some(last) if last.class == class => last.end = end,
            _ => spans.push(HighlightSpan { start, end, class }),
        }
    };
    for token in scan(text).with_comments() {
        extend_to(token.start, "");
        extend_to(token.end(), css_class(token));
    }
    extend_to(text.len(), "");
    spans
}

/// The text as colored `<span>` elements.
pub(crate) fn code(text: &str) -> impl IntoView + use<> {
    let token = |highlight: HighlightSpan| {
        view! {
            <span class=highlight.class>{text[highlight.start..highlight.end].to_owned()}</span>
        }
    };
    spans(text).into_iter().map(token).collect_view()
}

#[cfg(test)]
mod tests {
    use wasm_bindgen_test::wasm_bindgen_test;
    #[wasm_bindgen_test]
    fn highlights_unfinished_sql() {
        let text = "SELECT é1, 2 -- it's\n\"from\" 'a''b";
        let styled = super::spans(text).into_iter().filter(|span| !span.class.is_empty());
        let tokens: Vec<_> = styled.map(|span| &text[span.start..span.end]).collect();
        assert_eq!(tokens, ["SELECT", "2", "-- it's", "'a''b"]);
    }
}
