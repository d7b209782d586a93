//! Checks that row expiry deletes only the rows that have outlived their time to live (TTL).
//!
//! The expiry worker selects old rows in one transaction and deletes them in another, so the
//! application can refresh a row in between. The observer therefore takes a row's age from the
//! version that was actually deleted, at the time of the commit. For example, under `ttl 1s`, a
//! session may be selected at 5.0 s and renewed at 5.1 s. Deleting it at 5.2 s violates
//! `safe-expiry`, because it is only 0.1 s old.
//!
//! # Cascades
//!
//! The deletion of a young row can be correct. If a table references itself with ON DELETE CASCADE,
//! directly or through other tables, an expired comment takes its younger replies with it. The
//! shards do not say why they deleted a row, and the shard of the comment may report later than
//! that of the reply. A `Batch` therefore collects the deletions of each transaction. A young row
//! counts as unchecked if the same transaction has deleted its parent, and as a violation if the
//! transaction ends without doing so.
//!
//! # Lag
//!
//! `expiry-lag` is the longest time for which a row has outlived its TTL. It includes the rows that
//! are still stored, or it would stay low for as long as the worker is down. To know the oldest of
//! these rows, the observer counts the stored rows by their time.
//!
//! Once a standby has replaced the table, the lag is that of the standby's rows. Deletions are
//! checked in both tables, because the worker learns of the promotion a little later.
//!
//! The crate root defines *worker*, *observer*, *standby* and *untested*.

use super::expiry::ExpirySpec;
use super::{age_of, is_unreadable_time};
use crate::tables::is_repeated_report;
use crate::{Observation, Observer, Redirected, Status, StatusLine, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem::discriminant;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::catalog::{Catalog, ForeignKeyConstraint, Table};
use shardlab_sql::parse::statement::ReferentialAction;
use shardlab_sql::shard::{Change, RowWrite, SharedChange};
use shardlab_sql::txn::TxnId;
use shardlab_sql::value::{Row, Type, cast};
use shardlab_sql::{Dialect, Value};

/// The names of `origin` and of all tables to which a deletion from it can cascade.
fn reachable_tables(catalog: &Catalog, origin: &Table) -> BTreeSet<String> {
    let mut targets = BTreeSet::from([origin.name.clone()]);
    let mut unvisited = vec![origin.name.clone()];
    while let Some(parent) = unvisited.pop() {
        for table in catalog.tables.values() {
            let is_child = table.foreign_keys.iter().any(|key| {
                key.referenced_table == parent && key.on_delete == ReferentialAction::Cascade
            });
            if is_child && targets.insert(table.name.clone()) {
                unvisited.push(table.name.clone());
            }
        }
    }
    targets
}

/// A row that another row references with ON DELETE CASCADE.
#[derive(Clone, Debug)]
struct CascadingParent {
    table: String,
    /// The positions of the referenced columns.
    columns: Vec<usize>,
    key: Vec<Value>,
}

impl CascadingParent {
    /// The rows in the tables `candidates` whose deletion would cascade to this `row` of `table`.
    fn all_of(table: &Table, row: &Row, candidates: &BTreeSet<String>) -> Vec<Self> {
        let cascading = table.foreign_keys.iter().filter(|key| {
            key.on_delete == ReferentialAction::Cascade
                && candidates.contains(&key.referenced_table)
        });
        let parent = |foreign_key: &ForeignKeyConstraint| {
            let value =
                |position: &usize| row.get(*position).filter(|value| !value.is_null()).cloned();
            Some(Self {
                table: foreign_key.referenced_table.clone(),
                columns: foreign_key.referenced_columns.clone(),
                key: foreign_key.columns.iter().map(value).collect::<Option<_>>()?,
            })
        };
        cascading.filter_map(parent).collect()
    }

    fn may_be_deleted_by(&self, deletion: &Change) -> bool {
        let Some(row) = &deletion.before else { return false };
        // Values of different types may match only after a conversion.
        let may_match = |(position, value): (&usize, &Value)| {
            row.get(*position)
                .is_none_or(|stored| stored == value || discriminant(stored) != discriminant(value))
        };
        *deletion.table == *self.table && self.columns.iter().zip(&self.key).all(may_match)
    }
}

/// The deletion of a row that had not expired. Only a cascade from one of its parents excuses it,
/// and the parent's shard may report later than the row's.
#[derive(Clone, Debug)]
struct EarlyDeletion {
    change: SharedChange,
    parents: Vec<CascadingParent>,
    violation: Verdict,
}

/// The violation of deleting a row of `table` that has this `time`, and so had not expired.
fn early_deletion_verdict(table: &Table, time: &Value, age: Duration, seq: u32) -> Verdict {
    let problem = match time {
        Value::Null => String::from("had no time, and so should never have expired"),
        _ => format!("was only {} old", Number::time(age.0).format()),
    };
    Verdict::Violated(format!("a row of {} {problem}", table.relation_name()), seq)
}

/// The deletions that the shards have reported so far for one transaction of the worker.
#[derive(Clone, Debug, Default)]
struct Batch {
    /// The deletions from which a cascade may rightly start: all that are not `unexplained`.
    explained: Vec<SharedChange>,
    unexplained: Vec<EarlyDeletion>,
}

impl Batch {
    /// Adds one shard's `deletions`, which include the `early` ones. A young row is explained only
    /// by a chain of parents that ends in an explained row, and so never by itself.
    fn extend<'c>(
        &mut self,
        deletions: impl Iterator<Item = &'c SharedChange>,
        early: Vec<EarlyDeletion>,
    ) {
        let is_early =
            |change: &Change| early.iter().any(|early| core::ptr::eq(&*early.change, change));
        self.explained.extend(deletions.filter(|change| !is_early(change)).cloned());
        self.unexplained.extend(early);
        // Each pass explains one more generation of replies, until a pass finds none.
        loop {
            let is_deleted = |parent: &CascadingParent| {
                self.explained.iter().any(|deletion| parent.may_be_deleted_by(deletion))
            };
            let cascaded =
                self.unexplained.extract_if(.., |early| early.parents.iter().any(is_deleted));
            let cascaded: Vec<SharedChange> = cascaded.map(|early| early.change).collect();
            if cascaded.is_empty() {
                return;
            }
            self.explained.extend(cascaded);
        }
    }
}

