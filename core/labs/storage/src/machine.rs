//! The lab's `Machine`: an embedded storage engine, its disk and its workers.

use super::load::Load;
use super::message::{Did, Note, Opened, Timer, Versions};
use super::{Message, Request};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_base::{Rng, Span, Time};
use shardlab_runtime::client::workload::Keys;
use shardlab_runtime::client::{Noted, Reply};
use shardlab_storage::disk::engine::contents;
use shardlab_storage::disk::files::{Change, Files, Read, stretches};
use shardlab_storage::disk::{Engine, Mistakes, Op, Out, Setting};
use shardlab_storage::mvcc::{Mvcc, Timestamp};

#[derive(Clone, Debug)]
pub struct Config {
    pub engine: Setting,
    pub mistakes: Mistakes,
    pub load: Load,
}

#[derive(Clone, Debug, Default)]
pub struct Held {
    pub files: Files,
    /// Also set after a wipe, so that the next boot counts as a recovery.
    pub ran: bool,
}

#[derive(Clone, Debug)]
pub struct Batch(Vec<Change>);

/// A worker's current operation and its start time.
type Open = Option<(Op, Time)>;

#[derive(Clone, Debug)]
pub struct Process {
    config: Rc<Config>,
    engine: Engine,
    mvcc: Option<Box<Mvcc>>,
    /// The open snapshot, read by the last worker.
    snapshot: Option<Timestamp>,
    /// The files including writes that are not durable yet.
    files: Files,
    keys: Keys,
    workers: Vec<Open>,
    reads: Vec<Read>,
    begun: u64,
    added: u32,
    /// Each worker's pending write of a read-modify-write.
    planned: Vec<Option<Op>>,
    /// Write completions already delivered to the engine.
    landed: u32,
    /// Bytes written and read since the last operation completed.
    moved: (u64, u64),
}

type Says<'t, 'a> = &'t mut Turn<'a, Process>;

const START: u64 = 200;

impl Process {
    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    #[must_use]
    pub fn mvcc(&self) -> Option<&Mvcc> {
        self.mvcc.as_deref()
    }

    #[must_use]
    pub fn files(&self) -> &Files {
        &self.files
    }

    /// Returns the number of workers and how many have an operation in flight.
    #[must_use]
    pub fn workers(&self) -> (usize, usize) {
        (self.workers.len(), self.workers.iter().flatten().count())
    }

    fn begin(&mut self, worker: u32, turn: Says<'_, '_>) {
        let Some(planned) = self.planned.get_mut(worker as usize) else {
            return self.read_snapshot(worker, turn);
        };
        let op;
        (op, *planned) = match *planned {
            Some(op) => (op, None),
            None => self.config.load.next(&self.keys, self.begun, &mut self.added, turn.rng),
        };
        self.begun += 1;
        self.ask(worker, op, None, turn);
    }

    /// Opens the snapshot at its start time, scans random ranges and releases it at the end.
    fn read_snapshot(&mut self, worker: u32, turn: Says<'_, '_>) {
        let Load { snapshot, keys, scan, .. } = self.config.load;
        let (Some(mvcc), Some((from, until))) = (&mut self.mvcc, snapshot) else { return };
        if turn.now < from {
            turn.arm(Timer::Next(worker), from.since(turn.now));
        } else if turn.now < until {
            if self.snapshot.is_none() {
                self.snapshot = Some(mvcc.snapshot());
                turn.note(Note::Snapshot(self.snapshot));
            }
            self.ask(worker, Op::Scan(turn.rng.below(keys.into()), scan), self.snapshot, turn);
        } else if let Some(snapshot) = self.snapshot.take() {
            turn.note(Note::Snapshot(None));
            let out = mvcc.release(&mut self.engine, snapshot);
            self.take(out, turn);
        }
    }

    fn ask(&mut self, worker: u32, op: Op, at: Option<Timestamp>, turn: Says<'_, '_>) {
        let Some(open) = self.workers.get_mut(worker as usize) else { return };
        *open = Some((op, turn.now));
        let mut out = Out::default();
        match self.mvcc.as_mut().map(|mvcc| mvcc.ask(&mut self.engine, worker, op, at)) {
            Some(Ok(said)) => out = said,
            // The key or timestamp space is exhausted.
            Some(Err(_)) => return turn.halt(),
            None => self.engine.ask(worker, op, &mut out),
        }
        self.take(out, turn);
    }

