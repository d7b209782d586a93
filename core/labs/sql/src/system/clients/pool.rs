//! The clients' connections, spread over the gateways that answer keep-alives.
//!
//! Messages can be lost and gateways can crash, but a statement must not run twice. The pool
//! therefore retransmits a statement only on the connection where it was first sent, whose gateway
//! recognizes the copy by its sequence number. A connection breaks when its gateway falls silent,
//! or announces a new *epoch* to say that it has forgotten its connections
//! (`gateway/connections.rs`).
//!
//! A statement may run for long, as when it waits for a lock. The gateway's keep-alives therefore
//! list the running statements, and only the others are retransmitted. A large statement or result
//! may also be in transit for long. A link delivers in order, so neither counts as lost until a
//! keep-alive that was sent after the statement has been answered.
//!
//! The statement on a broken connection fails, and the client's next one opens a new connection.
//! For example, if a gateway crashes during a SELECT, the client sees a timeout. During a COMMIT,
//! it is told that the outcome is unknown.

use super::status::{may_commit, transaction_lost};
use crate::parts::ClientId;
use crate::parts::limits::Limits;
use crate::system::config::ClusterConfig;
use crate::system::event::{Peer, StatementOutcome, StatementResult};
use crate::system::geography::RegionId;
use crate::system::machine::ProcessContext;
use crate::system::message::CONNECTIONS_PER_NODE;
use crate::system::message::{Ping, StatementRequest};
use crate::{Message, Timer};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::RetransmissionPolicy;
use shardlab_sql::SqlError;
use shardlab_workload::{ADMIN_CLIENT, Unhashed};

/// A gateway is considered down after this many ticks of silence.
const SILENCE_TICKS: u64 = 5;

/// The sessions of one application node. Each runs one statement at a time.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    config: Rc<ClusterConfig>,
    booted_at: Time,
    region: Option<RegionId>,
    /// Overrides `region` for the sessions of users.
    user_regions: BTreeMap<ClientId, RegionId>,
    /// Indexed like `ClusterConfig::gateways`.
    gateways: Vec<GatewayStatus>,
    sessions: BTreeMap<ClientId, Session>,
    /// The owner of each open connection.
    owners: BTreeMap<u32, ClientId>,
    next_connection: u32,
    last_seq: u64,
    retransmission: RetransmissionPolicy,
    /// Sent with the statements of the workload and of parts.
    pub(super) limits: Rc<Limits>,
    /// Outcomes that have yet to be handed to their clients.
    completed: VecDeque<Completion>,
}

/// A statement that has ended, and the client that waits for it.
#[derive(Clone, Debug)]
pub(super) struct Completion {
    pub(super) client: ClientId,
    pub(super) outcome: Rc<StatementOutcome>,
    /// As the client has measured it, whereas the outcome has the gateway's measurement.
    pub(super) latency: Duration,
}

#[derive(Clone, Copy, Debug)]
struct GatewayStatus {
    /// `None` until the gateway has answered.
    epoch: Option<u64>,
    last_heard: Time,
    /// When the latest keep-alive that the gateway has answered was sent.
    answered_ping_sent_at: Time,
}

/// A client's place in the pool, which outlives its connections.
#[derive(Clone, Debug)]
struct Session {
    name: Rc<str>,
    /// Position among the sessions, which selects the preferred gateway.
    number: usize,
    connection: Option<Connection>,
    statement: Option<PendingStatement>,
}

#[derive(Clone, Copy, Debug)]
struct Connection {
    id: u32,
    /// An index into `Pool::gateways`.
    gateway: usize,
    /// The gateway's epoch when the connection was opened.
    epoch: u64,
    in_block: bool,
}

#[derive(Clone, Debug)]
struct PendingStatement {
    text: Rc<str>,
    seq: u64,
    submitted_at: Time,
    /// When the statement was last sent, or last reported to be running. `None` while no gateway is
    /// available.
    sent_at: Option<Time>,
    /// The gateway's next word on the statement completes a round trip that can be measured.
    is_timed: bool,
    /// The statement begins a client's transaction, and so queues behind the others that do.
    is_new_work: bool,
    is_setup: bool,
    refusal: Option<SqlError>,
}

impl PendingStatement {
    /// Notes that `gateway` has the statement, and says so after holding it for up to `held`. That
    /// time is no part of the round trip, since a running statement is never retransmitted.
    fn confirm(
        &mut self,
        gateway: NodeId,
        held: Duration,
        now: Time,
        policy: &mut RetransmissionPolicy,
    ) {
        policy.on_answer(gateway);
        if let Some(sent_at) = self.sent_at.replace(now)
            && core::mem::take(&mut self.is_timed)
        {
            policy.on_round_trip(gateway, (now - held).since(sent_at));
            if self.is_new_work {
                policy.on_dequeued(gateway, sent_at, now);
            }
        }
    }
}

