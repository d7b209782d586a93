//! The data that the page shows for a storage engine: the inspector's fields, and a view of the
//! engine's structure and amplification.
//!
//! A view is a copy that shares nothing with the simulation, and building it changes nothing, not
//! even the order of a cache. The crate's root defines *worker*, *write stall* and the kinds of
//! amplification.

use super::amplification::{self, ExpectedAmplification};
use crate::Process;
use crate::system::machine::{EngineDisk, EngineNodeConfig};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::number::Number;
use shardlab_base::{NodeTable, Time};
use shardlab_runtime::lab::{Field, LabView, MetricsCollector};
use shardlab_storage::disk::btree::page::{Page, PageId, PageKind};
use shardlab_storage::disk::engine::open_without_wal;
use shardlab_storage::disk::entry::ENTRY_HEADER_BYTES;
use shardlab_storage::disk::files::{Block, BlockAddr, PAGE_FILE};
use shardlab_storage::disk::lsm::job::JobProgress;
use shardlab_storage::disk::lsm::levels::SortedRun;
use shardlab_storage::disk::{Btree, DiskEngine, Files, Lsm, StorageBugs};

/// A view shows at most this many levels of a B-tree, because corrupt pages may form a cycle.
const MAX_DEPTH: usize = 16;

/// The metrics in `EngineView::measured_amplification`.
const AMPLIFICATION_METRICS: [&str; 3] =
    ["write-amplification", "read-amplification", "space-amplification"];

fn format_bytes(count: u64) -> String {
    Number::bytes(count).format()
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_fields(process: &Process, _: &NodeTable) -> Vec<Field> {
    let (workers, busy) = (process.worker_count(), process.busy_worker_count());
    let mut rows = Vec::from([
        Field::new("Busy workers", format!("{busy} of {workers}")),
        Field::new("Disk usage", format_bytes(process.files().bytes())),
    ]);
    match process.engine() {
        DiskEngine::Lsm(lsm) => {
            rows.push(Field::new("Memtable", format_bytes(lsm.memtable().bytes)));
            let runs_by_level = &lsm.levels().runs_by_level;
            rows.push(Field::new("Levels", runs_by_level.len().to_string()));
        }
        DiskEngine::Btree(tree) => {
            rows.push(Field::new("Pages", tree.page_count().to_string()));
            rows.push(Field::new("Dirty pages", tree.pool().dirty_pages.to_string()));
        }
    }
    rows
}

#[must_use]
pub fn describe_disk(_: &Rc<EngineNodeConfig>, disk: &EngineDisk) -> Option<String> {
    Some(format_bytes(disk.files.bytes()))
}

/// The data of one gauge: usage and capacity, or completed and total work. It is serialized as an
/// array of two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "[u64; 2]")]
pub struct PartOfTotal {
    pub part: u64,
    pub total: u64,
}

impl From<PartOfTotal> for [u64; 2] {
    fn from(gauge: PartOfTotal) -> Self {
        [gauge.part, gauge.total]
    }
}

/// One storage engine at the current time.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EngineView {
    pub name: String,
    /// The engine's title, such as `LSM, tiered`.
    pub kind: &'static str,
    pub is_up: bool,
    /// The full name of the engine's node.
    pub node: String,
    /// While the node is down, this is the part that is on disk, without the writes in the WAL.
    pub layout: EngineLayout,
    /// The writes in the WAL, which a restart would replay.
    pub logged_writes: u64,
    /// The writes that the latest restart replayed; `None` before the first restart.
    pub replayed_writes: Option<u64>,
    /// Acknowledged writes that were missing after any restart.
    pub lost_writes: u64,
    /// Workers blocked by a write stall.
    pub stalled_writes: usize,
    /// `None` without MVCC, and while the node is down.
    pub versions: Option<VersionCounts>,
    /// Write, read and space amplification.
    pub measured_amplification: [Option<Number>; 3],
    /// Textbook estimates of the same three factors.
    pub expected_amplification: Option<ExpectedAmplification>,
}

/// The versions that an engine with MVCC stores, and how far garbage collection (GC) lags behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionCounts {
    pub retained: u64,
    /// The number of writes between the GC watermark (the oldest timestamp still being read) and
    /// the last acknowledged write.
    pub above_watermark: u32,
}

/// Serialized as an array of the two fields.
impl Serialize for VersionCounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.retained, self.above_watermark).serialize(serializer)
    }
}

/// The internal structure of an engine.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum EngineLayout {
    Lsm(LsmView),
    Btree(BtreeView),
}

