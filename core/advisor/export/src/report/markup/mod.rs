//! Renders the sections of a report as HTML that needs no script.
//!
//! Names and statements come from the user's files and may be hostile. Text therefore enters the
//! markup only through `escape`. The page's Content-Security-Policy forbids the `style` attribute,
//! so all sizes that depend on the data are SVG attributes or column spans.

mod route_bar;
mod tree;

use super::routes::{self, RouteShare};
use super::{Block, Finding, Headline, Row, Section, Term};
use crate::quote::single_line;
use alloc::format;
use alloc::string::String;
use shardlab_advisor_model::{HtmlSection, ReportPart};
use shardlab_base::number::pluralize;

/// Further items of a list are behind a disclosure button.
const VISIBLE_FINDINGS: usize = 5;

/// Makes text safe both as content and as the value of an attribute in double quotes.
fn escape(text: &str) -> String {
    let text = single_line(text).replace('&', "&amp;");
    text.replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// `start_tag` is the element's name with any attributes, as in `ul class='x'`. An element without
/// content is left out, so that the empty fields of a `Finding` need no special case.
fn element(start_tag: &str, children: impl IntoIterator<Item = String>) -> String {
    let name = start_tag.split(' ').next().unwrap_or(start_tag);
    let content = String::from_iter(children);
    if content.is_empty() { content } else { format!("<{start_tag}>{content}</{name}>") }
}

fn text_element(tag: &str, text: &str) -> String {
    element(tag, [escape(text)])
}

/// Adds a description to a start tag. Screen readers announce it, and the style sheet shows it on
/// hover and on focus.
fn described(start_tag: &str, description: &str) -> String {
    format!("{start_tag} tabindex='0' aria-description=\"{}\"", escape(description))
}

fn term(Term { label, definition }: Term) -> String {
    text_element(&described("span class='advice-term'", definition), label)
}

/// A disclosure button with the content that it reveals.
fn disclosure(label: &str, content: String) -> String {
    element("details class='advice-more'", [text_element("summary", label), content])
}

/// The whole report. The advisor's page builds the same structure around its controls.
pub(super) fn document(sections: &[Section], should_shard: Option<bool>) -> String {
    let parts = sections.chunk_by(|left, right| left.part == right.part).map(|sections| {
        let rendered = sections.iter().map(section);
        match sections[0].part {
            ReportPart::Overview => element("div class='advice-overview'", rendered.map(unfolded)),
            part => {
                let folds = element("div class='advice-folds'", rendered.map(folded));
                let heading = text_element("h2", part.title(should_shard));
                element("section class='advice-part'", [heading, folds])
            }
        }
    });
    element("div class='advice'", parts)
}

fn unfolded(HtmlSection { id, heading, body, .. }: HtmlSection) -> String {
    let children = [element("header", [heading]), element("div class='advice-body'", [body])];
    element(&format!("section data-section='{id}'"), children)
}

fn folded(HtmlSection { id, heading, body, .. }: HtmlSection) -> String {
    let children = [element("summary", [heading]), element("div class='advice-body'", [body])];
    element(&format!("details data-section='{id}'"), children)
}

pub(super) fn section(Section { id, part, title, note, blocks }: &Section) -> HtmlSection {
    // The sections of the other parts are below the heading of their part.
    let level = if *part == ReportPart::Overview { "h2" } else { "h3" };
    HtmlSection {
        id: (*id).into(),
        part: *part,
        heading: format!("{} {}", text_element(level, title), text_element("small", note)),
        body: blocks.iter().map(block).collect(),
    }
}

fn block(block: &Block) -> String {
    match block {
        Block::Paragraph(text) => text_element("p", text),
        Block::Aside { title, text } => disclosure(title, text_element("p", text)),
        Block::Headlines(items) => element("dl class='advice-figures'", items.iter().map(headline)),
        Block::Diagram(groups) => tree::diagram(groups),
        Block::RouteBar(shares) => route_bar::render(shares),
        Block::Statements(share, items) => statements(*share, items),
        Block::Table { header, rows } => table(header, rows),
        Block::Findings(items) | Block::Steps(items) => findings(items),
    }
}

fn headline(headline: &Headline) -> String {
    element("div", [element("dt", [term(headline.term)]), text_element("dd", &headline.value)])
}

fn statements(RouteShare { route, share }: RouteShare, items: &[Finding]) -> String {
    let note =
        format!("{}, {}", pluralize(items.len(), "statement"), routes::share_of_calls(share));
    let heading =
        element("h4", [term(routes::term(route)), " ".into(), text_element("small", &note)]);
    let tag = format!("div class='advice-statements' {}", route_bar::attributes(route));
    element(&tag, [heading, findings(items)])
}

/// No cell may be empty, since `element` would leave it out and so shift the later columns.
fn table(header: &[String], rows: &[Row]) -> String {
    let header = element("tr", header.iter().map(|name| text_element("th scope='col'", name)));
    let rows = rows.iter().map(|row| {
        let cells = row.cells.iter().map(|cell| text_element("td", cell)).collect();
        element("tr", [element("th scope='row'", [term(row.term)]), cells])
    });
    // A wide table scrolls, and `tabindex` lets the keyboard scroll it.
    element("div class='advice-table' tabindex='0'", [element("table", [header, rows.collect()])])
}

/// Renders the first findings and folds the others away, unless only one would be hidden.
fn findings(items: &[Finding]) -> String {
    let list = |items: &[Finding]| element("ul class='advice-findings'", items.iter().map(finding));
    match items.split_at_checked(VISIBLE_FINDINGS) {
        Some((first, others @ [_, _, ..])) => {
            list(first) + &disclosure(&format!("Show {} more", others.len()), list(others))
        }
        _ => list(items),
    }
}

fn finding(Finding { title, sql, explanation, remedy }: &Finding) -> String {
    let parts =
        [("b", title), ("code", sql), ("p", explanation), ("p class='advice-remedy'", remedy)];
    element("li", parts.map(|(tag, text)| text_element(tag, text)))
}
