//! An update-in-place B+ tree with a buffer pool and a logical redo log.
//!
//! Full pages split; leaves are never merged. Disk pages change only during checkpoints, so
//! recovery replays the WAL on the last checkpoint. Writes stall while the pool is full of dirty
//! pages.
//!
//! **Invariant:** a page is overwritten only after its changes are in the WAL and a copy is in the
//! journal.

pub mod checkpoint;
pub mod page;
pub mod pool;

use super::engine::{Answer, Mistakes, Op, Out, Work};
use super::entry::{Entry, Key};
use super::files::{Block, Change, FIRST, Files, PAGES, Place, ROOTS};
use super::log::Log;
use super::wait::{Task, Waiting};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use checkpoint::{Checkpoint, Step};
use page::{Kind, Page, PageId, TreeRoot};
use pool::Pool;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Page size in bytes.
    pub page: u32,
    /// Buffer pool size in bytes.
    pub cache: u64,
    /// WAL size in bytes that triggers a checkpoint.
    pub log: u64,
}

/// Describes a write batch, for handling its completion.
#[derive(Clone, Copy, Debug, Default)]
struct Saved {
    /// Highest WAL sequence number in the batch.
    log: Option<u32>,
    /// Whether the batch contains a checkpoint step.
    step: bool,
    root: Option<TreeRoot>,
}

#[derive(Clone, Debug)]
pub struct Btree {
    setting: Setting,
    mistakes: Mistakes,
    log: Log,
    pool: Pool,
    top: PageId,
    next_page: PageId,
    next_file: u32,
    root: TreeRoot,
    checkpoint: Option<Checkpoint>,
    /// A checkpoint step is in flight.
    busy: bool,
    waiting: Waiting,
    /// Key range and parent height of each page being read, for validation.
    wanted: Vec<(PageId, (Key, Key), u32)>,
    saves: VecDeque<Saved>,
    /// The batch being assembled.
    saved: Saved,
    stalled: VecDeque<Task>,
    /// Files that are to be deleted.
    garbage: Vec<Change>,
}

fn place(id: PageId) -> Place {
    Place { file: PAGES, block: id }
}

impl Btree {
    /// Recovers the tree; also returns the number of bytes read.
    #[must_use]
    pub fn open(setting: Setting, mistakes: Mistakes, files: &Files) -> (Self, u64) {
        let root = |block| match files.block(Place { file: ROOTS, block }) {
            Some(Block::Root(root)) => Some(*root),
            _ => None,
        };
        let newest = [root(0), root(1)].into_iter().flatten().max_by_key(|it| it.number);
        let root = newest.unwrap_or(TreeRoot { next: 1, ..TreeRoot::default() });
        let mut pool = Pool::new((setting.cache / u64::from(setting.page.max(1))) as usize);
        if newest.is_none() {
            pool.put(Rc::new(Page::leaf(0, (0, Key::MAX), setting.page)), true);
        }
        let mut read = 32;
        // Redo in-place writes that may not have completed.
        for block in root.journal.into_iter().flat_map(|file| files.whole(file)) {
            if let Block::Page(page) = block {
                read += block.bytes();
                pool.put(page.clone(), true);
            }
        }
        let (entries, logs) = Log::recover(files, root.log.max(FIRST));
        let numbers = files.numbers();
        let used = |file: &u32| *file < FIRST || logs.contains(file) || root.journal == Some(*file);
        let garbage = numbers.iter().filter(|file| !used(file)).map(|file| Change::Remove(*file));
        let garbage = garbage.collect();
        let file = numbers.last().map_or(FIRST, |last| FIRST.max(last + 1));
        let seq = entries.iter().map(|entry| entry.seq).fold(root.seq, u32::max);
        let mut tree = Self {
            log: Log::new(logs, file, seq, mistakes.early_ack),
            setting,
            mistakes,
            pool,
            top: root.top,
            next_page: root.next,
            next_file: file + 1,
            root,
            checkpoint: None,
            busy: false,
            waiting: Waiting::default(),
            wanted: Vec::new(),
            saves: VecDeque::new(),
            saved: Saved::default(),
            stalled: VecDeque::new(),
            garbage,
        };
        for entry in entries {
            read += entry.bytes();
            while let Err(id) = tree.leaf(entry.key, &mut 0) {
                let block = files.block(place(id));
                read += u64::from(setting.page);
                tree.take_in(id, block);
            }
            tree.put(entry);
        }
        (tree, read)
    }

