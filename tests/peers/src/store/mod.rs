//! Compares our LSM tree and B-tree with the faster of redb and fjall.
//!
//! All engines use real files, 16-byte keys, 100-byte values, 4 kB blocks, an 8 MB cache and no
//! compression. Both LSM trees have 2 MB memtables. Each operation is its own transaction. Reports
//! the median process CPU time, which includes background threads. I/O volume is measured at the
//! system-call level.

mod engines;
mod files;

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::time::{ClockId, clock_gettime};
use shardlab::base::Rng;

use crate::measure::report_target;
use engines::ENGINES;

const OPERATIONS: u32 = 100_000;
const ROUNDS: usize = 5;
/// A key and a value.
const ROW_BYTES: f64 = (files::KEY_BYTES + files::VALUE_BYTES) as f64;

/// Microseconds per write and read, and write, read and space amplification.
#[derive(Clone, Copy, Default)]
struct EngineStats {
    write_micros: f64,
    read_micros: f64,
    write_amplification: f64,
    read_amplification: f64,
    space_amplification: f64,
}

pub(crate) fn compare_storage_engines() -> bool {
    let dir = dir();
    println!(
        "store: {OPERATIONS} random writes and as many random reads; files of all engines in {}",
        dir.display()
    );
    let mut passed = true;
    for (syncs, name) in [(false, "buffered by the OS"), (true, "synced")] {
        println!("each write {name}{}", if syncs { "" } else { " (redb: kept in memory)" });
        let mut all = [[EngineStats::default(); ENGINES.len()]; ROUNDS];
        for round in &mut all {
            for (stats, (_, open)) in round.iter_mut().zip(ENGINES) {
                *stats = measure(&dir, |dir| open(dir, syncs));
            }
        }
        let median = |engine: usize, field: fn(&EngineStats) -> f64| {
            let mut all = all.map(|round| field(&round[engine]));
            all.sort_by(f64::total_cmp);
            all[ROUNDS / 2]
        };
        println!(
            "{:>12} {:>10} {:>10} {:>9} {:>9} {:>9}",
            "", "write", "read", "write amp", "read amp", "space amp"
        );
        for (engine, (name, _)) in ENGINES.iter().enumerate() {
            println!(
                "{name:>12} {:>7.2} µs {:>7.2} µs {:>8.1}x {:>8.1}x {:>8.1}x",
                median(engine, |stats| stats.write_micros),
                median(engine, |stats| stats.read_micros),
                median(engine, |stats| stats.write_amplification),
                median(engine, |stats| stats.read_amplification),
                median(engine, |stats| stats.space_amplification),
            );
        }
        // Indexes into `ENGINES`.
        let (our_lsm, our_btree, fjall, redb) = (0, 1, 2, 3);
        for our_engine in [our_lsm, our_btree] {
            for (name, field) in [
                ("writes", (|stats| stats.write_micros) as fn(&EngineStats) -> f64),
                ("reads", |stats| stats.read_micros),
            ] {
                let ratio =
                    median(our_engine, field) / median(fjall, field).min(median(redb, field));
                let label = format!("{} {name} vs the faster peer", ENGINES[our_engine].0);
                passed &= report_target(&label, &format!("{ratio:.2}"), "at most 2", ratio <= 2.0);
            }
        }
    }
    let _ = std::fs::remove_dir_all(dir);
    passed
}

/// Prefers tmpfs, to exclude disk noise.
fn dir() -> PathBuf {
    let memory = Path::new("/dev/shm");
    let parent = if memory.is_dir() { memory.into() } else { std::env::temp_dir() };
    parent.join(format!("shardlab-store-{}", std::process::id()))
}

fn measure(dir: &Path, open: impl FnOnce(&Path) -> Box<dyn engines::Store>) -> EngineStats {
    let _ = std::fs::remove_dir_all(dir);
    std::fs::create_dir_all(dir).expect("failed to create the directory");
    let mut store = open(dir);
    let mut latest_seq_by_key = vec![None; OPERATIONS as usize];
    let mut rng = Rng::derive(/* seed */ 17, /* stream */ 1);
    let (written_before, started) = (io_bytes().written, cpu_seconds());
    // Each write's value encodes its sequence number, which lets the reads verify their results.
    for seq in 1..=OPERATIONS {
        let key = rng.below(u64::from(OPERATIONS)) as u32;
        store.put(key, seq);
        latest_seq_by_key[key as usize] = Some(seq);
    }
    store.quiesce();
    let (IoBytes { read: read_before, written: written_after }, write_seconds) =
        (io_bytes(), cpu_seconds() - started);
    let live_bytes = latest_seq_by_key.iter().flatten().count() as f64 * ROW_BYTES;
    let space_amplification = size(dir) as f64 / live_bytes;
    let started = cpu_seconds();
    for _ in 0..OPERATIONS {
        let key = rng.below(u64::from(OPERATIONS)) as u32;
        assert_eq!(store.get(key), latest_seq_by_key[key as usize], "a read of key {key}");
    }
    let read_seconds = cpu_seconds() - started;
    let (read_after, to_micros_per_op) = (io_bytes().read, 1e6 / f64::from(OPERATIONS));
    let logical_bytes = f64::from(OPERATIONS) * ROW_BYTES;
    EngineStats {
        write_micros: write_seconds * to_micros_per_op,
        read_micros: read_seconds * to_micros_per_op,
        write_amplification: (written_after - written_before) as f64 / logical_bytes,
        read_amplification: (read_after - read_before) as f64 / logical_bytes,
        space_amplification,
    }
}

/// CPU seconds of all threads.
fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

/// The bytes that this process has read and written.
struct IoBytes {
    read: u64,
    written: u64,
}

/// The counts are zero except on Linux.
fn io_bytes() -> IoBytes {
    let text = std::fs::read_to_string("/proc/self/io").unwrap_or_default();
    let line =
        |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
    IoBytes { read: line("rchar:").unwrap_or(0), written: line("wchar:").unwrap_or(0) }
}

/// Disk usage of `dir` in bytes.
fn size(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => size(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512, // `st_blocks` counts 512-byte units.
        Err(_) => 0,
    };
    entries.map(size).sum()
}
