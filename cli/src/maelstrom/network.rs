//! The faulty network between the node processes.
//!
//! A message between two nodes is lost if a partition separates them, and otherwise with a fixed
//! probability. The rest are delayed by a random time, so they can overtake each other. As in
//! Maelstrom, messages to and from clients are neither lost nor delayed.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::Value as Json;
use shardlab::base::Rng;

use super::MaelstromArgs;

/// Separates the network's random numbers from others derived from the same seed.
const RNG_STREAM: u64 = 1;

/// A message's place in the order of delivery.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DeliveryKey {
    due: Instant,
    /// Keeps messages that are due at the same time in the order of sending.
    send_number: u64,
}

/// The messages in flight, and the faults that apply to new ones.
pub(super) struct Network {
    pub(super) rng: Rng,
    mean_latency_ms: f64,
    /// The probability of losing a message, in parts per million.
    loss_ppm: u32,
    /// One side of the current partition; empty when healed.
    partition_side: Vec<String>,
    in_flight: BTreeMap<DeliveryKey, Json>,
    sent: u64,
    lost: u64,
}

impl Network {
    pub(super) fn new(args: &MaelstromArgs) -> Self {
        Self {
            rng: Rng::derive(args.seed, RNG_STREAM),
            mean_latency_ms: args.latency,
            loss_ppm: (args.loss * 10_000.0) as u32,
            partition_side: Vec::new(),
            in_flight: BTreeMap::new(),
            sent: 0,
            lost: 0,
        }
    }

    /// Drops the message or schedules its delivery.
    pub(super) fn send(&mut self, message: Json) {
        let name = |field: &str| message[field].as_str().unwrap_or_default().to_owned();
        let (from, to) = (name("src"), name("dest"));
        let between_nodes = from.starts_with('n') && to.starts_with('n');
        self.sent += 1;
        let partitioned = between_nodes
            && self.partition_side.contains(&from) != self.partition_side.contains(&to);
        let dropped = between_nodes && self.rng.bernoulli(self.loss_ppm);
        if partitioned || dropped {
            self.lost += 1;
            return;
        }
        // Exponential latency, as in Maelstrom, from a 53-bit uniform sample in (0, 1].
        let uniform = (self.rng.below(1 << 53) as f64 + 1.0) / (1_u64 << 53) as f64;
        let delay_ms = if between_nodes { -uniform.ln() * self.mean_latency_ms } else { 0.0 };
        let due = Instant::now() + Duration::from_secs_f64(delay_ms / 1_000.0);
        self.in_flight.insert(DeliveryKey { due, send_number: self.sent }, message);
    }

    /// When the next message is due, if any is in flight.
    pub(super) fn next_delivery(&self) -> Option<Instant> {
        self.in_flight.keys().next().map(|key| key.due)
    }

    /// Removes the earliest message if it is due by `now`.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<Json> {
        let earliest = self.in_flight.first_entry()?;
        (earliest.key().due <= now).then(|| earliest.remove())
    }

    /// Heals the partition, or starts a random one if there is none.
    pub(super) fn toggle_partition(&mut self, node_names: &[String]) {
        if self.partition_side.is_empty() {
            self.partition_side = random_subset(node_names, &mut self.rng);
        } else {
            self.partition_side.clear();
        }
    }

    pub(super) fn summary(&self) -> String {
        format!("{} messages, {} dropped by loss or partitions", self.sent, self.lost)
    }
}

/// A random proper subset of the nodes, non-empty if there are at least two.
fn random_subset(names: &[String], rng: &mut Rng) -> Vec<String> {
    let count = 1 + rng.below((names.len() as u64 - 1).max(1)) as usize;
    let mut remaining = names.to_vec();
    let mut subset = Vec::new();
    while subset.len() < count && remaining.len() > 1 {
        subset.push(remaining.swap_remove(rng.below(remaining.len() as u64) as usize));
    }
    subset
}
