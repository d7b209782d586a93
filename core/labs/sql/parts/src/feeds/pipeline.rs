//! The worker's loop: fetch changes, then commit their effects together with the cursor.
//!
//! A worker can crash at any point. If it saved its position after the effects, a crash in between
//! would repeat a batch; if before, it would skip one. Each batch is therefore one transaction that
//! advances the cursor by compare-and-set and then applies the effects, so both commit or neither
//! does.
//!
//! For example, suppose that the COMMIT of a batch times out. The worker rereads the cursor under a
//! lock. If the cursor has moved, the batch committed, and otherwise its changes are fetched again.
//! An `at-least-once` consumer gives up this guarantee by saving its cursor at the next poll.
//!
//! The loop is a queue of steps, each of which is one statement or a pause. Any error discards the
//! volatile state, as a crash does, so there is only one path of recovery.
//!
//! Each change names the version of its table. The catalog records the *layouts* of those versions
//! with the feed, so they survive a crash, and a batch never spans two versions. As in PostgreSQL's
//! logical replication, the user alters the destination. Until it accepts the changes, the pipeline
//! raises an alert and keeps retrying.
//!
//! Every worker has a pipeline, but only the one *on duty* runs it: the part's home worker, or a
//! substitute while that is silent. A standby's pipeline ends with its *promotion*, when the copy
//! replaces the source.
//!
//! The parent module defines *source*, *batch*, *cursor* and *backfill*.

use super::columns::Column;
use super::cursor::{AttemptId, Cursor, CursorTable};
use super::delta::{CountedRow, Delta, FetchedChange, image};
use super::health::Health;
use super::subscription::Subscription;
use super::{FeedEvent, invalid, is_transient};
use crate::padding::stored_rows;
use crate::shape::identifier;
use crate::{Part, PartContext, PartResult};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use shardlab_base::{Duration, Time};
use shardlab_sql::catalog::{Catalog, Feed};
use shardlab_sql::txn::Timestamp;
use shardlab_sql::{Dialect, Reply, SqlError, SqlResult, SqlState};

/// A missing table raises no alert for this long, because the scenario may still create it.
const SETUP_GRACE: Duration = Duration::seconds(2);
/// The pause after an error is the polling interval, but at most this.
const MAX_RETRY_DELAY: Duration = Duration::millis(100);
/// A pipeline does one thing at a time, so it needs only one session, and one token for its
/// statements and timers.
const SESSION: u32 = 0;
const TOKEN: u64 = 0;

/// The moment at which a pipeline saves its cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CursorSaving {
    /// In the batch's own transaction, so that each change takes effect exactly once.
    WithEffects,
    /// After the batch has committed, so that a crash in between repeats the batch.
    AtNextPoll,
}

/// The destination of a pipeline, which translates changes into the SQL that applies them.
pub(super) trait Sink: Debug {
    /// Fails if changes cannot be applied safely under this schema. The check precedes every batch,
    /// because the tables may be created or altered after the deployment.
    fn check(&self, _catalog: &Catalog) -> SqlResult<()> {
        Ok(())
    }

    /// The keyword for the changes that the sink's feed may omit (see `FeedOmission`).
    fn omission(&self) -> &'static str;

    /// Whether the backfill may present its rows in several deltas.
    fn accepts_chunks(&self, _catalog: &Catalog) -> bool {
        true
    }

    /// The statement that empties the destination, if a schema change after `position` requires
    /// another backfill.
    fn reset(&self, _catalog: &Catalog, _feed: &Feed, _position: Timestamp) -> Option<String> {
        None
    }

