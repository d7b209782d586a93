//! The states of a job, and the dispatch of a statement to the code that plans it.
//!
//! The gateway does no I/O, so a statement cannot block while it waits for a response. Its
//! remaining work is instead a `JobState` value. `Job` advances that state with the responses to
//! the previous round, and each state returns its successor. For example, an autocommit SELECT
//! typically passes through `Start`, `Snapshot`, `Plan`, `Read` and `Commit`, and ends in `Done`.

use super::connections::cursors::Lifetime;
use super::dml::foreign_keys::ForeignKeyAction;
use super::dml::insert::PendingInsert;
use super::dml::plan::Continuation;
use super::dml::pushdown::Pushdown;
use super::dml::row_locks::RowLocker;
use super::dml::sequence_calls::{SequenceCalls, SequenceRequest};
use super::dml::write::WriteExecution;
use super::jobs::Awaited;
use super::queries::change_feed::FeedRead;
use super::queries::read::QueryExecution;
use super::transactions::commit::{Cleanup, CommitPhase};
use super::transactions::lock_wait::LockWait;
use super::transactions::replan::Replan;
use super::transactions::snapshot::SnapshotPhase;
use super::transactions::survey::SurveyPhase;
use super::{Reply, SessionContext};
use crate::gateway::queries::plan_cache::StatementForm;
use crate::metadata::MetadataRequest;
use crate::shard::ShardRequest;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_sql_syntax::ast::CteBody;
use shardlab_sql_syntax::cursor::CursorCommand;
use shardlab_sql_syntax::statement::{SessionCommand, Statement};
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

/// A request, and the shard to which it must be sent.
#[derive(Clone, Debug)]
pub struct RoutedRequest {
    pub shard: usize,
    pub request: ShardRequest,
}

impl RoutedRequest {
    pub(super) fn new(shard: usize, request: ShardRequest) -> Self {
        Self { shard, request }
    }
}

/// Requests that are sent in parallel.
pub(super) type ShardRequests = Vec<RoutedRequest>;

pub(super) fn to_shards(
    shards: impl IntoIterator<Item = usize>,
    request: &ShardRequest,
) -> ShardRequests {
    shards.into_iter().map(|shard| RoutedRequest::new(shard, request.clone())).collect()
}

/// The remaining work of a statement or a background job. A boxed `JobState` inside a state is the
/// one to enter afterwards.
#[derive(Clone, Debug, Default)]
pub(crate) enum JobState {
    /// Sends requests to shards. The next state receives their responses.
    Send(ShardRequests, Box<Self>),
    /// Sends a request to the metadata service. The next state receives its reply.
    Ask(MetadataRequest, Box<Self>),
    /// Pauses briefly, usually before a retry.
    Sleep(Box<Self>),
    /// Rests for this long, because a job is throttled.
    Throttle(Duration, Box<Self>),

    /// Begins a client's statement.
    Start(Rc<Statement>),
    /// Begins a transaction, or obtains a newer snapshot for it.
    Snapshot(SnapshotPhase, Box<Self>),
    /// Waits for a fresh report from every gateway.
    Survey(SurveyPhase, Box<Self>),
    /// Plans a statement, or the first substatement whose rows it needs.
    Plan(Rc<Statement>),
    /// A running query, and the consumer of its rows.
    Read(Box<QueryExecution>, Continuation),
    /// Completes the rows of an INSERT with row IDs and defaults.
    Insert(Box<PendingInsert>),
    /// Evaluates calls such as `nextval` on rows that have been read.
    CallSequences(Box<SequenceCalls>),
    /// Awaits the metadata service's update of a sequence.
    AwaitSequence(SequenceRequest, Box<Self>),
    /// Runs statements in order, before their foreign key actions, and replies with the command
    /// tag.
    Script(Vec<ForeignKeyAction>, &'static str),
    /// CREATE TABLE AS has committed the named table with these rows.
    TableFilled(String, Vec<Row>),
    LockRows(Box<RowLocker>),
    /// Waits in the queue of a lock that another transaction holds.
    LockWait(LockWait, Box<Self>),
    Write(Box<WriteExecution>),
    /// An UPDATE or DELETE that the shards run by themselves.
    Pushdown(Box<Pushdown>),
    /// A read of a change feed.
    Feed(Box<FeedRead>),
    /// Turns a DDL statement into a job, or resumes one.
    StartJob(Rc<Statement>),
    /// Passes these responses to the session's job.
    RunJob(Awaited),
    /// Awaits the list for SHOW JOBS.
    ShowJobs,
    Replan(Replan),
    Commit(CommitPhase, Box<Self>),
    /// Tells the participants of an ended transaction its outcome, in the background.
    Cleanup(Cleanup),
    /// The statement has its result. Foreign key actions and an automatic commit may follow.
    Done(Reply),
    /// A background job has finished.
    #[default]
    Exit,
}

impl JobState {
    pub(super) fn send(requests: ShardRequests, next: Self) -> Self {
        Self::Send(requests, Box::new(next))
    }

    pub(super) fn ask(request: MetadataRequest, next: Self) -> Self {
        Self::Ask(request, Box::new(next))
    }

