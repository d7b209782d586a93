//! Checks write acknowledgements and read results against the modelled disk contents.

use super::copies::Copies;
use super::state::{Acked, Deleted, Last, Open, Taking, WATCHED, has_write};
use super::{Law, Watch};
use crate::message::Coordinated;
use crate::record::Cells;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_quorum::Dot;
use shardlab_storage::{Key, Version};

impl Watch {
    pub(super) fn began(
        &mut self,
        who: (NodeId, u32),
        key: &Key,
        writes: Option<Version>,
        (needs, hints): (u32, bool),
    ) {
        let state = self.state(key);
        if writes.is_some() {
            state.open += 1;
            state.writes = state.writes.wrapping_add(1);
            state.last = None;
        }
        let (clean, since) = (state.open <= 1, state.writes);
        let (last, deleted) = match writes {
            None => (state.last.clone(), state.deleted.clone()),
            Some(_) => (None, Vec::new()),
        };
        let (key, taken, near, lost) = (key.clone(), Vec::new(), None, Vec::new());
        let open =
            Open { key, writes, needs, hints, clean, since, last, deleted, taken, near, lost };
        self.open.insert(who, open);
    }

    pub(super) fn coordinated(&mut self, write: &Coordinated, at: Time, seq: u32) {
        let Coordinated { client, op, key, version, dot, replaces, gone, homes } = write;
        let open = self.open.get_mut(&(*client, *op));
        let open = open.filter(|open| open.writes == Some(*version));
        // A write that its client has abandoned counts as a new write, unless it is already on a
        // disk.
        let mut late = open.is_none();
        if let Some(open) = open {
            open.taken.push(Taking { dot: *dot, replaces: replaces.clone(), gone: *gone });
        }
        let state = self.state(key);
        state.homes = homes.clone();
        let mut differs = false;
        match replaces {
            Some(seen) => {
                let first = state.meant.iter().find(|(known, _)| known == dot);
                differs = first.is_some_and(|(_, first)| !first.includes(seen));
                if first.is_none() {
                    let over = (state.meant.len() + 1).saturating_sub(WATCHED);
                    state.meant.drain(..over);
                    state.meant.push((*dot, seen.clone()));
                }
                // A write supersedes all earlier writes of its client, observed or not.
                let before = Dot { actor: dot.actor, count: dot.count.saturating_sub(1) };
                state.replaced.join(seen);
                state.replaced.learn(before);
            }
            // Preloaded records were registered before the conflict resolution mode was known.
            None => {
                state.lww = true;
                state.acked.iter_mut().for_each(|acked| acked.lww = true);
            }
        }
        late &= state.disks(|cells| cells.context().covers(*dot)).is_empty();
        // A duplicate of an acknowledged write is not new and cannot excuse a stale read.
        late &= !state.done.covers(*dot);
        if late {
            state.writes = state.writes.wrapping_add(1);
            state.last = None;
        }
        if differs {
            let words = format!("a write of {} replaces more where it was tried again", key.text());
            self.break_law(Law::Kept, seq, words);
        }
        self.compare(key, at);
    }

