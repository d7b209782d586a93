//! Client-side routing and causality tracking.
//!
//! Each write gets a strictly increasing wall-clock version and a dot: a random per-incarnation
//! actor ID plus a counter. Retries reuse both, so writes are idempotent across coordinators.
//!
//! The causal context is also fixed before the first attempt. A delete of an unread key reads it
//! first, as in Riak. If coordinators supplied the context, a delayed attempt could delete writes
//! that began after the delete completed. Acknowledgements carry no values, so they add only the
//! write's own dot to the context. Of several siblings, a read returns the greatest version.

use super::layout::Layout;
use super::machine::{Process, ProcessTurn};
use super::message::{Message, Note, Put, Request, Timer, Writes};
use super::record::{Cell, Cells, newest};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_base::{NodeId, Span};
use shardlab_quorum::{Actor, Context, Dot, Level};
use shardlab_runtime::client::{
    self, Alarm, Heard, Op, Operation, Outcome, Reach, Scan, Verb, Wish,
};
use shardlab_storage::{CowMap, Item, Key, Keyed, Value, Version};

pub type ClientConfig = client::Config<Start>;

#[derive(Clone, Debug)]
pub struct Start {
    pub layout: Rc<Layout>,
    /// Last write wins; causal contexts are not tracked.
    pub lww: bool,
    /// Lets non-replicas coordinate after every replica has been tried.
    pub sloppy: bool,
    /// The client's region, whose replicas are preferred as coordinators.
    pub region: u32,
    /// Default R.
    pub reads: u32,
    /// Default W, which includes hints in a sloppy store.
    pub writes: u32,
}

/// Per-operation state that persists across retries.
#[derive(Clone, Debug)]
pub struct Call {
    level: Option<Level>,
    /// `None` for reads and scans.
    cell: Option<(Cell, Dot)>,
    seen: Context,
    /// A delete that must first read the key to obtain its causal context.
    looks: bool,
    tries: u32,
    /// Preference-list index at which coordinator selection starts.
    first: u32,
    scan: Option<Box<Scan>>,
}

#[derive(Clone, Debug)]
struct Seen {
    key: Key,
    context: Context,
    newest: Version,
    shown: bool,
}

impl Keyed for Seen {
    fn key(&self) -> &Key {
        &self.key
    }
}

#[derive(Clone, Debug)]
pub struct ByHomes {
    config: Rc<ClientConfig>,
    seen: CowMap<Seen>,
    /// The greatest version that this incarnation has assigned.
    last: Version,
    /// Identifies this incarnation in dots.
    actor: Actor,
    writes: u64,
}

const AGAIN: Span = Span::millis(20);

impl ByHomes {
    fn needs(&self, key: &Key, level: Option<Level>, writes: bool) -> u32 {
        let Start { layout, region, .. } = &self.config.store;
        let homes = layout.preference(key).homes;
        let is_near = |node: &&NodeId| layout.region(**node) == *region;
        match level {
            Some(level) => level.needs(homes.len(), homes.iter().filter(is_near).count()) as u32,
            None if writes => self.config.store.writes,
            None => self.config.store.reads,
        }
    }

    /// Adds a completed read or write to the key's causal context.
    fn see(&mut self, key: &Key, context: &Context, found: Version, shown: bool) {
        if self.config.store.lww {
            return;
        }
        let make = || Seen {
            key: key.clone(),
            context: Context::default(),
            newest: Version(0),
            shown: false,
        };
        let seen = self.seen.at(key, make);
        seen.context.join(context);
        seen.shown = shown;
        seen.newest = seen.newest.max(found);
    }

    /// For a local consistency level, traces the replicas in the coordinator's region.
    fn tell_near(
        &self,
        op: u32,
        key: &Key,
        level: Option<Level>,
        coordinator: NodeId,
        turn: &mut ProcessTurn<'_>,
    ) {
        if !level.is_some_and(Level::is_local) {
            return;
        }
        let layout = &self.config.store.layout;
        let region = layout.region(coordinator);
        let mut homes = layout.preference(key).homes;
        homes.retain(|home| layout.region(*home) == region);
        turn.note(Note::Near { op, homes: homes.into() });
    }

    fn is_shown(&self, key: &Key) -> bool {
        self.seen.get(key).is_some_and(|seen| seen.shown)
    }

