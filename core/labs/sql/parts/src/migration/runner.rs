//! The worker's side of a migration: runs the steps, and survives errors and crashes.
//!
//! The backfill runs in waves. For example, with 16 shards and `wave 4`, the worker backfills s0 to
//! s3 at the same time, saves a checkpoint in the table `schema_migrations`, and goes on to s4 to
//! s7. The step ends with the wave that names a shard that does not exist.
//!
//! Every statement is idempotent, so errors are retried, and a restarted worker repeats the step or
//! wave at its last checkpoint. An ALTER TABLE that timed out may go on as a job of the database,
//! in which case its repetition finds nothing left to do.
//!
//! The parent module explains the steps, and defines *release* and *wave*. The crate root defines
//! *token* and *tick*.

use super::event::{Deploy, Event, Refused};
use super::rewrite::needs_cast;
use super::{CHECKPOINT_TABLE, Migration, Release, Step};
use crate::bugs::PartBug;
use crate::shape::literal;
use crate::{Part, PartContext, PartResult, Payload};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_sql::catalog::{Catalog, Column};
use shardlab_sql::value::Row;
use shardlab_sql::{Reply, SqlError, SqlState, Value};

/// The token of a statement on the whole cluster. A per-shard statement uses its shard's number.
const CLUSTER_TOKEN: u64 = u64::MAX;
/// Repeats the request for a release until `clients` acknowledges it.
const DEPLOY_TIMER: u64 = u64::MAX - 1;
/// Repeats `Refused` until `clients` acknowledges it.
const REFUSAL_TIMER: u64 = u64::MAX - 2;
/// The interval of `DEPLOY_TIMER`, as a share of a tick.
const DEPLOY_INTERVAL_PERCENT: u32 = 25;
/// The pause before a retry grows by one tick with each failure, up to this limit.
const MAX_BACKOFF_TICKS: u64 = 5;

const CHECKPOINT_COLUMNS: &str = "name text primary key, step int, next_shard int";
/// The step in the checkpoint of a migration that was refused, and must therefore never begin.
const REFUSED_STEP: i64 = -1;

/// The reason for a statement, which decides what follows its reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    CreateCheckpoints,
    LoadCheckpoint,
    SaveCheckpoint,
    SaveRefusal,
    /// Retried until the table and its old column exist.
    AwaitTable,
    /// The only statement of a step that changes the schema.
    AlterTable,
    /// Searches all shards for rows that the backfill has missed.
    Verify,
    /// Finds the rows of one shard's next backfill batch.
    SelectBatch,
    /// The UPDATE of one backfill batch. A batch that is not full is the shard's last.
    WriteBatch {
        is_last: bool,
    },
}

/// A statement that is running or waiting to be retried.
#[derive(Clone, Debug)]
struct Task {
    purpose: Purpose,
    sql: Rc<str>,
    failures: u64,
}

/// The state machine that drives a migration on its home worker.
#[derive(Clone, Debug, Default)]
pub(super) struct Runner {
    spec: Rc<Migration>,
    step_index: usize,
    /// The first shard of the current wave.
    next_shard: u64,
    /// The wave has gone past the last shard. Resharding can add shards at any time.
    is_last_wave: bool,
    /// The unfinished statements by token.
    tasks: BTreeMap<u64, Task>,
    /// Whether a permanent error has raised an alert. Later ones are retried silently.
    has_reported: bool,
}

impl Runner {
    pub(super) fn start(spec: Rc<Migration>, cx: &mut PartContext<'_>) -> Self {
        let mut runner = Self { spec, ..Self::default() };
        // An unsharded table can be created while other shards are down.
        let sql = format!(
            "create table if not exists {CHECKPOINT_TABLE} ({CHECKPOINT_COLUMNS}) shard by none"
        );
        runner.run(CLUSTER_TOKEN, Purpose::CreateCheckpoints, sql, cx);
        runner
    }

    fn step(&self) -> Step {
        self.spec.steps.get(self.step_index).copied().unwrap_or(Step::Done)
    }

    /// Each shard of a wave has its own session. A statement on the whole cluster runs alone, and
    /// so can use the first.
    fn session(&self, token: u64) -> u32 {
        if token == CLUSTER_TOKEN { 0 } else { (token % self.spec.wave) as u32 }
    }

