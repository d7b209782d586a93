//! Multi-version storage on top of a disk engine.
//!
//! An engine keeps only the latest value of a key, so a long scan would see some writes and miss
//! others. This layer instead stores each write as a separate entry, keyed by the user's key and a
//! timestamp (`key`). A read at a timestamp returns the newest version at or below it (`read`). For
//! example, if a key is written at 5 and 9, a snapshot opened at 7 keeps reading the first value.
//! Versions that no snapshot can read are deleted in the background (`gc`).
//!
//! A read at 7 would not be repeatable if a write at 6 could still arrive afterwards. Writes are
//! therefore acknowledged in timestamp order, and a read above the last acknowledged timestamp is
//! refused. Snapshots hold back garbage collection (GC), never block writers and do not survive a
//! crash.
//!
//! Like the engine, this layer does no I/O: calls return the reads and writes to perform, and the
//! caller reports their completion. A version is represented by an `Entry` whose `seq` is its
//! timestamp. The `disk` module defines the other terms.
//!
//! **Invariant:** reads at a timestamp are repeatable while a snapshot at or below it is open.

mod gc;
mod key;
mod read;
#[cfg(test)]
mod tests;

pub use key::Timestamp;

use super::disk::{
    Block, Completion, DiskEngine, EngineOutput, Entry, IoCost, Key, StorageBugs, StorageOp,
    StorageResponse,
};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use read::{ReadKind, SnapshotRead};

/// The reason why an operation is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MvccError {
    /// A read below the GC watermark, or a write at or below the latest write's timestamp.
    TooOld,
    /// A read above the last acknowledged write, or a write above `MAX_TIMESTAMP`.
    TooNew,
    /// The key is too large to share the engine's 64-bit key with a timestamp.
    KeyOutOfRange,
}

/// The purpose of an in-flight engine operation.
#[derive(Clone, Debug)]
enum Task {
    Read(SnapshotRead),
    Write(Timestamp),
    GcScan(Key),
    GcDelete(Key),
}

/// A write that has not been acknowledged yet.
#[derive(Clone, Copy, Debug)]
struct UnackedWrite {
    /// The caller's ID for the operation.
    op_id: u32,
    version: Entry,
    /// `None` until the write is durable.
    cost: Option<IoCost>,
}

/// An acknowledged write, which may have made older versions of its key obsolete.
#[derive(Clone, Copy, Debug)]
struct AckedWrite {
    key: Key,
    timestamp: Timestamp,
}

/// An operation that has not been submitted to the engine yet.
#[derive(Clone, Copy, Debug)]
struct QueuedOp {
    engine_op_id: u32,
    op: StorageOp,
}

/// The result of `Mvcc::open`.
#[derive(Clone, Debug)]
pub struct RecoveredMvcc {
    pub mvcc: Mvcc,
    /// Each key's newest version, which may be a tombstone.
    pub newest_versions: Vec<Entry>,
}

/// The state of the multi-version layer. Every call must pass the same engine, which no other code
/// may use.
#[derive(Clone, Debug, Default)]
pub struct Mvcc {
    /// The timestamp of the last acknowledged write.
    last_acked_ts: Timestamp,
    /// Versions superseded at or below this timestamp may have been collected.
    gc_watermark: Timestamp,
    /// The open snapshots.
    snapshots: Vec<Timestamp>,
    /// Oldest first.
    unacked_writes: VecDeque<UnackedWrite>,
    /// Acknowledged writes above `gc_watermark`. Once it passes a write, that key is due for GC.
    acked_writes: VecDeque<AckedWrite>,
    /// The set of keys that may have obsolete versions.
    gc_pending: BTreeSet<Key>,
    /// The key at which the round-robin over `gc_pending` resumes.
    gc_cursor: Key,
    /// Outstanding GC operations for each key that is being collected.
    gc_ops_outstanding: BTreeMap<Key, u32>,
    /// Queued and running engine operations, by engine operation ID.
    tasks: BTreeMap<u32, Task>,
    last_engine_op_id: u32,
    queued_ops: VecDeque<QueuedOp>,
    /// Each engine step may emit a batch of disk writes (`changes`) and expects one completion for
    /// it. `run` merges the batches of several steps into one write for the caller. This holds the
    /// number of engine batches in each such write that is in flight, oldest first.
    batch_counts_in_flight: VecDeque<u32>,
    version_count: u64,
    /// Planted bug: open snapshots do not hold back the GC watermark.
    ignores_snapshots: bool,
}

