//! Orders on their way to the controller, and what a machine does whose disk was lost.
//!
//! An order is kept by every controller that hears it. One that does not lead passes it on, as the leader may
//! have been down when it was given.
//!
//! **A lost disk.** Raft lets a replica vote again only if it knows what it voted before. A machine with an empty
//! disk does not know which groups it was in. So it gives the disk a name and has that entered as a
//! configuration: groups that first appear behind it are new to the machine. In all others it begins as another
//! replica, which votes once the group has let it in (`raft::readmit`).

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
    /// An order has come, maybe not for the first time.
    pub(super) fn ordered(&mut self, number: u64, order: Rc<Order>, turn: &mut ProcessTurn<'_>) {
        if !self.orders.iter().any(|(known, _)| *known == number) {
            self.orders.push((number, order));
        }
        self.attend(CONTROLLER, turn);
    }

    /// The controller's leader proposes what was not carried out.
    pub(super) fn propose_orders(&mut self, controller: &Controller, now: Time) {
        self.orders.retain(|(number, _)| !controller.has_done(*number));
        for (number, order) in self.orders.clone() {
            self.propose(CONTROLLER, Command::Order(number, order), now);
        }
    }

    /// A controller that does not lead tells the leader what it knows of.
    pub(super) fn pass_on_orders(&mut self, turn: &mut ProcessTurn<'_>) {
        let Some(member) = self.host.member(CONTROLLER) else { return };
        let done = &member.state().controller;
        self.orders.retain(|(number, _)| !done.has_done(*number));
        let Some(leader) = self.leader(CONTROLLER, turn.id) else { return };
        for (number, order) in &self.orders {
            turn.send(leader, Message::Order(*number, order.clone()));
        }
    }

    /// Orders something of the controller, whoever leads it. `about` tells it from the same order of before.
    pub(super) fn order(&self, about: u32, order: &Rc<Order>, turn: &mut ProcessTurn<'_>) {
        let number = Fold::of(&(about, order));
        for controller in self.config.controllers.iter() {
            turn.send(*controller, Message::Order(number, order.clone()));
        }
    }

    /// The disk was emptied: it is another one now.
    pub(super) fn name_disk(&mut self, turn: &mut ProcessTurn<'_>) {
        let name = turn.rng.bits();
        self.disk = Some(name);
        self.work.push_back(Work::Ask(Request::Name(name)));
        self.go_on(turn);
    }

    /// Has the new disk entered, until that is so.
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

    /// The configuration that says that a machine has this disk.
    fn entered(&self, own: NodeId, name: u64) -> Option<u32> {
        let says = Reason::NewDisk(own, name);
        // A controller asks nobody: it has them all in its own log.
        let controller = self.host.member(CONTROLLER).map(|it| it.state().controller.after(0));
        let own_log = controller.unwrap_or_default().iter().rev();
        let mut known = self.known.iter().rev().chain(own_log);
        known.find(|it| it.reason == says).map(|it| it.number)
    }

    /// Gets replicas of the groups that are to be here.
    pub(super) fn place(&mut self, own: NodeId) {
        // Groups from before that configuration may have been here.
        let forgot = match self.disk {
            None => 0,
            Some(name) => match self.entered(own, name) {
                Some(number) => number,
                // What is new cannot be told yet.
                None => return,
            },
        };
        for next in &self.known[self.placed..] {
            let (id, machines) = match next.reason {
                // One that comes back has its replicas, and nothing is done for it.
                Reason::Join(id) => match next.group(id).filter(|it| it.machines.contains(&own)) {
                    Some(group) => (id, group.machines.to_vec()),
                    None => continue,
                },
                // A newcomer is no member until the leader says so.
                Reason::Replace(id, [_, to], _) if to == own => (id, Vec::new()),
                _ => continue,
            };
            // After a start it goes through all of them again.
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
