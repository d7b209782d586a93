//! A consumer runs SQL for each batch of changes, to maintain read tables, timelines and rankings.
//!
//! The user's statements see the batch as two *transition tables*, `deleted` and `inserted`, as a
//! statement-level trigger does. For example,
//! `insert into authored select author, id from inserted` adds each new post to a table of posts by
//! author. The consumer defines these tables by prepending CTEs that contain the batch's rows as
//! literals.
//!
//! `exactly-once-effects` adds up the checksums of the batches that committed. Whenever the cursor
//! moves, the sum must have grown by the source's changes over that span, and at the end it must
//! equal the source as of the cursor (see `progress`). A repeated batch counts twice, and so breaks
//! the sum.
//!
//! The parent module defines *source*, *batch*, *cursor* and *backfill*, and the crate root defines
//! *standby*.

use super::delta::{Checksum, Column, Delta, column_list, values_clause};
use super::pipeline::{CursorSaving, Pipeline, Sink};
use super::progress::Progress;
use super::subscription::{self, Subscription};
use super::{FeedEvent, Redirected};
use crate::bugs::PartBug;
use crate::{
    ClusterOptions, Deployment, Observation, Observer, Part, PartContext, PartKind, PartSpec,
    Status, Tables, Verdict, parse_quoted_sql,
};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Time, command_doc};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{find_identifier, parse, prepend_ctes};
use shardlab_sql::shard::Change;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::{Dialect, SqlResult, Value};

const INVARIANT: &str = "exactly-once-effects";

const OWN_OPTIONS: &[KeywordDoc] = &[
    (
        "apply",
        "SQL to run per batch, over the tables `inserted` and `deleted`: \
         apply \"insert into authored select author, id from inserted\"",
    ),
    ("at-least-once", "saves the cursor at the next poll, so that a crash can repeat a batch"),
];

const OPTIONS: &[KeywordDoc] = concat_keywords!(subscription::OPTIONS, OWN_OPTIONS);

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "consumer",
        "applies a table's change feed to other tables",
        "consumer by_author, from posts, apply \"insert into authored select author, id from \
         inserted\""
    ),
    title: "Change feed consumer",
    example: "consumer by_author, from posts, \
              apply \"insert into authored select author, id from inserted\"",
    requires: "1 worker",
    options: OPTIONS,
    metrics: &[
        MetricDoc::time(
            "consumer-lag",
            "peak age of a commit that a consumer or standby had not applied",
            "the derived table was up to {value} behind",
        ),
        MetricDoc::count(
            "consumer-backlog",
            "row changes that consumers and standbys have yet to apply",
            "{count} [change was|changes were] still waiting to be applied",
        ),
        MetricDoc::count(
            "changes-applied",
            "row changes that consumers and standbys have applied",
            "the worker applied {count} change[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "a consumer's committed batches add up to its source table as of its cursor",
        held: "every consumed change took effect exactly once",
        violated: "a consumer skipped or repeated a change",
    }],
    events: &[],
    parse: parse_consumer,
};

/// The settings of a `consumer` command.
#[derive(Debug)]
struct Consumer {
    subscription: Subscription,
    /// The statements of `apply`, which run in this order for each batch.
    statements: Vec<String>,
    /// Whether the cursor is saved after a batch's transaction, instead of within it.
    at_least_once: bool,
}

fn parse_consumer(name: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let (mut statements, mut at_least_once) = (Vec::new(), false);
    let subscription = Subscription::parse(name, reader, OPTIONS, |option, reader| {
        match option {
            "apply" => statements.extend(parse_writes(reader)?),
            _ => at_least_once = true,
        }
        Ok(())
    })?;
    if statements.is_empty() {
        return reader.expected_next("`, apply` and the SQL to run for each batch");
    }
    Ok(Rc::new(Consumer { subscription, statements, at_least_once }))
}

/// Reads the SQL of one `apply` option, and splits it into its statements.
fn parse_writes(reader: &mut Reader<'_, '_>) -> ParseResult<Vec<String>> {
    let (text, mut writes) = (parse_quoted_sql(reader)?, Vec::new());
    for (statement, span) in parse(&text, Dialect::Postgres).unwrap_or_default() {
        let is_write =
            matches!(statement, Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_));
        if !is_write {
            return reader.fail("`apply` takes only INSERT, UPDATE and DELETE".into());
        }
        writes.extend(text.get(span.start as usize..span.end as usize).map(String::from));
    }
    Ok(writes)
}

/// The CTE that defines the table `name` with the given rows of literals. VALUES cannot be empty,
/// so an empty table is a query that has the right column types and returns nothing.
fn transition_table(name: &str, columns: &[Column], rows: &[Vec<String>]) -> String {
    let query = if rows.is_empty() {
        let nulls: Vec<String> =
            columns.iter().map(|column| column.typed_literal(&Value::Null)).collect();
        format!("select {} where false", nulls.join(", "))
    } else {
        // The planner joins constant VALUES to a full scan on every shard. A subquery places the
        // rows at the gateway, from where they can drive index lookups.
        let mut rows = rows.to_vec();
        rows[0][0] = format!("(select {})", rows[0][0]);
        values_clause(&rows)
    };
    format!("{name} ({}) as ({query})", column_list(columns))
}

