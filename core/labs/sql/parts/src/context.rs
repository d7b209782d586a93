//! The interface through which a part acts on the world, and the statements that pass between
//! parts.
//!
//! A part is a state machine without I/O. Each of its callbacks receives a `PartContext`, with
//! which it can run SQL, answer a statement, send messages and set timers. Statements and answers
//! are only queued as an `Action`, which the node's `Host` performs after the callback has
//! returned.
//!
//! The crate root defines *part*, *call*, *token* and *worker*.

use crate::geography::RegionId;
use crate::takeover::Peers;
use crate::{ClientId, Deployment, Impact, Node, PartConfig, PartEffect, Payload, Sql};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Rng, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::{Reply, SqlResult};

/// The result of a statement, as a part sees it. After an error with SQLSTATE 40003, the statement
/// may still have committed.
pub type PartResult = SqlResult<Reply>;

/// A part's position in the order of deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartId(pub u16);

impl PartId {
    /// The name under which gateways and shards know one of the part's own sessions.
    pub fn session_name(self, number: usize) -> String {
        format!("part {} session {number}", self.0)
    }

    /// The inverse of `session_name`.
    pub fn of_session(name: &str) -> Option<Self> {
        let (number, _) = name.strip_prefix("part ")?.split_once(' ')?;
        number.parse().ok().map(Self)
    }
}

/// The recipient of a statement's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caller {
    /// The workload client with this number.
    Workload(u32),
    /// A part, with the token that it chose for the statement.
    Part(PartId, u64),
}

/// One statement on its way to the database.
#[derive(Clone, Debug)]
pub struct Call {
    pub sql: Sql,
    /// Whether the session has an open transaction block.
    pub in_block: bool,
    /// The user's region, whose gateways receive the statement.
    pub region: Option<RegionId>,
    /// The database session that runs the statement. A session has at most one outstanding
    /// statement.
    pub session: ClientId,
    pub caller: Caller,
}

impl Call {
    /// Whether this is an autocommit statement of the workload, even if another part forwarded it.
    pub(super) fn is_workload_autocommit(&self) -> bool {
        !self.in_block && matches!(self.session, ClientId::Workload(_))
    }

    /// The name under which gateways and shards know the session, if it belongs to the workload.
    pub(super) fn workload_session(&self) -> Option<String> {
        let ClientId::Workload(number) = self.session else { return None };
        Some(ClientId::workload_name(number))
    }
}

/// An effect that is queued for the node's `Host` to perform.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Runs a statement on `session`, or on any idle shared session if that is `None`.
    Execute { session: Option<ClientId>, sql: Sql, caller: Caller },
    /// Delivers the result of a statement to its caller.
    Respond(Caller, PartResult),
    /// Connects a session to the gateways of a region.
    Locate(ClientId, RegionId),
    /// See `PartContext::drain`.
    Drain { caller: PartId, table: String, barrier: Time },
}

/// One part's access to its node for the duration of a callback.
pub struct PartContext<'a> {
    pub config: &'a PartConfig,
    /// The newest catalog that a gateway has sent to this node. It is empty until a statement has
    /// succeeded there.
    pub catalog: &'a Catalog,
    /// All parts that this node knows of, indexed by `PartId`.
    pub(super) deployments: &'a [Rc<Deployment>],
    pub(super) peers: &'a Peers,
    pub(super) in_flight: &'a BTreeMap<Caller, usize>,
    pub(super) running_ddl: &'a BTreeMap<ClientId, Vec<Impact>>,
    pub(super) unresolved_ddl: &'a BTreeSet<Impact>,
    pub(super) part: PartId,
    pub(super) actions: &'a mut VecDeque<Action>,
    /// The simulated node, which supplies the time and the RNG, and performs the effects.
    pub(super) process: &'a mut dyn Node,
}