    /// Passes on whether the pipeline is making progress.
    fn report(&self, _health: Health, _cx: &mut PartContext<'_>) {}

    /// The statements that apply `delta`, to be run in order in the batch's transaction. `columns`
    /// describes the source table.
    fn statements(
        &self,
        catalog: &Catalog,
        columns: &[Column],
        delta: &Delta,
    ) -> SqlResult<Vec<String>>;
}

/// One statement or pause of the pipeline.
#[derive(Clone, Debug)]
enum Step {
    /// Fails unless the source exists, so that nothing is set up before it does.
    ProbeSource,
    ReadCursor,
    /// DDL that an earlier attempt may have completed.
    Create(String),
    /// Asks for the timestamp of the backfill's snapshot, which becomes the cursor's first
    /// position.
    ReadSnapshot,
    /// Reads all rows of the source for the backfill.
    Scan,
    /// Reads the feed's changes after the current position.
    Fetch,
    AdvanceCursor,
    Execute(String),
    /// Commits a batch, whose rows are traced for the observer.
    Commit(Rc<[CountedRow]>),
    Rollback,
    Sleep(Duration),
}

/// The state machine that applies one change feed to a `Sink` on a worker.
#[derive(Clone, Debug)]
pub(super) struct Pipeline {
    subscription: Subscription,
    sink: Rc<dyn Sink>,
    saving: CursorSaving,
    cursor_table: CursorTable,
    /// The first step is in progress. None remains after a promotion.
    steps: VecDeque<Step>,
    /// The result of the latest fetch in timestamp order, which may fill several batches.
    fetched: Rc<[FetchedChange]>,
    /// That fetch did not reach the end of the feed, so the next one follows without a pause.
    has_more: bool,
    /// The position of the cursor, as this worker last read or wrote it.
    position: Timestamp,
    /// The position after the current batch.
    target: Timestamp,
    /// The current attempt to apply a batch.
    attempt: AttemptId,
    /// The number of changes to aim for in a batch. It halves after a timeout, and doubles after a
    /// commit up to the configured size.
    batch_limit: usize,
    started_at: Time,
    /// The error of the latest alert, which is not raised again until a batch has committed.
    last_reported: Option<SqlState>,
}

impl Pipeline {
    pub(super) fn start(
        subscription: &Subscription,
        sink: Rc<dyn Sink>,
        saving: CursorSaving,
        cx: &mut PartContext<'_>,
    ) -> Self {
        let mut pipeline = Self {
            subscription: subscription.clone(),
            sink,
            saving,
            cursor_table: subscription.cursor_table(&cx.config.options),
            steps: [Step::ProbeSource, Step::ReadCursor].into(),
            fetched: Rc::default(),
            has_more: false,
            position: Timestamp::ZERO,
            target: Timestamp::ZERO,
            attempt: AttemptId(cx.now()),
            batch_limit: subscription.batch,
            started_at: cx.now(),
            last_reported: None,
        };
        pipeline.start_step(cx);
        pipeline
    }

    /// Sends the statement of the first step, or starts its pause. A worker that is not on duty
    /// only keeps pausing.
    fn start_step(&mut self, cx: &mut PartContext<'_>) {
        let is_between_batches =
            matches!(self.steps.front(), Some(Step::ProbeSource | Step::Fetch));
        if is_between_batches && !self.subscription.is_on_duty(cx) {
            self.start_over();
        }
        let Some(step) = self.steps.front() else { return };
        let source = identifier(&self.subscription.source);
        let sql = match step {
            Step::Sleep(delay) => return cx.set_timer(TOKEN, *delay),
            Step::ProbeSource => format!("show columns from {source}"),
            // The lock waits for an attempt that is in doubt, and rules out a stale follower read.
            Step::ReadCursor => self.cursor_table.read() + " for update",
            Step::Create(sql) | Step::Execute(sql) => sql.clone(),
            Step::ReadSnapshot => "show snapshot".into(),
            Step::Scan => format!("select * from {source}"),
            Step::Fetch => format!("fetch changes from {} after '{}'", self.feed(), self.position),
            Step::AdvanceCursor => {
                self.cursor_table.advance(self.position, self.target, self.attempt)
            }
            Step::Commit(rows) => {
                cx.trace(FeedEvent::Committing { attempt: self.attempt, rows: Rc::clone(rows) });
                "commit".into()
            }
            Step::Rollback => "rollback".into(),
        };
        cx.execute(SESSION, sql, TOKEN);
    }