/// What a client is told about the statement `text` when its connection breaks.
fn result_after_break(text: &str, connection: Connection) -> StatementResult {
    if may_commit(text, connection.in_block) {
        StatementResult::Unknown(vec![Peer::Gateway])
    } else if connection.in_block {
        StatementResult::Error(transaction_lost())
    } else {
        StatementResult::TimedOut(vec![Peer::Gateway])
    }
}

impl Pool {
    pub(super) fn new(config: &Rc<ClusterConfig>, node: NodeId, now: Time) -> Self {
        let index = config.application_nodes().position(|other| other == node).unwrap_or_default();
        Self {
            config: Rc::clone(config),
            booted_at: now,
            region: config.geography.region_of(node),
            user_regions: BTreeMap::new(),
            gateways: vec![
                GatewayStatus {
                    epoch: None,
                    last_heard: now,
                    answered_ping_sent_at: now
                };
                config.gateways.len()
            ],
            sessions: BTreeMap::new(),
            owners: BTreeMap::new(),
            next_connection: index as u32 * CONNECTIONS_PER_NODE,
            // Results from before a restart must match no statement. Starting from the time leaves
            // room for 2^16 statements in each microsecond that has passed.
            last_seq: now.0 << 16,
            retransmission: config.retransmission_policy(node),
            completed: VecDeque::new(),
            limits: Rc::default(),
        }
    }

    pub(super) fn take_completed(&mut self) -> Option<Completion> {
        self.completed.pop_front()
    }

    pub(super) fn in_block(&self, client: &ClientId) -> bool {
        let connection = self.sessions.get(client).and_then(|session| session.connection);
        connection.is_some_and(|connection| connection.in_block)
    }

    /// Sets an idle client's next statement. Follow with `send` or `fail`.
    pub(super) fn enqueue(&mut self, client: &ClientId, text: Rc<str>, submitted_at: Time) {
        let number = self.sessions.len();
        let session = self.sessions.entry(client.clone()).or_insert_with(|| {
            let name = match client {
                ClientId::Scripted(name) => Rc::clone(name),
                ClientId::Part(part, _) => part.session_name(number).into(),
                ClientId::Shared(_) => ClientId::shared_name(number).into(),
                ClientId::Workload(number) => ClientId::workload_name(*number).into(),
            };
            Session { name, number, connection: None, statement: None }
        });
        self.last_seq += 1;
        session.statement = Some(PendingStatement {
            text,
            seq: self.last_seq,
            submitted_at,
            sent_at: None,
            is_timed: false,
            is_new_work: false,
            is_setup: *client == ClientId::Workload(ADMIN_CLIENT),
            refusal: None,
        });
    }

    /// Marks the client's enqueued statement as part of the scenario's set-up.
    pub(super) fn mark_as_setup(&mut self, client: &ClientId) {
        if let Some(Session { statement: Some(statement), .. }) = self.sessions.get_mut(client) {
            statement.is_setup = true;
        }
    }

    /// Makes the gateway answer the client's enqueued statement with `error`.
    pub(super) fn mark_refused(&mut self, client: &ClientId, error: SqlError) {
        if let Some(Session { statement: Some(statement), .. }) = self.sessions.get_mut(client) {
            statement.refusal = Some(error);
        }
    }

    fn is_up(&self, gateway: usize, now: Time) -> bool {
        now.since(self.gateways[gateway].last_heard) < self.config.ticks(SILENCE_TICKS)
    }

    /// Places a client in a region, or with `None` in that of this node.
    pub(super) fn locate(&mut self, client: &ClientId, region: Option<RegionId>) {
        match region {
            Some(region) => self.user_regions.insert(client.clone(), region),
            None => self.user_regions.remove(client),
        };
    }

    /// A gateway that is up in the client's region, chosen by the session's `number`. The script
    /// `ann-eu` is in the region `eu`.
    fn regional_gateway(&self, client: &ClientId, number: usize, now: Time) -> Option<usize> {
        let ClusterConfig { geography, gateways, .. } = &*self.config;
        let own = match client {
            ClientId::Scripted(name) => {
                name.split_once('-').and_then(|(_, suffix)| geography.find(suffix))
            }
            _ => self.user_regions.get(client).copied(),
        };
        let region = own.or(self.region)?;
        let mut local = (0..gateways.len()).filter(|index| {
            geography.region_of(gateways[*index]) == Some(region) && self.is_up(*index, now)
        });
        let position = number.checked_rem(local.clone().count())?;
        local.nth(position)
    }