    /// Sends a statement to the shard whose number is `token`, or to the whole cluster.
    fn run(&mut self, token: u64, purpose: Purpose, sql: String, cx: &mut PartContext<'_>) {
        let sql: Rc<str> =
            if token == CLUSTER_TOKEN { sql } else { format!("on shard s{token} {sql}") }.into();
        cx.execute(self.session(token), Rc::clone(&sql), token);
        self.tasks.insert(token, Task { purpose, sql, failures: 0 });
    }

    /// The condition that selects the rows that the backfill has yet to copy.
    ///
    /// During dual writes, the condition compares the two columns. Testing for NULL would miss a
    /// row that a transaction of the original release has overwritten after a dual write, because
    /// its new column is stale instead.
    ///
    /// Under any other release, as a scenario's own order of steps may have it, the condition only
    /// tests for NULL. For example, the original release keeps making the columns differ, so a
    /// backfill that compared them would never end.
    fn needs_copy(&self, cx: &PartContext<'_>) -> String {
        let Migration { old, new, new_type, steps, .. } = &*self.spec;
        let deployed = steps.iter().take(self.step_index).filter_map(|step| match step {
            Step::Deploy(release) => Some(*release),
            _ => None,
        });
        if deployed.max() == Some(Release::DualWrite)
            && !cx.config.has_bug(PartBug::BackfillStaleValues)
        {
            // Every type can be compared as text, even one without an equality, such as JSON.
            format!("{new}::text is distinct from cast({old} as {new_type})::text")
        } else {
            format!("{new} is null and {old} is not null")
        }
    }

    /// The query for one batch of the rows that have yet to be copied.
    fn batch_query(&self, cx: &PartContext<'_>) -> String {
        let Migration { table, old, batch, .. } = &*self.spec;
        let condition = self.needs_copy(cx);
        format!("select rowid, {old} from {table} where {condition} limit {batch}")
    }

    fn alter_table(&mut self, action: &str, cx: &mut PartContext<'_>) {
        let sql = format!("alter table {} {action}", self.spec.table);
        self.run(CLUSTER_TOKEN, Purpose::AlterTable, sql, cx);
    }

    /// Runs the current step, or the current wave of the backfill.
    fn run_step(&mut self, cx: &mut PartContext<'_>) {
        let spec = Rc::clone(&self.spec);
        let Migration { old, new, .. } = &*spec;
        match self.step() {
            Step::Expand => {
                self.run(CLUSTER_TOKEN, Purpose::AlterTable, spec.expand_statement(), cx);
            }
            Step::Backfill => {
                for shard in self.next_shard..self.next_shard + spec.wave {
                    self.run(shard, Purpose::SelectBatch, self.batch_query(cx), cx);
                }
            }
            Step::Verify => self.run(CLUSTER_TOKEN, Purpose::Verify, self.batch_query(cx), cx),
            Step::SetNotNull => self.alter_table(&format!("alter column {new} set not null"), cx),
            Step::DropNotNull => self.alter_table(&format!("alter column {old} drop not null"), cx),
            Step::Contract => self.alter_table(&format!("drop column if exists {old}"), cx),
            Step::Deploy(release) => {
                let catalog = Rc::new(cx.catalog.clone());
                cx.send(cx.config.clients, Deploy { release, catalog });
                cx.set_timer(DEPLOY_TIMER, cx.config.tick.scaled(DEPLOY_INTERVAL_PERCENT));
            }
            Step::Done => {}
        }
    }

