//! The levels of an LSM tree, and the choice of the next compaction.
//!
//! Each flush adds a run to level 0, and a read may have to look into every run. Compaction bounds
//! their number by merging runs into the next level, in one of two styles:
//!
//! - Under *levelled* compaction, each deeper level is one run, `fanout` times as large as the one
//!   above. When a level exceeds its size, one of its tables is merged with those that it overlaps
//!   in the next. For example, a table with keys 20 to 50 is merged with the tables for 0 to 30 and
//!   31 to 60, while one for 61 to 90 stays as it is.
//! - Under *tiered* compaction, a level collects `fanout` runs, which then merge into one new run
//!   of the next level. Data is rewritten only once per level, but reads have more runs to search.
//!
//! The parent module defines the terms.

use super::super::entry::Key;
use super::super::files::{Block, BlockAddr, Files};
use super::table::{Manifest, SsTable};
use super::{CompactionStyle, LsmConfig};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Non-overlapping SSTables in key order.
pub type SortedRun = Vec<Rc<SsTable>>;

/// Number of level-0 runs that triggers a levelled compaction.
pub const L0_COMPACTION_TRIGGER: usize = 4;

/// All levels, from the newest to the oldest data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels {
    /// The runs of each level, the newest one first.
    pub runs_by_level: Vec<Vec<SortedRun>>,
}

/// The tables that one compaction merges. Its output goes to the level after `source_level`.
#[derive(Clone, Debug)]
pub struct CompactionPlan {
    /// Tables of the source level and, under levelled compaction, of the next.
    pub inputs: Vec<Rc<SsTable>>,
    pub source_level: usize,
}

impl CompactionPlan {
    fn has_input(&self, table: &SsTable) -> bool {
        self.inputs.iter().any(|input| input.file == table.file)
    }
}

fn bytes(run: &SortedRun) -> u64 {
    run.iter().map(|table| table.bytes).sum()
}

impl Levels {
    /// The levels that a manifest lists. A table whose footer is not on disk is left out, which
    /// only a planted bug can cause.
    pub(super) fn load(manifest: &Manifest, files: &Files) -> Self {
        let load_table = |addr: &BlockAddr| match files.block(*addr) {
            Some(Block::SsTableFooter(table)) => Some(table.clone()),
            _ => None,
        };
        let mut runs_by_level = Vec::new();
        for level in &manifest.levels {
            let mut runs: Vec<SortedRun> =
                level.iter().map(|run| run.iter().filter_map(load_table).collect()).collect();
            runs.retain(|run| !run.is_empty());
            runs_by_level.push(runs);
        }
        Self { runs_by_level }
    }

    /// The levels in the form of `Manifest::levels`.
    pub(super) fn footer_addrs(&self) -> Vec<Vec<Vec<BlockAddr>>> {
        let run_addrs = |run: &SortedRun| -> Vec<BlockAddr> {
            run.iter().map(|table| table.footer_addr()).collect()
        };
        self.runs_by_level.iter().map(|runs| runs.iter().map(run_addrs).collect()).collect()
    }

    /// All tables. Of two that contain the same key, the one with the newer entry comes first.
    pub fn tables(&self) -> impl Iterator<Item = &Rc<SsTable>> {
        self.runs_by_level.iter().flatten().flatten()
    }

    #[must_use]
    pub fn bytes(&self, level: usize) -> u64 {
        self.runs_by_level.get(level).map_or(0, |runs| runs.iter().map(bytes).sum())
    }

    #[must_use]
    pub fn l0_runs(&self) -> usize {
        self.runs_by_level.first().map_or(0, Vec::len)
    }

    /// Total bytes by which levels exceed their targets. Where a run count triggers compaction, the
    /// excess is the run that reached that count and all newer ones.
    #[must_use]
    pub fn compaction_debt(&self, config: &LsmConfig) -> u64 {
        // Runs are stored newest first, so `rev().skip(n - 1)` passes over the oldest runs, which
        // were too few to trigger a compaction.
        let excess_bytes = |(level, runs): (usize, &Vec<SortedRun>)| match config.compaction {
            CompactionStyle::Tiered => {
                let fanout = config.fanout as usize;
                runs.iter().rev().skip(fanout - 1).map(bytes).sum()
            }
            CompactionStyle::Levelled if level == 0 => {
                runs.iter().rev().skip(L0_COMPACTION_TRIGGER - 1).map(bytes).sum()
            }
            CompactionStyle::Levelled => {
                self.bytes(level).saturating_sub(config.target_bytes(level))
            }
        };
        self.runs_by_level.iter().enumerate().map(excess_bytes).sum()
    }

