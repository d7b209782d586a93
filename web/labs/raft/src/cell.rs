//! Display data for the log grid.

use shardlab_lab_raft::view_model::{EntryKind, LogEntryView, ReplicaView};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct EntryCell {
    pub index: u64,
    pub term: u32,
    /// CSS classes, such as `committed`, `applied` and `differs`.
    pub class: String,
    pub text: String,
    pub description: String,
}

/// The visible part of a replica's log.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaLog {
    pub name: String,
    pub id: u32,
    /// The last index included in the snapshot.
    pub snapshot: u64,
    pub cells: Vec<EntryCell>,
    /// The leader's `matchIndex` and `nextIndex` for this replica.
    pub progress: Option<(u64, u64)>,
}

/// A replica's log from index `first`, compared with the leader's.
#[must_use]
pub fn replica_log(replica: &ReplicaView, leader: Option<&ReplicaView>, first: u64) -> ReplicaLog {
    let shown = replica.entries.iter().filter(|cell| cell.index >= first);
    let progress = leader.and_then(|leader| {
        let of = leader.progress.iter().find(|progress| progress.node == replica.id)?;
        Some((of.match_index, of.next_index))
    });
    ReplicaLog {
        name: replica.name.clone(),
        id: replica.id.0,
        snapshot: replica.snapshot_index,
        cells: shown.map(|cell| entry_cell(replica, leader, cell)).collect(),
        progress,
    }
}

fn entry_cell(
    replica: &ReplicaView,
    leader: Option<&ReplicaView>,
    cell: &LogEntryView,
) -> EntryCell {
    let applied = cell.index <= replica.applied_index;
    let committed = cell.index <= replica.commit_index;
    let other_leader = leader.filter(|leader| leader.id != replica.id);
    let differs = other_leader.is_some_and(|leader| {
        // Entries that the leader has compacted cannot be compared.
        let same = |other: &LogEntryView| (other.term, other.digest) == (cell.term, cell.digest);
        let other = leader.entries.iter().find(|other| other.index == cell.index);
        cell.index > leader.snapshot_index && other.is_none_or(|other| !same(other))
    });
    let mut class = String::from("cell");
    let mut description = format!("entry {}, term {}: {}", cell.index, cell.term, cell.text);
    let mut add = |holds: bool, name: &str, what: &str| {
        if holds {
            class.push_str(name);
            description.push_str(what);
        }
    };
    add(committed, " committed", ", known to be committed");
    add(applied, " applied", ", applied");
    add(!committed, "", ", not known to be committed");
    add(differs, " differs", ", differs from the leader's log");
    add(cell.kind == EntryKind::Members, " members", "");
    let text = match cell.kind {
        EntryKind::NoOp => String::from("–"),
        EntryKind::Command | EntryKind::Members => cell.text.clone(),
    };
    EntryCell { index: cell.index, term: cell.term, class, text, description }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view_model;
    use shardlab_ui::player::session::Session;

    #[test]
    fn cells_show_applied_entries() {
        let mut session = Session::open(LABS, "raft a: 3 nodes\nat 1s c1: put x 1\nend 3s\n");
        session.seek(shardlab_ui::player::session::Time(2_500_000));
        let all = view_model::replicas(&session);
        let leader = all.iter().find(|replica| replica.is_leader()).expect("a leader is elected");
        let row = replica_log(&all[0], Some(leader), 1);
        assert_eq!(row.cells.len() as u64, all[0].last_index);
        let last = row.cells.last().expect("the log is not empty");
        assert!(last.description.contains("put x 1"), "{}", last.description);
        assert!(last.class.contains("applied"), "{}", last.class);
        assert!(!last.class.contains("differs"), "{}", last.class);
    }
}
