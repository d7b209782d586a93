//! A standby is an asynchronous copy of a table that takes over when the table is lost.
//!
//! A worker follows the source's change feed, and `copier` applies each batch to the copy. Writes
//! to the source do not wait for the copy, so the latest of them can be lost when `failover`
//! promotes it. This module has the settings and the observer.
//!
//! `consistent-standby` compares checksums (see `progress`). Each transaction that moves the cursor
//! must change the copy as the source changed over that span, and the final copy must equal the
//! source as of the cursor, apart from the writes that it received after its promotion. Before the
//! promotion, any other change to the filled copy is a violation, because the copy cannot equal the
//! source both before and after it.
//!
//! The parent module defines *source*, *batch* and *cursor*, and the crate root defines *untested*.

use super::FeedEvent;
use super::copier::Copier;
use super::delta::Checksum;
use super::failover::{Follower, Monitor};
use super::lost_writes::LostWrites;
use super::pipeline::{CursorSaving, Pipeline};
use super::progress::{Progress, table_checksum};
use super::subscription::{self, Subscription};
use crate::bugs::PartBug;
use crate::shape::identifier;
use crate::{
    ClusterOptions, Deployment, Observation, Observer, Part, PartContext, PartKind, PartSpec,
    Status, Tables, Verdict, parse_quoted_sql,
};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, Time, command_doc};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::{Timestamp, TxnId};

const INVARIANT: &str = "consistent-standby";

const OWN_OPTIONS: &[KeywordDoc] = &[
    ("into", "an empty table with the same columns, placed on other shards: into posts_copy"),
    ("promote-after", "how long the source must be unavailable: promote-after 1s"),
    ("probe", "the health check of the source: probe \"select 1 from posts where id = 1\""),
];

const OPTIONS: &[KeywordDoc] = concat_keywords!(subscription::OPTIONS, OWN_OPTIONS);

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "standby",
        "copies a table asynchronously, and fails over to the copy",
        "standby spare, from posts, into posts_copy"
    ),
    title: "Standby",
    example: "standby spare, from posts, into posts_copy",
    requires: "1 worker",
    options: OPTIONS,
    metrics: &[
        MetricDoc::count(
            "standby-promotions",
            "standbys that have replaced their source",
            "{count} [standby was|standbys were] promoted",
        ),
        MetricDoc::count(
            "standby-lost-writes",
            "acknowledged transactions that a promoted standby lacks",
            "the promoted standby lacked {count} acknowledged write[s]",
        ),
        MetricDoc::time(
            "standby-recovery-time",
            "time from the source's last answered probe to the first write on its promoted standby",
            "failing over to the standby took {value}",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "apart from writes after its promotion, a standby equals its source as of its cursor",
        held: "the standby was an exact copy of an earlier state",
        violated: "the standby diverged from its source",
    }],
    events: &[("standby-promoted", "a standby replaces its source table")],
    parse: parse_standby,
};

/// The settings of a `standby` command.
#[derive(Debug)]
pub(super) struct Standby {
    pub(super) subscription: Subscription,
    /// The table that receives the rows, and that replaces the source after a promotion.
    pub(super) copy: String,
    /// The query whose answer shows that the source is available.
    pub(super) probe: String,
    /// How long the cursor must answer while the probe does not, before the copy is promoted.
    pub(super) promote_after: Duration,
}

fn parse_standby(name: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let (mut copy, mut probe, mut promote_after) = (None, None, Duration::seconds(1));
    let subscription = Subscription::parse(name, reader, OPTIONS, |option, reader| {
        match option {
            "into" => copy = Some(reader.word("a table")?.to_lowercase()),
            "probe" => probe = Some(String::from(&*parse_quoted_sql(reader)?)),
            _ => promote_after = reader.interval("a failure detection timeout")?,
        }
        Ok(())
    })?;
    let Some(copy) = copy.filter(|copy| *copy != subscription.source) else {
        return reader.fail("a standby needs a second table, as in `into posts_copy`".into());
    };
    let probe = probe
        .unwrap_or_else(|| format!("select 1 from {} limit 1", identifier(&subscription.source)));
    Ok(Rc::new(Standby { subscription, copy, probe, promote_after }))
}

