//! Leader reconciliation: bootstraps a group and advances it through configurations.

use super::{AGAIN, CONFIGURATIONS, Proposed, Server, Work};
use crate::app::Command;
use crate::bugs::Bug;
use crate::configuration::{CONTROLLER, Configuration};
use crate::controller::Order;
use crate::data::Stamp;
use crate::machine::ProcessTurn;
use crate::message::{Message, Timer};
use crate::pace::last_move;
use crate::store::{Founding, Store};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_base::{NodeId, Time};
use shardlab_raft::EntryId;
use shardlab_raft::host::{GroupId, Member};

impl Server {
    /// Queues a command unless an identical one is in flight.
    pub(super) fn propose(&mut self, group: GroupId, command: Command, now: Time) {
        let digest = Fold::of(&(group, &command));
        if !self.proposed.get(&digest).is_some_and(|it| self.is_underway(it, now)) {
            self.proposed.insert(digest, Proposed { at: now, group, mark: None });
            self.work.push_back(Work::Propose(group, digest, command));
        }
    }

    /// True if proposed recently or still unapplied in the current term. Reproposing would only add
    /// load to a slow disk.
    fn is_underway(&self, proposed: &Proposed, now: Time) -> bool {
        let waits = |mark: EntryId| {
            let node = self.led(proposed.group).map(Member::node);
            node.is_some_and(|node| node.term() == mark.term && node.applied() < mark.index)
        };
        now.since(proposed.at) < AGAIN || proposed.mark.is_some_and(waits)
    }

    /// Does nothing unless this node leads the group.
    pub(super) fn attend(&mut self, group: GroupId, turn: &mut ProcessTurn<'_>) {
        let Some(member) = self.led(group) else { return };
        if group != CONTROLLER && self.is_at_rest(group, &member.state().store) {
            return;
        }
        let state = member.state().clone();
        self.is_stirred = true;
        if group != CONTROLLER {
            return self.attend_store(group, &state.store, turn);
        }
        if state.controller.last().is_none() {
            return self.propose(group, Command::Begin(self.config.first.clone()), turn.now);
        }
        self.propose_orders(&state.controller, turn.now);
    }

    fn is_at_rest(&self, group: GroupId, store: &Store) -> bool {
        store.number() as usize >= self.known.len()
            && store.parcels().next().is_none()
            && store.locks().next().is_none()
            && self.arrived.is_empty()
            && !self.awaits_share(group, store)
    }

    fn awaits_share(&self, group: GroupId, store: &Store) -> bool {
        let last = self.known.last().filter(|last| last.number == store.number());
        last.and_then(|last| last.group(group)).is_some_and(|it| it.capacity == 0)
    }

    #[cold]
    fn attend_store(&mut self, group: GroupId, store: &Store, turn: &mut ProcessTurn<'_>) {
        if store.configuration().is_none() {
            let founding = self.founding(group);
            return self.propose(group, Command::Found(founding), turn.now);
        }
        if store.is_settled()
            && let Some(next) = self.next(store.number())
            && self.may_stop(group, store, &next, turn)
        {
            self.propose(group, Command::Adopt(next), turn.now);
        }
        self.hail(group, store, turn);
        self.install(group, store, turn.now);
        self.send(store, turn);
    }

    fn hail(&mut self, group: GroupId, store: &Store, turn: &mut ProcessTurn<'_>) {
        let lately = |at: &Time| turn.now.since(*at) < AGAIN;
        if !self.awaits_share(group, store) || self.hailed.get(&group).is_some_and(lately) {
            return;
        }
        self.hailed.insert(group, turn.now);
        self.order(store.number(), &Rc::new(Order::Ready(group)), turn);
    }

    /// A group that joins later starts empty and replays every epoch.
    fn founding(&self, group: GroupId) -> Rc<Founding> {
        let known = self.config.foundings.iter().find(|it| it.group == group);
        known.cloned().unwrap_or_else(|| {
            let (first, bugs) = (self.config.first.clone(), self.config.bugs);
            let teller = NodeId::WORLD;
            let manner = self.config.manner;
            Rc::new(Founding { group, first, shards: Vec::new(), teller, bugs, manner })
        })
    }

