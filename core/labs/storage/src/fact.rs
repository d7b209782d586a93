//! What a screen may know of a storage engine: its levels or pages at a moment, and what it has cost so far.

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

/// What a node says about itself: labels with their values.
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

/// What the disk of a node that is off holds, in words.
#[must_use]
pub fn on_disk(_: &Rc<Config>, held: &Held) -> Option<String> {
    Some(bytes(held.files.bytes()))
}

/// So much of so much.
pub type Share = (u64, u64);

/// An engine at a moment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EngineFact {
    /// Its name in the text.
    pub name: String,
    /// What kind it is.
    pub kind: &'static str,
    /// True if its machine runs.
    pub is_up: bool,
    /// What is in memory and on the disk.
    pub shape: Option<Shape>,
    /// Bytes in the log since the last flush or checkpoint began.
    pub log: u64,
    /// How many workers wait because writes stall.
    pub stalled: usize,
    /// With mvcc: how many versions it holds, and by how many writes the watermark is behind.
    pub versions: Option<(u64, u32)>,
    /// Amplification so far, as far as there is any: of writes, reads and space.
    pub measured: [Option<Number>; 3],
    /// What is expected of these.
    pub expected: Option<Expected>,
}

/// What an engine is made of.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum Shape {
    /// Sorted runs in levels.
    Lsm(LsmFact),
    /// Pages.
    Btree(BtreeFact),
}

/// An LSM at a moment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LsmFact {
    /// How full the memtable is.
    pub memtable: Share,
    /// How much of the memtable before is written.
    pub flush: Option<Share>,
    /// The levels.
    pub levels: Vec<LevelFact>,
    /// The compaction under way: from which level, and how much of it is done.
    pub merge: Option<(usize, Share)>,
    /// How full the cache is.
    pub cache: Share,
}

/// A level of an LSM.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LevelFact {
    /// Its runs, the newest one first: the bytes of each table, and whether it is being merged.
    pub runs: Vec<Vec<(u64, bool)>>,
    /// All its bytes, and how many it should have at most, if there is such a bound.
    pub bytes: (u64, Option<u64>),
}

/// Where a page is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum PageState {
    /// On the disk only.
    Cold,
    /// In memory, too.
    Cached,
    /// In memory, and newer than on the disk.
    Dirty,
}

/// A B-tree at a moment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BtreeFact {
    /// The pages from the top down, each level in the order of its keys: how full each is in thousandths, and where it
    /// is.
    pub levels: Vec<Vec<(u32, PageState)>>,
    /// How many pages the cache holds, and how many have room.
    pub cache: Share,
    /// The checkpoint under way: how many of its steps are done.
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
        // Damaged pages may lead in a circle.
        row = if levels.len() < 16 { below } else { Vec::new() };
    }
    let all = tree.checkpoint().map(|it| (u64::from(it.all - it.left()), u64::from(it.all)));
    let cache = (pool.len() as u64, pool.room() as u64);
    BtreeFact { levels, cache, checkpoint: all }
}

/// An engine as it is.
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
        // The rules of thumb know nothing of versions.
        expected: process
            .filter(|_| !spec.load.mvcc)
            .map(|it| formula::expected(it.engine(), &spec.engine, entry)),
    })
}