/// Prepends to `sql` the transition tables that it names. Returns `None` if all of those are empty,
/// in which case the statement is skipped. A statement that names neither table always runs.
fn bind(sql: &str, columns: &[Column], delta: &Delta) -> Option<String> {
    let mut tables = Vec::from([("deleted", &delta.deleted), ("inserted", &delta.inserted)]);
    tables.retain(|(name, _)| !find_identifier(sql, name).is_empty());
    if tables.is_empty() {
        return Some(sql.into());
    }
    if tables.iter().all(|(_, rows)| rows.is_empty()) {
        return None;
    }
    let ctes: Vec<String> =
        tables.iter().map(|(name, rows)| transition_table(name, columns, rows)).collect();
    Some(prepend_ctes(&ctes.join(", "), sql))
}

impl Sink for Consumer {
    fn statements(&self, _: &Catalog, columns: &[Column], delta: &Delta) -> SqlResult<Vec<String>> {
        Ok(self.statements.iter().filter_map(|sql| bind(sql, columns, delta)).collect())
    }
}

impl PartSpec for Consumer {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        self.subscription.misconfiguration(cluster)
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        self.subscription.conflict(other)
    }

    fn user_statements(&self) -> Vec<&String> {
        self.statements.iter().collect()
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if !cx.is_worker() {
            return None;
        }
        let saving = if self.at_least_once || cx.config.has_bug(PartBug::CursorAfterEffects) {
            CursorSaving::AtNextPoll
        } else {
            CursorSaving::WithEffects
        };
        let sink = Rc::<Self>::clone(&self);
        Some(Box::new(Pipeline::start(&self.subscription, sink, saving, cx)))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(ConsumerObserver {
            progress: Progress::new(&self.subscription),
            spec: self,
            in_doubt: BTreeMap::new(),
            delivered: Checksum::default(),
            delivered_at_cursor: Checksum::default(),
            wrong_move_seq: None,
            latest_attempt: Time::ZERO,
            commits: CowLog::default(),
            is_source_rewritten: false,
            earlier_violation: None,
            reads_standby: false,
            standby: None,
            standby_changes: 0,
        })
    }
}

/// One shard's share of a commit by the consumer.
#[derive(Clone, Copy, Debug)]
struct Commit {
    txn: TxnId,
    timestamp: Timestamp,
    /// The trace event at which the shard applied its share.
    seq: u32,
    /// The batch whose COMMIT was the last to be sent.
    attempt: Time,
    writes_cursor: bool,
}

/// Derives the metrics of a consumer from the trace, and checks `exactly-once-effects`.
#[derive(Clone, Debug)]
struct ConsumerObserver {
    spec: Rc<Consumer>,
    progress: Progress,
    /// The checksums of the batches whose COMMIT was sent, by the start time of each attempt. A
    /// batch leaves once the reply or the cursor's row proves that it committed.
    in_doubt: BTreeMap<Time, Checksum>,
    /// The sum of the checksums of all batches that are known to have committed.
    delivered: Checksum,
    /// The value of `delivered` when the cursor last changed its position.
    delivered_at_cursor: Checksum,
    /// The first trace event at which the cursor moved over other changes than were delivered.
    wrong_move_seq: Option<u32>,
    /// The start time of the latest batch whose COMMIT was sent.
    latest_attempt: Time,
    commits: CowLog<Commit>,
    /// Whether a schema change has altered the source's rows, after which no checksum matches.
    is_source_rewritten: bool,
    /// The violation that was evident when a schema change rewrote the source.
    earlier_violation: Option<Verdict>,
    /// A standby replaced the source before the backfill, so the consumer may have read either
    /// table.
    reads_standby: bool,
    /// The promoted standby of the source. The consumer's feed lacks the changes to it.
    standby: Option<Rc<str>>,
    /// The number of row changes that `standby` has received since its promotion.
    standby_changes: usize,
}

impl ConsumerObserver {
    /// Adds a batch to `delivered`. Further evidence of the same commit has no effect.
    fn on_committed(&mut self, attempt: Time) {
        self.delivered.add(self.in_doubt.remove(&attempt).unwrap_or_default());
    }

    /// Checks the moves of the cursor from number `first` on against the batches delivered
    /// meanwhile.
    fn check_moves(&mut self, first: usize, seq: u32) {
        let mut expected = core::mem::replace(&mut self.delivered_at_cursor, self.delivered);
        for cursor_move in self.progress.moves.iter_from(first) {
            expected.add(cursor_move.changes);
        }
        // The backfill is no move. Only the comparison at the end covers it.
        if self.progress.moves.len() > first && expected != self.delivered {
            self.wrong_move_seq.get_or_insert(seq);
        }
    }

