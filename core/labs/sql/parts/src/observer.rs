//! Measures and checks parts from outside, using only the trace and the committed rows.
//!
//! An observer is not part of the simulated system, so it sees all nodes and survives their
//! crashes. Each deployed part has one `Observer`. `Observers` passes the events of a run to all of
//! them, and combines their metrics and verdicts.
//!
//! The crate root defines the terms of checking, such as *untested*, and a shard's *share* of a
//! commit.

use crate::egress::Charge;
use crate::geography::Geography;
use crate::tables::is_repeated_report;
use crate::{
    AppliedRequest, ClientId, Deployment, Disks, PartId, Payload, Redirected, SentMessage, Tables,
};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use dyn_clone::DynClone;
use shardlab_base::number::{DisplayUnit, Number, pluralize};
use shardlab_base::{Duration, NodeId, NodeTable, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sim::Fault;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::gateway::TxnTrace;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::TxnId;
use shardlab_workload::TrafficEvent;

/// Background work that makes no progress for this long, beyond its own interval, has stopped.
/// A verdict about the work that was done would then hide the work that was not.
pub(super) const STALL_TIME: Duration = Duration::seconds(2);

/// The number of distinct alerts that are kept for display.
const MAX_ERRORS: usize = 3;

/// The counts that describe the worst backup, so that their sum means nothing.
const PEAK_AMOUNTS: [&str; 2] = ["pinned-versions", "restore-discrepancy"];

/// Something that happened in the run, as it is presented to one observer.
#[derive(Clone, Copy, Debug)]
pub enum Observation<'a> {
    /// An event of the observed part.
    Own(&'a dyn Payload),
    /// A shard's share of a commit, reported once. Rows end in their row ID.
    Committed {
        shard: usize,
        txn: TxnId,
        changes: &'a [Rc<Change>],
        /// The transaction, if it is an autocommit statement that a part ran with `query`.
        part_query: Option<TxnId>,
    },
    /// The catalog at deployment, and each later version.
    Catalog(&'a Rc<Catalog>),
    /// A fault of the event's node, such as a crash.
    Fault(Fault),
    /// An event of another part.
    OtherPart(&'a dyn Payload),
    /// A shard's leader has applied a request from its log. A later leader may report it again.
    Applied(AppliedRequest<'a>),
    /// A step of the workload, such as the start of a request.
    Workload(&'a TrafficEvent),
    /// The workload or a part was told that its transaction committed.
    Acknowledged(&'a TxnTrace),
    /// A scripted statement has succeeded, and may have committed its transaction.
    ScriptSucceeded(&'a TxnTrace),
    /// Any other event, which shows only that time has passed.
    Other,
}

/// The outcome of checking an invariant. The variants are ordered by severity, so the maximum of
/// several verdicts is the worst.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Says what was checked, such as "212 cache hits were fresh".
    Holds(String),
    /// Says why the run proves nothing.
    Untested(&'static str),
    /// Describes the first violation, with the trace event that shows it.
    Violated(String, Option<u32>),
}

impl Verdict {
    /// A verdict that holds for what `checked` describes, and that admits to the `unchecked` rest,
    /// which it counts in units of `noun`.
    #[must_use]
    pub fn holds_except(checked: String, unchecked: u64, noun: &str) -> Self {
        Self::Holds(match unchecked {
            0 => checked,
            count => alloc::format!("{checked}; {} unchecked", pluralize(count, noun)),
        })
    }
}

/// The summary that the page shows for a part, as labels with their values.
pub type Status = Vec<(&'static str, String)>;

/// Derives the metrics, status and verdict of one deployed part from the events of a run.
///
/// Checkpoints clone observers, so large state should be copy-on-write.
pub trait Observer: DynClone + Debug {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>);

    /// Sees every message. Those of Raft are only summaries.
    fn on_sent(&mut self, _message: &SentMessage<'_>, _transmission: Transmission) {}

    /// Sees each charge for traffic between regions.
    fn on_charge(&mut self, _charge: Charge, _geography: &Geography) {}

    /// Sees the nodes and their disks after each event and fault.
    fn inspect(&mut self, _nodes: &NodeTable, _disks: &dyn Disks, _geography: &Rc<Geography>) {}

    /// A shard's share of a commit on one of the part's own sessions. Changes to a reference table
    /// are reported for the first shard only.
    fn on_own_commit(&mut self, _meta: EventMeta, _txn: TxnId, _changes: &[Rc<Change>]) {}

    /// Offers the committed rows at deployment, after each schema change and after the promotion
    /// of a standby. No row event shows the effects of these.
    fn reload_rows(&mut self, _tables: Tables<'_>) {}

    /// The current value of a metric. `None` if the part lacks that metric or has no value for it.
    fn metric(&self, keyword: &str, now: Time) -> Option<Number>;

    /// The reason why the part cannot tell the metric's present value, if there is one.
    fn unknown_value_reason(&self, _keyword: &str) -> Option<&'static str> {
        None
    }

    /// For a metric that is a quotient, its denominator. The values of several parts are averaged
    /// with these weights.
    fn metric_weight(&self, _keyword: &str) -> u64 {
        0
    }

    /// The rows, in millionths, that the part wrote for requests that it had already taken over:
    /// those of one template, or all.
    fn deferred_rows(&self, _template: Option<&str>) -> i64 {
        0
    }

    /// Whether the part has yet to process rows that predate it, which no backlog metric counts.
    fn is_backfilling(&self) -> bool {
        false
    }

    /// Whether the verdict assumes that the shards still store the committed rows of `table`.
    fn relies_on_rows(&self, _table: &str) -> bool {
        true
    }

    /// Evaluates an invariant at the end of the run. `None` if it does not concern this part.
    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict>;

    /// Up to five labelled values, such as ("Hit rate", "93 %").
    fn status(&self, now: Time) -> Status;
}
dyn_clone::clone_trait_object!(Observer);

/// One line of a status that shows a metric.
pub(super) struct MetricLine {
    pub label: &'static str,
    pub keyword: &'static str,
}

/// A status that consists of the observer's metrics. Those without a value are left out.
pub(super) fn status_of_metrics(
    observer: &dyn Observer,
    lines: &[MetricLine],
    now: Time,
) -> Status {
    let mut status = Status::new();
    for line in lines {
        if let Some(value) = observer.metric(line.keyword, now) {
            status.push((line.label, value.format()));
        }
    }
    status
}

/// Adds up two parts' values of a metric if it is a total, and otherwise picks the greater.
fn combine(keyword: &str, left: Number, right: Number) -> Number {
    let is_amount = matches!(left.unit, DisplayUnit::Count | DisplayUnit::Bytes);
    if is_amount && !PEAK_AMOUNTS.contains(&keyword) {
        Number { millionths: left.millionths.saturating_add(right.millionths), ..left }
    } else if right.millionths > left.millionths {
        right
    } else {
        left
    }
}

/// A deployed part with its observer.
#[derive(Clone, Debug)]
struct ObservedPart {
    deployment: Rc<Deployment>,
    observer: Box<dyn Observer>,
}

/// The observers of all deployed parts, indexed by `PartId`.
#[derive(Clone, Debug, Default)]
pub struct Observers {
    parts: Vec<ObservedPart>,
    catalog: Rc<Catalog>,
    /// The latest trace event, to which a fault is attributed.
    last_seq: u32,
    /// A part was deployed, the schema changed or a standby was promoted since the last
    /// `reload_rows`.
    needs_rows: bool,
    errors: Vec<Rc<str>>,
    /// The promotions of standbys so far, which also redirect the parts that are deployed later.
    redirections: Vec<Rc<dyn Payload>>,
}

impl Observers {
    /// Maps each deployment to its observer, in the order of deployment.
    pub fn iter(&self) -> impl Iterator<Item = (&Deployment, &dyn Observer)> {
        self.parts.iter().map(|part| (&*part.deployment, &*part.observer))
    }

    /// The first few distinct errors.
    pub fn errors(&self) -> impl Iterator<Item = &str> {
        self.errors.iter().map(Rc::as_ref)
    }

    /// Passes a trace event that does not come from a part to every observer.
    pub fn on_event(&mut self, meta: EventMeta, observation: Observation<'_>) {
        self.last_seq = meta.seq;
        self.notify(meta, observation);
    }

    /// Creates the observer of a new part.
    pub fn on_deployed(&mut self, meta: EventMeta, deployment: &Rc<Deployment>) {
        let mut observer = Rc::clone(&deployment.spec).observer();
        observer.observe(meta, Observation::Catalog(&self.catalog));
        for redirection in &self.redirections {
            observer.observe(meta, Observation::OtherPart(&**redirection));
        }
        self.parts.push(ObservedPart { deployment: Rc::clone(deployment), observer });
        self.needs_rows = true;
        self.on_event(meta, Observation::Other);
    }

    /// Records a problem that a part has reported to the user.
    pub fn on_alert(&mut self, meta: EventMeta, error: &Rc<str>) {
        if self.errors.len() < MAX_ERRORS && !self.errors.contains(error) {
            self.errors.push(Rc::clone(error));
        }
        self.on_event(meta, Observation::Other);
    }

    /// Passes an event of `part` to its own observer and to all others.
    pub fn on_part_event(&mut self, meta: EventMeta, part: PartId, event: &Rc<dyn Payload>) {
        self.last_seq = meta.seq;
        if event.get::<Redirected>().is_some() {
            self.redirections.push(Rc::clone(event));
            self.needs_rows = true;
        }
        for (index, observer) in self.iter_mut().enumerate() {
            let observation = if usize::from(part.0) == index {
                Observation::Own(&**event)
            } else {
                Observation::OtherPart(&**event)
            };
            observer.observe(meta, observation);
        }
    }

    /// Reports the changes that a request has committed, if any. The caller passes each log entry
    /// only once.
    pub fn report_commit(&mut self, meta: EventMeta, applied: AppliedRequest<'_>) {
        let (shard, txn, changes) = (applied.shard, &applied.context.txn, &applied.effects.changes);
        if changes.is_empty() {
            return;
        }
        if let Some(part) = PartId::of_session(&txn.client)
            && let Some(owner) = self.parts.get_mut(usize::from(part.0))
        {
            let is_original = |change: &&Rc<Change>| {
                let table = self.catalog.tables.get(&*change.table);
                table.is_none_or(|table| !is_repeated_report(table, shard))
            };
            let originals = Vec::from_iter(changes.iter().filter(is_original).cloned());
            owner.observer.on_own_commit(meta, txn.id, &originals);
        }
        let part_query = ClientId::is_shared(&txn.client).then_some(txn.id);
        self.notify(meta, Observation::Committed { shard, txn: txn.id, changes, part_query });
    }

    /// Reports the catalog that the controllers have stored, if it is a new version.
    pub fn report_catalog(&mut self, meta: EventMeta, catalog: &Rc<Catalog>) {
        if catalog.version > self.catalog.version {
            (self.catalog, self.needs_rows) = (Rc::clone(catalog), true);
            self.notify(meta, Observation::Catalog(catalog));
        }
    }

    pub fn on_fault(&mut self, node: NodeId, at: Time, fault: Fault) {
        self.notify(EventMeta { at, seq: self.last_seq, node }, Observation::Fault(fault));
    }

    /// Offers the committed rows to the observers, if something has changed them without row
    /// events.
    pub fn reload_rows(&mut self, tables: Tables<'_>) {
        if core::mem::take(&mut self.needs_rows) {
            self.iter_mut().for_each(|observer| observer.reload_rows(tables));
        }
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Box<dyn Observer>> {
        self.parts.iter_mut().map(|part| &mut part.observer)
    }

    fn notify(&mut self, meta: EventMeta, observation: Observation<'_>) {
        self.iter_mut().for_each(|observer| observer.observe(meta, observation));
    }

    /// The metric of the parts with this name, or of all. Totals are added up, quotients such as a
    /// hit rate are averaged by their weights, and any other metric is the maximum.
    pub fn metric(&self, keyword: &str, name: Option<&str>, now: Time) -> Option<Number> {
        let mut combined: Option<Number> = None;
        let (mut weighted_sum, mut total_weight) = (0_i128, 0_i128);
        for (deployment, observer) in self.iter() {
            if name.is_some_and(|name| *deployment.name != *name) {
                continue;
            }
            let Some(value) = observer.metric(keyword, now) else { continue };
            let weight = i128::from(observer.metric_weight(keyword));
            weighted_sum += i128::from(value.millionths) * weight;
            total_weight += weight;
            combined = Some(combined.map_or(value, |earlier| combine(keyword, earlier, value)));
        }
        let combined = combined?;
        Some(match weighted_sum.checked_div(total_weight) {
            Some(mean) => Number { millionths: mean as i64, ..combined },
            None => combined,
        })
    }

    /// The reason why one of the parts with this name, or of all, cannot tell the metric's value.
    /// The values of the others must not speak for it. A positive count stands, though, because it
    /// is a real finding.
    pub fn unknown_value_reason(
        &self,
        keyword: &str,
        name: Option<&str>,
        now: Time,
    ) -> Option<&'static str> {
        let mut named = self.iter().filter(|(part, _)| name.is_none_or(|name| *part.name == *name));
        let reason = named.find_map(|(_, observer)| observer.unknown_value_reason(keyword))?;
        let has_finding = self
            .metric(keyword, name, now)
            .is_some_and(|value| value.unit == DisplayUnit::Count && value.millionths > 0);
        (!has_finding).then_some(reason)
    }

    /// Whether a part has yet to finish some writes. A commit that a shard has not applied may add
    /// more.
    pub fn has_backlog(&self, tables: Tables<'_>) -> bool {
        let mut backlogs = self.iter().filter_map(|(deployment, observer)| {
            // A promoted standby has given up its backlog.
            let promotions = observer.metric("standby-promotions", tables.now());
            let is_working = promotions.is_none_or(|count| count.millionths == 0);
            observer.metric(deployment.backlog_metric()?, tables.now()).filter(|_| is_working)
        });
        backlogs.any(|backlog| backlog.millionths > 0 || !tables.is_settled())
            || self.iter().any(|(_, observer)| observer.is_backfilling())
    }

    /// The most severe verdict of the parts that have the invariant. `tables` has the rows that
    /// were committed, of which the shards have lost some in the `damaged` tables. The `repeating`
    /// parts have committed a write that a shard executed twice, which is harmless only if it is
    /// idempotent.
    pub fn verdict(
        &self,
        keyword: &str,
        tables: Tables<'_>,
        damaged: &BTreeSet<String>,
        repeating: &BTreeSet<PartId>,
    ) -> Option<Verdict> {
        let verdicts = self.iter().enumerate().filter_map(|(index, (_, observer))| {
            let is_undermined = damaged.iter().any(|table| observer.relies_on_rows(table));
            Some(match observer.verdict(keyword, tables)? {
                Verdict::Holds(_) if is_undermined => {
                    Verdict::Untested("the shards have lost committed data")
                }
                Verdict::Holds(_) if repeating.contains(&PartId(index as u16)) => {
                    Verdict::Untested("a shard executed one of the part's writes twice")
                }
                verdict => verdict,
            })
        });
        verdicts.max()
    }
}
