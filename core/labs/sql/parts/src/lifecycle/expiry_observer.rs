//! Checks the age of each row that the shards delete on behalf of row expiry.
//!
//! The age is that of the deleted version at the time of the commit. A row that was refreshed after
//! the worker had selected it therefore counts as young.
//!
//! A table may reference itself with ON DELETE CASCADE, so that an expired comment takes its younger
//! replies with it. The shards do not say why they deleted a row, so a young row with such a
//! reference is left unchecked.

use super::expiry::ExpirySpec;
use super::{age_of, is_unreadable_time};
use crate::{Observation, Observer, Tables, Verdict};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::catalog::Table;
use shardlab_sql::parse::statement::ReferentialAction;
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_sql::txn::TxnId;
use shardlab_sql::value::Row;

/// Whether deleting another row of `table` can delete `row`.
fn has_cascading_parent(table: &Table, row: &Row) -> bool {
    let is_set = |position: &usize| row.get(*position).is_some_and(|value| !value.is_null());
    table.foreign_keys.iter().any(|key| {
        key.referenced_table == table.name
            && key.on_delete == ReferentialAction::Cascade
            && key.columns.iter().all(is_set)
    })
}

/// Checks `safe-expiry`, and measures how many rows expired and how late.
#[derive(Clone, Debug)]
pub(super) struct ExpiryObserver {
    spec: Rc<ExpirySpec>,
    /// The table that stores the rows, which differs if the part names one of its partitions.
    table: Option<Rc<Table>>,
    /// The position of the time column in the current schema.
    column: Option<usize>,
    deleted: u64,
    /// The deleted rows whose age is unknown, or that a cascade may have deleted.
    unchecked: u64,
    max_age: Duration,
    violation: Option<Verdict>,
}

impl ExpiryObserver {
    pub(super) fn new(spec: Rc<ExpirySpec>) -> Self {
        Self {
            spec,
            table: None,
            column: None,
            deleted: 0,
            unchecked: 0,
            max_age: Duration::ZERO,
            violation: None,
        }
    }

    /// The longest time for which a deleted row had outlived its TTL.
    fn lag(&self) -> Option<Number> {
        (self.deleted > 0).then(|| Number::time(self.max_age.0.saturating_sub(self.spec.ttl.0)))
    }
}

impl Observer for ExpiryObserver {
    fn observe(&mut self, _: EventMeta, observation: Observation<'_>) {
        if let Observation::Catalog(catalog) = observation {
            let table = catalog.table(&self.spec.table);
            self.column = table.as_ref().and_then(|table| table.column_position(&self.spec.column));
            self.table = table;
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, _: TxnId, changes: &[Rc<Change>]) {
        let (Some(table), Some(column)) = (&self.table, self.column) else { return };
        let deletions = changes
            .iter()
            .filter(|change| *change.table == *table.name && change.after == RowWrite::Delete);
        for row in deletions.filter_map(|change| change.before.as_ref()) {
            let Some(time) = row.get(column) else { continue };
            self.deleted += 1;
            let age = age_of(time, meta.at);
            if is_unreadable_time(time) || age < self.spec.ttl && has_cascading_parent(table, row) {
                self.unchecked += 1;
                continue;
            }
            self.max_age = self.max_age.max(age);
            if age < self.spec.ttl && self.violation.is_none() {
                let text = format!(
                    "a row of {} was only {} old",
                    self.spec.table,
                    Number::time(age.0).format()
                );
                self.violation = Some(Verdict::Violated(text, Some(meta.seq)));
            }
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        match keyword {
            "expired-rows" => Some(Number::count(self.deleted)),
            "expiry-lag" => self.lag(),
            _ => None,
        }
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == "safe-expiry").then(|| match (&self.violation, self.deleted) {
            (Some(violation), _) => violation.clone(),
            (None, 0) => Verdict::Untested("no row was deleted by expiry"),
            (None, count) if count == self.unchecked => {
                Verdict::Untested("no deleted row had a time that could be read")
            }
            (None, count) => {
                let checked = pluralize(count - self.unchecked, "deleted row");
                Verdict::holds_except(format!("{checked} had expired"), self.unchecked, "row")
            }
        })
    }

    fn status(&self, _: Time) -> Vec<(&'static str, String)> {
        let mut status = vec![("Rows deleted", Number::count(self.deleted).format())];
        status.extend(self.lag().map(|it| ("Longest delay", it.format())));
        status
    }
}
