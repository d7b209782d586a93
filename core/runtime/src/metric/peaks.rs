//! Records the highest value of a gauge, such as a queue length, for each node and time bucket.
//!
//! The load chart shows these peaks, because an average would hide a short burst.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// Buckets per run. Latency charts use them too, and need enough samples in each for percentiles.
pub const CHART_BUCKETS: u64 = 96;

/// The peaks of all nodes. Each node's list is copy-on-write, so that checkpoints of the simulation
/// share unchanged data.
#[derive(Clone, Debug, Default)]
pub struct Peaks {
    bucket_micros: u64,
    nodes: BTreeMap<NodeId, Rc<Vec<u32>>>,
}

impl Peaks {
    /// Divides a run that lasts until `end` into `CHART_BUCKETS` buckets.
    #[must_use]
    pub fn new(end: Time) -> Self {
        Self { bucket_micros: end.0.div_ceil(CHART_BUCKETS).max(1), nodes: BTreeMap::new() }
    }

    /// Raises the peak of the bucket that contains `now`. Samples at or after the end of the run
    /// share one extra bucket.
    pub fn record(&mut self, node: NodeId, now: Time, value: u32) {
        let index = (now.0 / self.bucket_micros.max(1)).min(CHART_BUCKETS) as usize;
        let buckets = self.nodes.entry(node).or_default();
        if buckets.get(index).is_some_and(|peak| *peak >= value) {
            return;
        }
        let buckets = Rc::make_mut(buckets);
        if buckets.len() <= index {
            buckets.resize(index + 1, 0);
        }
        buckets[index] = value;
    }

    /// One peak per bucket; empty if nothing was recorded.
    #[must_use]
    pub fn for_node(&self, node: NodeId) -> &[u32] {
        self.nodes.get(&node).map_or(&[], |buckets| buckets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_maximum_per_bucket() {
        let mut peaks = Peaks::new(Time(96_000));
        for (micros, value) in [(10, 3), (20, 7), (30, 5), (2_500, 1), (400_000, 2)] {
            peaks.record(NodeId(4), Time(micros), value);
        }
        let buckets = peaks.for_node(NodeId(4));
        // Buckets are 1 ms wide. Samples at or after the end share one extra bucket.
        assert_eq!((&buckets[..4], buckets.len(), buckets[96]), (&[7, 0, 1, 0][..], 97, 2));
        assert!(peaks.for_node(NodeId(1)).is_empty());
    }
}
