//! Anti-entropy with Merkle trees (DeCandia et al., 2007).
//!
//! A replica can miss a write for good if its hint is lost and nobody reads the key. Each node
//! therefore compares its data with one peer after another, using a tree of hashes so that only the
//! differing ranges of the ring are transferred:
//!
//! 1. A node sends `CompareTree` with its whole tree over the keys that it shares with a peer.
//! 2. The peer replies with `TreeDiff`: the differing leaves and a page of its records in them.
//! 3. The node merges these and returns what the peer lacks in `MissingRecords`.
//!
//! For example, if n2 missed one write, the trees of n1 and n2 differ in one leaf. n2 answers n1
//! with its records in that leaf, and n1 sends back the one record that differs.
//!
//! Replicas purge an expired tombstone at different times. Trees omit expired tombstones, so a
//! replica that has purged one still matches a replica that has not. If a peer sends a value that
//! an expired tombstone deletes, `merge_from_peer` returns the tombstone.
//!
//! The [crate documentation](crate) defines the terms.

use super::Node;
use crate::system::machine::ProcessContext;
use crate::system::message::{
    Message, PositionRange, QuorumEvent, ReplicationReason, Timer, TreeDiffPage,
};
use crate::system::record::{Record, digest};
use crate::system::replication::MerkleTree;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};

/// A tree is sent whole, so it is kept small: 64 leaves take 1 KiB.
pub const MERKLE_DEPTH: u32 = 6;
/// Page size; the next comparison resumes after the last record sent.
const PAGE_RECORDS: usize = 256;

impl Node {
    pub(super) fn start_anti_entropy(&self, ctx: &mut ProcessContext<'_>) {
        if let Some(interval) = self.config.spec.anti_entropy_interval {
            // Jitter staggers nodes that start together.
            let delay = Duration(1 + ctx.rng.below(interval.0));
            ctx.set_timer(Timer::AntiEntropy, delay);
        }
    }

    /// Records replicated by both this node and `peer`, excluding expired tombstones.
    pub(super) fn shared_records<'n>(
        &'n self,
        peer: NodeId,
        ctx: &ProcessContext<'_>,
    ) -> impl Iterator<Item = &'n Record> {
        let (wall_time, tombstone_grace) = (ctx.wall, self.config.spec.gc_grace);
        self.shared_records_with_expired(peer, ctx)
            .filter(move |record| !record.is_expired_tombstone(tombstone_grace, wall_time))
    }

    pub(super) fn shared_records_with_expired<'n>(
        &'n self,
        peer: NodeId,
        ctx: &ProcessContext<'_>,
    ) -> impl Iterator<Item = &'n Record> {
        let local_id = ctx.id;
        self.records.iter().filter(move |record| {
            let replicas = self.config.layout.replicas(&record.key);
            replicas.contains(&local_id) && replicas.contains(&peer)
        })
    }

    fn merkle_tree(&self, peer: NodeId, ctx: &ProcessContext<'_>) -> MerkleTree {
        let mut tree = MerkleTree::new(MERKLE_DEPTH);
        for record in self.shared_records(peer, ctx) {
            tree.add(record.key.position(), digest(&record.cells));
        }
        tree
    }

    /// Implements the operator's `repair` command.
    pub(super) fn sync_with_all_peers(&self, ctx: &mut ProcessContext<'_>) {
        let peers: Vec<NodeId> =
            self.config.layout.nodes().filter(|node| *node != ctx.id).collect();
        for peer in peers {
            let tree = Rc::new(self.merkle_tree(peer, ctx));
            ctx.send(peer, Message::CompareTree { tree });
        }
    }

    pub(super) fn sync_with_next_peer(&mut self, ctx: &mut ProcessContext<'_>) {
        let peers: Vec<NodeId> =
            self.config.layout.nodes().filter(|node| *node != ctx.id).collect();
        if let Some(peer) = peers.get(self.next_peer % peers.len().max(1)) {
            self.next_peer = self.next_peer.wrapping_add(1);
            let tree = Rc::new(self.merkle_tree(*peer, ctx));
            ctx.send_with(*peer, Message::CompareTree { tree }, self.periodic_admission());
        }
        if let Some(interval) = self.config.spec.anti_entropy_interval {
            ctx.set_timer(Timer::AntiEntropy, interval);
        }
    }

    pub(super) fn on_compare_tree(
        &mut self,
        from: NodeId,
        tree: &MerkleTree,
        ctx: &mut ProcessContext<'_>,
    ) {
        let local = self.merkle_tree(from, ctx);
        let Some(diff) = local.difference(tree) else { return };
        let differing_leaves = diff.differing_leaves.len() as u32;
        let hashes_compared = diff.hashes_compared;
        ctx.trace(QuorumEvent::TreesCompared { peer: from, differing_leaves, hashes_compared });
        if differing_leaves == 0 {
            return;
        }
        // Resume after the ring position at which the previous page for this peer ended.
        let after = self.diff_cursors.remove(&from).unwrap_or(0);
        let records: Rc<[Record]> = self
            .records_in_leaves(from, &diff.differing_leaves, PositionRange::beyond(after), ctx)
            .take(PAGE_RECORDS)
            .cloned()
            .collect();
        let range = PositionRange::of_page(after, &records, PAGE_RECORDS);
        if !range.is_last_page() {
            self.diff_cursors.insert(from, range.until);
        }
        let page = TreeDiffPage { leaves: diff.differing_leaves.into(), range, records };
        ctx.send(from, Message::TreeDiff(Box::new(page)));
    }

    /// The records shared with `peer` that are both in `range` and in one of the sorted `leaves`.
    fn records_in_leaves<'n>(
        &'n self,
        peer: NodeId,
        leaves: &[u32],
        range: PositionRange,
        ctx: &ProcessContext<'_>,
    ) -> impl Iterator<Item = &'n Record> {
        // An empty tree, used only to map positions to leaves.
        let tree = MerkleTree::new(MERKLE_DEPTH);
        self.shared_records(peer, ctx).filter(move |record| {
            let position = record.key.position();
            range.contains(position) && leaves.binary_search(&tree.leaf(position)).is_ok()
        })
    }

    pub(super) fn on_tree_diff(
        &mut self,
        from: NodeId,
        page: &TreeDiffPage,
        ctx: &mut ProcessContext<'_>,
    ) {
        let peer_records: BTreeMap<&str, &Record> =
            page.records.iter().map(|record| (record.key.text(), record)).collect();
        let peer_has_record = |record: &Record| {
            peer_records.get(record.key.text()).is_some_and(|peer_record| *peer_record == record)
        };
        let local = self.records_in_leaves(from, &page.leaves, page.range, ctx);
        let missing_on_peer: Vec<Record> =
            local.filter(|record| !peer_has_record(record)).take(PAGE_RECORDS).cloned().collect();
        if !missing_on_peer.is_empty() {
            ctx.send(from, Message::MissingRecords { records: missing_on_peer.into() });
        }
        self.merge_from_peer(from, &page.records, ReplicationReason::Repair, ctx);
    }
}
