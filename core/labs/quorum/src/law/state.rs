//! The checker's model of keys and pending operations.

use super::copies::Copies;
use crate::record::{Cells, LOADER, is_dead, newest};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_quorum::{Context, Dot, Level};
use shardlab_storage::{Key, Keyed, Version};

/// A key's last acknowledged write, if no other write was concurrent with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Last {
    pub(super) version: Version,
    pub(super) dot: Dot,
    pub(super) copies: Copies,
    pub(super) gone: bool,
}

/// A deleted version, with the dot and surviving quorum of the delete.
#[derive(Clone, Debug)]
pub(super) struct Deleted {
    pub(super) version: Version,
    pub(super) by: Dot,
    pub(super) copies: Copies,
}

/// An acknowledged write that no acknowledged write has superseded.
#[derive(Clone, Debug)]
pub(super) struct Acked {
    pub(super) version: Version,
    pub(super) dot: Dot,
    /// Last write wins: any greater version supersedes this write.
    pub(super) lww: bool,
    /// Disks that the coordinator claimed: replicas plus hints.
    pub(super) copies: u32,
    /// Nodes that lost the write and have not recovered it.
    pub(super) lost: Vec<NodeId>,
}

/// One coordinator's application of a write.
#[derive(Clone, Debug)]
pub(super) struct Taking {
    pub(super) dot: Dot,
    pub(super) replaces: Option<Context>,
    pub(super) gone: bool,
}

#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) key: Key,
    pub(super) homes: Rc<[NodeId]>,
    /// Durable values by node.
    pub(super) holders: Vec<(NodeId, Rc<Cells>)>,
    pub(super) hints: Vec<(NodeId, u64, Rc<Cells>)>,
    pub(super) acked: Vec<Acked>,
    pub(super) open: u32,
    pub(super) writes: u32,
    pub(super) last: Option<Last>,
    pub(super) deleted: Vec<Deleted>,
    pub(super) lww: bool,
    /// Union of the writers' causal contexts: every dot that was legitimately superseded.
    pub(super) replaced: Context,
    /// The causal context of each recent write's first attempt. A retry must not supersede more.
    pub(super) meant: Vec<(Dot, Context)>,
    /// Distinguishes duplicates of acknowledged writes from new writes.
    pub(super) done: Context,
    /// Union of the causal contexts of purged tombstones.
    pub(super) forgotten: Context,
    pub(super) forgotten_last: Version,
    pub(super) differs: Option<Time>,
}

impl Keyed for State {
    fn key(&self) -> &Key {
        &self.key
    }
}

#[derive(Clone, Debug)]
pub(super) struct Open {
    pub(super) key: Key,
    pub(super) writes: Option<Version>,
    /// Quorum size that the client requested.
    pub(super) needs: u32,
    pub(super) hints: bool,
    /// No other write was pending at invocation.
    pub(super) clean: bool,
    pub(super) since: u32,
    pub(super) last: Option<Last>,
    pub(super) deleted: Vec<Deleted>,
    pub(super) taken: Vec<Taking>,
    /// For `LOCAL_QUORUM`, the replicas whose responses counted.
    pub(super) near: Option<Rc<[NodeId]>>,
    /// Nodes that lost the write before it was acknowledged.
    pub(super) lost: Vec<NodeId>,
}

impl Open {
    /// The requested quorum size; for `LOCAL_QUORUM`, a majority of the local replicas.
    pub(super) fn asked(&self) -> u32 {
        let near = self.near.as_ref();
        near.map_or(self.needs, |near| Level::LocalQuorum.needs(near.len(), near.len()) as u32)
    }
}

/// Bounds each per-key list of writes.
pub(super) const WATCHED: usize = 64;

impl State {
    pub(super) fn new(key: &Key) -> Self {
        Self {
            key: key.clone(),
            homes: Rc::from([]),
            holders: Vec::new(),
            hints: Vec::new(),
            acked: Vec::new(),
            open: 0,
            writes: 0,
            last: None,
            deleted: Vec::new(),
            lww: false,
            replaced: Context::default(),
            meant: Vec::new(),
            done: Context::default(),
            forgotten: Context::default(),
            forgotten_last: Version(0),
            differs: None,
        }
    }

    pub(super) fn held_by(&self, node: NodeId) -> Option<&Rc<Cells>> {
        self.holders.iter().find(|(holder, _)| *holder == node).map(|(_, cells)| cells)
    }

    /// Distinct nodes with a record or hint that satisfies `predicate`.
    pub(super) fn disks(&self, is: impl Fn(&Cells) -> bool) -> Vec<NodeId> {
        let held = self.holders.iter().filter(|(_, cells)| is(cells)).map(|(node, _)| *node);
        let kept = self.hints.iter().filter(|(_, _, cells)| is(cells)).map(|(node, ..)| *node);
        let mut disks: Vec<NodeId> = held.chain(kept).collect();
        disks.sort();
        disks.dedup();
        disks
    }

    /// Clears `node` from the loss list of every write that `cells` contains.
    pub(super) fn got(&mut self, node: NodeId, cells: &Cells) {
        let replaced = &self.replaced;
        for acked in self.acked.iter_mut().filter(|acked| has(cells, acked, replaced)) {
            acked.lost.retain(|lost| *lost != node);
        }
    }

    /// Treats a preloaded value as acknowledged by all replicas.
    pub(super) fn load(&mut self, homes: &Rc<[NodeId]>, cells: &Cells) {
        let [(dot, cell)] = cells.values() else { return };
        if dot.actor != LOADER || is_dead(cells) {
            return;
        }
        let (version, dot, copies) = (cell.version, *dot, homes.len() as u32);
        self.acked.push(Acked { version, dot, lww: false, copies, lost: Vec::new() });
    }

    pub(super) fn agrees(&self) -> bool {
        // A purged tombstone is equivalent to a present one.
        let alive = |node: &NodeId| {
            let cells = self.held_by(*node)?;
            (!is_dead(cells)).then(|| cells.values())
        };
        let mut homes = self.homes.iter().map(alive);
        let first = homes.next();
        homes.all(|values| Some(values) == first)
    }
}

pub(super) fn has(cells: &Cells, acked: &Acked, replaced: &Context) -> bool {
    has_write(cells, (acked.dot, acked.version, acked.lww), replaced)
}

/// Whether `cells` holds the write or a successor: a greater version under last write wins,
/// otherwise a write that observed it. Covering the dot while holding neither means that the write
/// was lost.
pub(super) fn has_write(
    cells: &Cells,
    (dot, version, lww): (Dot, Version, bool),
    replaced: &Context,
) -> bool {
    match lww {
        true => newest(cells).is_some_and(|cell| cell.version >= version),
        false => cells.holds(dot) || cells.context().covers(dot) && replaced.covers(dot),
    }
}

/// Adds the nodes in `before` but not in `after` to `lost` and returns their number.
pub(super) fn miss(lost: &mut Vec<NodeId>, before: &[NodeId], after: &[NodeId]) -> u64 {
    let gone: Vec<NodeId> = before.iter().copied().filter(|node| !after.contains(node)).collect();
    lost.retain(|node| !gone.contains(node));
    lost.extend(&gone);
    gone.len() as u64
}

pub(super) fn keeps(state: &State, acked: &Acked) -> bool {
    let has = |cells: &Cells| has(cells, acked, &state.replaced);
    let held = state.holders.iter().any(|(_, cells)| has(cells));
    held || state.hints.iter().any(|(_, _, cells)| has(cells))
}
