//! A storage node, which acts as both replica and coordinator.
//!
//! Invariant: a node reports only durable state. A reply about a record with a pending disk write
//! waits behind a fence.
//!
//! Invariant: a step issues at most one record write, before any hint writes. Effects after a write
//! wait for it, so a second record write could be overtaken by a later step's first.
//!
//! Clients assign dots, so a wiped or lying disk cannot cause a dot to be reused.

mod collect;
mod coordinate;
mod entropy;
mod handoff;
mod refill;
mod scan;

use super::bugs::Bug;
use super::layout::Layout;
use super::machine::{Durable, Process, ProcessTurn};
use super::message::{Booted, Message, Note, Reply, Request, Timer, Why, Write};
use super::record::{Cells, Record, is_dead, settle};
use super::spec::Spec;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use collect::Confirming;
use coordinate::{Getting, Putting};
use refill::Refilling;
use scan::Scanning;
use shardlab_base::machine::Input;
use shardlab_base::{NodeId, Time};
use shardlab_quorum::Hints;
use shardlab_storage::{CowMap, Key};

pub use entropy::DEPTH;

#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub layout: Rc<Layout>,
    pub spec: Spec,
    pub bugs: Rc<[Bug]>,
}

#[derive(Clone, Debug)]
pub struct Node {
    config: Rc<NodeConfig>,
    records: CowMap<Record>,
    hints: Hints<Record>,
    /// Sequence number of the last disk write since startup.
    ordered: u32,
    /// Sequence number of the latest write to each ring position.
    under_way: BTreeMap<u64, u32>,
    token: u32,
    gets: BTreeMap<u32, Getting>,
    puts: BTreeMap<u32, Putting>,
    scans: BTreeMap<u32, Scanning>,
    /// IDs of the hints being delivered, by token.
    handing: BTreeMap<u32, u64>,
    confirming: BTreeMap<u32, Confirming>,
    /// When this incarnation first saw each tombstone, by ring position.
    dead: BTreeMap<u64, Time>,
    /// Nodes that timed out and have not been heard from since.
    suspects: Vec<NodeId>,
    /// Round-robin index of the next anti-entropy peer.
    partner: usize,
    /// Per peer, the ring position at which a diff too large for one message resumes.
    cursors: BTreeMap<NodeId, u64>,
    refilling: Refilling,
    /// Identifies this incarnation's rebuild requests.
    refill_token: u32,
    /// The rebuild is durable once this many writes have completed.
    whole_after: Option<u32>,
    /// When a live value was last forwarded as a hint or by a non-replica coordinator, by ring
    /// position.
    sent: BTreeMap<u64, Time>,
    /// Tombstone collection resumes after this key.
    confirm_after: Option<Key>,
}

impl Node {
    pub fn boot(config: &Rc<NodeConfig>, disk: &Durable, turn: &mut ProcessTurn<'_>) -> Self {
        let spec = &config.spec;
        let kept = disk.hints.values().cloned();
        let mut node = Self {
            config: config.clone(),
            records: disk.records.clone(),
            hints: Hints::restored(spec.hint_room as usize, spec.lasts(), kept),
            ordered: 0,
            under_way: BTreeMap::new(),
            // Random, so that replies to an earlier incarnation do not match.
            token: turn.rng.bits() as u32,
            gets: BTreeMap::new(),
            puts: BTreeMap::new(),
            scans: BTreeMap::new(),
            handing: BTreeMap::new(),
            confirming: BTreeMap::new(),
            dead: BTreeMap::new(),
            suspects: Vec::new(),
            partner: 0,
            cursors: BTreeMap::new(),
            refilling: Refilling::new(),
            refill_token: 0,
            whole_after: None,
            sent: BTreeMap::new(),
            confirm_after: None,
        };
        let records: Vec<Record> = node.records.iter().cloned().collect();
        let hints: Vec<(u64, Record)> =
            node.hints.iter().map(|hint| (hint.number, hint.what.clone())).collect();
        let homes = |record: &Record| config.layout.preference(&record.key).homes.into();
        let homes: Vec<Rc<[NodeId]>> = records.iter().map(homes).collect();
        let (records, hints, homes) = (records.into(), hints.into(), homes.into());
        let emptied = disk.emptied;
        turn.note(Note::Booted(Box::new(Booted { records, hints, homes, emptied })));
        node.arm_handoff(turn);
        node.arm_entropy(true, turn);
        node.arm_collect(turn);
        node.begin_refill(disk, turn);
        node
    }

