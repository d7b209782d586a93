//! Compares placement strategies with published crates and a sorted-array reference.
//!
//! Lookups of random 64-bit keys are interleaved and measured in CPU time, and the median round
//! counts. Hashing is included: our strategies and the contestants labelled "mix" use `mix`, a
//! cheap 64-bit mixing function; the others use their default hasher.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash, Hasher};
use std::hint::black_box;

use maglev::ConsistentHasher as _;
use shardlab::base::NodeId;
use shardlab::base::hash::mix;
use shardlab::placement::maglev::{Permutation, populate};
use shardlab::placement::slots::SlotHash;
use shardlab::placement::{
    Anchor, HashedKey, Jump, Maglev, Modulo, NodeSpec, Placement, Rendezvous, Ring, Slots,
};
use shardlab_bench_report::{Measurement, Peer, median};

use crate::measure::{cpu_seconds, linked_crate, time_ms};

const VNODES: u32 = 150;
/// The standard weight, which all nodes have.
const NODE_WEIGHT: u32 = 100;
const KEYS: usize = 65_536;
const BATCH_KEYS: usize = 4_096;
const ROUNDS: usize = 11;
const ROUND_SECONDS: f64 = 0.01;
/// The crates whose rings we compare with. Their contestants' names start with these.
const PUBLISHED_RINGS: [&str; 4] = ["hashring", "consistent_hash_ring", "conhash", "hash-rings"];

/// A hasher that only applies the `mix` finalizer.
#[derive(Clone, Default)]
struct Mix(u64);

impl Hasher for Mix {
    fn finish(&self) -> u64 {
        self.0
    }
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = mix(self.0 ^ u64::from(*byte));
        }
    }
    fn write_u32(&mut self, number: u32) {
        self.0 = mix(self.0 ^ u64::from(number));
    }
    fn write_u64(&mut self, number: u64) {
        self.0 = mix(self.0 ^ number);
    }
}

#[derive(Clone, Default)]
struct BuildMix;

impl BuildHasher for BuildMix {
    type Hasher = Mix;
    fn build_hasher(&self) -> Mix {
        Mix::default()
    }
}

/// Node and point index, for crates without built-in virtual nodes.
#[derive(Clone, Hash, PartialEq, Eq)]
struct Vnode(u32, u32);

#[derive(Clone)]
struct NamedNode(String);

impl conhash::Node for NamedNode {
    fn name(&self) -> String {
        self.0.clone()
    }
}

/// Looks up all keys. The results are summed only so that the compiler cannot skip the lookups.
type BatchLookup = Box<dyn Fn(&[u64]) -> u64>;
/// A lookup function under measurement, with the name by which `bench_lookups` finds its time.
type Contestant = (&'static str, BatchLookup);

/// Generic, so that `lookup` is inlined into the timed loop.
fn batch_lookup(lookup: impl Fn(u64) -> u64 + 'static) -> BatchLookup {
    Box::new(move |keys| keys.iter().fold(0, |sum, key| sum.wrapping_add(lookup(*key))))
}

/// A virtual node. Points are ordered by their position on the ring.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RingPoint {
    position: u64,
    node: u32,
}

/// Baseline ring: binary search in a sorted array of points.
#[derive(Clone)]
struct ReferenceRing(Vec<RingPoint>);

impl ReferenceRing {
    /// The node's points, in ascending order.
    fn points(node: u32) -> Vec<RingPoint> {
        let point =
            |number| RingPoint { position: mix(u64::from(node) << 32 | u64::from(number)), node };
        let mut points: Vec<RingPoint> = (0..VNODES).map(point).collect();
        points.sort_unstable();
        points
    }

    fn new(nodes: u32) -> Self {
        let mut sorted: Vec<RingPoint> = (0..nodes).flat_map(Self::points).collect();
        sorted.sort_unstable();
        Self(sorted)
    }

    #[inline]
    fn successor_index(&self, hash: u64) -> usize {
        self.0.partition_point(|point| point.position < hash)
    }

    #[inline]
    fn get(&self, hash: u64) -> u32 {
        let index = self.successor_index(hash);
        self.0[if index == self.0.len() { 0 } else { index }].node
    }

