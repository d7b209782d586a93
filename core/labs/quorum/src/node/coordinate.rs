//! Coordinates quorum reads and writes, including read repair and sloppy quorums (DeCandia et al.,
//! 2007).
//!
//! Writes go to every replica and reads to every eligible one; the consistency level sets how many
//! responses the client waits for. An operation stays pending after the reply, until all have
//! responded or it times out: late responses drive read repair, and unresponsive replicas get
//! hints.

use super::Node;
use crate::bugs::Bug;
use crate::machine::ProcessTurn;
use crate::message::{Coordinated, Message, NOBODY, Note, Put, Timer, Why};
use crate::record::{Cell, Cells, Record, is_dead, settle};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_quorum::{Context, Dot, Gather, Level, Preference, Standing};
use shardlab_storage::{Key, Value};

/// An operation older than this many timeouts triggers no repair or hints: the node was paused, and
/// its data is too stale to propagate.
const LATE_WAITS: u64 = 4;

#[derive(Clone, Debug)]
pub(super) struct Getting {
    client: NodeId,
    op: u32,
    key: Key,
    gather: Gather<Cell>,
    began: Time,
    needed: u32,
    answers: u32,
    first: Option<Rc<Cells>>,
    told: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Putting {
    client: NodeId,
    op: u32,
    record: Record,
    began: Time,
    /// Replicas that have not acknowledged.
    waiting: Vec<NodeId>,
    /// Pairs of hint holder (possibly the coordinator) and intended replica. Entries outlive their
    /// acknowledgement so that no peer is asked twice: two hints on one disk are one copy.
    standing_in: Vec<(NodeId, NodeId)>,
    stand: Vec<NodeId>,
    /// Replicas that count toward the consistency level.
    counted: Vec<NodeId>,
    needed: u32,
    /// Hints count toward the quorum: the level is `ANY`, or unspecified in a sloppy store.
    hints_count: bool,
    /// Acknowledgements from all replicas, eligible or not.
    copies: u32,
    enough: u32,
    /// Unacknowledged replicas covered by a durable hint.
    hints: Vec<NodeId>,
    /// Prevents the coordinator's disk from counting twice.
    own: bool,
    told: bool,
    /// The first timeout has fired and placed hints.
    hinted: bool,
}

impl Node {
    /// The quorum size and the replicas that count toward it.
    fn quorum(
        &self,
        preference: &Preference,
        level: Option<Level>,
        standard: u32,
        me: NodeId,
    ) -> (u32, Vec<NodeId>) {
        let layout = &self.config.layout;
        let region = layout.region(me);
        let homes = &preference.homes;
        let near: Vec<NodeId> =
            homes.iter().copied().filter(|node| layout.region(*node) == region).collect();
        match level {
            None => (standard, homes.clone()),
            Some(level) => {
                let needed = level.needs(homes.len(), near.len()) as u32;
                (needed, if level.is_local() { near } else { homes.clone() })
            }
        }
    }

    pub(super) fn get(
        &mut self,
        client: NodeId,
        op: u32,
        key: Key,
        level: Option<Level>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let preference = self.config.layout.preference(&key);
        let (needed, asked) = self.quorum(&preference, level, self.config.spec.reads(), turn.id);
        if needed as usize > asked.len() {
            turn.note(Note::Unmet { key, got: 0, needed });
            turn.send(client, Message::Failed { op, got: 0, needed });
            return;
        }
        let token = self.next_token();
        let gather = Gather::new(asked.iter().copied(), needed as usize);
        let (began, answers, first) = (turn.now, 0, None);
        let getting = Getting {
            client,
            op,
            key: key.clone(),
            gather,
            began,
            needed,
            answers,
            first,
            told: false,
        };
        self.gets.insert(token, getting);
        turn.arm(Timer::Wait(token), self.config.spec.wait);
        let me = turn.id;
        for &node in asked.iter().filter(|node| **node != me) {
            turn.send(node, Message::Read { token, key: key.clone() });
        }
        if asked.contains(&me) && self.is_whole(&key) {
            let cells = self.cells(&key);
            self.answered(me, token, &cells, turn);
        } else if asked.contains(&me) {
            self.refused(me, token, turn);
        }
    }

