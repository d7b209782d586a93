//! Simulator benchmarks, shared so that native and browser builds measure the same work.

use super::Session;
use crate::lab::Registry;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_sim::ping::{Ping, PingConfig};
use shardlab_sim::{DiskProfile, LinkProfile, World};

/// Events buffered before the output is cleared.
const EVENT_BATCH: usize = 4_096;

/// Events per call to `Session::compute`.
const EVENTS_PER_STEP: u32 = 50_000;

/// A consistent-hashing store with enough traffic for over a million events.
pub const RING_SCENARIO: &str = "\
title    A million events
seed     7
end      600s
ring     a: 8 nodes, 100 vnodes, 3 copies
load     10000 keys \"user:{n}\"
traffic  c: 2000/s, 80% get 20% put
";

/// A five-node Raft group under saturating load.
pub const RAFT_SCENARIO: &str = "\
title    A replicated store at work
seed     7
end      600s
raft     a: 5 nodes
load     1000 keys \"user:{n}\"
traffic  c: 5000/s, 50% get 50% put, 20 clients
";

/// Runs a scenario for at least `events` events, or to its end.
#[must_use]
pub fn run_events(labs: Registry, text: &str, events: u32) -> Session {
    let mut session = Session::open(labs, text);
    while !session.compute(EVENTS_PER_STEP) && session.event_count() < events {}
    session
}

/// The outcome of [`ping`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PingResult {
    pub event_count: u64,
    pub trace_hash: u64,
}

/// Runs nodes that each ping the next one without pause, for at least `events` events. This
/// measures the bare simulator, without a protocol or metrics.
#[must_use]
pub fn ping(nodes: u32, events: u64) -> PingResult {
    let nodes = nodes.clamp(2, 10_000);
    let seed = 7;
    let mut world: World<Ping> = World::new(seed, LinkProfile::default());
    let mut out = Vec::new();
    for node in 0..nodes {
        let config = PingConfig { neighbour: NodeId((node + 1) % nodes), interval: Duration::ZERO };
        let rng_stream = u64::from(node);
        world.add_node(rng_stream, config, DiskProfile::default());
    }
    for node in 0..nodes {
        world.start(NodeId(node), &mut out);
    }
    let mut count = 0;
    while count < events {
        out.clear();
        while out.len() < EVENT_BATCH && world.step(&mut out) {}
        count += out.len() as u64;
    }
    PingResult { event_count: count, trace_hash: world.trace_hash() }
}

#[cfg(test)]
mod tests {
    use super::ping;

    #[test]
    fn ping_is_deterministic() {
        assert_eq!(ping(5, 10_000), ping(5, 10_000));
        assert!(ping(5, 10_000).event_count >= 10_000);
    }
}
