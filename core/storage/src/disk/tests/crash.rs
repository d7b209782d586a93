//! Crash tests in which in-flight writes are applied, torn or lost.
//!
//! A `Driver` runs a storage engine on an in-memory disk and lets the test decide when each disk
//! I/O completes. A crash *image* is the set of files that a crash could leave behind.

use super::driver::Driver;
use super::model::random_op;
use super::{NO_BUGS, configs};
use crate::disk::engine::{EngineConfig, StorageBugs, StorageOp, StorageResponse};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::{Block, BlockAddr, FileChange, Files};
use shardlab_base::Rng;
use std::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec::Vec;

const KEYS: u32 = 40;
const MAX_PENDING_OPS: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq)]
enum WriteOutcome {
    Applied,
    Torn,
    Lost,
}

/// A key may hold its last acknowledged write or a pending one.
struct AllowedValues {
    acked: BTreeMap<Key, Entry>,
    pending: Vec<StorageOp>,
}

impl AllowedValues {
    fn permits(&self, key: Key, found: Option<Entry>) -> bool {
        // An entry without a `value_len` is a tombstone.
        let acked = self.acked.get(&key).filter(|entry| entry.value_len.is_some()).copied();
        // Entries store no value bytes, so a pending put is recognized by its length and newer
        // `seq`.
        let matches_pending = self.pending.iter().any(|op| match (op, found) {
            (StorageOp::Put { key: other, value_len: len }, Some(found)) => {
                *other == key
                    && found.value_len == Some(*len)
                    && self.acked.get(&key).is_none_or(|acked| acked.seq < found.seq)
            }
            (StorageOp::Delete(other), None) => *other == key,
            _ => false,
        });
        found == acked || matches_pending
    }
}

/// `outcome` decides the fate of each in-flight file change, given its index in issue order.
fn crash_image(driver: &Driver, outcome: impl Fn(usize) -> WriteOutcome) -> Files {
    let mut files = driver.durable.clone();
    for (index, change) in driver.in_flight_writes.iter().flatten().enumerate() {
        match outcome(index) {
            WriteOutcome::Applied => files.apply(change.clone()),
            WriteOutcome::Torn => files.apply(FileChange::torn(change.clone())),
            WriteOutcome::Lost => {}
        }
    }
    files
}

/// Recovers from `files` and validates every key. The returned driver treats the recovered entries
/// as acknowledged.
fn recover_and_check(
    config: EngineConfig,
    bugs: StorageBugs,
    files: Files,
    allowed: &AllowedValues,
) -> Result<Driver, String> {
    let mut rng = Rng::derive(9, 9);
    let mut driver = Driver::open(config, bugs, files);
    let mut recovered = BTreeMap::new();
    for key in 0..KEYS.into() {
        let StorageResponse::GetResult(found) = driver.execute(StorageOp::Get(key), &mut rng)
        else {
            continue;
        };
        if !allowed.permits(key, found) {
            let acked = allowed.acked.get(&key);
            return Err(format!("key {key}: recovered {found:?}, but {acked:?} was acknowledged"));
        }
        recovered.extend(found.map(|entry| (key, entry)));
    }
    let expected_scan = StorageResponse::Scanned(recovered.values().copied().collect());
    if driver.execute(StorageOp::Scan { start: 0, limit: KEYS }, &mut rng) != expected_scan {
        return Err(String::from("the scan disagrees with the point reads"));
    }
    driver.acked = recovered;
    Ok(driver)
}

/// The number of crash images that were checked, and the first violation.
struct CrashReport {
    crash_count: u32,
    error: Option<String>,
}

