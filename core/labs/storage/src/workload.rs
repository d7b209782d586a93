//! The workload that concurrent workers run against a storage engine, configured by options such as
//! `10000 keys, value 100B, 8 workers, reads 50%, zipf 0.99`.

use alloc::string::String;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};
use shardlab_base::{Duration, Rng, Time};
use shardlab_runtime::client::OpKind;
use shardlab_runtime::client::workload::{ClientSlot, KeyDistribution, KeyGenerator};
use shardlab_storage::disk::{Key, StorageOp};

const MAX_WORKERS: u64 = 256;
const MAX_KEYS: u64 = 200_000;
const MAX_VALUE_BYTES: u64 = 64_000;
/// Preloading cannot be interrupted, so larger data sets are written by a simulated load phase.
const MAX_PRELOADED_KEYS: u32 = 20_000;
const MAX_PRELOADED_BYTES: u64 = 2_000_000;
/// Zipf exponents are in thousandths.
const MAX_ZIPF_EXPONENT: u64 = 5_000;
const YCSB_ZIPF_EXPONENT: u32 = 990;
/// Ensures that simulated time advances.
const MIN_THINK_TIME: Duration = Duration::micros(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    /// The YCSB workload, `b'a'` to `b'f'`. If set, a load phase first writes each key once.
    pub ycsb: Option<u8>,
    /// Whether each write is stored as a new version of its key.
    pub mvcc: bool,
    /// The interval during which an extra worker holds an MVCC snapshot open and scans it.
    pub snapshot_window: Option<(Time, Time)>,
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
        self.reads_ppm + self.scans_ppm + self.deletes_ppm < 1_000_000
    }

    /// Whether all keys exist before the run. A workload without puts would otherwise find none.
    pub(super) fn is_preloaded(&self) -> bool {
        let bytes = u64::from(self.key_count) * u64::from(self.value_bytes);
        let is_small = self.key_count <= MAX_PRELOADED_KEYS && bytes <= MAX_PRELOADED_BYTES;
        self.ycsb.is_none() && !self.has_puts() && is_small
    }

    fn has_load_phase(&self) -> bool {
        self.ycsb.is_some() || !(self.has_puts() || self.is_preloaded())
    }

    /// Returns false if the next option is not a workload option.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        if reader.peek_text().starts_with(|letter: char| letter.is_ascii_digit()) {
            let is_worker_count =
                reader.peek_second().is_some_and(|it| matches!(it.raw, "worker" | "workers"));
            if is_worker_count {
                self.workers = reader.count(
                    "a number of workers",
                    /* min */ 1,
                    /* max */ MAX_WORKERS,
                )? as u32;
                reader.next_token();
                return Ok(true);
            }
            self.key_count =
                reader.count("a number of keys", /* min */ 1, /* max */ MAX_KEYS)? as u32;
            if !reader.accept("keys") {
                return reader.expected_next("`keys` or `workers`");
            }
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
                let fraction_ppm = reader.fraction("a percentage of operations")?;
                match keyword {
                    "reads" => self.reads_ppm = fraction_ppm,
                    "scans" => self.scans_ppm = fraction_ppm,
                    _ => self.deletes_ppm = fraction_ppm,
                }
                if self.reads_ppm + self.scans_ppm + self.deletes_ppm > 1_000_000 {
                    let message = "`reads`, `scans` and `deletes` add up to more than 100%";
                    return reader.fail(String::from(message));
                }
                if keyword == "scans" && reader.accept("of") {
                    self.scan_length =
                        reader.count("a scan length", /* min */ 1, /* max */ 1_000)? as u32;
                }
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

    fn parse_snapshot(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let text = reader.word("a time interval such as `1s..3s`")?;
        // Millionths of a second are microseconds, the unit of `Time`.
        let time = |bound: Quantity| {
            u64::try_from(bound.millionths).ok().filter(|_| bound.unit == Unit::Time).map(Time)
        };
        let interval = parse_range(text).and_then(|(from, until)| time(from).zip(time(until)));
        (self.mvcc, self.snapshot_window) = (true, interval.filter(|(from, until)| from < until));
        match self.snapshot_window {
            Some(_) => Ok(()),
            None => reader.expected("a time interval such as `1s..3s`"),
        }
    }

    fn parse_ycsb(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let keyword = reader.word("a YCSB workload from `a` to `f`")?;
        (self.reads_ppm, self.scans_ppm) = match keyword {
            "a" | "f" => (500_000, 0),
            "b" | "d" => (950_000, 0),
            "c" => (1_000_000, 0),
            "e" => (0, 950_000),
            _ => return reader.fail_not_one_of(keyword, &["a", "b", "c", "d", "e", "f"]),
        };
        self.distribution = if keyword == "d" {
            KeyDistribution::Latest(YCSB_ZIPF_EXPONENT)
        } else {
            KeyDistribution::Zipf(YCSB_ZIPF_EXPONENT)
        };
        (self.deletes_ppm, self.scan_length, self.ycsb) = (0, 100, keyword.bytes().next());
        Ok(())
    }

    /// Returns the next operation and, for a read-modify-write, the write to follow. `inserted`
    /// counts keys appended beyond the initial key space.
    pub fn next_op(
        &self,
        keys: &KeyGenerator,
        op_index: u64,
        inserted: &mut u32,
        rng: &mut Rng,
    ) -> (StorageOp, Option<StorageOp>) {
        if self.has_load_phase() && op_index < u64::from(self.key_count) {
            return (StorageOp::Put { key: op_index as Key, value_len: self.value_bytes }, None);
        }
        // In YCSB, the writes of D and E insert new keys, E's scans have a uniformly random length,
        // and F's writes are read-modify-writes.
        match (self.ycsb, self.random_op(keys, op_index, *inserted, rng)) {
            (Some(b'd' | b'e'), StorageOp::Put { value_len: len, .. }) => {
                *inserted += 1;
                (
                    StorageOp::Put { key: (self.key_count + *inserted - 1).into(), value_len: len },
                    None,
                )
            }
            (Some(b'e'), StorageOp::Scan { start: key, limit: max_length }) => (
                StorageOp::Scan { start: key, limit: 1 + rng.below(max_length.into()) as u32 },
                None,
            ),
            (Some(b'f'), write @ StorageOp::Put { key, .. }) => (StorageOp::Get(key), Some(write)),
            (_, op) => (op, None),
        }
    }

    fn random_op(
        &self,
        keys: &KeyGenerator,
        op_index: u64,
        inserted: u32,
        rng: &mut Rng,
    ) -> StorageOp {
        let mut roll = rng.below(1_000_000) as u32;
        // Each call tests the next slice of the range. After a hit, `roll` wraps to a huge value,
        // so later calls miss.
        let mut falls_in = |fraction_ppm: u32| {
            let hit = roll < fraction_ppm;
            roll = roll.wrapping_sub(fraction_ppm);
            hit
        };
        let (is_read, is_scan, is_delete) =
            (falls_in(self.reads_ppm), falls_in(self.scans_ppm), falls_in(self.deletes_ppm));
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
        match (is_read, is_scan, is_delete) {
            (true, ..) => StorageOp::Get(key),
            (_, true, _) => StorageOp::Scan { start: key, limit: self.scan_length },
            (_, _, true) => StorageOp::Delete(key),
            _ => StorageOp::Put { key, value_len: self.value_bytes },
        }
    }
}
