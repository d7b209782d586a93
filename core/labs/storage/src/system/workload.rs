//! The workload that workers run against a storage engine: its options, and the choice of each
//! operation.
//!
//! Options such as `10000 keys, value 100B, 8 workers, reads 50%, zipf 0.99` give a mix of
//! operations and a distribution of keys, and each operation is drawn from both at random. In this
//! example, half of the operations are point reads and the rest are puts, mostly of a few hot keys.
//! `ycsb a` to `ycsb f` select the mixes of the Yahoo! Cloud Serving Benchmark (Cooper et al.,
//! 2010).
//!
//! The crate's root defines *worker*, *think time*, *preload* and *load phase*.

use alloc::string::String;
use shardlab_base::hash::tagged;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};
use shardlab_base::{Duration, Rng, Time};
use shardlab_runtime::client::OpKind;
use shardlab_runtime::client::workload::{ClientSlot, KeyDistribution, KeyGenerator};
use shardlab_storage::disk::{Key, StorageOp};

const MAX_WORKERS: u64 = 256;
const MAX_KEYS: u64 = 200_000;
const MAX_VALUE_BYTES: u64 = 64_000;
const MAX_SCAN_LENGTH: u64 = 1_000;
/// All operations, in the parts per million in which the mix is given.
const ALL_OPS_PPM: u32 = 1_000_000;
/// Preloading cannot be interrupted, so larger data sets are written by a simulated load phase.
const MAX_PRELOADED_KEYS: u32 = 20_000;
const MAX_PRELOADED_BYTES: u64 = 2_000_000;
/// Zipf exponents are in thousandths.
const MAX_ZIPF_EXPONENT: u64 = 5_000;
const YCSB_ZIPF_EXPONENT: u32 = 990;
const YCSB_MAX_SCAN_LENGTH: u32 = 100;
/// Ensures that simulated time advances.
const MIN_THINK_TIME: Duration = Duration::micros(10);

/// One of YCSB's core workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ycsb {
    /// 50 % reads and 50 % updates.
    A,
    /// 95 % reads and 5 % updates.
    B,
    /// Only reads.
    C,
    /// 95 % reads, which favor the newest keys, and 5 % inserts.
    D,
    /// 95 % scans of a uniformly random length and 5 % inserts.
    E,
    /// 50 % reads and 50 % read-modify-writes.
    F,
}

tagged!(Ycsb { 0 A, 1 B, 2 C, 3 D, 4 E, 5 F });

/// The interval during which the snapshot reader holds an MVCC snapshot open and scans it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotWindow {
    pub from: Time,
    pub until: Time,
}

/// A worker's next operation.
#[derive(Clone, Copy, Debug)]
pub struct PlannedOp {
    pub op: StorageOp,
    /// The write of a read-modify-write, which the same worker issues after `op`.
    pub follow_up: Option<StorageOp>,
}

impl PlannedOp {
    pub(crate) fn single(op: StorageOp) -> Self {
        Self { op, follow_up: None }
    }
}

/// The workload options of an `engine` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EngineWorkload {
    pub workers: u32,
    pub key_count: u32,
    pub value_bytes: u32,
    /// The operation mix, in parts per million. The remaining operations are puts.
    pub reads_ppm: u32,
    pub scans_ppm: u32,
    pub deletes_ppm: u32,
    pub scan_length: u32,
    pub distribution: KeyDistribution,
    pub think_time: Duration,
    /// If set, a load phase first writes each key once.
    pub ycsb: Option<Ycsb>,
    /// Whether each write is stored as a new version of its key.
    pub mvcc: bool,
    pub snapshot_window: Option<SnapshotWindow>,
}

impl Default for EngineWorkload {
    fn default() -> Self {
        Self {
            workers: 8,
            key_count: 10_000,
            value_bytes: 100,
            reads_ppm: 0,
            scans_ppm: 0,
            deletes_ppm: 0,
            scan_length: 20,
            distribution: KeyDistribution::Uniform,
            think_time: Duration::micros(100),
            ycsb: None,
            mvcc: false,
            snapshot_window: None,
        }
    }
}

impl EngineWorkload {
    fn has_puts(&self) -> bool {
        self.reads_ppm + self.scans_ppm + self.deletes_ppm < ALL_OPS_PPM
    }

    /// Whether all keys exist before the run. A workload without puts would otherwise find none.
    pub(crate) fn is_preloaded(&self) -> bool {
        let bytes = u64::from(self.key_count) * u64::from(self.value_bytes);
        let is_small = self.key_count <= MAX_PRELOADED_KEYS && bytes <= MAX_PRELOADED_BYTES;
        self.ycsb.is_none() && !self.has_puts() && is_small
    }

