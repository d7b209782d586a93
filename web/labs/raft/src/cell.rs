//! Display data for the log grid.

use shardlab_lab_raft::view_model::{CellFact, EntryKind, ReplicaFact};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cell {
    pub index: u64,
    pub term: u32,
    /// CSS classes, such as `committed`, `applied` and `differs`.
    pub class: String,
    pub text: String,
    pub words: String,
}

/// The visible part of a replica's log.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    pub name: String,
    pub id: u32,
    /// The last index included in the snapshot.
    pub snapshot: u64,
    pub cells: Vec<Cell>,
    /// The leader's `matchIndex` and `nextIndex` for this replica.
    pub known: Option<(u64, u64)>,
}

/// A replica's log from index `first`, compared with the leader's.
#[must_use]
pub fn row(fact: &ReplicaFact, leader: Option<&ReplicaFact>, first: u64) -> Row {
    let shown = fact.cells.iter().filter(|cell| cell.index >= first);
    let known = leader.and_then(|leader| {
        let of = leader.progress.iter().find(|progress| progress.node == fact.id)?;
        Some((of.matched, of.next))
    });
    Row {
        name: fact.name.clone(),
        id: fact.id.0,
        snapshot: fact.snapshot,
        cells: shown.map(|cell| tell(fact, leader, cell)).collect(),
        known,
    }
}

fn tell(fact: &ReplicaFact, leader: Option<&ReplicaFact>, cell: &CellFact) -> Cell {
    let applied = cell.index <= fact.applied;
    let committed = cell.index <= fact.commit;
    let beside = leader.filter(|leader| leader.id != fact.id);
    let differs = beside.is_some_and(|leader| {
        // Entries that the leader has compacted cannot be compared.
        let same = |other: &CellFact| (other.term, other.digest) == (cell.term, cell.digest);
        let other = leader.cells.iter().find(|other| other.index == cell.index);
        cell.index > leader.snapshot && other.is_none_or(|other| !same(other))
    });
    let mut class = String::from("cell");
    let mut words = format!("entry {}, term {}: {}", cell.index, cell.term, cell.text);
    let mut add = |holds: bool, name: &str, what: &str| {
        if holds {
            class.push_str(name);
            words.push_str(what);
        }
    };
    add(committed, " committed", ", known to be committed");
    add(applied, " applied", ", applied");
    add(!committed, "", ", not known to be committed");
    add(differs, " differs", ", not as the leader has it");
    add(cell.kind == EntryKind::Members, " members", "");
    let text = match cell.kind {
        EntryKind::NoOp => String::from("–"),
        EntryKind::Command | EntryKind::Members => cell.text.clone(),
    };
    Cell { index: cell.index, term: cell.term, class, text, words }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view_model;
    use shardlab_ui::player::fact::Session;

    #[test]
    fn the_cells_of_a_real_run_say_how_far_they_are() {
        let mut session = Session::open(LABS, "raft a: 3 nodes\nat 1s c1: put x 1\nend 3s\n");
        session.seek(shardlab_ui::player::fact::Time(2_500_000));
        let all = view_model::replicas(&session);
        let leader = all.iter().find(|fact| fact.leads()).expect("somebody leads");
        let row = row(&all[0], Some(leader), 1);
        assert_eq!(row.cells.len() as u64, all[0].last);
        let last = row.cells.last().expect("an entry");
        assert!(last.words.contains("put x 1"), "{}", last.words);
        assert!(last.class.contains("applied"), "{}", last.class);
        assert!(!last.class.contains("differs"), "{}", last.class);
    }
}
