//! Multi-version storage over a disk engine: each write is a separate entry keyed by `(key,
//! timestamp)`.
//!
//! The interface mirrors the engine's, with `seq` holding the timestamp. Writes are acknowledged in
//! timestamp order, so no version appears below a timestamp already read. Snapshots hold back
//! garbage collection, never block writers and do not survive a crash.
//!
//! **Invariant:** reads at a timestamp are repeatable while a snapshot at or below it is open.

mod collect;
mod key;
mod read;
#[cfg(test)]
mod tests;

pub use key::Timestamp;

use super::disk::{Answer, Block, Cost, Engine, Entry, Key, Mistakes, Op, Out};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use read::Reading;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// A read below the watermark, or a write that is not above all others.
    TooOld,
    /// A read above the last acknowledged write, or a write beyond the last timestamp.
    TooNew,
    /// The key leaves no room for a timestamp.
    Key,
}

#[derive(Clone, Debug)]
enum Task {
    Read(Reading),
    Write(Timestamp),
    Sweep(Key),
    Remove(Key),
}

/// Every call must pass the same engine, which no other code may use.
#[derive(Clone, Debug, Default)]
pub struct Mvcc {
    /// The timestamp of the last acknowledged write.
    now: Timestamp,
    /// Versions that were replaced up to this timestamp may be gone.
    collected: Timestamp,
    snapshots: Vec<Timestamp>,
    /// Unacknowledged writes, oldest first: operation ID, version, and cost once durable.
    writes: VecDeque<(u32, Entry, Option<Cost>)>,
    /// Acknowledged writes above the watermark.
    written: VecDeque<(Timestamp, Key)>,
    due: BTreeMap<Key, ()>,
    cursor: Key,
    /// Outstanding operations per key being swept.
    sweeps: BTreeMap<Key, u32>,
    tasks: BTreeMap<u32, Task>,
    tickets: u32,
    orders: VecDeque<(u32, Op)>,
    /// Number of engine batches combined into each in-flight batch.
    batches: VecDeque<u32>,
    versions: u64,
    /// Planted bug.
    ignores_snapshots: bool,
}

impl Mvcc {
    /// Recovers from an engine's contents; also returns each key's newest version.
    #[must_use]
    pub fn open(contents: &[Entry], mistakes: Mistakes) -> (Self, Vec<Entry>) {
        let mut mvcc = Self { ignores_snapshots: mistakes.early_collect, ..Self::default() };
        let mut newest: Vec<Entry> = Vec::new();
        for version in contents.iter().filter(|it| it.len.is_some()).map(key::decode) {
            mvcc.now = mvcc.now.max(version.seq);
            mvcc.versions += 1;
            let is_newest = newest.last().is_none_or(|last| last.key != version.key);
            if !is_newest || version.len.is_none() {
                mvcc.due.insert(version.key, ());
            }
            newest.extend(is_newest.then_some(version));
        }
        mvcc.collected = mvcc.now;
        (mvcc, newest)
    }

