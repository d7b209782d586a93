//! The view model of the close-up, which shows every entry of a small engine and follows its latest
//! operation. While the node is down, it shows what is left on disk.
//!
//! The close-up lets a reader compare how the two engines store the same writes. A B-tree has one
//! entry for a key, in one leaf. An LSM tree may have an entry for it in every run, of which only
//! the newest counts. Write amplification is the ratio of `disk_bytes` to `user_bytes`. It runs
//! ahead of the metric of that name, which counts a checkpoint or a compaction only once the next
//! operation has completed.

mod early_truncation;
mod lsm;

use crate::system::tree_version::TreeVersion;
pub use lsm::{Lookup, RunPlace, SortedFile, SortedRunView};

use crate::Process;
use crate::system::machine::LatestOp;
use crate::view::inspect::{FoundPage, PageState, find_page};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::session::Session;
use shardlab_storage::disk::btree::page::{PageId, PageKind};
use shardlab_storage::disk::engine::open_without_wal;
use shardlab_storage::disk::wal::Wal;
use shardlab_storage::disk::{Btree, DiskEngine, Entry, Files, StorageOp};

/// More keys would not be legible side by side.
const MAX_KEYS: u32 = 32;
/// The log is read for every frame, which a longer one would slow down.
const MAX_LOGGED_WRITES: u64 = 50_000;
const SHOWN_LOG_ENTRIES: usize = 14;

/// Everything that the close-up draws of one engine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EngineCloseup {
    /// The keys are the numbers below this one.
    pub key_count: u32,
    pub operation: Option<OperationView>,
    pub structure: Structure,
    /// The end of the WAL, oldest first.
    pub log: Vec<EntryView>,
    /// The number of WAL entries that precede `log`.
    pub omitted_log_entries: usize,
    /// The logical bytes of the writes that have completed.
    pub user_bytes: u64,
    /// Includes writes that the disk has not completed yet.
    pub disk_bytes: u64,
    pub wrong_reads: u64,
}

/// The operation that began last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OperationView {
    pub text: String,
    /// For a scan, the key at which it starts.
    pub key: u64,
    pub is_write: bool,
    pub is_pending: bool,
}

/// The place where an engine keeps its entries sorted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Structure {
    /// The root, or `None` if it is unreadable.
    Btree(Option<TreePage>),
    /// Newest first, which is the order in which a read searches.
    Lsm(Vec<SortedRunView>),
}

impl Structure {
    fn highest_key(&self) -> Option<u64> {
        match self {
            Self::Btree(root) => root.as_ref()?.highest_key(),
            Self::Lsm(runs) => {
                let files = runs.iter().flat_map(|run| &run.files);
                files.flat_map(|file| &file.entries).map(|entry| entry.key).max()
            }
        }
    }
}

/// One write of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct EntryView {
    pub key: u64,
    /// The write is a delete.
    pub is_tombstone: bool,
    /// A newer run has an entry for the same key.
    pub is_superseded: bool,
}

impl From<&Entry> for EntryView {
    fn from(entry: &Entry) -> Self {
        Self { key: entry.key, is_tombstone: entry.is_tombstone(), is_superseded: false }
    }
}

/// A B-tree page with its subtree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TreePage {
    pub id: PageId,
    /// The inclusive fence keys.
    pub low: u64,
    pub high: u64,
    pub state: PageState,
    /// A split has created the page since the latest operation began.
    pub is_new: bool,
    /// Empty for an inner page.
    pub entries: Vec<EntryView>,
    pub children: Vec<Self>,
}

impl TreePage {
    fn highest_key(&self) -> Option<u64> {
        let own = self.entries.iter().map(|entry| entry.key);
        own.chain(self.children.iter().filter_map(Self::highest_key)).max()
    }
}

/// The state of a walk down a B-tree.
struct TreeWalk<'t> {
    tree: &'t Btree,
    files: &'t Files,
    /// Page IDs ascend, so pages from this ID on were created since the latest operation began.
    first_new_page: PageId,
}