    fn three_replicas(&self, hash: u64) -> [u32; 3] {
        let index = self.successor_index(hash);
        let mut found = [u32::MAX; 3];
        let mut len = 0;
        for RingPoint { node, .. } in self.0[index..].iter().chain(&self.0[..index]) {
            if !found[..len].contains(node) {
                found[len] = *node;
                len += 1;
                if len == 3 {
                    break;
                }
            }
        }
        found
    }

    /// Merges the sorted `points` into a copy of the ring.
    fn merged(&self, points: &[RingPoint]) -> Vec<RingPoint> {
        let mut sorted = Vec::with_capacity(self.0.len() + points.len());
        let (mut left, mut right) = (self.0.iter().peekable(), points.iter().peekable());
        while let (Some(next_left), Some(next_right)) = (left.peek(), right.peek()) {
            if next_left < next_right {
                sorted.push(**next_left);
                left.next();
            } else {
                sorted.push(**next_right);
                right.next();
            }
        }
        sorted.extend(left);
        sorted.extend(right);
        sorted
    }
}

fn with_nodes<P: Placement>(mut placement: P, nodes: u32) -> P {
    for number in 0..nodes {
        let name = format!("n{number}");
        placement.join(&NodeSpec { node: NodeId(number), name: &name, weight: NODE_WEIGHT });
    }
    placement
}

fn hashed_key(key: u64) -> HashedKey<'static> {
    HashedKey { position: mix(key), key: &[] }
}

fn owner_lookup(placement: impl Placement + 'static) -> BatchLookup {
    batch_lookup(move |key| placement.owner(hashed_key(key)).map_or(0, |node| u64::from(node.0)))
}

fn contestants(nodes: u32) -> Vec<Contestant> {
    let sorted = ReferenceRing::new(nodes);
    let replica_reference = sorted.clone();
    let ring = with_nodes(Ring::new(VNODES), nodes);
    let replica_ring = ring.clone();
    let mut hashring_default: hashring::HashRing<Vnode> = hashring::HashRing::new();
    let mut hashring_mix: hashring::HashRing<Vnode, BuildMix> =
        hashring::HashRing::with_hasher(BuildMix);
    let vnodes = || (0..nodes).flat_map(|node| (0..VNODES).map(move |number| Vnode(node, number)));
    hashring_default.batch_add(vnodes().collect());
    hashring_mix.batch_add(vnodes().collect());
    let ids: Vec<u32> = (0..nodes).collect();
    let consistent_ring_default =
        consistent_hash_ring::RingBuilder::default().vnodes(VNODES as usize).nodes(&ids).build();
    let consistent_ring_mix = consistent_hash_ring::RingBuilder::new(BuildMix)
        .vnodes(VNODES as usize)
        .nodes(&ids)
        .build();
    let mut conhash_ring = conhash::ConsistentHash::new();
    for node in 0..nodes {
        conhash_ring.add(&NamedNode(format!("n{node}")), VNODES as usize);
    }
    let mut hash_rings_mix = hash_rings::consistent::Ring::with_hasher(BuildMix);
    let leaked_ids: &'static [u32] = ids.clone().leak();
    for node in leaked_ids {
        hash_rings_mix.insert_node(node, VNODES as usize);
    }
    let jumper = jumphash::JumpHasher::new();
    let published_maglev = maglev::Maglev::with_hasher(ids, BuildMix);
    vec![
        ("reference", batch_lookup(move |key| sorted.get(mix(key)).into())),
        ("ring", batch_lookup(move |key| ring.owner_at(mix(key)).map_or(0, |node| node.0.into()))),
        (
            "hashring, as shipped",
            batch_lookup(move |key| node_or_zero(hashring_default.get(&key).map(|node| node.0))),
        ),
        (
            "hashring, mix",
            batch_lookup(move |key| node_or_zero(hashring_mix.get(&key).map(|node| node.0))),
        ),
        (
            "consistent_hash_ring, as shipped",
            batch_lookup(move |key| (*consistent_ring_default.get(key)).into()),
        ),
        (
            "consistent_hash_ring, mix",
            batch_lookup(move |key| (*consistent_ring_mix.get(key)).into()),
        ),
        (
            "conhash",
            batch_lookup(move |key| {
                conhash_ring.get(&key.to_le_bytes()).map_or(0, |node| node.0.len() as u64)
            }),
        ),
        ("hash-rings, mix", batch_lookup(move |key| (*hash_rings_mix.get_node(&key)).into())),
        (
            "three replicas in the reference",
            batch_lookup(move |key| replica_reference.three_replicas(mix(key))[2].into()),
        ),
        (
            "three replicas on the ring",
            batch_lookup(move |key| {
                replica_ring
                    .owners(hashed_key(key), 3)
                    .as_slice()
                    .last()
                    .map_or(0, |node| node.0.into())
            }),
        ),
        ("modulo", owner_lookup(with_nodes(Modulo::default(), nodes))),
        ("slots", owner_lookup(with_nodes(Slots::new(/* slots */ 16_384, SlotHash::Even), nodes))),
        ("jump", owner_lookup(with_nodes(Jump::default(), nodes))),
        ("jumphash", batch_lookup(move |key| jumper.slot(&key, nodes).into())),
        (
            "maglev",
            owner_lookup({
                let mut table = Maglev::new(/* table size */ 65_537);
                let names: Vec<String> = (0..nodes).map(|number| format!("n{number}")).collect();
                let all: Vec<NodeSpec<'_>> = (0..nodes)
                    .zip(&names)
                    .map(|(number, name)| NodeSpec {
                        node: NodeId(number),
                        name,
                        weight: NODE_WEIGHT,
                    })
                    .collect();
                table.join_all(&all);
                table
            }),
        ),
        ("maglev, mix", batch_lookup(move |key| node_or_zero(published_maglev.get(&key).copied()))),
        ("anchor", owner_lookup(with_nodes(Anchor::new(/* capacity */ nodes * 2), nodes))),
        ("rendezvous", owner_lookup(with_nodes(Rendezvous::default(), nodes))),
    ]
}

