//! An update-in-place B+ tree with a buffer pool and a logical redo log.
//!
//! An operation descends from the root to the leaf for its key. If a page on the way is not in the
//! buffer pool (`pool`), the operation waits for it to be read and then starts again. An overfull
//! page splits in two and adds a key to its parent, which may split in turn. Pages are never
//! merged.
//!
//! Writing a whole page for every small change would be slow. A write therefore changes its leaf
//! only in memory, and is made durable by the WAL. From time to time, a *checkpoint* writes all
//! changed pages (`checkpoint`) and lets the WAL start afresh. For example, a hundred puts to one
//! leaf cost a hundred small log entries, but the page is written only at the next checkpoint.
//! Recovery replays the WAL on the last checkpoint. Writes stall while the pool is full of changed
//! pages.
//!
//! **Invariant:** a page is overwritten only after its changes are in the WAL and a copy is in the
//! journal, a file of full page images that protects against torn writes.
//!
//! The parent module defines the terms.

pub mod checkpoint;
pub mod page;
pub mod pool;

use super::engine::{
    BackgroundEvent, EngineOutput, Recovered, StorageBugs, StorageOp, StorageResponse,
};
use super::entry::{Entry, Key};
use super::files::{
    Block, BlockAddr, FIRST_DYNAMIC_FILE, FileChange, Files, PAGE_FILE, ROOT_FILE, ROOT_SLOTS,
};
use super::pending_reads::{PendingRead, PendingReads, Task};
use super::wal::{RecoveredWal, Wal};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use checkpoint::{Checkpoint, CheckpointStep};
use page::{KeyRange, Page, PageId, PageKind, PageRef, Superblock};
use pool::BufferPool;

/// The root of a new tree, which is an empty leaf.
const FIRST_ROOT_PAGE: PageId = 0;

/// Stands in for the height of the root's parent, so that a root of any height is valid.
const ABOVE_ROOT: u32 = u32::MAX;

/// The settings of a B+ tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BtreeConfig {
    pub page_bytes: u32,
    /// Buffer pool size in bytes.
    pub cache_bytes: u64,
    /// WAL size in bytes that triggers a checkpoint.
    pub max_wal_bytes: u64,
}

/// Describes a write batch, for handling its completion.
#[derive(Clone, Copy, Debug, Default)]
struct BatchInfo {
    /// Highest WAL sequence number in the batch.
    wal_seq: Option<u32>,
    has_checkpoint_step: bool,
    /// The superblock that the batch writes, if any.
    superblock: Option<Superblock>,
}

/// What a parent says about a page that is being read, against which the page is validated.
#[derive(Clone, Copy, Debug)]
struct ExpectedPage {
    page: PageRef,
    parent_height: u32,
}

/// The end of a descent.
struct FoundLeaf {
    leaf: Rc<Page>,
    /// The highest key for which the leaf is responsible.
    high: Key,
    pages_accessed: u32,
}

/// The in-memory state of a B+ tree, all of which a crash loses.
#[derive(Clone, Debug)]
pub struct Btree {
    config: BtreeConfig,
    bugs: StorageBugs,
    wal: Wal,
    pool: BufferPool,
    root_page: PageId,
    /// The next page ID to allocate. Pages are never freed.
    next_page: PageId,
    next_file: u32,
    /// The latest durable superblock, which names the root, journal and WAL start of a checkpoint.
    superblock: Superblock,
    checkpoint: Option<Checkpoint>,
    checkpoint_io_in_flight: bool,
    pending_reads: PendingReads,
    /// One entry for each page that a descent has missed and that has not been loaded yet.
    expected_pages: Vec<ExpectedPage>,
    in_flight_batches: VecDeque<BatchInfo>,
    /// The batch being assembled.
    batch: BatchInfo,
    /// Writes that wait for a checkpoint to free space in the pool.
    stalled: VecDeque<Task>,
    /// Removals of obsolete files, to be issued with the next batch.
    pending_file_removals: Vec<FileChange>,
}

fn page_addr(id: PageId) -> BlockAddr {
    BlockAddr { file: PAGE_FILE, block: id }
}