/// The memtable, levels and background work of an LSM tree.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LsmView {
    /// Bytes used and capacity.
    pub memtable: PartOfTotal,
    /// Progress of flushing the immutable memtable.
    pub flush: Option<PartOfTotal>,
    pub levels: Vec<LsmLevelView>,
    /// `None` unless a compaction is running.
    pub compaction: Option<CompactionView>,
    /// Bytes used and capacity.
    pub cache: PartOfTotal,
}

/// The running compaction of an LSM tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionView {
    pub source_level: usize,
    /// Completed and total bytes.
    pub progress: PartOfTotal,
}

/// Serialized as an array of the two fields.
impl Serialize for CompactionView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.source_level, self.progress).serialize(serializer)
    }
}

/// A level's current size, and its target size if it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LevelBytes {
    pub size: u64,
    pub target_size: Option<u64>,
}

/// Serialized as an array of the size and the target size.
impl Serialize for LevelBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.size, self.target_size).serialize(serializer)
    }
}

/// One level of an LSM tree.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LsmLevelView {
    /// Sorted runs, newest first.
    pub runs: Vec<Vec<TableView>>,
    pub bytes: LevelBytes,
}

/// Where the current version of a B-tree page is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum PageState {
    /// On disk only.
    Cold,
    /// In the buffer pool, and the same as on disk.
    Cached,
    /// In the buffer pool, with changes that the page on disk lacks.
    Dirty,
}

/// The pages, buffer pool and running checkpoint of a B-tree.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BtreeView {
    /// Pages by level from the root, in key order.
    pub levels: Vec<Vec<PageView>>,
    /// Cached pages and capacity.
    pub cache: PartOfTotal,
    /// Completed and total steps of the running checkpoint.
    pub checkpoint: Option<PartOfTotal>,
}

/// A range of keys that includes both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRange {
    pub first: u64,
    pub last: u64,
}

/// Serialized as an array of the first and the last key.
impl Serialize for KeyRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.first, self.last).serialize(serializer)
    }
}

/// One SSTable of a sorted run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TableView {
    /// The first and last key.
    pub key_range: KeyRange,
    /// Whether the table is an input of the running compaction.
    pub is_compacting: bool,
}

/// One page of a B-tree.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PageView {
    /// The inclusive fence keys.
    pub key_range: KeyRange,
    /// The used fraction of the page, in thousandths.
    pub fill_permille: u32,
    pub state: PageState,
    /// Indexes into the next level; empty for a leaf.
    pub children: core::ops::Range<usize>,
}

fn lsm_view(tree: &Lsm) -> LsmView {
    let memtable = tree.memtable();
    let (config, compaction) = (tree.config(), tree.compaction_plan());
    let inputs = compaction.map(|plan| &plan.inputs);
    let is_compacting =
        |file: u32| inputs.is_some_and(|tables| tables.iter().any(|table| table.file == file));
    let levels = tree.levels().runs_by_level.iter().enumerate().map(|(level, runs)| {
        let tables = |run: &SortedRun| {
            run.iter()
                .map(|table| TableView {
                    key_range: KeyRange { first: table.first_key, last: table.last_key },
                    is_compacting: is_compacting(table.file),
                })
                .collect()
        };
        let capacity = config.level_capacity(level);
        LsmLevelView {
            runs: runs.iter().map(tables).collect(),
            bytes: LevelBytes { size: tree.levels().bytes(level), target_size: capacity },
        }
    });
    let done_and_total = |progress: JobProgress| PartOfTotal {
        part: progress.done_bytes,
        total: progress.total_bytes,
    };
    let source_level = compaction.map(|plan| plan.source_level);
    let compaction_progress = tree.compaction_progress().map(done_and_total);
    LsmView {
        memtable: PartOfTotal { part: memtable.bytes, total: config.memtable_bytes },
        flush: tree.flush_progress().map(done_and_total),
        levels: levels.collect(),
        compaction: source_level
            .zip(compaction_progress)
            .map(|(source_level, progress)| CompactionView { source_level, progress }),
        cache: PartOfTotal { part: tree.cached_bytes(), total: config.cache_bytes },
    }
}

/// The current version of a page.
pub(crate) struct FoundPage<'t> {
    pub page: &'t Page,
    pub state: PageState,
}