    fn feed(&self) -> String {
        identifier(&self.subscription.feed_name())
    }

    /// Handles the result of the step in progress, and plans the next batch if no step remains.
    fn finish_step(&mut self, result: PartResult, cx: &mut PartContext<'_>) -> SqlResult<()> {
        let Some(step) = self.steps.pop_front() else { return Ok(()) };
        match (step, result) {
            // A rollback is already the response to an error, so its own result is ignored.
            (Step::Rollback, _) => {}
            (Step::Create(_), Err(error)) if error.state == SqlState::DuplicateTable => {}
            (Step::ReadCursor, Err(error)) if error.state == SqlState::UndefinedTable => {
                self.plan_setup();
            }
            // A fetch acknowledges the changes up to its position, and the feed then refuses
            // earlier positions. If there are several workers, another has overtaken this one.
            (Step::Fetch, Err(error))
                if error.state == SqlState::InvalidParameterValue
                    && cx.config.workers.len() > 1 =>
            {
                return Err(cursor_moved());
            }
            // `resume` chooses the next steps itself, and queues none after a promotion.
            (Step::ReadCursor, reply) => return self.resume(&reply?),
            (step, reply) => self.on_reply(&step, &reply?, cx)?,
        }
        if self.steps.is_empty() { self.plan_next_batch(cx) } else { Ok(()) }
    }

    /// Takes what the pipeline needs from the reply to a step.
    fn on_reply(&mut self, step: &Step, reply: &Reply, cx: &mut PartContext<'_>) -> SqlResult<()> {
        let mut rows = reply.rows.iter();
        match step {
            Step::Fetch => {
                let changes = rows.map(|row| FetchedChange::from_row(row));
                self.fetched = changes.collect::<SqlResult<_>>()?;
                self.has_more = reply.has_more;
                if self.fetched.is_empty() && self.pending_reset(cx)?.is_none() {
                    self.sink.report(Health::Following, cx);
                }
            }
            Step::ReadSnapshot => {
                let snapshot =
                    rows.find_map(|row| Timestamp::parse(&row.first()?.to_text(Dialect::Postgres)));
                self.target = snapshot.ok_or_else(|| invalid("the snapshot is unknown"))?;
                // A repeated backfill must not move the cursor back.
                if self.target < self.position {
                    return Err(cursor_moved());
                }
            }
            Step::Scan => self.plan_backfill(reply, cx)?,
            Step::AdvanceCursor if reply.command_tag == "UPDATE 1" => self.position = self.target,
            Step::AdvanceCursor => return Err(cursor_moved()),
            Step::Commit(_) => {
                cx.trace(FeedEvent::Committed { attempt: self.attempt });
                self.sink.report(Health::Following, cx);
                self.last_reported = None;
                self.batch_limit = (self.batch_limit * 2).min(self.subscription.batch);
            }
            _ => {}
        }
        Ok(())
    }

    /// The statement that must precede a repeated backfill, if the sink needs one.
    fn pending_reset(&self, cx: &PartContext<'_>) -> SqlResult<Option<String>> {
        let reset = self.sink.reset(cx.catalog, self.source_feed(cx)?, self.position);
        Ok(reset.filter(|_| self.position > Timestamp::ZERO))
    }

    /// Queues the start of a backfill's transaction, up to its scan of the source.
    fn plan_scan(&mut self, reset: Option<String>) {
        let begin = Step::Execute("begin isolation level repeatable read".into());
        self.steps.extend([begin, Step::ReadSnapshot]);
        self.steps.extend(reset.map(Step::Execute));
        self.steps.push_back(Step::Scan);
    }

