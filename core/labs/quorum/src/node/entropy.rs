//! Anti-entropy with Merkle trees (DeCandia et al., 2007).
//!
//! 1. A node sends `CompareTree` with its whole tree over the keys that it shares with a peer.
//! 2. The peer replies with `TreeDiff`: the differing leaves and a page of its records in them.
//! 3. The node merges these and returns what the peer lacks in `MissingRecords`.
//!
//! Trees omit expired tombstones, so purging one does not cause a difference. Such a tombstone is
//! sent only in response to a value that it shadows.

use super::Node;
use crate::machine::ProcessTurn;
use crate::message::{Differs, Message, Note, Timer, Why};
use crate::record::{Record, digest};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span};
use shardlab_quorum::Tree;

pub const DEPTH: u32 = 6;
/// Page size; the next comparison resumes after the last record sent.
const RECORDS_MAX: usize = 256;

impl Node {
    pub(super) fn arm_entropy(&self, first: bool, turn: &mut ProcessTurn<'_>) {
        if let Some(every) = self.config.spec.entropy {
            // Jitter staggers nodes that start together.
            let after = if first { Span(1 + turn.rng.below(every.0)) } else { every };
            turn.arm(Timer::AntiEntropy, after);
        }
    }

    /// Records replicated by both this node and `peer`, excluding expired tombstones.
    pub(super) fn shared<'n>(
        &'n self,
        other: NodeId,
        turn: &ProcessTurn<'_>,
    ) -> impl Iterator<Item = &'n Record> {
        let (wall, grace) = (turn.wall, self.config.spec.grace);
        self.with_past(other, turn).filter(move |record| !record.is_past(grace, wall))
    }

    pub(super) fn with_past<'n>(
        &'n self,
        other: NodeId,
        turn: &ProcessTurn<'_>,
    ) -> impl Iterator<Item = &'n Record> {
        let me = turn.id;
        self.records.iter().filter(move |record| {
            let homes = self.config.layout.preference(&record.key).homes;
            homes.contains(&me) && homes.contains(&other)
        })
    }

    fn tree(&self, other: NodeId, turn: &ProcessTurn<'_>) -> Tree {
        let mut tree = Tree::new(DEPTH);
        for record in self.shared(other, turn) {
            tree.add(record.key.position(), digest(&record.cells));
        }
        tree
    }

    /// Implements the operator's `repair` command.
    pub(super) fn compare_all(&self, turn: &mut ProcessTurn<'_>) {
        let others: Vec<NodeId> =
            self.config.layout.nodes().filter(|node| *node != turn.id).collect();
        for other in others {
            let tree = Rc::new(self.tree(other, turn));
            turn.send(other, Message::Compare { tree });
        }
    }

    pub(super) fn compare_next(&mut self, turn: &mut ProcessTurn<'_>) {
        let others: Vec<NodeId> =
            self.config.layout.nodes().filter(|node| *node != turn.id).collect();
        if let Some(other) = others.get(self.partner % others.len().max(1)) {
            self.partner = self.partner.wrapping_add(1);
            let tree = Rc::new(self.tree(*other, turn));
            turn.send(*other, Message::Compare { tree });
        }
        self.arm_entropy(false, turn);
    }

    pub(super) fn compare(&mut self, from: NodeId, tree: &Tree, turn: &mut ProcessTurn<'_>) {
        let own = self.tree(from, turn);
        let Some(found) = own.difference(tree) else { return };
        let (differ, hashes) = (found.leaves.len() as u32, found.compared);
        turn.note(Note::Compared { with: from, differ, hashes });
        if differ > 0 {
            let after = self.cursors.remove(&from).unwrap_or(0);
            let places = (after, u64::MAX);
            let records: Rc<[Record]> =
                self.among(from, &found.leaves, places, turn).take(RECORDS_MAX).cloned().collect();
            let until = match records.last() {
                Some(last) if records.len() == RECORDS_MAX => last.key.position(),
                Some(_) | None => u64::MAX,
            };
            if until != u64::MAX {
                self.cursors.insert(from, until);
            }
            let leaves = found.leaves.into();
            turn.send(from, Message::Differs(Box::new(Differs { leaves, after, until, records })));
        }
    }

    /// Shared records in `leaves` with ring positions in `(after, until]`.
    fn among<'n>(
        &'n self,
        other: NodeId,
        leaves: &[u32],
        (after, until): (u64, u64),
        turn: &ProcessTurn<'_>,
    ) -> impl Iterator<Item = &'n Record> {
        let tree = Tree::new(DEPTH);
        self.shared(other, turn).filter(move |record| {
            let place = record.key.position();
            // A lower bound of 0 means unbounded.
            (place > after || after == 0)
                && place <= until
                && leaves.binary_search(&tree.leaf(place)).is_ok()
        })
    }

    pub(super) fn differs(
        &mut self,
        from: NodeId,
        leaves: &[u32],
        places: (u64, u64),
        records: &[Record],
        turn: &mut ProcessTurn<'_>,
    ) {
        let theirs: BTreeMap<(u64, &str), &Record> = records
            .iter()
            .map(|record| ((record.key.position(), record.key.text()), record))
            .collect();
        let same = |record: &Record| {
            theirs.get(&(record.key.position(), record.key.text())).is_some_and(|it| *it == record)
        };
        let own = self.among(from, leaves, places, turn);
        let missing: Vec<Record> =
            own.filter(|record| !same(record)).take(RECORDS_MAX).cloned().collect();
        if !missing.is_empty() {
            turn.send(from, Message::Missing { records: missing.into() });
        }
        self.take_in_all(from, records, Why::Repair, turn);
    }
}
