//! Draws an account as in the Percolator paper: data, lock and write columns, with a line for each
//! version.
//!
//! Percolator has no coordinator log, so these columns are its whole state. A prewrite fills the
//! data and lock cells of a new line. The commit empties the lock cell and fills the write cell,
//! which makes the data visible.

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::evidence::AuditProgress;
use shardlab_lab_commit::view::closeup::percolator::{
    PercolatorColumns, PercolatorLock, PercolatorVersion,
};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

use super::dollars;

/// Where an audit stands in a row.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Audited {
    /// The audit waits for the lock.
    Lock,
    /// The audit has followed the write record of the version with this index.
    Version(usize),
}

/// A reader takes the newest version that committed no later than its timestamp. `None` until the
/// audit's request has arrived.
pub(super) fn audited(
    row: &PercolatorColumns,
    progress: AuditProgress,
    read_ts: u64,
) -> Option<Audited> {
    let is_visible = |version: &PercolatorVersion| {
        version.commit_ts.is_some_and(|commit_ts| commit_ts <= read_ts)
    };
    match progress {
        AuditProgress::Waiting => row.lock.is_some().then_some(Audited::Lock),
        AuditProgress::Read(_) => row.versions.iter().position(is_visible).map(Audited::Version),
        AuditProgress::Asked | AuditProgress::Uncertain => None,
    }
}

pub(super) fn columns(
    player: Player,
    account: u32,
    row: &PercolatorColumns,
    audited: Option<Audited>,
) -> AnyView {
    let column = |name: &'static str, cells: Vec<AnyView>| {
        let is_highlighted = highlights_part(player, &format!("{name} {account}"));
        view! { <div data-evidence=is_highlighted><dt>{name}</dt>{cells}</div> }.into_any()
    };
    let (mut data, mut locks, mut writes) = (Vec::new(), Vec::new(), Vec::new());
    // The oldest version comes first, so that it stays in place when another is added.
    for (age, version) in row.versions.iter().enumerate().rev() {
        let lock = row.lock.as_ref().filter(|_| age == 0);
        let is_locked = lock.is_some();
        let is_highlighted = highlights_part(player, &format!("balance {}", version.balance));
        let timestamp = version.start_ts.map(|start_ts| format!("@{start_ts}"));
        let is_read = audited == Some(Audited::Version(age));
        let balance = dollars(version.balance);
        data.push(view! {
            <dd class="bank-data" class:uncommitted=is_locked class:audited=is_read data-evidence=is_highlighted><b>{balance}</b>" "{timestamp}</dd>
        }.into_any());
        locks.push(cell(
            "waiting",
            lock.map(lock_text),
            is_locked && audited == Some(Audited::Lock),
        ));
        writes.push(cell("good", (!is_locked).then(|| write_record(version)), is_read));
    }
    view! {
        <dl class="bank-columns">{column("data", data)}{column("lock", locks)}{column("write", writes)}</dl>
    }
    .into_any()
}

fn cell(class: &'static str, text: Option<String>, has_audit: bool) -> AnyView {
    let class = if text.is_some() { class } else { "" };
    let marker =
        has_audit.then(|| view! { <i class="bank-reader" data-pictogram="camera">"audit"</i> });
    view! { <dd class=class>{text}{marker}</dd> }.into_any()
}

fn lock_text(lock: &PercolatorLock) -> String {
    match lock {
        PercolatorLock::Primary => "★ primary".to_owned(),
        PercolatorLock::Secondary(primary) => format!("see ★ on {}", short_name(primary)),
    }
}

/// A write record points from the commit timestamp to the data's start timestamp. The text omits
/// any timestamp that the lab has forgotten.
fn write_record(version: &PercolatorVersion) -> String {
    match (version.commit_ts, version.start_ts) {
        (Some(commit_ts), Some(start_ts)) => format!("@{commit_ts} → data @{start_ts}"),
        (Some(commit_ts), None) => format!("@{commit_ts}"),
        (None, _) => "earlier".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn audit_skips_a_version_that_committed_after_its_timestamp() {
        let version = |balance, start_ts, commit_ts| PercolatorVersion {
            balance,
            start_ts: Some(start_ts),
            commit_ts: Some(commit_ts),
        };
        let row = PercolatorColumns {
            versions: vec![version(130, 2, 3), version(100, 0, 0)],
            lock: None,
        };
        assert_eq!(audited(&row, AuditProgress::Read(100), 2), Some(Audited::Version(1)));
        assert_eq!(audited(&row, AuditProgress::Read(130), 3), Some(Audited::Version(0)));
    }
}
