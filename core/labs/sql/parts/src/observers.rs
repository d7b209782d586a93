//! Passes the events of a run to the observers of all deployed parts, and combines their answers.
//!
//! The lab's checker owns one `Observers` per cluster. Several parts can report the same metric or
//! invariant. For example, with two caches, `cache-fetches` is the sum of their counts,
//! `cache-hit-rate` is the mean weighted by their reads, and the verdict is the worse of the two.
//!
//! The crate root defines *observer*, *verdict*, *untested*, *standby* and *row event*.

use crate::pruning::{PRUNING_INTERVAL, RETENTION};
use crate::tables::is_repeated_report;
use crate::versions::Versions;
use crate::{
    AppliedRequest, ClientId, ClusterState, Deployment, Observation, Observer, ObserverView,
    PartId, Payload, Redirected, Tables, Verdict,
};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cadence::{Cadence, Ticker};
use shardlab_base::number::{DisplayUnit, Number};
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sim::Fault;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::shard::SharedChange;

/// The number of distinct alerts that are kept for display.
const MAX_ALERTS: usize = 3;

/// The counts that describe the worst backup, so that their sum means nothing. Every count or size
/// that is not listed here is taken for a total.
const PEAK_AMOUNTS: [&str; 2] = ["pinned-versions", "restore-discrepancy"];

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
pub struct ObservedPart {
    pub deployment: Rc<Deployment>,
    pub observer: Box<dyn Observer>,
    /// False for a retired part and for a tombstone (see `change`).
    pub is_in_force: bool,
    /// Whether an earlier deployment had the same kind and name.
    pub is_successor: bool,
}

impl ObservedPart {
    /// The node that holds the part's write buffer, if it has one that has accepted a write.
    #[must_use]
    pub fn buffering_worker(&self) -> Option<NodeId> {
        let ObserverView::Buffer { worker, .. } = self.observer.view()? else { return None };
        worker
    }

    /// Whether the part has work left from the workload's writes, or may still get some.
    fn has_pending_writes(&self, tables: Tables<'_>) -> bool {
        let metric = |keyword: &str| self.observer.metric(keyword, tables.now());
        // A promoted standby no longer follows its source, so its backlog will never shrink.
        if metric("standby-promotions").is_some_and(|count| count.millionths != 0) {
            return false;
        }
        let Some(keyword) = self.deployment.backlog_metric() else { return false };
        // A commit that some shard has not applied may yet add to an empty backlog.
        metric(keyword).is_some_and(|backlog| backlog.millionths > 0 || !tables.is_settled())
    }
}

/// A part that the scenario asked for, but that was not deployed.
#[derive(Clone, Debug)]
struct RefusedPart {
    deployment: Rc<Deployment>,
    alert: Rc<str>,
}

impl RefusedPart {
    /// Whether the invariant is one of the part's kind, or one that its options add. For example,
    /// a `salt` without a key also promises `accurate-detection`.
    fn has_invariant(&self, keyword: &str, tables: Tables<'_>) -> bool {
        self.deployment.kind().invariants.iter().any(|invariant| invariant.keyword == keyword)
            || Rc::clone(&self.deployment.spec).observer().verdict(keyword, tables).is_some()
    }
}

/// The observers of all deployed parts, indexed by `PartId`.
#[derive(Clone, Debug, Default)]
pub struct Observers {
    parts: Vec<ObservedPart>,
    refused: Vec<RefusedPart>,
    catalog: Rc<Catalog>,
    /// The latest trace event, to which a fault is attributed.
    last_seq: u32,
    /// A part was deployed, the schema changed or a standby was promoted since the last
    /// `reload_rows`.
    needs_rows: bool,
    /// The first few distinct problems that parts have reported to the user, and the latest one.
    alerts: Vec<Rc<str>>,
    /// The promotions of standbys so far, which also redirect the parts that are deployed later.
    redirections: Vec<Rc<dyn Payload>>,
    pruning: Ticker,
}

impl Observers {
    /// The parts in the order of their deployment.
    pub fn iter(&self) -> impl Iterator<Item = &ObservedPart> {
        self.parts.iter()
    }

    /// The first few distinct alerts and the latest, which the page shows as the parts' errors.
    pub fn errors(&self) -> impl Iterator<Item = &str> {
        self.alerts.iter().map(Rc::as_ref)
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
        for earlier in self.parts.iter().filter(|part| part.deployment.is_same_part(deployment)) {
            observer.observe(meta, Observation::Predecessor(&*earlier.observer));
        }
        let predecessor =
            self.parts.iter_mut().rfind(|part| part.deployment.is_same_part(deployment));
        let is_successor = predecessor.is_some();
        if let Some(part) = predecessor {
            part.is_in_force = false;
            part.observer.observe(meta, Observation::Retired);
        }
        self.parts.push(ObservedPart {
            deployment: Rc::clone(deployment),
            observer,
            is_in_force: !deployment.is_tombstone,
            is_successor,
        });
        self.needs_rows = true;
        self.on_event(meta, Observation::Other);
    }

