//! A test driver with explicit control over I/O completion.

use crate::disk::engine::{Answer, Engine, Mistakes, Op, Out, Setting, Work};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::{Change, Files, Read};
use shardlab_base::Rng;
use std::collections::{BTreeMap, VecDeque};
use std::vec::Vec;

#[derive(Clone)]
pub(super) struct Driver {
    pub(super) engine: Engine,
    pub(super) safe: Files,
    /// Includes in-flight writes; serves reads.
    seen: Files,
    pub(super) under_way: VecDeque<Vec<Change>>,
    reads: Vec<Read>,
    pub(super) open: BTreeMap<u32, Op>,
    /// The last acknowledged write of each key.
    pub(super) known: BTreeMap<Key, Entry>,
    next: u32,
    pub(super) answers: Vec<(u32, Answer)>,
    pub(super) work: Vec<Work>,
}

impl Driver {
    pub(super) fn open(setting: Setting, mistakes: Mistakes, files: Files) -> Self {
        let (engine, _) = Engine::open(setting, mistakes, &files);
        Self {
            engine,
            seen: files.clone(),
            safe: files,
            under_way: VecDeque::new(),
            reads: Vec::new(),
            open: BTreeMap::new(),
            known: BTreeMap::new(),
            next: 0,
            answers: Vec::new(),
            work: Vec::new(),
        }
    }

    fn take(&mut self, out: Out) {
        if !out.changes.is_empty() {
            out.changes.iter().for_each(|change| self.seen.apply(change.clone()));
            self.under_way.push_back(out.changes);
        }
        self.reads.extend(out.reads);
        self.work.extend(out.work);
        for (ticket, answer, _) in out.answers {
            assert!(self.open.remove(&ticket).is_some(), "each operation is answered once");
            if let Answer::Written(entry) = answer {
                let before = self.known.insert(entry.key, entry);
                assert!(before.is_none_or(|before| before.seq < entry.seq));
            }
            self.answers.push((ticket, answer));
        }
    }

    pub(super) fn ask(&mut self, op: Op) -> u32 {
        let (ticket, mut out) = (self.next, Out::default());
        self.next += 1;
        self.open.insert(ticket, op);
        self.engine.ask(ticket, op, &mut out);
        self.take(out);
        ticket
    }

    pub(super) fn land(&mut self) -> bool {
        let Some(changes) = self.under_way.pop_front() else { return false };
        changes.into_iter().for_each(|change| self.safe.apply(change));
        let mut out = Out::default();
        self.engine.landed(&mut out);
        self.take(out);
        true
    }

    pub(super) fn fetch(&mut self, rng: &mut Rng) -> bool {
        if self.reads.is_empty() {
            return false;
        }
        let read = self.reads.swap_remove(rng.below(self.reads.len() as u64) as usize);
        let (blocks, mut out) = (self.seen.read(&read), Out::default());
        self.engine.fetched(read.id, &blocks, &mut out);
        self.take(out);
        true
    }

    pub(super) fn settle(&mut self, rng: &mut Rng) {
        let mut left = 100_000;
        while left > 0 && (self.fetch(rng) || self.land()) {
            left -= 1;
        }
        assert!(left > 0, "the engine comes to rest");
        assert!(self.open.is_empty(), "nothing is forgotten: {:?}", self.open);
    }

    pub(super) fn now(&mut self, op: Op, rng: &mut Rng) -> Answer {
        let ticket = self.ask(op);
        let mut left = 100_000;
        loop {
            if let Some(at) = self.answers.iter().position(|(of, _)| *of == ticket) {
                return self.answers.swap_remove(at).1;
            }
            left -= 1;
            assert!(left > 0 && (self.fetch(rng) || self.land()), "{op:?} is answered");
        }
    }
}
