//! Lists each row's versions, oldest first, as a multi-version database keeps them.
//!
//! Below each version are the open snapshots that would see it and the transactions that have read
//! it, which shows why two transactions can get different values for one row. The crate root
//! defines the terms.

use leptos::prelude::*;
use shardlab_builder::challenges::RESET_SESSION;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::view::inspect::{
    DatabaseView, RowVersionView, SnapshotView, VersionPosition,
};
use shardlab_layout::palette::hue_color;
use shardlab_ui::player::{Player, Target};

use super::chart::status_class;
use super::story;

/// Shows the latest `max_versions` of each row, and any older ones that a snapshot still sees.
pub(crate) fn chains(
    player: Player,
    db: &DatabaseView,
    max_versions: usize,
) -> impl IntoView + use<> {
    let collects_early = collects_early(player);
    let rows = db.rows.iter().enumerate().map(|(row, chain)| {
        let visible = db
            .snapshots
            .iter()
            .filter_map(|snapshot| version_in_snapshot(&chain.versions, snapshot));
        let round_start = chain.versions.iter().rposition(|version| is_reset(db, version));
        let recent = chain.versions.len().saturating_sub(max_versions).max(round_start.unwrap_or(0));
        let current = chain.versions.iter().rposition(is_current);
        let first = visible.chain(current).fold(recent, usize::min);
        let versions = (first..chain.versions.len())
            .map(|index| version(db, row, index, collects_early))
            .collect_view();
        let name = chain.name.to_string();
        let is_highlighted = player.is_highlighted(&Target::Row(name.clone()));
        view! { <li data-evidence=is_highlighted><b>{story::row_name(db, &name)}</b><ol>{versions}</ol></li> }
    });
    view! {
        <ul class="version-chains" aria-label="Row versions, oldest first"
            data-role="version-chains"
        >
            {rows.collect_view()}
        </ul>
    }
}

/// The view model keeps every version, even those that the planted bug `early-gc` discards.
pub(crate) fn collects_early(player: Player) -> bool {
    let early_gc = player.labs.simulation_registry.bug("early-gc");
    early_gc.is_some_and(|bug| player.read(|session| session.scenario().bugs.contains(&bug)))
}

fn is_reset(db: &DatabaseView, version: &RowVersionView) -> bool {
    version.writer.is_some_and(|txn| &*db.sessions[db.transactions[txn].session] == RESET_SESSION)
}

/// Whether a transaction that began now would read the version.
pub(crate) fn is_current(version: &RowVersionView) -> bool {
    version.status == TransactionStatus::Committed && version.superseded_at_step.is_none()
}

/// The index of the newest committed version that a snapshot includes. A transaction reads its own
/// writes too, but they are not part of its snapshot, so they do not move the snapshot's tag.
pub(crate) fn version_in_snapshot(
    versions: &[RowVersionView],
    snapshot: &SnapshotView,
) -> Option<usize> {
    versions.iter().rposition(|version| {
        version.status == TransactionStatus::Committed
            && version.writer.is_none_or(|writer| !snapshot.later_commits.contains(&writer))
    })
}

/// Whether the writer of `versions[index]` replaced that version before it committed.
fn is_intermediate(versions: &[RowVersionView], index: usize) -> bool {
    versions[index + 1..].iter().any(|later| {
        later.writer == versions[index].writer && later.status == TransactionStatus::Committed
    })
}

/// The list item for version `index` of `db.rows[row]`.
fn version(
    db: &DatabaseView,
    row: usize,
    index: usize,
    collects_early: bool,
) -> impl IntoView + use<> {
    let versions = &db.rows[row].versions;
    let snapshots = db
        .snapshots
        .iter()
        .filter(|snapshot| version_in_snapshot(versions, snapshot) == Some(index));
    let snapshots = snapshots.map(|snapshot| {
        let txn = &db.transactions[snapshot.transaction];
        view! {
            <span class="snapshot-tag" data-role="snapshot" style=("--hue", hue_color(txn.session))>
                {format!("▲ {} snapshot", txn.name)}
            </span>
        }
    });
    let readers = readers(db, VersionPosition { row, version: index });
    view! {
        <li>
            {chip(db, row, index, collects_early)}
            {snapshots.collect_view()}
            {(!readers.is_empty()).then(|| view! { <small>{format!("read by {readers}")}</small> })}
        </li>
    }
}