impl Mvcc {
    /// Recovers from an engine's contents, which must be sorted by key.
    ///
    /// Timestamps continue after the newest stored version. Those of later writes that GC has
    /// removed are used again, so a caller must not keep a timestamp across a crash.
    #[must_use]
    pub fn open(contents: &[Entry], bugs: StorageBugs) -> RecoveredMvcc {
        let mut mvcc = Self { ignores_snapshots: bugs.gc_ignores_snapshots, ..Self::default() };
        let mut newest: Vec<Entry> = Vec::new();
        // A tombstone means two things. As an engine entry, it marks a version that GC removed. As
        // a decoded version, it marks a user's delete. Versions of a key are adjacent, newest
        // first.
        for version in contents.iter().filter(|entry| !entry.is_tombstone()).map(key::decode) {
            mvcc.last_acked_ts = mvcc.last_acked_ts.max(version.seq);
            mvcc.version_count += 1;
            let is_newest = newest.last().is_none_or(|last| last.key != version.key);
            if !is_newest || version.is_tombstone() {
                mvcc.gc_pending.insert(version.key);
            }
            if is_newest {
                newest.push(version);
            }
        }
        mvcc.gc_watermark = mvcc.last_acked_ts;
        RecoveredMvcc { mvcc, newest_versions: newest }
    }

    /// The timestamp of the last acknowledged write.
    #[must_use]
    pub fn last_acked_ts(&self) -> Timestamp {
        self.last_acked_ts
    }

    /// Number of stored versions.
    #[must_use]
    pub fn version_count(&self) -> u64 {
        self.version_count
    }

    /// Opens a snapshot of all acknowledged writes.
    pub fn open_snapshot(&mut self) -> Timestamp {
        self.snapshots.push(self.last_acked_ts);
        self.last_acked_ts
    }

    /// Releases a snapshot, allowing versions visible only to it to be collected.
    pub fn release_snapshot(
        &mut self,
        engine: &mut DiskEngine,
        snapshot: Timestamp,
    ) -> EngineOutput {
        if let Some(index) = self.snapshots.iter().position(|open| *open == snapshot) {
            self.snapshots.swap_remove(index);
        }
        self.run(engine, /* completed_batches */ 0, EngineOutput::default())
    }

    /// Starts an operation. Without a `timestamp`, reads see all acknowledged writes and writes
    /// take the next timestamp.
    pub fn submit(
        &mut self,
        engine: &mut DiskEngine,
        op_id: u32,
        op: StorageOp,
        timestamp: Option<Timestamp>,
    ) -> Result<EngineOutput, MvccError> {
        if op.key() > key::KEY_MAX {
            return Err(MvccError::KeyOutOfRange);
        }
        let read_ts = timestamp.unwrap_or(self.last_acked_ts);
        match op {
            StorageOp::Get(key) => {
                self.read(SnapshotRead::new(op_id, key, ReadKind::Point, read_ts))?;
            }
            StorageOp::Scan { start, limit } => {
                self.read(SnapshotRead::new(op_id, start, ReadKind::Range { limit }, read_ts))?;
            }
            StorageOp::Put { .. } | StorageOp::Delete(_) => {
                self.write(op_id, op.key(), op.value_len(), timestamp)?;
            }
        }
        Ok(self.run(engine, /* completed_batches */ 0, EngineOutput::default()))
    }

    /// Delivers the blocks of a read that an earlier call returned.
    pub fn on_read_complete(
        &mut self,
        engine: &mut DiskEngine,
        block_read_id: u32,
        blocks: &[Block],
    ) -> EngineOutput {
        let mut engine_out = EngineOutput::default();
        engine.on_read_complete(block_read_id, blocks, &mut engine_out);
        self.run(engine, /* completed_batches */ 0, engine_out)
    }

    /// Reports that the oldest write in flight is durable.
    pub fn on_write_complete(&mut self, engine: &mut DiskEngine) -> EngineOutput {
        let completed = self.batch_counts_in_flight.pop_front().unwrap_or(0);
        self.run(engine, completed, EngineOutput::default())
    }

    fn read(&mut self, read: SnapshotRead) -> Result<(), MvccError> {
        if read.read_ts > self.last_acked_ts {
            return Err(MvccError::TooNew);
        }
        if read.read_ts < self.gc_watermark && !self.ignores_snapshots {
            return Err(MvccError::TooOld);
        }
        self.enqueue(read.next_op(), Task::Read(read));
        Ok(())
    }