/// After every step of a random workload, recovers from several possible crash images.
fn run_crash_test(config: EngineConfig, bugs: StorageBugs, seed: u64, steps: u32) -> CrashReport {
    let mut rng = Rng::derive(seed, 3);
    let mut driver = Driver::open(config, bugs, Files::default());
    let mut crash_count = 0;
    for step in 0..steps {
        match rng.below(4) {
            0 if driver.pending_ops.len() < MAX_PENDING_OPS => {
                driver.submit(random_op(&mut rng, KEYS.into()));
            }
            1 | 2 => drop(driver.complete_write()),
            _ => drop(driver.complete_read(&mut rng)),
        }
        let pending = driver.pending_ops.values().copied().collect();
        let allowed = AllowedValues { acked: driver.acked.clone(), pending };
        let in_flight_change_count = driver.in_flight_writes.iter().flatten().count();
        let bits = rng.next_u64();
        let mut images: Vec<Files> = Vec::from([crash_image(&driver, |_| WriteOutcome::Lost)]);
        for target in 0..in_flight_change_count {
            // Three images: the target write is torn after an intact prefix, is the only one lost,
            // or is the only one applied.
            images.push(crash_image(&driver, |index| match index.cmp(&target) {
                std::cmp::Ordering::Less => WriteOutcome::Applied,
                std::cmp::Ordering::Equal => WriteOutcome::Torn,
                std::cmp::Ordering::Greater => WriteOutcome::Lost,
            }));
            images.push(crash_image(&driver, |index| {
                if index == target { WriteOutcome::Lost } else { WriteOutcome::Applied }
            }));
            images.push(crash_image(&driver, |index| {
                if index == target { WriteOutcome::Applied } else { WriteOutcome::Lost }
            }));
        }
        // One more image with a random outcome per write. Each takes two of the random `bits`,
        // which are reused after 31 writes.
        images.push(crash_image(&driver, |index| {
            [WriteOutcome::Applied, WriteOutcome::Torn, WriteOutcome::Lost]
                [(bits >> (index % 31 * 2) & 3) as usize % 3]
        }));
        for (image_index, files) in images.into_iter().enumerate() {
            crash_count += 1;
            let recovered = match recover_and_check(config, bugs, files, &allowed) {
                Ok(driver) => driver,
                Err(error) => {
                    return CrashReport {
                        crash_count,
                        error: Some(format!("step {step}, image {image_index}: {error}")),
                    };
                }
            };
            // For every fifth image, continue after recovery and crash again.
            if image_index % 5 == step as usize % 5 {
                let mut driver = recovered;
                let mut rng = Rng::derive(seed, u64::from(crash_count));
                for _ in 0..12 {
                    match rng.below(3) {
                        0 if driver.pending_ops.len() < MAX_PENDING_OPS => {
                            driver.submit(random_op(&mut rng, KEYS.into()));
                        }
                        _ => drop(driver.complete_read(&mut rng) || driver.complete_write()),
                    }
                }
                let pending = driver.pending_ops.values().copied().collect();
                let allowed = AllowedValues { acked: driver.acked.clone(), pending };
                let alternating = crash_image(&driver, |index| {
                    if index % 2 == 0 { WriteOutcome::Applied } else { WriteOutcome::Lost }
                });
                for files in [crash_image(&driver, |_| WriteOutcome::Lost), alternating] {
                    crash_count += 1;
                    if let Err(error) = recover_and_check(config, bugs, files, &allowed) {
                        let error =
                            format!("step {step}, image {image_index}, second crash: {error}");
                        return CrashReport { crash_count, error: Some(error) };
                    }
                }
            }
        }
    }
    CrashReport { crash_count, error: None }
}

#[test]
fn acked_writes_survive_any_crash() {
    for (name, config) in configs() {
        for seed in 0..2 {
            let CrashReport { crash_count: count, error } =
                run_crash_test(config, NO_BUGS, seed, 600);
            assert_eq!(error, None, "{name}, seed {seed}, after {count} crashes");
            assert!(count > 3_000, "{name}: {count} crashes");
        }
    }
}

#[test]
fn terminates_on_corrupt_disk() {
    for (name, config) in configs() {
        for seed in 0..40 {
            let mut rng = Rng::derive(seed, 4);
            let mut driver = Driver::open(config, NO_BUGS, Files::default());
            let mut stale_files = Files::default();
            for step in 0..900 {
                match rng.below(3) {
                    0 if driver.pending_ops.len() < MAX_PENDING_OPS => {
                        driver.submit(random_op(&mut rng, KEYS.into()));
                    }
                    _ => drop(driver.complete_read(&mut rng) || driver.complete_write()),
                }
                if step == 500 {
                    stale_files = driver.durable.clone();
                }
            }
            // Among each file's first 60 blocks, revert about a quarter to their state at step 500
            // and tear another quarter.
            let mut files = driver.durable.clone();
            for file in files.file_ids() {
                for block in 0..60 {
                    let addr = BlockAddr { file, block };
                    let old = stale_files.block(addr).cloned();
                    match (rng.below(4), old) {
                        (0, Some(old)) => files.apply(FileChange::Write(addr, old)),
                        (1, _) if files.block(addr).is_some() => {
                            files.apply(FileChange::Write(addr, Block::Torn));
                        }
                        _ => {}
                    }
                }
            }
            let mut driver = Driver::open(config, NO_BUGS, files);
            for _ in 0..300 {
                driver.execute(random_op(&mut rng, KEYS.into()), &mut rng);
                // Skip the driver's check that a key's sequence numbers increase; only termination
                // is required of a corrupt store.
                driver.acked.clear();
            }
            driver.run_until_idle(&mut rng);
            assert!(driver.pending_ops.is_empty(), "{name} {seed}");
        }
    }
}

#[test]
fn detects_planted_durability_bugs() {
    // LSM trees with levelled and with tiered compaction, and a B-tree.
    let [levelled, tiered, btree] = configs().map(|(_, config)| config);
    // Each `early_` bug acts before the data that it depends on is durable. `no_journal` overwrites
    // B-tree pages without a journal copy.
    let early_ack = StorageBugs { early_ack: true, ..NO_BUGS };
    let early_truncation = StorageBugs { early_wal_truncation: true, ..NO_BUGS };
    let early_manifest = StorageBugs { early_manifest: true, ..NO_BUGS };
    let no_journal = StorageBugs { no_journal: true, ..NO_BUGS };
    for (config, bugs) in [
        (levelled, early_ack),
        (btree, early_ack),
        (tiered, early_truncation),
        (btree, early_truncation),
        (levelled, early_manifest),
        (btree, no_journal),
    ] {
        let CrashReport { error, .. } = run_crash_test(config, bugs, 1, 1_200);
        assert!(error.is_some(), "{bugs:?} was not detected");
    }
}
