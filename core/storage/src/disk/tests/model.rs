//! Compares each engine with a model: `Driver::acked`, a `BTreeMap` of each key's last acknowledged
//! write. An entry stores only the length of its value, which is `None` for a tombstone.

use super::driver::Driver;
use super::{NO_BUGS, configs};
use crate::disk::engine::{BackgroundEvent, EngineConfig, StorageBugs, StorageOp, StorageResponse};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::Files;
use shardlab_base::Rng;
use std::format;
use std::string::String;
use std::vec::Vec;

pub(super) fn random_op(rng: &mut Rng, key_count: u64) -> StorageOp {
    let key = rng.below(key_count) as Key;
    match rng.below(10) {
        0..5 => StorageOp::Put { key, value_len: rng.below(40) as u32 },
        5..7 => StorageOp::Delete(key),
        7..9 => StorageOp::Get(key),
        _ => StorageOp::Scan { start: key, limit: rng.below(12) as u32 },
    }
}

/// The first response that differed from the model's, and the engine's background events.
struct WorkloadReport {
    mismatch: Option<String>,
    events: Vec<BackgroundEvent>,
}

/// Runs sequential operations; returns the first mismatch and the background events.
fn run_workload(
    config: EngineConfig,
    bugs: StorageBugs,
    seed: u64,
    key_count: u64,
) -> WorkloadReport {
    let mut rng = Rng::derive(seed, 1);
    let mut driver = Driver::open(config, bugs, Files::default());
    for step in 0..2_500 {
        let op = random_op(&mut rng, key_count);
        let live = |entry: &&Entry| entry.value_len.is_some();
        let expected = match op {
            StorageOp::Get(key) => {
                StorageResponse::GetResult(driver.acked.get(&key).filter(live).copied())
            }
            StorageOp::Scan { start: key, limit: count } => {
                let all = driver.acked.range(key..).map(|(_, entry)| entry);
                StorageResponse::Scanned(all.filter(live).take(count as usize).copied().collect())
            }
            StorageOp::Put { .. } | StorageOp::Delete(_) => {
                driver.execute(op, &mut rng);
                continue;
            }
        };
        let response = driver.execute(op, &mut rng);
        if response != expected {
            let mismatch =
                format!("step {step}, {op:?}: expected {expected:?}, found {response:?}");
            return WorkloadReport { mismatch: Some(mismatch), events: driver.events };
        }
    }
    driver.run_until_idle(&mut rng);
    WorkloadReport { mismatch: None, events: driver.events }
}

#[test]
fn sequential_ops_match_model() {
    for (name, config) in configs() {
        for seed in 0..6 {
            let key_count = [20, 60, 300][seed as usize % 3];
            let WorkloadReport { mismatch, events } =
                run_workload(config, NO_BUGS, seed, key_count);
            assert_eq!(mismatch, None, "{name}, seed {seed}");
            let is_nontrivial = |event: &BackgroundEvent| match (config, event) {
                (EngineConfig::Lsm(_), BackgroundEvent::Compacted { source_level, .. }) => {
                    *source_level > 0
                }
                (EngineConfig::Btree(_), BackgroundEvent::Checkpointed { pages }) => *pages > 1,
                _ => false,
            };
            let nontrivial_jobs = events.iter().filter(|event| is_nontrivial(event)).count();
            // The largest key space must exercise compaction below L0 or multi-page checkpoints.
            assert!(
                key_count < 300 || nontrivial_jobs > 5,
                "{name}, seed {seed}: only {nontrivial_jobs} nontrivial jobs"
            );
        }
    }
}

#[test]
fn detects_planted_read_bugs() {
    let [levelled, tiered, _btree] = configs().map(|(_, config)| config);
    let filter_omits_tombstones = StorageBugs { filter_omits_tombstones: true, ..NO_BUGS };
    let early_drop = StorageBugs { early_tombstone_drop: true, ..NO_BUGS };
    for (config, bugs) in [levelled, tiered]
        .into_iter()
        .flat_map(|config| [(config, filter_omits_tombstones), (config, early_drop)])
    {
        let key_count = 300;
        let is_detected = (0..6).any(|seed| {
            let WorkloadReport { mismatch, .. } = run_workload(config, bugs, seed, key_count);
            mismatch.is_some()
        });
        assert!(is_detected, "{config:?} with {bugs:?}");
    }
}

/// A get in progress, with the results that it may return.
struct PendingGet {
    op_id: u32,
    key: Key,
    /// The key's entry when the get began, followed by each write acknowledged since. `None` means
    /// that the key is absent.
    allowed: Vec<Option<Entry>>,
}

#[test]
fn concurrent_gets_return_a_write_that_was_current_while_they_ran() {
    let live = |entry: Entry| entry.value_len.map(|_| entry);
    for (name, config) in configs() {
        for seed in 0..6 {
            let mut rng = Rng::derive(seed, 2);
            let mut driver = Driver::open(config, NO_BUGS, Files::default());
            let mut pending_gets: Vec<PendingGet> = Vec::new();
            let mut found_count = 0;
            for _ in 0..6_000 {
                // Interleave up to 12 concurrent operations with completions of disk I/O.
                match rng.below(4) {
                    0 if driver.pending_ops.len() < 12 => {
                        let op = random_op(&mut rng, 80);
                        let at_start = driver.acked.get(&op.key()).copied().and_then(live);
                        let op_id = driver.submit(op);
                        if let StorageOp::Get(key) = op {
                            let allowed = Vec::from([at_start]);
                            pending_gets.push(PendingGet { op_id, key, allowed });
                        }
                    }
                    1 => drop(driver.complete_write()),
                    _ => drop(driver.complete_read(&mut rng)),
                }
                for (op_id, response) in std::mem::take(&mut driver.responses) {
                    match response {
                        StorageResponse::Written(entry) => {
                            for get in pending_gets.iter_mut().filter(|get| get.key == entry.key) {
                                get.allowed.push(live(entry));
                            }
                        }
                        StorageResponse::GetResult(found) => {
                            let index = pending_gets.iter().position(|get| get.op_id == op_id);
                            let get = pending_gets.swap_remove(index.expect("a get is pending"));
                            let allowed = get.allowed;
                            assert!(
                                allowed.contains(&found),
                                "{name} {seed}: {found:?} is not among {allowed:?}"
                            );
                            found_count += u32::from(found.is_some());
                        }
                        StorageResponse::Scanned(_) => {}
                    }
                }
            }
            driver.run_until_idle(&mut rng);
            assert!(found_count > 50, "{name} {seed}: only {found_count} gets found their key");
        }
    }
}

#[test]
fn short_scan_waits_until_the_delete_of_a_later_key_is_durable() {
    for (name, config) in configs() {
        let mut rng = Rng::derive(1, 3);
        let mut driver = Driver::open(config, NO_BUGS, Files::default());
        for key in [1, 2] {
            driver.execute(StorageOp::Put { key, value_len: 5 }, &mut rng);
        }
        driver.run_until_idle(&mut rng);
        driver.submit(StorageOp::Delete(2));
        let full_scan = driver.submit(StorageOp::Scan { start: 0, limit: 1 });
        let short_scan = driver.submit(StorageOp::Scan { start: 0, limit: 2 });
        while driver.complete_read(&mut rng) {}
        assert!(!driver.pending_ops.contains_key(&full_scan), "{name}");
        assert!(driver.pending_ops.contains_key(&short_scan), "{name}");
        driver.run_until_idle(&mut rng);
    }
}
