//! Draws each row with its locks and versions, and says who still needs each old version.
//!
//! Under MVCC, an update adds a version, and each snapshot keeps reading the one that was current
//! when the snapshot was taken. For example, if A takes a snapshot at `x = 5` and B then commits
//! `x = 0`, the row shows both versions, and the older one is tagged with A's snapshot.
//!
//! Once A finishes, no snapshot can read the 5. That version then shrinks to an empty slot, which
//! stands for the space that garbage collection can reclaim.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::view::explain::{LockPlace, SessionLockView};
use shardlab_lab_transactions::view::inspect::{DatabaseView, RowVersionView};
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::{Player, Target};

use super::read_marks;
use crate::chains::{chip, collects_early, is_current, version_in_snapshot};
use crate::story;

pub(super) const MAX_ROWS: usize = 4;
/// Older versions are drawn only if they are current or in a snapshot.
const RECENT_VERSIONS: usize = 3;

/// The first rows in key order, with any locked gaps between them.
pub(super) fn rows(player: Player, db: &DatabaseView) -> AnyView {
    let shown = db.rows.len().min(MAX_ROWS);
    let more = (shown < db.rows.len()).then(|| format!("+ {} more", db.rows.len() - shown));
    let is_numbered = super::shows(player, "versions");
    let is_gap_lock = |lock: &&SessionLockView| !matches!(lock.place, LockPlace::Row(_));
    let mut gap_locks = Vec::from_iter(db.locks.iter().filter(is_gap_lock));
    let mut items = Vec::new();
    for (index, chain) in db.rows.iter().enumerate().take(shown) {
        let place = LockPlace::GapBefore(chain.name.clone());
        let (before, later): (Vec<_>, Vec<_>) =
            gap_locks.into_iter().partition(|lock| lock.place == place);
        gap_locks = later;
        items.extend(gap(player, db, "gap", &before));
        items.push(row(player, db, index, is_numbered));
    }
    items.extend(remaining_gaps(player, db, &gap_locks));
    items.extend(unlisted_rows(player, db));
    let searches = read_marks::on_conditions(player, db);
    view! { <div class="txn-rows" class:roster=story::is_roster(db)>{items}<div class="txn-locks">{more}{searches}</div></div> }.into_any()
}

/// The locked gaps that precede no drawn row. Each is named, unless it follows the last drawn row.
fn remaining_gaps(player: Player, db: &DatabaseView, locks: &[&SessionLockView]) -> Vec<AnyView> {
    let mut places = Vec::new();
    for lock in locks {
        if places.len() < MAX_ROWS && !places.contains(&&lock.place) {
            places.push(&lock.place);
        }
    }
    let draw = |place: &LockPlace| {
        let label = match place {
            LockPlace::GapBefore(row) => format!("gap before {row}"),
            _ if db.rows.len() > MAX_ROWS => "gap after the last row".to_owned(),
            _ => "gap".to_owned(),
        };
        let here = Vec::from_iter(locks.iter().copied().filter(|lock| lock.place == *place));
        gap(player, db, &label, &here)
    };
    places.into_iter().filter_map(draw).collect()
}

/// The locks on rows that have no version yet, each with the name of its row.
fn unlisted_rows(player: Player, db: &DatabaseView) -> Vec<AnyView> {
    let is_unlisted = |lock: &&SessionLockView| match &lock.place {
        LockPlace::Row(name) => db.rows.iter().all(|row| row.name != *name),
        LockPlace::GapBefore(_) | LockPlace::LastGap => false,
    };
    let locks = db.locks.iter().filter(is_unlisted).take(MAX_ROWS);
    locks.filter_map(|lock| gap(player, db, &lock.target, &[lock])).collect()
}