    /// Queues the statements that apply the scanned rows of the source as inserts.
    fn plan_backfill(&mut self, scan: &Reply, cx: &PartContext<'_>) -> SqlResult<()> {
        let timestamp = self.target;
        // This node's catalog may already be newer than the one with which the scan was planned.
        let layouts = &self.source_feed(cx)?.layouts;
        let scanned = layouts
            .iter()
            .rfind(|layout| layout.columns.iter().map(|column| &column.name).eq(&scan.columns));
        let version = scanned.or(layouts.last()).map_or(0, |layout| layout.version.number);
        let inserts: Vec<FetchedChange> = stored_rows(scan)
            .iter()
            .map(|row| FetchedChange { timestamp, version, before: None, after: Some(image(row)) })
            .collect();
        let is_chunked = self.sink.accepts_chunks(cx.catalog);
        let chunk_size = if is_chunked { self.batch_limit } else { usize::MAX };
        self.plan_commit(inserts.chunks(chunk_size), version, cx)
    }

    /// Queues the creation of the change feed and the cursor.
    fn plan_setup(&mut self) {
        let source = identifier(&self.subscription.source);
        let (feed, omission) = (self.feed(), self.sink.omission());
        self.steps.extend([
            Step::Create(format!("create changefeed {feed} for {source} omitting {omission}")),
            Step::Create(self.cursor_table.create()),
            Step::Execute(self.cursor_table.initialize()),
            Step::ReadCursor,
        ]);
    }

    /// Continues from the stored cursor: with the set-up if it has no row, with the backfill if
    /// that has not committed, and otherwise with a fetch, unless the standby has been promoted.
    fn resume(&mut self, reply: &Reply) -> SqlResult<()> {
        let Some(row) = reply.rows.first() else {
            self.plan_setup();
            return Ok(());
        };
        let cursor = Cursor::from_row(row).ok_or_else(|| invalid("the cursor is malformed"))?;
        self.position = cursor.position;
        if !cursor.is_backfilled() {
            self.plan_scan(/* reset */ None);
        } else if !cursor.is_promoted {
            self.steps.push_back(Step::Fetch);
        }
        Ok(())
    }

    /// Queues a transaction for the next fetched changes, or a pause and a fetch if none are left.
    fn plan_next_batch(&mut self, cx: &PartContext<'_>) -> SqlResult<()> {
        if let Some(reset) = self.pending_reset(cx)? {
            self.plan_scan(Some(reset));
            return Ok(());
        }
        let fetched = Rc::clone(&self.fetched);
        let applied_count = fetched.partition_point(|change| change.timestamp <= self.position);
        let unapplied = &fetched[applied_count..];
        let mut by_version = unapplied.chunk_by(|left, right| left.version == right.version);
        let unapplied = by_version.next().unwrap_or_default();
        let within_limit = &unapplied[..unapplied.len().min(self.batch_limit)];
        let Some(last) = within_limit.last() else {
            self.steps.extend(self.pause().into_iter().chain([Step::Fetch]));
            return Ok(());
        };
        // A cursor cannot point between changes with the same timestamp, so the batch takes all
        // changes of its last commit, even beyond the limit.
        self.target = last.timestamp;
        let batch_len = unapplied.partition_point(|change| change.timestamp <= self.target);
        self.steps.push_back(Step::Execute("begin".into()));
        self.plan_commit([&unapplied[..batch_len]], last.version, cx)
    }

    /// The pause before the next fetch, unless changes are known to be waiting.
    fn pause(&self) -> Option<Step> {
        (!self.has_more).then_some(Step::Sleep(self.subscription.poll))
    }