    #[must_use]
    pub fn records(&self) -> &CowMap<Record> {
        &self.records
    }

    #[must_use]
    pub fn hints(&self) -> &Hints<Record> {
        &self.hints
    }

    /// Nodes suspected to be down.
    #[must_use]
    pub fn suspects(&self) -> &[NodeId] {
        &self.suspects
    }

    #[must_use]
    pub fn is_refilling(&self) -> bool {
        !self.refilling.is_empty()
    }

    #[must_use]
    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    fn has(&self, bug: Bug) -> bool {
        self.config.bugs.contains(&bug)
    }

    pub fn step(&mut self, input: Input<Process>, turn: &mut ProcessTurn<'_>) {
        if self.ordered == turn.landed {
            self.under_way.clear();
        }
        match input {
            Input::Message { from, message } => {
                self.suspects.retain(|node| *node != from);
                self.hear(from, message, turn);
            }
            Input::Timer(timer) => match timer {
                Timer::Wait(token) => self.waited(token, turn),
                Timer::Own(token) => self.own_landed(token, turn),
                Timer::OwnHint(token) => self.own_hint_landed(token, turn),
                Timer::Handoff => self.hand_over(turn),
                Timer::AntiEntropy => self.compare_next(turn),
                Timer::Collect => self.collect(turn),
                Timer::Refill => self.ask_for_refill(turn),
                Timer::Next | Timer::Timeout(_) => {}
            },
            Input::Request { id, request } => {
                if request == Request::Repair {
                    self.compare_all(turn);
                }
                turn.reply(id, Reply::Noted);
            }
            Input::WriteFailed(_) => turn.halt(),
        }
    }

    fn hear(&mut self, from: NodeId, message: Message, turn: &mut ProcessTurn<'_>) {
        match message {
            Message::Get { op, key, level } => self.get(from, op, key, level, turn),
            Message::Put(put) => self.put(from, *put, turn),
            Message::Scan { op, from: first, count } => self.scan(from, op, (first, count), turn),
            Message::ReadRange { token, from: first, count } => {
                if let Some(records) = self.range(&first, count) {
                    turn.fence();
                    turn.send(from, Message::HoldsRange { token, records });
                }
            }
            Message::HoldsRange { token, records } => self.ranged(from, token, records, turn),
            Message::Read { token, key } if !self.is_whole(&key) => {
                turn.send(from, Message::Unknown { token });
            }
            Message::Unknown { token } => self.refused(from, token, turn),
            Message::Refill { token, after } => self.refill(from, token, after, turn),
            Message::Refilled(it) if it.token == self.refill_token => {
                self.refilled(from, (it.after, it.until), &it.records, turn);
            }
            // Addressed to an earlier incarnation; the disk may have been wiped again since.
            Message::Refilled(_) => {}
            Message::Read { token, key } => {
                let cells = self.cells(&key);
                self.fence(&key, turn);
                turn.send(from, Message::Holds { token, cells });
            }
            Message::Holds { token, cells } => self.answered(from, token, &cells, turn),
            Message::Replicate { token, record, why, home } => match why {
                Why::StandIn => self.stand_in(from, token, home, *record, turn),
                Why::Confirm => {
                    if self.confirms(&record, turn) {
                        self.fence(&record.key, turn);
                        turn.send(from, Message::Replicated { token });
                    }
                }
                Why::Write | Why::Repair | Why::Handoff | Why::Refill => {
                    if !self.take_in(&record, why, turn) {
                        self.fence(&record.key, turn);
                    }
                    turn.send(from, Message::Replicated { token });
                }
            },
            Message::Replicated { token } => {
                self.copied(from, token, turn);
                self.handed_over(token, turn);
                self.confirmed(from, token, turn);
            }
            Message::Compare { tree } => self.compare(from, &tree, turn),
            Message::Differs(it) => {
                self.differs(from, &it.leaves, (it.after, it.until), &it.records, turn);
            }
            Message::Missing { records } => self.take_in_all(from, &records, Why::Repair, turn),
            // A rejected hint does not count toward the quorum; keep waiting.
            Message::NoRoom { .. } => {}
            // Addressed to clients only.
            Message::Rows { .. }
            | Message::Found { .. }
            | Message::Written { .. }
            | Message::Failed { .. } => {}
        }
    }

    /// The local values of `key`; empty if absent.
    fn cells(&self, key: &Key) -> Rc<Cells> {
        let record = self.records.get(key);
        record.map_or_else(Rc::default, |record| record.cells.clone())
    }

