//! The gateway's side of client connections, which stand in for TCP.
//!
//! The network can lose, delay and duplicate a statement, and either end can restart. The gateway
//! therefore remembers the latest statement of each connection with its outcome. A copy of that
//! statement gets the same outcome again, and a copy of an older one is ignored.
//!
//! Whenever the gateway forgets a node's connections, because either of them has restarted or the
//! node has fallen silent, it starts a new *epoch* and refuses statements of the old one. For
//! example, an UPDATE that was sent inside a block and arrives after the gateway's restart is
//! refused, instead of running in autocommit mode in a fresh session. `clients/pool.rs` is the
//! other side.
//!
//! **Invariant:** a statement runs at most once, and never in a session other than the one that ran
//! the connection's earlier statements.

use super::Gateway;
use super::planted_bugs::corrupt_statement;
use super::task::Origin;
use crate::Message;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::system::machine::ProcessContext;
use crate::system::message::CONNECTIONS_PER_NODE;
use crate::system::message::{Ping, StatementRequest};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::Time;
use shardlab_base::machine::Admission;
use shardlab_sql::gateway::Job;
use shardlab_sql::parse::{ParsedStatement, parse};
use shardlab_sql::txn::TxnId;
use shardlab_sql::{Dialect, SqlError, SqlResult, SqlState};
use shardlab_workload::Unhashed;

/// All connections are closed after this many ticks without a keep-alive.
const IDLE_TICKS: u64 = 10;

/// A gateway's open connections, and what it knows of the nodes at their other ends.
#[derive(Clone, Debug, Default)]
pub(super) struct Connections {
    /// By ID, which is also the engine's session ID.
    open: BTreeMap<u32, Connection>,
    peers: BTreeMap<NodeId, Peer>,
}

/// An application node.
#[derive(Clone, Debug, Default)]
struct Peer {
    /// Requests from connections of another epoch are refused.
    epoch: u64,
    last_ping: Rc<Ping>,
    last_heard: Time,
}

#[derive(Clone, Debug)]
struct Connection {
    /// The latest statement.
    request: Rc<StatementRequest>,
    /// `None` while the request is running.
    outcome: Option<Rc<StatementOutcome>>,
}

/// A scripted client's transaction, as the page lists it.
pub(crate) struct OpenTransaction {
    pub(crate) client: Rc<str>,
    /// The clients whose locks it waits for.
    pub(crate) blockers: Vec<Rc<str>>,
}

impl Connections {
    pub(super) fn is_running(&self, id: u32) -> bool {
        self.open.get(&id).is_some_and(|connection| connection.outcome.is_none())
    }
}

impl Ping {
    /// Whether the node had opened the connection before this keep-alive, and no longer lists it.
    fn has_closed(&self, connection: u32) -> bool {
        connection < self.next_connection && !self.open.contains(&connection)
    }
}

impl Gateway {
    /// Turns the request's statement into a job for the engine.
    pub(super) fn new_job(&self, request: &StatementRequest) -> SqlResult<Job> {
        if let Some(error) = &request.refusal.0 {
            return Err(error.clone());
        }
        let mut job = match self.engine.job_from_cache(request.connection, &request.text) {
            Some(job) => job,
            None => {
                let statements: Result<[_; 1], _> =
                    parse(&request.text, Dialect::Postgres)?.try_into();
                let [parsed] = statements.map_err(|_| {
                    SqlError::new(SqlState::SyntaxError, "expected exactly one statement")
                })?;
                let statement = corrupt_statement(parsed.statement, &self.config);
                Job::new(request.connection, ParsedStatement { statement, ..parsed })
            }
        };
        job.fails_when_held = request.is_probe.0;
        Ok(job)
    }

    /// The number of times that this gateway has run the planner since it started.
    #[must_use]
    pub fn plan_count(&self) -> u64 {
        self.engine.plan_count()
    }

