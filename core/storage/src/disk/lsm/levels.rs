//! LSM levels and compaction picking.
//!
//! Level 0 has one run per flush. Under levelled compaction each deeper level is one run, and a
//! table is merged with those it overlaps in the next level. Under tiered compaction all runs of a
//! level merge into one run of the next.

use super::super::entry::Key;
use super::table::Table;
use super::{Compaction, Setting};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Non-overlapping SSTables in key order.
pub type Run = Vec<Rc<Table>>;

/// Number of level-0 runs that triggers a levelled compaction.
pub const GATHER: usize = 4;

/// All levels, from the newest to the oldest data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels {
    /// The runs of each level, the newest one first.
    pub runs: Vec<Vec<Run>>,
}

#[derive(Clone, Debug)]
pub struct Pick {
    pub inputs: Vec<Rc<Table>>,
    /// Source level.
    pub from: usize,
}

fn bytes(run: &Run) -> u64 {
    run.iter().map(|table| table.bytes).sum()
}

impl Levels {
    pub fn tables(&self) -> impl Iterator<Item = &Rc<Table>> {
        self.runs.iter().flatten().flatten()
    }

    #[must_use]
    pub fn bytes(&self, level: usize) -> u64 {
        self.runs.get(level).map_or(0, |runs| runs.iter().map(bytes).sum())
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        self.runs.first().map_or(0, Vec::len)
    }

    /// Total bytes by which levels exceed their targets.
    #[must_use]
    pub fn debt(&self, setting: &Setting) -> u64 {
        let over = |(level, runs): (usize, &Vec<Run>)| match setting.compaction {
            Compaction::Tiered => {
                let whole = setting.fanout as usize;
                runs.iter().rev().skip(whole - 1).map(bytes).sum()
            }
            Compaction::Levelled if level == 0 => {
                runs.iter().rev().skip(GATHER - 1).map(bytes).sum()
            }
            Compaction::Levelled => self.bytes(level).saturating_sub(setting.limit(level)),
        };
        self.runs.iter().enumerate().map(over).sum()
    }

    /// `cursors` holds one key per level, so that tables are picked round-robin.
    #[must_use]
    pub fn pick(&self, setting: &Setting, turns: &mut Vec<Key>) -> Option<Pick> {
        let whole = |from: usize| {
            let inputs = self.runs[from].iter().flatten().cloned().collect();
            Pick { inputs, from }
        };
        match setting.compaction {
            Compaction::Tiered => {
                let full = |runs: &Vec<Run>| runs.len() >= setting.fanout as usize;
                self.runs.iter().position(full).map(whole)
            }
            Compaction::Levelled if self.waiting() >= GATHER => {
                let mut pick = whole(0);
                self.add_met(&mut pick);
                Some(pick)
            }
            Compaction::Levelled => {
                let over = |level: &usize| self.bytes(*level) > setting.limit(*level);
                let from = (1..self.runs.len()).find(over)?;
                turns.resize(turns.len().max(from + 1), 0);
                let run = self.runs[from].first()?;
                let next = run.iter().find(|table| table.first >= turns[from]);
                let table = next.or_else(|| run.first())?.clone();
                turns[from] = table.last.saturating_add(1);
                let mut pick = Pick { inputs: Vec::from([table]), from };
                self.add_met(&mut pick);
                Some(pick)
            }
        }
    }

    fn add_met(&self, pick: &mut Pick) {
        let first = pick.inputs.iter().map(|table| table.first).min().unwrap_or(0);
        let last = pick.inputs.iter().map(|table| table.last).max().unwrap_or(0);
        let below = self.runs.get(pick.from + 1).into_iter().flatten().flatten();
        pick.inputs.extend(below.filter(|table| table.meets(first, last)).cloned());
    }

    /// Whether a deeper table outside the plan may contain `key`, in which case its tombstone must
    /// stay.
    #[must_use]
    pub fn lies_deeper(&self, key: Key, pick: &Pick) -> bool {
        let deeper = self.runs.iter().skip(pick.from + 1).flatten().flatten();
        let mut others = deeper.filter(|table| !pick.inputs.iter().any(|it| it.file == table.file));
        others.any(|table| table.meets(key, key))
    }

    /// Puts a run on top of level 0.
    pub fn flush(&mut self, run: Run) {
        if self.runs.is_empty() {
            self.runs.push(Vec::new());
        }
        if !run.is_empty() {
            self.runs[0].insert(0, run);
        }
    }

    /// Replaces the inputs with `output`, one level down.
    pub fn merge(&mut self, pick: &Pick, output: Run, setting: &Setting) {
        let to = pick.from + 1;
        if self.runs.len() <= to {
            self.runs.resize(to + 1, Vec::new());
        }
        for run in self.runs.iter_mut().flatten() {
            run.retain(|table| !pick.inputs.iter().any(|it| it.file == table.file));
        }
        match (setting.compaction, self.runs[to].first_mut()) {
            (Compaction::Levelled, Some(run)) => {
                run.extend(output);
                run.sort_by_key(|table| table.first);
            }
            _ => self.runs[to].insert(0, output),
        }
        self.runs.iter_mut().for_each(|runs| runs.retain(|run| !run.is_empty()));
        while self.runs.last().is_some_and(Vec::is_empty) {
            self.runs.pop();
        }
    }
}
