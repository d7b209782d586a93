//! Write batching, and deferral of messages until the state they depend on is durable.

use super::{Node, NodeTurn, Role};
use crate::bug::Bug;
use crate::disk::{Hard, Write};
use crate::entry::Payload;
use crate::entry_id::{EntryId, Index};
use crate::message::{Body, Message, Note, Timer};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span};

/// Queued and in-flight writes, and the effects that wait for them.
// Laid out like `Node`: what a heartbeat needs comes first.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct Disk<P: Payload> {
    pub dirty: bool,
    /// Set between `begin_batch` and `end_batch`.
    pub held: bool,
    /// The latest write that carries the hard state or the replica id.
    pub hard: u32,
    /// Sequence number of the last issued write.
    pub issued: u32,
    /// Sequence number of the last durable write.
    pub landed: u32,
    /// Queued for the next flush.
    pub writes: Vec<Write<P>>,
    /// Sent once the queued and in-flight writes are durable.
    pub promises: Vec<(NodeId, Message<P>)>,
    pub vows: Vec<Note<P>>,
    /// A write that must complete before another is issued.
    pub seal: Option<u32>,
    /// In-flight appends: sequence number and last entry.
    pub appends: VecDeque<(u32, EntryId)>,
    /// In-flight log writes: sequence number and first modified index.
    pub changes: VecDeque<(u32, Index)>,
    /// The write that persists a candidate's own vote.
    pub candidacy: Option<u32>,
}

impl<P: Payload> Default for Disk<P> {
    fn default() -> Self {
        Self {
            dirty: false,
            hard: 0,
            seal: None,
            held: false,
            writes: Vec::new(),
            promises: Vec::new(),
            vows: Vec::new(),
            issued: 0,
            landed: 0,
            appends: VecDeque::new(),
            changes: VecDeque::new(),
            candidacy: None,
        }
    }
}

impl<P: Payload> Disk<P> {
    fn is_idle(&self) -> bool {
        !self.dirty && self.writes.is_empty() && self.promises.is_empty() && self.vows.is_empty()
    }
}

impl<P: Payload> Node<P> {
    pub(crate) fn hard(&self) -> Hard {
        let vote = self.vote.filter(|_| !self.makes(Bug::ForgetVote));
        Hard { term: self.term, vote }
    }

    /// The hard state to include in the next write, if it changed.
    pub(crate) fn hard_if_dirty(&mut self) -> Option<Hard> {
        if !core::mem::take(&mut self.disk.dirty) {
            return None;
        }
        self.disk.hard = self.disk.issued.wrapping_add(1);
        Some(self.hard())
    }

    /// Queues a write that blocks later writes and messages. A crash may keep any subset of
    /// in-flight writes, so a later one must not reach the old disk state, and no message may carry
    /// a replica id that a crash would revert.
    pub(crate) fn seal(&mut self, write: Write<P>) {
        let number = self.save(write);
        self.disk.seal = Some(number);
        self.disk.hard = number;
    }

    /// Whether a crash would revert the term, vote or replica id.
    fn hard_is_open(&self) -> bool {
        self.disk.dirty || self.disk.hard.wrapping_sub(self.disk.landed) as i32 > 0
    }

    pub(crate) fn bind(&mut self) {
        self.disk.dirty = true;
    }

    /// Queues a write and returns the sequence number of its batch.
    pub(crate) fn save(&mut self, write: Write<P>) -> u32 {
        let number = self.disk.issued.wrapping_add(1);
        if let Some(from) = write.changes_log_from() {
            self.disk.changes.push_back((number, from));
        }
        self.disk.writes.push(write);
        number
    }

    /// Sends once the hard state is durable: receivers rely on the term, for example for leases.
    #[cfg_attr(not(target_arch = "wasm32"), inline(always))]
    pub(crate) fn say(&mut self, to: NodeId, body: Body<P>, turn: &mut NodeTurn<'_, P>) {
        self.say_unless(self.hard_is_open(), to, body, turn);
    }

