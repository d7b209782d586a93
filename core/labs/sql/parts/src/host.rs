//! Runs the parts of one application node, and passes statements and results between them.
//!
//! The parts form a chain, ordered by their *layer*, which is the position of their kind in
//! `KINDS`. A workload statement is offered to each in turn, until one keeps it or it reaches the
//! database. A statement that a part runs enters the chain just after that part. For example, a
//! buffer's flush passes through the cache and so invalidates it, but does not enter the buffer
//! again.
//!
//! Parts never call each other. They queue actions, which `Host::poll` performs one at a time.
//!
//! Application nodes have no disk, so they forget their parts in a crash. The list of deployments
//! is therefore announced periodically, and a node starts whichever parts it lacks.
//!
//! The crate root defines *part*, *application node*, *call* and *token*.

use crate::bugs::PartBug;
use crate::context::Action;
use crate::geography::RegionId;
use crate::limits::Limits;
use crate::prepared::PreparedStatements;
use crate::takeover::Peers;
use crate::{
    Call, Caller, ClientId, Deployment, Impact, Node, Notice, Part, PartConfig, PartContext,
    PartEffect, PartId, PartResult, PartView, Proposal, Sql, admission,
};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::{SqlError, SqlState};
use shardlab_workload::ADMIN_CLIENT;

/// These kinds of part keep essential state only in the memory of `clients`: which keys are hot, or
/// how far a column migration has got. Without that state, statements would miss salted increments
/// or leave copies and columns stale.
const UNRECOVERABLE: [&str; 3] = ["salt", "copy", "migrate-column"];

const UNKNOWN_JOBS: &str =
    "a schema change that could break it may be unfinished, and the controllers are unavailable";

/// A part's place in the chain. Parts of the same kind follow the order of their deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    layer: usize,
    part: PartId,
}

/// Identifies a running statement of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StatementId {
    part: PartId,
    token: u64,
}

/// The parts on one application node, and the queue of actions that they have requested.
#[derive(Clone, Debug)]
pub struct Host {
    config: Rc<PartConfig>,
    /// Indexed by `PartId`.
    deployments: Vec<Rc<Deployment>>,
    /// The parts that have a role on this node, in the order in which they see statements.
    parts: BTreeMap<Position, Box<dyn Part>>,
    /// The parts that only finish their work, because they were changed or removed.
    retired: BTreeSet<PartId>,
    actions: VecDeque<Action>,
    peers: Peers,
    /// For each statement that is in the database, the number of deployments when it was sent.
    in_flight: BTreeMap<Caller, usize>,
    /// The impacts of the DDL statement that each session is running.
    running_ddl: BTreeMap<ClientId, Vec<Impact>>,
    /// The impacts of DDL with an unknown outcome, whose job may go on, while their targets exist.
    unresolved_ddl: BTreeSet<Impact>,
    /// The parts whose placed tables all existed when the workload's latest set-up began.
    placed_before_setup: Vec<Rc<Deployment>>,
    /// A part whose state on this node was lost in a crash.
    lost_part: Option<Rc<Deployment>>,
    /// The settings that gateways enforce on this node's statements.
    pub limits: Rc<Limits>,
    /// The pool of sessions behind `PartContext::query`, each with its statement or `None` if it is
    /// idle.
    shared_sessions: Vec<Option<StatementId>>,
    /// The waiting workload client on whose behalf a part runs a statement, for cost accounting.
    clients_served: BTreeMap<StatementId, u32>,
    pub prepared: PreparedStatements,
    /// The newest catalog that a gateway has sent.
    catalog: Rc<Catalog>,
    /// Whether the node has restarted, and no gateway has sent it a catalog since.
    has_lost_catalog: bool,
}

/// The work that the host leaves to its node.
pub enum Output {
    /// The statement has passed all parts.
    Database(Call),
    /// The result for the workload client with this number.
    Workload(u32, PartResult),
    /// The session's next statement comes from this region.
    Locate(ClientId, RegionId),
}

