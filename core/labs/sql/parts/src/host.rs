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

use crate::context::Action;
use crate::geography::RegionId;
use crate::prepared::PreparedStatements;
use crate::takeover::Peers;
use crate::{
    Call, Caller, ClientId, Deployment, Node, Part, PartConfig, PartContext, PartEffect, PartId,
    PartResult, admission,
};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_sql::SqlError;
use shardlab_sql::catalog::Catalog;

/// These kinds of part keep the hot keys or the current release only in the memory of `clients`.
/// Without that state, statements would miss salted increments or leave copies and columns stale.
const UNRECOVERABLE: [&str; 3] = ["salt", "copy", "migrate-column"];

/// The parts on one application node, and the queue of actions that they have requested.
#[derive(Clone, Debug)]
pub struct Host {
    config: Rc<PartConfig>,
    /// Indexed by `PartId`.
    deployments: Vec<Rc<Deployment>>,
    /// Keyed by layer first, which is the order in which the parts see statements.
    parts: BTreeMap<(usize, PartId), Box<dyn Part>>,
    actions: VecDeque<Action>,
    peers: Peers,
    /// A part whose state on this node was lost in a crash.
    lost_part: Option<Rc<Deployment>>,
    /// The settings that gateways enforce on this node's statements.
    pub limits: Rc<super::limits::Limits>,
    /// The pool of sessions behind `PartContext::query`. A busy one holds the part and token of its
    /// statement.
    shared_sessions: Vec<Option<(PartId, u64)>>,
    /// The waiting workload client on whose behalf a part runs a statement, for cost accounting.
    clients_served: BTreeMap<(PartId, u64), u32>,
    pub prepared: PreparedStatements,
    /// The newest catalog that a gateway has sent.
    catalog: Rc<Catalog>,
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
    pub fn new(config: PartConfig) -> Self {
        let (deployments, parts, actions, shared_sessions, clients_served) = Default::default();
        Self {
            config: Rc::new(config),
            limits: Rc::default(),
            prepared: PreparedStatements::default(),
            catalog: Rc::default(),
            peers: Peers::default(),
            lost_part: None,
            deployments,
            parts,
            actions,
            shared_sessions,
            clients_served,
        }
    }

    pub fn part_count(&self) -> usize {
        self.deployments.len()
    }

    /// Handles a scenario command on the clients' node, which distributes it.
    pub fn deploy(&mut self, new: &Rc<Deployment>, ctx: &mut dyn Node) {
        ctx.perform(PartEffect::Deployed(Rc::clone(new)));
        self.start(new, ctx);
        self.announce(ctx);
    }

    /// Sends the list of deployments to the other application nodes. This is repeated periodically,
    /// because nodes forget their parts when they crash.
    ///
    /// Normally `clients` announces. The others stand in while it is silent, and workers that could
    /// take over from each other announce to show that they are up.
    pub fn announce(&self, ctx: &mut dyn Node) {
        let (config, own) = (&self.config, ctx.id());
        let is_announcer = own == config.clients
            || self.peers.is_silent(config.clients, ctx.now(), config)
            || config.workers.len() > 1 && config.workers.contains(&own);
        if is_announcer && !self.deployments.is_empty() {
            let all: Rc<[Rc<Deployment>]> = self.deployments[..].into();
            for to in config.application_nodes().filter(|node| *node != own) {
                ctx.perform(PartEffect::Announce { to, deployments: Rc::clone(&all) });
            }
        }
    }

    pub fn on_announcement(&mut self, from: NodeId, all: &[Rc<Deployment>], ctx: &mut dyn Node) {
        self.catch_up(all, ctx);
        self.peers.on_heard(from, ctx.now());
    }

