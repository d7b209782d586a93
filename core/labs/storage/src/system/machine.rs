//! The storage lab's simulated node: an embedded storage engine, its disk and its workers.
//!
//! An engine performs no I/O itself. Each call returns the reads and writes that it wants and the
//! operations that it has finished, and this node connects those to the simulated disk. For
//! example, a worker's put makes the engine ask for a WAL append. When the disk completes that
//! write, the engine answers the put, and the worker sets a timer for its next operation.
//!
//! The simulator calls `step` once per input, and the node responds with *effects* on `ctx`:
//! timers, trace events and disk I/O. Effects issued after a `persist` in the same step are held
//! back until that write completes. The crate's root defines *worker* and *snapshot reader*.

use super::message::{CompletedStorageOp, EngineEvent, OpContext, RecoveryReport, Timer};
use super::tree_version::TreeVersion;
use super::workload::{EngineWorkload, PlannedOp, SnapshotWindow};
use crate::{Message, Request};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_base::{Duration, Rng, Time};
use shardlab_runtime::client::pacer::{Pacer, Wakeup};
use shardlab_runtime::client::workload::KeyGenerator;
use shardlab_runtime::client::{NodeEvent, Reply};
use shardlab_storage::disk::engine::recoverable_entries;
use shardlab_storage::disk::files::{BlockRead, FileChange, Files, count_seeks};
use shardlab_storage::disk::{
    Completion, DiskEngine, EngineConfig, EngineOutput, Recovered, StorageBugs, StorageOp,
};
use shardlab_storage::mvcc::{Mvcc, RecoveredMvcc, Timestamp};

/// The settings of an engine's node, which do not change during a run.
#[derive(Clone, Debug)]
pub struct EngineNodeConfig {
    pub engine: EngineConfig,
    pub bugs: StorageBugs,
    pub workload: EngineWorkload,
}

/// The durable state of an engine's node, which survives a crash.
#[derive(Clone, Debug, Default)]
pub struct EngineDisk {
    pub files: Files,
    /// Whether the disk was ever written to. Also set after a wipe, so that the next boot counts as
    /// a recovery.
    pub was_ever_written: bool,
}

/// The file changes of one step, which the disk writes together.
#[derive(Clone, Debug)]
pub struct WriteBatch(Vec<FileChange>);

/// A worker's current operation.
#[derive(Clone, Copy, Debug)]
struct InFlightOp {
    op: StorageOp,
    started_at: Time,
    /// The value of `Process::acked_writes` when the operation began.
    acked_writes_at_start: u64,
}

/// The operation that began last, which the close-up follows. It has no effect on the run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LatestOp {
    pub op: StorageOp,
    pub worker: u32,
    /// Page IDs ascend, so a B-tree page with this ID or a higher one comes from a later split.
    pub first_new_page: u32,
    /// The LSM tree in which a get began its search; `None` for other operations and for a B-tree.
    pub searched_tree: Option<TreeVersion>,
}

/// A thread of the embedding program, which runs one operation at a time.
#[derive(Clone, Copy, Debug, Default)]
struct Worker {
    /// The operation that the worker is waiting for.
    in_flight: Option<InFlightOp>,
    /// The write of a read-modify-write, which the worker issues next.
    follow_up: Option<StorageOp>,
}

/// A running engine with its workers. A crash discards it, and `boot` recovers a new one from the
/// disk.
#[derive(Clone, Debug)]
pub struct Process {
    config: Rc<EngineNodeConfig>,
    engine: DiskEngine,
    /// If present, this layer receives all operations and completions, and calls the engine itself.
    mvcc: Option<Box<Mvcc>>,
    /// The open MVCC snapshot.
    snapshot: Option<Timestamp>,
    /// The files including writes that are not durable yet.
    files: Files,
    /// The declared workload, with the changes of `change-workload`.
    workload: EngineWorkload,
    keys: KeyGenerator,
    pacer: Pacer,
    /// The snapshot reader, if any, comes last.
    workers: Vec<Worker>,
    /// Reads that the disk has not completed yet.
    pending_reads: Vec<BlockRead>,
    /// The position in the workload, which during the load phase is the next key to write.
    started_ops: u64,
    /// Number of writes acknowledged since the node started.
    acked_writes: u64,
    /// The number of keys that the workload has added beyond its initial key space.
    pub(crate) inserted_keys: u32,
    /// Write completions already delivered to the engine.
    delivered_write_completions: u32,
    /// Disk I/O since the last operation completed; reported with the next one.
    pub(crate) unreported_bytes_written: u64,
    unreported_bytes_read: u64,
    pub(crate) latest_op: Option<LatestOp>,
}

type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

/// Workers start at random times within this interval, so that they do not run in lockstep.
const START_JITTER_MICROS: u64 = 200;