    /// The migrated table's column of this name, as far as the worker knows.
    fn column<'c>(&self, name: &str, catalog: &'c Catalog) -> Option<&'c Column> {
        let table = catalog.tables.get(&self.spec.table)?;
        table.columns.get(table.column_position(name)?)
    }

    fn enter_step(&mut self, index: usize, cx: &mut PartContext<'_>) {
        self.step_index = index;
        let is_not_null = self.column(&self.spec.old, cx.catalog).is_some_and(|old| old.not_null);
        while !is_not_null && matches!(self.step(), Step::SetNotNull | Step::DropNotNull) {
            self.step_index += 1;
        }
        self.next_shard = 0;
        self.is_last_wave = false;
        cx.trace(Event::Started(self.step()));
        self.save_checkpoint(cx);
    }

    /// Moves on to the next wave or step, once every shard of the current wave has finished.
    fn finish_shard(&mut self, cx: &mut PartContext<'_>) {
        if !self.tasks.is_empty() {
            return;
        }
        if self.is_last_wave {
            self.enter_step(self.step_index + 1, cx);
        } else {
            self.next_shard += self.spec.wave;
            self.save_checkpoint(cx);
        }
    }

    /// Stores the current step and wave, which begins when the reply arrives. The checkpoint never
    /// moves back, because a statement from before a crash can arrive late.
    fn save_checkpoint(&mut self, cx: &mut PartContext<'_>) {
        let (table, step, shard) = (&self.spec.table, self.step_index, self.next_shard);
        let sql = format!(
            "insert into {CHECKPOINT_TABLE} as m values ('{table}', {step}, {shard}) \
             on conflict (name) do update set step = {step}, next_shard = {shard} \
             where (m.step, m.next_shard) < ({step}, {shard})"
        );
        self.run(CLUSTER_TOKEN, Purpose::SaveCheckpoint, sql, cx);
    }

    /// Reads the checkpoint of an earlier run. FOR UPDATE rules out a stale follower read.
    fn load_checkpoint(&mut self, cx: &mut PartContext<'_>) {
        let table = &self.spec.table;
        let sql = format!(
            "select step, next_shard from {CHECKPOINT_TABLE} where name = '{table}' for update"
        );
        self.run(CLUSTER_TOKEN, Purpose::LoadCheckpoint, sql, cx);
    }

    /// Continues from the checkpoint. Without one, the migration is new and waits for its table.
    fn resume(&mut self, checkpoint: Option<&Row>, cx: &mut PartContext<'_>) {
        if matches!(checkpoint.and_then(|row| row.first()), Some(Value::Integer(REFUSED_STEP))) {
            return announce_refusal(cx);
        }
        if let Some(&[Value::Integer(step @ 0..), Value::Integer(shard @ 0..)]) =
            checkpoint.map(|row| &row[..])
        {
            self.step_index = step as usize;
            self.next_shard = shard as u64;
            cx.trace(Event::Resumed(self.step(), self.next_shard));
            return self.run_step(cx);
        }
        let sql = format!("explain select {} from {}", self.spec.old, self.spec.table);
        self.run(CLUSTER_TOKEN, Purpose::AwaitTable, sql, cx);
    }

    /// Takes the first step, unless the table's definition rules out the migration.
    ///
    /// A refusal is stored like a checkpoint. Otherwise a restarted worker could find the obstacle
    /// gone, and go on to drop a column that the user was told would stay.
    fn begin(&mut self, cx: &mut PartContext<'_>) {
        let name = &self.spec.table;
        match self.spec.obstacle(cx.catalog) {
            Some(obstacle) => {
                cx.report_error(format!("refused to migrate {name}: {obstacle}"));
                let sql = format!(
                    "insert into {CHECKPOINT_TABLE} values ('{name}', {REFUSED_STEP}, 0) \
                     on conflict (name) do nothing"
                );
                self.run(CLUSTER_TOKEN, Purpose::SaveRefusal, sql, cx);
            }
            None => self.enter_step(0, cx),
        }
    }

    /// Makes `value`, an expression of the old column's type, assignable to the new column.
    fn convert(&self, value: &str, cx: &PartContext<'_>) -> String {
        let Migration { old, new, new_type, .. } = &*self.spec;
        match self.column(old, cx.catalog).zip(self.column(new, cx.catalog)) {
            Some((source, target)) if needs_cast(source, target) => {
                format!("cast({value} as {new_type})")
            }
            _ => value.into(),
        }
    }

    /// Copies the selected rows to the new column. The UPDATE rereads each row under its lock, so
    /// it cannot undo a concurrent dual write.
    fn write_batch(&mut self, shard: u64, rows: &[Row], cx: &mut PartContext<'_>) {
        let Migration { table, old, new, batch, .. } = &*self.spec;
        let ids = Vec::from_iter(rows.iter().map(|row| literal(&row[0]))).join(", ");
        let sql = if cx.config.has_bug(PartBug::BackfillStaleValues) {
            // The planted bug writes the values that the SELECT saw, which may be outdated.
            let arm = |row: &Row| format!("when {} then {}", literal(&row[0]), literal(&row[1]));
            let arms = Vec::from_iter(rows.iter().map(arm)).join(" ");
            let value = self.convert(&format!("case rowid {arms} end"), cx);
            format!("update {table} set {new} = {value} where rowid in ({ids})")
        } else {
            let (value, condition) = (self.convert(old, cx), self.needs_copy(cx));
            format!("update {table} set {new} = {value} where rowid in ({ids}) and {condition}")
        };
        let is_last = (rows.len() as u64) < *batch;
        self.run(shard, Purpose::WriteBatch { is_last }, sql, cx);
    }

    fn on_reply(&mut self, token: u64, purpose: Purpose, reply: &Reply, cx: &mut PartContext<'_>) {
        match purpose {
            Purpose::CreateCheckpoints => self.load_checkpoint(cx),
            Purpose::LoadCheckpoint => self.resume(reply.rows.first(), cx),
            Purpose::AwaitTable => self.begin(cx),
            Purpose::SaveCheckpoint => self.run_step(cx),
            // The stored row decides, since a checkpoint from before a crash may have come first.
            Purpose::SaveRefusal => self.load_checkpoint(cx),
            Purpose::AlterTable => self.enter_step(self.step_index + 1, cx),
            Purpose::Verify if reply.rows.is_empty() => self.enter_step(self.step_index + 1, cx),
            // Some rows were missed, so the backfill, which always precedes `Verify`, runs again.
            Purpose::Verify => self.enter_step(self.step_index - 1, cx),
            Purpose::SelectBatch if reply.rows.is_empty() => self.finish_shard(cx),
            Purpose::SelectBatch => self.write_batch(token, &reply.rows, cx),
            Purpose::WriteBatch { is_last } => {
                let rows = reply.command_tag.trim_start_matches("UPDATE ").parse().unwrap_or(0);
                cx.trace(Event::Backfilled { shard: token, rows });
                if is_last {
                    self.finish_shard(cx);
                } else {
                    self.run(token, Purpose::SelectBatch, self.batch_query(cx), cx);
                }
            }
        }
    }

    /// Schedules a retry, unless the error shows that the statement's work is done.
    fn on_error(&mut self, token: u64, mut task: Task, error: &SqlError, cx: &mut PartContext<'_>) {
        match (task.purpose, error.state) {
            // The shard does not exist, so this wave has passed the last one.
            (_, SqlState::UndefinedObject) if token != CLUSTER_TOKEN => {
                self.is_last_wave = true;
                return self.finish_shard(cx);
            }
            // The scenario may create the table later.
            (Purpose::AwaitTable, SqlState::UndefinedTable) => {}
            _ if crate::is_transient(error) || self.has_reported => cx.trace(Event::Retried),
            _ => {
                self.has_reported = true;
                cx.report_error(format!("cannot migrate {}: {}", self.spec.table, error.message));
            }
        }
        task.failures += 1;
        cx.set_timer(token, cx.config.ticks(task.failures.min(MAX_BACKOFF_TICKS)));
        self.tasks.insert(token, task);
    }
}

