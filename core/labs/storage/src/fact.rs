//! UI views of a storage engine's structure and amplification.

use super::Process;
use super::formula::{self, Expected};
use super::machine::{Config, Held};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::Number;
use shardlab_base::{NodeTable, Time};
use shardlab_runtime::lab::{Measure, View};
use shardlab_storage::disk::btree::page::Kind;
use shardlab_storage::disk::files::{Block, PAGES, Place};
use shardlab_storage::disk::{Btree, Engine, Files, Lsm};

fn bytes(count: u64) -> String {
    Number::bytes(count).shown()
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    let (workers, waiting) = process.workers();
    let line = |label: &str, value: String| (String::from(label), value);
    let mut rows = Vec::from([
        line("Workers that wait", format!("{waiting} of {workers}")),
        line("On the disk", bytes(process.files().bytes())),
    ]);
    match process.engine() {
        Engine::Lsm(lsm) => {
            rows.push(line("Memtable", bytes(lsm.memtables().0.bytes)));
            rows.push(line("Levels", lsm.levels().runs.len().to_string()));
        }
        Engine::Btree(tree) => {
            rows.push(line("Pages", tree.extent().1.to_string()));
            rows.push(line("Changed pages", tree.pool().dirty.to_string()));
        }
    }
    rows
}

#[must_use]
pub fn on_disk(_: &Rc<Config>, held: &Held) -> Option<String> {
    Some(bytes(held.files.bytes()))
}

pub type Share = (u64, u64);

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EngineFact {
    pub name: String,
    pub kind: &'static str,
    pub is_up: bool,
    /// `None` while the node is down.
    pub shape: Option<Shape>,
    /// Logged since the last flush or checkpoint began.
    pub log: u64,
    /// Workers blocked by a write stall.
    pub stalled: usize,
    /// With MVCC: the number of versions, and the GC watermark's lag in writes.
    pub versions: Option<(u64, u32)>,
    /// Write, read and space amplification.
    pub measured: [Option<Number>; 3],
    pub expected: Option<Expected>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum Shape {
    Lsm(LsmFact),
    Btree(BtreeFact),
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LsmFact {
    /// Bytes used and capacity.
    pub memtable: Share,
    /// Progress of flushing the immutable memtable.
    pub flush: Option<Share>,
    pub levels: Vec<LevelFact>,
    /// Source level and progress of the running compaction.
    pub merge: Option<(usize, Share)>,
    /// Bytes used and capacity.
    pub cache: Share,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LevelFact {
    /// Sorted runs, newest first. Per table: its size in bytes and whether it is being compacted.
    pub runs: Vec<Vec<(u64, bool)>>,
    /// Current size and target size, if any.
    pub bytes: (u64, Option<u64>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum PageState {
    /// On disk only.
    Cold,
    Cached,
    Dirty,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BtreeFact {
    /// Pages by level from the root, in key order, with their fill factor in thousandths.
    pub levels: Vec<Vec<(u32, PageState)>>,
    /// Cached pages and capacity.
    pub cache: Share,
    /// Completed and total steps of the running checkpoint.
    pub checkpoint: Option<Share>,
}

fn lsm(tree: &Lsm) -> LsmFact {
    let (memtable, _) = tree.memtables();
    let (setting, merging) = (tree.setting(), tree.merging());
    let inputs = merging.map(|(pick, ..)| &pick.inputs);
    let is_merged = |file: u32| inputs.is_some_and(|all| all.iter().any(|it| it.file == file));
    let levels = tree.levels().runs.iter().enumerate().map(|(at, runs)| {
        let tables = |run: &shardlab_storage::disk::lsm::levels::Run| {
            run.iter().map(|table| (table.bytes, is_merged(table.file))).collect()
        };
        let bound = setting.bound(at);
        LevelFact {
            runs: runs.iter().map(tables).collect(),
            bytes: (tree.levels().bytes(at), bound),
        }
    });
    LsmFact {
        memtable: (memtable.bytes, setting.memtable),
        flush: tree.flushing(),
        levels: levels.collect(),
        merge: merging.map(|(pick, done, all)| (pick.from, (done, all))),
        cache: (tree.cached(), setting.cache),
    }
}

fn btree(tree: &Btree, files: &Files) -> BtreeFact {
    let pool = tree.pool();
    let mut levels = Vec::new();
    let mut row = Vec::from([tree.extent().0]);
    while !row.is_empty() {
        let (mut level, mut below) = (Vec::new(), Vec::new());
        for id in &row {
            let (page, state) = match pool.peek(*id) {
                Some((page, true)) => (page, PageState::Dirty),
                Some((page, false)) => (page, PageState::Cached),
                None => match files.block(Place { file: PAGES, block: *id }) {
                    Some(Block::Page(page)) => (&**page, PageState::Cold),
                    _ => continue,
                },
            };
            let fill = page.used() * 1_000 / u64::from(page.room.max(1));
            level.push((fill.min(1_000) as u32, state));
            if let Kind::Inner(children) = &page.kind {
                below.extend(children.iter().map(|(_, id)| *id));
            }
        }
        levels.push(level);
        // Limit the depth, because corrupt pages may form a cycle.
        row = if levels.len() < 16 { below } else { Vec::new() };
    }
    let all = tree.checkpoint().map(|it| (u64::from(it.all - it.left()), u64::from(it.all)));
    let cache = (pool.len() as u64, pool.room() as u64);
    BtreeFact { levels, cache, checkpoint: all }
}

#[must_use]
pub fn engine(view: View<'_, Process>) -> Option<EngineFact> {
    let spec = view.spec.kind.get::<Process>()?;
    let node = view.site.nodes().next()?;
    let (process, counts) = (view.site.machine(node), view.counts()?);
    let (shape, log, stalled) = match process.map(|it| (it.engine(), it.files())) {
        Some((Engine::Lsm(it), _)) => (Some(Shape::Lsm(lsm(it))), it.log_bytes(), it.stalled()),
        Some((Engine::Btree(it), files)) => {
            (Some(Shape::Btree(btree(it, files))), it.log_bytes(), it.stalled())
        }
        None => (None, 0, 0),
    };
    let words = ["write-amplification", "read-amplification", "space-amplification"];
    let each = core::iter::once(counts);
    let entry = u64::from(spec.load.value) + u64::from(shardlab_storage::disk::entry::KEY_BYTES);
    Some(EngineFact {
        name: view.spec.name.clone(),
        kind: spec.title(),
        is_up: process.is_some(),
        shape,
        log,
        stalled,
        versions: process
            .and_then(Process::mvcc)
            .map(|it| (it.versions(), it.now() - it.watermark())),
        measured: words.map(|word| Measure::number(word, &each, Time::ZERO)),
        // The formulas do not model multiple versions.
        expected: process
            .filter(|_| !spec.load.mvcc)
            .map(|it| formula::expected(it.engine(), &spec.engine, entry)),
    })
}