    fn write(
        &mut self,
        op_id: u32,
        key: Key,
        value_len: Option<u32>,
        timestamp: Option<Timestamp>,
    ) -> Result<(), MvccError> {
        let last = self.unacked_writes.back().map_or(self.last_acked_ts, |write| write.version.seq);
        let seq = match timestamp.unwrap_or(last + 1) {
            ts if ts <= last => return Err(MvccError::TooOld),
            ts if ts > key::MAX_TIMESTAMP => return Err(MvccError::TooNew),
            ts => ts,
        };
        let version = Entry { key, seq, value_len };
        self.unacked_writes.push_back(UnackedWrite { op_id, version, cost: None });
        // A delete is also an engine put: it adds a version, whose encoded key marks it as deleted.
        self.enqueue(
            StorageOp::Put { key: key::encode(&version), value_len: value_len.unwrap_or(0) },
            Task::Write(seq),
        );
        Ok(())
    }

    fn enqueue(&mut self, op: StorageOp, task: Task) {
        self.last_engine_op_id = self.last_engine_op_id.wrapping_add(1);
        self.tasks.insert(self.last_engine_op_id, task);
        self.queued_ops.push_back(QueuedOp { engine_op_id: self.last_engine_op_id, op });
    }

    /// Tells the engine that `completed_batches` of its disk write batches have finished, then
    /// drives it until all work is blocked on I/O.
    fn run(
        &mut self,
        engine: &mut DiskEngine,
        mut completed_batches: u32,
        mut engine_out: EngineOutput,
    ) -> EngineOutput {
        let mut out = EngineOutput::default();
        let mut batches = 0;
        loop {
            // `engine_out` holds the output of exactly one engine call, and so at most one batch.
            // Its I/O goes to the caller, whereas its responses are ours and may queue operations.
            batches += u32::from(!engine_out.changes.is_empty());
            out.changes.append(&mut engine_out.changes);
            out.reads.append(&mut engine_out.reads);
            out.events.append(&mut engine_out.events);
            for completion in engine_out.responses.drain(..) {
                self.on_response(&completion, &mut out);
            }
            // Make the next engine call. Completions come first, then the queued operations, and
            // garbage collection adds more only when the queue is empty.
            if completed_batches > 0 {
                completed_batches -= 1;
                engine.on_write_complete(&mut engine_out);
                continue;
            }
            if self.queued_ops.is_empty() {
                self.collect_garbage();
            }
            let Some(QueuedOp { engine_op_id, op }) = self.queued_ops.pop_front() else { break };
            engine.submit(engine_op_id, op, &mut engine_out);
        }
        if batches > 0 {
            self.batch_counts_in_flight.push_back(batches);
        }
        out
    }

    /// Acknowledges the durable writes that no earlier write holds back.
    fn acknowledge_writes(&mut self, out: &mut EngineOutput) {
        while let Some(&UnackedWrite { op_id, version, cost: Some(cost) }) =
            self.unacked_writes.front()
        {
            self.unacked_writes.pop_front();
            self.last_acked_ts = version.seq;
            self.version_count += 1;
            self.acked_writes.push_back(AckedWrite { key: version.key, timestamp: version.seq });
            out.responses.push(Completion {
                op_id,
                response: StorageResponse::Written(version),
                cost,
            });
        }
    }

    /// Continues the task for which the engine has completed an operation.
    fn on_response(&mut self, completion: &Completion, out: &mut EngineOutput) {
        let entries: &[Entry] = match &completion.response {
            StorageResponse::Scanned(entries) => entries,
            StorageResponse::GetResult(_) | StorageResponse::Written(_) => &[],
        };
        match self.tasks.remove(&completion.op_id) {
            // A read may take several engine scans; `consume` returns `None` until it has its
            // result.
            Some(Task::Read(mut read)) => match read.consume(entries, completion.cost) {
                Some(response) => {
                    out.responses.push(Completion { op_id: read.op_id, response, cost: read.cost });
                }
                None => self.enqueue(read.next_op(), Task::Read(read)),
            },
            Some(Task::Write(write_ts)) => {
                let mut writes = self.unacked_writes.iter_mut();
                if let Some(write) = writes.find(|write| write.version.seq == write_ts) {
                    write.cost = Some(completion.cost);
                }
                self.acknowledge_writes(out);
            }
            Some(Task::GcScan(key)) => self.sweep(key, entries),
            Some(Task::GcDelete(key)) => {
                self.version_count = self.version_count.saturating_sub(1);
                self.finish_sweep_op(key);
            }
            None => {}
        }
    }
}