/// The room between two rows, into which a row could be inserted. `None` unless it has locks.
fn gap(
    player: Player,
    db: &DatabaseView,
    label: &str,
    locks: &[&SessionLockView],
) -> Option<AnyView> {
    let tags = Vec::from_iter(locks.iter().take(MAX_ROWS).map(|lock| lock_tag(player, db, lock)));
    let is_highlighted = highlights_part(player, "gaps");
    (!tags.is_empty()).then(|| {
        view! { <p class="txn-gap txn-locks" data-evidence=is_highlighted><span>{label.to_owned()}</span>{tags}</p> }.into_any()
    })
}

/// The number of the last commit among the transactions that `is_included` accepts by their index.
/// Only commits that wrote something are counted, and the initial rows have the number 0.
pub(super) fn commit_number(db: &DatabaseView, is_included: impl Fn(usize) -> bool) -> usize {
    let versions = db.rows.iter().flat_map(|row| &row.versions);
    let committed = versions.filter(|version| version.status == TransactionStatus::Committed);
    let writers = BTreeSet::from_iter(committed.filter_map(|version| version.writer));
    writers.into_iter().filter(|writer| is_included(*writer)).count()
}

/// The latest committed value; `None` if the row is deleted or has never been committed.
pub(super) fn current_value(versions: &[RowVersionView]) -> Option<i64> {
    versions.iter().rfind(|version| is_current(version))?.value
}

/// The sum of the committed rows; `None` if there is only one.
pub(super) fn total(db: &DatabaseView) -> Option<String> {
    let values = db.rows.iter().filter_map(|row| current_value(&row.versions));
    let sum = values.fold(0, i64::saturating_add);
    let terms = match db.rows.len() {
        0 | 1 => return None,
        2..=MAX_ROWS => Vec::from_iter(db.rows.iter().map(|row| &*row.name)).join(" + "),
        _ => "all rows".to_owned(),
    };
    let total = if story::is_roster(db) {
        format!("Doctors on call: {sum}")
    } else {
        format!("Committed: {terms} = {sum}")
    };
    story::roster(db, db.steps.len()).or(Some(total))
}

fn row(player: Player, db: &DatabaseView, row: usize, is_numbered: bool) -> AnyView {
    let chain = &db.rows[row];
    let locks = db.locks.iter().filter(|lock| lock.place == LockPlace::Row(chain.name.clone()));
    let marks = read_marks::on_row(player, db, row);
    let suffix = story::is_roster(db).then_some("'s row");
    view! {
        <div class="txn-row" data-evidence=player.is_highlighted(&Target::Row(chain.name.to_string()))>
            <b>{story::row_name(db, &chain.name)}<span class="txn-detail">{suffix}</span></b>
            <div class="txn-locks">{locks.map(|lock| lock_tag(player, db, lock)).collect_view()}{marks}</div>
            {versions(player, db, row, is_numbered)}
        </div>
    }
    .into_any()
}

/// A row's versions, oldest first. Old ones that nobody reads are only counted.
fn versions(player: Player, db: &DatabaseView, row: usize, is_numbered: bool) -> AnyView {
    let versions = &db.rows[row].versions;
    let in_snapshots = Vec::from_iter(
        db.snapshots.iter().filter_map(|snapshot| version_in_snapshot(versions, snapshot)),
    );
    let shown = Vec::from_iter((0..versions.len()).filter(|index| {
        let is_recent = index + RECENT_VERSIONS >= versions.len();
        is_recent || is_current(&versions[*index]) || in_snapshots.contains(index)
    }));
    let omitted = versions.len() - shown.len();
    let more =
        (omitted > 0).then(|| view! { <li class="txn-more">{format!("+ {omitted} old")}</li> });
    let items = shown.into_iter().map(|index| version(player, db, row, index, is_numbered));
    view! { <ol aria-label="Versions, oldest first">{more}{items.collect_view()}</ol> }.into_any()
}