    /// Handles a refusal from a rebuilding replica.
    pub(super) fn refused(&mut self, from: NodeId, token: u32, turn: &mut ProcessTurn<'_>) {
        let Some(getting) = self.gets.get_mut(&token) else { return };
        getting.gather.refuse(from);
        if getting.gather.silent().is_empty() {
            turn.disarm(Timer::Wait(token));
            self.close_get(token, turn);
        }
    }

    pub(super) fn answered(
        &mut self,
        from: NodeId,
        token: u32,
        cells: &Rc<Cells>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let lww = self.config.spec.lww;
        let Some(getting) = self.gets.get_mut(&token) else { return };
        if !getting.gather.silent().contains(&from) {
            return;
        }
        getting.answers += 1;
        getting.first.get_or_insert_with(|| cells.clone());
        let standing = getting.gather.answer(from, (**cells).clone());
        let all = getting.gather.silent().is_empty();
        let tells = standing == Standing::Enough && !getting.told;
        getting.told |= tells;
        let (client, op, key) = (getting.client, getting.op, getting.key.clone());
        let (copies, merged) = (getting.answers, tells.then(|| getting.gather.merged()));
        if all {
            // Repair the local copy before fencing: a write behind the fence could be overtaken by
            // a later step's write and be mistaken for durable.
            turn.disarm(Timer::Wait(token));
            self.close_get(token, turn);
        }
        let Some(mut cells) = merged else { return };
        if lww {
            settle(&mut cells);
        }
        self.fence(&key, turn);
        let count = cells.values().iter().filter(|(_, cell)| cell.value != Value::Gone).count();
        if count > 1 {
            let count = count as u32;
            turn.note(Note::Siblings { key, count });
        }
        turn.send(client, Message::Found { op, cells: Rc::new(cells), copies });
    }

    /// Fails the read if it missed its quorum, then performs read repair.
    fn close_get(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        let Some(getting) = self.gets.remove(&token) else { return };
        let spec = self.config.spec;
        for node in getting.gather.silent() {
            self.suspect(node);
        }
        if !getting.told {
            let (got, needed) = (getting.answers, getting.needed);
            turn.note(Note::Unmet { key: getting.key.clone(), got, needed });
            turn.send(getting.client, Message::Failed { op: getting.op, got, needed });
        }
        let late = turn.now.since(getting.began).0 > LATE_WAITS * spec.wait.0;
        if !spec.read_repair || late {
            return;
        }
        let blind = self.has(Bug::BlindRepair);
        let mut cells = match &getting.first {
            Some(first) if blind => (**first).clone(),
            _ => getting.gather.merged(),
        };
        if spec.lww {
            settle(&mut cells);
        }
        let record = Record { key: getting.key.clone(), cells: Rc::new(cells) };
        let past = record.is_past(spec.grace, turn.wall);
        let behind: Vec<NodeId> = match blind {
            true => {
                let other = |(_, holds): &(NodeId, &Cells)| **holds != *record.cells;
                getting.gather.held().filter(other).map(|(node, _)| node).collect()
            }
            false => {
                let mut behind = getting.gather.behind();
                // A replica without the key does not need an expired tombstone.
                behind.retain(|node| {
                    let holds = getting.gather.held().find(|(other, _)| other == node);
                    !past || holds.is_some_and(|(_, cells)| !cells.is_empty())
                });
                behind
            }
        };
        if behind.is_empty() {
            return;
        }
        turn.note(Note::Repairs { key: getting.key, behind: Rc::new(behind.clone()) });
        let (token, me) = (self.next_token(), turn.id);
        for &node in behind.iter().filter(|node| **node != me) {
            let (record, why, home) = (record.clone(), Why::Repair, NOBODY);
            let record = Box::new(record);
            turn.send(node, Message::Replicate { token, record, why, home });
        }
        // Last, because effects after a disk write wait for it.
        if behind.contains(&me) {
            self.take_in(&record, Why::Repair, turn);
        }
    }