impl Btree {
    /// Recovers the tree from the last checkpoint and the WAL after it.
    #[must_use]
    pub fn open(config: BtreeConfig, bugs: StorageBugs, files: &Files) -> Recovered<Self> {
        let superblocks = files.root_blocks().filter_map(|block| match block {
            Block::Superblock(superblock) => Some(*superblock),
            _ => None,
        });
        let newest = superblocks.max_by_key(|superblock| superblock.checkpoint_number);
        let superblock = newest.unwrap_or(Superblock {
            root_page: FIRST_ROOT_PAGE,
            next_page: FIRST_ROOT_PAGE + 1,
            ..Superblock::default()
        });
        let mut pool =
            BufferPool::new((config.cache_bytes / u64::from(config.page_bytes.max(1))) as usize);
        if newest.is_none() {
            pool.put_dirty(Rc::new(Page::leaf(FIRST_ROOT_PAGE, KeyRange::ALL, config.page_bytes)));
        }
        let mut bytes_read = Superblock::BYTES;
        // Redo in-place writes that may not have completed.
        for block in superblock.journal_file.into_iter().flat_map(|file| files.intact_prefix(file))
        {
            if let Block::Page(page) = block {
                bytes_read += block.bytes();
                pool.put_dirty(page.clone());
            }
        }
        let RecoveredWal { entries, segments: wal_segments } =
            Wal::recover(files, superblock.first_wal_segment.max(FIRST_DYNAMIC_FILE));
        let is_live =
            |file: u32| wal_segments.contains(&file) || superblock.journal_file == Some(file);
        let pending_file_removals = files.removals_of_garbage(is_live);
        let new_wal_segment = files.unused_file_id();
        let seq = entries.iter().map(|entry| entry.seq).fold(superblock.last_seq, u32::max);
        let mut tree = Self {
            wal: Wal::new(wal_segments, new_wal_segment, seq, bugs.early_ack)
                .with_recovered_writes(entries.len()),
            config,
            bugs,
            pool,
            root_page: superblock.root_page,
            next_page: superblock.next_page,
            next_file: new_wal_segment + 1,
            superblock,
            checkpoint: None,
            checkpoint_io_in_flight: false,
            pending_reads: PendingReads::default(),
            expected_pages: Vec::new(),
            in_flight_batches: VecDeque::new(),
            batch: BatchInfo::default(),
            stalled: VecDeque::new(),
            pending_file_removals,
        };
        // Replay the WAL. Recovery reads the pages that it needs directly from `files`.
        for entry in entries {
            bytes_read += entry.bytes();
            while let Err(id) = tree.find_leaf(entry.key) {
                let block = files.block(page_addr(id));
                bytes_read += u64::from(config.page_bytes);
                tree.load_page(id, block);
            }
            tree.put(entry);
        }
        Recovered { engine: tree, bytes_read }
    }

    /// Descends to the key's leaf. `Err` is an uncached page on the path, which must be read and
    /// passed to `load_page` before retrying.
    fn find_leaf(&mut self, key: Key) -> Result<FoundLeaf, PageId> {
        let mut current = PageRef { id: self.root_page, keys: KeyRange::ALL };
        let mut parent_height = ABOVE_ROOT;
        let mut pages_accessed = 0;
        loop {
            let Some(page) = self.pool.get(current.id) else {
                if !self.expected_pages.iter().any(|expected| expected.page.id == current.id) {
                    self.expected_pages.push(ExpectedPage { page: current, parent_height });
                }
                return Err(current.id);
            };
            if page.height >= parent_height {
                // Only corruption breaks the height order. Replace the page so that the descent
                // terminates.
                let empty = Page::leaf(current.id, current.keys, self.config.page_bytes);
                self.pool.put_dirty(Rc::new(empty));
                continue;
            }
            pages_accessed += 1;
            parent_height = page.height;
            let Some(child) = page.child(key, current.keys) else {
                return Ok(FoundLeaf {
                    leaf: page.clone(),
                    high: current.keys.high,
                    pages_accessed,
                });
            };
            current = child;
        }
    }

    /// Caches a fetched page. One that is torn or contradicts its parent becomes an empty leaf, so
    /// that a planted bug shows as lost data and not as a panic.
    fn load_page(&mut self, id: PageId, block: Option<&Block>) {
        let index = self.expected_pages.iter().position(|expected| expected.page.id == id);
        let Some(index) = index else { return };
        let expected = self.expected_pages.swap_remove(index);
        let keys = expected.page.keys;
        let matches_parent = |page: &Page| {
            page.height < expected.parent_height && page.low == keys.low && page.high == keys.high
        };
        let page = match block {
            Some(Block::Page(page)) if id == self.root_page || matches_parent(page) => page.clone(),
            _ => Rc::new(Page::leaf(id, keys, self.config.page_bytes)),
        };
        self.pool.put_clean(page);
    }

