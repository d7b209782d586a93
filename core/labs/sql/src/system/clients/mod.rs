//! An application node, which sends statements to the gateways and hands out their results.
//!
//! Statements have three sources. *Scripts* are the SQL that a scenario gives to named clients. The
//! workload is the second source. *Parts* are components around the database, such as caches and
//! consumers of change feeds. The node `clients` hosts all three, whereas caches and workers host
//! only parts. `lib.rs` defines the other terms.
//!
//! A workload's statement first passes through the parts. For example, a cache answers a SELECT
//! itself on a hit. On a miss, it sends a statement of its own to the database, and answers the
//! workload when that result arrives. Scripts bypass the parts and so see the database itself. So
//! does the workload's `ADMIN_CLIENT`, which creates the tables and audits them.
//!
//! `pool` manages the connections. `scripts` runs the scripts, and `status` tracks whether each is
//! inside a transaction block. `held_ddl` delays schema changes after a restart.

mod held_ddl;
mod pool;
mod scripts;
mod status;

pub use status::TRANSACTION_LOST;

use crate::parts::{Call, Caller, ClientId, Deployment, Host, Output, PartId, Payload};
use crate::system::config::ClusterConfig;
use crate::system::cpu_costs::Work;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::system::machine::ProcessContext;
use crate::system::work::{Priority, WorkQueue};
use crate::{Message, Process, Request, SqlEvent, Timer};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use held_ddl::{CATALOG_SESSION, HeldDdl};
use pool::{Completion, Pool};
use scripts::Script;
use shardlab_base::NodeId;
use shardlab_base::machine::Input;
use shardlab_sql::Reply;
use shardlab_sql::metadata::Metadata;
use shardlab_workload::ADMIN_CLIENT;
use shardlab_workload::{Action, Traffic, TrafficEvent, TrafficSpec, WorkloadChange};

/// The state of an application node.
#[derive(Clone, Debug)]
pub struct Clients {
    config: Rc<ClusterConfig>,
    pool: Pool,
    scripts: BTreeMap<Rc<str>, Script>,
    /// Scripted statements no longer belong to the scenario's set-up; see `scripts`.
    has_setup_ended: bool,
    workload: Option<Traffic>,
    pub(crate) parts: Host,
    /// The recipient of each outstanding statement that is not scripted.
    callers: BTreeMap<ClientId, Caller>,
    held_ddl: Vec<HeldDdl>,
    /// The requests for a cache or a worker that wait for their CPU time to pass.
    work: WorkQueue<PartMessage>,
}

#[derive(Clone, Debug)]
struct PartMessage {
    from: NodeId,
    part: PartId,
    payload: Rc<dyn Payload>,
}

impl Clients {
    pub(crate) fn boot(config: &Rc<ClusterConfig>, ctx: &mut ProcessContext<'_>) -> Self {
        let mut pool = Pool::new(config, ctx.id, ctx.now);
        pool.on_tick(ctx);
        if let Some(reason) = &config.placement_error {
            ctx.trace(SqlEvent::PartError(alloc::format!("ignored `placement`: {reason}").into()));
        }
        Self {
            config: Rc::clone(config),
            pool,
            scripts: BTreeMap::new(),
            has_setup_ended: ctx.restart_count > 0,
            workload: None,
            parts: Host::new(config.for_parts(), ctx.restart_count > 0),
            callers: BTreeMap::new(),
            held_ddl: Vec::new(),
            work: WorkQueue::new(),
        }
    }

