//! A retention policy: a worker archives and drops the time partitions of a table as they age.
//!
//! Deleting old rows one by one costs a write for each. A table that is partitioned by time can
//! instead give up a whole partition in one schema change. For example, under
//! `cold-after 90 days, drop-after 365 days`, each poll first drops the partitions before the date
//! a year ago, and then moves those before the date 90 days ago to the cheaper, slower cold tier.

use super::retention_observer::RetentionObserver;
use super::{Cutoff, SESSION, parse_age};
use crate::kind::{BackgroundWork, option_help};
use crate::shape::identifier;
use crate::{
    ClusterOptions, Deployment, Impact, Observer, Part, PartContext, PartKind, PartResult,
    PartSpec, unhandled_option,
};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, command_doc};
use shardlab_sql::catalog::Catalog;
use shardlab_workload::JobWatch;

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "retention",
        "a worker archives and drops old time partitions",
        "retention posts, drop-after 3s"
    ),
    title: "Partition retention",
    example: "retention posts, drop-after 3s",
    requires: "1 worker",
    background_work: BackgroundWork::Unmeasured,
    options: &[
        option_help!(
            "drop-after",
            "age at which a partition is dropped, as a duration or in days",
            "drop-after 3s"
        ),
        option_help!(
            "cold-after",
            "age at which a partition moves to the cold tier",
            "cold-after 1s"
        ),
        option_help!(
            "cold-price",
            "assumed price of a cold byte, relative to a local one",
            "cold-price 25%"
        ),
        option_help!("poll", "interval at which the policy is applied", "poll 500ms"),
    ],
    metrics: &[
        MetricDoc::count(
            "dropped-rows",
            "rows in the time partitions that were dropped",
            "{subject} dropped partitions with {count} row[s]",
        ),
        MetricDoc::bytes(
            "hot-bytes",
            "size of the rows in local partitions, under a retention policy",
            "{subject} kept {value} on local disks",
        ),
        MetricDoc::bytes(
            "cold-bytes",
            "size of the rows in the cold tier, under a retention policy",
            "{subject} kept {value} in the cold tier",
        ),
        MetricDoc::fraction(
            "tiered-cost",
            "price of both tiers at `cold-price`, relative to keeping all rows local",
            "storage cost {value} of the price without a cold tier",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: "safe-retention",
        help: "no dropped partition held a row younger than `drop-after`",
        held: "only partitions past their retention were dropped",
        violated: "rows were dropped too early ({value})",
    }],
    events: &[],
    bugs: &[],
    parse,
};

/// 25 %, in millionths.
const DEFAULT_COLD_PRICE: u32 = 250_000;
/// The token of the only timer.
const POLL_TIMER: u64 = 0;
/// A statement's token is the index of its rule. Statements and timers have separate tokens.
const FIRST_RULE: u64 = 0;

/// One half of a policy: dropping or archiving the partitions that have reached an age.
struct Rule {
    /// The keyword in `alter table .. partitions before ..`.
    verb: &'static str,
    age: Duration,
}

/// The settings of a `retention` command. At least one of the two ages is set.
#[derive(Debug)]
pub(super) struct RetentionSpec {
    pub(super) table: Rc<str>,
    pub(super) drop_after: Option<Duration>,
    cold_after: Option<Duration>,
    /// The price of a cold byte relative to a local one, in millionths.
    pub(super) cold_price: u32,
    poll: Duration,
}

fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = RetentionSpec {
        table,
        drop_after: None,
        cold_after: None,
        cold_price: DEFAULT_COLD_PRICE,
        poll: Duration::millis(500),
    };
    while reader.accept(",") {
        match reader.one_of(&["drop-after", "cold-after", "cold-price", "poll"])? {
            "drop-after" => spec.drop_after = Some(parse_age(reader)?),
            "cold-after" => spec.cold_after = Some(parse_age(reader)?),
            "cold-price" => spec.cold_price = reader.fraction("a relative price")?,
            "poll" => spec.poll = reader.interval("a poll interval")?,
            other => return unhandled_option(other, reader),
        }
    }
    match (spec.cold_after, spec.drop_after) {
        (None, None) => reader.fail("a retention policy needs `drop-after` or `cold-after`".into()),
        (Some(cold), Some(drop)) if cold >= drop => {
            reader.fail("`cold-after` must be shorter than `drop-after`".into())
        }
        _ => Ok(Rc::new(spec)),
    }
}

impl RetentionSpec {
    /// The rules in the order in which a poll runs them. Dropping comes first, so that no partition
    /// is archived only to be dropped.
    fn rules(&self) -> impl Iterator<Item = Rule> {
        let dropping = self.drop_after.map(|age| Rule { verb: "drop", age });
        let archiving = self.cold_after.map(|age| Rule { verb: "archive", age });
        dropping.into_iter().chain(archiving)
    }
}

impl PartSpec for RetentionSpec {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        (cluster.workers == 0).then(|| "a retention policy runs on a worker; add `1 worker`".into())
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        // Archiving alone keeps every row, and so conflicts with nothing.
        let drops_rows = self.drop_after.is_some();
        if !drops_rows {
            return None;
        }
        if other.footprint().copied_table() == Some(&*self.table) {
            return Some(
                "the standby would keep the dropped rows, and revive them at its promotion",
            );
        }
        let has_side_rows = other.is("copy", &self.table) || other.is("salt", &self.table);
        has_side_rows
            .then_some("dropping a partition would leave the copies or sub-keys of its rows behind")
    }

    /// The policy names no column, and the database itself protects the partition key.
    fn is_broken_by(&self, impact: &Impact, _: &Catalog) -> bool {
        impact.renames_table(&self.table)
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if !cx.is_worker() {
            return None;
        }
        let retention =
            Retention { spec: self, cutoff: Cutoff::default(), job_watch: JobWatch::default() };
        retention.apply_rule(FIRST_RULE, cx);
        Some(Box::new(retention))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(RetentionObserver::new(self))
    }
}

/// The retention job on one worker. It stores no progress, so any worker can take over.
#[derive(Clone, Debug)]
struct Retention {
    spec: Rc<RetentionSpec>,
    cutoff: Cutoff,
    job_watch: JobWatch,
}

impl Retention {
    /// Runs the rule at `index`. Waits for the next poll after the last rule, or if another worker
    /// is on duty. Both statements are idempotent, so a failed one is left to that poll.
    fn apply_rule(&self, index: u64, cx: &mut PartContext<'_>) {
        if !cx.is_on_duty() {
            return cx.set_timer(POLL_TIMER, self.spec.poll);
        }
        let Some(Rule { verb, age }) = self.spec.rules().nth(index as usize) else {
            return cx.set_timer(POLL_TIMER, self.spec.poll);
        };
        if self.job_watch.is_waiting() {
            return cx.execute(SESSION, JobWatch::POLL, index);
        }
        let (table, cutoff) = (identifier(&self.spec.table), self.cutoff.literal(age, cx.now()));
        let sql = format!("alter table {table} {verb} partitions before {cutoff}");
        cx.execute(SESSION, sql, index);
    }
}

impl Part for Retention {
    fn on_timer(&mut self, _: u64, cx: &mut PartContext<'_>) {
        self.apply_rule(FIRST_RULE, cx);
    }

    fn on_result(&mut self, index: u64, result: PartResult, cx: &mut PartContext<'_>) {
        self.job_watch.on_result(&result, &self.spec.table);
        match result {
            Ok(_) => self.cutoff.on_success(),
            Err(error) => {
                self.cutoff.on_error(&format!("retention {}", self.spec.table), &error, cx);
            }
        }
        self.apply_rule(index + 1, cx);
    }
}