    /// Applies an entry to its leaf, which must be cached, and splits overfull pages.
    fn put(&mut self, entry: Entry) {
        // Descend again to record the path, which a split follows upwards. Only the IDs of the
        // children matter here, so any key range will do for `Page::child`.
        let mut ancestors = Vec::new();
        let mut id = self.root_page;
        while let Some(child) =
            self.pool.get(id).and_then(|page| page.child(entry.key, KeyRange::ALL))
        {
            ancestors.push(id);
            id = child.id;
        }
        let Some(page) = self.pool.get_mut(id) else { return };
        let PageKind::Leaf(entries) = &mut page.kind else { return };
        // After an append to the rightmost leaf, a split moves only the last entry, so that
        // sequential inserts leave full pages.
        let mut is_rightmost_append = false;
        match entries.binary_search_by_key(&entry.key, |existing| existing.key) {
            Ok(index) if entry.is_tombstone() => {
                entries.remove(index);
            }
            Ok(index) => entries[index] = entry,
            Err(_) if entry.is_tombstone() => {}
            Err(index) => {
                is_rightmost_append = index > 0 && index == entries.len() && page.high == Key::MAX;
                entries.insert(index, entry);
            }
        }
        self.split_upwards(id, ancestors, is_rightmost_append);
    }

    /// Splits the page `id` if it is overfull, and then those of its `ancestors` that this
    /// overfills. They are listed from the root down. `at_end` is passed on to `Page::split`.
    fn split_upwards(&mut self, mut id: PageId, mut ancestors: Vec<PageId>, at_end: bool) {
        while let Some(page) = self.pool.get_mut(id).filter(|page| page.needs_split()) {
            let upper = page.split(self.next_page, at_end);
            let (low, height) = (page.low, page.height);
            self.next_page += 1;
            let (upper_low, upper_id) = (upper.low, upper.id);
            self.pool.put_dirty(Rc::new(upper));
            let Some(parent) = ancestors.pop() else {
                // The root has split, so the tree grows by a new root above the two halves.
                let root_page = self.next_page;
                let size = self.config.page_bytes;
                self.next_page += 1;
                let kind = PageKind::Inner(Vec::from([(low, id), (upper_low, upper_id)]));
                let page =
                    Page { id: root_page, height: height + 1, low: 0, high: Key::MAX, size, kind };
                self.pool.put_dirty(Rc::new(page));
                self.root_page = root_page;
                return;
            };
            if let Some(PageKind::Inner(children)) =
                self.pool.get_mut(parent).map(|page| &mut page.kind)
            {
                let index = children.partition_point(|(child_low, _)| *child_low <= upper_low);
                children.insert(index, (upper_low, upper_id));
            }
            id = parent;
        }
    }

    /// Starts an operation; see `DiskEngine::submit`.
    pub fn submit(&mut self, op_id: u32, op: StorageOp, out: &mut EngineOutput) {
        let task = Task::new(op_id, op);
        if op.is_write() && !self.stalled.is_empty() {
            self.stalled.push_back(task);
        } else {
            self.run_task(task, out);
        }
        self.advance(out);
    }

    /// Runs an operation until it completes or misses the buffer pool.
    /// `task.resume_key` is the operation's key, and advances leaf by leaf during a scan.
    fn run_task(&mut self, mut task: Task, out: &mut EngineOutput) {
        loop {
            let FoundLeaf { leaf, high, pages_accessed } = match self.find_leaf(task.resume_key) {
                Ok(found) => found,
                Err(id) => {
                    let bytes = u64::from(self.config.page_bytes);
                    return self.pending_reads.wait_for_block(
                        task,
                        page_addr(id),
                        bytes,
                        &mut out.reads,
                    );
                }
            };
            task.cost.blocks_accessed += pages_accessed;
            if task.op.is_write() {
                // A second reference to the leaf would make the write copy it.
                drop(leaf);
                return self.write(task, out);
            }
            // A descent ends only at a leaf, so this always matches.
            let PageKind::Leaf(entries) = &leaf.kind else { return };
            let StorageOp::Scan { start, limit } = task.op else {
                return self.answer_get(&task, entries, out);
            };
            task.scan_results.extend(entries.iter().filter(|entry| entry.key >= task.resume_key));
            // Leaves have no sibling links. Unless the scan has enough entries or has reached the
            // last leaf, it descends again to the first key after this leaf.
            if task.scan_results.len() >= limit as usize || high == Key::MAX {
                return self.answer_scan(task, start, limit, out);
            }
            task.resume_key = high + 1;
        }
    }

