//! The state machine that `detect`, `salt` and `copy` run on each application node.
//!
//! The router sees every call before the database does. It counts the call's key for the detector,
//! and under `detect` then lets it pass. Under `salt` and `copy`, it answers the call by running a
//! `Job`, which is a short sequence of statements. It also runs jobs of its own, to fetch the
//! catalog and to create the side table and its rows.
//!
//! For example, once post 7 is salted, a call that increments its likes becomes a job that updates
//! one of its sub-keys in `posts_salts`. The caller gets its answer when that job ends.
//!
//! This module holds the state, and dispatches calls, results, messages and timers. The router's
//! other methods are in `request` for statements on the base table, in `unrecognized` for the other
//! statements, and in `switch` for moving a key to the side table.
//!
//! The parent module defines *base table*, *side table*, *side rows* and *sub-keys*, and the crate
//! root defines *call* and `clients`.

use super::detector::{Detector, HotKey};
use super::event::{Handshake, HotEvent};
use super::job::Job;
use super::request::Request;
use super::statement::{Access, TablePair, row_count};
use super::switch::Phase;
use super::{HotSpec, Mode, copy, salt};
use crate::renames::FollowedTable;
use crate::{Call, Impact, Part, PartContext, PartResult, Payload, Proposal};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::{SqlError, SqlState, Value};
use shardlab_workload::JobWatch;

/// Retries whichever step of a switch is due.
pub(super) const TICK_TIMER: u64 = 0;
/// Ends a detection window.
pub(super) const WINDOW_TIMER: u64 = 1;
/// The session of the router's own jobs, of which only one runs at a time.
const OWN_SESSION: u32 = 0;

/// The volatile state of one hot-key part on one application node.
#[derive(Clone, Debug)]
pub(super) struct Router {
    pub spec: Rc<HotSpec>,
    pub catalog: Option<Rc<Catalog>>,
    /// The table that the scenario named.
    pub base: FollowedTable,
    /// The table that holds the sub-keys or the copies.
    pub side: FollowedTable,
    /// Both tables, once the side table exists and its key matches a column of the base table.
    pub tables: Option<TablePair>,
    /// The salted column. Unless the scenario names it, the first increment determines it.
    pub counter: Option<String>,
    pub detector: Detector,
    /// The hot keys of the last window.
    pub hot: Vec<HotKey>,
    /// The keys that have moved to the side table or are moving there.
    pub keys: BTreeMap<Value, Phase>,
    /// The other application nodes that have yet to confirm that they use the side table.
    pub unready: BTreeSet<NodeId>,
    /// A direct write with an unknown outcome is assumed to have ended by this time.
    pub in_doubt_until: Time,
    /// The running jobs by ID, which is also the token of their statements.
    pub jobs: BTreeMap<u64, Job>,
    /// Whether `report` has raised its alert, which it does only once.
    pub has_reported: bool,
    /// Whether a read has found that the table of copies has other columns than the base table.
    pub has_outdated_copies: bool,
    /// The latest definition of the base table whose columns were all in the side table.
    pub copied_definition: Option<Rc<Table>>,
    pub job_watch: JobWatch,
    /// The calls that wait for the first catalog.
    held: Vec<Call>,
    last_job: u64,
}

/// The purpose of a job, which decides what happens to its result.
#[derive(Clone, Debug)]
pub(super) enum Owner {
    /// Runs an intercepted statement and answers its caller.
    Request(Request),
    /// Looks up the relations of a call that the catalog lacks.
    Probe(Call),
    /// A call that the catalog did not connect with the table.
    Unrecognized(Call),
    /// Fetches the catalog, to see whether a schema change has caused a request's `error`.
    Recheck { call: Call, planned: TablePair, error: SqlError },
    /// Fetches the catalog.
    Setup,
    /// Creates or alters the side table.
    Define,
    /// Creates the side rows of a key, which then becomes active.
    Prepare(Value),
}

impl Router {
    pub(super) fn start(spec: Rc<HotSpec>, cx: &mut PartContext<'_>) -> Self {
        if cx.is_client() && spec.detects_keys() {
            cx.set_timer(WINDOW_TIMER, spec.window);
        }
        let mut router = Self {
            base: FollowedTable::new(&spec.table),
            side: FollowedTable::new(&spec.mode.side_table(&spec.table).unwrap_or_default()),
            counter: spec.counter.clone(),
            unready: cx.config.caches_and_workers().collect(),
            in_doubt_until: cx.now(),
            has_reported: false,
            has_outdated_copies: false,
            copied_definition: None,
            job_watch: JobWatch::default(),
            last_job: 0,
            spec,
            catalog: None,
            tables: None,
            detector: Detector::default(),
            hot: Vec::new(),
            keys: BTreeMap::new(),
            jobs: BTreeMap::new(),
            held: Vec::new(),
        };
        router.on_tick(cx);
        router
    }