    /// Acknowledges the log through `upto`, immediately if that prefix and the hard state are
    /// already durable.
    pub(crate) fn acknowledge(&mut self, to: NodeId, upto: Index, turn: &mut NodeTurn<'_, P>) {
        let open = self.disk.changes.iter().any(|(_, from)| *from <= upto);
        self.say_unless(open || self.hard_is_open(), to, Body::Appended { upto }, turn);
    }

    #[cfg_attr(not(target_arch = "wasm32"), inline(always))]
    fn say_unless(&mut self, open: bool, to: NodeId, body: Body<P>, turn: &mut NodeTurn<'_, P>) {
        let message = self.message(to, body);
        if open {
            self.disk.promises.push((to, message));
        } else {
            turn.send(to, message);
        }
    }

    pub(crate) fn message(&self, to: NodeId, body: Body<P>) -> Message<P> {
        let known = self.leading.progress.iter().find(|(node, _)| *node == to);
        let to = known.map_or_else(|| self.members().replica_of(to), |(_, it)| it.replica);
        Message { term: self.term, replica: self.replica, to, body }
    }

    /// Suspends flushing until `end_batch`, so that several operations share one write.
    pub fn hold(&mut self) {
        self.disk.held = true;
    }

    pub fn release(&mut self, turn: &mut NodeTurn<'_, P>) {
        self.disk.held = false;
        self.finish(turn);
    }

    /// Issues the queued writes as one, then the deferred messages. With several writes per step, a
    /// later step's write could overtake the second. Messages that depend only on earlier writes
    /// use a fence instead of another sync.
    #[inline]
    pub(crate) fn finish(&mut self, turn: &mut NodeTurn<'_, P>) {
        if !(self.disk.held || self.disk.is_idle() || self.disk.seal == Some(self.disk.issued)) {
            self.order_and_promise(turn);
        }
    }

    #[inline(never)]
    fn order_and_promise(&mut self, turn: &mut NodeTurn<'_, P>) {
        // Earlier writes may carry an older term.
        if let Some(hard) = self.hard_if_dirty() {
            self.disk.writes.push(Write::Hard(hard));
        }
        let write = match self.disk.writes.len() {
            0 | 1 => self.disk.writes.pop(),
            _ => Some(Write::All(core::mem::take(&mut self.disk.writes))),
        };
        if let Some(write) = write {
            self.disk.issued = self.disk.issued.wrapping_add(1);
            turn.save(write);
            turn.arm(Timer::Stored(self.disk.issued), Span::ZERO);
        } else if !self.disk.promises.is_empty() && self.disk.issued != self.disk.landed {
            turn.fence();
        }
        for vow in self.disk.vows.drain(..) {
            turn.note(vow);
        }
        for (to, message) in self.disk.promises.drain(..) {
            turn.send(to, message);
        }
    }

    pub(crate) fn stored(&mut self, number: u32, turn: &mut NodeTurn<'_, P>) {
        self.disk.landed = number;
        self.disk.seal = self.disk.seal.filter(|seal| *seal != number);
        let mut reached = None;
        while self.disk.appends.front().is_some_and(|(at, _)| at.wrapping_sub(number) as i32 <= 0) {
            reached = self.disk.appends.pop_front().map(|(_, mark)| mark);
        }
        while self.disk.changes.front().is_some_and(|(at, _)| at.wrapping_sub(number) as i32 <= 0) {
            self.disk.changes.pop_front();
        }
        if let Some(mark) = reached.filter(|mark| self.log.holds(*mark)) {
            self.leading.stored = self.leading.stored.max(mark.index);
            if self.role == Role::Leader {
                self.advance(turn);
            }
        }
        if self.disk.candidacy == Some(number) {
            self.disk.candidacy = None;
            self.count_own_vote(turn);
        }
    }
}
