//! Decides whether read and write quorums must intersect, allowing for lost copies.

use crate::record::Cells;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_quorum::Dot;
use shardlab_quorum::level::overlaps;

/// The copies of an acknowledged write: overall and, for `LOCAL_QUORUM`, within one region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Copies {
    all: Count,
    near: Option<(Rc<[NodeId]>, Count)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Count {
    /// Acknowledged copies, minus undetected losses.
    had: u32,
    /// Detected losses. A wiped replica rebuilds before serving reads, so it still counts unless
    /// every copy was wiped.
    emptied: u32,
}

impl Count {
    fn new(had: u32) -> Self {
        Self { had, emptied: 0 }
    }

    /// The effective W in the condition R + W > N.
    fn sure(self) -> u32 {
        if self.emptied < self.had { self.had } else { 0 }
    }

    fn lose(&mut self, many: u32, notices: bool) {
        match notices {
            true => self.emptied = self.emptied.saturating_add(many),
            false => self.had = self.had.saturating_sub(many),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct OnDisks {
    all: u32,
    near: u32,
}

impl Copies {
    pub(super) fn new(had: u32, near: Option<(Rc<[NodeId]>, u32)>) -> Self {
        Self { all: Count::new(had), near: near.map(|(homes, had)| (homes, Count::new(had))) }
    }

    pub(super) fn had(&self) -> u32 {
        self.all.had
    }

    /// Counts the disks whose causal context covers `dot`.
    pub(super) fn on(&self, holders: &[(NodeId, Rc<Cells>)], dot: Dot) -> OnDisks {
        let known = || holders.iter().filter(|(_, cells)| cells.context().covers(dot));
        let near = self.near.as_ref().map_or(0, |(homes, _)| {
            known().filter(|(holder, _)| homes.contains(holder)).count() as u32
        });
        OnDisks { all: known().count() as u32, near }
    }

    pub(super) fn lose(&mut self, before: OnDisks, after: OnDisks, notices: bool) {
        self.all.lose(before.all.saturating_sub(after.all), notices);
        if let Some((_, near)) = &mut self.near {
            near.lose(before.near.saturating_sub(after.near), notices);
        }
    }

    /// Whether R + W > N holds over all replicas, or within a region that both operations used.
    pub(super) fn meet(&self, read: u32, near: Option<&Rc<[NodeId]>>, all: usize) -> bool {
        let read = read as usize;
        let of_near = |(homes, count): &(Rc<[NodeId]>, Count)| {
            near == Some(homes) && overlaps(read, count.sure() as usize, homes.len())
        };
        overlaps(read, self.all.sure() as usize, all) || self.near.as_ref().is_some_and(of_near)
    }
}