    /// Compares the batches with the rows of the source under the catalog `version`.
    fn find_violation(&self, tables: Tables<'_>, version: Timestamp) -> Option<Verdict> {
        let Subscription { name, source, .. } = &self.spec.subscription;
        let expected = self.progress.source_at_cursor(tables, version);
        if expected != self.delivered {
            let rows = pluralize(self.delivered.rows, "row");
            let text =
                format!("{name} applied {rows} that differ from the {} of {source}", expected.rows);
            return Some(Verdict::Violated(text, self.wrong_move_seq));
        }
        if self.wrong_move_seq.is_some() {
            let text = format!(
                "{name} repeated or skipped changes of {source}, which later ones cancelled"
            );
            return Some(Verdict::Violated(text, self.wrong_move_seq));
        }
        let Commit { txn, seq, .. } = self.unrecorded_commit(tables)?;
        let text = format!("{name} committed a batch in transaction {txn} without recording it");
        Some(Verdict::Violated(text, Some(*seq)))
    }

    /// A commit of effects that neither the cursor nor a reply recorded. It is missing from
    /// `delivered`, and the consumer has no choice but to repeat it.
    fn unrecorded_commit(&self, tables: Tables<'_>) -> Option<&Commit> {
        let with_cursor = self.commits.iter_from(0).filter(|commit| commit.writes_cursor);
        let recorded: BTreeSet<TxnId> = with_cursor.map(|commit| commit.txn).collect();
        let settled_before = tables.settled_before();
        self.commits.iter_from(0).find(|commit| {
            commit.timestamp < settled_before
                && !recorded.contains(&commit.txn)
                && self.in_doubt.contains_key(&commit.attempt)
        })
    }
}

impl Observer for ConsumerObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        let (position, move_count) = (self.progress.cursor.position, self.progress.moves.len());
        self.progress.observe(meta.at, observation);
        match observation {
            Observation::Own(event) => match event.get::<FeedEvent>().copied() {
                Some(FeedEvent::Committing { attempt, checksum }) => {
                    self.in_doubt.insert(attempt, checksum);
                    self.latest_attempt = attempt;
                }
                Some(FeedEvent::Committed { attempt }) => self.on_committed(attempt),
                _ => {}
            },
            Observation::Committed { changes, .. } => {
                if let Some(standby) = &self.standby {
                    let missed = changes.iter().filter(|change| change.table == *standby);
                    self.standby_changes += missed.count();
                }
                self.on_committed(self.progress.cursor.attempt);
                if self.progress.cursor.position != position {
                    self.check_moves(move_count, meta.seq);
                }
            }
            Observation::OtherPart(event) => {
                if let Some(event) = event.get::<Redirected>()
                    && *event.from == *self.progress.source
                {
                    self.reads_standby |= !self.progress.cursor.is_backfilled();
                    self.standby = Some(Rc::clone(&event.to));
                }
            }
            _ => {}
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, txn: TxnId, changes: &[Rc<Change>]) {
        let Some(first) = changes.first() else { return };
        let cursor_table = &self.progress.cursor_table;
        self.commits.push(Commit {
            txn,
            timestamp: first.timestamp,
            seq: meta.seq,
            attempt: self.latest_attempt,
            writes_cursor: changes.iter().any(|change| *change.table == **cursor_table),
        });
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let old_version = self.progress.on_schema_change(tables);
        if !self.is_source_rewritten && self.progress.is_rewritten(tables, &self.progress.source) {
            self.is_source_rewritten = true;
            self.earlier_violation = self.find_violation(tables, old_version);
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        self.progress.metric(keyword, now)
    }

    fn is_backfilling(&self) -> bool {
        !self.progress.cursor.is_backfilled()
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != INVARIANT || self.spec.at_least_once {
            return None;
        }
        if self.reads_standby {
            return Some(Verdict::Untested("a standby replaced the source before the first batch"));
        }
        let Subscription { name, source, .. } = &self.spec.subscription;
        let rows = pluralize(self.delivered.rows, "row");
        let mut matched = format!("the batches of {name} add up to the {rows} of {source}");
        if self.standby_changes > 0 {
            let changes = pluralize(self.standby_changes, "change");
            matched += &format!(", but its feed lacks {changes} to the promoted standby");
        }
        if let Some(violation) = &self.earlier_violation {
            return Some(violation.clone());
        }
        if let Some(reason) = self.progress.evidence_gap(tables) {
            return Some(Verdict::Untested(reason));
        }
        let violation = self.find_violation(tables, tables.catalog().version);
        Some(violation.unwrap_or_else(|| self.progress.verdict_on_match(matched, tables.now())))
    }

    fn status(&self, now: Time) -> Status {
        self.progress.status(now)
    }
}