/// The value and origin of version `index` of `db.rows[row]`, in the color of its writer's session.
pub(crate) fn chip(db: &DatabaseView, row: usize, index: usize, collects_early: bool) -> AnyView {
    let versions = &db.rows[row].versions;
    let RowVersionView { value, writer, status, .. } = versions[index];
    let writer = writer.filter(|_| !is_reset(db, &versions[index]));
    let writer = writer.map(|writer| &db.transactions[writer]);
    let is_collected = collects_early && versions[index].superseded_at_step.is_some();
    let is_recovered =
        index > 0 && versions[index].writer.is_none() && db.lost_rows.contains(&db.rows[row].name);
    let origin = match (writer, status) {
        _ if is_collected => "removed".to_owned(),
        (None, _) if is_recovered => "after recovery".to_owned(),
        (None, _) => "initial".to_owned(),
        (Some(txn), TransactionStatus::Open) => format!("{}, uncommitted", txn.name),
        (Some(txn), TransactionStatus::Committed) if is_intermediate(versions, index) => {
            format!("{}, intermediate", txn.name)
        }
        (Some(txn), TransactionStatus::Committed) => format!("{}, committed", txn.name),
        (Some(txn), TransactionStatus::Aborted) => format!("{}, rolled back", txn.name),
    };
    let class = if is_collected {
        "removed"
    } else if is_current(&versions[index]) {
        "current"
    } else {
        status_class(status)
    };
    view! {
        <span class=format!("row-version {class}")
            style=("--hue", writer.map_or("var(--text-muted)".to_owned(), |txn| hue_color(txn.session)))
        >
            <b>{story::value(db, value)}</b>
            <small>{origin}</small>
        </span>
    }
    .into_any()
}

/// The names of the transactions that have read `version`, separated by commas.
fn readers(db: &DatabaseView, version: VersionPosition) -> String {
    let has_read = |txn| {
        db.steps.iter().any(|step| step.transaction == Some(txn) && step.reads.contains(&version))
    };
    let readers = db.transactions.iter().enumerate().filter(|(index, _)| has_read(*index));
    readers.map(|(_, txn)| txn.name.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_lab_transactions::LAB;
    use shardlab_lab_transactions::view::view_model;
    use shardlab_runtime::lab::Registry;
    use shardlab_runtime::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    static LABS: Registry = Registry::new(&[&LAB]);

    #[wasm_bindgen_test]
    fn only_the_last_write_of_a_transaction_is_committed() {
        let text = "end 6s\ndatabase a: repeatable-read, x = 10\n\
                    t1: write x = 101\nt1: write x = 11\nt1: commit";
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        session.seek(session.end());
        let db = view_model::database(&session, 0).unwrap();
        assert!(is_intermediate(&db.rows[0].versions, 1));
        assert!(!is_intermediate(&db.rows[0].versions, 2));
    }

    #[wasm_bindgen_test]
    fn snapshot_excludes_later_commits() {
        let text = "end 6s\ndatabase a: repeatable-read, x = 10\n\
                    t1: read x\nt2: write x = 12\nt2: commit\nt3: read x";
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        session.seek(session.end());
        let db = view_model::database(&session, 0).unwrap();
        let visible =
            db.snapshots.iter().map(|snapshot| version_in_snapshot(&db.rows[0].versions, snapshot));
        assert_eq!(visible.collect::<Vec<_>>(), [Some(0), Some(1)]);
    }
}
