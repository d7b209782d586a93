//! Model-based MVCC tests with crashes, plus read cases adapted from TinyKV's transaction tests.
//!
//! An `Entry`'s `seq` is its version timestamp, and a `value_len` of `None` marks a deletion.
//! `Mvcc` stores each version in a `DiskEngine`, under a key that encodes the user key and the
//! timestamp. `Rng::bernoulli` takes a probability in millionths, and `Rng::derive` takes a seed
//! and an arbitrary stream number. `StorageBugs::default()` enables no planted bugs.

use super::key::{KEY_MAX, MAX_TIMESTAMP, decode, encode};
use super::{Mvcc, MvccError, RecoveredMvcc, Timestamp};
use crate::disk::engine::recoverable_entries;
use crate::disk::tests::configs;
use crate::disk::{
    BlockRead, Completion, DiskEngine, EngineConfig, EngineOutput, Entry, FileChange, Files, Key,
    StorageBugs, StorageOp, StorageResponse,
};
use shardlab_base::Rng;
use std::collections::{BTreeMap, VecDeque};
use std::vec::Vec;

const KEY_COUNT: Key = 24;

/// Checks every response against the full version history.
struct Harness {
    config: EngineConfig,
    engine: DiskEngine,
    mvcc: Mvcc,
    durable: Files,
    /// The files as reads see them: `durable` plus the in-flight writes.
    visible: Files,
    in_flight_writes: VecDeque<Vec<FileChange>>,
    in_flight_reads: Vec<BlockRead>,
    /// Each key's newest version at recovery, then all versions acknowledged since; oldest first.
    history: Vec<Entry>,
    /// In-flight operations by ID, with their read timestamps.
    pending: BTreeMap<u32, (StorageOp, Timestamp)>,
    last_response: Option<StorageResponse>,
}

impl Harness {
    fn open(config: EngineConfig, durable: Files) -> Self {
        let engine = DiskEngine::open(config, StorageBugs::default(), &durable).engine;
        let RecoveredMvcc { mvcc, newest_versions: mut history } =
            Mvcc::open(&recoverable_entries(config, &durable), StorageBugs::default());
        history.sort_by_key(|version| version.seq);
        let (in_flight_writes, in_flight_reads, pending, last_response) = Default::default();
        Self {
            config,
            engine,
            mvcc,
            visible: durable.clone(),
            durable,
            in_flight_writes,
            in_flight_reads,
            history,
            pending,
            last_response,
        }
    }

    fn model_get(&self, key: Key, timestamp: Timestamp) -> Option<Entry> {
        self.history
            .iter()
            .rfind(|version| version.key == key && version.seq <= timestamp)
            .filter(|version| version.value_len.is_some())
            .copied()
    }

    fn latest_ts(&self) -> Timestamp {
        self.history.last().map_or(0, |version| version.seq)
    }

    /// With no `timestamp`, a read sees the latest acknowledged write and a write is assigned one.
    fn submit(&mut self, op: StorageOp, timestamp: Option<Timestamp>) -> Result<(), MvccError> {
        let op_id = self.pending.keys().last().map_or(0, |last| last + 1);
        let out = self.mvcc.submit(&mut self.engine, op_id, op, timestamp)?;
        self.pending.insert(op_id, (op, timestamp.unwrap_or(self.latest_ts())));
        self.handle_output(out);
        Ok(())
    }

    fn release_snapshot(&mut self, snapshot: Timestamp) {
        let out = self.mvcc.release_snapshot(&mut self.engine, snapshot);
        self.handle_output(out);
    }

    fn handle_output(&mut self, out: EngineOutput) {
        out.changes.iter().for_each(|change| self.visible.apply(change.clone()));
        self.in_flight_writes.extend(Some(out.changes).filter(|changes| !changes.is_empty()));
        self.in_flight_reads.extend(out.reads);
        for Completion { op_id, response, .. } in out.responses {
            match (
                self.pending.remove(&op_id).expect("duplicate or unsolicited response"),
                &response,
            ) {
                ((StorageOp::Get(key), timestamp), _) => {
                    assert_eq!(
                        response,
                        StorageResponse::GetResult(self.model_get(key, timestamp))
                    );
                }
                ((StorageOp::Scan { start: from, limit: count }, timestamp), _) => {
                    let all = (from..KEY_COUNT).filter_map(|key| self.model_get(key, timestamp));
                    assert_eq!(
                        response,
                        StorageResponse::Scanned(all.take(count as usize).collect())
                    );
                }
                ((op, _), StorageResponse::Written(version)) => {
                    assert_eq!(
                        op,
                        version.value_len.map_or(StorageOp::Delete(version.key), |len| {
                            StorageOp::Put { key: version.key, value_len: len }
                        })
                    );
                    assert!(version.seq > self.latest_ts());
                    self.history.push(*version);
                }
                (request, _) => panic!("{request:?}: {response:?}"),
            }
            self.last_response = Some(response);
        }
    }