/// A table or partition from which rows expire.
#[derive(Clone, Debug)]
struct Target {
    /// The table that stores the rows, which for a partition is its root.
    table: Rc<Table>,
    /// The position of the time column.
    column: usize,
}

impl Target {
    /// The time from which the age of a stored row counts, or `None` if the row never expires.
    fn time_of<'r>(&self, row: &'r Row) -> Option<&'r Value> {
        if let Some(partition) = &self.table.target_partition
            && !self.table.partitions.is_within(self.table.leaf_partition(row)?, partition)
        {
            return None;
        }
        row.get(self.column).filter(|time| !time.is_null() && !is_unreadable_time(time))
    }
}

/// Checks `safe-expiry`, and measures how many rows expired and how late.
#[derive(Clone, Debug)]
pub(super) struct ExpiryObserver {
    spec: Rc<ExpirySpec>,
    catalog: Rc<Catalog>,
    /// The name of the promoted standby that has replaced the table.
    standby: Option<Rc<str>>,
    /// The table whose rows expire now. `None` if it or its time column is missing.
    target: Option<Target>,
    /// The number of stored rows with each time that can expire.
    rows_by_time: Rc<BTreeMap<Value, i64>>,
    /// Whether the table or its time column has lost its name, so that rows may wait unseen.
    has_lost_track: bool,
    /// Whether the part was changed or removed, after which no row is overdue by its TTL.
    is_retired: bool,
    deleted: u64,
    /// The deleted rows whose age is unknown, or that a cascade may have deleted.
    unchecked: u64,
    /// The highest age that a row had reached when the stored rows last changed.
    max_age: Duration,
    violation: Option<Verdict>,
    /// The deletions of the worker's recent transactions, if a cascade can return to the table.
    batches: BTreeMap<TxnId, Rc<Batch>>,
}