    pub(super) fn acked(
        &mut self,
        who: (NodeId, u32),
        dot: Dot,
        copies: u32,
        hints: u32,
        seq: u32,
    ) {
        let Some(open) = self.open.remove(&who) else { return };
        let Some(version) = open.writes else { return };
        let needs = open.asked();
        let (near, lost, promised) = (open.near, open.lost, copies.saturating_add(hints));
        let claimed = copies;
        // Check against the level that the client requested, not the coordinator's claim.
        let is_enough = needs <= if open.hints { promised } else { copies };
        let asked = if open.hints { 0 } else { needs };
        let lost_near =
            |homes: &Rc<[NodeId]>| lost.iter().filter(|node| homes.contains(node)).count() as u32;
        let asked_near = near.clone().map(|homes| {
            let left = needs.saturating_sub(lost_near(&homes));
            (homes, left)
        });
        let copies = copies.max(asked).saturating_sub(lost.len() as u32);
        let copies = Copies::new(copies, asked_near);
        let state = self.state(&open.key);
        state.open = state.open.saturating_sub(1);
        state.done.learn(dot);
        // The claimed copies must exist, unless they have since been lost or purged with a
        // tombstone.
        let lww = state.lww;
        let covers = |cells: &Cells| has_write(cells, (dot, version, lww), &state.replaced);
        let homes = state.holders.iter().filter(|(_, cells)| covers(cells)).count();
        let there = |node: &&NodeId| {
            lost.contains(node) || state.held_by(**node).is_some_and(|cells| covers(cells))
        };
        let is_near =
            near.as_ref().is_none_or(|near| needs as usize <= near.iter().filter(there).count());
        let mut disks = state.disks(covers);
        disks.extend(&lost);
        disks.sort();
        disks.dedup();
        let (homes, disks) = (homes + lost.len(), disks.len());
        let forgotten = state.forgotten.covers(dot) || lww && state.forgotten_last >= version;
        // No coordinator applies a write that a later write of the same client has overtaken.
        let is_known = !open.taken.is_empty() || disks > 0 || forgotten;
        let is_true =
            forgotten || is_near && claimed as usize <= homes && promised as usize <= disks;
        if !is_known || !is_true || !is_enough {
            let key = open.key.text();
            let words = match (is_known, is_enough) {
                (false, _) => {
                    format!("a write of {key} was acknowledged that no coordinator has taken")
                }
                (true, false) => format!(
                    "a write of {key} that asked for {needs} was acknowledged with {claimed} copies and {hints} hints"
                ),
                (true, true) if !is_near => {
                    format!(
                        "a write of {key} was acknowledged, and {needs} homes of the region had not got it"
                    )
                }
                (true, true) => format!(
                    "a write of {key} was acknowledged with {claimed} copies and {hints} hints, and was on {disks} disks"
                ),
            };
            self.break_law(Law::Kept, seq, words);
        }
        let state = self.state(&open.key);
        let Some(first) = open.taken.first() else { return };
        let (lww, gone) = (first.replaces.is_none(), first.gone);
        // Retries of a delete may have superseded different values at different coordinators.
        let by = |taking: &Taking, acked: &Acked| {
            let earlier = acked.dot.actor == dot.actor && acked.dot.count < dot.count;
            match &taking.replaces {
                Some(seen) => earlier || seen.covers(acked.dot),
                None => acked.version < version,
            }
        };
        let surely = |acked: &Acked| open.taken.iter().all(|taking| by(taking, acked));
        let replaced = |acked: &Acked| open.taken.iter().any(|taking| by(taking, acked));
        let clean = open.clean && state.writes == open.since;
        if clean {
            state.last = Some(Last { version, dot, copies: copies.clone(), gone });
            if gone {
                let before = state.acked.iter().filter(|acked| surely(acked));
                let before: Vec<Version> = before.map(|acked| acked.version).collect();
                let deleted = |version| Deleted { version, by: dot, copies: copies.clone() };
                state.deleted.extend(before.into_iter().map(deleted));
                let over = state.deleted.len().saturating_sub(WATCHED);
                state.deleted.drain(..over);
            }
        }
        state.acked.retain(|acked| !replaced(acked));
        if !gone {
            if state.acked.len() == WATCHED {
                state.acked.remove(0);
            }
            state.acked.push(Acked { version, dot, lww, copies: promised, lost });
        }
        self.look_for_lost(&open.key.clone(), seq);
    }

    pub(super) fn saw(
        &mut self,
        who: (NodeId, u32),
        versions: &[Version],
        alive: u32,
        copies: u32,
        seq: u32,
    ) {
        let Some(open) = self.open.remove(&who) else { return };
        // Check against the level that the client requested, not the coordinator's claim.
        let copies = copies.max(open.asked());
        let state = self.state(&open.key);
        let all = state.homes.len();
        let overlap = |other: &Copies| other.meet(copies, open.near.as_ref(), all);
        // Use the current state: copies may have been lost during the read.
        let still: Vec<Deleted> = state.deleted.clone();
        let quiet = state.writes == open.since;
        let same = |last: &Last| open.last.as_ref().is_some_and(|it| it.version == last.version);
        let last = state.last.clone().filter(same);
        if let Some(last) = last.filter(|last| quiet && overlap(&last.copies)) {
            self.tested.reads += 1;
            self.tested.near += u64::from(open.near.is_some());
            let sees = versions.contains(&last.version) || last.gone && alive == 0;
            if !sees {
                self.tested.missed += 1;
                let words = format!(
                    "a read of {} asked {copies} of {} copies, and missed the last write, which was on {}",
                    open.key.text(),
                    open.near.as_ref().map_or(all, |near| near.len()),
                    last.copies.had()
                );
                self.break_law(Law::SeesLast, seq, words);
            }
        }
        let known = |it: &&Deleted| open.deleted.iter().any(|other| other.version == it.version);
        let must = still.iter().filter(known).filter(|it| overlap(&it.copies));
        let must: Vec<Version> = must.map(|it| it.version).collect();
        if must.is_empty() {
            return;
        }
        self.tested.deletes += 1;
        let found = must.iter().find(|it| versions.contains(it));
        if found.is_some() {
            let words = format!("a read found a value of {} that was deleted", open.key.text());
            self.break_law(Law::DeletedStays, seq, words);
        }
    }
}
