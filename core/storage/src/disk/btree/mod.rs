//! An update-in-place B+ tree with a buffer pool and a logical redo log.
//!
//! Full pages split; leaves are never merged. Disk pages change only during checkpoints, so
//! recovery replays the WAL on the last checkpoint. Writes stall while the pool is full of dirty
//! pages.
//!
//! **Invariant:** a page is overwritten only after its changes are in the WAL and a copy is in the
//! journal, a file of full page images that protects against torn writes.
//!
//! `bugs` switches on deliberate defects, which the simulator's checkers must detect. The tree does
//! no I/O: it appends reads and file changes to `out`, and the changes of one call form a *batch*.

pub mod checkpoint;
pub mod page;
pub mod pool;

use super::engine::{BackgroundEvent, EngineOutput, StorageBugs, StorageOp, StorageResponse};
use super::entry::{Entry, Key};
use super::files::{Block, BlockAddr, FIRST_DYNAMIC_FILE, FileChange, Files, PAGE_FILE, ROOT_FILE};
use super::pending_reads::{PendingReads, Task};
use super::wal::Wal;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use checkpoint::{Checkpoint, CheckpointStep};
use page::{Page, PageId, PageKind, Superblock};
use pool::BufferPool;

// Values for the `is_dirty` argument of `BufferPool::put`.
const DIRTY: bool = true;
const CLEAN: bool = false;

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

#[derive(Clone, Debug)]
pub struct Btree {
    config: BtreeConfig,
    bugs: StorageBugs,
    wal: Wal,
    pool: BufferPool,
    root_page: PageId,
    next_page: PageId,
    next_file: u32,
    /// The latest durable superblock, which names the root, journal and WAL start of a checkpoint.
    superblock: Superblock,
    checkpoint: Option<Checkpoint>,
    checkpoint_io_in_flight: bool,
    pending_reads: PendingReads,
    /// Key range and parent height of each page being read, for validation.
    expected_pages: Vec<(PageId, (Key, Key), u32)>,
    in_flight_batches: VecDeque<BatchInfo>,
    /// The batch being assembled.
    batch: BatchInfo,
    /// Writes that wait for a checkpoint to free space in the pool.
    stalled: VecDeque<Task>,
    pending_file_removals: Vec<FileChange>,
}

fn page_addr(id: PageId) -> BlockAddr {
    BlockAddr { file: PAGE_FILE, block: id }
}

