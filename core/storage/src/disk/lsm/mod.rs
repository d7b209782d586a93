//! A log-structured merge tree (O'Neil et al., 1996), structured like LevelDB.
//!
//! Updating data in place costs a random write for each change. An LSM tree only ever writes whole,
//! sorted files. A write goes to the WAL and to the *memtable*, a sorted map in memory. A full
//! memtable is *frozen*, and *flushed* to a new file in level 0. Older entries of a key stay where
//! they are, so a read looks for the newest (`read`). *Compaction* merges files into deeper levels,
//! which drops the superseded entries and keeps the number of files to search small (`levels`,
//! `job`).
//!
//! For example, if `x` is written, flushed and then deleted, the memtable holds a tombstone that
//! hides the value in level 0. Both disappear only when a compaction brings them together.
//!
//! The files are called *SSTables* (`table`). A *run* is a sequence of SSTables whose key ranges do
//! not overlap, and the *manifest* lists the runs of each level. A *job* is a flush or a
//! compaction; one of each may be running. Writes stall if the memtable fills while a flush is
//! running or level 0 has too many runs. The parent module defines the other terms.
//!
//! **Invariant:** the manifest references an SSTable only after it is durable, and replaced files
//! are deleted only after that manifest is durable.

pub mod bloom;
mod config;
pub mod job;
pub mod levels;
mod read;
pub mod table;

use super::cache::BlockCache;
use super::engine::{
    BackgroundEvent, EngineOutput, IoCost, Recovered, StorageBugs, StorageOp, StorageResponse,
};
use super::entry::{self, Entry, Key};
use super::files::{
    Block, BlockAddr, FIRST_DYNAMIC_FILE, FileChange, Files, ROOT_FILE, ROOT_SLOTS,
};
use super::pending_reads::{PendingRead, PendingReads, PinnedBlock, Task};
use super::wal::{RecoveredWal, Wal};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
pub use config::{CompactionStyle, LsmConfig};
use job::{Job, JobContext, JobProgress};
pub use levels::Levels;
use table::Manifest;

/// The newest entry of each key that was written since the last flush began.
#[derive(Clone, Debug, Default)]
pub struct Memtable {
    pub entries: BTreeMap<Key, Entry>,
    /// The total size of the entries.
    pub bytes: u64,
}

impl Memtable {
    fn put(&mut self, entry: Entry) {
        self.bytes += entry.bytes();
        let replaced = self.entries.insert(entry.key, entry);
        self.bytes -= replaced.map_or(0, |old| old.bytes());
    }
}

/// The two kinds of background work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JobKind {
    Flush,
    Compaction,
}

/// The running job of each kind.
#[derive(Clone, Debug, Default)]
struct Jobs {
    flush: Option<Job>,
    compaction: Option<Job>,
}

impl Jobs {
    fn slot(&mut self, kind: JobKind) -> &mut Option<Job> {
        match kind {
            JobKind::Flush => &mut self.flush,
            JobKind::Compaction => &mut self.compaction,
        }
    }
}

/// What a batch of file changes contains, for handling its completion.
#[derive(Clone, Copy, Debug, Default)]
struct BatchInfo {
    /// Highest WAL sequence number in the batch.
    wal_seq: Option<u32>,
    has_flush_write: bool,
    has_compaction_write: bool,
    /// The job whose new manifest is in the batch.
    manifest_job: Option<JobKind>,
}

impl BatchInfo {
    fn add_job_write(&mut self, kind: JobKind) {
        match kind {
            JobKind::Flush => self.has_flush_write = true,
            JobKind::Compaction => self.has_compaction_write = true,
        }
    }
}

/// A put or delete that waits for a write stall to end.
#[derive(Clone, Copy, Debug)]
struct StalledWrite {
    op_id: u32,
    op: StorageOp,
}

/// The in-memory state of an LSM tree, all of which a crash loses.
#[derive(Clone, Debug)]
pub struct Lsm {
    config: LsmConfig,
    bugs: StorageBugs,
    wal: Wal,
    memtable: Memtable,
    /// The immutable memtable being flushed.
    frozen: Option<Rc<Memtable>>,
    levels: Levels,
    jobs: Jobs,
    /// ID of the compaction's in-flight read.
    compaction_read_id: Option<u32>,
    /// For each level, the key from which the next table to compact is picked.
    compaction_cursors: Vec<Key>,
    /// The latest manifest, which may still be in flight.
    manifest: Manifest,
    /// Levels to install once the in-flight manifest is durable.
    next_levels: Option<Levels>,
    next_file: u32,
    cache: BlockCache<Rc<[Entry]>>,
    pending_reads: PendingReads,
    in_flight_batches: VecDeque<BatchInfo>,
    /// The batch being assembled.
    batch: BatchInfo,
    /// In order of submission.
    stalled_writes: VecDeque<StalledWrite>,
    /// Removals of obsolete files, to be issued with the next batch.
    pending_deletes: Vec<FileChange>,
}