    /// Answers a get from the `entries` of its leaf, once the write that it reveals is durable.
    fn answer_get(&mut self, task: &Task, entries: &[Entry], out: &mut EngineOutput) {
        let key = task.op.key();
        let found = entries.binary_search_by_key(&key, |entry| entry.key);
        let response = StorageResponse::GetResult(found.ok().map(|index| entries[index]));
        let depends_on = self.wal.last_unsynced(key, key);
        self.wal.respond_when_durable(task.op_id, response, task.cost, depends_on, out);
    }

    /// Answers a scan that has collected its entries, once the writes that it reveals are durable.
    fn answer_scan(&mut self, mut task: Task, start: Key, limit: u32, out: &mut EngineOutput) {
        task.scan_results.truncate(limit as usize);
        let depends_on = self.wal.last_unsynced_in_scan(start, limit, &task.scan_results);
        let response = StorageResponse::Scanned(task.scan_results);
        self.wal.respond_when_durable(task.op_id, response, task.cost, depends_on, out);
    }

    /// Logs and applies a write, or stalls it if the pool is full.
    fn write(&mut self, task: Task, out: &mut EngineOutput) {
        if self.is_full() {
            if self.stalled.is_empty() {
                out.events.push(BackgroundEvent::WritesStalled);
            }
            self.stalled.push_back(task);
            return;
        }
        let entry = self.wal.append(task.op.key(), task.op.value_len());
        self.put(entry);
        let response = StorageResponse::Written(entry);
        self.wal.respond_when_durable(task.op_id, response, task.cost, Some(entry.seq), out);
    }

    /// Whether pages that cannot be evicted, being dirty or part of the running checkpoint, fill
    /// the pool. False if no checkpoint is running: only the end of one frees pages, so a stalled
    /// write would have nothing to wait for.
    fn is_full(&self) -> bool {
        self.checkpoint.is_some()
            && self.pool.dirty_pages + self.pool.checkpoint_pages >= self.pool.capacity()
    }

    /// Caches a page that has been read, and runs the operations that waited for it.
    pub fn on_read_complete(&mut self, id: u32, blocks: &[Block], out: &mut EngineOutput) {
        if let Some(PendingRead { addr, tasks }) = self.pending_reads.take(id) {
            self.load_page(addr.block, blocks.first());
            for task in tasks {
                self.run_task(task, out);
            }
        }
        self.advance(out);
    }

    /// Reports that the oldest batch in flight is durable.
    pub fn on_write_complete(&mut self, out: &mut EngineOutput) {
        let Some(batch) = self.in_flight_batches.pop_front() else { return };
        if let Some(seq) = batch.wal_seq {
            self.wal.on_durable(seq, out);
        }
        if batch.has_checkpoint_step {
            self.checkpoint_io_in_flight = false;
        }
        // Recovery now starts from the new checkpoint, so the old journal and WAL are obsolete.
        if let Some(superblock) = batch.superblock {
            let previous = core::mem::replace(&mut self.superblock, superblock);
            self.pending_file_removals.extend(previous.journal_file.map(FileChange::Remove));
            self.wal.truncate_before(superblock.first_wal_segment, &mut self.pending_file_removals);
        }
        self.advance(out);
    }

    /// Advances the checkpoint, retries stalled writes and emits the write batch.
    fn advance(&mut self, out: &mut EngineOutput) {
        // Starting when half of the pool is dirty leaves the other half for writes in the meantime.
        let is_checkpoint_due = self.wal.active_segment_bytes >= self.config.max_wal_bytes
            || self.pool.dirty_pages * 2 >= self.pool.capacity();
        if self.checkpoint.is_none() && is_checkpoint_due {
            self.begin_checkpoint(out);
        }
        self.step_checkpoint(out);
        self.resume_writes(out);
        self.batch.wal_seq = self.wal.flush(out).or(self.batch.wal_seq);
        out.changes.append(&mut self.pending_file_removals);
        if !out.changes.is_empty() {
            self.in_flight_batches.push_back(core::mem::take(&mut self.batch));
        }
    }

