//! How far a log entry has got on one replica, in the words and CSS classes of its cell.
//!
//! A replica learns of a commit later than the leader, and forgets all commits in a crash. A cell
//! therefore shows what its own replica knows. It also shows whether the entry differs from the
//! leader's at the same index, in which case the leader overwrites it on their next contact.

use shardlab_lab_raft::view::view_model::{LogEntryView, ReplicaView};

use crate::term_class;

/// What a replica knows about one of its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    Committed,
    /// The replica has the entry, but has not heard that it is committed.
    Stored,
    /// The leader has the entry, but too few followers have acknowledged it.
    Proposed,
    /// The entry is of the leader's term, and lies beyond the leader's `matchIndex` for this follower.
    Unconfirmed,
    /// The replica is down. Losing its commit index must not look as if it undid the commits.
    OnDisk,
}

/// The state of an entry. Neighbors with the same state share one label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntryState {
    pub term: u32,
    progress: Progress,
    pub differs: bool,
}

impl EntryState {
    pub(crate) fn of(
        entry: &LogEntryView,
        replica: &ReplicaView,
        leader: Option<&ReplicaView>,
    ) -> Self {
        let author = leader.filter(|leader| leader.term == entry.term && leader.id != replica.id);
        let mut followers = author.iter().flat_map(|leader| &leader.progress);
        let is_unconfirmed =
            followers.any(|peer| peer.node == replica.id && peer.match_index < entry.index);
        let differs = leader.is_some_and(|leader| differs_from_leader(entry, leader));
        let progress = match replica.role {
            None => Progress::OnDisk,
            Some(_) if is_unconfirmed => Progress::Unconfirmed,
            Some(_) if entry.index <= replica.commit_index => Progress::Committed,
            Some(_) if replica.is_leader() && !differs => Progress::Proposed,
            Some(_) => Progress::Stored,
        };
        Self { term: entry.term, progress, differs }
    }

    pub(crate) fn class(self) -> String {
        let progress = match self.progress {
            Progress::Committed => "committed",
            Progress::Stored | Progress::Proposed | Progress::Unconfirmed => "stored",
            Progress::OnDisk => "on-disk",
        };
        format!(
            "{} {progress}{}",
            term_class(self.term),
            if self.differs { " differs" } else { "" }
        )
    }

    /// The label of a run of such entries, from its longest wording to its shortest. Only the
    /// first run of a term names the term.
    pub(crate) fn wordings(self, begins_term: bool) -> [String; 4] {
        let [long, short] = match self.progress {
            Progress::Committed if self.differs => {
                [", committed, yet differs from the leader", ", differs"]
            }
            Progress::Stored if self.differs => {
                [", not committed here, differs from the leader", ", not committed"]
            }
            _ if self.differs => [", differs from the leader", ", differs"],
            Progress::Committed => ["", ""],
            Progress::Stored => [", waiting for commit", ", waiting"],
            Progress::Proposed => [", awaits acks", ", ack due"],
            Progress::Unconfirmed => [", not confirmed to the leader", ", ack due"],
            Progress::OnDisk => [", kept on disk", ", on disk"],
        };
        if !begins_term {
            return [long, short, "", ""].map(|remark| remark.trim_start_matches(", ").to_owned());
        }
        let term = self.term;
        [
            format!("term {term}{long}"),
            format!("term {term}{short}"),
            format!("term {term}"),
            format!("t{term}"),
        ]
    }

    /// The tooltip and accessible name of the entry's cell.
    pub(crate) fn describe(self, entry: &LogEntryView, replica: &ReplicaView) -> String {
        let progress = match self.progress {
            Progress::Committed if entry.index <= replica.applied_index => "committed and applied",
            Progress::Committed => "committed",
            Progress::Stored | Progress::Proposed => "not known to be committed",
            Progress::Unconfirmed => "not confirmed to the leader",
            Progress::OnDisk => "kept on disk",
        };
        let difference = if self.differs { ", differs from the leader's log" } else { "" };
        let LogEntryView { index, term, text, .. } = entry;
        format!("{}, entry {index}, term {term}: {text}, {progress}{difference}", replica.name)
    }
}

/// Whether the leader has another entry at this index, or none. Entries that the leader has
/// compacted, or that its view does not list, cannot be compared and count as equal.
pub(crate) fn differs_from_leader(entry: &LogEntryView, leader: &ReplicaView) -> bool {
    match leader.entry(entry.index) {
        Some(other) => other.term != entry.term || other.digest != entry.digest,
        None => entry.index > leader.last_index,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view::view_model;
    use shardlab_ui::player::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn cells_show_applied_entries() {
        let mut session = Session::open(LABS, "raft a: 3 nodes\nat 1s c1: put x 1\nend 3s\n");
        session.seek(shardlab_ui::player::session::Time(2_500_000));
        let replicas = view_model::replicas(&session);
        let leader =
            replicas.iter().find(|replica| replica.is_leader()).expect("a leader is elected");
        let replica = &replicas[0];
        let last = replica.entries.last().expect("the log is not empty");
        let description = EntryState::of(last, replica, Some(leader)).describe(last, replica);
        assert!(description.ends_with("put x 1, committed and applied"), "{description}");
    }

    #[wasm_bindgen_test]
    fn entry_before_the_leaders_tail_does_not_differ() {
        let mut session = Session::open(LABS, "raft a: 3 nodes\nat 1s c1: put x 1\nend 3s\n");
        session.seek(shardlab_ui::player::session::Time(2_500_000));
        let mut replicas = view_model::replicas(&session).into_iter();
        let mut leader = replicas.find(ReplicaView::is_leader).expect("a leader is elected");
        let oldest = leader.entries.remove(0);
        assert!(!differs_from_leader(&oldest, &leader));
    }
}