    /// The statements that the connections of `client` are running.
    pub(crate) fn running_statements(&self, client: &str) -> impl Iterator<Item = &str> {
        let running =
            self.connections.open.values().filter(|connection| connection.outcome.is_none());
        let requests = running.map(|connection| &connection.request);
        requests.filter(move |request| *request.client == *client).map(|request| &*request.text)
    }

    /// The latest request of the connection on which `txn` is open.
    pub(crate) fn request_of(&self, txn: TxnId) -> Option<&StatementRequest> {
        let mut open = self.connections.open.iter();
        let (_, connection) = open.find(|(id, _)| self.engine.session_txn_id(**id) == Some(txn))?;
        Some(&*connection.request)
    }

    /// The application node that has opened a connection, which follows from the ID.
    fn owner(&self, connection: u32) -> NodeId {
        self.config
            .application_nodes()
            .nth((connection / CONNECTIONS_PER_NODE) as usize)
            .unwrap_or(self.config.clients)
    }

    /// Starts a statement, unless it is a duplicate or its connection no longer exists.
    pub(super) fn on_statement(
        &mut self,
        request: Rc<StatementRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let from = self.owner(request.connection);
        let id = request.connection;
        let connections = &mut self.connections;
        let peer = connections.peers.entry(from).or_default();
        if request.epoch != peer.epoch || peer.last_ping.has_closed(id) {
            return self.send_pong(from, ctx);
        }
        // Until a restarted node's keep-alive arrives, its connection IDs may name old sessions.
        if request.booted_at != peer.last_ping.booted_at {
            return;
        }
        peer.last_heard = ctx.now;
        match connections.open.get(&id) {
            // A copy of the latest statement, which has completed.
            Some(Connection { request: last, outcome: Some(outcome) })
                if last.seq == request.seq =>
            {
                let outcome = Rc::clone(outcome);
                let result = Message::Result { connection: id, seq: last.seq, outcome };
                return result.send_in_segments(from, Admission::default(), ctx);
            }
            // A copy of the running statement, or of an older one.
            Some(connection) if connection.request.seq >= request.seq => return,
            // The next statement of an open connection.
            Some(_) => {}
            // The first statement of a new connection.
            None => self.engine.open_session(id, Rc::clone(&request.client)),
        }
        connections.open.insert(id, Connection { request: Rc::clone(&request), outcome: None });
        self.update_stale_snapshot(ctx.now);
        match self.new_job(&request) {
            Ok(job) => self.start_task(job, Origin::Client(request), ctx),
            Err(error) => {
                self.engine.fail_session(id);
                let result = StatementResult::Error(error);
                let outcome =
                    StatementOutcome::new(request.client.clone(), request.text.clone(), result);
                self.reply(id, outcome, ctx);
            }
        }
    }

    /// Sends the outcome of a connection's statement, and keeps it for retransmissions.
    pub(super) fn reply(
        &mut self,
        id: u32,
        outcome: StatementOutcome,
        ctx: &mut ProcessContext<'_>,
    ) {
        let owner = self.owner(id);
        let Some(connection) = self.connections.open.get_mut(&id) else { return };
        let outcome =
            Rc::new(StatementOutcome { in_block: self.engine.in_transaction_block(id), ..outcome });
        connection.outcome = Some(Rc::clone(&outcome));
        let result = Message::Result { connection: id, seq: connection.request.seq, outcome };
        result.send_in_segments(owner, Admission::default(), ctx);
    }

    /// Acknowledges a part of a large statement, which the node's keep-alives cannot overtake.
    pub(super) fn on_segment(&mut self, from: NodeId, ctx: &mut ProcessContext<'_>) {
        self.connections.peers.entry(from).or_default().last_heard = ctx.now;
        self.send_pong(from, ctx);
    }

