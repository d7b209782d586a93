//! A log-structured merge tree (O'Neil et al., 1996), structured like LevelDB.
//!
//! Writes go to the WAL and the memtable. A full memtable is frozen and flushed to level 0;
//! compaction moves data down. Writes stall if the memtable fills while a flush is running or level
//! 0 has too many runs.
//!
//! **Invariant:** the manifest references an SSTable only after it is durable, and replaced files
//! are deleted only after that manifest is durable.

pub mod bloom;
pub mod job;
pub mod levels;
mod read;
mod setting;
pub mod table;

use super::cache::Cache;
use super::engine::{Answer, Cost, Mistakes, Op, Out, Work};
use super::entry::{self, Entry, Key};
use super::files::{Block, Change, FIRST, Files, Place, ROOTS};
use super::log::Log;
use super::wait::{Task, Waiting};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use job::Job;
pub use levels::Levels;
pub use setting::{Compaction, Setting};
use table::Manifest;

#[derive(Clone, Debug, Default)]
pub struct Memtable {
    pub entries: BTreeMap<Key, Entry>,
    pub bytes: u64,
}

impl Memtable {
    fn put(&mut self, entry: Entry) {
        self.bytes += entry.bytes();
        self.bytes -= self.entries.insert(entry.key, entry).map_or(0, |old| old.bytes());
    }
}

/// Describes a write batch, for handling its completion.
#[derive(Clone, Copy, Debug, Default)]
struct Saved {
    /// Highest WAL sequence number in the batch.
    log: Option<u32>,
    /// Whether each job has a write in the batch.
    jobs: [bool; 2],
    lists: Option<usize>,
}

#[derive(Clone, Debug)]
pub struct Lsm {
    setting: Setting,
    mistakes: Mistakes,
    log: Log,
    memtable: Memtable,
    /// The immutable memtable being flushed.
    frozen: Option<Rc<Memtable>>,
    levels: Levels,
    /// Indexed by `FLUSH` and `COMPACTION`.
    jobs: [Option<Job>; 2],
    /// ID of the compaction's in-flight read.
    job_read: Option<u32>,
    turns: Vec<Key>,
    manifest: Manifest,
    /// Levels to install once the in-flight manifest is durable.
    next_levels: Option<Levels>,
    next_file: u32,
    cache: Cache<Rc<[Entry]>>,
    waiting: Waiting,
    saves: VecDeque<Saved>,
    /// The batch being assembled.
    saved: Saved,
    stalled: VecDeque<(u32, Op)>,
    /// Files that are to be deleted.
    garbage: Vec<Change>,
}

const FLUSH: usize = 0;
const MERGE: usize = 1;

impl Lsm {
    /// Recovers the tree; also returns the number of bytes read.
    #[must_use]
    pub fn open(setting: Setting, mistakes: Mistakes, files: &Files) -> (Self, u64) {
        let root = |block| match files.block(Place { file: ROOTS, block }) {
            Some(Block::Manifest(manifest)) => Some(manifest),
            _ => None,
        };
        let newest = [root(0), root(1)].into_iter().flatten().max_by_key(|it| it.number);
        let manifest = newest.map_or_else(Manifest::default, |it| (**it).clone());
        let mut read = manifest.bytes();
        let mut levels = Levels::default();
        for runs in &manifest.levels {
            let table = |place: &Place| match files.block(*place) {
                Some(Block::Table(table)) => Some(table.clone()),
                _ => None,
            };
            let runs = runs.iter().map(|run| run.iter().filter_map(table).collect());
            levels.runs.push(runs.filter(|run: &levels::Run| !run.is_empty()).collect());
        }
        read += levels.tables().map(|table| table.own_bytes()).sum::<u64>();
        let (entries, logs) = Log::recover(files, manifest.log.max(FIRST));
        let mut memtable = Memtable::default();
        let mut seq = manifest.seq;
        for entry in entries {
            read += entry.bytes();
            seq = seq.max(entry.seq);
            memtable.put(entry);
        }
        let numbers = files.numbers();
        let listed = |file: u32| levels.tables().any(|table| table.file == file);
        let used = |file: &u32| *file < FIRST || logs.contains(file) || listed(*file);
        let garbage = numbers.iter().filter(|file| !used(file)).map(|file| Change::Remove(*file));
        let garbage = garbage.collect();
        let file = numbers.last().map_or(FIRST, |last| FIRST.max(last + 1));
        let lsm = Self {
            log: Log::new(logs, file, seq, mistakes.early_ack),
            cache: Cache::new(setting.cache),
            setting,
            mistakes,
            memtable,
            frozen: None,
            levels,
            jobs: [None, None],
            job_read: None,
            turns: Vec::new(),
            manifest,
            next_levels: None,
            next_file: file + 1,
            waiting: Waiting::default(),
            saves: VecDeque::new(),
            saved: Saved::default(),
            stalled: VecDeque::new(),
            garbage,
        };
        (lsm, read)
    }

