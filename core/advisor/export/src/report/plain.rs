//! Renders the sections of a report as plain text for a terminal. Paragraphs are wrapped, the
//! diagram becomes an indented tree, and long lists of findings are cut short.

use super::diagram::Node;
use super::{Block, Finding, Section};
use crate::quote::single_line;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

const WIDTH: usize = 100;
const MAX_FINDINGS: usize = 10;

/// Appends lines to the text of the report.
#[derive(Default)]
struct Writer {
    output: String,
}

pub(super) fn render(sections: &[Section]) -> String {
    let mut writer = Writer::default();
    for Section { title, blocks } in sections {
        writer.line(title);
        writer.line(&"=".repeat(title.chars().count().min(WIDTH)));
        for block in blocks {
            writer.block(block);
            if !writer.output.ends_with("\n\n") {
                writer.line("");
            }
        }
    }
    writer.output
}

impl Writer {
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
            // The table of designs has the same metrics.
            Block::Headlines(_) => {}
            Block::Diagram(groups) => {
                for group in groups {
                    self.line(&group.title);
                    self.tree(&group.roots, "  ");
                }
            }
            Block::Table(rows) => self.table(rows),
            Block::Findings(findings) => self.findings(findings),
        }
    }

    fn findings(&mut self, findings: &[Finding]) {
        for Finding { title, sql, explanation, remedy } in findings.iter().take(MAX_FINDINGS) {
            let parts =
                [title, sql, explanation, remedy].into_iter().filter(|part| !part.is_empty());
            for (index, part) in parts.enumerate() {
                self.wrap(if index == 0 { "- " } else { "  " }, part);
            }
        }
        let hidden = findings.len().saturating_sub(MAX_FINDINGS);
        if hidden > 0 {
            self.line(&format!("- {hidden} more, listed by --json and --export"));
        }
    }

    fn tree(&mut self, nodes: &[Node], indent: &str) {
        for Node { table, key, notes, children } in nodes {
            let key = if key.is_empty() { String::new() } else { format!(" ({key})") };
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
