//! The client side of sessions on a replicated database. The crate root defines the terms.
//!
//! A session must not lose a step or run it twice, even across a failover. It therefore numbers its
//! steps, sends one at a time, and retransmits that one until the leader acknowledges it. The
//! leader recognizes duplicates by their number (`replica.rs`).
//!
//! For example, t1 sends its commit as step 3, and the leader crashes after replicating it. When no
//! answer arrives, t1 sends step 3 to the next replica, which names the new leader. That leader
//! finds step 3 in its log, and acknowledges it without running it again.
//!
//! Only commits are logged. Any other step dies with its leader, together with its transaction, and
//! fails with a lost connection when it is resent, unless it begins a transaction or is the
//! session's first.

use super::database::Ctx;
use super::message::{Message, StepRequest, Timer};
use super::step::{SessionCommand, SessionStep};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::client::RetransmissionPolicy;

const RETRANSMIT_TIMEOUT: Duration = Duration::millis(250);
/// Retry delay while no leader is known.
const ELECTION_BACKOFF: Duration = Duration::millis(50);

/// The client side of one session.
#[derive(Clone, Debug, Default)]
struct SessionClient {
    /// Sequence number of the latest step sent.
    seq: u32,
    /// Unacknowledged steps. Only the first is in flight.
    queue: VecDeque<SessionStep>,
}

/// All sessions of a replicated database, hosted on one node.
#[derive(Clone, Debug)]
pub struct SessionClients {
    replicas: Rc<[NodeId]>,
    /// Index of the presumed leader in `replicas`.
    target: usize,
    /// A leader hint has named `target` since the last retransmission.
    target_confirmed: bool,
    sessions: BTreeMap<Arc<str>, SessionClient>,
    /// A step may wait for a lock, so its round trip is no guide to the timeout, which stays fixed.
    retransmission: RetransmissionPolicy,
}

impl SessionClients {
    pub(crate) fn new(id: NodeId, replicas: Rc<[NodeId]>) -> Self {
        let retransmission = RetransmissionPolicy::new(id, RETRANSMIT_TIMEOUT, RETRANSMIT_TIMEOUT);
        Self {
            replicas,
            target: 0,
            target_confirmed: false,
            sessions: BTreeMap::new(),
            retransmission,
        }
    }

    /// The number of steps that are queued or awaiting acknowledgment, over all sessions.
    #[must_use]
    pub fn pending_steps(&self) -> usize {
        self.sessions.values().map(|client| client.queue.len()).sum()
    }

    /// The sessions with a commit that is queued or awaits acknowledgment.
    pub(crate) fn committing_sessions(&self) -> impl Iterator<Item = &str> {
        let committing =
            self.sessions.iter().filter(|(_, client)| client.queue.contains(&SessionStep::Commit));
        committing.map(|(session, _)| &**session)
    }

    /// Queues a step, and sends it at once if the session has none in flight.
    pub(crate) fn on_command(&mut self, command: &SessionCommand, ctx: Ctx<'_, '_>) {
        let client = self.sessions.entry(command.session.clone()).or_default();
        client.queue.push_back(command.step.clone());
        if client.queue.len() == 1 {
            client.seq += 1;
            self.send(&command.session, ctx);
            ctx.set_timer(Timer::ResendSteps, RETRANSMIT_TIMEOUT);
        }
    }

    fn send(&self, session: &Arc<str>, ctx: Ctx<'_, '_>) {
        let Some(client) = self.sessions.get(session) else { return };
        if let (Some(to), Some(step)) = (self.replicas.get(self.target), client.queue.front()) {
            let (session, seq, step) = (session.clone(), client.seq, step.clone());
            ctx.send(*to, Message::Step(Rc::new(StepRequest { session, seq, step })));
        }
    }

    /// Resends unacknowledged steps, to the next replica unless a leader hint confirmed the target.
    pub(crate) fn retransmit(&mut self, ctx: Ctx<'_, '_>) {
        if self.pending_steps() > 0 {
            if !core::mem::take(&mut self.target_confirmed) {
                self.target = (self.target + 1) % self.replicas.len().max(1);
            }
            for (session, _) in self.sessions.iter().filter(|(_, client)| !client.queue.is_empty())
            {
                if self.retransmission.try_retransmit(self.replicas[self.target], ctx.now) {
                    self.send(session, ctx);
                }
            }
            ctx.set_timer(Timer::ResendSteps, RETRANSMIT_TIMEOUT);
        }
    }

    /// Notes a message from a replica, which is always an answer to a step.
    pub(crate) fn on_answer(&mut self, from: NodeId) {
        self.retransmission.on_answer(from);
    }

    /// Handles a leader hint. A leader names itself while a step waits for a lock or for
    /// replication, so that the client does not try another replica.
    pub(crate) fn on_redirect(&mut self, leader: Option<NodeId>, ctx: Ctx<'_, '_>) {
        let index =
            leader.and_then(|leader| self.replicas.iter().position(|replica| *replica == leader));
        self.target_confirmed = index.is_some();
        if index == Some(self.target) {
            return;
        }
        self.target = index.unwrap_or(self.target);
        ctx.set_timer(
            Timer::ResendSteps,
            if self.target_confirmed { Duration::ZERO } else { ELECTION_BACKOFF },
        );
    }

    pub(crate) fn on_ack(&mut self, session: &Arc<str>, seq: u32, ctx: Ctx<'_, '_>) {
        let Some(client) = self.sessions.get_mut(session).filter(|client| client.seq == seq) else {
            return;
        };
        client.queue.pop_front();
        if !client.queue.is_empty() {
            client.seq += 1;
            self.send(session, ctx);
        }
    }
}
