//! The clients' connections, spread over the gateways that answer keep-alives.
//!
//! A connection breaks when its gateway falls silent or changes its epoch. A statement that was
//! sent on it is never repeated on another one.

use super::status::{may_commit, transaction_lost};
use crate::config::ClusterConfig;
use crate::event::{Peer, StatementOutcome, StatementResult};
use crate::geography::RegionId;
use crate::machine::ProcessContext;
use crate::message::CONNECTIONS_PER_NODE;
use crate::message::{Ping, StatementRequest};
use crate::parts::ClientId;
use crate::parts::limits::Limits;
use crate::{Message, Timer};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_workload::ADMIN_CLIENT;

/// A gateway is considered down after this many ticks of silence.
const SILENCE_TICKS: u64 = 5;

#[derive(Clone, Debug)]
pub(super) struct Pool {
    config: Rc<ClusterConfig>,
    booted_at: Time,
    region: Option<RegionId>,
    /// Overrides `region` for the sessions of users.
    user_regions: BTreeMap<ClientId, RegionId>,
    gateways: Vec<GatewayStatus>,
    sessions: BTreeMap<ClientId, Session>,
    /// The owner of each open connection.
    owners: BTreeMap<u32, ClientId>,
    next_connection: u32,
    last_seq: u64,
    /// Sent with the statements of the workload and of parts.
    pub(super) limits: Rc<Limits>,
    completed: VecDeque<(ClientId, StatementOutcome)>,
}

#[derive(Clone, Copy, Debug)]
struct GatewayStatus {
    /// `None` until the gateway has answered.
    epoch: Option<u64>,
    last_heard: Time,
}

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
    gateway: usize,
    epoch: u64,
    in_block: bool,
}

#[derive(Clone, Debug)]
struct PendingStatement {
    text: Rc<str>,
    seq: u64,
    submitted_at: Time,
    /// `None` while no gateway is available.
    sent_at: Option<Time>,
}

impl Pool {
    pub(super) fn new(config: &Rc<ClusterConfig>, node: NodeId, now: Time) -> Self {
        let index = config.application_nodes().position(|it| it == node).unwrap_or_default();
        Self {
            config: Rc::clone(config),
            booted_at: now,
            region: config.geography.region_of(node),
            user_regions: BTreeMap::new(),
            gateways: vec![GatewayStatus { epoch: None, last_heard: now }; config.gateways.len()],
            sessions: BTreeMap::new(),
            owners: BTreeMap::new(),
            next_connection: index as u32 * CONNECTIONS_PER_NODE,
            // Results from before a restart must match no statement.
            last_seq: now.0 << 16,
            completed: VecDeque::new(),
            limits: Rc::default(),
        }
    }

    pub(super) fn take_completed(&mut self) -> Option<(ClientId, StatementOutcome)> {
        self.completed.pop_front()
    }

    pub(super) fn in_block(&self, client: &ClientId) -> bool {
        self.sessions.get(client).and_then(|it| it.connection).is_some_and(|it| it.in_block)
    }

    /// Sets an idle client's next statement. Follow with `send` or `fail`.
    pub(super) fn enqueue(&mut self, client: &ClientId, text: Rc<str>, submitted_at: Time) {
        let number = self.sessions.len();
        let session = self.sessions.entry(client.clone()).or_insert_with(|| {
            let name = match client {
                ClientId::Scripted(name) => Rc::clone(name),
                ClientId::Part(part, _) => part.session_name(number).into(),
                ClientId::Shared(_) => format!("part session {number}").into(),
                ClientId::Workload(number) => ClientId::workload_name(*number).into(),
            };
            Session { name, number, connection: None, statement: None }
        });
        self.last_seq += 1;
        session.statement =
            Some(PendingStatement { text, seq: self.last_seq, submitted_at, sent_at: None });
    }

    fn is_up(&self, gateway: usize, now: Time) -> bool {
        now.since(self.gateways[gateway].last_heard) < self.config.ticks(SILENCE_TICKS)
    }

    pub(super) fn locate(&mut self, client: &ClientId, region: Option<RegionId>) {
        match region {
            Some(region) => self.user_regions.insert(client.clone(), region),
            None => self.user_regions.remove(client),
        };
    }

    /// A gateway that is up in the client's region. The script `ann-eu` is in the region `eu`.
    fn regional_gateway(&self, client: &ClientId, number: usize, now: Time) -> Option<usize> {
        let ClusterConfig { geography, gateways, .. } = &*self.config;
        let own = match client {
            ClientId::Scripted(name) => name.split_once('-').and_then(|(_, it)| geography.find(it)),
            _ => self.user_regions.get(client).copied(),
        };
        let region = own.or(self.region)?;
        let mut local = (0..gateways.len()).filter(|it| {
            geography.region_of(gateways[*it]) == Some(region) && self.is_up(*it, now)
        });
        let position = number.checked_rem(local.clone().count())?;
        local.nth(position)
    }