    /// Completes a read or the oldest write; false if idle.
    fn step(&mut self, rng: &mut Rng) -> bool {
        let out = if !self.in_flight_reads.is_empty()
            && (self.in_flight_writes.is_empty() || rng.bernoulli(700_000))
        {
            let read = self
                .in_flight_reads
                .swap_remove(rng.below(self.in_flight_reads.len() as u64) as usize);
            self.mvcc.on_read_complete(&mut self.engine, read.id, &self.visible.read(&read))
        } else {
            let Some(changes) = self.in_flight_writes.pop_front() else { return false };
            changes.into_iter().for_each(|change| self.durable.apply(change));
            self.mvcc.on_write_complete(&mut self.engine)
        };
        self.handle_output(out);
        true
    }

    fn run_until_idle(&mut self) {
        let mut rng = Rng::derive(1, 1);
        assert!((0..100_000).any(|_| !self.step(&mut rng)) && self.pending.is_empty());
    }

    /// Recovers from a crash and checks that no acknowledged version is lost.
    fn crash_and_recover(&self, rng: &mut Rng) -> Self {
        let mut files = self.durable.clone();
        for change in self.in_flight_writes.iter().flatten().cloned() {
            // Each in-flight write is lost, completed or torn.
            match rng.below(3) {
                0 => {}
                1 => files.apply(change),
                _ => files.apply(change.torn()),
            }
        }
        let recovered = Self::open(self.config, files);
        for key in 0..KEY_COUNT {
            // An unacknowledged write may have survived the crash and replaced the expected value.
            let has_newer_version = recovered
                .history
                .iter()
                .any(|version| version.key == key && version.seq > self.latest_ts());
            assert!(
                has_newer_version
                    || recovered.model_get(key, MAX_TIMESTAMP)
                        == self.model_get(key, MAX_TIMESTAMP),
                "key {key}"
            );
        }
        recovered
    }
}

#[test]
fn reads_match_model_and_gc_completes() {
    // A quick test run uses one seed per engine configuration, and a full run uses 12 seeds.
    let seeds = 0..shardlab_test_scale::count(configs().len() as u64, 12);
    for (seed, (name, config)) in seeds.zip(configs().into_iter().cycle()) {
        let (mut harness, mut rng) =
            (Harness::open(config, Files::default()), Rng::derive(seed, 8));
        let mut snapshots = Vec::new();
        for round in 1..=1_500 {
            // Key 7 is hot, so that its versions exceed one GC scan batch.
            let key = if rng.bernoulli(300_000) { 7 } else { rng.below(KEY_COUNT) };
            // Read at an open snapshot or, with `None`, at the latest acknowledged write.
            let timestamp = snapshots.get(rng.below(3) as usize).copied();
            match rng.below(100) {
                0..35 => {
                    harness
                        .submit(StorageOp::Put { key, value_len: rng.below(20) as u32 }, None)
                        .expect("the operation should be accepted");
                }
                35..50 => harness
                    .submit(StorageOp::Delete(key), None)
                    .expect("the operation should be accepted"),
                50..75 => harness
                    .submit(StorageOp::Get(key), timestamp)
                    .expect("the operation should be accepted"),
                75..97 => {
                    harness
                        .submit(
                            StorageOp::Scan { start: key, limit: rng.below(9) as u32 },
                            timestamp,
                        )
                        .expect("the operation should be accepted");
                }
                97 => snapshots.push(harness.mvcc.open_snapshot()),
                _ if snapshots.is_empty() => {}
                _ => harness.release_snapshot(snapshots.swap_remove(0)),
            }
            // Complete a random amount of I/O, leaving at most eight operations in flight.
            while (harness.pending.len() > 8 || rng.bernoulli(700_000)) && harness.step(&mut rng) {}
            // Every round crashes a copy of the files. Every 700th continues from that copy.
            let recovered = harness.crash_and_recover(&mut rng);
            if round % 700 == 0 {
                (harness, snapshots) = (recovered, Vec::new());
            }
        }
        snapshots.into_iter().for_each(|snapshot| harness.release_snapshot(snapshot));
        harness.run_until_idle();
        // With no snapshot open, garbage collection must leave only each key's current value.
        let live: Vec<Entry> =
            (0..KEY_COUNT).filter_map(|key| harness.model_get(key, MAX_TIMESTAMP)).collect();
        let stored: Vec<Entry> = recoverable_entries(config, &harness.durable)
            .iter()
            .filter(|version| version.value_len.is_some())
            .map(decode)
            .collect();
        assert_eq!(
            (harness.mvcc.version_count(), stored),
            (live.len() as u64, live),
            "{name} {seed}"
        );
    }
}

