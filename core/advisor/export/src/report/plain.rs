//! Renders the sections of a report as plain text for a terminal. Paragraphs are wrapped, the
//! diagram becomes an indented tree, and long lists of findings are cut short.

use super::diagram::Node;
use super::{Block, Section};
use crate::quote::single_line;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

const WIDTH: usize = 100;
const MAX_FINDINGS: usize = 10;

#[derive(Default)]
struct Writer(String);

pub(super) fn render(sections: &[Section]) -> String {
    let mut writer = Writer::default();
    for Section { title, blocks } in sections {
        writer.line(title);
        writer.line(&"=".repeat(title.chars().count().min(WIDTH)));
        for block in blocks {
            writer.block(block);
            if !writer.0.ends_with("\n\n") {
                writer.line("");
            }
        }
    }
    writer.0
}

impl Writer {
    /// Control characters from the input must not reach the terminal.
    fn line(&mut self, text: &str) {
        self.0 += single_line(text).trim_end();
        self.0.push('\n');
    }

    /// Writes `text` in wrapped lines. The first starts with `prefix`, and the others are indented
    /// by its length.
    fn wrap(&mut self, prefix: &str, text: &str) {
        let mut line = String::from(prefix);
        for word in text.split_whitespace() {
            if line.len() + word.len() > WIDTH && line.len() > prefix.len() {
                self.line(&core::mem::replace(&mut line, " ".repeat(prefix.len())));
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
            // The table of designs has the same figures.
            Block::Figures(_) => {}
            Block::Diagram(groups) => groups.iter().for_each(|group| {
                self.line(&group.title);
                self.tree(&group.roots, "  ");
            }),
            Block::Table(rows) => self.table(rows),
            Block::Findings(findings) => {
                for it in findings.iter().take(MAX_FINDINGS) {
                    let parts = [&it.title, &it.sql, &it.explanation, &it.remedy];
                    for (index, part) in parts.iter().filter(|it| !it.is_empty()).enumerate() {
                        self.wrap(if index == 0 { "- " } else { "  " }, part);
                    }
                }
                if let hidden @ 1.. = findings.len().saturating_sub(MAX_FINDINGS) {
                    self.line(&format!("- {hidden} more, listed by --json and --export"));
                }
            }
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
        let width =
            |x: usize| rows.iter().map(|row| row[x].chars().count()).max().unwrap_or(0).min(WIDTH);
        for row in rows {
            let cells = row.iter().enumerate().map(|(x, cell)| format!("{cell:0$}  ", width(x)));
            self.line(&cells.collect::<String>());
        }
    }
}