    pub(super) fn put(&mut self, client: NodeId, put: Put, turn: &mut ProcessTurn<'_>) {
        let Put { op, key, cell, dot, seen, level } = put;
        if self.puts.values().any(|open| (open.client, open.op) == (client, op)) {
            return;
        }
        let preference = self.config.layout.preference(&key);
        let (needed, counted) = self.quorum(&preference, level, self.config.spec.writes(), turn.id);
        let any = level == Some(Level::Any);
        if needed as usize > counted.len() && !any {
            turn.note(Note::Unmet { key, got: 0, needed });
            turn.send(client, Message::Failed { op, got: 0, needed });
            return;
        }
        let token = self.next_token();
        let is_home = preference.homes.contains(&turn.id);
        let mut cells = if is_home { self.cells(&key) } else { Rc::default() };
        // If this write or a later one from its client is already applied, only replicate again.
        let again = cells.context().covers(dot);
        if !again {
            let (version, gone) = (cell.version, cell.value == Value::Gone);
            let (written, seen) = self.written(&cells, cell, dot, seen);
            cells = Rc::new(written);
            turn.note(Note::Coordinated(Box::new(Coordinated {
                client,
                op,
                key: key.clone(),
                version,
                dot,
                replaces: (!self.config.spec.lww).then_some(seen),
                gone,
                homes: preference.homes.clone().into(),
            })));
        }
        let record = Record { key: key.clone(), cells };
        if !is_home && !is_dead(&record.cells) {
            self.sent.insert(key.position(), turn.now);
        }
        self.puts.insert(
            token,
            Putting {
                client,
                op,
                record: record.clone(),
                began: turn.now,
                waiting: preference.homes.clone(),
                standing_in: Vec::new(),
                stand: Vec::new(),
                counted,
                needed,
                hints_count: any || self.config.spec.sloppy && level.is_none(),
                copies: 0,
                enough: 0,
                hints: Vec::new(),
                own: is_home,
                told: false,
                hinted: false,
            },
        );
        turn.arm(Timer::Wait(token), self.config.spec.wait);
        let me = turn.id;
        for &home in preference.homes.iter().filter(|home| **home != me) {
            let (record, why, home_of) = (record.clone(), Why::Write, NOBODY);
            let record = Box::new(record);
            turn.send(home, Message::Replicate { token, record, why, home: home_of });
        }
        if is_home {
            match again {
                true => self.fence(&key, turn),
                false => self.hold(record, Why::Write, turn),
            }
            // Set after the write, so the timer fires once it is durable.
            turn.arm(Timer::Own(token), shardlab_base::Span::ZERO);
        }
        // After the local record write: a step's second write can be overtaken, which is harmless
        // for a hint.
        if self.config.spec.sloppy {
            let away = |home: &NodeId| self.suspects.contains(home);
            let away: Vec<NodeId> = preference.homes.iter().copied().filter(away).collect();
            for home in away {
                self.hint_for(token, home, turn);
            }
        }
    }

    /// Returns the new sibling set and the causal context that the write superseded.
    fn written(&self, here: &Cells, cell: Cell, dot: Dot, seen: Context) -> (Cells, Context) {
        let mut cells = here.clone();
        let lww = self.config.spec.lww;
        // Last write wins compares versions only.
        let seen = if lww { Context::default() } else { seen };
        cells.take(&seen, dot, cell);
        if lww {
            settle(&mut cells);
        }
        (cells, seen)
    }

    pub(super) fn own_landed(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        self.copied(turn.id, token, turn);
    }

    pub(super) fn own_hint_landed(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        let me = turn.id;
        if let Some(put) = self.puts.get_mut(&token)
            && !put.own
            && let waiting = &put.waiting
            && let Some((_, home)) =
                put.standing_in.iter().find(|(node, home)| *node == me && waiting.contains(home))
        {
            put.own = true;
            put.hints.push(*home);
        }
        self.tell_written(token, turn);
    }