impl Lsm {
    /// Recovers the levels from the newest manifest, and the memtable from the WAL.
    #[must_use]
    pub fn open(config: LsmConfig, bugs: StorageBugs, files: &Files) -> Recovered<Self> {
        let manifests = files.root_blocks().filter_map(|block| match block {
            Block::Manifest(manifest) => Some(&**manifest),
            _ => None,
        });
        let manifest: Manifest =
            manifests.max_by_key(|manifest| manifest.version).cloned().unwrap_or_default();
        let levels = Levels::load(&manifest, files);
        let mut bytes_read = manifest.bytes();
        bytes_read += levels.tables().map(|table| table.footer_bytes()).sum::<u64>();
        let RecoveredWal { entries, segments: wal_segments } =
            Wal::recover(files, manifest.first_wal_segment.max(FIRST_DYNAMIC_FILE));
        let mut memtable = Memtable::default();
        let mut seq = manifest.max_seq;
        let replayed_writes = entries.len();
        for entry in entries {
            bytes_read += entry.bytes();
            seq = seq.max(entry.seq);
            memtable.put(entry);
        }
        let is_live = |file: u32| {
            wal_segments.contains(&file) || levels.tables().any(|table| table.file == file)
        };
        let pending_deletes = files.removals_of_garbage(is_live);
        let new_wal_segment = files.unused_file_id();
        let lsm = Self {
            wal: Wal::new(wal_segments, new_wal_segment, seq, bugs.early_ack)
                .with_recovered_writes(replayed_writes),
            cache: BlockCache::new(config.cache_bytes),
            config,
            bugs,
            memtable,
            frozen: None,
            levels,
            jobs: Jobs::default(),
            compaction_read_id: None,
            compaction_cursors: Vec::new(),
            manifest,
            next_levels: None,
            next_file: new_wal_segment + 1,
            pending_reads: PendingReads::default(),
            in_flight_batches: VecDeque::new(),
            batch: BatchInfo::default(),
            stalled_writes: VecDeque::new(),
            pending_deletes,
        };
        Recovered { engine: lsm, bytes_read }
    }

    /// Starts an operation; see `DiskEngine::submit`.
    pub fn submit(&mut self, op_id: u32, op: StorageOp, out: &mut EngineOutput) {
        if !op.is_write() {
            self.read(Task::new(op_id, op), out);
        } else if self.stalled_writes.is_empty() && self.make_room_for_write(out) {
            // The first condition keeps a write from overtaking those that are stalled.
            self.write(op_id, op, out);
        } else {
            if self.stalled_writes.is_empty() {
                out.events.push(BackgroundEvent::WritesStalled);
            }
            self.stalled_writes.push_back(StalledWrite { op_id, op });
        }
        self.advance(out);
    }

    fn write(&mut self, op_id: u32, op: StorageOp, out: &mut EngineOutput) {
        let entry = self.wal.append(op.key(), op.value_len());
        self.memtable.put(entry);
        // The WAL holds the response back until the entry is durable.
        self.wal.respond_when_durable(
            op_id,
            StorageResponse::Written(entry),
            IoCost::default(),
            Some(entry.seq),
            out,
        );
    }

    /// Freezes the memtable if it is full. Returns false if the write must stall.
    fn make_room_for_write(&mut self, out: &mut EngineOutput) -> bool {
        if self.memtable.bytes < self.config.memtable_bytes {
            return true;
        }
        // There is room for only one frozen memtable. And each flush adds a run that reads must
        // search, so flushes may not get too far ahead of compaction.
        if self.jobs.flush.is_some() || self.levels.l0_runs() >= self.config.l0_stall_threshold() {
            return false;
        }
        // Write out buffered WAL records before rotating: they belong to the old memtable.
        self.batch.wal_seq = self.wal.flush(out).or(self.batch.wal_seq);
        let wal_segment = self.next_file;
        self.next_file += 1;
        self.wal.rotate(wal_segment);
        if self.bugs.early_wal_truncation {
            // Planted bug: delete the old WAL before its memtable is flushed.
            self.wal.truncate_before(wal_segment, &mut self.pending_deletes);
        }
        let full = core::mem::take(&mut self.memtable);
        let entries: Vec<Entry> = full.entries.values().copied().collect();
        let mut context =
            JobContext { config: &self.config, bugs: self.bugs, next_file: &mut self.next_file };
        self.jobs.flush = Some(Job::flush(&entries, wal_segment, &mut context));
        self.frozen = Some(Rc::new(full));
        true
    }