impl PartContext<'_> {
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.process.id()
    }

    /// Whether the database has yet to answer a statement that this node sent before the part
    /// began.
    pub(crate) fn has_unseen_statement(&self) -> bool {
        self.in_flight.values().any(|deployments| *deployments <= usize::from(self.part.0))
    }

    /// The effects of this node's schema changes that `catalog` may not show yet.
    pub(crate) fn coming_impacts(&self) -> impl Iterator<Item = &Impact> {
        self.running_ddl.values().flatten().chain(self.unresolved_ddl)
    }

    /// Whether this node runs the workload.
    #[must_use]
    pub fn is_client(&self) -> bool {
        self.node() == self.config.clients
    }

    /// Whether this node has learned that the part was changed or removed (see `change`).
    pub(crate) fn is_retired(&self) -> bool {
        let mut onward = self.deployments.iter().skip(usize::from(self.part.0));
        let Some(own) = onward.next() else { return false };
        onward.any(|later| later.is_same_part(own))
    }

    /// The part's home worker, or `None` if the cluster has no workers. Parts are assigned to the
    /// workers round-robin, in the order of deployment.
    #[must_use]
    pub fn worker(&self) -> Option<NodeId> {
        let workers = &self.config.workers;
        let index = usize::from(self.part.0).checked_rem(workers.len())?;
        Some(workers[index])
    }

    #[must_use]
    pub fn is_worker(&self) -> bool {
        self.config.workers.contains(&self.node())
    }

    /// Whether this node should run the part now, either as its home worker or because it has taken
    /// over from a home worker that is silent.
    #[must_use]
    pub fn is_on_duty(&self) -> bool {
        self.worker().is_some_and(|home| self.is_on_duty_for(home))
    }

    /// Whether this node is the first worker from `home` onward that is not silent (see
    /// `takeover`).
    #[must_use]
    pub fn is_on_duty_for(&self, home: NodeId) -> bool {
        let workers = &self.config.workers;
        let first = workers.iter().position(|worker| *worker == home).unwrap_or(0);
        let mut successors = workers[first..].iter().chain(&workers[..first]).copied();
        let is_up = |worker: &NodeId| {
            *worker == self.node() || !self.peers.is_silent(*worker, self.now(), self.config)
        };
        successors.find(is_up) == Some(self.node())
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.process.now()
    }

    pub fn rng(&mut self) -> &mut Rng {
        self.process.rng()
    }

    /// Runs an autocommit statement on any idle connection. Outstanding statements need distinct
    /// tokens.
    pub fn query(&mut self, sql: impl Into<Sql>, token: u64) {
        self.submit(/* session */ None, sql.into(), token);
    }

    /// Runs a statement on one of the part's own sessions. After an error in a transaction block,
    /// the part must roll back.
    pub fn execute(&mut self, session: u32, sql: impl Into<Sql>, token: u64) {
        self.submit(Some(ClientId::Part(self.part, session)), sql.into(), token);
    }

    /// Runs a health check through the gateway with this index. Unlike other statements, it does
    /// not wait for a schema change that holds its table, but fails with `LockNotAvailable`.
    pub fn probe(&mut self, gateway: u32, sql: impl Into<Sql>, token: u64) {
        self.execute(crate::session::FIRST_PROBE_SESSION + gateway, sql, token);
    }

    /// Connects one of the part's own sessions to the gateways of a region. Without a region, the
    /// session stays where it is.
    pub fn locate(&mut self, session: u32, region: Option<RegionId>) {
        if let Some(region) = region {
            self.actions.push_back(Action::Locate(ClientId::Part(self.part, session), region));
        }
    }

    /// Runs a statement on the session of a call that the part has kept.
    pub fn forward(&mut self, call: &Call, sql: impl Into<Sql>, token: u64) {
        if let Some(region) = call.region {
            self.actions.push_back(Action::Locate(call.session.clone(), region));
        }
        self.submit(Some(call.session.clone()), sql.into(), token);
    }

    fn submit(&mut self, session: Option<ClientId>, sql: Sql, token: u64) {
        let caller = Caller::Part(self.part, token);
        self.actions.push_back(Action::Execute { session, sql, caller });
    }

    /// Answers a call that the part has kept. Each such call must be answered exactly once.
    pub fn respond(&mut self, call: &Call, result: PartResult) {
        self.actions.push_back(Action::Respond(call.caller, result));
    }

    /// Asks whether the writes to `table` that this node's parts deferred until `barrier` have
    /// ended. If so, `Notice::Drained` follows at once. Otherwise the part must ask again later.
    pub(crate) fn drain(&mut self, table: &str, barrier: Time) {
        self.actions.push_back(Action::Drain { caller: self.part, table: table.into(), barrier });
    }

    /// Sends a message to the same part on another node.
    pub fn send(&mut self, to: NodeId, message: impl Payload) {
        self.send_with(to, message, Admission::default());
    }

    pub fn send_with(&mut self, to: NodeId, message: impl Payload, admission: Admission) {
        let (part, message) = (self.part, Rc::new(message));
        self.process.perform(PartEffect::Send { to, part, message, admission });
    }

    /// Records an event in the trace, where the part's observer sees it.
    pub fn trace(&mut self, event: impl Payload) {
        self.process.perform(PartEffect::Trace { part: self.part, event: Rc::new(event) });
    }

    /// Reports a problem that the user must fix, such as a missing column, as an alert.
    pub fn report_error(&mut self, message: impl Into<Rc<str>>) {
        self.process.perform(PartEffect::Alert(message.into()));
    }

    /// Whether `rowid` names a declared column of `table`. Unlike the row ID, such a column may be
    /// NULL or the same in many rows.
    pub(crate) fn is_row_id_hidden(&self, table: &str) -> bool {
        self.catalog.table(table).is_some_and(|table| table.column_position("rowid").is_some())
    }

    /// Whether `table` has this column, and its type is TEXT or another string type.
    pub(crate) fn is_text_column(&self, table: &str, column: &str) -> bool {
        let Some(table) = self.catalog.table(table) else { return false };
        let position = table.column_position(column);
        position.is_some_and(|position| table.columns[position].data_type.is_string())
    }

    /// Looks up a region by its name, and raises an alert if there is none.
    pub fn find_region(&mut self, name: &str) -> Option<RegionId> {
        let region = self.config.geography.find(name);
        if region.is_none() {
            self.report_error(format!("`{name}` is not a region"));
        }
        region
    }

    /// Raises an alert for `error`, unless a retry could fix it. `source` names the part.
    pub fn report_if_permanent(&mut self, source: &str, error: &shardlab_sql::SqlError) {
        if !super::is_transient(error) {
            self.report_error(format!("{source}: {error}"));
        }
    }

    /// Schedules a call of `Part::on_timer`. Replaces any timer with the same token.
    pub fn set_timer(&mut self, token: u64, after: Duration) {
        self.process.perform(PartEffect::SetTimer { part: self.part, token, after });
    }

    pub fn cancel_timer(&mut self, token: u64) {
        self.process.perform(PartEffect::CancelTimer { part: self.part, token });
    }
}