impl TreeWalk<'_> {
    /// Heights must fall along the way, because corrupt pages may form a cycle.
    fn subtree(&self, id: PageId, parent_height: u32) -> Option<TreePage> {
        let FoundPage { page, state } = find_page(self.tree, self.files, id)
            .filter(|found| found.page.height < parent_height)?;
        let (mut entries, mut children) = (Vec::new(), Vec::new());
        match &page.kind {
            PageKind::Leaf(stored) => entries.extend(stored.iter().map(EntryView::from)),
            PageKind::Inner(links) => {
                children.extend(links.iter().filter_map(|(_, id)| self.subtree(*id, page.height)));
            }
        }
        let is_new = id >= self.first_new_page;
        Some(TreePage { id, low: page.low, high: page.high, state, is_new, entries, children })
    }
}

/// Describes the engine's pages or runs, with the splits or the lookups of the `latest` operation.
fn structure(engine: &DiskEngine, files: &Files, latest: Option<LatestOp>) -> Structure {
    match engine {
        DiskEngine::Btree(tree) => {
            let first_new_page = latest.map_or(PageId::MAX, |latest| latest.first_new_page);
            let walk = TreeWalk { tree, files, first_new_page };
            Structure::Btree(walk.subtree(tree.root_page(), u32::MAX))
        }
        DiskEngine::Lsm(tree) => {
            let read = latest.filter(|latest| latest.searched_tree == Some(TreeVersion::of(tree)));
            Structure::Lsm(lsm::runs(tree, files, read.map(|read| read.op.key())))
        }
    }
}

fn operation(process: &Process) -> Option<OperationView> {
    let LatestOp { op, worker, .. } = process.latest_op?;
    let text = match op {
        StorageOp::Get(key) => format!("read key {key}"),
        StorageOp::Put { key, .. } => format!("write key {key}"),
        StorageOp::Delete(key) => format!("delete key {key}"),
        StorageOp::Scan { start, .. } => format!("scan from key {start}"),
    };
    let is_pending = process.is_busy(worker);
    Some(OperationView { text, key: op.key(), is_write: op.is_write(), is_pending })
}

/// Returns `None` if the engine has too many entries to draw. That includes any engine with MVCC,
/// which stores each version under a key of its own.
#[must_use]
pub fn engine_closeup(session: &Session, cluster: usize) -> Option<EngineCloseup> {
    let view = session.lab_view::<Process>(cluster)?;
    let (spec, metrics) = (view.spec.lab_spec.get::<Process>()?, view.lab_metrics()?);
    let node = view.cluster.nodes().next()?;
    let process = view.cluster.machine(node);
    let key_count = spec.workload.key_count;
    let has_outgrown = process.is_some_and(|process| {
        process.inserted_keys > 0 || process.engine().logged_writes() > MAX_LOGGED_WRITES
    });
    if key_count > MAX_KEYS || spec.workload.mvcc || spec.workload.ycsb.is_some() || has_outgrown {
        return None;
    }
    let files = match process {
        Some(process) => process.files(),
        None => &view.cluster.durable(node)?.files,
    };
    let structure = match process {
        Some(process) => structure(process.engine(), files, process.latest_op),
        None => structure(&open_without_wal(spec.engine, files), files, None),
    };
    let logged = Wal::recover(files, /* first_segment */ 0).entries;
    // A node that is down has no count of the keys that `change-workload ycsb d` made it insert.
    let is_inserted = |key: u64| key >= u64::from(key_count);
    if structure.highest_key().is_some_and(is_inserted)
        || logged.iter().any(|entry| is_inserted(entry.key))
    {
        return None;
    }
    let omitted_log_entries = logged.len().saturating_sub(SHOWN_LOG_ENTRIES);
    let unreported_bytes = process.map_or(0, |process| process.unreported_bytes_written);
    let mut closeup = EngineCloseup {
        key_count,
        operation: process.and_then(operation),
        structure,
        log: logged[omitted_log_entries..].iter().map(EntryView::from).collect(),
        omitted_log_entries,
        user_bytes: metrics.user_bytes,
        disk_bytes: metrics.disk_bytes_written + unreported_bytes,
        wrong_reads: metrics.wrong_reads.count,
    };
    if let (Some(process), Some(disk)) = (process, view.cluster.durable(node)) {
        early_truncation::reveal(&mut closeup, process, &disk.files);
    }
    Some(closeup)
}
