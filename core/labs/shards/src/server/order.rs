//! Delivery of controller commands, and recovery from disk loss.
//!
//! Every controller retains the commands it receives and followers relay them, since the leader may
//! have been down.
//!
//! A wiped node has forgotten its votes and even its groups. It registers a new disk ID as a
//! configuration. Groups created after that epoch are new to it; in older ones it may vote only
//! after readmission (`raft::readmit`).

use super::{AGAIN, Server, Work};
use crate::app::Command;
use crate::configuration::{CONTROLLER, Reason};
use crate::controller::{Controller, Order};
use crate::machine::ProcessTurn;
use crate::message::Message;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::Request;

impl Server {
    pub(super) fn ordered(&mut self, number: u64, order: Rc<Order>, turn: &mut ProcessTurn<'_>) {
        if !self.orders.iter().any(|(known, _)| *known == number) {
            self.orders.push((number, order));
        }
        self.attend(CONTROLLER, turn);
    }

    pub(super) fn propose_orders(&mut self, controller: &Controller, now: Time) {
        self.orders.retain(|(number, _)| !controller.has_done(*number));
        for (number, order) in self.orders.clone() {
            self.propose(CONTROLLER, Command::Order(number, order), now);
        }
    }

    pub(super) fn pass_on_orders(&mut self, turn: &mut ProcessTurn<'_>) {
        let Some(member) = self.host.member(CONTROLLER) else { return };
        let done = &member.state().controller;
        self.orders.retain(|(number, _)| !done.has_done(*number));
        let Some(leader) = self.leader(CONTROLLER, turn.id) else { return };
        for (number, order) in &self.orders {
            turn.send(leader, Message::Order(*number, order.clone()));
        }
    }

    /// Sends a command to all controllers. `nonce` distinguishes it from earlier identical ones.
    pub(super) fn order(&self, about: u32, order: &Rc<Order>, turn: &mut ProcessTurn<'_>) {
        let number = Fold::of(&(about, order));
        for controller in self.config.controllers.iter() {
            turn.send(*controller, Message::Order(number, order.clone()));
        }
    }

    pub(super) fn name_disk(&mut self, turn: &mut ProcessTurn<'_>) {
        let name = turn.rng.bits();
        self.disk = Some(name);
        self.work.push_back(Work::Ask(Request::Name(name)));
        self.go_on(turn);
    }

    pub(super) fn tell_disk(&mut self, turn: &mut ProcessTurn<'_>) {
        let Some(name) = self.disk.filter(|name| self.entered(turn.id, *name).is_none()) else {
            return;
        };
        if self.told_disk.is_some_and(|at| turn.now.since(at) < AGAIN) {
            return;
        }
        self.told_disk = Some(turn.now);
        self.order(0, &Rc::new(Order::NewDisk(turn.id, name)), turn);
    }

    fn entered(&self, own: NodeId, name: u64) -> Option<u32> {
        let says = Reason::NewDisk(own, name);
        // Controllers do not poll; they read their own state.
        let controller = self.host.member(CONTROLLER).map(|it| it.state().controller.after(0));
        let own_log = controller.unwrap_or_default().iter().rev();
        let mut known = self.known.iter().rev().chain(own_log);
        known.find(|it| it.reason == says).map(|it| it.number)
    }

    pub(super) fn place(&mut self, own: NodeId) {
        // Groups older than this epoch may have had a replica on the lost disk.
        let forgot = match self.disk {
            None => 0,
            Some(name) => match self.entered(own, name) {
                Some(number) => number,
                // New and old groups are indistinguishable until the disk is registered.
                None => return,
            },
        };
        for next in &self.known[self.placed..] {
            let (id, machines) = match next.reason {
                // A no-op for a returning group, which still has its replicas.
                Reason::Join(id) => match next.group(id).filter(|it| it.machines.contains(&own)) {
                    Some(group) => (id, group.machines.to_vec()),
                    None => continue,
                },
                // The new replica is not a member until the leader adds it.
                Reason::Replace(id, [_, to], _) if to == own => (id, Vec::new()),
                _ => continue,
            };
            // History is replayed after a restart; do not recreate removed replicas.
            if self.host.has_destroyed(id) && self.is_spare(id, own) {
                continue;
            }
            self.work.push_back(Work::Ask(match next.number > forgot {
                true => Request::Found(id, machines),
                false => Request::Create(id, machines),
            }));
        }
        self.placed = self.known.len();
    }
}