    /// Turns engine output into effects. The write goes last, because later effects wait for it.
    fn take(&mut self, out: Out, turn: Says<'_, '_>) {
        let Out { changes, reads, answers, work } = out;
        let debt = match &self.engine {
            Engine::Lsm(lsm) => lsm.levels().debt(lsm.setting()),
            Engine::Btree(_) => 0,
        };
        for work in work {
            turn.note(Note::Works(work, debt));
        }
        for (worker, answer, cost) in answers {
            let open = self.workers.get_mut(worker as usize).and_then(Option::take);
            let Some((op, began)) = open else { continue };
            let (wrote, read) = core::mem::take(&mut self.moved);
            let (took, files) = (turn.now.since(began), self.files.bytes());
            let Load { workers, scan, .. } = self.config.load;
            let versions = Versions {
                kept: self.mvcc().map(Mvcc::versions),
                of_snapshot: (worker == workers).then_some(scan),
            };
            let did =
                Did { worker, key: op.key(), took, answer, cost, wrote, read, files, versions };
            turn.note(Note::Did(Rc::new(did)));
            turn.arm(Timer::Next(worker), self.config.load.think);
        }
        for read in reads {
            turn.fetch(Timer::Fetched(read.id), read.bytes);
            self.moved.1 += read.bytes;
            self.reads.push(read);
        }
        if !changes.is_empty() {
            for change in &changes {
                self.moved.0 += change.bytes();
                self.files.apply(change.clone());
            }
            turn.save(Batch(changes));
            turn.arm(Timer::Landed, Span::ZERO);
        }
    }

    /// Delivers one completion per step, because a write issued in response delays all later
    /// effects of that step.
    fn land(&mut self, turn: Says<'_, '_>) {
        if self.landed == turn.landed {
            return;
        }
        self.landed = self.landed.wrapping_add(1);
        if self.landed != turn.landed {
            turn.arm(Timer::Landed, Span::ZERO);
        }
        let mut out = Out::default();
        match &mut self.mvcc {
            Some(mvcc) => out = mvcc.landed(&mut self.engine),
            None => self.engine.landed(&mut out),
        }
        self.take(out, turn);
    }
}

impl Machine for Process {
    type Config = Rc<Config>;
    type Durable = Held;
    type Write = Batch;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Rc<Config>, held: &Held, turn: &mut Turn<'_, Self>) -> Self {
        let (engine, mut read) = Engine::open(config.engine, config.mistakes, &held.files);
        let mut found = if held.ran { contents(config.engine, &held.files) } else { Vec::new() };
        let mvcc = config.load.mvcc.then(|| {
            // MVCC recovery scans everything to find the last timestamp and obsolete versions.
            let (mvcc, newest) = Mvcc::open(&found, config.mistakes);
            (found, read) = (newest, read.max(held.files.bytes()));
            Box::new(mvcc)
        });
        turn.note(Note::Opened(Rc::new(Opened { again: held.ran, read, found: found.into() })));
        turn.fetch(Timer::Open, read);
        let Load { workers, keys, choice, snapshot, .. } = config.load;
        Self {
            config: config.clone(),
            engine,
            mvcc,
            snapshot: None,
            files: held.files.clone(),
            keys: Keys::new("", keys, choice),
            workers: alloc::vec![None; workers as usize + usize::from(snapshot.is_some())],
            reads: Vec::new(),
            begun: 0,
            added: 0,
            planned: alloc::vec![None; workers as usize],
            landed: 0,
            moved: (0, read),
        }
    }

    fn settle(durable: &mut Held, Batch(changes): Batch) {
        durable.ran = true;
        changes.into_iter().for_each(|change| durable.files.apply(change));
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match input {
            Input::Timer(Timer::Open) => {
                for worker in 0..self.workers.len() as u32 {
                    let after = Span(turn.rng.below(START));
                    turn.arm(Timer::Next(worker), after);
                }
            }
            Input::Timer(Timer::Next(worker)) => self.begin(worker, turn),
            Input::Timer(Timer::Fetched(id)) => {
                let at = self.reads.iter().position(|read| read.id == id);
                if let Some(read) = at.map(|at| self.reads.swap_remove(at)) {
                    let (blocks, mut out) = (self.files.read(&read), Out::default());
                    match &mut self.mvcc {
                        Some(mvcc) => out = mvcc.fetched(&mut self.engine, id, &blocks),
                        None => self.engine.fetched(id, &blocks, &mut out),
                    }
                    self.take(out, turn);
                }
            }
            Input::Timer(Timer::Landed) => self.land(turn),
            Input::WriteFailed(_) => turn.halt(),
            Input::Message { message, .. } => match message {},
            Input::Request { request, .. } => match request {},
        }
    }

    /// Each change in the batch is independently applied, torn or lost.
    fn tear(Batch(changes): Batch, rng: &mut Rng) -> Option<Batch> {
        let left = changes.into_iter().filter_map(|change| match rng.below(3) {
            0 => None,
            1 => Some(change),
            _ => Some(change.torn()),
        });
        Some(Batch(left.collect()))
    }

    fn wiped_disk(_: &Self::Config) -> Held {
        Held { ran: true, ..Held::default() }
    }

    fn corrupt(_: &mut Held, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(held: &Held) -> u64 {
        held.files.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        match *message {}
    }

    fn write_bytes(Batch(changes): &Batch) -> u64 {
        changes.iter().map(Change::bytes).sum()
    }

    fn write_places(Batch(changes): &Batch) -> u32 {
        stretches(changes)
    }
}