    /// Delays subsequent effects until the last write to `key` is durable.
    fn fence(&self, key: &Key, turn: &mut ProcessTurn<'_>) {
        if self.under_way.get(&key.position()).is_some_and(|number| *number > turn.landed) {
            turn.fence();
        }
    }

    fn save(&mut self, write: Write, turn: &mut ProcessTurn<'_>) {
        self.ordered = self.ordered.wrapping_add(1);
        match &write {
            Write::Record(record) => self.mark(record.key.position()),
            Write::Records(records) => {
                records.iter().for_each(|record| self.mark(record.key.position()));
            }
            Write::Forget(key) => self.mark(key.position()),
            Write::Hint(_) | Write::HintDone(_) | Write::Whole => {}
        }
        turn.save(write);
    }

    fn mark(&mut self, position: u64) {
        self.under_way.insert(position, self.ordered);
    }

    fn next_token(&mut self) -> u32 {
        self.token = self.token.wrapping_add(1);
        self.token
    }

    /// The result of merging `record` with the local one; `None` if nothing changes.
    fn merged(&self, record: &Record, why: Why, turn: &ProcessTurn<'_>) -> Option<Record> {
        let known = self.records.get(&record.key);
        let needs_copy = match why {
            // The sender counts on this copy, even of a tombstone that has expired by the local
            // clock. A wiped disk may have held one of its few copies.
            Why::Write | Why::Handoff | Why::StandIn | Why::Refill => true,
            // An expired tombstone with no local value to shadow was either purged or never needed.
            Why::Repair | Why::Confirm => !record.is_past(self.config.spec.grace, turn.wall),
        };
        if known.is_none() && !needs_copy {
            return None;
        }
        let mut cells = known.map(|known| (*known.cells).clone()).unwrap_or_default();
        if why == Why::Repair && self.has(Bug::BlindRepair) {
            return (cells != *record.cells).then(|| record.clone());
        }
        let is_new = cells.merge(&record.cells);
        if self.config.spec.lww {
            settle(&mut cells);
        }
        is_new.then(|| Record { key: record.key.clone(), cells: Rc::new(cells) })
    }

    /// Returns whether the merge changed the record, in which case a disk write was issued.
    fn take_in(&mut self, record: &Record, why: Why, turn: &mut ProcessTurn<'_>) -> bool {
        let Some(merged) = self.merged(record, why, turn) else { return false };
        self.hold(merged, why, turn);
        true
    }

    /// Overwrites the local record without merging.
    fn hold(&mut self, record: Record, why: Why, turn: &mut ProcessTurn<'_>) {
        if self.has(Bug::NoTombstones) && is_dead(&record.cells) {
            let key = record.key;
            if self.records.take(&key).is_some() {
                self.save(Write::Forget(Box::new(key.clone())), turn);
                turn.note(Note::Removed(key));
            }
            return;
        }
        self.records.put(record.clone());
        self.save(Write::Record(Box::new(record.clone())), turn);
        turn.note(Note::Stored(record, why));
    }

    /// Merges `records` in one disk write. Merkle trees omit expired tombstones, so any that shadow
    /// an incoming value are sent back here.
    fn take_in_all(
        &mut self,
        from: NodeId,
        records: &[Record],
        why: Why,
        turn: &mut ProcessTurn<'_>,
    ) {
        let (grace, wall) = (self.config.spec.grace, turn.wall);
        let hides = |record: &Record| {
            let own = self.records.get(&record.key)?;
            (own.is_past(grace, wall) && own.cells != record.cells).then(|| own.clone())
        };
        let hidden: Vec<Record> = records.iter().filter_map(hides).collect();
        self.take_in_new(records, why, turn);
        if !hidden.is_empty() {
            turn.send(from, Message::Missing { records: hidden.into() });
        }
    }

    fn take_in_new(&mut self, records: &[Record], why: Why, turn: &mut ProcessTurn<'_>) {
        let new: Vec<Record> =
            records.iter().filter_map(|record| self.merged(record, why, turn)).collect();
        if self.has(Bug::NoTombstones) {
            for record in new {
                self.hold(record, why, turn);
            }
            return;
        }
        if new.is_empty() {
            return;
        }
        let new = Rc::new(new);
        for record in new.iter() {
            self.records.put(record.clone());
        }
        self.save(Write::Records(new.clone()), turn);
        for record in new.iter() {
            turn.note(Note::Stored(record.clone(), why));
        }
    }
}
