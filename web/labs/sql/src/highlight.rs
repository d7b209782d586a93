//! Syntax highlighting, on the engine's scanner, which keeps comments and accepts unfinished SQL.

use leptos::prelude::*;
use shardlab_lab_sql::command::is_keyword;
use shardlab_lab_sql::command::scanner::{Class, Token, scan};
use shardlab_ui::widgets::editor::HighlightSpan;

fn css_class(token: Token<'_>) -> &'static str {
    match token.class {
        Class::Comment => "token-comment",
        Class::Text => "token-string",
        Class::Number => "token-number",
        Class::Word if is_keyword(token.text) => "token-keyword",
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
        assert_eq!(tokens, ["SELECT", "2", "-- it's", "'a''b"]);
    }
}