    /// Returns the key's leaf and its inclusive upper bound, or the page to read first.
    fn leaf(&mut self, key: Key, looked: &mut u32) -> Result<(Rc<Page>, Key), PageId> {
        let (mut id, mut keys, mut under) = (self.top, (0, Key::MAX), u32::MAX);
        loop {
            let Some(page) = self.pool.get(id) else {
                if !self.wanted.iter().any(|(known, ..)| *known == id) {
                    self.wanted.push((id, keys, under));
                }
                return Err(id);
            };
            if page.height >= under {
                // Only corruption breaks the height order. Replace the page so that the descent
                // terminates.
                self.pool.put(Rc::new(Page::leaf(id, keys, self.setting.page)), true);
                continue;
            }
            *looked += 1;
            under = page.height;
            match page.child(key, keys) {
                Some((child, within)) => (id, keys) = (child, within),
                None => return Ok((page.clone(), keys.1)),
            }
        }
    }

    /// Caches a fetched page. One that contradicts its parent is corrupt and becomes an empty leaf.
    fn take_in(&mut self, id: PageId, block: Option<&Block>) {
        let at = self.wanted.iter().position(|(known, ..)| *known == id);
        let Some((_, keys, under)) = at.map(|at| self.wanted.swap_remove(at)) else { return };
        let whole = match block {
            Some(Block::Page(page)) => Some(page.clone()),
            _ => None,
        };
        let fits = |page: &Rc<Page>| page.height < under && (page.low, page.high) == keys;
        let is_top = id == self.top;
        let page = whole.filter(|page| is_top || fits(page));
        let page = page.unwrap_or_else(|| Rc::new(Page::leaf(id, keys, self.setting.page)));
        self.pool.put(page, false);
    }

    /// Applies an entry to its leaf, which must be cached, and splits overfull pages.
    fn put(&mut self, entry: Entry) {
        let mut path = Vec::new();
        let mut id = self.top;
        let all = (0, Key::MAX);
        while let Some((child, _)) = self.pool.get(id).and_then(|page| page.child(entry.key, all)) {
            path.push(id);
            id = child;
        }
        let Some(page) = self.pool.change(id) else { return };
        let Kind::Leaf(entries) = &mut page.kind else { return };
        let mut at_end = false;
        match (entries.binary_search_by_key(&entry.key, |known| known.key), entry.len) {
            (Ok(at), Some(_)) => entries[at] = entry,
            (Ok(at), None) => drop(entries.remove(at)),
            (Err(at), Some(_)) => {
                at_end = at > 0 && at == entries.len() && page.high == Key::MAX;
                entries.insert(at, entry);
            }
            (Err(_), None) => {}
        }
        while let Some(page) = self.pool.change(id).filter(|page| page.is_over()) {
            let upper = page.split(self.next_page, at_end);
            let (low, height) = (page.low, page.height);
            self.next_page += 1;
            let born = (upper.low, upper.id);
            self.pool.put(Rc::new(upper), true);
            let Some(parent) = path.pop() else {
                let (top, room) = (self.next_page, self.setting.page);
                self.next_page += 1;
                let kind = Kind::Inner(Vec::from([(low, id), born]));
                let page = Page { id: top, height: height + 1, low: 0, high: Key::MAX, room, kind };
                self.pool.put(Rc::new(page), true);
                self.top = top;
                return;
            };
            if let Some(Kind::Inner(children)) = self.pool.change(parent).map(|page| &mut page.kind)
            {
                let at = children.partition_point(|(low, _)| *low <= born.0);
                children.insert(at, born);
            }
            id = parent;
        }
    }

    pub fn ask(&mut self, ticket: u32, op: Op, out: &mut Out) {
        self.go_on_with(Task::new(ticket, op), out);
        self.finish(out);
    }

    /// Runs an operation until it completes or misses the buffer pool.
    fn go_on_with(&mut self, mut task: Task, out: &mut Out) {
        loop {
            let mut looked = 0;
            let (leaf, high) = match self.leaf(task.next, &mut looked) {
                Ok(found) => found,
                Err(id) => {
                    let bytes = u64::from(self.setting.page);
                    return self.waiting.wait(task, place(id), bytes, &mut out.reads);
                }
            };
            task.cost.looked += looked;
            if task.op.writes() {
                drop(leaf);
                return self.write(task, out);
            }
            let Kind::Leaf(entries) = &leaf.kind else { return };
            let (from, Op::Scan(_, count)) = (task.op.key(), task.op) else {
                let key = task.op.key();
                let found = entries.binary_search_by_key(&key, |entry| entry.key);
                let answer = Answer::Found(found.ok().map(|at| entries[at]));
                let rests = self.log.fresh(key, key);
                return self.log.answer(task.ticket, answer, task.cost, rests, out);
            };
            task.found.extend(entries.iter().filter(|entry| entry.key >= task.next));
            if task.found.len() >= count as usize || high == Key::MAX {
                task.found.truncate(count as usize);
                let last = task.found.last().map_or(Key::MAX, |entry| entry.key);
                let rests = self.log.fresh(from, last);
                let answer = Answer::Scanned(task.found);
                return self.log.answer(task.ticket, answer, task.cost, rests, out);
            }
            task.next = high + 1;
        }
    }