    pub(crate) fn step(&mut self, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        match input {
            Input::Request { request, .. } => self.on_request(&request, ctx),
            Input::Message { message: Message::Result { connection, seq, outcome }, .. } => {
                outcome.catalog.iter().for_each(|catalog| self.parts.on_catalog(catalog));
                self.pool.on_result(connection, seq, outcome, ctx.now);
            }
            Input::Message { from, message: Message::Pong { epoch, running, ping_sent_at } } => {
                self.pool.on_pong(from, epoch, &running, ping_sent_at.0, ctx);
            }
            Input::Message { from, message: Message::Segment { .. } } => {
                self.pool.on_segment(from, ctx.now);
            }
            Input::Message { from, message: Message::Deploy(parts) } => {
                self.parts.on_announcement(from, &parts, ctx);
            }
            Input::Message { from, message: Message::Part(part, payload) } => {
                let work = Work { messages: payload.serves_client().into(), ..Work::default() };
                let time = work.cpu_time(&self.config.spec, ctx);
                let message = PartMessage { from, part, payload };
                let paid = self.work.charge(time, Priority::Normal, message, ctx);
                self.deliver(paid, ctx);
            }
            Input::Message { message: Message::Work { id, .. }, .. } => {
                let paid = self.work.resume(id, ctx);
                self.deliver(paid, ctx);
            }
            Input::Timer(Timer::Part(id, token)) => {
                self.parts.with_part(id, ctx, |part, cx| part.on_timer(token, cx));
            }
            Input::Timer(Timer::Tick) => {
                self.pool.on_tick(ctx);
                self.parts.announce(ctx);
            }
            Input::Timer(Timer::Workload) => {
                self.drive_workload(ctx, |workload, ctx| workload.poll(ctx.now, ctx.rng));
            }
            _ => {}
        }
        // A result can make a part send a statement, which can in turn fail at once.
        self.run_parts(ctx);
        while let Some(Completion { client, outcome, latency }) = self.pool.take_completed() {
            self.parts.on_completed(&client, || outcome.to_sql_result());
            match client {
                ClientId::Scripted(name) => {
                    let outcome = StatementOutcome { latency, ..Rc::unwrap_or_clone(outcome) };
                    self.on_scripted_result(&name, outcome, ctx);
                }
                _ if client == CATALOG_SESSION => self.release_ddl(ctx),
                _ => self.on_call_result(&client, &outcome, ctx),
            }
            self.run_parts(ctx);
        }
    }

    fn deliver(&mut self, message: Option<PartMessage>, ctx: &mut ProcessContext<'_>) {
        if let Some(PartMessage { from, part, payload }) = message {
            self.parts.with_part(part, ctx, |part, cx| part.on_message(from, &*payload, cx));
        }
    }

    fn on_request(&mut self, request: &Request, ctx: &mut ProcessContext<'_>) {
        match request {
            Request::Run(command) => self.run(command, ctx),
            Request::Workload(spec) => match self.parts.workload_refusal() {
                Some(reason) => ctx.trace(SqlEvent::PartError(reason.into())),
                None => self.set_workload(spec.as_deref(), ctx),
            },
            Request::ChangeWorkload(change) => self.change_workload(change, ctx),
            Request::Deploy(part) => self.parts.deploy(part, ctx),
            Request::Recover(parts, next) => {
                self.parts.catch_up(parts, ctx);
                self.on_request(next, ctx);
            }
            Request::Controller(..) | Request::Refuse(_) | Request::ReportDeferred(_) => {}
        }
    }

    pub(crate) fn part_count(&self) -> usize {
        self.parts.part_count()
    }

    /// Restores the state that this node keeps on reliable storage.
    pub(crate) fn restore(&mut self, crashed: &Self) {
        self.parts.inherit_unfinished_ddl(&crashed.parts);
    }

    pub(crate) fn deployment_refusal(
        &self,
        new: &Deployment,
        metadata: Option<&Metadata>,
    ) -> Option<String> {
        self.parts.deployment_refusal(new, metadata)
    }

    /// Performs what the parts ask for, until they have nothing left to do.
    fn run_parts(&mut self, ctx: &mut ProcessContext<'_>) {
        while let Some(output) = self.parts.poll(|session| self.pool.in_block(session), ctx) {
            match output {
                Output::Locate(session, region) => self.pool.locate(&session, Some(region)),
                Output::Database(call) => self.send_call(call, ctx),
                Output::Workload(client, result) => self.drive_workload(ctx, |workload, ctx| {
                    workload.on_result(client, &result, ctx.now, ctx.rng)
                }),
            }
        }
    }

    /// Sends a statement of the workload or of a part to the database.
    fn send_call(&mut self, call: Call, ctx: &mut ProcessContext<'_>) {
        if call.region.is_some() {
            self.pool.locate(&call.session, call.region);
        }
        self.pool.enqueue(&call.session, call.sql.text(), ctx.now);
        self.pool.limits = Rc::clone(&self.parts.limits);
        self.pool.send(&call.session, ctx);
        self.callers.insert(call.session, call.caller);
    }

