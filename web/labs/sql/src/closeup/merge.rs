//! Shows in the gateway's card how the shards' replies become the result.
//!
//! The replies and the result alone leave the reader to guess the step between them. While
//! `part "merge"` is highlighted, the card therefore combines the replies as the gateway does. It
//! adds partial aggregates, as in `jam 45 + 40 + 80 = 165`, or sorts rows, or overlays sketches.
//! Whatever does not reach the result is struck out.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, Grid, GridRow, MergeStep};

use super::grid::hue;
use super::{Closeup, sketch};

/// A total, a row or a value that the gateway holds after merging.
#[derive(Debug, PartialEq)]
struct Entry {
    text: String,
    color: Option<usize>,
    is_discarded: bool,
}

/// Empty unless it is highlighted, and the statement has its result.
pub(super) fn working(closeup: Closeup) -> AnyView {
    let draw = move || {
        if !closeup.highlights("merge") {
            return None;
        }
        let contents = closeup.model.with(contents)?;
        Some(view! { <div class="rows-merge">{contents}</div> })
    };
    draw.into_any()
}

/// `None` if the replies are not all drawn in full, or are of a kind that is not explained here.
/// Striking out a row also requires a complete result in which that row could be recognized.
fn contents(model: &CloseupView) -> Option<AnyView> {
    let statement = model.statement.as_ref()?;
    let result = &statement.answer.as_ref()?.rows.as_ref()?;
    let replies: Vec<&Grid> =
        model.shards.iter().flat_map(|shard| &shard.traffic.replies).collect();
    if model.omitted_shards > 0 || replies.iter().any(|reply| reply.omitted_rows > 0) {
        return None;
    }
    let columns: Vec<&str> =
        replies.first()?.columns.iter().map(|column| column.name.as_str()).collect();
    let rows: Vec<&GridRow> = replies.iter().flat_map(|reply| &reply.rows).collect();
    let is_complete = result.omitted_rows == 0;
    let result_columns = result.columns.iter().map(|column| column.name.as_str());
    let has_same_columns = result_columns.eq(columns.iter().copied());
    let entries = match columns[..] {
        ["sketch"] => {
            let sketches: Option<Vec<_>> = replies.into_iter().map(sketch::in_reply).collect();
            return Some(sketch::strip(model, &sketches?.into_iter().flatten().collect()));
        }
        ["count", "sum"] | ["sum", "count"] => column_totals(&columns, &rows)?,
        [_, "sum" | "count"] if is_complete && names_groups(&result.rows, &rows) => {
            group_totals(&rows, &result.rows)?
        }
        [_, "sum" | "count"] => return None,
        [_] if statement.merge.removes_duplicates => distinct_values(rows)?,
        _ if is_complete && has_same_columns => {
            sorted_rows(&statement.merge, &columns, rows, &result.rows)?
        }
        _ => return None,
    };
    let chip = |Entry { text, color, is_discarded }| {
        view! { <span class:rows-discarded=is_discarded style=("--hue", hue(color))>{text}</span> }
    };
    Some(entries.into_iter().map(chip).collect_view().into_any())
}

fn integer(row: &GridRow, column: usize) -> Option<i64> {
    row.cells.get(column)?.parse().ok()
}

/// The sum of one column of some rows.
struct Addition {
    total: i128,
    /// Such as `5 + 2 = 7`, or the total alone for a single row.
    text: String,
}

fn add(rows: &[&GridRow], column: usize) -> Option<Addition> {
    let terms: Vec<i64> = rows.iter().map(|row| integer(row, column)).collect::<Option<_>>()?;
    let total: i128 = terms.iter().copied().map(i128::from).sum();
    let written = terms.iter().map(i64::to_string).collect::<Vec<_>>().join(" + ");
    let text = if terms.len() > 1 { format!("{written} = {total}") } else { written };
    Some(Addition { total, text })
}