fn node_or_zero(node: Option<u32>) -> u64 {
    node.unwrap_or(0).into()
}

/// Returns each contestant's median nanoseconds per lookup, by its name.
fn time_lookups(contestants: &[Contestant]) -> BTreeMap<&'static str, f64> {
    let keys: Vec<u64> = (0..KEYS as u64).map(|number| mix(number ^ 0x5eed)).collect();
    let mut times = vec![Vec::new(); contestants.len()];
    for round in 0..=ROUNDS {
        for (index, (_, lookup)) in contestants.iter().enumerate() {
            let (mut count, mut sum, start) = (0_u64, 0_u64, cpu_seconds());
            while cpu_seconds() - start < ROUND_SECONDS {
                // A prime multiplier scatters the batches over the keys.
                let first = (count as usize * 997) % (KEYS - BATCH_KEYS);
                sum = sum.wrapping_add(lookup(black_box(&keys[first..first + BATCH_KEYS])));
                count += BATCH_KEYS as u64;
            }
            black_box(sum);
            let nanos = (cpu_seconds() - start) * 1e9 / count as f64;
            // Round 0 is a warm-up.
            if round > 0 {
                times[index].push(nanos);
            }
        }
    }
    contestants.iter().zip(times).map(|((name, _), samples)| (*name, median(samples))).collect()
}

/// Alternates two closures that each time one round in milliseconds, and compares their medians.
fn compare_times(
    name: String,
    mut ours: impl FnMut() -> f64,
    baseline_name: &str,
    mut baseline: impl FnMut() -> f64,
) -> Measurement {
    let round = |_| (ours(), baseline());
    let (our_ms, baseline_ms): (Vec<f64>, Vec<f64>) = (0..2 * ROUNDS + 1).map(round).unzip();
    Measurement::new(name, median(our_ms) * 1e3, "µs")
        .against(&Peer::baseline(baseline_name), median(baseline_ms) * 1e3)
}

/// Table population as written in the Maglev paper, from each node's (offset, skip).
fn plain_maglev(size: u32, permutations: &[Permutation]) -> Vec<u32> {
    let mut table = vec![u32::MAX; size as usize];
    let mut next = vec![0_u64; permutations.len()];
    let mut filled = 0;
    loop {
        for (node, Permutation { offset, skip }) in permutations.iter().enumerate() {
            let slot =
                |attempt: u64| (u64::from(*offset) + attempt * u64::from(*skip)) % u64::from(size);
            let mut index = slot(next[node]) as usize;
            while table[index] != u32::MAX {
                next[node] += 1;
                index = slot(next[node]) as usize;
            }
            table[index] = node as u32;
            next[node] += 1;
            filled += 1;
            if filled == size {
                return table;
            }
        }
    }
}