    fn found(
        &mut self,
        op: u32,
        (key, cells): (Key, &Cells),
        copies: u32,
        turn: &mut ProcessTurn<'_>,
    ) -> Outcome {
        let versions: Vec<Version> = cells.values().iter().map(|(_, cell)| cell.version).collect();
        let alive = cells.values().iter().filter(|(_, cell)| cell.value != Value::Gone).count();
        turn.note(Note::Saw { op, versions: versions.into(), alive: alive as u32, copies });
        self.see(&key, cells.context(), found_last(cells), true);
        match newest(cells) {
            Some(cell) if cell.value != Value::Gone => {
                let (version, value) = (cell.version, cell.value.clone());
                Outcome::Found(Rc::new(Item { key, version, value }))
            }
            Some(_) | None => Outcome::Absent,
        }
    }
}

fn found_last(cells: &Cells) -> Version {
    newest(cells).map_or(Version(0), |cell| cell.version)
}

impl From<Alarm> for Timer {
    fn from(alarm: Alarm) -> Self {
        match alarm {
            Alarm::Next => Self::Next,
            Alarm::Timeout(op) => Self::Timeout(op),
        }
    }
}

impl Reach for ByHomes {
    type Process = Process;
    type Note = Note;
    type Config = Start;
    type Ops = [Op; 1];
    type Answer = [Outcome; 1];
    type Way = Level;
    type Call = Call;

    const OPEN_MAX: usize = 256;
    const LINE_MAX: usize = 0;

    /// Operation IDs start at random, so that replies to an earlier incarnation do not match.
    fn boot(config: &Rc<ClientConfig>, turn: &mut ProcessTurn<'_>) -> (Self, u32) {
        let chance = turn.rng.bits();
        let actor = Actor(Fold::of(&(turn.id, chance)));
        let (config, seen, last) = (config.clone(), CowMap::default(), Version(0));
        (Self { config, seen, last, actor, writes: 0 }, chance as u32)
    }

    fn alarm(timer: Timer) -> Option<Alarm> {
        match timer {
            Timer::Next => Some(Alarm::Next),
            Timer::Timeout(op) => Some(Alarm::Timeout(op)),
            Timer::Wait(_)
            | Timer::Own(_)
            | Timer::OwnHint(_)
            | Timer::Handoff
            | Timer::AntiEntropy
            | Timer::Collect
            | Timer::Refill => None,
        }
    }

    fn wish(request: Request) -> Wish<Self> {
        match request {
            Request::Get(key, level) => Wish::Do([Op::get(key)], level),
            Request::Scan(from, count) => Wish::Do([Op::scan(from, count)], None),
            Request::Put(key, value, level) => Wish::Do([Op::put(key, *value)], level),
            Request::Work(work) => Wish::Work(work),
            Request::Repair => Wish::Other,
        }
    }

    /// Compare-and-set and append are unsupported and become plain puts.
    fn verb(verb: Verb) -> Verb {
        match verb {
            Verb::Get | Verb::Put | Verb::Delete | Verb::Scan(_) => verb,
            Verb::Cas | Verb::Append => Verb::Put,
        }
    }

    fn begin(
        &mut self,
        number: u32,
        [op]: &[Op; 1],
        level: Option<Level>,
        turn: &mut ProcessTurn<'_>,
    ) -> Call {
        let key = op.key.clone();
        let (seen, known) = match self.seen.get(&key) {
            // With siblings, a new version must exceed every observed one.
            Some(seen) if !self.config.store.lww => (seen.context.clone(), seen.newest),
            _ => (Context::default(), Version(0)),
        };
        // Keep versions increasing within one instant and across backward clock jumps.
        let wall = turn.wall.0.max((self.last.0 >> 8) + 1);
        let version = Version::next(wall, turn.id.0, known);
        if op.value.is_some() {
            self.last = version;
            self.writes += 1;
        }
        let dot = Dot { actor: self.actor, count: self.writes };
        let homes = self.config.store.layout.preference(&key).homes.len() as u64;
        let needs = self.needs(&key, level, op.value.is_some());
        let hints = level == Some(Level::Any) || level.is_none() && self.config.store.sloppy;
        let deletes = op.value == Some(Value::Gone);
        let looks = deletes && !self.config.store.lww && !self.is_shown(&key);
        let scan = Scan::of(op);
        if scan.is_none() {
            turn.note(match op.value {
                None => Note::Reads { op: number, key, needs },
                Some(_) => {
                    Note::Writes(Box::new(Writes { op: number, key, version, needs, hints }))
                }
            });
        }
        let first = turn.rng.below(homes.max(1)) as u32;
        let cell = op.value.clone().map(|value| (Cell { version, value }, dot));
        Call { level, cell, seen, looks, tries: 0, first, scan }
    }