    /// Passes blocks that have been read to the compaction or to the operations that wait for them.
    pub fn on_read_complete(&mut self, id: u32, blocks: &[Block], out: &mut EngineOutput) {
        if self.compaction_read_id == Some(id) {
            self.compaction_read_id = None;
            self.on_compaction_read(blocks);
        } else if let Some(PendingRead { addr, tasks }) = self.pending_reads.take(id) {
            let block = match blocks.first() {
                Some(Block::Data(entries)) => {
                    self.cache.put(addr, entries.clone(), entry::bytes(entries));
                    entries.clone()
                }
                // The file was compacted away, or the block was never written.
                _ => Rc::default(),
            };
            // Resume the waiting reads. Each keeps the block, in case the cache evicts it.
            for mut task in tasks {
                task.pinned_blocks.push(PinnedBlock { addr, entries: block.clone() });
                self.read(task, out);
            }
        }
        self.advance(out);
    }

    fn on_compaction_read(&mut self, blocks: &[Block]) {
        let Some(job) = &mut self.jobs.compaction else { return };
        job.io_in_flight = false;
        let mut context =
            JobContext { config: &self.config, bugs: self.bugs, next_file: &mut self.next_file };
        job.on_read_complete(blocks, &self.levels, &mut context);
    }

    /// Reports that the oldest batch in flight is durable.
    pub fn on_write_complete(&mut self, out: &mut EngineOutput) {
        let Some(batch) = self.in_flight_batches.pop_front() else { return };
        if let Some(seq) = batch.wal_seq {
            self.wal.on_durable(seq, out);
        }
        if batch.has_flush_write
            && let Some(flush) = &mut self.jobs.flush
        {
            flush.io_in_flight = false;
        }
        if batch.has_compaction_write
            && let Some(compaction) = &mut self.jobs.compaction
        {
            compaction.io_in_flight = false;
        }
        if let Some(kind) = batch.manifest_job {
            self.install_job(kind);
        }
        self.advance(out);
    }

    /// Installs a job's output once its manifest is durable.
    fn install_job(&mut self, kind: JobKind) {
        let Some(job) = self.jobs.slot(kind) else { return };
        job.installed = true;
        if let Some(levels) = self.next_levels.take() {
            self.levels = levels;
        }
        // Only a flush sets `first_wal_segment`, the oldest segment that is still needed after it.
        if let Some(file) = job.first_wal_segment {
            self.frozen = None;
            self.wal.truncate_before(file, &mut self.pending_deletes);
        }
        let inputs = job.compaction_plan.iter().flat_map(|plan| &plan.inputs);
        // A table that only moved to another level is both input and output, and must be kept.
        for table in
            inputs.filter(|table| !job.output.iter().any(|output| output.file == table.file))
        {
            self.cache.evict_file(table.file);
            self.pending_deletes.push(FileChange::Remove(table.file));
        }
    }

    /// Advances background jobs, retries stalled writes and emits the write batch.
    fn advance(&mut self, out: &mut EngineOutput) {
        self.step_job(JobKind::Flush, out);
        self.step_job(JobKind::Compaction, out);
        let stalled_before = self.stalled_writes.len();
        while !self.stalled_writes.is_empty() && self.make_room_for_write(out) {
            if let Some(StalledWrite { op_id, op }) = self.stalled_writes.pop_front() {
                self.write(op_id, op, out);
            }
        }
        if self.stalled_writes.len() < stalled_before {
            out.events.push(BackgroundEvent::WritesResumed);
            if !self.stalled_writes.is_empty() {
                out.events.push(BackgroundEvent::WritesStalled);
            }
        }
        // A retried write may have started a new flush.
        self.step_job(JobKind::Flush, out);
        self.batch.wal_seq = self.wal.flush(out).or(self.batch.wal_seq);
        out.changes.append(&mut self.pending_deletes);
        if !out.changes.is_empty() {
            self.in_flight_batches.push_back(core::mem::take(&mut self.batch));
        }
    }

