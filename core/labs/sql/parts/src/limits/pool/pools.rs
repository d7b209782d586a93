//! One gateway's connection pools, one for each shard. Connections open on demand and stay open.
//!
//! A statement may need connections to several shards at once. It takes those that are free, and
//! keeps them while it queues for the rest. For example, a query of s0 and s1 holds its connection
//! to s0 while it waits for s1. If it had to find both free at the same moment, a stream of point
//! queries could starve it.
//!
//! The price is that two transactions can deadlock, if each holds a connection that the other
//! needs. Waiting for the statement timeout would not do: under load, the next transactions would
//! deadlock at once, and the pools would stand still most of the time. The pools therefore serve
//! the transactions that hold a connection first, and abort one of them when none can continue.
//!
//! A *task* is a gateway's work on one statement.

use super::PoolSpec;
use crate::limits::LimitEvent;
use crate::{Node, PartId};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// The connections to one shard.
#[derive(Clone, Debug, Default)]
struct Pool {
    /// The number of connections that have been opened, whether or not they are in use.
    open: u64,
    /// The sessions that hold a connection.
    holders: BTreeSet<u32>,
}

/// A gateway task that still lacks a connection to some shards.
#[derive(Clone, Debug)]
struct Waiter {
    task: u64,
    session: u32,
    missing_shards: Vec<u16>,
    since: Time,
}

/// Identifies a task that waits for a connection, among those of all gateways.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueuedTask {
    gateway: NodeId,
    task: u64,
}

/// The pools of one gateway, and the tasks that wait for their connections.
#[derive(Clone, Debug)]
pub struct Pools {
    part: PartId,
    size: u64,
    by_shard: BTreeMap<u16, Pool>,
    queue: Vec<Waiter>,
}

impl Pools {
    pub fn new(part: PartId, spec: PoolSpec) -> Self {
        Self { part, size: spec.size, by_shard: BTreeMap::new(), queue: Vec::new() }
    }

    /// Returns whether the session has a connection to each shard. If not, the task is queued.
    pub fn acquire(
        &mut self,
        task: u64,
        session: u32,
        missing_shards: Vec<u16>,
        ctx: &mut dyn Node,
    ) -> bool {
        let mut waiter = Waiter { task, session, missing_shards, since: ctx.now() };
        let is_ready = self.check_out(&mut waiter, ctx);
        if !is_ready {
            self.queue.push(waiter);
        }
        is_ready
    }

    /// For each open connection to `shard`, whether a session holds it.
    pub fn connections(&self, shard: u16) -> impl Iterator<Item = bool> {
        let pool = self.by_shard.get(&shard).into_iter();
        pool.flat_map(|pool| {
            (0..pool.open).map(move |position| position < pool.holders.len() as u64)
        })
    }

    /// The tasks that wait for these pools, which belong to `gateway`.
    pub fn queued_tasks(&self, gateway: NodeId) -> impl Iterator<Item = QueuedTask> {
        self.queue.iter().map(move |waiter| QueuedTask { gateway, task: waiter.task })
    }

    /// Gives the waiter each missing connection that is free, and returns whether it now has all.
    fn check_out(&mut self, waiter: &mut Waiter, ctx: &mut dyn Node) -> bool {
        waiter.missing_shards.retain(|&shard| {
            let pool = self.by_shard.entry(shard).or_default();
            if (pool.holders.len() as u64) < self.size {
                pool.holders.insert(waiter.session);
            }
            // An idle connection is reused. A new one opens only if all the others have holders.
            if pool.holders.len() as u64 > pool.open {
                pool.open += 1;
                LimitEvent::Connected { shard, count: pool.open }.trace(self.part, ctx);
            }
            // Even a full pool serves a session that holds a connection from an earlier statement.
            !pool.holders.contains(&waiter.session)
        });
        waiter.missing_shards.is_empty()
    }

    /// Takes back the connections of every session for which `is_busy` is false. The caller must
    /// then drain `next_ready`, or a new task could take a connection ahead of the queue.
    pub fn release_unless(&mut self, is_busy: impl Fn(u32) -> bool) {
        self.by_shard
            .values_mut()
            .for_each(|pool| pool.holders.retain(|session| is_busy(*session)));
    }

    /// Dequeues the first task that has all its connections, or that has ended meanwhile.
    pub fn next_ready(
        &mut self,
        is_alive: impl Fn(u64) -> bool,
        ctx: &mut dyn Node,
    ) -> Option<u64> {
        // The search hands out the free connections as it goes. The queue is
        // moved out so that `check_out` can borrow the pools.
        let mut queue = core::mem::take(&mut self.queue);
        queue.sort_by_key(|waiter| (!self.holds_connection(waiter.session), waiter.since));
        let ready = queue
            .iter_mut()
            .position(|waiter| !is_alive(waiter.task) || self.check_out(waiter, ctx));
        self.queue = queue;
        let waiter = self.queue.remove(ready?);
        LimitEvent::Waited(ctx.now().since(waiter.since)).trace(self.part, ctx);
        Some(waiter.task)
    }

    fn holds_connection(&self, session: u32) -> bool {
        self.by_shard.values().any(|pool| pool.holders.contains(&session))
    }

    /// The latest task to hold a connection while it waits for one that no running transaction will
    /// return. `lock_waiters` are the sessions that wait for a row lock. They count as stuck, since
    /// the lock's owner may itself be waiting for a connection, even at another gateway.
    pub fn deadlock_victim(&self, lock_waiters: impl Iterator<Item = u32>) -> Option<u64> {
        let mut suspects: Vec<&Waiter> =
            self.queue.iter().filter(|waiter| self.holds_connection(waiter.session)).collect();
        if suspects.is_empty() {
            return None;
        }
        let mut stuck: BTreeSet<u32> =
            lock_waiters.chain(suspects.iter().map(|waiter| waiter.session)).collect();
        // A waiter that will get its connections will also return its own, which may clear others.
        while let Some(cleared) = suspects.iter().position(|waiter| {
            let mut missing = waiter.missing_shards.iter().map(|shard| &self.by_shard[shard]);
            missing.all(|pool| !pool.holders.is_subset(&stuck))
        }) {
            stuck.remove(&suspects.remove(cleared).session);
        }
        suspects.last().map(|waiter| waiter.task)
    }
}
