//! Simulator throughput and scaling on a ping workload.
//!
//! The baselines are NeXosim, a third-party simulator run on one thread, and a bare binary heap.
//! Unlike our simulator's event loop (the *kernel*), neither has faults, tracing or trace hashing.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hint::black_box;

use shardlab::base::Rng;
use shardlab::session::benchmark::ping;
use shardlab_bench_report::{Measurement, Peer};

use crate::measure::{best_nanos_per_event, linked_crate};
use crate::nexosim;

const EVENTS: u64 = 1_000_000;
pub(crate) const SMALL_CLUSTER: u32 = 5;
/// Five million events per second.
const MAX_NANOS_PER_EVENT: f64 = 200.0;

pub(crate) fn run() {
    let small_nanos = compare(SMALL_CLUSTER);
    Measurement::new(format!("Event, {SMALL_CLUSTER} nodes"), small_nanos, "ns")
        .at_most(MAX_NANOS_PER_EVENT)
        .report();
    for nodes in [50, 1_000] {
        let nanos = compare(nodes);
        Measurement::new(format!("Event, {nodes} nodes"), nanos, "ns")
            .against(&Peer::baseline(&format!("{SMALL_CLUSTER} nodes")), small_nanos)
            .ratio_at_most(2.0)
            .report();
    }
}

/// Reports our time per event against both baselines, and returns it.
fn compare(nodes: u32) -> f64 {
    let nanos = nanos_per_event(nodes);
    let nexosim_nanos =
        best_nanos_per_event(|| nexosim::ping(nodes as usize, EVENTS).expect("NeXosim failed"));
    let heap_nanos = best_nanos_per_event(|| bare_heap(u64::from(nodes)));
    let ours = Measurement::new(format!("Event, {nodes} nodes"), nanos, "ns");
    ours.clone().against(&linked_crate("nexosim"), nexosim_nanos).report();
    ours.against(&Peer::baseline("Bare heap"), heap_nanos).report();
    nanos
}

pub(crate) fn nanos_per_event(nodes: u32) -> f64 {
    best_nanos_per_event(|| black_box(ping(nodes, EVENTS)).event_count)
}

/// Pops messages from a heap and reschedules each after a random delay. Returns the event count.
///
/// Both simulators count a delivery and the send that it causes as two events, although these take
/// only one entry from the queue. The heap must count in the same way for the times to compare.
fn bare_heap(nodes: u64) -> u64 {
    const EVENTS_PER_MESSAGE: u64 = 2;
    let mut rng = Rng::derive(7, 1);
    let mut heap: BinaryHeap<Reverse<(u64, u64)>> = BinaryHeap::new();
    for node in 0..nodes {
        heap.push(Reverse((rng.between(500, 1_500), node)));
    }
    for _ in 0..EVENTS / EVENTS_PER_MESSAGE {
        let Some(Reverse((due, node))) = heap.pop() else { break };
        heap.push(Reverse((due + rng.between(500, 1_500), black_box(node))));
    }
    black_box(heap.len());
    EVENTS
}