impl Process {
    #[must_use]
    pub fn engine(&self) -> &DiskEngine {
        &self.engine
    }

    #[must_use]
    pub fn mvcc(&self) -> Option<&Mvcc> {
        self.mvcc.as_deref()
    }

    #[must_use]
    pub fn files(&self) -> &Files {
        &self.files
    }

    /// Includes the snapshot reader.
    #[must_use]
    pub fn worker_count(&self) -> usize {
        self.workers.len()
    }

    /// The number of workers that have an operation in flight.
    #[must_use]
    pub fn busy_worker_count(&self) -> usize {
        self.workers.iter().filter(|worker| worker.in_flight.is_some()).count()
    }

    pub(crate) fn is_busy(&self, worker: u32) -> bool {
        self.workers.get(worker as usize).is_some_and(|worker| worker.in_flight.is_some())
    }

    /// The ordinary workers are numbered from 0, and the snapshot reader follows them.
    fn is_snapshot_reader(&self, worker: u32) -> bool {
        worker == self.config.workload.workers
    }

    /// Starts a worker after `delay`, or later if the rate is capped. The snapshot reader is not
    /// postponed, because it could miss its window.
    fn schedule_first_op(&mut self, worker: u32, delay: Duration, ctx: Ctx<'_, '_>) {
        let is_paced = !self.is_snapshot_reader(worker);
        let pause = if is_paced { self.pacer.reserve(worker, ctx.now, delay) } else { delay };
        if pause > delay {
            ctx.trace(EngineEvent::Rescheduled { worker, pause });
        }
        ctx.set_timer(Timer::NextOp { worker }, pause);
    }

    fn start_next_op(&mut self, worker: u32, ctx: Ctx<'_, '_>) {
        if self.is_snapshot_reader(worker) {
            return self.step_snapshot_reader(worker, ctx);
        }
        let Some(Worker { follow_up, .. }) = self.workers.get_mut(worker as usize) else { return };
        // The declaration decides on the load phase, so a change neither starts nor ends one.
        let required_write = follow_up.or(self.config.workload.load_op(self.started_ops));
        let PlannedOp { op, follow_up: next } = match required_write {
            Some(write) => PlannedOp::single(write),
            None => self.workload.next_op(
                &self.keys,
                self.started_ops,
                &mut self.inserted_keys,
                ctx.rng,
            ),
        };
        *follow_up = next;
        self.started_ops += 1;
        self.submit(worker, op, /* read_ts */ None, ctx);
    }

    /// Opens the snapshot at its start time, scans random ranges and releases it at the end.
    fn step_snapshot_reader(&mut self, worker: u32, ctx: Ctx<'_, '_>) {
        let EngineWorkload { snapshot_window, key_count, scan_length, .. } = self.config.workload;
        let Some(SnapshotWindow { from, until }) = snapshot_window else { return };
        let Some(mvcc) = &mut self.mvcc else { return };
        if ctx.now < from {
            ctx.set_timer(Timer::NextOp { worker }, from.since(ctx.now));
        } else if ctx.now < until {
            if self.snapshot.is_none() {
                self.snapshot = Some(mvcc.open_snapshot());
                ctx.trace(EngineEvent::Snapshot(self.snapshot));
            }
            let start = ctx.rng.below(key_count.into());
            self.submit(worker, StorageOp::Scan { start, limit: scan_length }, self.snapshot, ctx);
        } else if let Some(snapshot) = self.snapshot.take() {
            // `None` reports that the snapshot is no longer open.
            ctx.trace(EngineEvent::Snapshot(None));
            let out = mvcc.release_snapshot(&mut self.engine, snapshot);
            self.apply_output(out, ctx);
        }
    }

    /// Starts a worker's operation. A read sees the snapshot `read_ts`, or the latest data for
    /// `None`.
    fn submit(&mut self, worker: u32, op: StorageOp, read_ts: Option<Timestamp>, ctx: Ctx<'_, '_>) {
        let Some(Worker { in_flight, .. }) = self.workers.get_mut(worker as usize) else { return };
        *in_flight =
            Some(InFlightOp { op, started_at: ctx.now, acked_writes_at_start: self.acked_writes });
        let first_new_page = match &self.engine {
            DiskEngine::Btree(tree) => tree.page_count(),
            DiskEngine::Lsm(_) => 0,
        };
        let searched_tree = match (&self.engine, op) {
            (DiskEngine::Lsm(tree), StorageOp::Get(_)) => Some(TreeVersion::of(tree)),
            _ => None,
        };
        self.latest_op = Some(LatestOp { op, worker, first_new_page, searched_tree });
        let mut out = EngineOutput::default();
        match &mut self.mvcc {
            Some(mvcc) => match mvcc.submit(&mut self.engine, worker, op, read_ts) {
                Ok(output) => out = output,
                // The key or timestamp space is exhausted.
                Err(_) => return ctx.halt(),
            },
            None => self.engine.submit(worker, op, &mut out),
        }
        self.apply_output(out, ctx);
    }

