//! A shard replica: executes gateway requests against its part of each table.

use super::machine::{Kept, Process};
use super::message::{Asked, Message, Place, Told, Work};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Watch};
use shardlab_sql::shard::{Answer, Request as Wanted, Store};
use shardlab_sql::{Dialect, limit};

/// Shard data, used both in memory and on disk.
#[derive(Clone, Debug)]
pub struct Shelf {
    pub store: Store,
    /// Sequence number and response of the last write, for deduplication.
    last: (u64, Rc<Answer>),
}

impl Default for Shelf {
    fn default() -> Self {
        let store = Store::new(Dialect::Postgres, limit::WORK);
        Self { store, last: (0, Rc::new(Answer::Done)) }
    }
}

impl Shelf {
    /// Returns the number of rows scanned.
    pub(super) fn change(&mut self, number: u64, wanted: &Wanted) -> u64 {
        let (answer, work) = self.store.measured(wanted);
        self.last = (number, Rc::new(answer));
        work
    }
}

#[derive(Clone, Debug)]
pub struct Shard {
    shelf: Shelf,
    /// Planted bug: acknowledge writes before they are durable.
    early: bool,
    stops: bool,
    /// Reads in progress: requester, precomputed response and rows left to scan.
    reads: Vec<(NodeId, Rc<Told>, u64)>,
}

/// Rows scanned between checks for cancellation.
const PIECE: u64 = 500;

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Shard {
    pub(super) fn boot((early, stops): (bool, bool), shelf: Option<&Shelf>, watch: Watch) -> Self {
        let mut shelf = shelf.cloned().unwrap_or_default();
        shelf.store.watch = watch;
        Self { shelf, early, stops, reads: Vec::new() }
    }

    #[must_use]
    pub fn store(&self) -> &Store {
        &self.shelf.store
    }

    #[must_use]
    pub fn reading(&self) -> usize {
        self.reads.len()
    }

    pub(super) fn ask(&mut self, from: NodeId, asked: &Asked, turn: Out<'_, '_>) {
        match (&*asked.wanted, asked.change) {
            (Wanted::Within(..), Some(_)) => self.write(from, asked, turn),
            (Wanted::Prepare(..) | Wanted::Commit(..), _) => self.end(from, asked, turn),
            (_, Some(number)) => self.change(from, (asked, number), turn),
            (_, None) => self.read(from, asked, turn),
        }
    }

    /// Buffers a transactional write in memory until prepare.
    fn write(&mut self, from: NodeId, asked: &Asked, turn: Out<'_, '_>) {
        let (answer, work) = self.shelf.store.measured(&asked.wanted);
        let (place, answer) = (asked.place, Rc::new(answer));
        turn.send(from, Message::Tell(Rc::new(Told { place, answer, work })));
    }

    /// Responds once the record is durable. Idempotent.
    fn end(&mut self, from: NodeId, asked: &Asked, turn: Out<'_, '_>) {
        let (answer, work) = self.shelf.store.measured(&asked.wanted);
        let is_done = matches!(answer, Answer::Done);
        let (place, answer) = (asked.place, Rc::new(answer));
        let told = Message::Tell(Rc::new(Told { place, answer, work }));
        if self.early {
            turn.send(from, told.clone());
        }
        match &*asked.wanted {
            Wanted::Prepare(number, _) if is_done => {
                if let Some(open) = self.shelf.store.promised(*number) {
                    turn.save(Kept::Promise(Box::new(open)));
                }
            }
            Wanted::Commit(..) => turn.save(Kept::Commit(asked.wanted.clone())),
            _ => {}
        }
        if !self.early {
            turn.send(from, told);
        }
    }

    /// Applies a non-transactional write. A duplicate is only acknowledged again.
    fn change(&mut self, from: NodeId, (asked, number): (&Asked, u64), turn: Out<'_, '_>) {
        let (last, _) = self.shelf.last;
        if number < last {
            return;
        }
        let is_new = number > last;
        let work = if is_new { self.shelf.change(number, &asked.wanted) } else { 0 };
        let answer = self.shelf.last.1.clone();
        let told = Message::Tell(Rc::new(Told { place: asked.place, answer, work }));
        if self.early {
            turn.send(from, told.clone());
        }
        if is_new {
            turn.save(Kept::Change(number, asked.wanted.clone(), self.shelf.store.watch));
        } else {
            turn.fence();
        }
        if !self.early {
            turn.send(from, told);
        }
    }

    /// Computes the response immediately, but delays it by the simulated scan time.
    fn read(&mut self, from: NodeId, asked: &Asked, turn: Out<'_, '_>) {
        let place = asked.place;
        if self.reads.iter().any(|(_, told, _)| told.place == place) {
            // Retransmission of a read that is still in progress.
            return;
        }
        let (answer, work) = self.shelf.store.measured(&asked.wanted);
        self.reads.push((from, Rc::new(Told { place, answer: Rc::new(answer), work }), work));
        self.go_on(self.reads.len() - 1, turn);
    }

    fn go_on(&mut self, at: usize, turn: Out<'_, '_>) {
        let (_, told, left) = &mut self.reads[at];
        let rows = if self.stops { PIECE.min(*left) } else { *left };
        *left -= rows;
        turn.send(turn.id, Message::Read(Work { place: told.place, rows }));
    }

    pub(super) fn stop(&mut self, place: Place) {
        self.reads.retain(|(_, told, _)| told.place != place);
    }

    pub(super) fn done(&mut self, place: Place, turn: Out<'_, '_>) {
        if let Some(at) = self.reads.iter().position(|(_, told, _)| told.place == place) {
            if self.reads[at].2 > 0 {
                return self.go_on(at, turn);
            }
            let (to, told, _) = self.reads.remove(at);
            turn.send(to, Message::Tell(told));
        }
    }
}
