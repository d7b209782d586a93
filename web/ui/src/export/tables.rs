//! Exports HTML tables, including bar tables, as rows of cells or as SVG.
//!
//! A *bar table* is a bar chart of one metric with a row per cluster. One cell of each row holds
//! the bar, a line at the mean of all clusters and a whisker for the range across seeds. That cell
//! has the class `bar-track`.

use std::fmt::Write as _;
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement};

use super::query_all;
use super::{Captions, SvgImage};

/// The width of a monospace character, in pixels.
const CHAR_WIDTH: usize = 8;
const LINE_HEIGHT: usize = 20;
/// The length of a full bar.
const BAR_WIDTH_CHARS: usize = 30;
const NORMAL_FONT_WEIGHT: u32 = 400;
const BOLD_FONT_WEIGHT: u32 = 700;
const ROW_SELECTOR: &str = "caption, tr";

/// The displayed captions and rows of all tables under `root`.
#[must_use]
pub fn text_rows(root: &Element) -> Vec<Vec<String>> {
    let text = |element: &Element| {
        // The arrows are the sort indicators of column headers.
        element
            .unchecked_ref::<HtmlElement>()
            .inner_text()
            .replace(['\n', '↕', '↓', '↑'], " ")
            .trim()
            .to_owned()
    };
    let cells = |row: &Element| match &query_all(row, "th, td:not(.bar-track)")[..] {
        // A caption has no cells, and becomes a row with a single entry.
        [] => vec![text(row)],
        cells => cells.iter().map(text).collect(),
    };
    query_all(root, ROW_SELECTOR).iter().map(cells).collect()
}

/// A header and one row per bar; `None` if there are no bars. The `value` column copies the row's
/// `data-value` attribute, which gives times in seconds and ratios as fractions.
#[must_use]
pub fn numeric_rows(root: &Element) -> Option<Vec<Vec<String>>> {
    let header = ["metric", "cluster", "value", "formatted", "min – median – max over seeds"];
    let mut rows = vec![header.map(String::from).to_vec()];
    for table in query_all(root, ".bar-table[data-metric]") {
        // The first text row is the table's caption.
        let texts = text_rows(&table).into_iter().skip(1);
        for (row, cells) in query_all(&table, "tr[data-value]").iter().zip(texts) {
            let (name, formatted) = cells.split_first()?;
            let mut line = vec![
                table.get_attribute("data-metric")?,
                name.clone(),
                row.get_attribute("data-value")?,
            ];
            line.extend_from_slice(formatted);
            rows.push(line);
        }
    }
    (rows.len() > 1).then_some(rows)
}