    /// Turns engine output into effects. The write goes last, because later effects wait for it.
    fn apply_output(&mut self, out: EngineOutput, ctx: Ctx<'_, '_>) {
        let EngineOutput { changes, reads, responses, events } = out;
        // The bytes that are waiting to be compacted.
        let compaction_debt = match &self.engine {
            DiskEngine::Lsm(lsm) => lsm.levels().compaction_debt(lsm.config()),
            DiskEngine::Btree(_) => 0,
        };
        for event in events {
            ctx.trace(EngineEvent::Background { event, compaction_debt });
        }
        for completion in responses {
            self.complete_op(completion, ctx);
        }
        for read in reads {
            ctx.read_disk(Timer::ReadCompleted { read_id: read.id }, read.bytes);
            self.unreported_bytes_read += read.bytes;
            self.pending_reads.push(read);
        }
        if !changes.is_empty() {
            for change in &changes {
                self.unreported_bytes_written += change.bytes();
                self.files.apply(change.clone());
            }
            ctx.persist(WriteBatch(changes));
            // The timer fires only once the write above is durable.
            ctx.set_timer(Timer::WriteCompleted, Duration::ZERO);
        }
    }

    /// Traces a worker's finished operation, and schedules its next one.
    fn complete_op(&mut self, completion: Completion, ctx: Ctx<'_, '_>) {
        // Operations are submitted under their worker's index.
        let Completion { op_id: worker, response, cost } = completion;
        let in_flight =
            self.workers.get_mut(worker as usize).and_then(|state| state.in_flight.take());
        let Some(InFlightOp { op, started_at, acked_writes_at_start }) = in_flight else { return };
        let EngineWorkload { snapshot_window, think_time, .. } = self.config.workload;
        let think_time = self.pacer.reserve(worker, ctx.now, think_time);
        let context = OpContext {
            version_count: self.mvcc().map(Mvcc::version_count),
            scan_limit: if let StorageOp::Scan { limit, .. } = op { limit } else { 0 },
            is_snapshot_scan: self.is_snapshot_reader(worker),
            has_snapshot_window: snapshot_window.is_some(),
            overlapping_writes: self.acked_writes - acked_writes_at_start,
            think_time,
        };
        self.acked_writes += u64::from(op.is_write());
        let completed = CompletedStorageOp {
            worker,
            key: op.key(),
            latency: ctx.now.since(started_at),
            response,
            cost,
            bytes_written: core::mem::take(&mut self.unreported_bytes_written),
            bytes_read: core::mem::take(&mut self.unreported_bytes_read),
            file_bytes: self.files.bytes(),
            context,
        };
        ctx.trace(EngineEvent::Completed(Rc::new(completed)));
        ctx.set_timer(Timer::NextOp { worker }, think_time);
    }

    /// Gives the engine the blocks of a read that the disk has completed.
    fn on_read_completed(&mut self, read_id: u32, ctx: Ctx<'_, '_>) {
        let Some(index) = self.pending_reads.iter().position(|read| read.id == read_id) else {
            return;
        };
        let read = self.pending_reads.swap_remove(index);
        let blocks = self.files.read(&read);
        let mut out = EngineOutput::default();
        match &mut self.mvcc {
            Some(mvcc) => out = mvcc.on_read_complete(&mut self.engine, read_id, &blocks),
            None => self.engine.on_read_complete(read_id, &blocks, &mut out),
        }
        self.apply_output(out, ctx);
    }

    /// Tells the engine of one write that the disk has completed (`ctx.completed_writes` counts
    /// them). Further completions get their own steps: if the engine responds with a new write,
    /// their effects would otherwise be held back until that write completes too.
    fn on_write_completed(&mut self, ctx: Ctx<'_, '_>) {
        if self.delivered_write_completions == ctx.completed_writes {
            return;
        }
        self.delivered_write_completions = self.delivered_write_completions.wrapping_add(1);
        if self.delivered_write_completions != ctx.completed_writes {
            ctx.set_timer(Timer::WriteCompleted, Duration::ZERO);
        }
        let mut out = EngineOutput::default();
        match &mut self.mvcc {
            Some(mvcc) => out = mvcc.on_write_complete(&mut self.engine),
            None => self.engine.on_write_complete(&mut out),
        }
        self.apply_output(out, ctx);
    }
}

impl Machine for Process {
    type Config = Rc<EngineNodeConfig>;
    type Durable = EngineDisk;
    type Write = WriteBatch;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<EngineEvent>;

