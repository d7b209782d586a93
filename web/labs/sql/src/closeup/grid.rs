//! Draws a few rows under their column names.
//!
//! Stored tables, messages and results all use this grid, so a row looks the same wherever it is, and
//! the reader can follow it by its color. A row that queries cannot see yet has a note that says why.
//!
//! A grid nests no reactive closure, so its caller redraws it whole when a row or highlight changes.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{ColumnLabel, Grid, GridRow, RowState};
use shardlab_layout::palette::hue_color;
use shardlab_layout::unit;
use shardlab_ui::player::Target;

use super::{Closeup, indexes, keys, sketch};

/// A row without a color is gray.
pub(crate) fn hue(color: Option<usize>) -> String {
    color.map_or_else(|| "var(--line-strong)".to_owned(), hue_color)
}

pub(super) fn grids(closeup: Closeup, grids: &[Grid]) -> Vec<AnyView> {
    grids.iter().map(|rows| grid(closeup, rows)).collect()
}

pub(super) fn grid(closeup: Closeup, grid: &Grid) -> AnyView {
    let is_highlighted =
        ["table", "index"].iter().any(|kind| closeup.highlights(&format!("{kind} {}", grid.title)));
    let title = (!grid.title.is_empty()).then(|| {
        view! {
            <div class="rows-title">
                <b>{grid.title.clone()}</b>
                {grid.index_state.map(|state| view! { <span class="rows-state">{state}</span> })}
                <span class="closeup-label">{indexes::caption(grid)}</span>
            </div>
        }
    });
    let footer = match grid.omitted_rows {
        0 => grid.rows.is_empty().then(|| "no rows".to_owned()),
        count => Some(format!("+ {} more", unit::with_commas(count as u64))),
    };
    let headers: Vec<_> = grid.columns.iter().map(|column| header(closeup, grid, column)).collect();
    let rows: Vec<_> = grid.rows.iter().map(|values| row(closeup, &grid.columns, values)).collect();
    let label = if grid.title.is_empty() { "Rows".to_owned() } else { grid.title.clone() };
    view! {
        <div class="rows-table" class:rows-index=indexes::is_index(grid)
            class:rows-pointing=indexes::points_by_id(grid) data-evidence=is_highlighted>
            {title}
            <div class="rows-grid" role="table" aria-label=label
                style=("--columns", grid.columns.len().max(1).to_string())>
                <div class="rows-header" role="row">{headers}</div>
                {rows}
            </div>
            {footer.map(|text| view! { <div class="rows-footer closeup-label">{text}</div> })}
        </div>
    }
    .into_any()
}

fn highlights_column(closeup: Closeup, column: &ColumnLabel) -> bool {
    closeup.highlights(&format!("column {}", column.qualified_name()))
}

/// A column's name, which is a button if a task lets the learner choose the column.
fn header(closeup: Closeup, grid: &Grid, column: &ColumnLabel) -> AnyView {
    let button = keys::column_button(closeup, &grid.title, &column.name);
    view! {
        <span role="columnheader" class:rows-key=column.is_shard_key
            data-evidence=highlights_column(closeup, column)>
            {button.unwrap_or_else(|| column.name.clone().into_any())}
        </span>
    }
    .into_any()
}

/// A lesson can highlight a row by its name, such as `orders 3`, or by the text of any cell.
pub(super) fn row(closeup: Closeup, columns: &[ColumnLabel], row: &GridRow) -> AnyView {
    let mut names = row.names.iter().chain(&row.cells);
    let is_highlighted =
        names.any(|name| closeup.player.is_highlighted(&Target::Row(name.clone())));
    let (state, note) = match &row.state {
        RowState::Committed => ("committed", None),
        RowState::LockedBy(client) => ("locked", Some(format!("locked by {client}"))),
        RowState::UncommittedWrite => ("written", Some("not committed".to_owned())),
        RowState::UncommittedDelete => ("deleted", Some("delete not committed".to_owned())),
        RowState::Pending => ("pending", Some("not here yet".to_owned())),
        RowState::Imported => ("imported", Some("copy, not yet in use".to_owned())),
    };
    let cells = columns.iter().zip(&row.cells).map(|(column, text)| {
        let strip = sketch::in_cell(column, text)
            .map(|registers| closeup.model.with(|model| sketch::strip(model, &registers)));
        view! {
            <span role="cell" data-column=column.name.clone() class:rows-key=column.is_shard_key
                class:rows-marked=highlights_column(closeup, column)>
                {strip.unwrap_or_else(|| text.clone().into_any())}
            </span>
        }
    });
    view! {
        <div class="rows-row" role="row" data-state=state data-evidence=is_highlighted
            style=("--hue", hue(row.color))>
            {cells.collect_view()}
            {note.map(|note| view! { <small role="cell">{note}</small> })}
        </div>
    }
    .into_any()
}