/// One version with the snapshots that read it and, if `is_numbered`, the number of its commit.
fn version(
    player: Player,
    db: &DatabaseView,
    row: usize,
    index: usize,
    is_numbered: bool,
) -> AnyView {
    let chain = &db.rows[row];
    let tags = snapshot_tags(player, db, row, index, is_numbered);
    let is_dead = tags.is_empty() && is_below_watermark(db, &chain.versions[index]);
    let is_replaced = tags.is_empty()
        && chain.versions[index].status == TransactionStatus::Committed
        && !is_current(&chain.versions[index]);
    let is_highlighted_dead = is_dead && highlights_part(player, "dead");
    let is_labelled_dead = is_highlighted_dead || (is_dead && is_numbered);
    let is_highlighted = highlights_part(player, &format!("version {} {}", chain.name, index + 1))
        || is_highlighted_dead;
    let RowVersionView { writer, status, .. } = chain.versions[index];
    let number = (is_numbered && status == TransactionStatus::Committed).then(|| {
        let committed_at = writer.and_then(|writer| db.transactions[writer].end_step);
        let number = commit_number(db, |other| db.transactions[other].end_step <= committed_at);
        view! { <em class="txn-commit">{format!("#{number}")}</em> }
    });
    view! {
        <li class:dead=is_dead class:replaced=is_replaced class:obsolete=is_labelled_dead data-evidence=is_highlighted
            style=("--share", format!("{:.3}", share_of_largest(db, &chain.versions[index])))
        >
            {chip(db, row, index, collects_early(player))}
            {tags}
            {is_labelled_dead.then(|| view! { <span class="txn-tag">"reclaimable"</span> })}
            {number}
        </li>
    }
    .into_any()
}

/// A tag for each snapshot that reads the version.
fn snapshot_tags(
    player: Player,
    db: &DatabaseView,
    row: usize,
    index: usize,
    is_numbered: bool,
) -> Vec<AnyView> {
    let chain = &db.rows[row];
    let snapshots = db
        .snapshots
        .iter()
        .filter(|snapshot| version_in_snapshot(&chain.versions, snapshot) == Some(index));
    Vec::from_iter(snapshots.map(|snapshot| {
        let number = is_numbered.then(|| {
            format!(" #{}", commit_number(db, |writer| !snapshot.later_commits.contains(&writer)))
        });
        let session = db.transactions[snapshot.transaction].session;
        let name = &db.sessions[session];
        view! {
            <span class="txn-tag txn-snapshot" data-pictogram="camera" style=("--hue", hue_color(session))
                data-evidence=highlights_part(player, &format!("snapshot {name}"))
            >
                {capitalize(name)}<span class="txn-detail">"'s snapshot"</span>{number}
            </span>
        }.into_any()
    }))
}

/// The length of a version's bar, from 0 to 1. All rows share one scale.
fn share_of_largest(db: &DatabaseView, version: &RowVersionView) -> f64 {
    let all_versions = db.rows.iter().take(MAX_ROWS).flat_map(|row| &row.versions);
    let largest = all_versions.filter_map(|other| other.value).fold(1, i64::max);
    version.value.unwrap_or(0).max(0) as f64 / largest as f64
}

/// Whether the version was replaced before the oldest snapshot, so that vacuum may remove it.
fn is_below_watermark(db: &DatabaseView, version: &RowVersionView) -> bool {
    let watermark =
        db.watermark.as_ref().map_or(u32::MAX, |watermark| watermark.first_invisible_step);
    version.superseded_at_step.is_some_and(|step| step < watermark)
}

fn lock_tag(player: Player, db: &DatabaseView, lock: &SessionLockView) -> AnyView {
    let SessionLockView { session, target, mode, granted, .. } = lock;
    let column = db.sessions.iter().position(|name| name == session).unwrap_or(0);
    let session = capitalize(session);
    let pictogram = if *granted { "lock" } else { "clock" };
    let text = match *mode {
        _ if !granted => format!("{session} waits"),
        "shared" => format!("{session}'s read lock"),
        _ => format!("{session}'s lock"),
    };
    view! {
        <span class="txn-tag txn-lock" class:waiting=!granted data-pictogram=pictogram
            style=("--hue", hue_color(column))
            data-evidence=highlights_part(player, &format!("lock {target}"))
        >
            {text}
        </span>
    }
    .into_any()
}