impl ExpiryObserver {
    pub(super) fn new(spec: Rc<ExpirySpec>) -> Self {
        Self {
            spec,
            catalog: Rc::default(),
            standby: None,
            target: None,
            rows_by_time: Rc::default(),
            has_lost_track: false,
            is_retired: false,
            deleted: 0,
            unchecked: 0,
            max_age: Duration::ZERO,
            violation: None,
            batches: BTreeMap::new(),
        }
    }

    fn find_target(&self) -> Option<Target> {
        let table = self.catalog.table(self.standby.as_ref().unwrap_or(&self.spec.table))?;
        Some(Target { column: table.column_position(&self.spec.column)?, table })
    }

    /// Adds a row to `rows_by_time` if `sign` is 1, or removes it if `sign` is -1.
    fn count_row(&mut self, row: Option<&Row>, sign: i64) {
        let Some(time) = row.and_then(|row| self.target.as_ref()?.time_of(row)) else { return };
        // The oldest time must come first, but text would sort alphabetically.
        let parsed = match time {
            Value::Text(_) => cast(time, Type::Timestamp, Dialect::Postgres).ok(),
            _ => None,
        };
        let time = parsed.as_ref().unwrap_or(time);
        let rows_by_time = Rc::make_mut(&mut self.rows_by_time);
        let count = rows_by_time.entry(time.clone()).or_default();
        *count += sign;
        if *count == 0 {
            rows_by_time.remove(time);
        }
    }

    fn on_committed(&mut self, now: Time, shard: usize, changes: &[SharedChange]) {
        let Some(Target { table, .. }) = self.target.clone() else { return };
        if is_repeated_report(&table, shard) {
            return;
        }
        // An overdue row counts even if the application deletes or refreshes it before the worker.
        self.max_age = self.peak_age(now);
        for change in changes.iter().filter(|change| *change.table == *table.name) {
            self.count_row(change.before.as_ref(), -1);
            self.count_row(change.after.row(), 1);
        }
    }

    /// The highest age that any row has reached, whether or not it was deleted since.
    fn peak_age(&self, now: Time) -> Duration {
        let oldest_stored = self.rows_by_time.keys().next();
        self.max_age.max(oldest_stored.map_or(Duration::ZERO, |time| age_of(time, now)))
    }

    /// The longest time for which a row has outlived its TTL.
    fn lag(&self, now: Time) -> Option<Number> {
        let lag = self.peak_age(now).0.saturating_sub(self.spec.ttl.0);
        (self.deleted > 0 || lag > 0).then(|| Number::time(lag))
    }

    /// Checks the age of each row that the worker's `changes` delete from `table`.
    fn check_deletions(
        &mut self,
        meta: EventMeta,
        txn: TxnId,
        table: &Table,
        changes: &[SharedChange],
    ) {
        let Some(column) = table.column_position(&self.spec.column) else { return };
        let reachable_tables = reachable_tables(&self.catalog, table);
        let deletions = changes.iter().filter(|change| change.after == RowWrite::Delete);
        let mut early_deletions = Vec::new();
        let own_deletions = deletions.clone().filter(|change| *change.table == *table.name);
        for change in own_deletions {
            let Some(row) = &change.before else { continue };
            let Some(time) = row.get(column) else { continue };
            self.deleted += 1;
            let age = age_of(time, meta.at);
            if is_unreadable_time(time) {
                self.unchecked += 1;
            } else if age >= self.spec.ttl {
                self.max_age = self.max_age.max(age);
            } else {
                let violation = early_deletion_verdict(table, time, age, meta.seq);
                let parents = CascadingParent::all_of(table, row, &reachable_tables);
                if parents.is_empty() {
                    // No cascade can have reached the row, so the worker has deleted it directly.
                    self.violation.get_or_insert(violation);
                } else {
                    self.unchecked += 1;
                    early_deletions.push(EarlyDeletion {
                        change: change.clone(),
                        parents,
                        violation,
                    });
                }
            }
        }
        let may_cascade_back = table.foreign_keys.iter().any(|key| {
            key.on_delete == ReferentialAction::Cascade
                && reachable_tables.contains(&key.referenced_table)
        });
        if may_cascade_back {
            Rc::make_mut(self.batches.entry(txn).or_default()).extend(deletions, early_deletions);
        }
    }