    /// Closes the connections that a node no longer lists, or all of them if it has restarted.
    pub(super) fn on_ping(&mut self, from: NodeId, ping: &Rc<Ping>, ctx: &mut ProcessContext<'_>) {
        let peer = self.connections.peers.entry(from).or_default();
        // A keep-alive that has been overtaken would describe the past.
        if ping.sent_at < peer.last_ping.sent_at {
            return;
        }
        let has_restarted = ping.booted_at != peer.last_ping.booted_at;
        peer.last_ping = Rc::clone(ping);
        peer.last_heard = ctx.now;
        self.close_connections(from, |id| ping.has_closed(id), ctx);
        if has_restarted {
            self.reset_connections(from, ctx);
        } else {
            self.send_pong(from, ctx);
        }
    }

    /// Closes the connections of silent nodes, so that their transactions release their locks.
    pub(super) fn expire_connections(&mut self, ctx: &mut ProcessContext<'_>) {
        for (node, peer) in self.connections.peers.clone() {
            if ctx.now.since(peer.last_heard) > self.config.ticks(IDLE_TICKS)
                && self.connections.open.keys().any(|id| self.owner(*id) == node)
            {
                self.reset_connections(node, ctx);
            }
        }
    }

    /// Closes all connections of `node`, and tells it the new epoch.
    pub(super) fn reset_connections(&mut self, node: NodeId, ctx: &mut ProcessContext<'_>) {
        self.close_connections(node, |_| true, ctx);
        let peer = self.connections.peers.entry(node).or_default();
        // Taking the time makes the epoch grow across restarts, although nothing is stored.
        peer.epoch = peer.epoch.max(ctx.now.0) + 1;
        self.send_pong(node, ctx);
    }

    fn send_pong(&self, node: NodeId, ctx: &mut ProcessContext<'_>) {
        let peer = self.connections.peers.get(&node);
        let epoch = peer.map_or(0, |peer| peer.epoch);
        let ping_sent_at = Unhashed(peer.map_or_default(|peer| peer.last_ping.sent_at));
        let open = self.connections.open.iter();
        let running = open
            .filter(|(id, connection)| connection.outcome.is_none() && self.owner(**id) == node);
        let running = running.map(|(_, connection)| connection.request.seq).collect();
        ctx.send(node, Message::Pong { epoch, running, ping_sent_at });
    }

    /// Closes those connections of `node` that `is_closed` selects, and cancels their statements.
    fn close_connections(
        &mut self,
        node: NodeId,
        is_closed: impl Fn(u32) -> bool,
        ctx: &mut ProcessContext<'_>,
    ) {
        let node_index = self.config.application_nodes().position(|other| other == node);
        let is_closed =
            |id| Some((id / CONNECTIONS_PER_NODE) as usize) == node_index && is_closed(id);
        let orphans = self.tasks.extract_if(.., |_, task| match &task.origin {
            Origin::Client(request) => is_closed(request.connection),
            _ => false,
        });
        for (id, mut task) in orphans {
            ctx.cancel_timer(crate::Timer::Task(id));
            task.job.cancel(&mut self.engine);
        }
        for (id, _) in self.connections.open.extract_if(.., |id, _| is_closed(*id)) {
            self.engine.close_session(id);
        }
    }

    /// The session of a client that has no running statement.
    pub(crate) fn idle_session(&self, client: &str) -> Option<u32> {
        let (id, _) = self.connections.open.iter().rfind(|(_, connection)| {
            *connection.request.client == *client && connection.outcome.is_some()
        })?;
        Some(*id)
    }

    /// The transactions of the scripted clients that are in a block or waiting for a lock.
    pub(crate) fn open_transactions(&self) -> Vec<OpenTransaction> {
        let mut transactions = Vec::new();
        for (id, Connection { request, .. }) in &self.connections.open {
            if !request.is_scripted {
                continue;
            }
            let task = self.tasks.values().find(|task| {
                task.origin.statement().is_some_and(|running| running.connection == *id)
            });
            let blockers = task.map_or_default(|task| task.current_blockers());
            if !blockers.is_empty() || self.engine.in_transaction_block(*id) {
                let client = Rc::clone(&request.client);
                transactions.push(OpenTransaction { client, blockers: blockers.to_vec() });
            }
        }
        transactions
    }
}