    fn boot(config: &Rc<EngineNodeConfig>, disk: &EngineDisk, ctx: &mut Context<'_, Self>) -> Self {
        let Recovered { engine, mut bytes_read } =
            DiskEngine::open(config.engine, config.bugs, &disk.files);
        // Preloaded keys are recovered like those of an earlier run, so the checker learns of them.
        let is_restart = disk.was_ever_written || config.workload.is_preloaded();
        // The recovered entries go into the trace, where the checker looks for lost writes.
        let mut entries =
            if is_restart { recoverable_entries(config.engine, &disk.files) } else { Vec::new() };
        let mut mvcc = None;
        if config.workload.mvcc {
            // MVCC recovery scans everything to find the last timestamp and obsolete versions.
            let RecoveredMvcc { mvcc: layer, newest_versions } = Mvcc::open(&entries, config.bugs);
            mvcc = Some(Box::new(layer));
            entries = newest_versions;
            bytes_read = bytes_read.max(disk.files.bytes());
        }
        // The load phase and the inserts that follow it write ascending keys. Both resume after the
        // last recovered key, because starting over would overwrite the keys that they have added.
        let next_key = entries.iter().map(|entry| entry.key.saturating_add(1)).max().unwrap_or(0);
        ctx.trace(EngineEvent::Opened(Rc::new(RecoveryReport {
            is_restart,
            bytes_read,
            entries: entries.into(),
            replayed_writes: engine.logged_writes(),
        })));
        // The workers start once the simulated disk has spent the time that recovery's reads take.
        ctx.read_disk(Timer::Recovered, bytes_read);
        let EngineWorkload { workers, key_count, distribution, snapshot_window, .. } =
            config.workload;
        let worker_count = workers as usize + usize::from(snapshot_window.is_some());
        Self {
            config: config.clone(),
            engine,
            mvcc,
            snapshot: None,
            files: disk.files.clone(),
            workload: config.workload,
            // Engine keys are integers, so the generator needs no pattern for key names.
            keys: KeyGenerator::new("", key_count, distribution),
            workers: alloc::vec![Worker::default(); worker_count],
            pacer: Pacer::default(),
            pending_reads: Vec::new(),
            started_ops: if config.workload.has_load_phase() { next_key } else { 0 },
            acked_writes: 0,
            inserted_keys: next_key.saturating_sub(key_count.into()) as u32,
            delivered_write_completions: 0,
            unreported_bytes_written: 0,
            unreported_bytes_read: bytes_read,
            latest_op: None,
        }
    }

    fn apply_write(durable: &mut EngineDisk, WriteBatch(changes): WriteBatch) {
        durable.was_ever_written = true;
        changes.into_iter().for_each(|change| durable.files.apply(change));
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Timer(Timer::Recovered) => {
                for worker in 0..self.workers.len() as u32 {
                    let delay = Duration(ctx.rng.below(START_JITTER_MICROS));
                    self.schedule_first_op(worker, delay, ctx);
                }
            }
            Input::Timer(Timer::NextOp { worker }) => self.start_next_op(worker, ctx),
            Input::Timer(Timer::ReadCompleted { read_id }) => self.on_read_completed(read_id, ctx),
            Input::Timer(Timer::WriteCompleted) => self.on_write_completed(ctx),
            Input::WriteFailed(_) => ctx.halt(),
            Input::Message { message, .. } => match message {},
            Input::Request { request: Request::SetWorkload(workload), .. } => {
                self.keys = KeyGenerator::new("", workload.key_count, workload.distribution);
                self.workload = workload;
            }
            Input::Request { request: Request::SetRate(rate), .. } => {
                for Wakeup { client: worker, pause } in self.pacer.set_rate(rate, ctx.now) {
                    ctx.trace(EngineEvent::Rescheduled { worker, pause });
                    ctx.set_timer(Timer::NextOp { worker }, pause);
                }
            }
        }
    }

    /// Each change in the batch is independently applied, torn or lost.
    fn tear_write(WriteBatch(changes): WriteBatch, rng: &mut Rng) -> Option<WriteBatch> {
        let surviving = changes.into_iter().filter_map(|change| match rng.below(3) {
            0 => None,
            1 => Some(change),
            _ => Some(change.torn()),
        });
        Some(WriteBatch(surviving.collect()))
    }

    fn wiped_disk(_: &Self::Config) -> EngineDisk {
        EngineDisk { was_ever_written: true, ..EngineDisk::default() }
    }

    /// This lab does not simulate corruption.
    fn corrupt(_: &mut EngineDisk, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(disk: &EngineDisk) -> u64 {
        disk.files.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        match *message {}
    }

    fn write_bytes(WriteBatch(changes): &WriteBatch) -> u64 {
        changes.iter().map(FileChange::bytes).sum()
    }

    fn write_seeks(WriteBatch(changes): &WriteBatch) -> u32 {
        count_seeks(changes)
    }
}
