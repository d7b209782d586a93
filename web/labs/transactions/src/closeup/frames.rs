//! Draws a frame around the statements of each transaction.
//!
//! A column of statements does not show where a session starts over, or which transactions overlap
//! in time. A frame therefore spans the lines of one transaction, and its style tells whether that
//! transaction is open, committed or rolled back.
//!
//! For example, if Bob is aborted in step 4 and retries in step 6, his column has a grey frame that
//! ends at the fourth line, and a colored one that begins at the sixth.

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_layout::palette::hue_color;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use crate::schedule::grid_column;

/// The frames of the transactions that have a statement among the `shown` steps.
pub(super) fn frames(player: Player, db: &DatabaseView, shown: &[usize]) -> Vec<AnyView> {
    let mut transactions =
        Vec::from_iter(shown.iter().filter_map(|index| db.steps[*index].transaction));
    transactions.sort_unstable();
    transactions.dedup();
    transactions
        .into_iter()
        .filter_map(|transaction| frame(player, db, shown, transaction))
        .collect()
}

fn frame(
    player: Player,
    db: &DatabaseView,
    shown: &[usize],
    transaction: usize,
) -> Option<AnyView> {
    let txn = db.transactions.get(transaction)?;
    let is_own = |index: &usize| db.steps[*index].transaction == Some(transaction);
    let (first_row, last_own_row) =
        (shown.iter().position(is_own)?, shown.iter().rposition(is_own)?);
    // A statement that waited has its result further down.
    let resumed_at = db.steps[shown[last_own_row]].completed_during_step;
    let end_row = shown
        .iter()
        .position(|index| Some(*index as u32) == resumed_at)
        .unwrap_or(0)
        .max(last_own_row);
    let (class, last_row) = match txn.status {
        TransactionStatus::Open => ("txn-frame open", shown.len() - 1),
        TransactionStatus::Committed => ("txn-frame", end_row),
        TransactionStatus::Aborted => ("txn-frame aborted", end_row),
    };
    let ordinal =
        db.transactions[..=transaction].iter().filter(|other| other.session == txn.session).count();
    let is_highlighted =
        highlights_part(player, &format!("transaction {} {ordinal}", db.sessions[txn.session]));
    let area = format!("{} / {} / {}", first_row + 1, grid_column(txn.session), last_row + 2);
    Some(
        view! {
            <li class=class aria-hidden="true" style=("--hue", hue_color(txn.session)) style:grid-area=area
                data-evidence=is_highlighted></li>
        }
        .into_any(),
    )
}
