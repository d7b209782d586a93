//! Renders the sections of a report as HTML.
//!
//! Names and statements come from the user's files and may be hostile. Text therefore enters the
//! markup only through `text_element`, which escapes it.

use super::diagram::{Group, Node};
use super::{Block, Finding, Section};
use crate::quote::single_line;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;

/// Further items are behind a disclosure button.
const VISIBLE_FINDINGS: usize = 4;
const VISIBLE_TABLES: usize = 10;
const VISIBLE_GROUPS: usize = 9;

/// `tag` may be followed by attributes. An empty element is left out.
fn element(tag: &str, children: impl IntoIterator<Item = String>) -> String {
    let (name, content) = (tag.split(' ').next().unwrap_or(tag), String::from_iter(children));
    if content.is_empty() { content } else { format!("<{tag}>{content}</{name}>") }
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
    let section = |it: &Section| {
        element("section", [text_element("h2", &it.title), it.blocks.iter().map(block).collect()])
    };
    element("div class='advice'", sections.iter().map(section))
}

fn block(block: &Block) -> String {
    let figure = |(label, value): &(&str, String)| {
        element("div", [text_element("dt", label), text_element("dd", value)])
    };
    match block {
        Block::Paragraph(text) => text_element("p", text),
        Block::Figures(figures) => element("dl class='advice-figures'", figures.iter().map(figure)),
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
    let notes = table.notes.iter().map(|it| text_element("small", it)).collect();
    let label =
        [text_element("b", &table.table), " ".into(), text_element("code", &table.key), notes];
    element("li", [element("div", label), list("ul", &table.children, VISIBLE_TABLES, node)])
}

fn table(rows: &[Vec<String>]) -> String {
    let row = |(y, cells): (usize, &Vec<String>)| {
        let tag = |x| match (x, y) {
            (_, 0) => "th scope='col'",
            (0, _) => "th scope='row'",
            _ => "td",
        };
        element("tr", cells.iter().enumerate().map(|(x, cell)| text_element(tag(x), cell)))
    };
    element(
        "div class='advice-table' tabindex='0'",
        [element("table", rows.iter().enumerate().map(row))],
    )
}

fn finding(Finding { title, sql, explanation, remedy }: &Finding) -> String {
    let parts =
        [("b", title), ("code", sql), ("p", explanation), ("p class='advice-remedy'", remedy)];
    element("li", parts.map(|(tag, text)| text_element(tag, text)))
}