    /// Records that a part was not deployed, for the reason in `alert`.
    pub fn on_refused(&mut self, deployment: &Rc<Deployment>, alert: &Rc<str>) {
        if !self.refused.iter().any(|part| part.deployment == *deployment) {
            self.refused
                .push(RefusedPart { deployment: Rc::clone(deployment), alert: Rc::clone(alert) });
        }
    }

    /// The alert about the first refused part that has the invariant.
    pub fn refusal(&self, keyword: &str, tables: Tables<'_>) -> Option<&str> {
        let part = self.refused.iter().find(|part| part.has_invariant(keyword, tables))?;
        Some(&part.alert)
    }

    /// Records a problem that a part has reported to the user.
    pub fn on_alert(&mut self, meta: EventMeta, alert: &Rc<str>) {
        if !self.alerts.contains(alert) {
            // A command that is refused late in a long run must still be shown.
            self.alerts.truncate(MAX_ALERTS - 1);
            self.alerts.push(Rc::clone(alert));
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
            // Every shard reports a change to its copy of a reference table, and one report counts.
            let is_original = |change: &&SharedChange| {
                let table = self.catalog.tables.get(&*change.table);
                table.is_none_or(|table| !is_repeated_report(table, shard))
            };
            let originals = Vec::from_iter(changes.iter().filter(is_original).cloned());
            owner.observer.on_own_commit(meta, txn.id, &originals);
        }
        // The parts run their autocommit statements on sessions that they all share, except that a
        // successor has its own.
        let is_shared = ClientId::is_shared(&txn.client);
        let owner = PartId::of_session(&txn.client).map(|part| usize::from(part.0));
        for (index, part) in self.parts.iter_mut().enumerate() {
            let is_query = if part.is_successor { owner == Some(index) } else { is_shared };
            let part_query = is_query.then_some(txn.id);
            part.observer
                .observe(meta, Observation::Committed { shard, txn: txn.id, changes, part_query });
        }
    }

    /// The latest catalog that the observers have seen.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Reports the state that the controllers have stored, and its catalog if that is new.
    pub fn report_metadata(&mut self, meta: EventMeta, metadata: &Metadata) {
        self.notify(meta, Observation::Metadata(metadata));
        let catalog = &metadata.catalog;
        if catalog.version > self.catalog.version {
            self.catalog = Rc::clone(catalog);
            self.needs_rows = true;
            self.notify(meta, Observation::Catalog(catalog));
        }
    }

    pub fn on_fault(&mut self, node: NodeId, at: Time, fault: Fault) {
        self.notify(EventMeta { at, seq: self.last_seq, node }, Observation::Fault(fault));
    }

    /// Shows the observers the state that the latest event or fault has left.
    pub fn inspect(&mut self, at: Time, state: ClusterState<'_>) {
        // The state belongs to no particular node.
        let meta = EventMeta { at, seq: self.last_seq, node: NodeId(0) };
        self.notify(meta, Observation::Cluster(state));
    }

    /// The rows, in millionths, that parts wrote later on behalf of the workload's requests.
    /// `template` selects one named kind of request, and `None` selects all.
    pub fn deferred_rows(&self, template: Option<&str>) -> i64 {
        let buffers = self.iter().filter_map(|part| match part.observer.view()? {
            ObserverView::Buffer { deferred_rows, .. } => Some(deferred_rows),
            _ => None,
        });
        let selected =
            buffers.flatten().filter(|(kind, _)| template.is_none_or(|name| ***kind == *name));
        selected.map(|(_, rows)| rows).sum()
    }

    /// Offers the committed rows to the observers, if something has changed them without row
    /// events.
    pub fn reload_rows(&mut self, tables: Tables<'_>) {
        if core::mem::take(&mut self.needs_rows) {
            self.iter_mut().for_each(|observer| observer.reload_rows(tables));
        }
    }

