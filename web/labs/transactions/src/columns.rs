//! Gives each session a fixed column and color.
//!
//! The view model numbers sessions in the order of their first steps, so the columns would trade
//! places if t2 acted first. This module renumbers them by name, and includes the sessions that
//! have yet to act.

use std::collections::BTreeSet;
use std::sync::Arc;

use shardlab_builder::challenges::RESET_SESSION;
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_runtime::scenario::Command;
use shardlab_ui::player::session::Session;

use super::round;

/// Stand in for missing sessions, since a conflict takes two.
const SPARE_SESSIONS: [&str; 2] = ["t1", "t2"];

/// The session that runs `command`, if that is a step.
pub(crate) fn session_of(command: &Command) -> Option<&str> {
    let Command::Lab(targeted) = command else { return None };
    let info = targeted.command.info();
    info.session.filter(|_| info.sql.is_none())
}

/// The sessions of an arranged view that have a column, from left to right.
pub(crate) fn names(db: &DatabaseView) -> Vec<String> {
    db.sessions.iter().map(ToString::to_string).filter(|name| name != RESET_SESSION).collect()
}

/// Renumbers the sessions, so that the index of a session is its column.
pub(crate) fn arrange(run: &Session, db: DatabaseView) -> DatabaseView {
    arrange_at_least(run, db, SPARE_SESSIONS.len())
}

/// Like [`arrange`], but adds spare sessions only up to `min_columns`.
pub(crate) fn arrange_at_least(
    run: &Session,
    mut db: DatabaseView,
    min_columns: usize,
) -> DatabaseView {
    let statements = run.scenario().statements.iter();
    let scripted = statements.filter_map(|statement| session_of(&statement.command));
    let mut sorted: BTreeSet<&str> = scripted.collect();
    sorted.extend(db.sessions.iter().map(|name| &**name));
    let reset = sorted.take(RESET_SESSION);
    for spare in SPARE_SESSIONS {
        if sorted.len() < min_columns {
            sorted.insert(spare);
        }
    }
    let arranged: Vec<Arc<str>> = sorted.into_iter().chain(reset).map(Arc::from).collect();
    let original = std::mem::replace(&mut db.sessions, arranged.clone());
    let column = |old: usize| arranged.iter().position(|name| *name == original[old]).unwrap_or(0);
    db.steps.iter_mut().for_each(|step| step.session = column(step.session));
    db.transactions.iter_mut().for_each(|txn| txn.session = column(txn.session));
    if round::first_step(&db) > 0 {
        name_within_rounds(&mut db);
    }
    db
}

/// Starts counting a session's transactions anew after each reset, so that `t1 (2)` becomes `t1`.
fn name_within_rounds(db: &mut DatabaseView) {
    let mut counts = vec![0; db.sessions.len()];
    for txn in &mut db.transactions {
        let session = &*db.sessions[txn.session];
        if session == RESET_SESSION {
            counts.fill(0);
        }
        counts[txn.session] += 1;
        txn.name = match counts[txn.session] {
            1 => session.to_owned(),
            ordinal => format!("{session} ({ordinal})"),
        };
    }
}