    /// Looks up the subscription's feed, and fails unless it follows the source.
    fn source_feed<'c>(&self, cx: &'c PartContext<'_>) -> SqlResult<&'c Feed> {
        let name = self.subscription.feed_name();
        let Some(feed) = cx.catalog.feeds.get(&name) else {
            return Err(invalid(format!("the feed `{name}` does not exist")));
        };
        let (source, table) = (self.subscription.source.as_str(), feed.table.as_str());
        // A feed that is created after a failover rightly follows the promoted standby.
        let follows_standby = cx.deployments.iter().any(|part| {
            part.footprint().copied_table() == Some(source)
                && part.footprint().written_table == Some(table)
        });
        // The feed's name may have been taken, and the feed of a partition covers its whole table.
        if table != source && !follows_standby {
            return Err(invalid(format!("the feed `{name}` follows `{table}`, not `{source}`")));
        }
        Ok(feed)
    }

    /// Queues the rest of a transaction that has begun: the move of the cursor, the statements for
    /// each chunk of changes, and the COMMIT. With `CursorSaving::AtNextPoll`, the cursor moves
    /// afterwards.
    fn plan_commit<'a>(
        &mut self,
        chunks: impl IntoIterator<Item = &'a [FetchedChange]>,
        version: u32,
        cx: &PartContext<'_>,
    ) -> SqlResult<()> {
        self.sink.check(cx.catalog)?;
        let feed = self.source_feed(cx)?;
        let layout = feed.layout_of(version).ok_or_else(|| invalid("the feed belongs to an index"));
        let columns = Column::all_of(feed, layout?);
        self.attempt = AttemptId(cx.now());
        if self.saving == CursorSaving::WithEffects {
            self.steps.push_back(Step::AdvanceCursor);
        }
        let mut rows = Vec::new();
        for chunk in chunks {
            let delta = Delta::new(chunk, &columns)?;
            rows.extend_from_slice(&delta.counted);
            let statements = self.sink.statements(cx.catalog, &columns, &delta)?;
            self.steps.extend(statements.into_iter().map(Step::Execute));
        }
        self.steps.push_back(Step::Commit(rows.into()));
        if self.saving == CursorSaving::AtNextPoll {
            self.steps.extend(self.pause().into_iter().chain([Step::AdvanceCursor, Step::Fetch]));
        }
        Ok(())
    }

    /// Rolls back and starts over after an error. A permanent error also raises an alert.
    fn recover(&mut self, error: &SqlError, cx: &mut PartContext<'_>) {
        // A batch that is too large for the statement timeout would fail on every retry.
        if error.state == SqlState::QueryCanceled {
            self.batch_limit = self.batch_limit.div_ceil(2);
        }
        let awaits_setup = error.state == SqlState::UndefinedTable
            && cx.now().since(self.started_at) < SETUP_GRACE;
        if !is_transient(error) && !awaits_setup {
            cx.trace(FeedEvent::Failed);
            self.sink.report(Health::Blocked(format!("{error}")), cx);
            if self.last_reported != Some(error.state) {
                self.last_reported = Some(error.state);
                let name = &self.subscription.name;
                cx.report_error(format!("`{name}` cannot apply changes: {error}"));
            }
        }
        self.start_over();
        self.steps.push_front(Step::Rollback);
    }

    /// Pauses, and then resumes from the stored cursor, which another worker may have moved.
    fn start_over(&mut self) {
        self.fetched = Rc::default();
        let pause = Step::Sleep(self.subscription.poll.min(MAX_RETRY_DELAY));
        self.steps = [pause, Step::ProbeSource, Step::ReadCursor].into();
    }
}

/// A transient error, after which the pipeline rereads the cursor without raising an alert.
fn cursor_moved() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "the cursor has moved")
}

impl Part for Pipeline {
    fn on_result(&mut self, _: u64, result: PartResult, cx: &mut PartContext<'_>) {
        if let Err(error) = self.finish_step(result, cx) {
            self.recover(&error, cx);
        }
        self.start_step(cx);
    }

    fn on_timer(&mut self, _: u64, cx: &mut PartContext<'_>) {
        self.steps.pop_front();
        self.start_step(cx);
    }
}
