//! Runs a single-node machine on a Raft log (primary-backup, or passive, replication).
//!
//! A machine that was written for one node keeps its locks and open transactions in memory, and
//! makes its results durable by writing to a disk. It can be replicated without changing it: the
//! Raft log takes the place of the disk. Only the leader runs the machine, which is then called the
//! *primary*. Each of its writes becomes a log entry, and the effects that follow a write, such as
//! the reply to a client, are deferred until the entry commits. The followers only apply the
//! entries. When leadership changes, the new leader starts a primary from the applied state, so to
//! the machine a failover looks like a crash and a restart.
//!
//! For example, the primary on n1 writes a commit record and replies "committed". The record
//! becomes entry 7, and the reply waits. If entry 7 commits, the reply is sent. If n1 is deposed
//! first, the reply is dropped, and the primary on n2 finds the record only if n2's log has it.
//!
//! The enclosing process handles each input in this order: [`PrimaryBackup::begin_step`]; the input
//! itself, through [`PrimaryBackup::with_node`] or the primary; [`PrimaryBackup::apply_committed`];
//! [`PrimaryBackup::release_effects`]; starting a primary if [`PrimaryBackup::needs_primary`]; and
//! [`PrimaryBackup::end_step`].
//!
//! **Invariant:** a primary starts only when its whole log has been applied, so its initial state
//! includes every write that any earlier primary has acknowledged.

use crate::{App, AppliedEntry, Config, Durable, Index, Node, RaftError, Replica, Role, Term};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::{Context, Effect, Machine};