impl Btree {
    /// Recovers the tree; also returns the number of bytes read.
    #[must_use]
    pub fn open(config: BtreeConfig, bugs: StorageBugs, files: &Files) -> (Self, u64) {
        // `ROOT_FILE` has two superblock slots, which checkpoints write alternately.
        let superblock = |block| match files.block(BlockAddr { file: ROOT_FILE, block }) {
            Some(Block::Superblock(superblock)) => Some(*superblock),
            _ => None,
        };
        let newest = [superblock(0), superblock(1)]
            .into_iter()
            .flatten()
            .max_by_key(|it| it.checkpoint_number);
        let superblock = newest.unwrap_or(Superblock { next_page: 1, ..Superblock::default() });
        let mut pool =
            BufferPool::new((config.cache_bytes / u64::from(config.page_bytes.max(1))) as usize);
        if newest.is_none() {
            let (root_id, full_range) = (0, (0, Key::MAX));
            pool.put(Rc::new(Page::leaf(root_id, full_range, config.page_bytes)), DIRTY);
        }
        let mut bytes_read = Superblock::BYTES;
        // Redo in-place writes that may not have completed.
        for block in superblock.journal_file.into_iter().flat_map(|file| files.intact_prefix(file))
        {
            if let Block::Page(page) = block {
                bytes_read += block.bytes();
                pool.put(page.clone(), DIRTY);
            }
        }
        let (entries, wal_segments) =
            Wal::recover(files, superblock.first_wal_segment.max(FIRST_DYNAMIC_FILE));
        let file_ids = files.file_ids();
        // IDs below `FIRST_DYNAMIC_FILE` belong to permanent files, such as the page file.
        let is_live = |file: &u32| {
            *file < FIRST_DYNAMIC_FILE
                || wal_segments.contains(file)
                || superblock.journal_file == Some(*file)
        };
        let garbage =
            file_ids.iter().filter(|file| !is_live(file)).map(|file| FileChange::Remove(*file));
        let pending_file_removals = garbage.collect();
        let new_wal_segment =
            file_ids.last().map_or(FIRST_DYNAMIC_FILE, |last| FIRST_DYNAMIC_FILE.max(last + 1));
        let seq = entries.iter().map(|entry| entry.seq).fold(superblock.last_seq, u32::max);
        let mut tree = Self {
            wal: Wal::new(wal_segments, new_wal_segment, seq, bugs.early_ack),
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
        for entry in entries {
            bytes_read += entry.bytes();
            while let Err(id) = tree.find_leaf(entry.key, /* pages_accessed */ &mut 0) {
                let block = files.block(page_addr(id));
                bytes_read += u64::from(config.page_bytes);
                tree.load_page(id, block);
            }
            tree.put(entry);
        }
        (tree, bytes_read)
    }

    /// Returns the key's leaf and that leaf's inclusive upper key bound. `Err` is an uncached page
    /// on the path, which must be read before retrying.
    fn find_leaf(&mut self, key: Key, pages_accessed: &mut u32) -> Result<(Rc<Page>, Key), PageId> {
        let (mut id, mut key_range, mut parent_height) = (self.root_page, (0, Key::MAX), u32::MAX);
        loop {
            let Some(page) = self.pool.get(id) else {
                if !self.expected_pages.iter().any(|(existing, ..)| *existing == id) {
                    self.expected_pages.push((id, key_range, parent_height));
                }
                return Err(id);
            };
            if page.height >= parent_height {
                // Only corruption breaks the height order. Replace the page so that the descent
                // terminates.
                self.pool.put(Rc::new(Page::leaf(id, key_range, self.config.page_bytes)), DIRTY);
                continue;
            }
            *pages_accessed += 1;
            parent_height = page.height;
            match page.child(key, key_range) {
                Some((child, child_range)) => (id, key_range) = (child, child_range),
                None => return Ok((page.clone(), key_range.1)),
            }
        }
    }

    /// Caches a fetched page. One that contradicts its parent is corrupt and becomes an empty leaf.
    fn load_page(&mut self, id: PageId, block: Option<&Block>) {
        let index = self.expected_pages.iter().position(|(existing, ..)| *existing == id);
        let Some((_, key_range, parent_height)) =
            index.map(|index| self.expected_pages.swap_remove(index))
        else {
            return;
        };
        let intact = match block {
            Some(Block::Page(page)) => Some(page.clone()),
            _ => None,
        };
        let matches_parent =
            |page: &Rc<Page>| page.height < parent_height && (page.low, page.high) == key_range;
        let is_root = id == self.root_page;
        let page = intact.filter(|page| is_root || matches_parent(page));
        let page =
            page.unwrap_or_else(|| Rc::new(Page::leaf(id, key_range, self.config.page_bytes)));
        self.pool.put(page, CLEAN);
    }

    /// Applies an entry to its leaf, which must be cached, and splits overfull pages.
    fn put(&mut self, entry: Entry) {
        let mut path = Vec::new();
        let mut id = self.root_page;
        let full_range = (0, Key::MAX);
        while let Some((child, _)) =
            self.pool.get(id).and_then(|page| page.child(entry.key, full_range))
        {
            path.push(id);
            id = child;
        }
        let Some(page) = self.pool.get_mut(id) else { return };
        let PageKind::Leaf(entries) = &mut page.kind else { return };
        // After an append to the rightmost leaf, a split moves only the last entry, so that
        // sequential inserts leave full pages.
        let mut is_rightmost_append = false;
        // Only the length of a value is simulated. An entry without one is a delete.
        match (entries.binary_search_by_key(&entry.key, |existing| existing.key), entry.value_len) {
            (Ok(index), Some(_)) => entries[index] = entry,
            (Ok(index), None) => drop(entries.remove(index)),
            (Err(index), Some(_)) => {
                is_rightmost_append = index > 0 && index == entries.len() && page.high == Key::MAX;
                entries.insert(index, entry);
            }
            (Err(_), None) => {}
        }
        while let Some(page) = self.pool.get_mut(id).filter(|page| page.needs_split()) {
            let upper = page.split(self.next_page, is_rightmost_append);
            let (low, height) = (page.low, page.height);
            self.next_page += 1;
            let separator = (upper.low, upper.id);
            self.pool.put(Rc::new(upper), DIRTY);
            let Some(parent) = path.pop() else {
                let (root_page, size) = (self.next_page, self.config.page_bytes);
                self.next_page += 1;
                let kind = PageKind::Inner(Vec::from([(low, id), separator]));
                let page =
                    Page { id: root_page, height: height + 1, low: 0, high: Key::MAX, size, kind };
                self.pool.put(Rc::new(page), DIRTY);
                self.root_page = root_page;
                return;
            };
            if let Some(PageKind::Inner(children)) =
                self.pool.get_mut(parent).map(|page| &mut page.kind)
            {
                let index = children.partition_point(|(low, _)| *low <= separator.0);
                children.insert(index, separator);
            }
            id = parent;
        }
    }

    pub fn submit(&mut self, op_id: u32, op: StorageOp, out: &mut EngineOutput) {
        self.run_task(Task::new(op_id, op), out);
        self.advance(out);
    }

    /// Runs an operation until it completes or misses the buffer pool.
    /// `task.resume_key` is the operation's key, and advances leaf by leaf during a scan.
    fn run_task(&mut self, mut task: Task, out: &mut EngineOutput) {
        loop {
            let mut accessed = 0;
            let (leaf, high) = match self.find_leaf(task.resume_key, &mut accessed) {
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
            task.cost.blocks_accessed += accessed;
            if task.op.is_write() {
                drop(leaf);
                return self.write(task, out);
            }
            let PageKind::Leaf(entries) = &leaf.kind else { return };
            let (from, StorageOp::Scan { limit: count, .. }) = (task.op.key(), task.op) else {
                let key = task.op.key();
                let found = entries.binary_search_by_key(&key, |entry| entry.key);
                let response = StorageResponse::GetResult(found.ok().map(|index| entries[index]));
                // Delay the response until the write that it reveals is durable.
                let depends_on = self.wal.last_unsynced(key, key);
                return self
                    .wal
                    .respond_when_durable(task.op_id, response, task.cost, depends_on, out);
            };
            task.scan_results.extend(entries.iter().filter(|entry| entry.key >= task.resume_key));
            if task.scan_results.len() >= count as usize || high == Key::MAX {
                task.scan_results.truncate(count as usize);
                let depends_on = self.wal.last_unsynced_in_scan(from, count, &task.scan_results);
                let response = StorageResponse::Scanned(task.scan_results);
                return self
                    .wal
                    .respond_when_durable(task.op_id, response, task.cost, depends_on, out);
            }
            task.resume_key = high + 1;
        }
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
        let len =
            if let StorageOp::Put { value_len: len, .. } = task.op { Some(len) } else { None };
        let entry = self.wal.append(task.op.key(), len);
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

    pub fn on_read_complete(&mut self, id: u32, blocks: &[Block], out: &mut EngineOutput) {
        if let Some((addr, tasks)) = self.pending_reads.take(id) {
            self.load_page(addr.block, blocks.first());
            for task in tasks {
                self.run_task(task, out);
            }
        }
        self.advance(out);
    }

    pub fn on_write_complete(&mut self, out: &mut EngineOutput) {
        let Some(batch) = self.in_flight_batches.pop_front() else { return };
        if let Some(seq) = batch.wal_seq {
            self.wal.on_durable(seq, out);
        }
        self.checkpoint_io_in_flight &= !batch.has_checkpoint_step;
        if let Some(superblock) = batch.superblock {
            let previous = core::mem::replace(&mut self.superblock, superblock);
            self.pending_file_removals.extend(previous.journal_file.map(FileChange::Remove));
            self.wal.truncate_before(superblock.first_wal_segment, &mut self.pending_file_removals);
        }
        self.advance(out);
    }

    /// Advances the checkpoint, retries stalled writes and emits the write batch.
    fn advance(&mut self, out: &mut EngineOutput) {
        let is_checkpoint_due = self.wal.active_segment_bytes >= self.config.max_wal_bytes
            || self.pool.dirty_pages * 2 >= self.pool.capacity();
        if self.checkpoint.is_none() && is_checkpoint_due {
            self.begin_checkpoint(out);
        }
        if let Some(checkpoint) = self.checkpoint.as_mut().filter(|_| !self.checkpoint_io_in_flight)
        {
            self.checkpoint_io_in_flight = true;
            match checkpoint.next_step() {
                Some(CheckpointStep::Pages(changes)) => {
                    self.batch.has_checkpoint_step = true;
                    out.changes.extend(changes);
                }
                Some(CheckpointStep::Superblock(superblock)) => {
                    (self.batch.has_checkpoint_step, self.batch.superblock) =
                        (true, Some(superblock));
                    let addr =
                        BlockAddr { file: ROOT_FILE, block: superblock.checkpoint_number % 2 };
                    out.changes.push(FileChange::Write(addr, Block::Superblock(superblock)));
                }
                None => {
                    out.events.push(BackgroundEvent::Checkpointed { pages: checkpoint.page_count });
                    self.pool.end_checkpoint();
                    (self.checkpoint, self.checkpoint_io_in_flight) = (None, false);
                }
            }
        }
        if !self.stalled.is_empty() && !self.is_full() {
            out.events.push(BackgroundEvent::WritesResumed);
            for task in core::mem::take(&mut self.stalled) {
                self.run_task(task, out);
            }
        }
        self.batch.wal_seq = self.wal.flush(out).or(self.batch.wal_seq);
        out.changes.append(&mut self.pending_file_removals);
        if !out.changes.is_empty() {
            self.in_flight_batches.push_back(core::mem::take(&mut self.batch));
        }
    }

    fn begin_checkpoint(&mut self, out: &mut EngineOutput) {
        self.batch.wal_seq = self.wal.flush(out).or(self.batch.wal_seq);
        let wal_segment = self.next_file;
        self.wal.rotate(wal_segment);
        // One file for the new WAL segment and one for the journal.
        self.next_file += 2;
        if self.bugs.early_wal_truncation {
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
    pub fn root_and_page_count(&self) -> (PageId, u32) {
        (self.root_page, self.next_page)
    }

    /// Number of levels above the leaves.
    #[must_use]
    pub fn height(&self) -> u32 {
        self.pool.peek(self.root_page).map_or(0, |(page, _)| page.height)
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

    /// WAL bytes written since the last checkpoint began.
    #[must_use]
    pub fn wal_bytes(&self) -> u64 {
        self.wal.active_segment_bytes
    }
}
