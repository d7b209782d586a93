//! Adds up what each reading session has seen, as a report would.
//!
//! Every read of an inconsistent report returns a plausible value, so the error shows only in their
//! sum. A sum that the rows never had proves that the session has mixed two moments.
//!
//! For example, x and y hold 50 each. If Ann reads x before Bob moves 10 from x to y, and reads y
//! afterwards, she has seen 50 + 60 = 110, although the total was always 100.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::rows::{MAX_ROWS, current_value};

const MAX_REPORTS: usize = 3;

/// `None` unless the database has a few rows, and some session has only read them.
pub(super) fn sums(player: Player, db: &DatabaseView) -> Option<AnyView> {
    if !(2..=MAX_ROWS).contains(&db.rows.len()) {
        return None;
    }
    let reports = (0..db.sessions.len()).filter_map(|session| report(player, db, session));
    let reports = Vec::from_iter(reports.take(MAX_REPORTS));
    (!reports.is_empty()).then(|| view! { <p class="txn-sums">{reports}</p> }.into_any())
}

/// One session's sum, such as `50 + 40 = 90, not 100`. A row that it has yet to read is a `?`.
fn report(player: Player, db: &DatabaseView, session: usize) -> Option<AnyView> {
    let values = values_read(db, session)?;
    let mut terms = Vec::from_iter(values.iter().map(i64::to_string));
    terms.resize(db.rows.len(), "?".to_owned());
    let sum = add(values.iter().copied());
    let is_complete = values.len() == db.rows.len();
    let initial_total = add(db.rows.iter().filter_map(|row| row.versions.first()?.value));
    let total = add(db.rows.iter().filter_map(|row| current_value(&row.versions)));
    // A sum is judged only if the writers have left the total as it was.
    let (class, mark) = if !is_complete || total != initial_total {
        ("", String::new())
    } else if sum == total {
        ("good", " ✓".to_owned())
    } else {
        ("fault", format!(", not {total}"))
    };
    let result = is_complete.then(|| format!(" = {sum}{mark}"));
    Some(
        view! {
            <span class=class style=("--hue", hue_color(session)) data-evidence=highlights_part(player, "sum")>
                {format!("{} counts ", capitalize(&db.sessions[session]))}<b>{terms.join(" + ")}{result}</b>
            </span>
        }
        .into_any(),
    )
}

/// The last value that the session read in each row, in the order of those reads. `None` if the
/// session has written something, or has read nothing.
fn values_read(db: &DatabaseView, session: usize) -> Option<Vec<i64>> {
    let steps = db.steps.iter().filter(|step| step.session == session);
    if steps.clone().any(|step| !step.writes.is_empty()) {
        return None;
    }
    let reads = steps.flat_map(|step| &step.reads).enumerate();
    let last_by_row = BTreeMap::from_iter(reads.map(|(order, read)| {
        (read.row, (order, db.rows[read.row].versions[read.version].value.unwrap_or(0)))
    }));
    let by_order = BTreeMap::from_iter(last_by_row.into_values());
    (!by_order.is_empty()).then(|| by_order.into_values().collect())
}

fn add(values: impl Iterator<Item = i64>) -> i64 {
    values.fold(0, i64::saturating_add)
}
