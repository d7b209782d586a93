//! Selects the rules of the site's style sheet that one page needs, which are known as its
//! *critical CSS*.
//!
//! The whole sheet describes every picture of every lab, and is several times as large as a typical
//! page. A browser draws nothing while it waits for a style sheet, so each page has its own rules
//! inline, and fetches the sheet after the first paint.
//!
//! A rule is left out if each of its selectors requires a class that the page does not have. For
//! example, a page about Raft keeps `.board .node:hover`, and loses `.ring .token`. Nothing else is
//! evaluated, so the selection is right for every window, theme and state of the page.

use std::collections::BTreeSet;

/// A minified style sheet, cut after each `{`, `}` and `;`.
pub(super) struct StyleSheet {
    pieces: Vec<Piece>,
}

struct Piece {
    text: String,
    /// If the piece opens a rule, the classes that each of its selectors requires.
    selectors: Vec<Vec<String>>,
}

/// A rule whose closing brace is still to come. Rules can be nested.
struct OpenRule {
    /// The positions in the output at which the rule and its block begin.
    start: usize,
    block_start: usize,
    can_match: bool,
}

impl StyleSheet {
    pub(super) fn parse(css: &str) -> Result<Self, String> {
        let mut pieces = Vec::new();
        for text in css.split_inclusive(['{', '}', ';']) {
            if text.ends_with(['{', '}']) && text.matches('"').count() % 2 == 1 {
                return Err(format!("a string in the style sheet has a brace or `;`: {text}"));
            }
            let selectors = text.strip_suffix('{').map_or_default(required_classes);
            pieces.push(Piece { text: text.to_owned(), selectors });
        }
        Ok(Self { pieces })
    }

    /// The rules that can apply to `html`, in their original order.
    pub(super) fn rules_for(&self, html: &str) -> String {
        let attributes =
            html.split(r#" class=""#).skip(1).filter_map(|rest| rest.split('"').next());
        let classes: BTreeSet<&str> = attributes.flat_map(str::split_whitespace).collect();
        let has_all =
            |required: &Vec<String>| required.iter().all(|name| classes.contains(&**name));
        let (mut css, mut open_rules) = (String::new(), Vec::new());
        for Piece { text, selectors } in &self.pieces {
            let start = css.len();
            css += text;
            if text.ends_with('{') {
                let can_match = selectors.iter().any(has_all);
                open_rules.push(OpenRule { start, block_start: css.len(), can_match });
            } else if text.ends_with('}')
                && let Some(rule) = open_rules.pop()
                && (!rule.can_match || &css[rule.block_start..] == "}")
            {
                css.truncate(rule.start);
            }
        }
        css
    }
}

/// The classes that each selector of a list requires. Those in parentheses do not count, because
/// `:is(…)` and `:not(…)` can match without them. A prelude such as `@media (…)` requires none.
fn required_classes(selector_list: &str) -> Vec<Vec<String>> {
    let mut depth = 0;
    let is_outside_brackets = |symbol: &char| {
        depth += i32::from("([".contains(*symbol)) - i32::from(")]".contains(*symbol));
        depth == 0
    };
    let outside: String = selector_list.chars().filter(is_outside_brackets).collect();
    let is_in_name = |symbol: &char| symbol.is_alphanumeric() || "-_".contains(*symbol);
    let classes_of = |selector: &str| {
        // A digit after a dot belongs to a number, such as a keyframe's `12.5%`.
        let after_dots = selector.split('.').skip(1);
        let names = after_dots.filter(|rest| !rest.starts_with(char::is_numeric));
        names.map(|rest| rest.chars().take_while(is_in_name).collect()).collect()
    };
    outside.split(',').map(classes_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(css: &str) -> String {
        StyleSheet::parse(css).unwrap().rules_for(r#"<p class="node up">ring</p>"#)
    }

    #[test]
    fn keeps_every_rule_that_can_match() {
        for css in [
            "p{a:b;c:d}",
            ".ring,.node.up:hover{a:b}",
            ".node:not(.down):is(.ring,p)[href$=\".css\"]{a:b}",
            "@media(width<1.5em){.node{a:b}}",
            "@keyframes pulse{12.5%{a:b}}",
        ] {
            assert_eq!(rules(css), css);
        }
    }

    #[test]
    fn leaves_out_rules_for_other_classes() {
        assert_eq!(rules(".ring{a:b}.node.down,.ring p{a:b}@media print{.ring{a:b}}"), "");
        assert_eq!(
            rules(".node{a:b;.ring{c:d}&.up{e:f}}.ring{.node{a:b}}"),
            ".node{a:b;&.up{e:f}}"
        );
        assert!(StyleSheet::parse(r#"p{content:"}"}"#).is_err());
    }
}