fn announce_refusal(cx: &mut PartContext<'_>) {
    cx.send(cx.config.clients, Refused);
    cx.set_timer(REFUSAL_TIMER, cx.config.tick);
}

impl Part for Runner {
    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(task) = self.tasks.remove(&token) else { return };
        match result {
            // Since the migration began, the table has gained a column called `rowid`. The batch
            // then holds that column's values instead of row IDs.
            Ok(_)
                if matches!(task.purpose, Purpose::SelectBatch)
                    && cx.is_row_id_hidden(&self.spec.table) =>
            {
                let error = SqlError::new(SqlState::FeatureNotSupported, super::ROW_IDS_HIDDEN);
                self.on_error(token, task, &error, cx);
            }
            Ok(reply) => self.on_reply(token, task.purpose, &reply, cx),
            Err(error) => self.on_error(token, task, &error, cx),
        }
    }

    fn on_message(&mut self, _: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        if message.get::<Refused>().is_some() {
            return cx.cancel_timer(REFUSAL_TIMER);
        }
        // `clients` echoes a release once it is deployed. While a task is still saving the
        // checkpoint, the step has not begun, and cannot end.
        let deployed = message.get::<Deploy>().map(|echo| Step::Deploy(echo.release));
        if deployed == Some(self.step()) && self.tasks.is_empty() {
            cx.cancel_timer(DEPLOY_TIMER);
            self.enter_step(self.step_index + 1, cx);
        }
    }

    fn on_timer(&mut self, token: u64, cx: &mut PartContext<'_>) {
        if let Some(task) = self.tasks.get(&token) {
            cx.execute(self.session(token), Rc::clone(&task.sql), token);
        } else if token == REFUSAL_TIMER {
            announce_refusal(cx);
        } else if token == DEPLOY_TIMER && self.tasks.is_empty() {
            self.run_step(cx);
        }
    }
}