    /// Logs and applies a write, or stalls it if the pool is full.
    fn write(&mut self, task: Task, out: &mut Out) {
        if self.is_full() {
            if self.stalled.is_empty() {
                out.work.push(Work::Stalled);
            }
            self.stalled.push_back(task);
            return;
        }
        let len = if let Op::Put(_, len) = task.op { Some(len) } else { None };
        let entry = self.log.append(task.op.key(), len);
        self.put(entry);
        let answer = Answer::Written(entry);
        self.log.answer(task.ticket, answer, task.cost, Some(entry.seq), out);
    }

    fn is_full(&self) -> bool {
        self.checkpoint.is_some() && self.pool.dirty + self.pool.writing >= self.pool.room()
    }

    pub fn fetched(&mut self, id: u32, blocks: &[Block], out: &mut Out) {
        if let Some((place, tasks)) = self.waiting.take(id) {
            self.take_in(place.block, blocks.first());
            for task in tasks {
                self.go_on_with(task, out);
            }
        }
        self.finish(out);
    }

    pub fn landed(&mut self, out: &mut Out) {
        let Some(saved) = self.saves.pop_front() else { return };
        if let Some(seq) = saved.log {
            self.log.landed(seq, out);
        }
        self.busy &= !saved.step;
        if let Some(root) = saved.root {
            let before = core::mem::replace(&mut self.root, root);
            self.garbage.extend(before.journal.map(Change::Remove));
            self.log.cut(root.log, &mut self.garbage);
        }
        self.finish(out);
    }

    /// Advances the checkpoint, retries stalled writes and emits the write batch.
    fn finish(&mut self, out: &mut Out) {
        let is_due = self.log.bytes >= self.setting.log || self.pool.dirty * 2 >= self.pool.room();
        if self.checkpoint.is_none() && is_due {
            self.begin_checkpoint(out);
        }
        if let Some(checkpoint) = self.checkpoint.as_mut().filter(|_| !self.busy) {
            self.busy = true;
            match checkpoint.step() {
                Some(Step::Pages(changes)) => {
                    self.saved.step = true;
                    out.changes.extend(changes);
                }
                Some(Step::Root(root)) => {
                    (self.saved.step, self.saved.root) = (true, Some(root));
                    let place = Place { file: ROOTS, block: root.number % 2 };
                    out.changes.push(Change::Write(place, Block::Root(root)));
                }
                None => {
                    out.work.push(Work::Checkpointed(checkpoint.pages));
                    self.pool.end();
                    (self.checkpoint, self.busy) = (None, false);
                }
            }
        }
        if !self.stalled.is_empty() && !self.is_full() {
            out.work.push(Work::Resumed);
            for task in core::mem::take(&mut self.stalled) {
                self.go_on_with(task, out);
            }
        }
        self.saved.log = self.log.write(out).or(self.saved.log);
        out.changes.append(&mut self.garbage);
        if !out.changes.is_empty() {
            self.saves.push_back(core::mem::take(&mut self.saved));
        }
    }

    fn begin_checkpoint(&mut self, out: &mut Out) {
        self.saved.log = self.log.write(out).or(self.saved.log);
        let log = self.next_file;
        self.log.rotate(log);
        self.next_file += 2;
        if self.mistakes.early_cut {
            self.log.cut(log, &mut self.garbage);
        }
        let pages = self.pool.begin();
        out.work.push(Work::Checkpoints(pages.len() as u32));
        let root = TreeRoot {
            number: self.root.number + 1,
            top: self.top,
            next: self.next_page,
            log,
            seq: self.log.seq,
            journal: (!self.mistakes.no_journal).then_some(log + 1),
        };
        self.checkpoint = Some(Checkpoint::new(&pages, root));
    }

    #[must_use]
    pub fn pool(&self) -> &Pool {
        &self.pool
    }

    /// The root page and the page count.
    #[must_use]
    pub fn extent(&self) -> (PageId, u32) {
        (self.top, self.next_page)
    }

    /// Number of levels above the leaves.
    #[must_use]
    pub fn height(&self) -> u32 {
        self.pool.peek(self.top).map_or(0, |(page, _)| page.height)
    }

    #[must_use]
    pub fn setting(&self) -> &Setting {
        &self.setting
    }

    #[must_use]
    pub fn checkpoint(&self) -> Option<&Checkpoint> {
        self.checkpoint.as_ref()
    }

    /// How many writes wait.
    #[must_use]
    pub fn stalled(&self) -> usize {
        self.stalled.len()
    }

    /// How many bytes the log has since the last checkpoint began.
    #[must_use]
    pub fn log_bytes(&self) -> u64 {
        self.log.bytes
    }
}