    /// Lets the observers forget their old records, if that is due. Short runs are never pruned.
    pub fn prune(&mut self, tables: Tables<'_>) {
        let cadence = Cadence { delay: RETENTION, interval: PRUNING_INTERVAL };
        if self.pruning.tick(tables.now(), cadence) {
            self.iter_mut().for_each(|observer| observer.prune(tables));
        }
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Box<dyn Observer>> {
        self.parts.iter_mut().map(|part| &mut part.observer)
    }

    pub fn notify(&mut self, meta: EventMeta, observation: Observation<'_>) {
        self.iter_mut().for_each(|observer| observer.observe(meta, observation));
    }

    /// The metric of the parts with this name, or of all. Totals are added up, quotients such as a
    /// hit rate are averaged by their weights, and any other metric is the maximum.
    pub fn metric(&self, keyword: &str, name: Option<&str>, now: Time) -> Option<Number> {
        let mut sum_or_maximum: Option<Number> = None;
        let (mut weighted_sum, mut total_weight) = (0_i128, 0_i128);
        for observer in self.named(name) {
            let Some(value) = observer.metric(keyword, now) else { continue };
            let weight = i128::from(observer.metric_weight(keyword));
            weighted_sum += i128::from(value.millionths) * weight;
            total_weight += weight;
            sum_or_maximum =
                Some(sum_or_maximum.map_or(value, |earlier| combine(keyword, earlier, value)));
        }
        let mut combined = sum_or_maximum?;
        // Only quotients have weights.
        let is_quotient = total_weight > 0;
        if is_quotient {
            combined.millionths = (weighted_sum / total_weight) as i64;
        }
        Some(combined)
    }

    /// The observers of the parts with this name, or of all.
    fn named(&self, name: Option<&str>) -> impl Iterator<Item = &dyn Observer> {
        let has_name =
            move |part: &&ObservedPart| name.is_none_or(|name| *part.deployment.name == *name);
        self.parts.iter().filter(has_name).map(|part| &*part.observer)
    }

    /// The reason why the combined metric of the parts with this name, or of all, is unknown.
    ///
    /// It is unknown if any one part cannot tell its value. For example, no stale hits in one cache
    /// say nothing about another whose hits could not be checked. A positive count is reported
    /// nevertheless, because it is a finding whatever the other parts would add.
    pub fn unknown_value_reason(
        &self,
        keyword: &str,
        name: Option<&str>,
        now: Time,
    ) -> Option<&'static str> {
        let reason =
            self.named(name).find_map(|observer| observer.unknown_value_reason(keyword))?;
        let has_finding = self
            .metric(keyword, name, now)
            .is_some_and(|value| value.unit == DisplayUnit::Count && value.millionths > 0);
        (!has_finding).then_some(reason)
    }

    /// Whether any of the selected parts has yet to finish some writes.
    pub fn has_backlog(
        &self,
        tables: Tables<'_>,
        is_selected: impl Fn(&Deployment) -> bool,
    ) -> bool {
        self.parts
            .iter()
            .filter(|part| is_selected(&part.deployment))
            .any(|part| part.has_pending_writes(tables) || part.observer.has_uncounted_work(tables))
    }

    /// The most severe verdict of the parts that have the invariant. The versions of a changed
    /// part count as one part (see `versions`).
    ///
    /// A fault of the database can make a verdict of `Holds` meaningless, which is then untested:
    ///
    /// - The shards have lost rows of the `damaged` tables, which `tables` still shows.
    /// - A shard has executed a write of the `repeating` parts twice, which is harmless only if
    ///   that write is idempotent.
    ///
    /// A refused part also prevents a pass, because nothing has checked what it promised.
    pub fn verdict(
        &self,
        keyword: &str,
        tables: Tables<'_>,
        damaged: &BTreeSet<String>,
        repeating: &BTreeSet<PartId>,
    ) -> Option<Verdict> {
        let mut by_part = BTreeMap::<(usize, &str), Versions>::new();
        for (index, ObservedPart { deployment, observer, .. }) in self.iter().enumerate() {
            let Some(verdict) = observer.verdict(keyword, tables) else { continue };
            let versions = by_part.entry((deployment.layer, &*deployment.name)).or_default();
            match verdict {
                Verdict::Holds(_) if damaged.iter().any(|table| observer.relies_on_rows(table)) => {
                    versions.add_doubt("the shards have lost committed data");
                }
                Verdict::Holds(_) if repeating.contains(&PartId(index as u16)) => {
                    versions.add_doubt("a shard executed one of the part's writes twice");
                }
                Verdict::Untested(reason) if observer.has_doubt(tables.now()) => {
                    versions.add_doubt(reason);
                }
                verdict => versions.add(verdict),
            }
        }
        match by_part.into_values().filter_map(Versions::into_verdict).max() {
            None | Some(Verdict::Holds(_)) if self.refusal(keyword, tables).is_some() => {
                Some(Verdict::Untested("a part was not deployed"))
            }
            worst => worst,
        }
    }
}