    /// Tries coordinators in rotation: local replicas, remote replicas, then fallback nodes for
    /// sloppy or `ANY` operations.
    fn send(&mut self, op: u32, operation: &mut Operation<Self>, turn: &mut ProcessTurn<'_>) {
        let ([Op { key, .. }], call) = (&operation.ops, &operation.call);
        let Start { layout, sloppy, region, .. } = &self.config.store;
        let preference = layout.preference(key);
        let count = preference.homes.len();
        if count == 0 {
            return;
        }
        let mut row = preference.homes;
        row.rotate_left(call.first as usize % count);
        let is_far = |node: &NodeId| layout.region(*node) != *region;
        let (far, mut row): (Vec<NodeId>, Vec<NodeId>) = row.into_iter().partition(is_far);
        // A remote coordinator would form its local quorum in the wrong region.
        let is_local = call.level.is_some_and(Level::is_local);
        if !is_local || row.is_empty() {
            row.extend(far);
        }
        if call.level == Some(Level::Any) || *sloppy && !is_local {
            row.extend(preference.others);
        }
        let to = row[call.tries as usize % row.len()];
        if let Some(scan) = &call.scan {
            return turn.send(to, Message::Scan { op, from: scan.from.clone(), count: scan.count });
        }
        let (key, level) = (key.clone(), call.level);
        let message = match &call.cell {
            None => Message::Get { op, key, level },
            // Hints do not serve reads, so `ANY` becomes `ONE`.
            Some(_) if call.looks => {
                let level = level.map(|level| if level == Level::Any { Level::One } else { level });
                Message::Get { op, key, level }
            }
            Some((cell, dot)) => {
                let (cell, dot, seen) = (cell.clone(), *dot, call.seen.clone());
                Message::Put(Box::new(Put { op, key, cell, dot, seen, level }))
            }
        };
        turn.send(to, message);
    }

    fn hear(
        &mut self,
        from: NodeId,
        message: Message,
        open: &mut BTreeMap<u32, Operation<Self>>,
        turn: &mut ProcessTurn<'_>,
    ) -> Option<(u32, Heard<[Outcome; 1]>)> {
        match message {
            Message::Found { op, cells, .. } if open.get(&op)?.call.looks => {
                let call = &mut open.get_mut(&op)?.call;
                call.looks = false;
                call.seen.join(cells.context());
                // The value to delete may have been written after the delete began.
                let known = found_last(&cells);
                if let Some((cell, _)) = &mut call.cell
                    && cell.version <= known
                {
                    cell.version = Version(known.0 + 1);
                    self.last = self.last.max(cell.version);
                    turn.note(Note::Raised { op, version: cell.version });
                }
                let operation = open.get_mut(&op)?;
                self.send(op, operation, turn);
                None
            }
            Message::Found { op, cells, copies } => {
                let operation = open.get(&op)?;
                let asked = operation.op().filter(|asked| asked.verb == Verb::Get)?;
                self.tell_near(op, &asked.key, operation.call.level, from, turn);
                let outcome = self.found(op, (asked.key.clone(), &cells), copies, turn);
                Some((op, Heard::Ended([outcome])))
            }
            Message::Written { op, copies, hints } => {
                let operation = open.get(&op)?;
                let (cell, dot) = operation.call.cell.as_ref()?;
                let key = operation.op()?.key.clone();
                self.tell_near(op, &key, operation.call.level, from, turn);
                turn.note(Note::Acked { op, dot: *dot, copies, hints });
                let mut seen = operation.call.seen.clone();
                seen.learn(*dot);
                let (version, value) = (cell.version, cell.value.clone());
                self.see(&key, &seen, version, false);
                let written = Outcome::Written(Rc::new(Item { key, version, value }));
                Some((op, Heard::Ended([written])))
            }
            Message::Rows { op, rows } => {
                let scan = open.get_mut(&op)?.call.scan.as_mut()?;
                scan.hear(&rows)?;
                Some((op, scan.turn(&rows)))
            }
            Message::Failed { op, .. } => {
                open.get(&op)?;
                Some((op, Heard::Failed(AGAIN)))
            }
            // Addressed to storage nodes only.
            Message::Get { .. }
            | Message::Scan { .. }
            | Message::ReadRange { .. }
            | Message::HoldsRange { .. }
            | Message::Put(_)
            | Message::Read { .. }
            | Message::Holds { .. }
            | Message::Replicate { .. }
            | Message::Replicated { .. }
            | Message::NoRoom { .. }
            | Message::Compare { .. }
            | Message::Differs(_)
            | Message::Missing { .. }
            | Message::Unknown { .. }
            | Message::Refill { .. }
            | Message::Refilled(_) => None,
        }
    }

    fn retry(&mut self, operation: &mut Operation<Self>, _: &mut ProcessTurn<'_>) {
        operation.call.tries += 1;
    }

    fn give_up(&mut self, op: u32, turn: &mut ProcessTurn<'_>) {
        turn.note(Note::GaveUp { op });
    }
}
