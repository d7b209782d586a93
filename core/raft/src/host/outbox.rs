//! Batches the effects of a host's groups.

use super::{App, Change, Envelope, GroupId, HostTurn, Item, Note, Pulse, Reply, Timer, Write};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::RequestId;
use shardlab_base::{NodeId, Span};
use smallvec::SmallVec;

#[derive(Clone, Debug)]
struct Letter<A: App> {
    to: NodeId,
    pulse: Option<Pulse>,
    items: Vec<(GroupId, Item<A>)>,
}

#[derive(Clone, Debug, Default)]
struct Letters<A: App> {
    /// The first `active` are in use, sorted by peer. The rest are kept for their allocations.
    all: Vec<Letter<A>>,
    begun: usize,
}

impl<A: App> Letters<A> {
    #[inline]
    fn to(&mut self, to: NodeId) -> &mut Letter<A> {
        let begun = &self.all[..self.begun];
        let at = begun.iter().take_while(|letter| letter.to < to).count();
        if begun.get(at).is_none_or(|letter| letter.to != to) {
            if self.begun == self.all.len() {
                self.all.push(Letter { to, pulse: None, items: Vec::new() });
            }
            (at..self.begun).rev().for_each(|at| self.all.swap(at, at + 1));
            self.all[at].to = to;
            self.begun += 1;
        }
        &mut self.all[at]
    }

    fn post(&mut self, life: u64, turn: &mut HostTurn<'_, A>) {
        for Letter { to, pulse, items } in &mut self.all[..core::mem::take(&mut self.begun)] {
            let items = match items.len() {
                0 if pulse.is_none() => continue,
                0 | 1 => items.pop().map_or_else(SmallVec::new, |one| SmallVec::from([one])),
                // `split_off` preserves the batch's capacity.
                _ => SmallVec::from_vec(items.split_off(0)),
            };
            turn.send(*to, Rc::new(Envelope { life, pulse: pulse.take(), items }));
        }
    }
}

/// Group, replica generation and the node's write sequence number.
type Landed = (GroupId, u32, u32);

#[derive(Clone, Debug)]
pub(super) struct Outbox<A: App> {
    now: Letters<A>,
    writes: Vec<(GroupId, Change<A>)>,
    /// Sent once `writes` are durable.
    later: Letters<A>,
    /// Deferred messages depend on a write that is already in flight.
    pub fence: bool,
    notes: VecDeque<Note<A>>,
    replies: VecDeque<(RequestId, Reply)>,
    /// Oldest first, each with the sequence number of its batch.
    under_way: VecDeque<(u32, Landed)>,
    count: u32,
    lingers: bool,
    pub due: bool,
    /// A node halted, which stops the whole process.
    pub halts: bool,
}

impl<A: App> Default for Outbox<A> {
    fn default() -> Self {
        Self {
            now: Letters::default(),
            writes: Vec::new(),
            later: Letters::default(),
            fence: false,
            notes: VecDeque::new(),
            replies: VecDeque::new(),
            under_way: VecDeque::new(),
            count: 0,
            lingers: false,
            due: false,
            halts: false,
        }
    }
}

impl<A: App> Outbox<A> {
    #[inline]
    pub(super) fn send(&mut self, to: NodeId, group: GroupId, item: Item<A>, behind: bool) {
        let letters = if behind { &mut self.later } else { &mut self.now };
        letters.to(to).items.push((group, item));
    }

    pub(super) fn pulse(&mut self, to: NodeId, pulse: Pulse) {
        self.now.to(to).pulse = Some(pulse);
    }

    pub(super) fn write(&mut self, group: GroupId, change: Change<A>) {
        self.writes.push((group, change));
    }

    /// Records that a node's write completes with the current batch.
    pub(super) fn stored(&mut self, group: GroupId, birth: u32, number: u32) {
        self.under_way.push_back((self.count.wrapping_add(1), (group, birth, number)));
    }

    pub(super) fn note(&mut self, note: Note<A>) {
        self.notes.push_back(note);
    }

    pub(super) fn reply(&mut self, id: RequestId, reply: Reply) {
        self.replies.push_back((id, reply));
    }

    /// Drops a destroyed replica's pending votes and acknowledgements, which it can no longer
    /// honor.
    pub(super) fn forget(&mut self, group: GroupId) {
        for letter in &mut self.later.all {
            letter.items.retain(|(of, _)| *of != group);
        }
    }

    fn is_empty(&self) -> bool {
        self.now.begun == 0
            && self.later.begun == 0
            && self.writes.is_empty()
            && self.notes.is_empty()
            && self.replies.is_empty()
    }

    /// Returns whether to keep batching, arming the flush timer if needed.
    pub(super) fn holds_back(&mut self, linger: Span, turn: &mut HostTurn<'_, A>) -> bool {
        if linger == Span::ZERO || self.due || self.halts || self.is_empty() {
            self.lingers &= !self.due;
            self.due = false;
            return false;
        }
        if !core::mem::replace(&mut self.lingers, true) {
            turn.arm(Timer::Release, linger);
        }
        true
    }

    pub(super) fn release(&mut self, life: u64, turn: &mut HostTurn<'_, A>) {
        if self.now.begun > 0 {
            self.now.post(life, turn);
        }
        if !self.writes.is_empty() {
            self.count = self.count.wrapping_add(1);
            turn.save(Write { parts: core::mem::take(&mut self.writes) });
            turn.arm(Timer::Stored(self.count), Span::ZERO);
        } else if self.fence {
            turn.fence();
        }
        self.fence = false;
        while let Some(note) = self.notes.pop_front() {
            turn.note(note);
        }
        while let Some((id, reply)) = self.replies.pop_front() {
            turn.reply(id, reply);
        }
        if self.later.begun > 0 {
            self.later.post(life, turn);
        }
        if self.halts {
            turn.halt();
        }
    }

    /// Pops the next node write contained in a batch up to `seq`.
    pub(super) fn landed(&mut self, number: u32) -> Option<Landed> {
        let landed = self.under_way.pop_front_if(|(at, _)| at.wrapping_sub(number) as i32 <= 0);
        landed.map(|(_, landed)| landed)
    }
}