impl PartSpec for Standby {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        if cluster.groups == 1 {
            return Some("a standby would fail together with its source; use `2 groups`".into());
        }
        if cluster.follow_the_sun.is_some() {
            return Some("`follow-the-sun` could move a standby to its source's machine".into());
        }
        self.subscription.misconfiguration(cluster)
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        if other.is("migrate-column", &self.subscription.source) {
            return Some("the standby's copy would lack the new column");
        }
        self.subscription.conflict(other)
    }

    fn copied_table(&self) -> Option<&str> {
        Some(&self.subscription.source)
    }

    fn placed_tables(&self) -> Vec<String> {
        let source = self.subscription.source.clone();
        vec![source, self.copy.clone(), self.subscription.cursor_table_name()]
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if cx.is_client() {
            return Some(Box::new(Monitor::start(self, cx)));
        }
        let skips_deletes = cx.config.has_bug(PartBug::StandbySkipsDeletes);
        let copier = Rc::new(Copier { table: self.copy.clone(), skips_deletes });
        let saving = CursorSaving::WithEffects;
        let pipeline =
            cx.is_worker().then(|| Pipeline::start(&self.subscription, copier, saving, cx));
        Some(Box::new(Follower::new(self, pipeline)))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        let progress = Progress::new(&self.subscription);
        Box::new(StandbyObserver {
            copy: self.copy.clone(),
            progress,
            ..StandbyObserver::default()
        })
    }
}

/// One row change that a batch of the worker has made to the copy.
#[derive(Clone, Copy, Debug)]
struct BatchChange {
    committed_at: Timestamp,
    checksum: Checksum,
}

/// Derives the metrics of a standby from the trace, and checks `consistent-standby`.
#[derive(Clone, Debug, Default)]
struct StandbyObserver {
    copy: String,
    progress: Progress,
    lost: LostWrites,
    /// The writes to the copy after its promotion.
    own_writes: Checksum,
    batch_changes: CowLog<BatchChange>,
    /// The latest trace event at which a shard applied a batch.
    batch_seq: Option<u32>,
    /// The first trace event at which another writer changed the filled copy before its promotion.
    foreign_write_seq: Option<u32>,
    /// Whether the checksums could be compared after the latest schema change.
    is_comparable: bool,
    /// The violation that was evident when a schema change ended the comparison.
    earlier_violation: Option<Verdict>,
    /// When the source last answered a probe before the promotion. The recovery time starts here.
    source_seen_at: Option<Time>,
    /// When the promoted copy received its first write. The recovery time ends here.
    recovered_at: Option<Time>,
}

impl StandbyObserver {
    /// Accounts for the changes to the copy that do not come from the worker.
    fn on_changes(&mut self, meta: EventMeta, shard: usize, changes: &[Rc<Change>]) {
        let progress = &self.progress;
        self.lost.prune(progress);
        // The worker's own batches are skipped here, and are recognised by their trace event.
        // Timestamps cannot tell a late batch from a write after the promotion, because a shard
        // that assigns its own timestamps may commit such a write below the promotion.
        if self.batch_seq == Some(meta.seq) {
            return;
        }
        let mut foreign = Checksum::default();
        for change in changes {
            if !progress.is_change_of(&self.copy, shard, change) {
                continue;
            }
            if progress.promotion.is_some() {
                self.own_writes.add_change(change);
                self.recovered_at.get_or_insert(meta.at);
            } else {
                foreign.add_change(change);
            }
        }
        if progress.cursor.is_backfilled() && foreign != Checksum::default() {
            self.foreign_write_seq.get_or_insert(meta.seq);
        }
    }

    /// The commit timestamp of the first batch that changed the copy differently than the source.
    fn first_wrong_batch(&self, tables: Tables<'_>) -> Option<Timestamp> {
        let mut by_commit = BTreeMap::<Timestamp, Checksum>::new();
        for change in self.batch_changes.iter_from(0) {
            by_commit.entry(change.committed_at).or_default().add(change.checksum);
        }
        let settled_before = tables.settled_before();
        let mut moves = self.progress.moves.iter_from(0);
        let wrong = moves.find(|batch| {
            let copied = by_commit.get(&batch.committed_at).copied().unwrap_or_default();
            batch.committed_at < settled_before && copied != batch.changes
        });
        wrong.map(|batch| batch.committed_at)
    }

    /// Checksums compare values by position and as text, so they need identical definitions.
    fn has_other_columns(&self, tables: Tables<'_>) -> bool {
        let columns = |name: &str| {
            let columns =
                tables.catalog().tables.get(name).into_iter().flat_map(|table| &table.columns);
            columns.map(|column| (&column.name, column.data_type, &column.refinement))
        };
        !columns(&self.progress.source).eq(columns(&self.copy))
    }