    /// The first young row that a finished transaction has deleted without any of its parents.
    fn unexplained_deletion(&self, tables: Tables<'_>) -> Option<&Verdict> {
        self.batches.iter().find_map(|(txn, batch)| {
            let early = batch.unexplained.first()?;
            (!tables.is_in_flight(*txn)).then_some(&early.violation)
        })
    }
}

impl Observer for ExpiryObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Catalog(catalog) => self.catalog = Rc::clone(catalog),
            Observation::Committed { shard, changes, .. } => {
                self.on_committed(meta.at, shard, changes);
            }
            Observation::OtherPart(event) => {
                if let Some(redirected) = event.get::<Redirected>()
                    && redirected.from == self.spec.table
                {
                    self.standby = Some(Rc::clone(&redirected.to));
                }
            }
            Observation::Retired => {
                self.max_age = self.peak_age(meta.at);
                self.is_retired = true;
                self.target = None;
                self.rows_by_time = Rc::default();
            }
            _ => {}
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        if self.is_retired {
            return;
        }
        self.max_age = self.peak_age(tables.now());
        let had_target = self.target.is_some();
        self.target = self.find_target();
        self.has_lost_track |= had_target && self.target.is_none();
        self.rows_by_time = Rc::default();
        if let Some(Target { table, .. }) = self.target.clone() {
            tables.rows(&table.name).for_each(|stored| self.count_row(Some(stored.row), 1));
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, txn: TxnId, changes: &[SharedChange]) {
        let source = self.catalog.table(&self.spec.table);
        let standby = self.standby.as_ref().and_then(|name| self.catalog.table(name));
        for table in source.into_iter().chain(standby) {
            self.check_deletions(meta, txn, &table, changes);
        }
    }

    fn prune(&mut self, tables: Tables<'_>) {
        if self.violation.is_none() {
            self.violation = self.unexplained_deletion(tables).cloned();
        }
        self.batches.retain(|txn, _| tables.is_in_flight(*txn));
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "expired-rows" => Some(Number::count(self.deleted)),
            "expiry-lag" => self.lag(now),
            _ => None,
        }
    }

    fn has_uncounted_work(&self, tables: Tables<'_>) -> bool {
        // `rows_by_time` lacks the rows of a commit that is still being applied.
        !self.rows_by_time.is_empty() || !tables.is_settled()
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        (keyword == "expiry-lag" && self.has_lost_track)
            .then_some("the table or its time column was renamed or dropped")
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != "safe-expiry" {
            return None;
        }
        let violation = self.violation.as_ref().or_else(|| self.unexplained_deletion(tables));
        Some(match (violation, self.deleted) {
            (Some(violation), _) => violation.clone(),
            (None, 0) => Verdict::Untested("no row was deleted by expiry"),
            (None, count) if count == self.unchecked => {
                Verdict::Untested("each deleted row had an unreadable time or a cascading parent")
            }
            (None, count) => {
                let checked = pluralize(count - self.unchecked, "deleted row");
                Verdict::holds_except(format!("{checked} had expired"), self.unchecked, "row")
            }
        })
    }

    fn status(&self, now: Time) -> Status {
        let mut status =
            vec![StatusLine::new("Rows deleted", Number::count(self.deleted).format())];
        status.extend(self.lag(now).map(|lag| StatusLine::new("Longest delay", lag.format())));
        status
    }
}
