//! Renders the sections of a report as plain text for a terminal. Paragraphs are wrapped, the
//! diagram becomes an indented tree, long lists of findings are cut short, and asides come last.

use super::diagram::Node;
use super::routes::{RouteShare, share_of_calls};
use super::{Block, Finding, Headline, Row, Section, percent};
use crate::quote::single_line;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_advisor_model::Basis;
use shardlab_base::number::pluralize;

const WIDTH: usize = 100;
const MAX_FINDINGS: usize = 10;
/// The length of the bar of a route that all calls take.
const BAR_CHARS: f64 = 40.0;

/// Appends lines to the text of the report.
#[derive(Default)]
struct Writer {
    output: String,
}

pub(super) fn render(sections: &[Section]) -> String {
    let mut writer = Writer::default();
    for Section { title, note, blocks, .. } in sections {
        writer.heading(&if note.is_empty() { title.clone() } else { format!("{title} ({note})") });
        for block in blocks {
            writer.block(block);
            writer.end_paragraph();
        }
    }
    for block in sections.iter().flat_map(|section| &section.blocks) {
        if let Block::Aside { title, text } = block {
            writer.heading(title);
            writer.wrap("", text);
            writer.end_paragraph();
        }
    }
    writer.output
}

impl Writer {
    fn heading(&mut self, title: &str) {
        self.line(title);
        self.line(&"=".repeat(title.chars().count().min(WIDTH)));
    }

    fn end_paragraph(&mut self) {
        if !self.output.ends_with("\n\n") {
            self.line("");
        }
    }

    /// Control characters from the input must not reach the terminal.
    fn line(&mut self, text: &str) {
        self.output += single_line(text).trim_end();
        self.output.push('\n');
    }

    /// Writes `text` in wrapped lines. The first starts with `prefix`, and the others are indented
    /// by its length.
    fn wrap(&mut self, prefix: &str, text: &str) {
        let mut line = String::from(prefix);
        for word in text.split_whitespace() {
            if line.len() + word.len() > WIDTH && line.len() > prefix.len() {
                self.line(&line);
                line = " ".repeat(prefix.len());
            }
            line.extend([word, " "]);
        }
        if line.len() > prefix.len() {
            self.line(&line);
        }
    }

    fn block(&mut self, block: &Block) {
        match block {
            Block::Paragraph(text) => self.wrap("", text),
            Block::Aside { .. } => {}
            Block::Headlines(headlines) => {
                for Headline { term, value } in headlines {
                    self.line(&format!("{}: {value}", term.label));
                    self.wrap("  ", term.definition);
                }
            }
            Block::Diagram(groups) => {
                for group in groups {
                    self.wrap("", &format!("{}. {}", group.title, group.caption));
                    self.tree(&group.roots, "  ");
                }
            }
            Block::RouteBar(shares) => self.route_bars(shares),
            Block::Statements(RouteShare { route, share }, findings) => {
                let statements = pluralize(findings.len(), "statement");
                self.line(&format!(
                    "{}: {}, in {statements}",
                    route.label(),
                    share_of_calls(*share)
                ));
                self.findings(findings);
            }
            Block::Table { header, rows } => {
                let labelled =
                    |Row { term, cells }: &Row| [&[term.label.into()], &cells[..]].concat();
                let rows = [header.clone()].into_iter().chain(rows.iter().map(labelled));
                self.table(&Vec::from_iter(rows));
            }
            Block::Findings(findings) => self.findings(findings),
            Block::Steps(steps) => steps.iter().for_each(|step| self.finding(step)),
        }
    }

    fn route_bars(&mut self, shares: &[RouteShare]) {
        let row = |RouteShare { route, share }: &RouteShare| {
            let bar = "#".repeat((share * BAR_CHARS + 0.5) as usize);
            Vec::from([route.label().into(), format!("{:>8}", percent(*share)), bar])
        };
        self.table(&Vec::from_iter(shares.iter().map(row)));
    }

    fn finding(&mut self, Finding { title, sql, explanation, remedy }: &Finding) {
        let parts = [title, sql, explanation, remedy].into_iter().filter(|part| !part.is_empty());
        for (index, part) in parts.enumerate() {
            self.wrap(if index == 0 { "- " } else { "  " }, part);
        }
    }

    fn findings(&mut self, findings: &[Finding]) {
        for finding in findings.iter().take(MAX_FINDINGS) {
            self.finding(finding);
        }
        let hidden = findings.len().saturating_sub(MAX_FINDINGS);
        if hidden > 0 {
            self.line(&format!("- {hidden} more, listed by --json and --export"));
        }
    }

    fn tree(&mut self, nodes: &[Node], indent: &str) {
        for Node { table, key, basis, notes, children, .. } in nodes {
            let key = if key.is_empty() { String::new() } else { format!(" ({key})") };
            let guess = (*basis == Basis::Guess).then_some("guess");
            let notes: Vec<_> =
                guess.into_iter().chain(notes.iter().map(|note| &*note.label)).collect();
            self.line(&format!("{indent}{table}{key}  {}", notes.join("; ")));
            self.tree(children, &format!("{indent}  "));
        }
    }

    fn table(&mut self, rows: &[Vec<String>]) {
        let column_width = |column: usize| {
            let widest = rows.iter().map(|row| row[column].chars().count()).max();
            widest.unwrap_or(0).min(WIDTH)
        };
        for row in rows {
            let mut line = String::new();
            for (column, cell) in row.iter().enumerate() {
                let width = column_width(column);
                line += &format!("{cell:width$}  ");
            }
            self.line(&line);
        }
    }
}
