//! The application of the rehearsal: threads that write without a break, and time each write.
//!
//! A writer is never told of a handover. It stays with its side until that side refuses a write as
//! read-only, and then tries the other. This is the worst case of a client that was not redirected.
//! If the old side were not fenced, the writer would stay there, and its writes would show as lost.
//!
//! The *wait* of a write lasts from its first attempt until a side has answered it with anything
//! but the read-only error. The longest wait during a step therefore measures the pause that the
//! step has caused. Any other error ends the wait too, and is normally just counted as a refusal.

use super::ledger::{Entry, Image, Ledger};
use super::statements::TableWrites;
use super::{Side, Sides, WriteCounts};
use crate::Result;
use postgres::error::SqlState;
use postgres::{Client, Row};
use shardlab_base::Rng;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const THINK_TIME: Duration = Duration::from_millis(20);
const RETRY_BACKOFF: Duration = Duration::from_millis(5);
/// The number of random choices after which a writer rests, if none of them allows a write.
const MAX_CHOICES: usize = 100;
/// Writes go to at most this many of a writer's rows in each table, so that rows are written
/// repeatedly.
const HOT_ROWS: usize = 50;

/// The time that one write took, and the side that acknowledged it, if any.
struct Wait {
    started: Instant,
    ended: Instant,
    side: Option<Side>,
}

/// The observations of the writers.
#[derive(Default)]
pub(super) struct WriteLog {
    pub on_source: WriteCounts,
    pub on_target: WriteCounts,
    /// Writes that found their row in another state than the last acknowledged write left it in.
    pub lost_writes: u64,
    /// Values that a sequence returned twice.
    pub repeated_ids: u64,
    waits: Vec<Wait>,
}

impl WriteLog {
    /// The longest wait that overlaps a period.
    pub(super) fn longest_wait(&self, from: Instant, until: Instant) -> Duration {
        let overlapping =
            self.waits.iter().filter(|wait| wait.started < until && wait.ended > from);
        overlapping.map(|wait| wait.ended - wait.started).max().unwrap_or_default()
    }

    /// The side that acknowledged the last write, or `default` if none did.
    pub(super) fn last_side(&self, default: Side) -> Side {
        let acknowledged = self.waits.iter().filter(|wait| wait.side.is_some());
        acknowledged.max_by_key(|wait| wait.ended).and_then(|wait| wait.side).unwrap_or(default)
    }

    fn merge(&mut self, other: Self) {
        self.on_source.add(other.on_source);
        self.on_target.add(other.on_target);
        self.lost_writes += other.lost_writes;
        self.repeated_ids += other.repeated_ids;
        self.waits.extend(other.waits);
    }

    fn counts(&mut self, side: Side) -> &mut WriteCounts {
        if side == Side::Source { &mut self.on_source } else { &mut self.on_target }
    }
}