    /// Passes a statement of a workload client to the parts, or to the database if none takes it.
    fn submit(&mut self, client: u32, sql: Rc<str>, ctx: &mut ProcessContext<'_>) {
        let session = ClientId::Workload(client);
        if let Err(error) = self.parts.admit(&session, &sql) {
            return self.parts.respond(Caller::Workload(client), Err(error));
        }
        // The set-up and the audits run beside the metadata service. The other clients start from
        // this node's region, although a part may then place them elsewhere.
        let region = match self.config.layout.controllers.first() {
            Some(controller) if client == ADMIN_CLIENT => {
                self.config.geography.region_of(*controller)
            }
            _ => None,
        };
        self.pool.locate(&session, region);
        let call = Call {
            sql: sql.into(),
            region: None,
            in_block: self.pool.in_block(&session),
            session,
            caller: Caller::Workload(client),
        };
        let unhandled =
            if client == ADMIN_CLIENT { Some(call) } else { self.parts.route(call, ctx) };
        if let Some(call) = unhandled {
            self.send_call(call, ctx);
        }
    }

    #[must_use]
    pub fn workload(&self) -> Option<&Traffic> {
        self.workload.as_ref()
    }

    /// Starts or replaces the workload, or stops it if `spec` is `None`.
    fn set_workload(&mut self, spec: Option<&TrafficSpec>, ctx: &mut ProcessContext<'_>) {
        let shards = self.config.spec.shards;
        match (&mut self.workload, spec.cloned()) {
            (Some(workload), Some(spec)) => workload.replace(spec, shards),
            (Some(workload), None) => workload.stop(),
            (None, spec) => {
                self.workload = spec.map(|spec| {
                    Traffic::new(spec, shards, ctx.now)
                        .with_max_staleness(self.config.spec.max_staleness)
                        .with_seed(self.config.workload_seed)
                });
            }
        }
        self.drive_workload(ctx, |workload, ctx| workload.poll(ctx.now, ctx.rng));
    }

    fn change_workload(&mut self, change: &WorkloadChange, ctx: &mut ProcessContext<'_>) {
        let result = match &mut self.workload {
            Some(workload) => workload.change(change, ctx.now, ctx.rng),
            None => Err("no workload is running".into()),
        };
        if let Err(reason) = result {
            let alert = alloc::format!("refused `change-workload`: {reason}");
            ctx.trace(SqlEvent::PartError(alert.into()));
        }
        self.drive_workload(ctx, |workload, ctx| workload.poll(ctx.now, ctx.rng));
    }

    /// Handles the outcome of a statement that the workload or a part has sent.
    fn on_call_result(
        &mut self,
        session: &ClientId,
        outcome: &StatementOutcome,
        ctx: &mut ProcessContext<'_>,
    ) {
        let result = match (self.callers.get(session), &outcome.result) {
            // The workload reads columns by position, so their names are not copied.
            (Some(Caller::Workload(_)), StatementResult::Done(reply)) => Ok(Reply {
                rows: reply.rows.clone(),
                command_tag: reply.command_tag.clone(),
                traffic: reply.traffic,
                ..Reply::default()
            }),
            _ => outcome.to_sql_result(),
        };
        // The checkers compare what clients are told with what the shards did.
        if result.is_ok() && outcome.trace.commit.is_some() {
            ctx.trace(SqlEvent::Acknowledged(Rc::new(outcome.trace.clone())));
        } else if let Some(txn) = outcome.rolled_back_txn() {
            ctx.trace(SqlEvent::RolledBack(txn));
        }
        if result.is_ok() {
            self.parts.prepared.record(session, &outcome.text);
        }
        if let Some(caller) = self.callers.remove(session) {
            if let Some(workload) = &mut self.workload
                && let Some(client) = self.parts.client_served(caller)
            {
                workload.add_cost(client, &outcome.cost.totals);
            }
            self.parts.respond(caller, result);
        }
    }

    /// Lets the workload take a `step`, performs the resulting actions and sets its timer.
    fn drive_workload(
        &mut self,
        ctx: &mut ProcessContext<'_>,
        step: impl FnOnce(&mut Traffic, &mut ProcessContext<'_>) -> Vec<Action>,
    ) {
        let Some(workload) = &mut self.workload else { return };
        for action in step(workload, ctx) {
            match action {
                Action::Event(event) => {
                    if matches!(event, TrafficEvent::SetupStarted) {
                        self.parts.on_setup_started();
                    }
                    ctx.trace(SqlEvent::Workload(event));
                }
                Action::Execute { client, sql } if self.parts.needs_catalog_for(&sql) => {
                    self.hold_ddl(HeldDdl::Workload { client, sql: sql.into() }, ctx);
                }
                Action::Execute { client, sql } => self.submit(client, sql.into(), ctx),
            }
        }
        if let Some(at) = self.workload.as_ref().and_then(Traffic::next_wakeup) {
            ctx.set_timer(Timer::Workload, at.since(ctx.now));
        }
    }
}
