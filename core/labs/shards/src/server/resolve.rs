//! Resolution of abandoned locks.
//!
//! When a secondary lock blocks a request or expires, the leader checks the primary and rolls the
//! lock forward or back. A primary lock is rolled back only on expiry.
//!
//! In TiKV, clients and GC resolve locks; here leaders do, using ordinary requests. The TTL runs
//! from when the leader first saw the lock, so clocks need not be synchronized.

use super::{AGAIN, Server, Work};
use crate::app::Happened;
use crate::data::{Call, Fate, Lock, Step};
use crate::machine::ProcessTurn;
use crate::message::Message;
use crate::store::Stepped;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::{Op, Outcome, Verb};
use shardlab_storage::Key;

const SOON: Span = Span::millis(50);

#[derive(Clone, Debug)]
pub(super) struct Watched {
    lock: Rc<Lock>,
    since: Time,
    tried: Option<Time>,
}

fn call(lock: &Lock, key: &Key, step: Step) -> Rc<Call> {
    let what = Op { verb: Verb::Put, ..Op::get(key.clone()) };
    let (client, op) = lock.pair;
    Rc::new(Call { client, op, what, region: None, at: None, step: Some(Rc::new(step)) })
}

impl Server {
    fn locks(&self) -> Vec<(GroupId, Rc<Lock>)> {
        let mut all = Vec::new();
        for (group, member) in self.host.members().filter(|(group, _)| self.led(*group).is_some()) {
            all.extend(member.state().store.locks().map(|lock| (group, lock.clone())));
        }
        all
    }

    pub(super) fn answer_lock(
        &mut self,
        group: GroupId,
        open: Option<(NodeId, u32)>,
        what: &Happened,
        turn: &mut ProcessTurn<'_>,
    ) {
        match (what, open) {
            (Happened::Stepped(it), _) => {
                // Mirror the write without waiting: the transaction record travels with the
                // handoff.
                if let Some((item, _)) = it.written() {
                    let outcome = Outcome::Written(Rc::new(item));
                    let done = Happened::Done { shard: it.shard, again: false, outcome };
                    self.follow_write(group, None, &done, turn);
                }
                if let Some((client, _)) = open {
                    turn.send(client, Message::Stepped(it.clone()));
                }
            }
            (Happened::Locked(lock), Some((client, op))) => {
                turn.send(client, Message::Locked(op, lock.key.clone()));
                self.resolve(group, lock, true, turn);
            }
            _ => {}
        }
    }

    pub(super) fn tend_locks(&mut self, turn: &mut ProcessTurn<'_>) {
        let locks = self.locks();
        self.watched.retain(|it| locks.iter().any(|(_, lock)| *lock == it.lock));
        for (group, lock) in &locks {
            self.resolve(*group, lock, false, turn);
        }
    }

    fn resolve(
        &mut self,
        group: GroupId,
        lock: &Rc<Lock>,
        is_met: bool,
        turn: &mut ProcessTurn<'_>,
    ) {
        let now = turn.now;
        let Some(watched) = self.watched.iter_mut().find(|it| it.lock == *lock) else {
            self.watched.push(Watched { lock: lock.clone(), since: now, tried: None });
            return self.resolve(group, lock, is_met, turn);
        };
        let is_over = now.since(watched.since) >= self.config.lock_ttl;
        let lately =
            watched.tried.is_some_and(|at| now.since(at) < if is_met { SOON } else { AGAIN });
        if lately || !is_over && (!is_met || lock.is_primary()) {
            return;
        }
        let is_again = watched.tried.replace(now).is_some();
        if lock.is_primary() {
            let back = call(lock, &lock.key, Step::RollBack);
            return self.work.push_back(Work::Call(turn.id, group, back));
        }
        // The primary's leader is unknown, and any previous owner may still serve its shard.
        let check = call(lock, &lock.primary, Step::Check);
        let owners = self.known.iter().rev().filter_map(|it| it.owner(it.shard(&lock.primary)));
        let mut asked = Vec::new();
        for owner in owners.take(if is_again { usize::MAX } else { 1 }) {
            if asked.contains(&owner) {
                continue;
            }
            asked.push(owner);
            for machine in self.machines(owner).iter() {
                turn.send(*machine, Message::Call(owner, check.clone()));
            }
        }
    }

    /// Resolves a secondary according to its primary's status.
    pub(super) fn checked(&mut self, it: &Stepped, own: NodeId) {
        let step = match (it.call.step.as_deref(), it.fate) {
            (Some(Step::Check), Fate::Committed(at, _)) => Step::RollForward(at),
            (Some(Step::Check), Fate::RolledBack | Fate::Forgotten) => Step::RollBack,
            _ => return,
        };
        for (group, lock) in self.locks() {
            if lock.pair == (it.call.client, it.call.op) && !lock.is_primary() {
                self.work.push_back(Work::Call(own, group, call(&lock, &lock.key, step.clone())));
            }
        }
    }
}