    /// The session's own gateway if that is up. The sessions of a gateway that is down are spread
    /// evenly over the others.
    fn choose_gateway(&self, number: usize, now: Time) -> Option<usize> {
        let count = self.gateways.len();
        if self.is_up(number % count, now) {
            return Some(number % count);
        }
        let up: Vec<usize> = (0..count).filter(|gateway| self.is_up(*gateway, now)).collect();
        // The gateway's sessions all have the same remainder, so the quotient tells them apart.
        up.get((number / count).checked_rem(up.len())?).copied()
    }

    /// Opens a connection if necessary. Between transactions, a workload client also returns to a
    /// gateway that has recovered.
    fn connect(&mut self, client: &ClientId, now: Time) -> Option<Connection> {
        let session = self.sessions.get(client)?;
        let gateway = match client.probed_gateway() {
            Some(probed) => self.is_up(probed, now).then_some(probed),
            None => self
                .regional_gateway(client, session.number, now)
                .or_else(|| self.choose_gateway(session.number, now)),
        };
        let is_sent = session.statement.as_ref()?.sent_at.is_some();
        if let Some(connection) = session.connection {
            // A sent statement, an open block and a script's settings are tied to the connection.
            let must_stay =
                is_sent || connection.in_block || matches!(client, ClientId::Scripted(_));
            if must_stay || Some(connection.gateway) == gateway {
                return Some(connection);
            }
            self.disconnect(client);
        }
        let gateway = gateway?;
        let connection = Connection {
            id: self.next_connection,
            gateway,
            epoch: self.gateways[gateway].epoch?,
            in_block: false,
        };
        self.next_connection += 1;
        self.owners.insert(connection.id, client.clone());
        self.sessions.get_mut(client)?.connection = Some(connection);
        Some(connection)
    }

    fn disconnect(&mut self, client: &ClientId) {
        if let Some(connection) =
            self.sessions.get_mut(client).and_then(|session| session.connection.take())
        {
            self.owners.remove(&connection.id);
        }
    }

    /// Sends or retransmits the client's statement, if a gateway is available.
    pub(super) fn send(&mut self, client: &ClientId, ctx: &mut ProcessContext<'_>) {
        let Some(Connection { id, gateway, epoch, in_block }) = self.connect(client, ctx.now)
        else {
            return;
        };
        let Some(Session { name, statement: Some(statement), .. }) = self.sessions.get_mut(client)
        else {
            return;
        };
        statement.is_timed = statement.sent_at.replace(ctx.now).is_none();
        let is_background = matches!(client, ClientId::Part(..));
        statement.is_new_work = !in_block && !is_background;
        let is_scripted = matches!(client, ClientId::Scripted(_));
        // Scripts, and the workload's set-up and audits, are exempt from pools and throttles.
        let is_limited = !is_scripted && *client != ClientId::Workload(ADMIN_CLIENT);
        let request = StatementRequest {
            limits: is_limited.then(|| Rc::clone(&self.limits)),
            booted_at: self.booted_at,
            epoch,
            connection: id,
            seq: statement.seq,
            client: name.clone(),
            text: statement.text.clone(),
            is_scripted,
            is_background,
            is_setup: statement.is_setup,
            is_probe: Unhashed(client.probed_gateway().is_some()),
            refusal: Unhashed(statement.refusal.clone()),
        };
        // A statement cannot expire, because its timeout begins at the gateway.
        let admission =
            if statement.is_new_work { Admission::NEW_WORK } else { Admission::default() };
        let gateway = self.config.gateways[gateway];
        Message::Statement(Rc::new(request)).send_in_segments(gateway, admission, ctx);
    }

    /// Ends the client's statement without an answer from the gateway.
    pub(super) fn fail(&mut self, client: &ClientId, result: StatementResult, now: Time) {
        let Some(session) = self.sessions.get_mut(client) else { return };
        let Some(statement) = session.statement.take() else { return };
        let outcome = StatementOutcome::new(session.name.clone(), statement.text, result);
        let outcome = StatementOutcome { latency: now.since(statement.submitted_at), ..outcome };
        self.completed.push_back(Completion {
            client: client.clone(),
            latency: outcome.latency,
            outcome: Rc::new(outcome),
        });
    }

    pub(super) fn on_result(
        &mut self,
        connection: u32,
        seq: u64,
        outcome: Rc<StatementOutcome>,
        now: Time,
    ) {
        let Some(client) = self.owners.get(&connection) else { return };
        let Some(Session { connection: Some(connection), statement, .. }) =
            self.sessions.get_mut(client)
        else {
            return;
        };
        let Some(mut statement) = statement.take_if(|pending| pending.seq == seq) else { return };
        let gateway = self.config.gateways[connection.gateway];
        statement.confirm(gateway, outcome.latency, now, &mut self.retransmission);
        connection.in_block = outcome.in_block;
        self.gateways[connection.gateway].last_heard = now;
        let latency = now.since(statement.submitted_at);
        self.completed.push_back(Completion { client: client.clone(), outcome, latency });
    }