    /// The session's own gateway if that is up, and otherwise its share of the others.
    fn choose_gateway(&self, number: usize, now: Time) -> Option<usize> {
        let count = self.gateways.len();
        if self.is_up(number % count, now) {
            return Some(number % count);
        }
        let up: Vec<usize> = (0..count).filter(|gateway| self.is_up(*gateway, now)).collect();
        up.get((number / count).checked_rem(up.len())?).copied()
    }

    /// Opens a connection if necessary. Between transactions, a workload client also returns to a
    /// gateway that has recovered.
    fn connect(&mut self, client: &ClientId, now: Time) -> Option<Connection> {
        let session = self.sessions.get(client)?;
        let (gateway, is_sent) = (
            self.regional_gateway(client, session.number, now)
                .or_else(|| self.choose_gateway(session.number, now)),
            session.statement.as_ref()?.sent_at.is_some(),
        );
        if let Some(connection) = session.connection {
            if is_sent
                || connection.in_block
                || matches!(client, ClientId::Scripted(_))
                || Some(connection.gateway) == gateway
            {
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
        Some(*self.sessions.get_mut(client)?.connection.insert(connection))
    }

    fn disconnect(&mut self, client: &ClientId) {
        if let Some(connection) = self.sessions.get_mut(client).and_then(|it| it.connection.take())
        {
            self.owners.remove(&connection.id);
        }
    }

    /// Sends or retransmits the client's statement, if a gateway is available.
    pub(super) fn send(&mut self, client: &ClientId, ctx: &mut ProcessContext<'_>) {
        let Some(Connection { id, gateway, epoch, .. }) = self.connect(client, ctx.now) else {
            return;
        };
        let Some(Session { name, statement: Some(statement), .. }) = self.sessions.get_mut(client)
        else {
            return;
        };
        statement.sent_at = Some(ctx.now);
        let is_scripted = matches!(client, ClientId::Scripted(_));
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
        };
        ctx.send(self.config.gateways[gateway], Message::Statement(Rc::new(request)));
    }

    pub(super) fn fail(&mut self, client: &ClientId, result: StatementResult, now: Time) {
        let Some(session) = self.sessions.get_mut(client) else { return };
        let Some(statement) = session.statement.take() else { return };
        let outcome = StatementOutcome::new(session.name.clone(), statement.text, result);
        self.completed.push_back((
            client.clone(),
            StatementOutcome { latency: now.since(statement.submitted_at), ..outcome },
        ));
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
        let Some(statement) = statement.take_if(|it| it.seq == seq) else { return };
        connection.in_block = outcome.in_block;
        self.gateways[connection.gateway].last_heard = now;
        let latency = now.since(statement.submitted_at);
        self.completed.push_back((
            client.clone(),
            StatementOutcome { latency, ..Rc::unwrap_or_clone(outcome) },
        ));
    }

    pub(super) fn on_pong(&mut self, from: NodeId, epoch: u64, ctx: &mut ProcessContext<'_>) {
        let Some(index) = self.config.gateways.iter().position(|node| *node == from) else {
            return;
        };
        let is_news = Some(epoch) > self.gateways[index].epoch || !self.is_up(index, ctx.now);
        self.gateways[index] = GatewayStatus {
            epoch: self.gateways[index].epoch.max(Some(epoch)),
            last_heard: ctx.now,
        };
        if is_news {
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
        self.config
            .gateways
            .iter()
            .for_each(|gateway| ctx.send(*gateway, Message::Ping(Rc::clone(&ping))));
    }

    fn check_sessions(&mut self, ctx: &mut ProcessContext<'_>) {
        for client in self.sessions.keys().cloned().collect::<Vec<_>>() {
            self.check_session(&client, ctx);
        }
    }

    fn check_session(&mut self, client: &ClientId, ctx: &mut ProcessContext<'_>) {
        let Session { connection, statement, .. } = self.sessions[client].clone();
        let broken = connection.filter(|it| {
            !self.is_up(it.gateway, ctx.now) || Some(it.epoch) != self.gateways[it.gateway].epoch
        });
        // A part that is idle in a block must get an error, or it would continue in autocommit mode.
        let is_idle_part = statement.is_none() && matches!(client, ClientId::Part(..));
        if broken.is_some_and(|it| !(it.in_block && is_idle_part)) {
            self.disconnect(client);
        }
        let Some(statement) = statement else { return };
        let result = match (broken, statement.sent_at) {
            (Some(connection), _) if may_commit(&statement.text, connection.in_block) => {
                StatementResult::Unknown(vec![Peer::Gateway])
            }
            (Some(connection), _) if connection.in_block => {
                StatementResult::Error(transaction_lost())
            }
            (None, Some(sent_at)) if ctx.now.since(sent_at) < self.config.retransmit_timeout() => {
                return;
            }
            (None, sent_at)
                if sent_at.is_some()
                    || ctx.now.since(statement.submitted_at) < self.config.statement_timeout() =>
            {
                return self.send(client, ctx);
            }
            _ => StatementResult::TimedOut(vec![Peer::Gateway]),
        };
        self.fail(client, result, ctx.now);
    }
}
