//! Simulator throughput and scaling on a ping workload.
//!
//! The baselines are NeXosim, a third-party simulator run on one thread, and a bare binary heap.
//! Unlike our simulator's event loop (the *kernel*), neither has faults, tracing or trace hashing.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hint::black_box;

use shardlab::base::Rng;
use shardlab::session::benchmark::ping;

use crate::measure::{rate, report_target};

const EVENTS: u64 = 1_000_000;
const MIN_EVENTS_PER_SECOND: f64 = 5e6;

/// Prints the measurements and returns whether they meet their targets.
pub(crate) fn kernel() -> bool {
    println!("kernel: each node pings its neighbour in a closed loop");
    let mut rates = Vec::new();
    let mut passed = true;
    for nodes in [5, 50, 1_000] {
        let ours = event_rate(nodes);
        let heap = rate(|| bare_heap(u64::from(nodes)));
        let measured = format!("{:.2} M events/s", ours / 1e6);
        let nexosim_rate =
            rate(|| crate::nexosim::ping(nodes as usize, EVENTS).unwrap_or_default());
        let target = format!(
            "5 M/s; NeXosim {:.2} M/s, bare heap {:.2} M/s ({:.1}x ours)",
            nexosim_rate / 1e6,
            heap / 1e6,
            heap / ours
        );
        passed &= report_target(
            &format!("  {nodes} nodes"),
            &measured,
            &target,
            // The throughput target applies only to the smallest cluster.
            nodes > 5 || ours >= MIN_EVENTS_PER_SECOND,
        );
        rates.push(ours);
    }
    let slowest = rates.iter().copied().fold(f64::INFINITY, f64::min);
    let slowdown = rates[0] / slowest;
    let measured = format!("{slowdown:.2} times");
    passed
        & report_target(
            "  cost of an event, 1000 nodes against 5",
            &measured,
            "at most 2",
            slowdown <= 2.0,
        )
}

pub(crate) fn event_rate(nodes: u32) -> f64 {
    rate(|| black_box(ping(nodes, EVENTS)).event_count)
}

/// Pops `EVENTS` events and reschedules each after a random delay. Returns the event count.
fn bare_heap(nodes: u64) -> u64 {
    let mut rng = Rng::derive(7, 1);
    let mut heap: BinaryHeap<Reverse<(u64, u64)>> = BinaryHeap::new();
    for node in 0..nodes {
        heap.push(Reverse((rng.between(500, 1_500), node)));
    }
    for _ in 0..EVENTS {
        let Some(Reverse((due, node))) = heap.pop() else { break };
        heap.push(Reverse((due + rng.between(500, 1_500), black_box(node))));
    }
    black_box(heap.len());
    EVENTS
}
