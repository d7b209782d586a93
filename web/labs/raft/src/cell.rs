//! Computes the rows and cells of the log grid, which the `logs` module renders.
//!
//! A cell's classes and description say how far the entry has got on its replica, and whether it
//! differs from the leader's entry at the same index. Such an entry will be overwritten.

use shardlab_lab_raft::view_model::{EntryKind, LogEntryView, ReplicaView};

/// One entry of one replica's log, ready for display.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EntryCell {
    pub index: u64,
    pub term: u32,
    /// CSS classes, such as `committed`, `applied` and `differs`.
    pub class: String,
    /// The entry's command, shown if the cell is wide enough.
    pub text: String,
    /// The tooltip and accessible label.
    pub description: String,
}

/// The visible part of a replica's log.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaLog {
    pub name: String,
    pub id: u32,
    /// The last index included in the snapshot.
    pub snapshot_index: u64,
    pub last_index: u64,
    pub cells: Vec<EntryCell>,
    /// `None` if there is no leader or it does not track this replica.
    pub progress: Option<FollowerProgress>,
}

impl ReplicaLog {
    /// Says where the log ends, if that leaves room for the note before `last_shown_index`.
    pub(crate) fn end_note(&self, last_shown_index: u64) -> Option<String> {
        const NOTE_COLUMNS: u64 = 6;
        (self.last_index > 0 && self.last_index + NOTE_COLUMNS <= last_shown_index)
            .then(|| format!("← ends at entry {}", self.last_index))
    }
}

/// The leader's view of a follower's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerProgress {
    /// The follower's log is known to equal the leader's up to here.
    pub match_index: u64,
    /// The next entry that the leader will send.
    pub next_index: u64,
}

/// A replica's log from index `first_index`, compared with the leader's.
#[must_use]
pub fn replica_log(
    replica: &ReplicaView,
    leader: Option<&ReplicaView>,
    first_index: u64,
) -> ReplicaLog {
    let visible = replica.entries.iter().filter(|entry| entry.index >= first_index);
    let progress = leader.and_then(|leader| {
        let follower = leader.progress.iter().find(|progress| progress.node == replica.id)?;
        Some(FollowerProgress {
            match_index: follower.match_index,
            next_index: follower.next_index,
        })
    });
    ReplicaLog {
        name: replica.name.clone(),
        id: replica.id.0,
        snapshot_index: replica.snapshot_index,
        last_index: replica.last_index,
        cells: visible.map(|entry| entry_cell(replica, leader, entry)).collect(),
        progress,
    }
}

/// Whether the leader has another entry at this index, or none. Entries that the leader has
/// compacted, or that precede the tail in its view model, cannot be compared and count as equal.
fn differs_from_leader(entry: &LogEntryView, leader: &ReplicaView) -> bool {
    let leader_has_entry = leader.entries.iter().any(|other| {
        other.index == entry.index && other.term == entry.term && other.digest == entry.digest
    });
    let precedes_tail = leader.entries.first().is_some_and(|first| entry.index < first.index);
    entry.index > leader.snapshot_index && !precedes_tail && !leader_has_entry
}

fn entry_cell(
    replica: &ReplicaView,
    leader: Option<&ReplicaView>,
    entry: &LogEntryView,
) -> EntryCell {
    let applied = entry.index <= replica.applied_index;
    let committed = entry.index <= replica.commit_index;
    let other_leader = leader.filter(|leader| leader.id != replica.id);
    let differs = other_leader.is_some_and(|leader| differs_from_leader(entry, leader));
    let mut class = String::from("cell");
    let mut description = format!("entry {}, term {}: {}", entry.index, entry.term, entry.text);
    let mut append_if = |condition: bool, class_suffix: &str, description_suffix: &str| {
        if condition {
            class.push_str(class_suffix);
            description.push_str(description_suffix);
        }
    };
    append_if(committed, " committed", ", known to be committed");
    append_if(applied, " applied", ", applied");
    // A crash erases the commit index, which must not look as if it undid the commits.
    append_if(replica.role.is_none(), " on-disk", ", kept on disk");
    append_if(!committed, "", ", not known to be committed");
    append_if(differs, " differs", ", differs from the leader's log");
    append_if(entry.kind == EntryKind::Members, " members", "");
    let text = match entry.kind {
        EntryKind::NoOp => String::from("–"),
        EntryKind::Command | EntryKind::Members => entry.text.clone(),
    };
    EntryCell { index: entry.index, term: entry.term, class, text, description }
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
        let replicas = view_model::replicas(&session);
        let leader =
            replicas.iter().find(|replica| replica.is_leader()).expect("a leader is elected");
        let first_index = 1;
        let row = replica_log(&replicas[0], Some(leader), first_index);
        assert_eq!(row.cells.len() as u64, replicas[0].last_index);
        let last = row.cells.last().expect("the log is not empty");
        assert!(last.description.contains("put x 1"), "{}", last.description);
        assert!(last.class.contains("applied"), "{}", last.class);
        assert!(!last.class.contains("differs"), "{}", last.class);
    }

    #[test]
    fn entry_before_the_leaders_tail_does_not_differ() {
        let mut session = Session::open(LABS, "raft a: 3 nodes\nat 1s c1: put x 1\nend 3s\n");
        session.seek(shardlab_ui::player::session::Time(2_500_000));
        let mut replicas = view_model::replicas(&session).into_iter();
        let mut leader = replicas.find(ReplicaView::is_leader).expect("a leader is elected");
        let oldest = leader.entries.remove(0);
        assert!(!differs_from_leader(&oldest, &leader));
    }
}