/// Returns `None` if the page is neither cached nor readable on disk.
pub(crate) fn find_page<'t>(
    tree: &'t Btree,
    files: &'t Files,
    id: PageId,
) -> Option<FoundPage<'t>> {
    let pool = tree.pool();
    if let Some(page) = pool.peek(id) {
        let state = if pool.differs_from_disk(id) { PageState::Dirty } else { PageState::Cached };
        return Some(FoundPage { page, state });
    }
    match files.block(BlockAddr { file: PAGE_FILE, block: id })? {
        Block::Page(page) => Some(FoundPage { page, state: PageState::Cold }),
        _ => None,
    }
}

/// Walks the tree breadth first. A page that is neither cached nor readable on disk is left out.
fn btree_view(tree: &Btree, files: &Files) -> BtreeView {
    let pool = tree.pool();
    let find_page = |id| find_page(tree, files, id);
    let mut levels = Vec::new();
    let mut level_pages = Vec::from_iter(find_page(tree.root_page()));
    while !level_pages.is_empty() {
        let (mut level, mut child_pages) = (Vec::new(), Vec::new());
        for FoundPage { page, state } in level_pages {
            let fill = page.used_bytes() * 1_000 / u64::from(page.size.max(1));
            let first_child = child_pages.len();
            if let PageKind::Inner(children) = &page.kind {
                child_pages.extend(children.iter().filter_map(|(_, id)| find_page(*id)));
            }
            level.push(PageView {
                key_range: KeyRange { first: page.low, last: page.high },
                fill_permille: fill.min(1_000) as u32,
                state,
                children: first_child..child_pages.len(),
            });
        }
        levels.push(level);
        level_pages = if levels.len() < MAX_DEPTH { child_pages } else { Vec::new() };
    }
    let checkpoint = tree.checkpoint().map(|checkpoint| {
        let completed_steps = checkpoint.total_steps - checkpoint.remaining_steps();
        PartOfTotal { part: u64::from(completed_steps), total: u64::from(checkpoint.total_steps) }
    });
    let cache = PartOfTotal { part: pool.len() as u64, total: pool.capacity() as u64 };
    BtreeView { levels, cache, checkpoint }
}

fn layout(engine: &DiskEngine, files: &Files) -> EngineLayout {
    match engine {
        DiskEngine::Lsm(tree) => EngineLayout::Lsm(lsm_view(tree)),
        DiskEngine::Btree(tree) => EngineLayout::Btree(btree_view(tree, files)),
    }
}

/// Describes one cluster's engine; `None` if the cluster belongs to another lab.
#[must_use]
pub fn engine(view: LabView<'_, Process>) -> Option<EngineView> {
    let spec = view.spec.lab_spec.get::<Process>()?;
    let node = view.cluster.nodes().next()?;
    let metrics = view.lab_metrics()?;
    // There is no process while the node is down.
    let process = view.cluster.machine(node);
    let (layout, logged_writes) = if let Some(process) = process {
        (layout(process.engine(), process.files()), process.engine().logged_writes())
    } else {
        let files = &view.cluster.durable(node)?.files;
        let recovered = DiskEngine::open(spec.engine, StorageBugs::default(), files).engine;
        (layout(&open_without_wal(spec.engine, files), files), recovered.logged_writes())
    };
    let stalled_writes = match process.map(Process::engine) {
        Some(DiskEngine::Lsm(tree)) => tree.stalled_writes(),
        Some(DiskEngine::Btree(tree)) => tree.stalled_writes(),
        None => 0,
    };
    let versions = process.and_then(Process::mvcc).map(|mvcc| {
        let above_watermark = mvcc.last_acked_ts() - mvcc.watermark();
        VersionCounts { retained: mvcc.version_count(), above_watermark }
    });
    let cluster_metrics = core::iter::once(metrics);
    let entry_bytes = u64::from(spec.workload.value_bytes) + u64::from(ENTRY_HEADER_BYTES);
    // The textbook estimates assume one version per key.
    let expected_amplification = match process {
        Some(process) if !spec.workload.mvcc => {
            Some(amplification::expected(process.engine(), &spec.engine, entry_bytes))
        }
        _ => None,
    };
    Some(EngineView {
        name: view.spec.name.clone(),
        kind: spec.title(),
        is_up: process.is_some(),
        node: view.cluster.node_table().name(node),
        layout,
        logged_writes,
        replayed_writes: metrics.last_replayed_writes,
        lost_writes: metrics.lost_writes.count,
        stalled_writes,
        versions,
        // `aggregate` computes a named metric over some clusters, here just one, at a given time.
        // Amplification ignores that time.
        measured_amplification: AMPLIFICATION_METRICS
            .map(|name| MetricsCollector::aggregate(name, &cluster_metrics, Time::ZERO)),
        expected_amplification,
    })
}
