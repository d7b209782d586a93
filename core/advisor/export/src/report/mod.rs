//! Renders a report as HTML or as plain text, from the same sections.
//!
//! A reader first wants the answer, then the work that it causes, and only then the reasoning. A
//! report therefore has three *parts*. In HTML, the first is always shown, and each section of the
//! others is folded into one line.
//!
//! `sections` decides what the report says, as a list of titled blocks. It takes the blocks on the
//! tables from `diagram`, those on the calls from `routes`, the figures from `metrics`, and the
//! reasons and open questions from `confidence`. `markup` and `plain` only decide how they look.

mod confidence;
mod diagram;
mod markup;
mod metrics;
mod plain;
mod routes;
mod sections;
#[cfg(test)]
mod tests;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
pub use metrics::percent;
use shardlab_advisor_model::{HtmlSection, Report, ReportPart};

/// The page's own style sheets, embedded so that the document needs no other file.
const STYLE: &str = concat!(
    include_str!("../../../../../static/style/tokens.css"),
    include_str!("../../../../../static/style/advice.css"),
    "body { max-width: 58rem; margin: auto; padding: var(--space-4); font-family: var(--sans);",
    " color: var(--text); background: var(--background); }",
    "h1 { font-size: var(--font-size-2); font-weight: 400; color: var(--text-muted); }",
);

struct Section {
    /// As in `HtmlSection`.
    id: &'static str,
    part: ReportPart,
    title: String,
    /// A few words beside the title; may be empty.
    note: String,
    blocks: Vec<Block>,
}

impl Section {
    fn new(id: &'static str, part: ReportPart, title: String, blocks: Vec<Block>) -> Self {
        Self { id, part, title, note: String::new(), blocks }
    }

    fn with_note(self, note: String) -> Self {
        Self { note, ..self }
    }
}

/// A unit of content within a section. All strings are unescaped.
enum Block {
    Paragraph(String),
    /// A long paragraph that few readers need. HTML folds it, and plain text has it at the end.
    Aside {
        title: &'static str,
        text: String,
    },
    Headlines(Vec<Headline>),
    Diagram(Vec<diagram::Group>),
    /// The routes that occur, from the best to the worst.
    RouteBar(Vec<routes::RouteShare>),
    /// The statements to change that have one route.
    Statements(routes::RouteShare, Vec<Finding>),
    Table {
        header: Vec<String>,
        rows: Vec<Row>,
    },
    Findings(Vec<Finding>),
    /// The steps of a procedure. Unlike other findings, none may be left out.
    Steps(Vec<Finding>),
}

/// A technical term. HTML shows its definition on hover and on focus.
#[derive(Clone, Copy)]
struct Term {
    label: &'static str,
    definition: &'static str,
}

/// A metric of the recommended design that is shown prominently.
struct Headline {
    term: Term,
    value: String,
}

/// A row of a table, with a cell for each column after the first.
struct Row {
    term: Term,
    cells: Vec<String>,
}

/// An item in a list of warnings, queries or repairs. Empty fields are not shown.
#[derive(Default)]
struct Finding {
    title: String,
    sql: String,
    explanation: String,
    remedy: String,
}

/// The sections of the answer, for a page that arranges them itself and includes `advice.css`.
#[must_use]
pub fn html_sections(report: &Report) -> Vec<HtmlSection> {
    sections::from_report(report).iter().map(markup::section).collect()
}

/// A self-contained document that loads nothing and runs no script.
#[must_use]
pub fn html(report: &Report) -> String {
    format!(
        r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Sharding design</title>
<style>{STYLE}</style>
<main><h1>Sharding design</h1>{}</main>
</html>
"#,
        markup::document(&sections::from_report(report), report.verdict.should_shard)
    )
}

/// The answer as plain text for a terminal.
#[must_use]
pub fn text(report: &Report) -> String {
    plain::render(&sections::from_report(report))
}