fn column_totals(columns: &[&str], rows: &[&GridRow]) -> Option<Vec<Entry>> {
    let entry = |(position, name): (usize, &&str)| {
        let text = format!("{name} {}", add(rows, position)?.text);
        Some(Entry { text, color: None, is_discarded: false })
    };
    columns.iter().enumerate().map(entry).collect()
}

/// Whether each row of the result names one of the groups in the first column of `rows`.
fn names_groups(result: &[GridRow], rows: &[&GridRow]) -> bool {
    let is_group = |cell: &String| rows.iter().any(|row| row.cells.first() == Some(cell));
    result.iter().all(|kept| kept.cells.iter().any(is_group))
}

/// Adds the second column of the rows that agree in the first. The largest total comes first.
fn group_totals(rows: &[&GridRow], result: &[GridRow]) -> Option<Vec<Entry>> {
    let mut groups = BTreeMap::<&String, Vec<&GridRow>>::new();
    for &row in rows {
        groups.entry(row.cells.first()?).or_default().push(row);
    }
    let mut ranked = Vec::new();
    for (name, members) in groups {
        let Addition { total, text } = add(&members, 1)?;
        let is_discarded = !result.iter().any(|row| row.cells.contains(name));
        let entry = Entry { text: format!("{name} {text}"), color: members[0].color, is_discarded };
        ranked.push((total, entry));
    }
    ranked.sort_by_key(|(total, _)| Reverse(*total));
    Some(ranked.into_iter().map(|(_, entry)| entry).collect())
}

/// Lists equal values together, and discards all but the first of them.
fn distinct_values(mut rows: Vec<&GridRow>) -> Option<Vec<Entry>> {
    rows.sort_by(|left, right| left.cells.cmp(&right.cells));
    let mut entries: Vec<Entry> = Vec::new();
    for row in rows {
        let text = row.cells.first()?.clone();
        let is_discarded = entries.last().is_some_and(|previous| previous.text == text);
        entries.push(Entry { text, color: row.color, is_discarded });
    }
    Some(entries)
}

/// Lists the rows by the first column of the statement's `order by`, which must hold integers.
fn sorted_rows(
    merge: &MergeStep,
    columns: &[&str],
    mut rows: Vec<&GridRow>,
    result: &[GridRow],
) -> Option<Vec<Entry>> {
    let sort_key = merge.sort_column.as_deref()?;
    let column = columns.iter().position(|name| *name == sort_key)?;
    rows.sort_by_key(|row| integer(row, column));
    if merge.is_descending {
        rows.reverse();
    }
    let entry = |row: &GridRow| {
        let is_discarded = !result.iter().any(|kept| kept.cells == row.cells);
        Some(Entry { text: integer(row, column)?.to_string(), color: row.color, is_discarded })
    };
    rows.into_iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::{Entry, GridRow, MergeStep, group_totals, sorted_rows};
    use wasm_bindgen_test::wasm_bindgen_test;

    fn row(item: &str, total: i64) -> GridRow {
        GridRow { cells: vec![item.to_owned(), total.to_string()], ..GridRow::default() }
    }

    fn entry(text: &str, is_discarded: bool) -> Entry {
        Entry { text: text.to_owned(), color: None, is_discarded }
    }

    #[wasm_bindgen_test]
    fn groups_are_ranked_by_their_totals() {
        let rows = [&row("ink", 60), &row("jam", 40), &row("jam", 45)];
        let expected = vec![entry("jam 40 + 45 = 85", false), entry("ink 60", true)];
        assert_eq!(group_totals(&rows, &[row("jam", 85)]), Some(expected));
    }

    #[wasm_bindgen_test]
    fn rows_are_sorted_as_numbers() {
        let (small, large) = (row("ink", 9), row("jam", 10));
        let merge = MergeStep {
            sort_column: Some("total".into()),
            is_descending: true,
            ..MergeStep::default()
        };
        let entries =
            sorted_rows(&merge, &["item", "total"], vec![&small, &large], &[row("jam", 10)]);
        assert_eq!(entries, Some(vec![entry("10", false), entry("9", true)]));
    }
}