/// Runs `work` while the writers write, beginning on `side`.
pub(super) fn write_during<T>(
    ledger: &mut Ledger,
    sides: &Sides,
    side: Side,
    work: impl FnOnce() -> T,
) -> Result<(T, WriteLog)> {
    let should_stop = &AtomicBool::new(false);
    let mut writers = Vec::new();
    for (entries, seed) in ledger.shares.iter_mut().zip(1..) {
        let (source, target) = (sides.connect(Side::Source)?, sides.connect(Side::Target)?);
        let (tables, rng, log) = (&ledger.tables[..], Rng::derive(seed, 0), WriteLog::default());
        writers.push(Writer { tables, entries, source, target, side, rng, log });
    }
    thread::scope(|scope| {
        let threads: Vec<_> = writers
            .into_iter()
            .map(|writer| scope.spawn(move || writer.run(should_stop)))
            .collect();
        let outcome = work();
        should_stop.store(true, Ordering::Relaxed);
        let mut log = WriteLog::default();
        for thread in threads {
            log.merge(thread.join().map_err(|_| "a writer panicked")??);
        }
        Ok((outcome, log))
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Insert,
    Update,
    /// An update of a shard key or a foreign key.
    KeyUpdate,
    Delete,
}

/// A statement that changes the row `entry` of `table`.
struct Write {
    table: usize,
    entry: usize,
    operation: Operation,
    sql: String,
}

/// One simulated client, with a connection to each side.
struct Writer<'a> {
    tables: &'a [TableWrites],
    /// This writer's rows, by table.
    entries: &'a mut [Vec<Entry>],
    source: Client,
    target: Client,
    side: Side,
    rng: Rng,
    log: WriteLog,
}

impl Writer<'_> {
    fn run(mut self, should_stop: &AtomicBool) -> Result<WriteLog> {
        while !should_stop.load(Ordering::Relaxed) {
            let started = Instant::now();
            let side = self.write_somewhere(should_stop)?;
            self.log.waits.push(Wait { started, ended: Instant::now(), side });
            thread::sleep(THINK_TIME);
        }
        Ok(self.log)
    }

    /// Tries the sides in turn until one is writable. Returns that side if it acknowledged a write.
    fn write_somewhere(&mut self, should_stop: &AtomicBool) -> Result<Option<Side>> {
        while !should_stop.load(Ordering::Relaxed) {
            let Some(write) = (0..MAX_CHOICES).find_map(|_| self.choose()) else { break };
            let client =
                if self.side == Side::Source { &mut self.source } else { &mut self.target };
            let error = match client.query_typed(&write.sql, &[]) {
                Ok(rows) => return self.acknowledge(&write, &rows),
                Err(error) => error,
            };
            match error.code() {
                None => return Err(error.into()),
                Some(&SqlState::READ_ONLY_SQL_TRANSACTION) => {
                    self.side = if self.side == Side::Source { Side::Target } else { Side::Source };
                    thread::sleep(RETRY_BACKOFF);
                    continue;
                }
                // The ledger has this row as deleted, so a conflict means that the delete was lost
                // or that the sequence has repeated an ID.
                Some(&SqlState::UNIQUE_VIOLATION) if write.operation == Operation::Insert => {
                    self.log.lost_writes += 1;
                }
                Some(_) => self.log.counts(self.side).refused += 1,
            }
            break;
        }
        Ok(None)
    }

    /// Enters a committed write in the ledger. `rows` are those that it returned.
    fn acknowledge(&mut self, write: &Write, rows: &[Row]) -> Result<Option<Side>> {
        // The statement names every value of one row. If it matched no row or several, the database
        // differs from the ledger.
        let [row] = rows else {
            self.log.lost_writes += 1;
            return Ok(None);
        };
        let (table, entry) =
            (&self.tables[write.table], &mut self.entries[write.table][write.entry]);
        entry.image = table.image(row)?;
        entry.is_deleted = write.operation == Operation::Delete;
        if let (Operation::Insert, Some(serial)) = (write.operation, table.serial) {
            let mut drawn = table.drawn_ids.lock().unwrap_or_else(PoisonError::into_inner);
            self.log.repeated_ids += u64::from(!drawn.insert(entry.image[serial].clone()));
        }
        let counts = self.log.counts(self.side);
        match write.operation {
            Operation::Insert => counts.inserts += 1,
            Operation::Update => counts.updates += 1,
            Operation::KeyUpdate => counts.key_updates += 1,
            Operation::Delete => counts.deletes += 1,
        }
        Ok(Some(self.side))
    }

    /// A random write; `None` if the chosen row does not allow the chosen operation.
    fn choose(&mut self) -> Option<Write> {
        let table = pick(&mut self.rng, self.tables.len())?;
        let (writes, entries) = (&self.tables[table], &self.entries[table]);
        let stride = entries.len().div_ceil(HOT_ROWS).max(1);
        let entry = stride * pick(&mut self.rng, entries.len().div_ceil(stride))?;
        let Entry { image, is_deleted, is_referenced } = &entries[entry];
        let write = |operation, sql| Some(Write { table, entry, operation, sql });
        if *is_deleted {
            return write(Operation::Insert, writes.insert(image, self.side));
        }
        // Without a primary key, a statement would change all equal rows at once.
        let is_twin = |other: &&Entry| !other.is_deleted && other.image == *image;
        if writes.primary_key.is_empty() && entries.iter().filter(is_twin).count() > 1 {
            return None;
        }
        let (operation, groups) = match pick(&mut self.rng, 3)? {
            0 if !is_referenced => return write(Operation::Delete, writes.delete(image)),
            1 if self.side == Side::Source => (Operation::KeyUpdate, &writes.key_updates),
            _ => (Operation::Update, &writes.plain_updates),
        };
        let donor = &writes.donors[pick(&mut self.rng, writes.donors.len())?];
        let mut new: Image = image.clone();
        for column in &groups[pick(&mut self.rng, groups.len())?] {
            new[*column].clone_from(&donor[*column]);
        }
        if new == *image { None } else { write(operation, writes.update(image, &new)) }
    }
}

/// A random position in a list of `length` items.
fn pick(rng: &mut Rng, length: usize) -> Option<usize> {
    (length > 0).then(|| rng.below(length as u64) as usize)
}
