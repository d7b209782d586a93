//! Exports HTML tables, including bar tables, as rows of cells or as SVG.

use std::fmt::Write as _;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement};

use super::boxes::all;
use super::{Around, Picture};

const LETTER: usize = 8;
const LINE: usize = 20;
const BAR: usize = 30;
const ROWS: &str = "caption, tr";

/// The displayed captions and rows of all tables under `root`.
#[must_use]
pub fn lines(within: &Element) -> Vec<Vec<String>> {
    let text = |it: &Element| {
        it.unchecked_ref::<HtmlElement>()
            .inner_text()
            .replace(['\n', '↕', '↓', '↑'], " ")
            .trim()
            .to_owned()
    };
    let cells = |row: &Element| match &all(row, "th, td:not(.bar-room)")[..] {
        [] => vec![text(row)],
        cells => cells.iter().map(text).collect(),
    };
    all(within, ROWS).iter().map(cells).collect()
}

/// One row per bar, with times in seconds and ratios as fractions. `None` if there are no bars.
#[must_use]
pub fn numbers(within: &Element) -> Option<Vec<Vec<String>>> {
    let head = ["figure", "cluster", "value", "shown", "least – median – most over seeds"];
    let mut found = vec![head.map(String::from).to_vec()];
    for table in all(within, ".bar-table[data-metric]") {
        for (row, cells) in
            all(&table, "tr[data-value]").iter().zip(lines(&table).into_iter().skip(1))
        {
            let (name, shown) = cells.split_first()?;
            let mut line = vec![
                table.get_attribute("data-metric")?,
                name.clone(),
                row.get_attribute("data-value")?,
            ];
            line.extend_from_slice(shown);
            found.push(line);
        }
    }
    (found.len() > 1).then_some(found)
}

fn escaped(words: &str) -> String {
    words.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

fn text(marks: &mut String, (x, y): (usize, usize), weight: u32, words: &str) {
    let _ =
        write!(marks, r#"<text x="{x}" y="{y}" font-weight="{weight}">{}</text>"#, escaped(words));
}

impl Picture {
    fn on_paper(marks: &str, width: usize, height: usize) -> Self {
        let text = format!(
            r#"<svg xmlns="{}" width="{width}" height="{height}" font-family="monospace" font-size="13"><rect width="100%" height="100%" fill="white"/>{marks}</svg>"#,
            super::SVG
        );
        Self { text, width: width as f64, height: height as f64 }
    }

    #[must_use]
    pub fn of_tables(within: &Element, around: Around<'_>) -> Self {
        let lines = lines(within);
        let mut widths = vec![0; lines.iter().map(Vec::len).max().unwrap_or(0)];
        for line in lines.iter().filter(|line| line.len() > 1) {
            for (width, cell) in widths.iter_mut().zip(line) {
                *width = (cell.chars().count() + 2).max(*width);
            }
        }
        let (mut marks, mut y, mut right) =
            (String::new(), LINE, around.foot.len().max(around.title.len()));
        text(&mut marks, (LETTER, y), 700, around.title);
        for (row, line) in all(within, ROWS).iter().zip(&lines) {
            let (mut x, is_caption) = (1, line.len() == 1);
            y += if is_caption { LINE * 3 / 2 } else { LINE };
            for (width, cell) in widths.iter().zip(line) {
                text(&mut marks, (x * LETTER, y), if is_caption { 700 } else { 400 }, cell);
                x += cell.chars().count().max(*width);
            }
            if let parts @ [_, ..] = &all(row, ".bar-room > *")[..] {
                for part in parts {
                    // Offset and width are percentages of the cell.
                    let [left, long] = ["left", "width"].map(|side| {
                        let share =
                            part.unchecked_ref::<HtmlElement>().style().get_property_value(side);
                        let share =
                            share.ok().and_then(|it| it.trim_end_matches('%').parse::<f64>().ok());
                        (share.unwrap_or(0.0) / 100.0 * (BAR * LETTER) as f64) as usize
                    });
                    let from = x * LETTER + left;
                    let _ = match part.class_name().as_str() {
                        "bar-fill" => write!(
                            marks,
                            r#"<path d="M{from} {y}h{long}v-10h-{long}z" fill="silver"/>"#
                        ),
                        "bar-mean" => write!(
                            marks,
                            r#"<path d="M{from} {y}m0 5v-20" stroke="black" stroke-dasharray="2 2"/>"#
                        ),
                        _ => write!(
                            marks,
                            r#"<path d="M{from} {y}m0-1v-8m0 4h{long}m0-4v8" stroke="black" fill="none"/>"#
                        ),
                    };
                }
                x += BAR;
            }
            right = right.max(x);
        }
        let _ = write!(marks, r#"<a href="{}">"#, escaped(around.link));
        text(&mut marks, (LETTER, y + 2 * LINE), 400, around.foot);
        Self::on_paper(&(marks + "</a>"), (right + 2) * LETTER, y + 3 * LINE)
    }

    /// Prints the URL below the image, for formats without hyperlinks.
    #[must_use]
    pub fn above(&self, link: &str) -> Self {
        let (width, mut y) = (self.width as usize, self.height as usize);
        let mut marks = format!(r#"{}<g font-size="8">"#, self.text);
        for piece in link.as_bytes().chunks(width.max(100) / 5 - 4) {
            y += 10;
            text(&mut marks, (LETTER, y), 400, &String::from_utf8_lossy(piece));
        }
        Self::on_paper(&(marks + "</g>"), width, y + 8)
    }
}
