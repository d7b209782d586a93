//! Syntax highlighting. Unlike the engine's lexer, it keeps comments and accepts unfinished SQL.

use leptos::prelude::*;
use shardlab_lab_sql::command::is_keyword;
use shardlab_ui::widgets::editor::HighlightSpan;

/// Opening delimiter, closing delimiter and class.
const DELIMITED: [(&str, &str, &str); 5] = [
    ("--", "\n", "token-comment"),
    ("/*", "*/", "token-comment"),
    ("'", "'", "token-string"),
    ("\"", "\"", ""),
    ("`", "`", ""),
];

/// The length and class of the first token.
fn next_token(text: &str) -> Option<(usize, &'static str)> {
    let first = text.chars().next()?;
    for (open, close, class) in DELIMITED {
        if let Some(body) = text.strip_prefix(open) {
            let length = body.find(close).map_or(body.len(), |it| it + close.len());
            return Some((open.len() + length, class));
        }
    }
    let word = text.split(|it: char| !it.is_alphanumeric() && it != '_').next()?;
    Some(match word.len() {
        0 => (first.len_utf8(), ""),
        length if first.is_ascii_digit() => (length, "token-number"),
        length => (length, if is_keyword(word) { "token-keyword" } else { "" }),
    })
}

/// Spans that cover the whole text.
pub(crate) fn spans(text: &str) -> Vec<HighlightSpan> {
    let (mut spans, mut start) = (Vec::<HighlightSpan>::new(), 0);
    while let Some((length, class)) = next_token(&text[start..]) {
        let end = start + length;
        match spans.last_mut() {
            Some(last) if last.class == class => last.end = end,
            _ => spans.push(HighlightSpan { start, end, class }),
        }
        start = end;
    }
    spans
}

pub(crate) fn code(text: &str) -> impl IntoView + use<> {
    let token = |it: HighlightSpan| view! { <span class=it.class>{text[it.start..it.end].to_owned()}</span> };
    spans(text).into_iter().map(token).collect_view()
}

#[cfg(test)]
mod tests {
    #[test]
    fn highlights_unfinished_sql() {
        let text = "SELECT é1, 2 -- it's\n\"from\" 'a''b";
        let styled = super::spans(text).into_iter().filter(|it| !it.class.is_empty());
        let tokens: Vec<_> = styled.map(|it| &text[it.start..it.end]).collect();
        assert_eq!(tokens, ["SELECT", "2", "-- it's\n", "'a''b"]);
    }
}