    pub fn ask(&mut self, ticket: u32, op: Op, out: &mut Out) {
        if !op.writes() {
            self.read(Task::new(ticket, op), out);
        } else if self.stalled.is_empty() && self.has_room(out) {
            self.write(ticket, op, out);
        } else {
            if self.stalled.is_empty() {
                out.work.push(Work::Stalled);
            }
            self.stalled.push_back((ticket, op));
        }
        self.go_on(out);
    }

    fn write(&mut self, ticket: u32, op: Op, out: &mut Out) {
        let len = if let Op::Put(_, len) = op { Some(len) } else { None };
        let entry = self.log.append(op.key(), len);
        self.memtable.put(entry);
        self.log.answer(ticket, Answer::Written(entry), Cost::default(), Some(entry.seq), out);
    }

    /// Freezes the memtable if it is full. Returns false if the write must stall.
    fn has_room(&mut self, out: &mut Out) -> bool {
        if self.memtable.bytes < self.setting.memtable {
            return true;
        }
        if self.jobs[FLUSH].is_some() || self.levels.waiting() >= self.setting.most_waiting() {
            return false;
        }
        // Buffered writes belong to the old memtable's segment.
        self.saved.log = self.log.write(out).or(self.saved.log);
        let mut next = self.next_file;
        let mut number = || {
            next += 1;
            next - 1
        };
        let file = number();
        self.log.rotate(file);
        if self.mistakes.early_cut {
            self.log.cut(file, &mut self.garbage);
        }
        let full = core::mem::take(&mut self.memtable);
        let entries: Vec<Entry> = full.entries.values().copied().collect();
        let set = (&self.setting, self.mistakes);
        self.jobs[FLUSH] = Some(Job::flush(&entries, file, set, &mut number));
        self.next_file = next;
        self.frozen = Some(Rc::new(full));
        true
    }

    pub fn fetched(&mut self, id: u32, blocks: &[Block], out: &mut Out) {
        if self.job_read == Some(id) {
            self.job_read = None;
            self.merge_read(blocks);
        } else if let Some((place, tasks)) = self.waiting.take(id) {
            let block = match blocks.first() {
                Some(Block::Data(entries)) => {
                    self.cache.put(place, entries.clone(), entry::bytes(entries));
                    entries.clone()
                }
                // The file was compacted away, or the block was never written.
                _ => Rc::default(),
            };
            for mut task in tasks {
                task.held.push((place, block.clone()));
                self.read(task, out);
            }
        }
        self.go_on(out);
    }

    fn merge_read(&mut self, blocks: &[Block]) {
        let mut next = self.next_file;
        let mut number = || {
            next += 1;
            next - 1
        };
        if let Some(job) = &mut self.jobs[MERGE] {
            job.busy = false;
            job.fetched(blocks, &self.levels, (&self.setting, self.mistakes), &mut number);
        }
        self.next_file = next;
    }

    pub fn landed(&mut self, out: &mut Out) {
        let Some(saved) = self.saves.pop_front() else { return };
        if let Some(seq) = saved.log {
            self.log.landed(seq, out);
        }
        for (job, own) in self.jobs.iter_mut().zip(saved.jobs) {
            if let Some(job) = job.as_mut().filter(|_| own) {
                job.busy = false;
            }
        }
        if let Some(job) = saved.lists {
            self.listed(job);
        }
        self.go_on(out);
    }

    /// Installs a job's output once its manifest is durable.
    fn listed(&mut self, at: usize) {
        let Some(job) = &mut self.jobs[at] else { return };
        job.listed = true;
        if let Some(levels) = self.next_levels.take() {
            self.levels = levels;
        }
        if let Some(file) = job.log {
            self.frozen = None;
            self.log.cut(file, &mut self.garbage);
        }
        let inputs = job.pick.iter().flat_map(|pick| &pick.inputs);
        for table in inputs.filter(|table| !job.output.iter().any(|it| it.file == table.file)) {
            self.cache.forget_file(table.file);
            self.garbage.push(Change::Remove(table.file));
        }
    }

