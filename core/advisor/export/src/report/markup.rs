//! Renders the sections of a report as HTML.
//!
//! Names and statements come from the user's files and may be hostile. Text therefore enters the
//! markup only through `text_element`, which escapes it.

use super::diagram::{Group, Node};
use super::{Block, Finding, Headline, Section};
use crate::quote::single_line;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;

// The number of items that each kind of list shows. Further items are behind a disclosure button.
const VISIBLE_FINDINGS: usize = 4;
const VISIBLE_TABLES: usize = 10;
const VISIBLE_GROUPS: usize = 9;

/// `start_tag` is the element's name with any attributes, as in `ul class='x'`. An element without
/// content is left out, so that the empty fields of a `Finding` need no special case.
fn element(start_tag: &str, children: impl IntoIterator<Item = String>) -> String {
    let name = start_tag.split(' ').next().unwrap_or(start_tag);
    let content = String::from_iter(children);
    if content.is_empty() { content } else { format!("<{start_tag}>{content}</{name}>") }
}

fn text_element(tag: &str, text: &str) -> String {
    let text = single_line(text);
    element(tag, [text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")])
}

/// Renders the first `visible` items and folds the others away, unless only one would be hidden.
fn list<T>(tag: &str, items: &[T], visible: usize, render: fn(&T) -> String) -> String {
    let render_all = |items: &[T]| element(tag, items.iter().map(render));
    if items.len() <= visible + 1 {
        return render_all(items);
    }
    let summary = text_element("summary", &format!("{} more", items.len() - visible));
    render_all(&items[..visible]) + &element("details", [summary, render_all(&items[visible..])])
}

pub(super) fn render(sections: &[Section]) -> String {
    element("div class='advice'", sections.iter().map(section))
}

fn section(section: &Section) -> String {
    let blocks = section.blocks.iter().map(block).collect();
    element("section", [text_element("h2", &section.title), blocks])
}

fn headline(Headline { label, value }: &Headline) -> String {
    element("div", [text_element("dt", label), text_element("dd", value)])
}

fn block(block: &Block) -> String {
    match block {
        Block::Paragraph(text) => text_element("p", text),
        Block::Headlines(items) => element("dl class='advice-figures'", items.iter().map(headline)),
        Block::Diagram(groups) => list("div class='advice-diagram'", groups, VISIBLE_GROUPS, group),
        Block::Table(rows) => table(rows),
        Block::Findings(items) => {
            list("ul class='advice-findings'", items, VISIBLE_FINDINGS, finding)
        }
    }
}

fn group(group: &Group) -> String {
    let size = text_element("small", &pluralize(group.size, "table"));
    let heading = element("h3", [text_element("span", &group.title), " ".into(), size]);
    let tag = format!("div data-placement='{}'", group.placement.keyword());
    element(&tag, [heading, list("ul", &group.roots, VISIBLE_TABLES, node)])
}

fn node(table: &Node) -> String {
    let notes = table.notes.iter().map(|note| text_element("small", note)).collect();
    let label =
        [text_element("b", &table.table), " ".into(), text_element("code", &table.key), notes];
    element("li", [element("div", label), list("ul", &table.children, VISIBLE_TABLES, node)])
}

/// No cell may be empty, since `element` would leave it out and so shift the later columns.
fn table(rows: &[Vec<String>]) -> String {
    let render_row = |(row, cells): (usize, &Vec<String>)| {
        let tag = |column| cell_tag(row, column);
        element(
            "tr",
            cells.iter().enumerate().map(|(column, cell)| text_element(tag(column), cell)),
        )
    };
    let table = element("table", rows.iter().enumerate().map(render_row));
    // A wide table scrolls, and `tabindex` lets the keyboard scroll it.
    element("div class='advice-table' tabindex='0'", [table])
}

/// The first row holds the headings of the columns, and the first column those of the rows.
fn cell_tag(row: usize, column: usize) -> &'static str {
    if row == 0 {
        "th scope='col'"
    } else if column == 0 {
        "th scope='row'"
    } else {
        "td"
    }
}

fn finding(Finding { title, sql, explanation, remedy }: &Finding) -> String {
    let parts =
        [("b", title), ("code", sql), ("p", explanation), ("p class='advice-remedy'", remedy)];
    element("li", parts.map(|(tag, text)| text_element(tag, text)))
}
