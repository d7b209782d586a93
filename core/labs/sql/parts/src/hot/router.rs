//! The state machine that `detect`, `salt` and `copy` run on each application node.
//!
//! Salting and copying keep some data of a hot key in a side table, but the workload's statements
//! name only the base table. The router therefore intercepts each statement on the base table, asks
//! `salt` or `copy` for a `Route`, and runs the resulting statements as a `Job`. Under `detect`, it
//! only counts the keys and lets every statement pass.
//!
//! For example, once post 1 is salted, an increment of its likes is redirected to a random sub-key
//! in `posts_salts`. If that updates no row, the sub-keys have been deleted, and the router runs
//! the original statement instead.
//!
//! Only `clients` knows which keys are hot, so caches and workers treat every key as in transition.
//! `switch` and `unrecognized` hold the router's other methods.
//!
//! The parent module defines *base table*, *side table*, *side rows* and *sub-keys*, and `switch`
//! explains a key's *transition*. The crate root defines *call* and `clients`.

use super::detector::{Detector, HotKey};
use super::event::{CounterRequest, Handshake, HotEvent};
use super::job::Job;
use super::statement::{Access, Route, TablePair, row_count};
use super::switch::Phase;
use super::{HotSpec, Mode, copy, salt};
use crate::bugs::PartBug;
use crate::renames::FollowedTable;
use crate::{Call, Part, PartContext, PartResult, Payload};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::{SqlError, SqlState, Value};

/// Retries whichever step of a switch is due.
pub(super) const TICK_TIMER: u64 = 0;
/// Ends a detection window.
pub(super) const WINDOW_TIMER: u64 = 1;
/// The session of the router's own jobs, of which only one runs at a time.
const OWN_SESSION: u32 = 0;
/// A write with an unknown outcome is assumed to have ended after this share of the statement
/// timeout.
const IN_DOUBT_PERCENT: u32 = 200;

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
    /// Fetches the catalog or creates the side table.
    Setup,
    /// Creates the side rows of a key, which then becomes active.
    Prepare(Value),
}

/// An intercepted statement whose caller is waiting for the result.
#[derive(Clone, Debug)]
pub(super) struct Request {
    call: Call,
    /// The only key that the statement touches, or `None` if it may touch any.
    key: Option<Value>,
    path: Path,
    /// Whether the statement reads the salted counter or changes existing values of it.
    uses_counter: bool,
    /// Set if the checker follows the request.
    traced: Option<CounterRequest>,
}

/// The way in which a request was routed, as far as that matters after it has been sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Path {
    /// The statement runs as written, possibly followed by a write to the side table.
    Original,
    /// A write that would leave a copy stale, or sub-keys without their row.
    DirectWrite,
    /// The statement was replaced by one on the side table.
    Redirected,
    /// The statement was rewritten to add the sub-keys to the counter.
    Merged,
}

impl Request {
    /// A request that goes to the database as it is, and that no checker follows.
    fn unchanged(call: Call) -> Self {
        Self { call, key: None, path: Path::Original, uses_counter: false, traced: None }
    }

    /// Whether this is a direct write that may touch `key`. `None` stands for any key.
    pub(super) fn bypasses_side_rows(&self, key: Option<&Value>) -> bool {
        let may_touch_key = self.key.as_ref().zip(key).is_none_or(|(own, other)| own == other);
        self.path == Path::DirectWrite && may_touch_key
    }
}

