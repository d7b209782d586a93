//! Per-node maxima of a gauge in equal time buckets.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// Buckets per run: few enough that each has sufficient samples for percentiles.
pub const STRETCHES: u64 = 96;

/// Copy-on-write per node, so checkpoints share unchanged data.
#[derive(Clone, Debug, Default)]
pub struct Peaks {
    stretch: u64,
    nodes: BTreeMap<NodeId, Rc<Vec<u32>>>,
}

impl Peaks {
    #[must_use]
    pub fn new(end: Time) -> Self {
        Self { stretch: end.0.div_ceil(STRETCHES).max(1), nodes: BTreeMap::new() }
    }

    pub fn see(&mut self, node: NodeId, now: Time, much: u32) {
        let place = (now.0 / self.stretch.max(1)).min(STRETCHES) as usize;
        let own = self.nodes.entry(node).or_default();
        if own.get(place).is_some_and(|most| *most >= much) {
            return;
        }
        let own = Rc::make_mut(own);
        if own.len() <= place {
            own.resize(place + 1, 0);
        }
        own[place] = much;
    }

    /// One peak per bucket; empty if nothing was recorded.
    #[must_use]
    pub fn of(&self, node: NodeId) -> &[u32] {
        self.nodes.get(&node).map_or(&[], |own| own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stretch_keeps_its_most() {
        let mut peaks = Peaks::new(Time(96_000));
        for (at, much) in [(10, 3), (20, 7), (30, 5), (2_500, 1), (400_000, 2)] {
            peaks.see(NodeId(4), Time(at), much);
        }
        let own = peaks.of(NodeId(4));
        assert_eq!((&own[..4], own.len(), own[96]), (&[7, 0, 1, 0][..], 97, 2));
        assert!(peaks.of(NodeId(1)).is_empty());
    }
}