/// A simulated process that contains a Raft node.
pub trait RaftProcess<A: App>: Machine {
    /// Calls `run` with a context for the Raft node, and converts its effects into the process's.
    fn with_raft<T>(
        ctx: &mut Context<'_, Self>,
        run: impl FnOnce(&mut Context<'_, Node<A>>) -> T,
    ) -> T;
}

/// An effect of the primary, classified by what it means for the log.
#[derive(Debug)]
pub enum PrimaryEffect<A: App, M: Machine> {
    /// Proposes these commands together. The step's later effects wait until they commit.
    Write(Vec<A::Command>),
    /// The step's later effects wait until every entry proposed so far has committed.
    Fence,
    /// A message, timer or trace event.
    Other(Effect<M>),
}

/// One member of a primary-backup group. `A` interprets the log, `M` is the enclosing process, and
/// `P` is the primary's in-memory state.
#[derive(Clone, Debug)]
pub struct PrimaryBackup<A: App, M: Machine, P> {
    replica: Replica<A>,
    /// `None` unless this member leads and has applied its log.
    primary: Option<Primary<M, P>>,
}

/// Everything that a leader loses when it is deposed.
#[derive(Clone, Debug)]
struct Primary<M: Machine, P> {
    /// The term in which this primary was started.
    term: Term,
    state: P,
    /// In log order.
    deferred: VecDeque<DeferredEffect<M>>,
}

/// An effect that must wait until a log entry has committed.
#[derive(Clone, Debug)]
struct DeferredEffect<M: Machine> {
    awaited_index: Index,
    effect: Effect<M>,
}

/// Calls `run` as the node `id`, and returns its effects instead of performing them.
pub fn capture_effects<M: Machine>(
    id: NodeId,
    ctx: &mut Context<'_, M>,
    run: impl FnOnce(&mut Context<'_, M>),
) -> Vec<Effect<M>> {
    let mut effects = Vec::new();
    let mut inner = Context::new(id, ctx.now, &mut *ctx.rng, &mut effects);
    inner.wall = ctx.wall;
    inner.true_time = ctx.true_time;
    run(&mut inner);
    effects
}

impl<A: App, M: RaftProcess<A>, P> PrimaryBackup<A, M, P> {
    /// Starts the Raft node from its disk. `initial_state` is the state before the first log entry.
    pub fn boot(
        config: &Rc<Config>,
        disk: &Durable<A>,
        initial_state: A::State,
        ctx: &mut Context<'_, M>,
    ) -> Self {
        let node = M::with_raft(ctx, |ctx| Node::start(config, disk, ctx));
        Self { replica: Replica::new(node, initial_state, A::Options::default()), primary: None }
    }

    /// The Raft node and the state that results from the committed entries.
    #[must_use]
    pub fn replica(&self) -> &Replica<A> {
        &self.replica
    }

    /// The primary's state, which may be ahead of the committed entries. `None` on a follower, and
    /// on a leader that is still applying the entries of earlier terms.
    #[must_use]
    pub fn primary(&self) -> Option<&P> {
        self.primary.as_ref().map(|primary| &primary.state)
    }

    /// Whoever changes the primary must pass the resulting effects to [`Self::replicate`].
    pub fn primary_mut(&mut self) -> Option<&mut P> {
        self.primary.as_mut().map(|primary| &mut primary.state)
    }

    /// Gives `run` the Raft node, typically to pass it a message or a timer.
    pub fn with_node<T>(
        &mut self,
        ctx: &mut Context<'_, M>,
        run: impl FnOnce(&mut Node<A>, &mut Context<'_, Node<A>>) -> T,
    ) -> T {
        M::with_raft(ctx, |ctx| run(self.replica.node_mut(), ctx))
    }

    /// Holds back Raft's disk writes until [`Self::end_step`]. Effects that are emitted after a
    /// write wait for it, and the primary's effects need not wait for the local disk.
    pub fn begin_step(&mut self) {
        self.replica.node_mut().begin_batch();
    }

    /// Compacts the log if it is old or exceeds `max_log_bytes`, and issues the step's writes as
    /// one batch.
    pub fn end_step(&mut self, max_log_bytes: u64, ctx: &mut Context<'_, M>) {
        M::with_raft(ctx, |ctx| {
            self.replica.maybe_compact(max_log_bytes, Some(crate::DEFAULT_MAX_LOG_AGE), ctx);
            self.replica.node_mut().end_batch(ctx);
        });
    }

    /// Applies the committed entries, and drops the primary if this member has been deposed.
    ///
    /// `on_inherited` receives the output of each command that a leader applies before it has a
    /// primary. The primary that wrote such a command may never have reported it.
    pub fn apply_committed(&mut self, mut on_inherited: impl FnMut(Index, A::Output)) {
        let is_leader = self.replica.node().role() == Role::Leader;
        self.replica.restore_from_snapshot();
        while let Some(AppliedEntry { entry_id, output }) = self.replica.apply_next() {
            if let Some(output) = output
                && is_leader
                && self.primary.is_none()
            {
                on_inherited(entry_id.index, output);
            }
        }
        let term = self.replica.node().term();
        if !is_leader || self.primary.as_ref().is_some_and(|primary| primary.term != term) {
            self.primary = None;
        }
    }

    /// Passes to `emit` each deferred effect whose entry has been applied.
    pub fn release_effects(&mut self, mut emit: impl FnMut(&mut P, Effect<M>)) {
        let Some(primary) = &mut self.primary else { return };
        let applied = self.replica.applied_index();
        while let Some(deferred) =
            primary.deferred.pop_front_if(|deferred| deferred.awaited_index <= applied)
        {
            emit(&mut primary.state, deferred.effect);
        }
    }

    /// Whether this member leads, has applied its whole log, and runs no primary yet. A new leader
    /// appends an empty entry, so this holds only once a majority has accepted its log.
    #[must_use]
    pub fn needs_primary(&self) -> bool {
        self.primary.is_none()
            && self.replica.node().role() == Role::Leader
            && self.last_unapplied_index().is_none()
    }

    /// Installs a primary that the caller has recovered from the applied state. Call this only if
    /// [`Self::needs_primary`].
    pub fn start_primary(&mut self, state: P) {
        let term = self.replica.node().term();
        self.primary = Some(Primary { term, state, deferred: VecDeque::new() });
    }

    /// Performs the effects of one step of the primary. Those that need not wait for an entry go to
    /// `emit` at once, and the others come out of [`Self::release_effects`] later.
    ///
    /// # Errors
    ///
    /// Fails if Raft refuses a write. The primary is then dropped, because its state includes a
    /// write that the log lacks.
    pub fn replicate(
        &mut self,
        effects: Vec<PrimaryEffect<A, M>>,
        ctx: &mut Context<'_, M>,
        mut emit: impl FnMut(&mut P, Effect<M>, &mut Context<'_, M>),
    ) -> Result<(), RaftError> {
        let mut awaited_index = None;
        for effect in effects {
            match effect {
                PrimaryEffect::Write(commands) => {
                    let proposed = self.with_node(ctx, |node, ctx| node.propose(commands, ctx));
                    match proposed {
                        Ok(last_entry) => awaited_index = Some(last_entry.index),
                        Err(error) => {
                            self.primary = None;
                            return Err(error);
                        }
                    }
                }
                PrimaryEffect::Fence => awaited_index = self.last_unapplied_index(),
                PrimaryEffect::Other(effect) => {
                    let Some(primary) = &mut self.primary else { break };
                    match awaited_index {
                        Some(awaited_index) => {
                            primary.deferred.push_back(DeferredEffect { awaited_index, effect });
                        }
                        None => emit(&mut primary.state, effect, ctx),
                    }
                }
            }
        }
        Ok(())
    }

    /// The index of the log's last entry; `None` if that entry has been applied.
    fn last_unapplied_index(&self) -> Option<Index> {
        let last_index = self.replica.node().log().last().index;
        (last_index > self.replica.applied_index()).then_some(last_index)
    }
}