    /// Counts an acknowledgement from a replica or fallback node.
    pub(super) fn copied(&mut self, from: NodeId, token: u32, turn: &mut ProcessTurn<'_>) {
        let strict = self.has(Bug::SloppyStrict);
        let Some(put) = self.puts.get_mut(&token) else { return };
        if let Some(at) = put.waiting.iter().position(|home| *home == from) {
            put.waiting.remove(at);
            // Each replica counts once, either directly or through a hint.
            put.hints.retain(|home| *home != from);
            put.copies += 1;
            put.enough += u32::from(put.counted.contains(&from));
        } else if let Some((_, home)) = put.standing_in.iter().find(|(node, _)| *node == from)
            && !put.stand.contains(&from)
        {
            let home = *home;
            put.stand.push(from);
            match strict {
                true => (put.copies, put.enough) = (put.copies + 1, put.enough + 1),
                false if put.waiting.contains(&home) => put.hints.push(home),
                false => {}
            }
        } else {
            return;
        }
        self.tell_written(token, turn);
    }

    fn tell_written(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        let Some(put) = self.puts.get_mut(&token) else { return };
        let hints = if put.hints_count { put.hints.len() as u32 } else { 0 };
        if put.enough + hints >= put.needed && !put.told {
            put.told = true;
            let (op, copies, hints) = (put.op, put.copies, put.hints.len() as u32);
            turn.send(put.client, Message::Written { op, copies, hints });
        }
        if put.waiting.is_empty() {
            self.puts.remove(&token);
            turn.disarm(Timer::Wait(token));
        }
    }

    /// Ends a read or scan. A write places hints on its first timeout and ends on its second.
    pub(super) fn waited(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        self.close_get(token, turn);
        self.close_scan(token, turn);
        let wait = self.config.spec.wait;
        let Some(put) = self.puts.get_mut(&token) else { return };
        if !put.hinted {
            put.hinted = true;
            // After a long pause, a fresh hint would extend the life of an old write.
            let late = turn.now.since(put.began).0 > LATE_WAITS * wait.0;
            let silent = if late { Vec::new() } else { put.waiting.clone() };
            turn.arm(Timer::Wait(token), wait);
            for home in silent {
                self.suspect(home);
                self.hint_for(token, home, turn);
            }
            return;
        }
        if let Some(put) = self.puts.remove(&token)
            && !put.told
        {
            let hints = if put.hints_count { put.hints.len() as u32 } else { 0 };
            let (got, needed) = (put.enough + hints, put.needed);
            turn.note(Note::Unmet { key: put.record.key, got, needed });
            turn.send(put.client, Message::Failed { op: put.op, got, needed });
        }
    }

    fn suspect(&mut self, node: NodeId) {
        if !self.suspects.contains(&node) {
            self.suspects.push(node);
        }
    }

    /// Stores a hint for `replica` on the next unsuspected fallback node under a sloppy quorum,
    /// otherwise on the coordinator.
    fn hint_for(&mut self, token: u32, home: NodeId, turn: &mut ProcessTurn<'_>) {
        let sloppy = self.config.spec.sloppy;
        let Some(put) = self.puts.get(&token) else { return };
        let has_hint = put.standing_in.iter().any(|(_, other)| *other == home);
        if has_hint || !self.config.spec.hints || home == turn.id {
            return;
        }
        let (key, record, counts) = (put.record.key.clone(), put.record.clone(), put.hints_count);
        let others = self.config.layout.preference(&key).others;
        let taken = |node: &NodeId| put.standing_in.iter().any(|(other, _)| other == node);
        let free = |node: &&NodeId| !taken(node) && !self.suspects.contains(node);
        let spare = others.iter().find(|node| free(node) && **node != turn.id).copied();
        let stand = spare.filter(|_| sloppy).unwrap_or(turn.id);
        if let Some(put) = self.puts.get_mut(&token) {
            put.standing_in.push((stand, home));
        }
        if stand != turn.id {
            let why = Why::StandIn;
            let record = Box::new(record);
            turn.send(stand, Message::Replicate { token, record, why, home });
        } else if self.keep_hint(home, record, counts, turn) {
            turn.arm(Timer::OwnHint(token), shardlab_base::Span::ZERO);
        }
    }
}