    /// The next compaction, if one is due. `cursors` holds, per level, the key after the last table
    /// compacted, so that tables are picked round-robin.
    #[must_use]
    pub fn pick_compaction(
        &self,
        config: &LsmConfig,
        cursors: &mut Vec<Key>,
    ) -> Option<CompactionPlan> {
        let whole_level = |source_level: usize| {
            let inputs = self.runs_by_level[source_level].iter().flatten().cloned().collect();
            CompactionPlan { inputs, source_level }
        };
        match config.compaction {
            CompactionStyle::Tiered => {
                let full = |runs: &Vec<SortedRun>| runs.len() >= config.fanout as usize;
                self.runs_by_level.iter().position(full).map(whole_level)
            }
            CompactionStyle::Levelled if self.l0_runs() >= L0_COMPACTION_TRIGGER => {
                // The runs of level 0 overlap each other, so they move down together.
                let mut plan = whole_level(0);
                self.add_overlapping(&mut plan);
                Some(plan)
            }
            CompactionStyle::Levelled => {
                let exceeds_target =
                    |level: &usize| self.bytes(*level) > config.target_bytes(*level);
                let source_level = (1..self.runs_by_level.len()).find(exceeds_target)?;
                cursors.resize(cursors.len().max(source_level + 1), 0);
                let run = self.runs_by_level[source_level].first()?;
                let next = run.iter().find(|table| table.first_key >= cursors[source_level]);
                let table = next.or_else(|| run.first())?.clone();
                cursors[source_level] = table.last_key.saturating_add(1);
                let mut plan = CompactionPlan { inputs: Vec::from([table]), source_level };
                self.add_overlapping(&mut plan);
                Some(plan)
            }
        }
    }

    /// Adds the next level's tables that overlap the inputs, so that the level remains one run.
    fn add_overlapping(&self, plan: &mut CompactionPlan) {
        let first = plan.inputs.iter().map(|table| table.first_key).min().unwrap_or(0);
        let last = plan.inputs.iter().map(|table| table.last_key).max().unwrap_or(0);
        let below = self.runs_by_level.get(plan.source_level + 1).into_iter().flatten().flatten();
        plan.inputs.extend(below.filter(|table| table.overlaps(first, last)).cloned());
    }

    /// Whether a deeper table outside the plan may contain `key`, in which case its tombstone must
    /// stay.
    #[must_use]
    pub fn may_exist_below(&self, key: Key, plan: &CompactionPlan) -> bool {
        let deeper = self.runs_by_level.iter().skip(plan.source_level + 1).flatten().flatten();
        let mut others = deeper.filter(|table| !plan.has_input(table));
        others.any(|table| table.overlaps(key, key))
    }

    /// Adds `run` as the newest run of level 0.
    pub fn apply_flush(&mut self, run: SortedRun) {
        if self.runs_by_level.is_empty() {
            self.runs_by_level.push(Vec::new());
        }
        if !run.is_empty() {
            self.runs_by_level[0].insert(0, run);
        }
    }

    /// Replaces the inputs with `output`, one level down.
    pub fn apply_compaction(
        &mut self,
        plan: &CompactionPlan,
        output: SortedRun,
        config: &LsmConfig,
    ) {
        let target_level = plan.source_level + 1;
        if self.runs_by_level.len() <= target_level {
            self.runs_by_level.resize(target_level + 1, Vec::new());
        }
        for run in self.runs_by_level.iter_mut().flatten() {
            run.retain(|table| !plan.has_input(table));
        }
        match (config.compaction, self.runs_by_level[target_level].first_mut()) {
            (CompactionStyle::Levelled, Some(run)) => {
                run.extend(output);
                run.sort_by_key(|table| table.first_key);
            }
            _ => self.runs_by_level[target_level].insert(0, output),
        }
        self.runs_by_level.iter_mut().for_each(|runs| runs.retain(|run| !run.is_empty()));
        while self.runs_by_level.last().is_some_and(Vec::is_empty) {
            self.runs_by_level.pop();
        }
    }
}