    /// The base table. Once it has a side table, its shard key is taken to be the key of the side
    /// rows.
    pub(super) fn table(&self) -> Option<Rc<Table>> {
        self.tables.as_ref().map(|pair| Rc::clone(&pair.base)).or_else(|| self.base.table.clone())
    }

    /// Feeds the detector with the requests that the part can relieve.
    pub(super) fn count(&mut self, access: &Access<'_>, table: &Table, cx: &mut PartContext<'_>) {
        // Unless the scenario has named the counter, the first increment chooses it. That must
        // happen even if the scenario has named the keys, and nothing is counted.
        if self.spec.mode == Mode::Salt
            && let Some(increment) = access.increment()
        {
            self.counter.get_or_insert_with(|| increment.column.clone());
        }
        if !self.spec.detects_keys() {
            return;
        }
        // Only `clients` runs a detector, so a key that workers overload goes unnoticed.
        if !cx.is_client() {
            return cx.trace(HotEvent::Uncounted);
        }
        // The detector needs the one shard that the request reaches, which follows from the key
        // only if the part supports the table's sharding.
        let (Some(key), Some(catalog)) = (&access.key, &self.catalog) else {
            return cx.trace(HotEvent::Uncounted);
        };
        if self.spec.mode.obstacle(table, /* counter */ None).is_some() {
            return cx.trace(HotEvent::Uncounted);
        }
        if self.can_relieve(access) {
            let shards = catalog.layout.shard_count();
            let shard = table.sharding.rule.shard(core::slice::from_ref(key), shards);
            self.detector.add(shard, key);
            cx.trace(HotEvent::Counted { shard, key: key.clone() });
        }
    }

    /// Whether the part could take this request off its shard. `detect` counts every request.
    fn can_relieve(&self, access: &Access<'_>) -> bool {
        match self.spec.mode {
            Mode::Detect => true,
            Mode::Salt => access
                .increment()
                .is_some_and(|increment| self.counter.as_ref() == Some(&increment.column)),
            Mode::Copy => access.is_point_read(),
        }
    }

    /// Gives the job the next ID, and sends its first statement. Returns the ID.
    pub(super) fn start_job(&mut self, job: Job, cx: &mut PartContext<'_>) -> u64 {
        self.last_job += 1;
        let id = self.last_job;
        self.run(id, job, cx);
        id
    }

    /// Sends the job's next statement, or finishes the job if none is left.
    pub(super) fn run(&mut self, id: u64, job: Job, cx: &mut PartContext<'_>) {
        match (job.steps.front(), &job.owner) {
            (Some(sql), Owner::Request(request)) => cx.forward(&request.call, sql.clone(), id),
            (
                Some(sql),
                Owner::Probe(call) | Owner::Unrecognized(call) | Owner::Recheck { call, .. },
            ) => {
                cx.forward(call, sql.clone(), id);
            }
            (Some(sql), _) => cx.execute(OWN_SESSION, sql.clone(), id),
            (None, _) => return self.finish(id, job, cx),
        }
        self.jobs.insert(id, job);
    }

    /// Passes the result of an ended job to its owner. After one of the router's own jobs, the
    /// switch goes on.
    fn finish(&mut self, id: u64, job: Job, cx: &mut PartContext<'_>) {
        let Some(result) = job.result else { return };
        if matches!(job.owner, Owner::Define) {
            self.job_watch.on_result(&result, self.side.name());
            // The next tick polls again.
            if self.job_watch.is_waiting() {
                return;
            }
        }
        match (job.owner, &result) {
            (Owner::Request(request), _) => return self.finish_request(id, request, result, cx),
            (Owner::Probe(call), _) => return self.finish_probe(call, result, cx),
            (Owner::Unrecognized(call), _) => return self.finish_unrecognized(call, result, cx),
            (Owner::Recheck { call, planned, error }, _) => {
                let result = if self.has_other_columns(&planned) { result } else { Err(error) };
                return self.finish_probe(call, result, cx);
            }
            (Owner::Prepare(key), Ok(reply)) if row_count(reply) > 0 => {
                cx.trace(HotEvent::Switched(key.clone()));
                self.keys.insert(key, Phase::Active);
            }
            // A retry cannot fix an error of class 42, such as an unknown column.
            (_, Err(error)) if error.state.code().starts_with("42") => {
                self.report(&error.message, cx);
            }
            _ => {}
        }
        self.release_held(&result, cx);
        if result.is_ok() {
            self.advance(cx);
        }
    }