    /// Whether the first operations write each key once. YCSB requires that, and so does a workload
    /// without puts that is too large to preload.
    pub(crate) fn has_load_phase(&self) -> bool {
        self.ycsb.is_some() || (!self.has_puts() && !self.is_preloaded())
    }

    /// Returns false if the next option is not a workload option.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        if reader.peek_text().starts_with(|letter: char| letter.is_ascii_digit()) {
            self.parse_count(reader)?;
            return Ok(true);
        }
        let keyword = reader.peek_text();
        match keyword {
            "value" => {
                reader.next_token();
                self.value_bytes = reader.bytes("a value size", MAX_VALUE_BYTES)? as u32;
            }
            "reads" | "scans" | "deletes" => {
                reader.next_token();
                self.parse_share(keyword, reader)?;
            }
            "zipf" => {
                reader.next_token();
                // Convert the parser's millionths to thousandths.
                let exponent = reader
                    .quantity_millionths("a Zipf exponent such as `0.99`", Unit::Unitless)?
                    / 1_000;
                if exponent > MAX_ZIPF_EXPONENT {
                    return reader.expected("a Zipf exponent of at most 5");
                }
                self.distribution = KeyDistribution::Zipf(exponent as u32);
            }
            "ycsb" => {
                reader.next_token();
                self.parse_ycsb(reader)?;
            }
            "mvcc" => {
                reader.next_token();
                self.mvcc = true;
            }
            "snapshot" => {
                reader.next_token();
                self.parse_snapshot(reader)?;
            }
            "sequential" => {
                reader.next_token();
                self.distribution = KeyDistribution::Sequential;
            }
            "think" => {
                reader.next_token();
                self.think_time = reader.duration("a think time")?;
                if self.think_time < MIN_THINK_TIME {
                    return reader.expected("a think time of at least `10us`");
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Parses `8 workers` or `10000 keys`.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let is_worker_count =
            reader.peek_second().is_some_and(|noun| matches!(noun.raw, "worker" | "workers"));
        if is_worker_count {
            self.workers = reader.count("a number of workers", /* min */ 1, MAX_WORKERS)? as u32;
            reader.next_token();
        } else {
            self.key_count = reader.count("a number of keys", /* min */ 1, MAX_KEYS)? as u32;
            if !reader.accept("keys") {
                return reader.expected_next("`keys` or `workers`");
            }
        }
        Ok(())
    }

    /// Parses the percentage after `keyword`, which is `reads`, `scans` or `deletes`.
    fn parse_share(&mut self, keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let fraction_ppm = reader.fraction("a percentage of operations")?;
        match keyword {
            "reads" => self.reads_ppm = fraction_ppm,
            "scans" => self.scans_ppm = fraction_ppm,
            "deletes" => self.deletes_ppm = fraction_ppm,
            _ => unreachable!("`{keyword}` is not a kind of operation"),
        }
        if self.reads_ppm + self.scans_ppm + self.deletes_ppm > ALL_OPS_PPM {
            let message = "`reads`, `scans` and `deletes` add up to more than 100%";
            return reader.fail(String::from(message));
        }
        if keyword == "scans" && reader.accept("of") {
            self.scan_length = reader.count("a scan length", /* min */ 1, MAX_SCAN_LENGTH)? as u32;
        }
        Ok(())
    }

    /// Parses the interval after `snapshot`, which implies `mvcc`.
    fn parse_snapshot(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let text = reader.word("a time interval such as `1s..3s`")?;
        // Millionths of a second are microseconds, the unit of `Time`.
        let time = |bound: Quantity| {
            if bound.unit != Unit::Time {
                return None;
            }
            u64::try_from(bound.millionths).ok().map(Time)
        };
        let interval = parse_range(text).and_then(|range| time(range.low).zip(time(range.high)));
        let Some((from, until)) = interval.filter(|(from, until)| from < until) else {
            return reader.expected("a time interval such as `1s..3s`");
        };
        self.mvcc = true;
        self.snapshot_window = Some(SnapshotWindow { from, until });
        Ok(())
    }

    fn parse_ycsb(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let keyword = reader.word("a YCSB workload from `a` to `f`")?;
        let ycsb = match keyword {
            "a" => Ycsb::A,
            "b" => Ycsb::B,
            "c" => Ycsb::C,
            "d" => Ycsb::D,
            "e" => Ycsb::E,
            "f" => Ycsb::F,
            _ => return reader.fail_not_one_of(keyword, &["a", "b", "c", "d", "e", "f"]),
        };
        self.ycsb = Some(ycsb);
        self.reads_ppm = match ycsb {
            Ycsb::A | Ycsb::F => 500_000,
            Ycsb::B | Ycsb::D => 950_000,
            Ycsb::C => ALL_OPS_PPM,
            Ycsb::E => 0,
        };
        self.scans_ppm = if ycsb == Ycsb::E { 950_000 } else { 0 };
        self.deletes_ppm = 0;
        self.scan_length = YCSB_MAX_SCAN_LENGTH;
        self.distribution = match ycsb {
            Ycsb::D => KeyDistribution::Latest(YCSB_ZIPF_EXPONENT),
            _ => KeyDistribution::Zipf(YCSB_ZIPF_EXPONENT),
        };
        Ok(())
    }

    /// The write of the load phase that follows `op_index` earlier ones, until that phase ends.
    pub(crate) fn load_op(&self, op_index: u64) -> Option<StorageOp> {
        let is_loading = self.has_load_phase() && op_index < u64::from(self.key_count);
        is_loading.then_some(StorageOp::Put { key: op_index as Key, value_len: self.value_bytes })
    }

    /// Chooses the operation that follows `op_index` earlier ones. `inserted` counts the keys
    /// appended beyond the initial key space.
    pub fn next_op(
        &self,
        keys: &KeyGenerator,
        op_index: u64,
        inserted: &mut u32,
        rng: &mut Rng,
    ) -> PlannedOp {
        // Some YCSB workloads turn a plain put or scan into an operation of their own.
        match (self.ycsb, self.random_op(keys, op_index, *inserted, rng)) {
            (Some(Ycsb::D | Ycsb::E), StorageOp::Put { value_len, .. }) => {
                let new_key = self.key_count + *inserted;
                *inserted += 1;
                PlannedOp::single(StorageOp::Put { key: new_key.into(), value_len })
            }
            (Some(Ycsb::E), StorageOp::Scan { start, limit: max_length }) => {
                let limit = 1 + rng.below(max_length.into()) as u32;
                PlannedOp::single(StorageOp::Scan { start, limit })
            }
            (Some(Ycsb::F), write @ StorageOp::Put { key, .. }) => {
                PlannedOp { op: StorageOp::Get(key), follow_up: Some(write) }
            }
            (_, op) => PlannedOp::single(op),
        }
    }

    /// Draws a kind of operation from the mix, and a key from the distribution.
    fn random_op(
        &self,
        keys: &KeyGenerator,
        op_index: u64,
        inserted: u32,
        rng: &mut Rng,
    ) -> StorageOp {
        let roll = rng.below(ALL_OPS_PPM.into()) as u32;
        let key_index = match self.distribution {
            KeyDistribution::Sequential => op_index % u64::from(self.key_count.max(1)),
            _ => {
                // The generator gives each client its own series of inserted keys. The workers
                // share one series, so they act as a single client. Sampling for a `Get` yields an
                // existing key; `next_op` chooses the keys of inserts.
                keys.sample(OpKind::Get, rng, inserted.into(), ClientSlot::SOLE)
            }
        };
        let key = key_index as Key;
        // Reads, scans, deletes and puts take consecutive slices of the range of `roll`.
        if roll < self.reads_ppm {
            StorageOp::Get(key)
        } else if roll < self.reads_ppm + self.scans_ppm {
            StorageOp::Scan { start: key, limit: self.scan_length }
        } else if roll < self.reads_ppm + self.scans_ppm + self.deletes_ppm {
            StorageOp::Delete(key)
        } else {
            StorageOp::Put { key, value_len: self.value_bytes }
        }
    }
}

/// A command such as `change-workload reads 90%, zipf 1.2`. The shares that it names make up the
/// whole new mix, so that they cannot exceed 100 % together with earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkloadChange {
    /// The new values of the named settings. The scan length is zero unless it is named.
    values: EngineWorkload,
    names_mix: bool,
    names_distribution: bool,
}

impl WorkloadChange {
    /// Parses the text after `change-workload`.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let values = EngineWorkload { scan_length: 0, ..EngineWorkload::default() };
        let mut change = Self { values, names_mix: false, names_distribution: false };
        loop {
            match reader.peek_text() {
                "reads" | "scans" | "deletes" => change.names_mix = true,
                "zipf" | "sequential" => change.names_distribution = true,
                "ycsb" => {
                    change.names_mix = true;
                    change.names_distribution = true;
                }
                _ => return reader.expected_next("a setting such as `reads 50%` or `zipf 1.2`"),
            }
            change.values.parse_option(reader)?;
            if !reader.accept(",") {
                return Ok(change);
            }
        }
    }

    /// Overwrites the settings of `workload` that this change names.
    pub fn apply(&self, workload: &mut EngineWorkload) {
        let new = &self.values;
        if self.names_mix {
            workload.reads_ppm = new.reads_ppm;
            workload.scans_ppm = new.scans_ppm;
            workload.deletes_ppm = new.deletes_ppm;
            workload.ycsb = new.ycsb;
        }
        if new.scan_length > 0 {
            workload.scan_length = new.scan_length;
        }
        if self.names_distribution {
            workload.distribution = new.distribution;
        }
    }
}