#[test]
fn encoding_round_trips_and_sorts_newest_first() {
    let versions = [0, 1, 256, KEY_MAX].map(|key| {
        [MAX_TIMESTAMP, 256, 2, 1]
            .map(|seq| [Some(0), None].map(|value_len| Entry { key, seq, value_len }))
    });
    let versions = versions.as_flattened().as_flattened();
    assert!(versions.is_sorted_by(|left, right| encode(left) < encode(right)));
    for version in versions {
        // The stored key encodes the version; the engine's own `seq` is arbitrary here.
        assert_eq!(decode(&Entry { key: encode(version), seq: 9, value_len: Some(0) }), *version);
    }
}

/// Key 2 is written at timestamps 10 and 30. Key 4 is written at 20, deleted at 40 and rewritten at
/// 60. Key 6 is written at 50. A snapshot at 0 prevents garbage collection.
fn populated_harness(config: EngineConfig) -> Harness {
    let mut harness = Harness::open(config, Files::default());
    harness.mvcc.open_snapshot();
    let put = |key| StorageOp::Put { key, value_len: 1 };
    for (timestamp, op) in (1..).zip([put(2), put(4), put(2), StorageOp::Delete(4), put(6), put(4)])
    {
        harness.submit(op, Some(10 * timestamp)).expect("the operation should be accepted");
    }
    harness.run_until_idle();
    harness
}

#[test]
fn rejects_out_of_range_operations() {
    let [(_, config), ..] = configs();
    let mut harness = populated_harness(config);
    // The latest write is at 60. Reads must be at or below it, and writes above it.
    assert_eq!(harness.submit(StorageOp::Get(2), Some(61)), Err(MvccError::TooNew));
    assert_eq!(harness.submit(StorageOp::Delete(2), Some(60)), Err(MvccError::TooOld));
    assert_eq!(
        harness.submit(StorageOp::Delete(2), Some(MAX_TIMESTAMP + 1)),
        Err(MvccError::TooNew)
    );
    assert_eq!(harness.submit(StorageOp::Get(KEY_MAX + 1), None), Err(MvccError::KeyOutOfRange));
    // Without the snapshot, the GC watermark advances to 60, and older reads are rejected.
    harness.release_snapshot(0);
    assert_eq!(harness.submit(StorageOp::Get(2), Some(59)), Err(MvccError::TooOld));
}

/// The timestamps of the versions that a read finds.
fn visible_timestamps(config: EngineConfig, op: StorageOp, timestamp: Timestamp) -> Vec<Timestamp> {
    let mut harness = populated_harness(config);
    harness.submit(op, Some(timestamp)).expect("the operation should be accepted");
    harness.run_until_idle();
    match harness.last_response {
        Some(StorageResponse::GetResult(found)) => {
            found.iter().map(|version| version.seq).collect()
        }
        Some(StorageResponse::Scanned(found)) => found.iter().map(|version| version.seq).collect(),
        other => panic!("{other:?}"),
    }
}

/// Defines tests of the form `name: operation, read timestamp => expected version timestamps`.
macro_rules! reads {
    ($($name:ident: $op:expr, $($at:literal => $found:expr),*;)*) => {$(
        #[test]
        fn $name() {
            for (_, config) in configs() {
                $(assert_eq!(visible_timestamps(config, $op, $at), Vec::<Timestamp>::from($found));)*
            }
        }
    )*};
}

reads! {
    get_value: StorageOp::Get(6), 50 => [50], 60 => [50];
    get_empty: StorageOp::Get(2), 0 => [];
    get_none: StorageOp::Get(3), 60 => [];
    get_versions: StorageOp::Get(2), 9 => [], 10 => [10], 29 => [10], 30 => [30], 60 => [30];
    get_deleted: StorageOp::Get(4), 39 => [20], 40 => [], 59 => [], 60 => [60];
    scan_empty: StorageOp::Scan { start: 7, limit: 9 }, 60 => [];
    scan_limit_zero: StorageOp::Scan { start: 0, limit: 0 }, 60 => [];
    scan_all: StorageOp::Scan { start: 0, limit: 9 }, 25 => [10, 20], 60 => [30, 60, 50];
    scan_limit: StorageOp::Scan { start: 0, limit: 2 }, 55 => [30, 50], 60 => [30, 60];
    scan_deleted: StorageOp::Scan { start: 3, limit: 9 }, 39 => [20], 40 => [], 50 => [50];
}