    fn next(&self, number: u32) -> Option<Rc<Configuration>> {
        let next = match self.config.bugs.has(Bug::SkipConfiguration) {
            true => self.known.last(),
            false => self.known.get(number as usize),
        };
        next.filter(|next| next.number > number).cloned()
    }

    /// Switches to another controller if the last one did not reply.
    pub(super) fn ask(&mut self, turn: &mut ProcessTurn<'_>) {
        let controllers = &self.config.controllers;
        if controllers.contains(&turn.id) || controllers.is_empty() {
            return;
        }
        if !self.asks.1 {
            self.asks.0 += 1;
        }
        self.asks.1 = false;
        let to = controllers[self.asks.0 % controllers.len()];
        let after = self.known.len() as u32;
        turn.send(to, Message::Ask { after, last: false });
    }

    pub(super) fn learn(&mut self, list: &[Rc<Configuration>], turn: &mut ProcessTurn<'_>) {
        self.asks.1 = true;
        let before = self.known.len();
        for next in list {
            if next.number as usize == self.known.len() + 1 {
                let known = &self.known;
                self.pace.learn(next, |shard| Some(last_move(known, shard)?.number));
                self.known.push(next.clone());
            }
        }
        if self.known.len() == before {
            return;
        }
        if list.len() == CONFIGURATIONS {
            // A full batch suggests that more remain.
            self.ask(turn);
        }
        self.place(turn.id);
        self.attend_all(turn);
    }

    pub(super) fn attend_all(&mut self, turn: &mut ProcessTurn<'_>) {
        let groups: Vec<GroupId> = self.host.members().map(|(group, _)| group).collect();
        for group in groups {
            self.attend(group, turn);
        }
    }

    /// Periodic retries, to recover from lost messages and leader changes.
    #[cold]
    pub(super) fn poll(&mut self, turn: &mut ProcessTurn<'_>) {
        turn.arm(Timer::Poll, self.config.poll);
        let now = turn.now;
        let mut proposed = core::mem::take(&mut self.proposed);
        proposed.retain(|_, it| self.is_underway(it, now));
        self.proposed = proposed;
        self.ask(turn);
        self.pass_on_orders(turn);
        self.forget_arrived();
        self.ask_again(turn);
        self.double_again(turn);
        self.give_up_pauses(now);
        self.tell_disk(turn);
        self.tend_replicas(turn);
        self.collect(turn);
        let is_stirred = core::mem::take(&mut self.is_stirred)
            || !self.arrived.is_empty()
            || !self.watched.is_empty();
        if is_stirred {
            self.tend_locks(turn);
        }
        self.decide(turn);
        if is_stirred {
            self.attend_all(turn);
        }
    }

    /// Advances the GC horizon in steps of a quarter of the retention time.
    fn collect(&mut self, turn: &ProcessTurn<'_>) {
        let Some(kept) = self.config.manner.versions else { return };
        let (oldest, step) = (Stamp::before(turn.wall, kept).0, (kept.0 / 4_000).max(1));
        let horizon = Stamp(oldest - oldest % step);
        let has = |group: &GroupId| {
            self.led(*group).is_some_and(|it| it.state().store.has_garbage(horizon))
        };
        let groups: Vec<GroupId> =
            self.host.members().map(|(group, _)| group).filter(has).collect();
        for group in groups {
            self.propose(group, Command::Collect(horizon), turn.now);
        }
    }

    /// Uses the latest configuration that contains the group.
    pub(super) fn machines(&self, group: GroupId) -> Rc<[NodeId]> {
        let known = self.known.iter().rev().find_map(|it| it.group(group));
        known.map_or_else(Rc::default, |it| it.machines.clone())
    }
}
