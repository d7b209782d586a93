//! The menu that exports a chart or a group of tables. Every export includes the link that replays
//! the run, so that its numbers can be reproduced.

use leptos::html;
use leptos::prelude::*;

use crate::export::{self, Captions, SvgImage};
use crate::player::session::csv;
use crate::widgets::button::Button;
use crate::widgets::menu::Menu;

/// Menu for CSV, SVG and PNG export.
#[component]
pub(super) fn ExportMenu(
    #[prop(into)] title: Signal<String>,
    /// The element to export, which contains either a chart or tables.
    drawing: NodeRef<html::Div>,
    /// Produces the rows of the CSV export.
    #[prop(into)]
    table: Callback<(), Vec<Vec<String>>>,
) -> impl IntoView {
    let capture_image = move || {
        let drawing = drawing.get_untracked()?;
        capture(&drawing, &title.get_untracked())
    };
    let export_svg =
        move |()| export::download_svg(capture_image().as_ref(), &title.get_untracked());
    let export_png = move |()| {
        // A PNG cannot hold a hyperlink.
        let image = capture_image().map(|image| image.with_printed_link(&replay_link()));
        export::download_png(image.as_ref(), &title.get_untracked());
    };
    let export_csv = move |()| {
        let text = csv_with_source(table.run(()), title.get_untracked(), replay_link());
        export::download_text(
            &(export::file_stem(&title.get_untracked()) + ".csv"),
            "text/csv",
            &text,
        );
    };
    view! {
        <Menu label="Export this chart" icon="export">
            <Button label="Export CSV" data_role="chart-csv" on_press=export_csv />
            <Button label="Export SVG" data_role="chart-svg" on_press=export_svg />
            <Button label="Export PNG" data_role="chart-png" on_press=export_png />
        </Menu>
    }
}

fn replay_link() -> String {
    crate::url::absolute(&crate::url::current())
}

/// An image of the chart in `drawing` or, if it has none, of its tables.
fn capture(drawing: &web_sys::Element, title: &str) -> Option<SvgImage> {
    let (footer, link) = (document().title(), replay_link());
    let captions = Captions { title, footer: &footer, link: &link };
    let Some(chart) = drawing.query_selector(".chart-drawing svg").ok()? else {
        return Some(SvgImage::from_tables(drawing, captions));
    };
    // A chart is preceded by its readout, the line of text that shows the legend.
    let legend = drawing.previous_element_sibling()?.text_content()?;
    SvgImage::capture(&chart, captions, &legend)
}

/// Formats a header and data rows as CSV. CSV has no comments, so the title and the link to the
/// run go into two extra columns, which only the first data row fills.
fn csv_with_source(mut rows: Vec<Vec<String>>, title: String, link: String) -> String {
    // Comparison tables mark their best and worst values with these symbols.
    for cell in rows.iter_mut().flatten() {
        cell.retain(|ch| !['★', '▼'].contains(&ch));
    }
    let width = rows.iter().map(Vec::len).max().unwrap_or(0);
    let mut extra_cells = [["title".to_owned(), "run".to_owned()], [title, link]].into_iter();
    for row in &mut rows {
        row.resize(width, String::new());
        row.extend(extra_cells.next().unwrap_or_default());
    }
    let mut text = Vec::new();
    for row in &rows {
        csv::push_row(&mut text, row.iter().map(String::as_str).map(without_formula));
    }
    String::from_utf8_lossy_owned(text)
}

/// Escapes a cell of a CSV file that a spreadsheet would read as a formula.
///
/// Titles and labels may come from a stranger's link, and a spreadsheet would run a cell such as
/// `=HYPERLINK(…)` as a formula. A leading apostrophe marks the cell as text.
#[must_use]
pub fn without_formula(cell: &str) -> String {
    let starts_formula = cell.trim_start().starts_with(['=', '+', '-', '@']);
    let is_number = cell.parse::<f64>().is_ok();
    if starts_formula && !is_number { format!("'{cell}") } else { cell.to_owned() }
}

/// Wraps tables with a title and an export menu.
#[component]
pub fn Tables(#[prop(into)] title: Signal<String>, children: Children) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let table = move |()| {
        node.get_untracked().map_or_else(Vec::new, |root| {
            // Tables that contain bar charts export raw numbers; others export the displayed text.
            export::tables::numeric_rows(&root).unwrap_or_else(|| export::tables::text_rows(&root))
        })
    };
    view! {
        <div class="chart-head" data-role="tables-head">
            <h3>{move || title.get()}</h3>
            <ExportMenu title=title drawing=node table=table />
        </div>
        <div node_ref=node>{children()}</div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn csv_has_no_formulas() {
        let rows = [["=1+1", "@a"], ["-0.5", "-1+cmd"]].map(|row| row.map(String::from).to_vec());
        let text = csv_with_source(rows.to_vec(), "+title".to_owned(), "link".to_owned());
        let expected = [r#""'=1+1","'@a","title","run""#, r#""-0.5","'-1+cmd","'+title","link""#];
        assert_eq!(Vec::from_iter(text.lines()), expected);
    }
}
