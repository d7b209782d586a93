//! The LSM read path: memtables first, then runs from newest to oldest.

use super::super::engine::{Answer, Op, Out};
use super::super::entry::{Entry, Key, newest};
use super::super::files::Place;
use super::super::wait::Task;
use super::{Lsm, Memtable};
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Entries taken from each memtable per scan round.
const PART: usize = 64;

type Held = [(Place, Rc<[Entry]>)];

impl Lsm {
    /// Runs a read until it completes or misses the cache.
    pub(super) fn read(&mut self, mut task: Task, out: &mut Out) {
        let mut looked = 0;
        let missing = match task.op {
            Op::Scan(from, count) => match self.scan(&mut task, count as usize, &mut looked) {
                Ok(()) => {
                    let found = core::mem::take(&mut task.found);
                    let last = found.last().map_or(Key::MAX, |entry| entry.key);
                    task.cost.looked = task.cost.looked.max(looked);
                    let rests = self.log.fresh(from, last);
                    self.log.answer(task.ticket, Answer::Scanned(found), task.cost, rests, out);
                    return;
                }
                Err(place) => place,
            },
            Op::Get(key) | Op::Put(key, _) | Op::Delete(key) => {
                match self.find(key, &task.held, &mut looked) {
                    Ok(found) => {
                        task.cost.looked = looked;
                        let answer = Answer::Found(found.filter(|entry| entry.len.is_some()));
                        let rests = self.log.fresh(key, key);
                        self.log.answer(task.ticket, answer, task.cost, rests, out);
                        return;
                    }
                    Err(place) => place,
                }
            }
        };
        self.waiting.wait(task, missing, u64::from(self.setting.block), &mut out.reads);
    }

    fn block(&mut self, place: Place, held: &Held) -> Result<Rc<[Entry]>, Place> {
        if let Some((_, block)) = held.iter().find(|(known, _)| *known == place) {
            return Ok(block.clone());
        }
        self.cache.get(place).cloned().ok_or(place)
    }

    /// The key's newest entry, or the block to read first.
    fn find(&mut self, key: Key, held: &Held, looked: &mut u32) -> Result<Option<Entry>, Place> {
        let tables = [Some(&self.memtable), self.frozen.as_deref()];
        let in_memory = |table: &Memtable| table.entries.get(&key).copied();
        if let Some(entry) = tables.into_iter().flatten().find_map(in_memory) {
            return Ok(Some(entry));
        }
        let may_have =
            |table: &&Rc<super::table::Table>| table.meets(key, key) && table.filter.may_have(key);
        let places = self.levels.tables().filter(may_have).map(|table| table.block(key));
        let places: Vec<Place> = places.collect();
        for place in places {
            let block = self.block(place, held)?;
            *looked += 1;
            if let Ok(at) = block.binary_search_by_key(&key, |entry| entry.key) {
                return Ok(Some(block[at]));
            }
        }
        Ok(None)
    }

    /// Each round merges one block per run. The result is complete up to the smallest upper bound
    /// of those blocks.
    fn scan(&mut self, task: &mut Task, count: usize, looked: &mut u32) -> Result<(), Place> {
        loop {
            let from = task.next;
            let mut upto = Key::MAX;
            let mut part: Vec<Entry> = Vec::new();
            for table in [Some(&self.memtable), self.frozen.as_deref()].into_iter().flatten() {
                let before = part.len();
                part.extend(table.entries.range(from..).take(PART).map(|(_, entry)| *entry));
                if part.len() - before == PART {
                    upto = upto.min(part.last().map_or(Key::MAX, |entry| entry.key));
                }
            }
            let mut places = Vec::new();
            for run in self.levels.runs.iter().flatten() {
                let behind = run.partition_point(|table| table.last < from);
                let Some(table) = run.get(behind) else { continue };
                let place = table.block(from);
                let next = table.index.get(place.block as usize + 1);
                let next = next.copied().or_else(|| run.get(behind + 1).map(|next| next.first));
                upto = upto.min(next.map_or(Key::MAX, |next| next.saturating_sub(1)));
                places.push(place);
            }
            for place in places {
                let block = self.block(place, &task.held)?;
                *looked += 1;
                part.extend(block.iter().filter(|entry| entry.key >= from));
            }
            part.retain(|entry| entry.key <= upto);
            newest(&mut part);
            task.found.extend(part.iter().filter(|entry| entry.len.is_some()));
            task.cost.looked += core::mem::take(looked);
            if task.found.len() >= count || upto == Key::MAX {
                task.found.truncate(count);
                return Ok(());
            }
            task.next = upto + 1;
            task.held.clear();
        }
    }
}