    /// Resumes as many stalled writes as the pool has room for. If all resumed at once, most would
    /// read their leaf only to stall again, and those wasted reads would keep the disk overloaded.
    fn resume_writes(&mut self, out: &mut EngineOutput) {
        while !self.stalled.is_empty() && !self.is_full() {
            let reading = self.pending_reads.tasks().filter(|task| task.op.is_write()).count();
            let claimed = self.pool.dirty_pages + self.pool.checkpoint_pages + reading;
            // Each of those reads ends with another call, so the queue cannot be forgotten.
            if reading > 0 && claimed >= self.pool.capacity() {
                return;
            }
            let Some(task) = self.stalled.pop_front() else { return };
            if self.stalled.is_empty() {
                out.events.push(BackgroundEvent::WritesResumed);
            }
            self.run_task(task, out);
        }
    }

    /// Issues the running checkpoint's next write once the previous one is durable, or ends it.
    fn step_checkpoint(&mut self, out: &mut EngineOutput) {
        if self.checkpoint_io_in_flight {
            return;
        }
        let Some(checkpoint) = &mut self.checkpoint else { return };
        let Some(step) = checkpoint.next_step() else {
            out.events.push(BackgroundEvent::Checkpointed { pages: checkpoint.page_count });
            self.pool.end_checkpoint();
            self.checkpoint = None;
            return;
        };
        self.checkpoint_io_in_flight = true;
        self.batch.has_checkpoint_step = true;
        match step {
            CheckpointStep::Pages(changes) => out.changes.extend(changes),
            CheckpointStep::Superblock(superblock) => {
                self.batch.superblock = Some(superblock);
                let addr =
                    BlockAddr { file: ROOT_FILE, block: superblock.checkpoint_number % ROOT_SLOTS };
                out.changes.push(FileChange::Write(addr, Block::Superblock(superblock)));
            }
        }
    }

    /// Takes a snapshot of the dirty pages, and starts a new WAL segment for the writes after it.
    fn begin_checkpoint(&mut self, out: &mut EngineOutput) {
        self.batch.wal_seq = self.wal.flush(out).or(self.batch.wal_seq);
        let wal_segment = self.next_file;
        self.wal.rotate(wal_segment);
        // One file for the new WAL segment and one for the journal.
        self.next_file += 2;
        if self.bugs.early_wal_truncation {
            // Planted bug: delete the old WAL before the checkpoint is durable.
            self.wal.truncate_before(wal_segment, &mut self.pending_file_removals);
        }
        let pages = self.pool.begin_checkpoint();
        out.events.push(BackgroundEvent::CheckpointStarted { pages: pages.len() as u32 });
        let superblock = Superblock {
            checkpoint_number: self.superblock.checkpoint_number + 1,
            root_page: self.root_page,
            next_page: self.next_page,
            first_wal_segment: wal_segment,
            last_seq: self.wal.last_seq,
            journal_file: (!self.bugs.no_journal).then_some(wal_segment + 1),
        };
        self.checkpoint = Some(Checkpoint::new(&pages, superblock));
    }

    #[must_use]
    pub fn pool(&self) -> &BufferPool {
        &self.pool
    }

    #[must_use]
    pub fn root_page(&self) -> PageId {
        self.root_page
    }

    #[must_use]
    pub fn page_count(&self) -> u32 {
        self.next_page
    }

    /// Number of levels above the leaves. After a recovery, this is 0 until the root has been read.
    #[must_use]
    pub fn height(&self) -> u32 {
        self.pool.peek(self.root_page).map_or(0, |page| page.height)
    }

    #[must_use]
    pub fn config(&self) -> &BtreeConfig {
        &self.config
    }

    #[must_use]
    pub fn checkpoint(&self) -> Option<&Checkpoint> {
        self.checkpoint.as_ref()
    }

    #[must_use]
    pub fn stalled_writes(&self) -> usize {
        self.stalled.len()
    }

    /// The writes that the WAL keeps until a checkpoint covers them.
    #[must_use]
    pub fn logged_writes(&self) -> u64 {
        self.wal.write_count()
    }
}