impl Router {
    pub(super) fn start(spec: Rc<HotSpec>, cx: &mut PartContext<'_>) -> Self {
        if cx.is_client() && spec.keys.is_empty() {
            cx.set_timer(WINDOW_TIMER, spec.window);
        }
        let mut router = Self {
            base: FollowedTable::new(&spec.table),
            side: FollowedTable::new(&spec.mode.side_table(&spec.table).unwrap_or_default()),
            counter: spec.counter.clone(),
            unready: cx.config.caches_and_workers().collect(),
            in_doubt_until: cx.now(),
            has_reported: false,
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
        let is_relevant = match self.spec.mode {
            Mode::Detect => true,
            // Unless the scenario has named the counter, the first increment chooses it.
            Mode::Salt => access.increment().is_some_and(|increment| {
                let counter = self.counter.get_or_insert_with(|| increment.column.clone());
                *counter == increment.column
            }),
            Mode::Copy => access.is_point_read(),
        };
        let is_detecting = cx.is_client() && self.spec.keys.is_empty();
        let is_supported = || self.spec.mode.obstacle(table, /* counter */ None).is_none();
        let key = access.key.as_ref().filter(|_| is_supported());
        match key.zip(self.catalog.as_ref()) {
            Some((key, catalog)) if is_detecting && is_relevant => {
                let shards = catalog.layout.shard_count();
                let shard = table.sharding.rule.shard(core::slice::from_ref(key), shards);
                self.detector.add(shard, key);
                cx.trace(HotEvent::Counted { shard, key: key.clone() });
            }
            None if is_detecting => cx.trace(HotEvent::Uncounted),
            _ => {}
        }
    }

    /// Decides how to run a statement, given the phase of its key.
    fn route(&self, access: &Access<'_>, cx: &mut PartContext<'_>) -> Route {
        // Without the side table, a read would miss sub-keys, and a write would leave copies stale.
        let needs_side_table = self.spec.mode == Mode::Salt || access.is_write();
        if let Some(problem) = self.key_mismatch()
            && needs_side_table
            && !access.only_inserts()
        {
            return Route::Refuse(problem);
        }
        let phase = access.key.as_ref().and_then(|key| self.keys.get(key));
        // A statement without a single key may touch any of the hot ones.
        let may_be_hot =
            !cx.is_client() || phase.is_some() || (access.key.is_none() && !self.keys.is_empty());
        let Some(tables) = self.tables.as_ref().filter(|_| may_be_hot) else {
            return Route::Direct;
        };
        let (is_active, ways) = (phase == Some(&Phase::Active), self.spec.ways);
        match self.spec.mode {
            Mode::Salt if !access.is_write() && cx.config.has_bug(PartBug::MergeSkipsSubKey) => {
                salt::route(tables, access, ways - 1, /* salt */ None)
            }
            Mode::Salt => {
                let is_salted = is_active || cx.config.has_bug(PartBug::SaltBeforeSubKeys);
                salt::route(tables, access, ways, is_salted.then(|| cx.rng().below(ways)))
            }
            _ if !is_active && cx.config.has_bug(PartBug::CopyWithoutDualWrite) => Route::Direct,
            _ => copy::route(tables, access, is_active),
        }
    }

    /// The name of the salted counter, if the statement reads it or changes existing values of it.
    pub(super) fn counter_used_by(&self, access: &Access<'_>) -> Option<&str> {
        let counter = self.tables.as_ref().map(salt::counter).or(self.counter.as_deref())?;
        let is_used = access.usage.uses(counter) && !access.only_inserts();
        (self.spec.mode == Mode::Salt && is_used).then_some(counter)
    }

    /// Starts the job that answers a call on the base table, or refuses the call.
    pub(super) fn intercept(&mut self, call: Call, access: &Access<'_>, cx: &mut PartContext<'_>) {
        let original = access.sql.clone();
        let affects_side_rows = match self.spec.mode {
            Mode::Salt => access.usage.deletes,
            _ => access.is_write() && !access.only_inserts(),
        };
        let (path, steps) = match self.route(access, cx) {
            Route::Direct if affects_side_rows => (Path::DirectWrite, vec![original]),
            Route::Direct => (Path::Original, vec![original]),
            Route::Merge(sql) => (Path::Merged, vec![sql.into()]),
            Route::Redirect(sql) => (Path::Redirected, vec![sql.into()]),
            Route::DualWrite(sql) => (Path::Original, vec![original, sql.into()]),
            Route::Refuse(reason) => {
                return cx
                    .respond(&call, Err(SqlError::new(SqlState::FeatureNotSupported, reason)));
            }
        };

        let counter = self.counter_used_by(access);
        // The checker cannot judge statements that may roll back or read an old snapshot.
        let reads_are_current = cx.config.options.max_staleness.is_none();
        let traced = counter
            .and_then(|counter| CounterRequest::of(access, counter, &call))
            .filter(|request| !call.in_block && (request.increment.is_some() || reads_are_current));

        // A dual write must be atomic, which inside a transaction block it already is.
        let needs_transaction = steps.len() > 1 && !call.in_block;
        let (key, uses_counter) = (access.key.clone(), counter.is_some());
        let owner =
            Owner::Request(Request { call, key, path, uses_counter, traced: traced.clone() });
        let mut job =
            if needs_transaction { Job::transaction(owner, steps) } else { Job::new(owner, steps) };
        job.stops_without_rows = access.reports_all_effects();
        self.start_job(job, cx);
        if let Some(request) = traced {
            cx.trace(HotEvent::Requested(self.last_job, request));
        }
    }

    /// Gives the job the next ID, and sends its first statement.
    pub(super) fn start_job(&mut self, job: Job, cx: &mut PartContext<'_>) {
        self.last_job += 1;
        self.run(self.last_job, job, cx);
    }

    /// Sends the job's next statement, or finishes the job if none is left.
    fn run(&mut self, id: u64, job: Job, cx: &mut PartContext<'_>) {
        match (job.steps.front(), &job.owner) {
            (Some(sql), Owner::Request(request)) => cx.forward(&request.call, sql.clone(), id),
            (Some(sql), Owner::Probe(call) | Owner::Unrecognized(call)) => {
                cx.forward(call, sql.clone(), id);
            }
            (Some(sql), _) => cx.execute(OWN_SESSION, sql.clone(), id),
            (None, _) => return self.finish(id, job, cx),
        }
        self.jobs.insert(id, job);
    }

    /// The write to the original may be the first to reveal a schema change. Updating the copies as
    /// planned could then round or reject the new values, so they are deleted instead.
    fn revise_dual_write(&self, job: &mut Job) {
        if self.spec.mode == Mode::Copy
            && let Owner::Request(request) = &job.owner
            && let Some(tables) = &self.tables
            && !copy::is_complete(&tables.base, &tables.side)
        {
            let deletion = copy::delete(tables, request.key.as_ref());
            job.replace_second_statement(deletion.into());
        }
    }

    /// Passes the result of an ended job to its owner. After one of the router's own jobs, the
    /// switch goes on.
    fn finish(&mut self, id: u64, job: Job, cx: &mut PartContext<'_>) {
        let Some(result) = job.result else { return };
        match (job.owner, &result) {
            (Owner::Request(request), _) => return self.finish_request(id, request, result, cx),
            (Owner::Probe(call), _) => return self.finish_probe(call, result, cx),
            (Owner::Unrecognized(call), _) => return self.finish_unrecognized(call, result, cx),
            (Owner::Prepare(key), Ok(reply)) if row_count(reply) > 0 => {
                cx.trace(HotEvent::Switched(key.clone()));
                self.keys.insert(key, Phase::Active);
            }
            // Class 42 holds the errors that a retry cannot fix.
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
    fn release_held(&mut self, probe: &PartResult, cx: &mut PartContext<'_>) {
        for call in core::mem::take(&mut self.held) {
            if probe.is_err() {
                cx.respond(
                    &call,
                    Err(SqlError::new(SqlState::QueryCanceled, "could not read the schema")),
                );
            } else if let Some(call) = self.on_call(call, cx) {
                let steps = vec![call.sql.clone()];
                let request = Request::unchanged(call);
                self.start_job(Job::new(Owner::Request(request), steps), cx);
            }
        }
    }

    /// Answers an intercepted statement, unless it found no side row and must run again on the
    /// original.
    fn finish_request(
        &mut self,
        id: u64,
        request: Request,
        mut result: PartResult,
        cx: &mut PartContext<'_>,
    ) {
        match (request.path, &mut result) {
            (Path::Redirected, Ok(reply)) if row_count(reply) > 0 => cx.trace(HotEvent::Redirected),
            (Path::Redirected, Ok(reply)) if cx.config.has_bug(PartBug::SaltBeforeSubKeys) => {
                reply.command_tag = "UPDATE 1".into();
            }
            (Path::Redirected, Ok(_)) => return self.fall_back(id, request, cx),
            (Path::Merged, Ok(_)) => cx.trace(HotEvent::Merged),
            (Path::DirectWrite, Err(error))
                if error.state == SqlState::StatementCompletionUnknown =>
            {
                let until = cx.now() + cx.config.statement_timeout.scaled(IN_DOUBT_PERCENT);
                self.postpone_switches(&request, until);
            }
            _ => {}
        }
        let reply = result.as_ref().ok();
        let answer =
            request.traced.as_ref().zip(reply).and_then(|(traced, reply)| traced.answer(reply));
        if request.traced.is_some() {
            cx.trace(HotEvent::Answered(id, answer));
        }
        if request.uses_counter && reply.is_some() && answer.is_none() {
            cx.trace(HotEvent::Unchecked);
        }
        cx.respond(&request.call, result);
    }

    /// Uses the original row, because the key's side rows have been deleted.
    fn fall_back(&mut self, id: u64, request: Request, cx: &mut PartContext<'_>) {
        if let Some(key) = &request.key
            && self.keys.get(key) == Some(&Phase::Active)
        {
            self.begin_transition(key.clone(), cx);
        }
        let steps = vec![request.call.sql.clone()];
        let owner = Owner::Request(Request { path: Path::Original, ..request });
        self.run(id, Job::new(owner, steps), cx);
    }

    /// Puts the keys that a write with an unknown outcome may touch back into transition. The write
    /// could still commit until `until`, and would then miss any side rows created before.
    fn postpone_switches(&mut self, in_doubt: &Request, until: Time) {
        self.in_doubt_until = until;
        for (key, phase) in &mut self.keys {
            if in_doubt.bypasses_side_rows(Some(key)) {
                *phase = Phase::Transition { not_before: until };
            }
        }
    }
}

impl Part for Router {
    fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        if self.catalog.as_ref().is_none_or(|known| known.version < catalog.version) {
            self.base.follow_table(catalog);
            self.side.follow_table(catalog);
            (self.tables, self.catalog) = (self.find_tables(), Some(Rc::clone(catalog)));
            if let Some(tables) = self.tables.as_ref().filter(|_| self.spec.mode == Mode::Salt) {
                self.counter = Some(salt::counter(tables).into());
            }
        }
    }

    fn intercepted_table(&self) -> Option<&str> {
        (self.spec.mode != Mode::Detect).then_some(self.base.name())
    }

    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        if self.catalog.is_none() && self.spec.mode != Mode::Detect && !call.in_block {
            self.held.push(call);
            return None;
        }
        let (sql, catalog) = (call.sql.clone(), self.catalog.clone());
        let Some((table, catalog)) = self.table().zip(catalog) else { return Some(call) };
        let Some(access) = Access::of(&sql, &table, &catalog) else {
            if self.spec.mode != Mode::Detect {
                return self.on_unrecognized(call, &catalog, cx);
            }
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
            Some(Handshake::Ask)
                if !self.has_direct_write(/* key */ None) && self.in_doubt_until <= cx.now() =>
            {
                cx.send(from, Handshake::Ready);
            }
            Some(Handshake::Ready) => _ = self.unready.remove(&from),
            _ => {}
        }
    }

    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        if token == WINDOW_TIMER { self.close_window(cx) } else { self.on_tick(cx) }
    }
}
