//! Parses Markdown into a tree that cannot express raw HTML or an unsafe link.
//!
//! The page builds its elements from this tree and never from an HTML string, so a document cannot
//! inject a script. HTML in the source becomes plain text, and a link keeps its target only if that
//! is a fragment or an HTTP(S) URL.

use pulldown_cmark::{
    CodeBlockKind, Event, HeadingLevel, Options, Parser, Tag, TagEnd, TextMergeStream,
};

/// A node of a parsed Markdown text.
#[derive(Debug, PartialEq)]
pub(crate) enum Node {
    Text(String),
    /// An HTML tag name, chosen by this module, and the element's children.
    Element(&'static str, Vec<Self>),
    /// A URL that passed `is_safe`, and the link's content.
    Link(String, Vec<Self>),
    /// The number of the first item, and the items.
    OrderedList(u64, Vec<Self>),
    /// The contents of a code block whose language is JavaScript or JSON.
    JavaScript(String),
}

pub(crate) fn parse(markdown: &str) -> Vec<Node> {
    nodes(&mut below_page_title(events(markdown)), /* cell */ "td")
}

/// The page's title is its `h1`, so the outermost headings of a text become `h2`, whatever their
/// level in the source, and all deeper ones become `h3`.
fn below_page_title<'a>(
    events: impl Iterator<Item = Event<'a>>,
) -> impl Iterator<Item = Event<'a>> {
    let mut outermost = HeadingLevel::H6;
    events.map(move |mut event| {
        if let Event::Start(Tag::Heading { level, .. }) = &mut event {
            outermost = outermost.min(*level);
            *level = if *level == outermost { HeadingLevel::H2 } else { HeadingLevel::H3 };
        }
        event
    })
}

/// The text without any markup. A space separates blocks, such as paragraphs.
pub(crate) fn plain_text(markdown: &str) -> String {
    let mut plain = String::new();
    for event in events(markdown) {
        match event {
            Event::Text(text) | Event::Code(text) => plain.push_str(&text),
            Event::Start(Tag::Item)
            | Event::End(
                TagEnd::Paragraph | TagEnd::Heading(_) | TagEnd::Item | TagEnd::TableCell,
            ) if !plain.ends_with(' ') => plain.push(' '),
            _ => {}
        }
    }
    plain.trim().to_owned()
}

/// The parser's events, with HTML turned into text. The lines of a paragraph are joined, because a
/// glossary term may span two of them.
fn events(markdown: &str) -> impl Iterator<Item = Event<'_>> {
    TextMergeStream::new(Parser::new_ext(markdown, Options::ENABLE_TABLES).map(
        |event| match event {
            Event::SoftBreak | Event::HardBreak => Event::Text(" ".into()),
            Event::Html(text) | Event::InlineHtml(text) => Event::Text(text),
            other => other,
        },
    ))
}

/// Reads to the end of the enclosing element. `cell` is the element name for table cells.
fn nodes<'a>(events: &mut impl Iterator<Item = Event<'a>>, cell: &'static str) -> Vec<Node> {
    let mut siblings = Vec::new();
    loop {
        let node = match events.next() {
            None | Some(Event::End(_)) => return siblings,
            Some(Event::Start(Tag::TableHead)) => Node::Element("tr", nodes(events, "th")),
            Some(Event::Start(Tag::TableCell)) => {
                let content = nodes(events, cell);
                // An empty header cell, such as a table's top left corner, labels nothing.
                Node::Element(if content.is_empty() { "td" } else { cell }, content)
            }
            Some(Event::Start(tag)) => element(&tag, nodes(events, cell)),
            Some(Event::Text(text)) => Node::Text(text.into_string()),
            Some(Event::Code(text)) => Node::Element("code", vec![Node::Text(text.into_string())]),
            // The tree has no node for the remaining events, such as a horizontal rule.
            Some(_) => continue,
        };
        siblings.push(node);
    }
}

fn element(tag: &Tag<'_>, children: Vec<Node>) -> Node {
    let name = match tag {
        Tag::Link { dest_url, .. } if is_safe(dest_url) => {
            return Node::Link(dest_url.to_string(), children);
        }
        Tag::Paragraph | Tag::HtmlBlock => "p",
        Tag::Heading { level: HeadingLevel::H2, .. } => "h2",
        Tag::Heading { .. } => "h3",
        Tag::BlockQuote(_) => "blockquote",
        Tag::CodeBlock(CodeBlockKind::Fenced(language))
            if matches!(&**language, "js" | "javascript" | "json")
                && let [Node::Text(code)] = &children[..] =>
        {
            return Node::JavaScript(code.clone());
        }
        Tag::CodeBlock(_) => "pre",
        Tag::List(Some(start)) => return Node::OrderedList(*start, children),
        Tag::List(None) => "ul",
        Tag::Item => "li",
        Tag::Table(_) => "table",
        Tag::TableRow => "tr",
        Tag::Emphasis => "em",
        Tag::Strong => "strong",
        _ => "span",
    };
    Node::Element(name, children)
}

fn is_safe(url: &str) -> bool {
    let url = url.to_ascii_lowercase();
    ["#", "https://", "http://"].iter().any(|prefix| url.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn html_stays_text() {
        for html in ["<script>alert(1)</script>", "a <img src=x onerror=alert(1)>"] {
            assert_eq!(parse(html), [Node::Element("p", vec![Node::Text(html.into())])]);
        }
    }

    #[wasm_bindgen_test]
    fn keeps_only_safe_links() {
        let is_link = |url: &str| format!("{:?}", parse(&format!("[a]({url})"))).contains("Link");
        assert!(["#learn", "HTTPS://a.org", "https://raft.github.io"].into_iter().all(is_link));
        assert!(
            !["javascript:x", "&#106;avascript:x", "data:,x", "//host"].into_iter().any(is_link)
        );
    }

    #[wasm_bindgen_test]
    fn plain_text_separates_blocks() {
        assert_eq!(plain_text("*One*.\n\nTwo."), "One. Two.");
    }

    #[wasm_bindgen_test]
    fn a_list_keeps_its_first_number() {
        assert!(matches!(parse("3. x")[..], [Node::OrderedList(3, _)]));
    }
}