    /// Routes the calls that waited for the first catalog, or fails them if fetching it failed.
    fn release_held(&mut self, fetch: &PartResult, cx: &mut PartContext<'_>) {
        for call in core::mem::take(&mut self.held) {
            if fetch.is_err() {
                cx.respond(
                    &call,
                    Err(SqlError::new(SqlState::QueryCanceled, "could not read the schema")),
                );
            } else if let Some(call) = self.on_call(call, cx) {
                // It is too late to hand the call back to the host, so a job forwards it.
                let steps = vec![call.sql.clone()];
                let request = Request::unchanged(call);
                self.start_job(Job::new(Owner::Request(request), steps), cx);
            }
        }
    }
}

impl Part for Router {
    fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        if self.catalog.as_ref().is_none_or(|known| known.version < catalog.version) {
            self.base.follow_table(catalog);
            self.side.follow_table(catalog);
            self.tables = self.find_tables();
            if let Some(TablePair { base, side }) = &self.tables
                && copy::is_complete(base, side)
            {
                self.copied_definition = Some(Rc::clone(base));
            }
            self.catalog = Some(Rc::clone(catalog));
            // Once the side table exists, its definition decides which column is salted.
            if self.spec.mode == Mode::Salt
                && let Some(tables) = &self.tables
            {
                self.counter = Some(salt::counter(tables).into());
            }
        }
    }

    fn objection(&self, proposal: Proposal<'_>) -> Option<String> {
        match proposal {
            Proposal::Part { other, after: None } => self
                .renamed_table_conflict(self.base.name(), other)
                .or_else(|| self.spec.counter_conflict(self.counter.as_deref()?, other))
                .map(String::from),
            Proposal::Part { other, after: Some(impact) } => {
                let name =
                    impact.new_name.as_ref().filter(|_| impact.relation == self.base.name())?;
                self.renamed_table_conflict(name, other).map(String::from)
            }
            Proposal::SchemaChange { statement, bypasses_parts } => match statement {
                Statement::AlterTable(alter) => self
                    .side_table_conflict(alter)
                    .or_else(|| self.altered_side_table_conflict(alter)),
                Statement::Drop(drop) => self.partial_drop_conflict(drop),
                Statement::Truncate(truncate) => {
                    self.partial_truncate_conflict(truncate, bypasses_parts)
                }
                _ => None,
            },
        }
    }

    fn is_broken_by(&self, impact: &Impact, _: &Catalog) -> bool {
        self.outdates_side_rows(impact) || self.constrains_side_table(impact)
    }

    fn intercepted_table(&self) -> Option<&str> {
        (self.spec.mode != Mode::Detect).then_some(self.base.name())
    }

    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        // Without a catalog, the router cannot tell whether a side table exists, so the call waits
        // for one. Only a call outside a transaction block is held.
        if self.catalog.is_none() && self.spec.mode != Mode::Detect {
            if call.in_block {
                let steps = vec![call.sql.clone()];
                self.start_job(Job::new(Owner::Request(Request::unclassified(call)), steps), cx);
            } else {
                self.held.push(call);
            }
            return None;
        }
        let Some(catalog) = self.catalog.clone() else { return Some(call) };
        let Some(table) = self.table() else { return Some(call) };
        let sql = call.sql.clone();
        let Some(access) = Access::of(&sql, &table, &catalog) else {
            if self.spec.mode != Mode::Detect {
                return self.on_unrecognized(call, &catalog, cx);
            }
            // The text of an EXECUTE does not show which table or key it uses.
            if matches!(sql.statement(), Some(Statement::Execute(_))) {
                cx.trace(HotEvent::Uncounted);
            }
            return Some(call);
        };
        self.count(&access, &table, cx);
        if self.spec.mode == Mode::Detect {
            return Some(call);
        }
        self.intercept(call, &access, cx);
        None
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        if let Some(mut job) = self.jobs.remove(&token) {
            job.record(result);
            self.revise_dual_write(&mut job);
            self.run(token, job, cx);
        }
    }

    fn on_message(&mut self, from: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        match message.get() {
            Some(Handshake::Ask) if self.tables.is_none() => self.refresh_catalog(cx),
            // The node is ready once no write that ignored the side table can still commit. Until
            // then it stays silent, and `clients` asks again.
            Some(Handshake::Ask)
                if !self.has_direct_write(/* key */ None, cx)
                    && self.in_doubt_until <= cx.now() =>
            {
                cx.send(from, Handshake::Ready);
            }
            Some(Handshake::Ready) => {
                self.unready.remove(&from);
            }
            _ => {}
        }
    }

    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        // Only `detect` can be retired, and it has no work to finish.
        if cx.is_retired() {
            return;
        }
        if token == WINDOW_TIMER { self.close_window(cx) } else { self.on_tick(cx) }
    }
}