    /// The timestamp of the last acknowledged write.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.now
    }

    /// How many versions the engine holds.
    #[must_use]
    pub fn versions(&self) -> u64 {
        self.versions
    }

    /// Opens a snapshot of all that is acknowledged.
    pub fn snapshot(&mut self) -> Timestamp {
        self.snapshots.push(self.now);
        self.now
    }

    /// Closes a snapshot; what only it could see is collected.
    pub fn release(&mut self, engine: &mut Engine, snapshot: Timestamp) -> Out {
        if let Some(at) = self.snapshots.iter().position(|it| *it == snapshot) {
            self.snapshots.swap_remove(at);
        }
        self.run(engine, 0, Out::default())
    }

    /// Starts an operation. Without `at`, reads see all acknowledged writes and writes take the
    /// next timestamp.
    pub fn ask(
        &mut self,
        engine: &mut Engine,
        ticket: u32,
        op: Op,
        at: Option<Timestamp>,
    ) -> Result<Out, Refusal> {
        match op {
            _ if op.key() > key::KEY_MAX => Err(Refusal::Key),
            Op::Get(key) => self.read(Reading::new(ticket, key, None, at.unwrap_or(self.now))),
            Op::Scan(key, count) => {
                self.read(Reading::new(ticket, key, Some(count), at.unwrap_or(self.now)))
            }
            Op::Put(key, len) => self.write(ticket, key, Some(len), at),
            Op::Delete(key) => self.write(ticket, key, None, at),
        }?;
        Ok(self.run(engine, 0, Out::default()))
    }

    pub fn fetched(&mut self, engine: &mut Engine, id: u32, blocks: &[Block]) -> Out {
        let mut said = Out::default();
        engine.fetched(id, blocks, &mut said);
        self.run(engine, 0, said)
    }

    pub fn landed(&mut self, engine: &mut Engine) -> Out {
        let landed = self.batches.pop_front().unwrap_or(0);
        self.run(engine, landed, Out::default())
    }

    fn read(&mut self, reading: Reading) -> Result<(), Refusal> {
        if reading.at > self.now {
            return Err(Refusal::TooNew);
        }
        if reading.at < self.collected && !self.ignores_snapshots {
            return Err(Refusal::TooOld);
        }
        self.order(reading.op(), Task::Read(reading));
        Ok(())
    }

    fn write(
        &mut self,
        ticket: u32,
        key: Key,
        len: Option<u32>,
        at: Option<Timestamp>,
    ) -> Result<(), Refusal> {
        let last = self.writes.back().map_or(self.now, |(_, version, _)| version.seq);
        let seq = match at.unwrap_or(last + 1) {
            at if at <= last => return Err(Refusal::TooOld),
            at if at > key::LAST => return Err(Refusal::TooNew),
            at => at,
        };
        let version = Entry { key, seq, len };
        self.writes.push_back((ticket, version, None));
        self.order(Op::Put(key::encode(&version), len.unwrap_or(0)), Task::Write(seq));
        Ok(())
    }

    fn order(&mut self, op: Op, task: Task) {
        self.tickets = self.tickets.wrapping_add(1);
        self.tasks.insert(self.tickets, task);
        self.orders.push_back((self.tickets, op));
    }

    /// Reports `completed` batches and drives the engine until all work is blocked on I/O.
    fn run(&mut self, engine: &mut Engine, mut landed: u32, mut said: Out) -> Out {
        let (mut out, mut batches) = (Out::default(), 0);
        loop {
            batches += u32::from(!said.changes.is_empty());
            out.changes.append(&mut said.changes);
            out.reads.append(&mut said.reads);
            out.work.append(&mut said.work);
            for (ticket, answer, cost) in said.answers.drain(..) {
                self.answered(ticket, &answer, cost, &mut out);
            }
            if landed > 0 {
                landed -= 1;
                engine.landed(&mut said);
                continue;
            }
            if self.orders.is_empty() {
                self.collect();
            }
            let Some((ticket, op)) = self.orders.pop_front() else { break };
            engine.ask(ticket, op, &mut said);
        }
        self.batches.extend((batches > 0).then_some(batches));
        out
    }

    fn answered(&mut self, ticket: u32, answer: &Answer, cost: Cost, out: &mut Out) {
        let entries = if let Answer::Scanned(entries) = answer { &entries[..] } else { &[] };
        match self.tasks.remove(&ticket) {
            Some(Task::Read(mut reading)) => match reading.take(entries, cost) {
                Some(answer) => out.answers.push((reading.ticket, answer, reading.cost)),
                None => self.order(reading.op(), Task::Read(reading)),
            },
            Some(Task::Write(at)) => {
                if let Some((.., safe)) = self.writes.iter_mut().find(|(_, it, _)| it.seq == at) {
                    *safe = Some(cost);
                }
                while let Some(&(ticket, version, Some(cost))) = self.writes.front() {
                    self.writes.pop_front();
                    (self.now, self.versions) = (version.seq, self.versions + 1);
                    self.written.push_back((version.seq, version.key));
                    out.answers.push((ticket, Answer::Written(version), cost));
                }
            }
            Some(Task::Sweep(key)) => self.sweep(key, entries),
            Some(Task::Remove(key)) => {
                self.versions = self.versions.saturating_sub(1);
                self.swept(key);
            }
            None => {}
        }
    }
}