    pub(super) fn commit(next: Self) -> Self {
        Self::Commit(CommitPhase::Start, Box::new(next))
    }
}

impl SessionContext<'_> {
    /// Resets the session's per-statement state, and returns the statement's first state. With
    /// `may_skip_oracle`, an eligible statement runs as a stale read or with a local timestamp.
    pub(super) fn start_statement(
        &mut self,
        statement: Rc<Statement>,
        form: &mut Option<StatementForm>,
        may_skip_oracle: bool,
    ) -> SqlResult<JobState> {
        self.session.expire_local_variables();
        self.reset_memory()?;
        self.session.footprint.start_statement(self.session.txn.in_block);
        if !self.session.txn.in_block {
            self.session.txn.modes.level = self.session.variables.default_isolation();
            self.session.txn_started_at = self.gateway.wall_clock;
        }
        self.session.statement_started_at = self.gateway.wall_clock;
        if let Statement::Transaction(control) = &*statement {
            return self.control_transaction(control);
        }
        let statement = self.expand_execute(statement, form)?;
        self.check_allowed(&statement)?;
        if statement.changes_schema() {
            // A job chooses its own snapshots.
            self.session.txn.modes.level = None;
        }
        match &*statement {
            Statement::Session(SessionCommand::Cursor(CursorCommand::Declare {
                name,
                can_scroll,
                is_holdable,
                query,
            })) => {
                let lifetime =
                    if *is_holdable { Lifetime::UntilRollback } else { Lifetime::Transaction };
                self.session.declare_cursor(name, *can_scroll, lifetime)?;
                return Ok(self.take_snapshot(JobState::Plan(Rc::clone(query))));
            }
            // The statements of the next two cases read no table, so they need no snapshot. FETCH
            // still goes through `Plan`, where the job learns the types of its columns.
            Statement::Session(SessionCommand::Cursor(_)) => return Ok(JobState::Plan(statement)),
            Statement::Session(_) | Statement::Job(_) if !statement.changes_schema() => {
                return self.plan_statement(&statement);
            }
            _ => {}
        }
        if may_skip_oracle && self.begin_without_oracle(&statement) {
            return Ok(JobState::Plan(statement));
        }
        let next = if statement.changes_schema() {
            JobState::StartJob(statement)
        } else {
            JobState::Plan(statement)
        };
        Ok(self.take_snapshot(next))
    }

    /// Begins a stale read if the statement qualifies, or else a local transaction. Returns whether
    /// either has begun.
    fn begin_without_oracle(&mut self, statement: &Statement) -> bool {
        let is_read_only = matches!(statement, Statement::Query(query) if query.is_read_only());
        (is_read_only && self.begin_stale_read()) || self.begin_local(statement)
    }

    /// Passes the statement to the planner for its kind, and returns the state that executes it.
    pub(super) fn plan_statement(&mut self, statement: &Statement) -> SqlResult<JobState> {
        let (statement, explain) = match statement {
            Statement::Explain(options, inner) => (&**inner, Some(*options)),
            _ => (statement, None),
        };
        self.gateway.catalog.variables = Some(Rc::clone(&self.session.variables));
        self.gateway.catalog.own_temporaries = Some(self.session.temporaries.clone());
        let unsupported = |message| Err(SqlError::new(SqlState::FeatureNotSupported, message));
        match statement {
            // `plan_next_part` takes care of writing CTEs, except in a statement that is wrapped in
            // another.
            _ if self.session.txn.compound.is_none()
                && statement.ctes().iter().any(|cte| matches!(cte.body, CteBody::Write(_))) =>
            {
                unsupported("EXPLAIN and ON SHARD do not support data-modifying WITH queries")
            }
            Statement::Query(query) if explain.is_none() => {
                let query = self.apply_set_config(query)?;
                self.plan_query(&query, explain)
            }
            Statement::Query(query) => self.plan_query(query, explain),
            _ if explain.is_some_and(|options| options.analyze) => {
                unsupported("EXPLAIN ANALYZE supports only queries")
            }
            Statement::Update(update) => {
                self.with_ctes(&update.with, |cx| cx.plan_update(update, explain))
            }
            Statement::Delete(delete) => {
                self.with_ctes(&delete.with, |cx| cx.plan_delete(delete, explain))
            }
            _ if explain.is_some() => {
                unsupported("EXPLAIN supports only queries, UPDATE and DELETE")
            }
            Statement::Insert(insert) => self.with_ctes(&insert.with, |cx| cx.plan_insert(insert)),
            Statement::SetConstraints { names, deferred } => self.set_constraints(names, *deferred),
            Statement::Truncate(truncate) => self.plan_truncate(truncate),
            Statement::Analyze(tables) => self.plan_analyze(tables),
            Statement::Maintenance(maintenance) => self.plan_maintenance(maintenance),
            Statement::OnShard(shard, inner) => self.plan_on_shard(*shard, inner),
            Statement::Job(command) => super::jobs::plan_job_command(*command),
            Statement::ShowColumns(table) => self.show_columns(table),
            Statement::ShowSnapshot => Ok(self.show_snapshot()),
            Statement::RefreshIndex(name) => self.gateway.refresh_index(name),
            Statement::FetchChanges { feed, after } => self.fetch_changes(feed, *after),
            Statement::ShowTables => Ok(self.show_tables()),
            Statement::Session(command) => self.run_session_command(command),
            Statement::Prepare(prepare) => self.prepare_statement(prepare),
            Statement::CopyIn(_) => unsupported("COPY FROM STDIN requires a client connection"),
            // `start_statement` has dealt with transaction control, EXECUTE and DDL.
            _ => Err(SqlError::new(SqlState::InternalError, "the statement cannot be planned")),
        }
    }
}