    /// The reason why a different checksum of the copy would prove nothing.
    fn copy_gap(&self, tables: Tables<'_>) -> Option<&'static str> {
        if self.progress.is_rewritten(tables, &self.copy) {
            return Some("the copy was altered or dropped");
        }
        self.has_other_columns(tables)
            .then_some("the copy's columns differ from the source's in name, type or order")
    }

    /// Compares the rows that the copy and the source had under the catalog `version`.
    fn compare(&self, tables: Tables<'_>, version: Timestamp) -> Verdict {
        let expected = self.progress.source_at_cursor(tables, version);
        let mut copied = table_checksum(tables, &self.copy, version);
        copied.subtract(self.own_writes);
        let copy = &self.copy;
        let rows = format!("the {} copied to {copy}", pluralize(copied.rows, "row"));
        if expected != copied && tables.is_settled() {
            Verdict::Violated(format!("{rows} differed from the source's {}", expected.rows), None)
        } else if let Some(timestamp) = self.first_wrong_batch(tables) {
            let text =
                format!("the batch at {timestamp} changed {copy} differently than its source");
            Verdict::Violated(text, None)
        } else if self.foreign_write_seq.is_some() {
            let text = format!("another writer changed {copy} while it followed its source");
            Verdict::Violated(text, self.foreign_write_seq)
        } else if expected == copied {
            self.progress.verdict_on_match(format!("{rows} matched"), tables.now())
        } else {
            Verdict::Untested("the run ended during a commit")
        }
    }

    /// The number of acknowledged transactions that the promoted copy lacks, or zero without a
    /// promotion.
    fn lost_writes(&self) -> Number {
        Number::count(self.progress.promotion.map_or(0, |_| self.lost.count(&self.progress)))
    }

    /// The length of the outage so far, or `None` without a promotion.
    fn recovery_time(&self, now: Time) -> Option<Number> {
        Some(Number::time(self.recovered_at.unwrap_or(now).since(self.source_seen_at?).0))
    }
}

impl Observer for StandbyObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        self.progress.observe(meta.at, observation);
        match observation {
            Observation::Own(event) => {
                if let Some(FeedEvent::Promoted { outage }) = event.get::<FeedEvent>() {
                    self.source_seen_at = Some(Time(meta.at.0.saturating_sub(outage.0)));
                }
            }
            Observation::Committed { shard, changes, .. } => {
                self.on_changes(meta, shard, changes);
            }
            Observation::Applied(applied) => self.lost.on_applied(applied, &self.progress.source),
            Observation::Acknowledged(trace) | Observation::ScriptSucceeded(trace) => {
                self.lost.on_acknowledged(trace, &self.progress);
            }
            _ => {}
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, _: TxnId, changes: &[Rc<Change>]) {
        self.batch_seq = Some(meta.seq);
        for change in changes {
            if *change.table == *self.copy {
                let mut checksum = Checksum::default();
                checksum.add_change(change);
                self.batch_changes.push(BatchChange { committed_at: change.timestamp, checksum });
            }
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let old_version = self.progress.on_schema_change(tables);
        // If this schema change makes the tables incomparable, compare them one last time, as they
        // were before it.
        let was_comparable = self.is_comparable && self.progress.cursor.is_backfilled();
        self.is_comparable = !self.progress.is_rewritten(tables, &self.progress.source)
            && self.copy_gap(tables).is_none();
        if was_comparable
            && !self.is_comparable
            && let violation @ Verdict::Violated(..) = self.compare(tables, old_version)
        {
            self.earlier_violation.get_or_insert(violation);
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "standby-promotions" => Some(Number::count(self.progress.cursor.is_promoted.into())),
            "standby-lost-writes" => Some(self.lost_writes()),
            "standby-recovery-time" => self.recovery_time(now),
            _ => self.progress.metric(keyword, now),
        }
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        let awaits_write = self.source_seen_at.is_some() && self.recovered_at.is_none();
        (keyword == "standby-recovery-time" && awaits_write)
            .then_some("the promoted standby has not received a write")
    }

    /// Surviving the loss of the source is the purpose of a standby.
    fn relies_on_rows(&self, table: &str) -> bool {
        table == self.copy
    }

    fn is_backfilling(&self) -> bool {
        !self.progress.cursor.is_backfilled()
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != INVARIANT {
            return None;
        }
        let gap = self.progress.evidence_gap(tables).map(Verdict::Untested);
        if let Some(verdict) = self.earlier_violation.clone().or(gap) {
            return Some(verdict);
        }
        let verdict = self.compare(tables, tables.catalog().version);
        Some(match self.copy_gap(tables) {
            Some(reason) if !matches!(verdict, Verdict::Holds(_)) => Verdict::Untested(reason),
            _ => verdict,
        })
    }

    fn status(&self, now: Time) -> Status {
        let Some(recovery_time) = self.recovery_time(now) else { return self.progress.status(now) };
        vec![
            ("Promoted", self.copy.clone()),
            ("Lost writes", self.lost_writes().format()),
            ("Recovery time", recovery_time.format()),
        ]
    }
}
