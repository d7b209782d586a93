//! Checks the age of each row that the shards delete on behalf of row expiry.
//!
//! The age is that of the deleted version at the time of the commit. A row that was refreshed after
//! the worker had selected it therefore counts as young.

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
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_sql::txn::TxnId;

/// Checks `safe-expiry`, and measures how many rows expired and how late.
#[derive(Clone, Debug)]
pub(super) struct ExpiryObserver {
    spec: Rc<ExpirySpec>,
    /// The table that stores the rows, which differs if the part names one of its partitions.
    table: Rc<str>,
    /// The position of the time column in the current schema.
    column: Option<usize>,
    deleted: u64,
    /// The deleted rows whose age is unknown.
    unchecked: u64,
    max_age: Duration,
    violation: Option<Verdict>,
}

impl ExpiryObserver {
    pub(super) fn new(spec: Rc<ExpirySpec>) -> Self {
        let table = Rc::clone(&spec.table);
        Self {
            spec,
            table,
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
            if let Some(table) = table {
                self.table = table.name.as_str().into();
            }
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, _: TxnId, changes: &[Rc<Change>]) {
        let deletions = changes
            .iter()
            .filter(|change| change.table == self.table && change.after == RowWrite::Delete);
        for time in deletions.filter_map(|it| it.before.as_ref()?.get(self.column?)) {
            self.deleted += 1;
            if is_unreadable_time(time) {
                self.unchecked += 1;
                continue;
            }
            let age = age_of(time, meta.at);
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