impl Host {
    pub fn new(config: PartConfig, has_restarted: bool) -> Self {
        Self {
            config: Rc::new(config),
            limits: Rc::default(),
            prepared: PreparedStatements::default(),
            catalog: Rc::default(),
            has_lost_catalog: has_restarted,
            peers: Peers::default(),
            in_flight: BTreeMap::new(),
            running_ddl: BTreeMap::new(),
            unresolved_ddl: BTreeSet::new(),
            placed_before_setup: Vec::new(),
            lost_part: None,
            deployments: Vec::new(),
            parts: BTreeMap::new(),
            retired: BTreeSet::new(),
            actions: VecDeque::new(),
            shared_sessions: Vec::new(),
            clients_served: BTreeMap::new(),
        }
    }

    /// The contents of all parts on this node.
    pub fn view(&self, now: Time) -> PartView<'_> {
        let mut all = PartView::default();
        for view in self.parts.values().map(|part| part.view(now)) {
            all.results.extend(view.results);
            all.has_lease |= view.has_lease;
        }
        all
    }

    pub fn part_count(&self) -> usize {
        self.deployments.len()
    }

    /// Handles a scenario command on the clients' node, which distributes it.
    pub fn deploy(&mut self, new: &Rc<Deployment>, process: &mut dyn Node) {
        process.perform(PartEffect::Deployed(Rc::clone(new)));
        self.start(new, process);
        self.announce(process);
    }

    /// Sends the list of deployments to the other application nodes. This is repeated periodically,
    /// because nodes forget their parts when they crash.
    ///
    /// Normally `clients` announces. The others stand in while it is silent, and workers that could
    /// take over from each other announce to show that they are up.
    pub fn announce(&self, process: &mut dyn Node) {
        let config = &self.config;
        let own = process.id();
        let is_worker_with_peers = config.workers.len() > 1 && config.workers.contains(&own);
        let is_announcer = own == config.clients
            || self.peers.is_silent(config.clients, process.now(), config)
            || is_worker_with_peers;
        if is_announcer && !self.deployments.is_empty() {
            let all: Rc<[Rc<Deployment>]> = self.deployments[..].into();
            for to in config.application_nodes().filter(|node| *node != own) {
                process.perform(PartEffect::Announce { to, deployments: Rc::clone(&all) });
            }
        }
    }

    /// Starts any announced parts that this node lacks, and notes that the sender is up.
    pub fn on_announcement(
        &mut self,
        from: NodeId,
        all: &[Rc<Deployment>],
        process: &mut dyn Node,
    ) {
        self.catch_up(all, process);
        self.peers.on_heard(from, process.now());
    }

    /// Starts the parts that this node lacks. `clients` lacks some only after a crash.
    pub fn catch_up(&mut self, all: &[Rc<Deployment>], process: &mut dyn Node) {
        for deployment in all.iter().skip(self.deployments.len()) {
            let part = PartId(self.deployments.len() as u16);
            self.start(deployment, process);
            // Parts are deployed on `clients` first, so a part that it lacks has run there before.
            if process.id() == self.config.clients {
                self.with_part(part, process, |state, cx| state.on_notice(Notice::Recovered, cx));
                if UNRECOVERABLE.contains(&deployment.kind().command.keyword) {
                    self.lost_part = Some(Rc::clone(deployment));
                }
            }
        }
    }

    /// The reason why a workload would get wrong answers through this node's parts.
    pub fn workload_refusal(&self) -> Option<Rc<str>> {
        let part = self.lost_part.as_ref()?.label();
        Some(format!("refused the workload: `{part}` lost its state when `clients` crashed").into())
    }

    /// The reason why `new` cannot join a part that has inferred a setting since its deployment, or
    /// would not survive an unfinished schema change. `metadata` lists the jobs, and is `None` if
    /// the controllers are unavailable. Any DDL with an unknown outcome then counts as unfinished.
    pub fn deployment_refusal(
        &self,
        new: &Deployment,
        metadata: Option<&Metadata>,
    ) -> Option<String> {
        let catalog: &Catalog = metadata.map_or(&self.catalog, |metadata| &metadata.catalog);
        let refusal = |impact: &Impact| {
            if new.spec.is_blocked_by(impact, catalog) {
                return Some(impact.deployment_refusal());
            }
            self.find_conflict(new, Some(impact))
        };
        // A statement that this node has sent may not have become a job yet.
        let running = self.running_ddl.values().flatten().find_map(refusal);
        running.or_else(|| self.find_conflict(new, /* after */ None)).or_else(|| {
            if let Some(metadata) = metadata {
                return admission::job_impacts(metadata).find_map(|impact| refusal(&impact));
            }
            // Without a catalog, a part cannot tell whether an impact is harmless.
            let cannot_tell = self.has_lost_catalog && !new.is_tombstone;
            let may_harm = |impact: &Impact| cannot_tell || refusal(impact).is_some();
            self.unresolved_ddl.iter().any(may_harm).then(|| UNKNOWN_JOBS.into())
        })
    }

    /// Describes the first objection of a running part to `other`.
    fn find_conflict(&self, other: &Deployment, after: Option<&Impact>) -> Option<String> {
        self.parts.iter().find_map(|(position, state)| {
            let deployment = self.deployments.get(usize::from(position.part.0))?;
            let reason = state.objection(Proposal::Part { other, after })?;
            Some(deployment.describe_as_conflict(&reason))
        })
    }

    /// Notes which placements the set-up must respect. A set-up may still place the tables of a
    /// part that is waiting for them to be created.
    pub fn on_setup_started(&mut self) {
        self.placed_before_setup.clone_from(&self.deployments);
        self.placed_before_setup.retain(|part| {
            let private = part.footprint().private_relations;
            let mut tables = part.footprint().placed_tables.into_iter();
            tables.all(|name| private.contains(&name) || self.catalog.table(&name).is_some())
        });
    }

    /// Refuses a resharding or a schema change that would break a deployed part. Any other schema
    /// change is remembered until `on_completed`, so that no part comes to rely on the old schema.
    pub fn admit(&mut self, session: &ClientId, sql: &str) -> Result<(), SqlError> {
        let placed = match session {
            ClientId::Workload(ADMIN_CLIENT) => &self.placed_before_setup,
            _ => &self.deployments,
        };
        if let Some(error) = admission::resharding_error(sql, placed) {
            return Err(error);
        }
        if let Some(impacts) = self.check_schema_change(session, sql)? {
            self.running_ddl.insert(session.clone(), impacts);
        }
        Ok(())
    }

    /// Whether `sql` cannot be checked until the node has fetched the catalog that it has lost.
    pub fn needs_catalog_for(&self, sql: &str) -> bool {
        self.has_lost_catalog && !self.deployments.is_empty() && admission::is_ddl(sql)
    }

    /// Fails if `sql` would break a deployed part. Otherwise returns its impacts, if it is DDL.
    pub fn check_schema_change(
        &self,
        session: &ClientId,
        sql: &str,
    ) -> Result<Option<Vec<Impact>>, SqlError> {
        if self.needs_catalog_for(sql) {
            return Err(SqlError::new(SqlState::QueryCanceled, "could not read the schema"));
        }
        // Every statement of the workload comes here, so only DDL is parsed.
        if !admission::is_ddl(sql) || self.config.has_bug(PartBug::AdmitHarmfulDdl) {
            return Ok(None);
        }
        let sql = Sql::from(sql);
        let Some(statement) = sql.statement() else { return Ok(None) };
        let bypasses_parts =
            matches!(session, ClientId::Scripted(_) | ClientId::Workload(ADMIN_CLIENT));
        let impacts = Impact::all_of(statement, &self.catalog);
        let refusal = admission::private_relation_refusal(statement, &self.deployments)
            .or_else(|| impacts.iter().find_map(|impact| self.impact_refusal(impact)));
        let refusal = refusal.or_else(|| {
            let proposal = Proposal::SchemaChange { statement, bypasses_parts };
            self.parts.values().find_map(|part| part.objection(proposal))
        });
        if let Some(reason) = refusal {
            return Err(SqlError::new(SqlState::FeatureNotSupported, reason));
        }
        Ok(Some(impacts))
    }

    fn impact_refusal(&self, impact: &Impact) -> Option<String> {
        self.deployments.iter().enumerate().find_map(|(index, deployment)| {
            let part = PartId(index as u16);
            let state = self.parts.get(&self.position(part)?);
            // A retired part relies only on what its unfinished work needs.
            let is_in_force = !self.retired.contains(&part);
            let is_broken = (is_in_force && deployment.spec.is_broken_by(impact, &self.catalog))
                || state.is_some_and(|state| state.is_broken_by(impact, &self.catalog));
            if is_broken {
                return Some(impact.refusal(&deployment.label()));
            }
            let proposal = Proposal::Part { other: deployment, after: Some(impact) };
            let reason = self.parts.values().find_map(|part| part.objection(proposal))?;
            let is_active =
                (is_in_force && !deployment.is_tombstone) || deployment.has_background_work();
            is_active.then(|| format!("{}, and {reason}", impact.refusal(&deployment.label())))
        })
    }

    /// Notes the end of a session's statement. `result` is only called if that was a schema change.
    pub fn on_completed(&mut self, session: &ClientId, result: impl FnOnce() -> PartResult) {
        let Some(impacts) = self.running_ddl.remove(session) else { return };
        if result().is_err_and(|error| error.state == SqlState::StatementCompletionUnknown) {
            self.unresolved_ddl.extend(impacts);
        }
        self.unresolved_ddl
            .retain(|impact| self.has_lost_catalog || impact.has_target_in(&self.catalog));
    }

    /// Takes over the list of schema changes that the node had sent before it crashed. Their jobs
    /// go on, so a buffer must still yield to them.
    pub fn inherit_unfinished_ddl(&mut self, crashed: &Self) {
        let impacts = crashed.running_ddl.values().flatten().chain(&crashed.unresolved_ddl);
        self.unresolved_ddl.extend(impacts.cloned());
    }

    /// Gives a deployment the next `PartId`, and starts its part if that has a role on this node.
    fn start(&mut self, deployment: &Rc<Deployment>, process: &mut dyn Node) {
        if self.deployments.is_empty() {
            self.peers = Peers::new(process.now());
        }
        let part = PartId(self.deployments.len() as u16);
        self.retire_predecessor(deployment, process);
        self.deployments.push(Rc::clone(deployment));
        let mut cx = PartContext {
            config: &self.config,
            catalog: &self.catalog,
            deployments: &self.deployments,
            peers: &self.peers,
            in_flight: &self.in_flight,
            running_ddl: &self.running_ddl,
            unresolved_ddl: &self.unresolved_ddl,
            part,
            actions: &mut self.actions,
            process,
        };
        deployment.spec.add_limits(Rc::make_mut(&mut self.limits), &mut cx);
        if let Some(state) = Rc::clone(&deployment.spec).start(&mut cx) {
            self.parts.insert(Position { layer: deployment.layer, part }, state);
        }
    }

    /// Takes the part that `new` changes or removes out of the chain, and lifts its limits.
    fn retire_predecessor(&mut self, new: &Deployment, process: &mut dyn Node) {
        let Some(index) = self.deployments.iter().rposition(|old| old.is_same_part(new)) else {
            return;
        };
        let part = PartId(index as u16);
        self.retired.insert(part);
        self.with_part(part, process, |state, cx| state.on_notice(Notice::Retired, cx));
        let limits = Rc::make_mut(&mut self.limits);
        limits.pool.take_if(|pool| pool.part == part);
        limits.retry.take_if(|retry| *retry == part);
        limits.throttle.take_if(|throttle| throttle.part == part);
    }

    /// Takes the catalog that accompanies a successful result. A gateway can lag behind another, so
    /// an older version is ignored.
    pub fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        self.has_lost_catalog = false;
        if catalog.version >= self.catalog.version {
            self.catalog = Rc::clone(catalog);
        }
        self.parts.values_mut().for_each(|part| part.on_catalog(&self.catalog));
    }

    /// `None` if this node has not heard of the part.
    fn position(&self, part: PartId) -> Option<Position> {
        let deployment = self.deployments.get(usize::from(part.0))?;
        Some(Position { layer: deployment.layer, part })
    }

    /// Calls `step` with a part's state and context. Does nothing if the part has no role on this
    /// node.
    pub fn with_part(
        &mut self,
        part: PartId,
        process: &mut dyn Node,
        step: impl FnOnce(&mut dyn Part, &mut PartContext<'_>),
    ) {
        if let Some(state) = self.position(part).and_then(|position| self.parts.get_mut(&position))
        {
            step(
                &mut **state,
                &mut PartContext {
                    config: &self.config,
                    catalog: &self.catalog,
                    deployments: &self.deployments,
                    peers: &self.peers,
                    in_flight: &self.in_flight,
                    running_ddl: &self.running_ddl,
                    unresolved_ddl: &self.unresolved_ddl,
                    part,
                    actions: &mut self.actions,
                    process,
                },
            );
        }
    }

    /// Queues the result of a statement for its caller. `poll` delivers it.
    pub fn respond(&mut self, caller: Caller, result: PartResult) {
        self.in_flight.remove(&caller);
        self.actions.push_back(Action::Respond(caller, result));
    }

    /// The workload client on whose behalf `caller` runs its statement, if there is one.
    pub fn client_served(&self, caller: Caller) -> Option<u32> {
        match caller {
            Caller::Workload(client) => Some(client),
            Caller::Part(part, token) => {
                self.clients_served.get(&StatementId { part, token }).copied()
            }
        }
    }

    /// Attributes to a workload client the statements that have been queued since `actions` had
    /// the length `old_queue_len`.
    fn attribute_actions(&mut self, old_queue_len: usize, client: Option<u32>) {
        let Some(client) = client else { return };
        for action in self.actions.iter().skip(old_queue_len) {
            if let Action::Execute { caller: Caller::Part(part, token), .. } = *action {
                self.clients_served.insert(StatementId { part, token }, client);
            }
        }
    }

    /// Offers a call to the parts that follow its caller. Returns it if none of them keeps it.
    pub fn route(&mut self, call: Call, process: &mut dyn Node) -> Option<Call> {
        // A part's statement on a workload session has been forwarded for that session's client.
        if let (ClientId::Workload(client), Caller::Part(part, token)) =
            (&call.session, call.caller)
        {
            self.clients_served.insert(StatementId { part, token }, *client);
        }
        // Any statement that a part queues in response to the call serves the same client.
        let old_queue_len = self.actions.len();
        let client = self.client_served(call.caller);
        let unhandled = self.offer(call, process);
        if let Some(call) = &unhandled {
            self.in_flight.insert(call.caller, self.deployments.len());
        }
        self.attribute_actions(old_queue_len, client);
        unhandled
    }

    /// Passes a call down the chain until a part keeps it, unless it must be refused.
    fn offer(&mut self, mut call: Call, process: &mut dyn Node) -> Option<Call> {
        let active =
            self.parts.iter().filter(|(position, _)| !self.retired.contains(&position.part));
        let intercepted = active.filter_map(|(_, part)| part.intercepted_table());
        if let Some(error) = self.prepared.refusal(&call, intercepted, &self.catalog) {
            self.respond(call.caller, Err(error));
            return None;
        }
        let origin = match call.caller {
            Caller::Part(part, _) => self.position(part),
            Caller::Workload(_) => None,
        };
        // A retired part's statements skip its successor, which would retry or cache them again.
        let retired_layer =
            origin.filter(|origin| self.retired.contains(&origin.part)).map(|origin| origin.layer);
        for (position, state) in &mut self.parts {
            if origin.is_some_and(|origin| *position <= origin)
                || self.retired.contains(&position.part)
                || retired_layer == Some(position.layer)
            {
                continue;
            }
            let mut cx = PartContext {
                config: &self.config,
                catalog: &self.catalog,
                deployments: &self.deployments,
                peers: &self.peers,
                in_flight: &self.in_flight,
                running_ddl: &self.running_ddl,
                unresolved_ddl: &self.unresolved_ddl,
                part: position.part,
                actions: &mut self.actions,
                process: &mut *process,
            };
            call = state.on_call(call, &mut cx)?;
        }
        Some(call)
    }

    /// Performs the parts' actions until one concerns the database or the workload. `in_block`
    /// tells whether a session has an open transaction block.
    pub fn poll(
        &mut self,
        in_block: impl Fn(&ClientId) -> bool,
        process: &mut dyn Node,
    ) -> Option<Output> {
        loop {
            match self.actions.pop_front()? {
                Action::Locate(session, region) => return Some(Output::Locate(session, region)),
                Action::Drain { caller, table, barrier } => {
                    if self.poll_drained(&table, barrier, process) {
                        self.with_part(caller, process, |state, cx| {
                            state.on_notice(Notice::Drained, cx);
                        });
                    }
                }
                Action::Execute { session, sql, caller } => {
                    let session = session.unwrap_or_else(|| self.acquire_session(caller));
                    let call =
                        Call { sql, in_block: in_block(&session), region: None, session, caller };
                    if let Some(call) = self.route(call, process) {
                        return Some(Output::Database(call));
                    }
                }
                Action::Respond(Caller::Workload(client), result) => {
                    self.clients_served.retain(|_, served| *served != client);
                    return Some(Output::Workload(client, result));
                }
                Action::Respond(Caller::Part(part, token), result) => {
                    self.deliver_result(StatementId { part, token }, result, process);
                }
            }
        }
    }

    /// Polls every part, because even a retired buffer may still be flushing.
    fn poll_drained(&mut self, table: &str, barrier: Time, process: &mut dyn Node) -> bool {
        let mut is_drained = true;
        for index in 0..self.deployments.len() {
            self.with_part(PartId(index as u16), process, |state, cx| {
                is_drained &= state.poll_drained(table, barrier, cx);
            });
        }
        is_drained
    }

    /// Frees the statement's shared session, if it has one, and passes the result to its part. Any
    /// statement with which the part continues serves the same workload client.
    fn deliver_result(
        &mut self,
        statement: StatementId,
        result: PartResult,
        process: &mut dyn Node,
    ) {
        for session in &mut self.shared_sessions {
            if *session == Some(statement) {
                *session = None;
            }
        }
        let old_queue_len = self.actions.len();
        let client = self.clients_served.remove(&statement);
        let StatementId { part, token } = statement;
        self.with_part(part, process, |state, cx| state.on_result(token, result, cx));
        self.attribute_actions(old_queue_len, client);
    }

    /// Reserves the first idle shared session for `caller`, and adds a session if all are busy.
    fn acquire_session(&mut self, caller: Caller) -> ClientId {
        let sessions = &mut self.shared_sessions;
        let index = sessions.iter().position(Option::is_none).unwrap_or(sessions.len());
        if index == sessions.len() {
            sessions.push(None);
        }
        if let Caller::Part(part, token) = caller {
            sessions[index] = Some(StatementId { part, token });
            // A buffer flushes while its predecessor drains. Sessions under its own name let the
            // observers tell their commits apart.
            let (earlier, rest) = self.deployments.split_at(usize::from(part.0));
            if earlier.iter().any(|old| old.is_same_part(&rest[0])) {
                return ClientId::Part(part, index as u32);
            }
        }
        ClientId::Shared(index as u32)
    }
}