pub(crate) fn run() {
    for (nodes, max_ratio) in [(10, 0.30), (100, 0.25), (1_000, 0.12)] {
        bench_lookups(nodes, max_ratio);
    }
    bench_joins();
    bench_maglev_tables();
}

/// `max_ratio` is the target for our ring's lookup time over the reference's.
fn bench_lookups(nodes: u32, max_ratio: f64) {
    let nanos = time_lookups(&contestants(nodes));
    let lookup = |name: &str| {
        Measurement::new(format!("Lookup among {nodes} nodes, {name}"), nanos[name], "ns")
    };
    let crate_of = |contestant: &'static str| contestant.split(',').next().unwrap_or(contestant);

    let (fastest_ring, fastest_nanos) = nanos
        .iter()
        .filter(|(name, _)| PUBLISHED_RINGS.contains(&crate_of(name)))
        .min_by(|(_, one), (_, other)| one.total_cmp(other))
        .expect("published rings take part");
    let fastest_crate = linked_crate(crate_of(fastest_ring));
    lookup("ring").against(&fastest_crate, *fastest_nanos).ratio_at_most(0.25).report();

    let reference = Peer::baseline("Sorted array");
    lookup("ring").against(&reference, nanos["reference"]).ratio_at_most(max_ratio).report();
    let replicas = lookup("three replicas on the ring");
    replicas.clone().against(&reference, nanos["reference"]).ratio_at_most(2.0).report();
    let replica_reference = Peer::baseline("Three replicas in a sorted array");
    replicas.against(&replica_reference, nanos["three replicas in the reference"]).report();

    lookup("jump").against(&linked_crate("jumphash"), nanos["jumphash"]).report();
    lookup("maglev").against(&linked_crate("maglev"), nanos["maglev, mix"]).report();
    for strategy in ["modulo", "slots", "anchor", "rendezvous"] {
        lookup(strategy).report();
    }
}

fn bench_joins() {
    for nodes in [10_u32, 100, 1_000] {
        let sorted = ReferenceRing::new(nodes);
        let ring = with_nodes(Ring::new(VNODES), nodes);
        let new_node = NodeSpec { node: NodeId(nodes), name: "newcomer", weight: NODE_WEIGHT };
        // Cloning and freeing are excluded from the timing. Computing the points is included, and
        // so is updating the bucket index with which our ring speeds up lookups.
        //
        // Every round frees its result, so that the next one reuses the memory. Otherwise the time
        // is dominated by page faults, which can take ten milliseconds in a virtual machine.
        let join = compare_times(
            format!("One node joins a ring of {nodes}"),
            || {
                let mut copy = ring.clone();
                time_ms(|| black_box(&mut copy).join(black_box(&new_node))).elapsed_ms
            },
            "Sorted merge",
            || {
                // A fresh copy starts in the processor's cache, as our ring does.
                let copy = black_box(sorted.clone());
                let merge = || black_box(copy.merged(&ReferenceRing::points(black_box(nodes))));
                time_ms(merge).elapsed_ms
            },
        );
        // Small rings have no target, because hashing the new points dominates there.
        let join = if nodes < 1_000 { join } else { join.ratio_at_most(1.5) };
        join.report();
    }
}

fn bench_maglev_tables() {
    for (nodes, size) in [(10_u32, 65_537_u32), (100, 65_537), (1_000, 65_537), (100, 655_373)] {
        let permutations: Vec<Permutation> = (0..nodes)
            .map(|node| {
                let hash = mix(node.into());
                Permutation {
                    offset: (hash % u64::from(size)) as u32,
                    skip: (hash >> 32) as u32 % (size - 1) + 1,
                }
            })
            .collect();
        let weights = vec![NODE_WEIGHT; nodes as usize];
        let population = compare_times(
            format!("Maglev table of {size} slots for {nodes} nodes"),
            || time_ms(|| black_box(populate(size, black_box(&permutations), &weights))).elapsed_ms,
            "The paper's algorithm",
            || time_ms(|| black_box(plain_maglev(size, black_box(&permutations)))).elapsed_ms,
        );
        population.ratio_at_most(1.2).report();
    }
}