    /// Starts the parts that this node lacks. `clients` lacks some only after a crash.
    pub fn catch_up(&mut self, all: &[Rc<Deployment>], ctx: &mut dyn Node) {
        for deployment in all.iter().skip(self.deployments.len()) {
            let part = PartId(self.deployments.len() as u16);
            self.start(deployment, ctx);
            if ctx.id() == self.config.clients {
                self.with_part(part, ctx, |state, _| state.on_recovery());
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

    pub fn resharding_error(&self, sql: &str) -> Option<SqlError> {
        admission::resharding_error(sql, &self.deployments)
    }

    fn start(&mut self, deployment: &Rc<Deployment>, process: &mut dyn Node) {
        if self.deployments.is_empty() {
            self.peers = Peers::new(process.now());
        }
        let part = PartId(self.deployments.len() as u16);
        self.deployments.push(Rc::clone(deployment));
        let mut cx = PartContext {
            config: &self.config,
            catalog: &self.catalog,
            peers: &self.peers,
            part,
            actions: &mut self.actions,
            process,
        };
        deployment.spec.add_limits(Rc::make_mut(&mut self.limits), &mut cx);
        self.parts.extend(
            Rc::clone(&deployment.spec).start(&mut cx).map(|it| ((deployment.layer, part), it)),
        );
    }

    /// Takes the catalog that accompanies a successful result. A gateway can lag behind another, so
    /// an older version is ignored.
    pub fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        if catalog.version >= self.catalog.version {
            self.catalog = Rc::clone(catalog);
        }
        self.parts.values_mut().for_each(|part| part.on_catalog(&self.catalog));
    }

    /// The part's place in the chain, which is also its key in `parts`.
    fn position(&self, part: PartId) -> Option<(usize, PartId)> {
        Some((self.deployments.get(usize::from(part.0))?.layer, part))
    }

    /// Calls `step` with a part's state and context. Does nothing if the part has no role on this
    /// node.
    pub fn with_part(
        &mut self,
        part: PartId,
        process: &mut dyn Node,
        step: impl FnOnce(&mut dyn Part, &mut PartContext<'_>),
    ) {
        if let Some(state) = self.position(part).and_then(|it| self.parts.get_mut(&it)) {
            step(
                &mut **state,
                &mut PartContext {
                    config: &self.config,
                    catalog: &self.catalog,
                    peers: &self.peers,
                    part,
                    actions: &mut self.actions,
                    process,
                },
            );
        }
    }

    pub fn respond(&mut self, caller: Caller, result: PartResult) {
        self.actions.push_back(Action::Respond(caller, result));
    }

    /// The workload client on whose behalf `caller` runs its statement, if there is one.
    pub fn client_served(&self, caller: Caller) -> Option<u32> {
        match caller {
            Caller::Workload(client) => Some(client),
            Caller::Part(part, token) => self.clients_served.get(&(part, token)).copied(),
        }
    }

    /// Attributes the statements queued from position `first` on to a workload client.
    fn attribute_actions(&mut self, first: usize, client: Option<u32>) {
        for action in self.actions.iter().skip(first) {
            if let Action::Execute(_, _, Caller::Part(part, token)) = action {
                self.clients_served.extend(client.map(|client| ((*part, *token), client)));
            }
        }
    }

    /// Offers a call to the parts that follow its caller. Returns it if none of them keeps it.
    pub fn route(&mut self, call: Call, process: &mut dyn Node) -> Option<Call> {
        if let (ClientId::Workload(client), Caller::Part(part, token)) =
            (&call.session, call.caller)
        {
            self.clients_served.insert((part, token), *client);
        }
        let (first, client) = (self.actions.len(), self.client_served(call.caller));
        let unhandled = self.offer(call, process);
        self.attribute_actions(first, client);
        unhandled
    }

    fn offer(&mut self, call: Call, process: &mut dyn Node) -> Option<Call> {
        let intercepted = self.parts.values().filter_map(|part| part.intercepted_table());
        if let Some(error) = self.prepared.refusal(&call, intercepted, &self.catalog) {
            self.respond(call.caller, Err(error));
            return None;
        }
        let origin =
            if let Caller::Part(part, _) = call.caller { self.position(part) } else { None };
        let mut later = self.parts.iter_mut().filter(|(position, _)| Some(**position) > origin);
        later.try_fold(call, |call, (&(_, part), state)| {
            state.on_call(
                call,
                &mut PartContext {
                    config: &self.config,
                    catalog: &self.catalog,
                    peers: &self.peers,
                    part,
                    actions: &mut self.actions,
                    process,
                },
            )
        })
    }

    /// Performs the parts' actions until one concerns the database or the workload. `in_block`
    /// tells whether a session has an open transaction block.
    pub fn poll(
        &mut self,
        in_block: impl Fn(&ClientId) -> bool,
        ctx: &mut dyn Node,
    ) -> Option<Output> {
        loop {
            match self.actions.pop_front()? {
                Action::Locate(session, region) => return Some(Output::Locate(session, region)),
                Action::Execute(session, sql, caller) => {
                    let session = session.unwrap_or_else(|| self.acquire_session(caller));
                    if let Some(call) = self.route(
                        Call { sql, in_block: in_block(&session), region: None, session, caller },
                        ctx,
                    ) {
                        return Some(Output::Database(call));
                    }
                }
                Action::Respond(Caller::Workload(client), result) => {
                    self.clients_served.retain(|_, it| *it != client);
                    return Some(Output::Workload(client, result));
                }
                Action::Respond(Caller::Part(part, token), result) => {
                    self.shared_sessions
                        .iter_mut()
                        .for_each(|it| _ = it.take_if(|it| *it == (part, token)));
                    let (first, client) =
                        (self.actions.len(), self.clients_served.remove(&(part, token)));
                    self.with_part(part, ctx, |state, cx| state.on_result(token, result, cx));
                    self.attribute_actions(first, client);
                }
            }
        }
    }

    /// Reserves the first idle shared session for `caller`, and adds a session if all are busy.
    fn acquire_session(&mut self, caller: Caller) -> ClientId {
        let sessions = &mut self.shared_sessions;
        let index = sessions.iter().position(Option::is_none).unwrap_or(sessions.len());
        sessions.resize(sessions.len().max(index + 1), None);
        if let Caller::Part(part, token) = caller {
            sessions[index] = Some((part, token));
        }
        ClientId::Shared(index as u32)
    }
}