    /// Advances background jobs, retries stalled writes and emits the write batch.
    fn go_on(&mut self, out: &mut Out) {
        for at in [FLUSH, MERGE] {
            self.work(at, out);
        }
        let waited = self.stalled.len();
        while !self.stalled.is_empty() && self.has_room(out) {
            if let Some((ticket, op)) = self.stalled.pop_front() {
                self.write(ticket, op, out);
            }
        }
        if self.stalled.len() < waited {
            out.work.push(Work::Resumed);
            if !self.stalled.is_empty() {
                out.work.push(Work::Stalled);
            }
        }
        self.work(FLUSH, out);
        self.saved.log = self.log.write(out).or(self.saved.log);
        out.changes.append(&mut self.garbage);
        if !out.changes.is_empty() {
            self.saves.push_back(core::mem::take(&mut self.saved));
        }
    }

    fn work(&mut self, at: usize, out: &mut Out) {
        if at == MERGE && self.jobs[MERGE].is_none() {
            let Some(pick) = self.levels.pick(&self.setting, &mut self.turns) else { return };
            let bytes = pick.inputs.iter().map(|table| table.bytes).sum();
            out.work.push(Work::Compacts(pick.from as u32, bytes));
            self.jobs[MERGE] = Some(Job::merge(pick));
        }
        let Some(job) = self.jobs[at].as_mut().filter(|job| !job.busy) else { return };
        if let Some(mut read) = job.next_read() {
            read.id = self.waiting.number();
            self.job_read = Some(read.id);
            job.busy = true;
            out.reads.push(read);
            return;
        }
        let early = at == FLUSH && self.mistakes.early_manifest;
        if !job.listed && (early || job.is_written()) {
            if self.next_levels.is_none() {
                job.busy = true;
                self.list(at, out);
            }
        } else if let Some(chunk) = job.next_write() {
            job.busy = true;
            self.saved.jobs[at] = true;
            out.changes.extend(chunk);
        } else {
            let bytes = job.output.iter().map(|table| table.bytes).sum();
            out.work.push(match &job.pick {
                None => Work::Flushed(bytes),
                Some(pick) => Work::Compacted(pick.from as u32, bytes),
            });
            self.jobs[at] = None;
        }
    }

    fn list(&mut self, at: usize, out: &mut Out) {
        let Some(job) = &self.jobs[at] else { return };
        let mut levels = self.levels.clone();
        match &job.pick {
            None => levels.flush(job.output.clone()),
            Some(pick) => levels.merge(pick, job.output.clone(), &self.setting),
        }
        let places = |runs: &Vec<levels::Run>| {
            let places = |run: &levels::Run| run.iter().map(|table| table.place()).collect();
            runs.iter().map(places).collect()
        };
        self.manifest = Manifest {
            number: self.manifest.number + 1,
            log: job.log.unwrap_or(self.manifest.log),
            seq: self.log.seq,
            levels: levels.runs.iter().map(places).collect(),
        };
        let place = Place { file: ROOTS, block: self.manifest.number % 2 };
        out.changes.push(Change::Write(place, Block::Manifest(Rc::new(self.manifest.clone()))));
        self.next_levels = Some(levels);
        self.saved.jobs[at] = true;
        self.saved.lists = Some(at);
    }

    /// The active and the frozen memtable.
    #[must_use]
    pub fn memtables(&self) -> (&Memtable, Option<&Memtable>) {
        (&self.memtable, self.frozen.as_deref())
    }

    #[must_use]
    pub fn levels(&self) -> &Levels {
        &self.levels
    }

    #[must_use]
    pub fn setting(&self) -> &Setting {
        &self.setting
    }

    /// The plan, bytes done and total bytes.
    #[must_use]
    pub fn merging(&self) -> Option<(&levels::Pick, u64, u64)> {
        let job = self.jobs[MERGE].as_ref()?;
        Some((job.pick.as_ref()?, job.done, job.all))
    }

    /// Bytes done and total bytes.
    #[must_use]
    pub fn flushing(&self) -> Option<(u64, u64)> {
        self.jobs[FLUSH].as_ref().map(|job| (job.done, job.all))
    }

    /// How many writes wait.
    #[must_use]
    pub fn stalled(&self) -> usize {
        self.stalled.len()
    }

    /// How many bytes the log has since the memtable began.
    #[must_use]
    pub fn log_bytes(&self) -> u64 {
        self.log.bytes
    }

    #[must_use]
    pub fn cached(&self) -> u64 {
        self.cache.bytes()
    }
}
