//! Marks what each transaction has read, as PostgreSQL's SIREAD locks do.
//!
//! Serializable snapshot isolation must notice a write that an earlier read has missed, so it
//! records every read. A read marks the rows that it returned. A search also marks its condition,
//! since a later insert may match it. A mark blocks nobody, and outlives its transaction's commit
//! for as long as an overlapping transaction is open.
//!
//! For example, Ann's read of x leaves "Ann read" on that row. When Bob writes x, he finds her mark,
//! and the database learns that Ann must come before Bob.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::step::{RowPredicate, SessionStep};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView};
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::statements::MAX_ROWS;
use crate::schedule::latest_steps;

/// The record of a session's read.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    session: usize,
    /// The words after the session's name, such as "searched for 9".
    action: String,
}

/// The marks on one row.
pub(super) fn on_row(player: Player, db: &DatabaseView, row: usize) -> Vec<AnyView> {
    marks(player, db, |step| {
        step.reads.iter().any(|read| read.row == row).then(|| "read".to_owned())
    })
}

/// The marks on conditions, also known as predicate locks.
pub(super) fn on_conditions(player: Player, db: &DatabaseView) -> Vec<AnyView> {
    marks(player, db, |step| match &step.step {
        SessionStep::Read(RowPredicate::Value(value), _) => Some(format!("searched for {value}")),
        _ => None,
    })
}

/// A mark for each remembered step to which `describe` gives a text.
fn marks(
    player: Player,
    db: &DatabaseView,
    describe: impl Fn(&SessionStepView) -> Option<String>,
) -> Vec<AnyView> {
    if !super::shows_ssi_part(player, db, "reads") {
        return Vec::new();
    }
    let steps = latest_steps(db, MAX_ROWS).into_iter().map(|index| &db.steps[index]);
    let remembered = steps.filter(|step| is_remembered(db, step));
    // Reading a row twice leaves a single mark.
    let marks = BTreeSet::from_iter(
        remembered.filter_map(|step| Some(Mark { session: step.session, action: describe(step)? })),
    );
    let is_highlighted = highlights_part(player, "reads");
    let tags = marks.into_iter().map(|Mark { session, action }| {
        let text = format!("{} {action}", capitalize(&db.sessions[session]));
        view! {
            <span class="txn-tag txn-read-mark" style=("--hue", hue_color(session)) data-evidence=is_highlighted>
                {text}
            </span>
        }
        .into_any()
    });
    tags.collect()
}

/// Whether the step's transaction is open, or has committed and overlaps one that is still open.
fn is_remembered(db: &DatabaseView, step: &SessionStepView) -> bool {
    let Some(reader) = step.transaction.map(|index| &db.transactions[index]) else { return false };
    let mut open = db.transactions.iter().filter(|txn| txn.status == TransactionStatus::Open);
    reader.status != TransactionStatus::Aborted
        && open.any(|txn| reader.end_step.is_none_or(|end| txn.start_step < end))
}