    pub(super) fn on_segment(&mut self, from: NodeId, now: Time) {
        if let Some(index) = self.config.gateways.iter().position(|node| *node == from) {
            self.gateways[index].last_heard = now;
        }
    }

    pub(super) fn on_pong(
        &mut self,
        from: NodeId,
        epoch: u64,
        running: &[u64],
        ping_sent_at: Time,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(index) = self.config.gateways.iter().position(|node| *node == from) else {
            return;
        };
        self.retransmission.on_answer(from);
        let statements =
            self.sessions.values_mut().filter_map(|session| session.statement.as_mut());
        for statement in statements
            .filter(|statement| statement.sent_at.is_some() && running.contains(&statement.seq))
        {
            statement.confirm(from, self.config.tick(), ctx.now, &mut self.retransmission);
        }
        // A new epoch breaks connections, and a gateway that is back can take waiting statements.
        let has_changed = Some(epoch) > self.gateways[index].epoch || !self.is_up(index, ctx.now);
        self.gateways[index] = GatewayStatus {
            epoch: self.gateways[index].epoch.max(Some(epoch)),
            last_heard: ctx.now,
            answered_ping_sent_at: self.gateways[index].answered_ping_sent_at.max(ping_sent_at),
        };
        if has_changed {
            self.check_sessions(ctx);
        }
    }

    pub(super) fn on_tick(&mut self, ctx: &mut ProcessContext<'_>) {
        ctx.set_timer(Timer::Tick, self.config.tick());
        self.check_sessions(ctx);
        let open = self.owners.keys().copied().collect();
        let ping = Rc::new(Ping {
            booted_at: self.booted_at,
            sent_at: ctx.now,
            next_connection: self.next_connection,
            open,
        });
        for gateway in self.config.gateways.iter() {
            ctx.send(*gateway, Message::Ping(Rc::clone(&ping)));
        }
    }

    fn check_sessions(&mut self, ctx: &mut ProcessContext<'_>) {
        for client in self.sessions.keys().cloned().collect::<Vec<_>>() {
            self.check_session(&client, ctx);
        }
    }

    /// Drops the session's connection if it is broken, and retransmits or fails its statement.
    fn check_session(&mut self, client: &ClientId, ctx: &mut ProcessContext<'_>) {
        let Session { connection, statement, .. } = self.sessions[client].clone();
        if let Some(broken) = connection.filter(|connection| self.is_broken(*connection, ctx.now)) {
            return self.on_broken_connection(client, broken, statement, ctx.now);
        }
        let Some(statement) = statement else { return };
        if let (Some(sent_at), Some(connection)) = (statement.sent_at, connection) {
            // Once a statement has been sent, its timeout is the gateway's business.
            let gateway = self.config.gateways[connection.gateway];
            if self.gateways[connection.gateway].answered_ping_sent_at >= sent_at
                && self.retransmission.is_overdue(gateway, sent_at, ctx.now)
                && self.retransmission.try_retransmit(gateway, ctx.now)
            {
                self.send(client, ctx);
            }
        } else if ctx.now.since(statement.submitted_at) >= self.config.statement_timeout() {
            self.fail(client, StatementResult::TimedOut(vec![Peer::Gateway]), ctx.now);
        } else {
            // The statement is still waiting for a gateway, which may be available by now.
            self.send(client, ctx);
        }
    }

    /// Whether the connection's gateway has fallen silent or has started a new epoch.
    fn is_broken(&self, connection: Connection, now: Time) -> bool {
        !self.is_up(connection.gateway, now)
            || Some(connection.epoch) != self.gateways[connection.gateway].epoch
    }

    /// Drops a broken connection, and fails the client's statement if it has one.
    fn on_broken_connection(
        &mut self,
        client: &ClientId,
        connection: Connection,
        statement: Option<PendingStatement>,
        now: Time,
    ) {
        // A part that is idle in a block keeps its broken connection until its next statement
        // has failed on it. On a new connection, it would continue in autocommit mode. Scripts
        // need no such care, because they track their blocks themselves (see `status`).
        let is_idle_part = statement.is_none() && matches!(client, ClientId::Part(..));
        let must_learn_of_loss = is_idle_part && connection.in_block;
        if !must_learn_of_loss {
            self.disconnect(client);
        }
        if let Some(statement) = statement {
            self.fail(client, result_after_break(&statement.text, connection), now);
        }
    }
}