fn escape_xml(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

fn push_text(svg: &mut String, x: usize, y: usize, weight: u32, text: &str) {
    let _ =
        write!(svg, r#"<text x="{x}" y="{y}" font-weight="{weight}">{}</text>"#, escape_xml(text));
}

/// Whether a row from [`text_rows`] is a caption. A table row with one cell is treated like one.
fn is_caption(line: &[String]) -> bool {
    line.len() == 1
}

/// The width of each column in characters, including a gap. Captions do not count.
fn column_widths(lines: &[Vec<String>]) -> Vec<usize> {
    let mut widths = vec![0; lines.iter().map(Vec::len).max().unwrap_or(0)];
    for line in lines.iter().filter(|line| !is_caption(line)) {
        for (width, cell) in widths.iter_mut().zip(line) {
            *width = (cell.chars().count() + 2).max(*width);
        }
    }
    widths
}

/// Draws a bar, mean line or whisker on the baseline `y`, in a track that starts at `track_x`.
fn push_bar_part(svg: &mut String, part: &Element, track_x: usize, y: usize) {
    // The part's offset and width are percentages of the track.
    let style = part.unchecked_ref::<HtmlElement>().style();
    let pixels = |property: &str| {
        let value = style.get_property_value(property).unwrap_or_default();
        let percent = value.trim_end_matches('%').parse::<f64>().unwrap_or(0.0);
        (percent / 100.0 * (BAR_WIDTH_CHARS * CHAR_WIDTH) as f64) as usize
    };
    let (from, length) = (track_x + pixels("left"), pixels("width"));
    let _ = match part.class_name().as_str() {
        "bar-fill" => {
            write!(svg, r#"<path d="M{from} {y}h{length}v-10h-{length}z" fill="silver"/>"#)
        }
        "bar-mean" => {
            write!(svg, r#"<path d="M{from} {y}m0 5v-20" stroke="black" stroke-dasharray="2 2"/>"#)
        }
        // The whisker.
        _ => write!(
            svg,
            r#"<path d="M{from} {y}m0-1v-8m0 4h{length}m0-4v8" stroke="black" fill="none"/>"#
        ),
    };
}

impl SvgImage {
    fn with_background(svg: &str, width: usize, height: usize) -> Self {
        let namespace = super::SVG_NAMESPACE;
        let size = format!(r#"width="{width}" height="{height}""#);
        let font = r#"font-family="monospace" font-size="13""#;
        let background = r#"<rect width="100%" height="100%" fill="white"/>"#;
        let text = format!(r#"<svg xmlns="{namespace}" {size} {font}>{background}{svg}</svg>"#);
        Self { text, width: width as f64, height: height as f64 }
    }

    /// Draws the tables under `root` as monospace text, with each bar to the right of its row.
    #[must_use]
    pub fn from_tables(root: &Element, captions: Captions<'_>) -> Self {
        let lines = text_rows(root);
        let widths = column_widths(&lines);
        let mut svg = String::new();
        let mut y = LINE_HEIGHT;
        let mut width_chars = captions.footer.len().max(captions.title.len());
        push_text(&mut svg, CHAR_WIDTH, y, BOLD_FONT_WEIGHT, captions.title);
        for (row, line) in query_all(root, ROW_SELECTOR).iter().zip(&lines) {
            let is_caption = is_caption(line);
            let weight = if is_caption { BOLD_FONT_WEIGHT } else { NORMAL_FONT_WEIGHT };
            // The horizontal position counts characters, and starts after a margin of one.
            let mut x_chars = 1;
            y += if is_caption { LINE_HEIGHT * 3 / 2 } else { LINE_HEIGHT };
            for (width, cell) in widths.iter().zip(line) {
                push_text(&mut svg, x_chars * CHAR_WIDTH, y, weight, cell);
                // A caption may be wider than the first column.
                x_chars += cell.chars().count().max(*width);
            }
            let bar_parts = query_all(row, ".bar-track > *");
            if !bar_parts.is_empty() {
                for part in &bar_parts {
                    push_bar_part(&mut svg, part, x_chars * CHAR_WIDTH, y);
                }
                x_chars += BAR_WIDTH_CHARS;
            }
            width_chars = width_chars.max(x_chars);
        }
        let _ = write!(svg, r#"<a href="{}">"#, escape_xml(captions.link));
        push_text(&mut svg, CHAR_WIDTH, y + 2 * LINE_HEIGHT, NORMAL_FONT_WEIGHT, captions.footer);
        Self::with_background(&(svg + "</a>"), (width_chars + 2) * CHAR_WIDTH, y + 3 * LINE_HEIGHT)
    }

    /// Prints the URL below the image, for formats without hyperlinks.
    #[must_use]
    pub fn with_printed_link(&self, link: &str) -> Self {
        let (width, mut y) = (self.width as usize, self.height as usize);
        let mut svg = format!(r#"{}<g font-size="8">"#, self.text);
        // At this font size a character is about 5 px wide. Four characters are left as margin.
        for chunk in link.as_bytes().chunks(width.max(100) / 5 - 4) {
            y += 10;
            push_text(&mut svg, CHAR_WIDTH, y, NORMAL_FONT_WEIGHT, &String::from_utf8_lossy(chunk));
        }
        Self::with_background(&(svg + "</g>"), width, y + 8)
    }
}
