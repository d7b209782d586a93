//! Compares each engine with a `BTreeMap` model.

use super::driver::Driver;
use super::{NO_BUGS, configs};
use crate::disk::engine::{BackgroundEvent, EngineConfig, StorageBugs, StorageOp, StorageResponse};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::Files;
use shardlab_base::Rng;
use std::format;
use std::string::String;
use std::vec::Vec;

pub(super) fn random_op(rng: &mut Rng, keys: u64) -> StorageOp {
    let key = rng.below(keys) as Key;
    match rng.below(10) {
        0..5 => StorageOp::Put(key, rng.below(40) as u32),
        5..7 => StorageOp::Delete(key),
        7..9 => StorageOp::Get(key),
        _ => StorageOp::Scan(key, rng.below(12) as u32),
    }
}

/// Runs sequential operations; returns the first mismatch and the background events.
fn run_workload(
    config: EngineConfig,
    bugs: StorageBugs,
    seed: u64,
    keys: u64,
) -> (Option<String>, Vec<BackgroundEvent>) {
    let mut rng = Rng::derive(seed, 1);
    let mut driver = Driver::open(config, bugs, Files::default());
    for step in 0..2_500 {
        let op = random_op(&mut rng, keys);
        let live = |entry: &&Entry| entry.len.is_some();
        let expected = match op {
            StorageOp::Get(key) => {
                StorageResponse::Found(driver.acked.get(&key).filter(live).copied())
            }
            StorageOp::Scan(key, count) => {
                let all = driver.acked.range(key..).map(|(_, entry)| entry);
                StorageResponse::Scanned(all.filter(live).take(count as usize).copied().collect())
            }
            StorageOp::Put(..) | StorageOp::Delete(_) => {
                driver.execute(op, &mut rng);
                continue;
            }
        };
        let answer = driver.execute(op, &mut rng);
        if answer != expected {
            let mismatch = format!("step {step}, {op:?}: expected {expected:?}, found {answer:?}");
            return (Some(mismatch), driver.events);
        }
    }
    driver.run_until_idle(&mut rng);
    (None, driver.events)
}

#[test]
fn sequential_ops_match_model() {
    for (name, config) in configs() {
        for seed in 0..6 {
            let (mismatch, work) =
                run_workload(config, NO_BUGS, seed, [20, 60, 300][seed as usize % 3]);
            assert_eq!(mismatch, None, "{name}, seed {seed}");
            let deep = |work: &BackgroundEvent| match (config, work) {
                (EngineConfig::Lsm(_), BackgroundEvent::Compacted(from, _)) => *from > 0,
                (EngineConfig::Btree(_), BackgroundEvent::Checkpointed(pages)) => *pages > 1,
                _ => false,
            };
            let times = work.iter().filter(|event| deep(event)).count();
            // The largest key space must exercise compaction below L0 or multi-page checkpoints.
            assert!(seed % 3 < 2 || times > 5, "{name}, seed {seed}: only {times} nontrivial jobs");
        }
    }
}

#[test]
fn detects_planted_read_bugs() {
    let [levelled, tiered, _] = configs().map(|(_, config)| config);
    let blind_filter = StorageBugs { filter_omits_tombstones: true, ..NO_BUGS };
    let early_drop = StorageBugs { early_tombstone_drop: true, ..NO_BUGS };
    for (config, bugs) in [levelled, tiered]
        .into_iter()
        .flat_map(|config| [(config, blind_filter), (config, early_drop)])
    {
        let found = (0..6).any(|seed| run_workload(config, bugs, seed, 300).0.is_some());
        assert!(found, "{config:?} with {bugs:?}");
    }
}

#[test]
fn reads_among_writes_see_what_was_acknowledged_or_later() {
    for (name, config) in configs() {
        for seed in 0..6 {
            let mut rng = Rng::derive(seed, 2);
            let mut driver = Driver::open(config, NO_BUGS, Files::default());
            let mut floors: Vec<(u32, Option<Entry>)> = Vec::new();
            for _ in 0..6_000 {
                match rng.below(4) {
                    0 if driver.pending.len() < 12 => {
                        let op = random_op(&mut rng, 80);
                        let floor = driver.acked.get(&op.key()).copied();
                        let op_id = driver.submit(op);
                        if let StorageOp::Get(_) = op {
                            floors.push((op_id, floor));
                        }
                    }
                    1 => drop(driver.complete_write()),
                    _ => drop(driver.complete_read(&mut rng)),
                }
                for (op_id, answer) in std::mem::take(&mut driver.responses) {
                    let Some(at) = floors.iter().position(|(of, _)| *of == op_id) else {
                        continue;
                    };
                    let (_, floor) = floors.swap_remove(at);
                    let StorageResponse::Found(found) = answer else {
                        panic!("expected a `Found` response to a get")
                    };
                    if let (Some(floor), Some(found)) = (floor, found) {
                        assert!(found.seq >= floor.seq, "{name} {seed}: {found:?} is older than {floor:?}");
                    }
                }
            }
            driver.run_until_idle(&mut rng);
        }
    }
}