    fn start_compaction_if_due(&mut self, out: &mut EngineOutput) {
        let Some(plan) = self.levels.pick_compaction(&self.config, &mut self.compaction_cursors)
        else {
            return;
        };
        out.events.push(BackgroundEvent::CompactionStarted {
            source_level: plan.source_level as u32,
            input_bytes: plan.inputs.iter().map(|table| table.bytes).sum(),
        });
        self.jobs.compaction = Some(Job::compaction(plan));
    }

    /// Issues a job's next I/O once its previous one has completed. A job reads its inputs, writes
    /// its tables, writes the manifest, and then ends.
    fn step_job(&mut self, kind: JobKind, out: &mut EngineOutput) {
        if kind == JobKind::Compaction && self.jobs.compaction.is_none() {
            self.start_compaction_if_due(out);
        }
        let Some(job) = self.jobs.slot(kind).as_mut().filter(|job| !job.io_in_flight) else {
            return;
        };
        if let Some(mut read) = job.next_read() {
            read.id = self.pending_reads.next_read_id();
            self.compaction_read_id = Some(read.id);
            job.io_in_flight = true;
            out.reads.push(read);
            return;
        }
        // No read or write of this job is in flight here, so once all of its table I/O has been
        // issued, the tables are durable and the manifest may reference them. The planted bug
        // writes the manifest first, and the tables only afterwards.
        let manifest_before_data = kind == JobKind::Flush && self.bugs.early_manifest;
        if !job.installed && (manifest_before_data || job.is_table_io_issued()) {
            // Only one manifest may be in flight, since each builds on the previous one.
            if self.next_levels.is_none() {
                job.io_in_flight = true;
                self.write_manifest(kind, out);
            }
        } else if let Some(chunk) = job.next_write() {
            job.io_in_flight = true;
            self.batch.add_job_write(kind);
            out.changes.extend(chunk);
        } else {
            // The tables and the manifest are durable, so the job is finished.
            let bytes = job.output.iter().map(|table| table.bytes).sum();
            out.events.push(match &job.compaction_plan {
                None => BackgroundEvent::Flushed { bytes },
                Some(plan) => BackgroundEvent::Compacted {
                    source_level: plan.source_level as u32,
                    output_bytes: bytes,
                },
            });
            *self.jobs.slot(kind) = None;
        }
    }

    /// Writes a manifest with the job's result. Reads use the old levels until it is durable.
    fn write_manifest(&mut self, kind: JobKind, out: &mut EngineOutput) {
        let Some(job) = self.jobs.slot(kind) else { return };
        let mut levels = self.levels.clone();
        match &job.compaction_plan {
            None => levels.apply_flush(job.output.clone()),
            Some(plan) => levels.apply_compaction(plan, job.output.clone(), &self.config),
        }
        self.manifest = Manifest {
            version: self.manifest.version + 1,
            first_wal_segment: job.first_wal_segment.unwrap_or(self.manifest.first_wal_segment),
            max_seq: self.wal.last_seq,
            levels: levels.footer_addrs(),
        };
        let addr = BlockAddr { file: ROOT_FILE, block: self.manifest.version % ROOT_SLOTS };
        out.changes.push(FileChange::Write(addr, Block::Manifest(Rc::new(self.manifest.clone()))));
        self.next_levels = Some(levels);
        self.batch.add_job_write(kind);
        self.batch.manifest_job = Some(kind);
    }

    /// The memtable that takes new writes.
    #[must_use]
    pub fn memtable(&self) -> &Memtable {
        &self.memtable
    }

    #[must_use]
    pub fn levels(&self) -> &Levels {
        &self.levels
    }

    #[must_use]
    pub fn config(&self) -> &LsmConfig {
        &self.config
    }

    /// The plan of the running compaction.
    #[must_use]
    pub fn compaction_plan(&self) -> Option<&levels::CompactionPlan> {
        self.jobs.compaction.as_ref()?.compaction_plan.as_ref()
    }

    /// `None` if no compaction is running.
    #[must_use]
    pub fn compaction_progress(&self) -> Option<JobProgress> {
        self.jobs.compaction.as_ref().map(Job::progress)
    }

    /// `None` if no flush is running.
    #[must_use]
    pub fn flush_progress(&self) -> Option<JobProgress> {
        self.jobs.flush.as_ref().map(Job::progress)
    }

    #[must_use]
    pub fn stalled_writes(&self) -> usize {
        self.stalled_writes.len()
    }

    /// The writes that the WAL keeps until their memtable is flushed.
    #[must_use]
    pub fn logged_writes(&self) -> u64 {
        self.wal.write_count()
    }

    #[must_use]
    pub fn cached_bytes(&self) -> u64 {
        self.cache.bytes()
    }
}
