//! Draws an account as in the Percolator paper: data, lock and write columns, with a line for each
//! version.
//!
//! Percolator has no coordinator log, so these columns are its whole state. A prewrite fills the
//! data and lock cells of a new line. The commit empties the lock cell and fills the write cell,
//! which makes the data visible.

use leptos::prelude::*;
use shardlab_lab_commit::closeup::percolator::{
    PercolatorColumns, PercolatorLock, PercolatorVersion,
};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

use super::dollars;

pub(super) fn columns(player: Player, account: u32, row: &PercolatorColumns) -> AnyView {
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
        let balance = dollars(version.balance);
        data.push(view! {
            <dd class="bank-data" class:uncommitted=is_locked data-evidence=is_highlighted><b>{balance}</b>" "{timestamp}</dd>
        }.into_any());
        locks.push(cell("waiting", lock.map(lock_text)));
        writes.push(cell("good", (!is_locked).then(|| write_record(version))));
    }
    view! {
        <dl class="bank-columns">{column("data", data)}{column("lock", locks)}{column("write", writes)}</dl>
    }
    .into_any()
}

fn cell(class: &'static str, text: Option<String>) -> AnyView {
    let class = if text.is_some() { class } else { "" };
    view! { <dd class=class>{text}</dd> }.into_any()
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
