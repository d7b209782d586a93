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

use shardlab::base::Rng;
use shardlab_bench_report::{Measurement, median, report_skipped};

use crate::measure::{cpu_seconds, linked_crate};
use engines::ENGINES;

const OPERATIONS: u32 = 100_000;
const ROUNDS: usize = 5;
/// A key and a value.
const ROW_BYTES: f64 = (files::KEY_BYTES + files::VALUE_BYTES) as f64;

/// Microseconds per write and read, and write, read and space amplification.
struct EngineStats {
    write_micros: f64,
    read_micros: f64,
    write_amplification: f64,
    read_amplification: f64,
    space_amplification: f64,
}

/// Selects one of the statistics.
type Statistic = fn(&EngineStats) -> f64;

/// All rounds of one engine.
struct EngineRounds {
    name: &'static str,
    rounds: Vec<EngineStats>,
}

impl EngineRounds {
    fn median(&self, statistic: Statistic) -> f64 {
        median(self.rounds.iter().map(statistic))
    }

    fn compare(&self, label: &str, statistic: Statistic, unit: &str, peer: &Self) -> Measurement {
        Measurement::new(format!("{}: {label}", self.name), self.median(statistic), unit)
            .against(&linked_crate(peer.name), peer.median(statistic))
    }
}

pub(crate) fn run() {
    let dir = dir();
    for (syncs, mode) in [(false, "buffered"), (true, "synced")] {
        let mut engines = ENGINES.map(|(name, _)| EngineRounds { name, rounds: Vec::new() });
        for _ in 0..ROUNDS {
            for (engine, (_, open)) in engines.iter_mut().zip(ENGINES) {
                engine.rounds.push(measure(&dir, |dir| open(dir, syncs)));
            }
        }
        let [lsm, btree, fjall, redb] = &engines;
        report_times(mode, lsm, [fjall, redb]);
        report_times(mode, btree, [fjall, redb]);
        // Without syncs, redb writes nothing to its file, so there would be no I/O to compare.
        if syncs && cfg!(target_os = "linux") {
            report_amplification(lsm, fjall);
            report_amplification(btree, redb);
        } else if syncs {
            report_skipped("Amplification is measured only on Linux.");
        }
    }
    let _ = std::fs::remove_dir_all(dir);
}

/// Compares each operation with the peer that is faster at it.
fn report_times(mode: &str, ours: &EngineRounds, [one, other]: [&EngineRounds; 2]) {
    let operations: [(&str, Statistic); 2] =
        [("write", |stats| stats.write_micros), ("read", |stats| stats.read_micros)];
    for (operation, micros) in operations {
        let faster = if one.median(micros) < other.median(micros) { one } else { other };
        let label = format!("{operation}, {mode}");
        ours.compare(&label, micros, "µs", faster).ratio_at_most(2.0).report();
    }
}

/// Compares with the peer that has the same data structure.
fn report_amplification(ours: &EngineRounds, peer: &EngineRounds) {
    ours.compare("write amplification", |stats| stats.write_amplification, "", peer).report();
    ours.compare("read amplification", |stats| stats.read_amplification, "", peer).report();
    ours.compare("space amplification", |stats| stats.space_amplification, "", peer).report();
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
