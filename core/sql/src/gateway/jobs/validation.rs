//! Checks the existing rows of a table against new constraints, one page at a time.
//!
//! Every write obeys the constraints by now, so a table that satisfies them at one snapshot does so
//! for good. All pages are read at that snapshot, even after a crash. With a new snapshot for each
//! page, a row could escape by moving to a shard that has been scanned already.
//!
//! CHECK and NOT NULL concern single rows. For the other constraints, the gateway looks up the keys
//! of each page in an index. For example, if a page of `orders` has the user IDs 7, 7 and 9,
//! looking up 7 and 9 in `users` must find two rows. For a unique key, the lookup goes to the
//! table's own new index, and must find no key twice.

use super::online::{foreign_keys_in, unfinished_indexes};
use super::{Awaited, JobRunner};
use crate::gateway::SessionContext;
use crate::gateway::dml::foreign_keys::{
    convert_to_parent_keys, distinct_keys, missing_parent_error,
};
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::metadata::ScanPurpose;
use crate::shard::{ShardRequest, ShardResponse};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql_query::catalog::{Catalog, ForeignKeyConstraint, Index, Table};
use shardlab_sql_query::table_version::ConstraintSet;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, Value};

/// The lookup of one page's keys in one index.
#[derive(Clone, Debug)]
pub(crate) struct KeyCheck {
    table: Rc<Table>,
    index_position: usize,
    keys: BTreeSet<Row>,
    /// For a foreign key, the error if a key is not found. `None` for a unique key.
    if_missing: Option<SqlError>,
    /// The positions of the lookup's requests in their round.
    requests: Range<usize>,
}

impl KeyCheck {
    fn of_unique_key(table: &Rc<Table>, index_position: usize, rows: &[Row]) -> Self {
        let keys = rows.iter().map(|row| Row::from(&table.indexes[index_position].key(row)[..]));
        let keys = keys.filter(|key| !key.iter().any(Value::is_null)).collect();
        Self { table: Rc::clone(table), index_position, keys, if_missing: None, requests: 0..0 }
    }

    fn of_foreign_key(
        catalog: &Catalog,
        child: &Table,
        constraint: &ForeignKeyConstraint,
        rows: &[Row],
        dialect: Dialect,
    ) -> Option<Self> {
        let (parent, referenced) =
            (catalog.tables.get(&constraint.referenced_table)?, &constraint.referenced_columns);
        // The parent's index may have the columns in another order than the foreign key.
        let order_in = |index: &Index| -> Option<Vec<usize>> {
            let is_key = index.unique && index.predicate.is_none() && index.key_exprs.is_empty();
            let is_candidate = is_key && index.columns.len() == referenced.len();
            let order = index
                .columns
                .iter()
                .map(|column| referenced.iter().position(|other| other == column));
            is_candidate.then(|| order.collect())?
        };
        let index_position = parent.indexes.iter().position(|index| order_in(index).is_some())?;
        let order = order_in(&parent.indexes[index_position])?;
        let mut keys = distinct_keys(rows.iter(), &constraint.columns).list;
        convert_to_parent_keys(&mut keys, child, parent, constraint, dialect);
        let keys = keys
            .iter()
            .map(|key| order.iter().map(|position| key[*position].clone()).collect())
            .collect();
        Some(Self {
            table: Rc::clone(parent),
            index_position,
            keys,
            if_missing: Some(missing_parent_error(child, constraint)),
            requests: 0..0,
        })
    }

    /// Adds a request for each shard that may have rows with one of the keys.
    fn add_requests(&mut self, shards: usize, requests: &mut ShardRequests) {
        let (table, index) = (&self.table, self.index_position);
        let mut keys_by_shard: BTreeMap<usize, Vec<Row>> = BTreeMap::new();
        for key in &self.keys {
            let only_shard = table
                .row_for_routing(&table.indexes[index], key)
                .map(|row| table.sharding.shard(&row, shards));
            let all_shards = || table.sharding.rule.all_shards(shards);
            for shard in only_shard.map_or_else(all_shards, |shard| alloc::vec![shard]) {
                keys_by_shard.entry(shard).or_default().push(Rc::clone(key));
            }
        }
        self.requests = requests.len()..requests.len() + keys_by_shard.len();
        for (shard, keys) in keys_by_shard {
            requests.push(RoutedRequest::new(
                shard,
                ShardRequest::LookUp { table: table.name.clone(), index, keys },
            ));
        }
    }
}

/// Fails if the responses reveal a duplicate key or a missing parent, and otherwise ends the step.
pub(super) fn check_keys(checks: &[KeyCheck], responses: &[ShardResponse]) -> SqlResult<JobState> {
    for check in checks {
        let mut found = Vec::new();
        for response in &responses[check.requests.clone()] {
            let ShardResponse::Rows(rows) = response else { return Err(protocol_error()) };
            found.extend_from_slice(rows);
        }
        let index = &check.table.indexes[check.index_position];
        match &check.if_missing {
            None => check.table.check_unique(index, &found)?,
            Some(error)
                if distinct_keys(found.iter(), &index.columns).list.len() < check.keys.len() =>
            {
                return Err(error.clone());
            }
            Some(_) => {}
        }
    }
    Ok(JobState::RunJob(Awaited::StepDone))
}

impl JobRunner {
    /// Starts the validation scan, if there is anything to validate, and records its snapshot.
    /// Later steps find that snapshot in the job's progress, and read at it instead of their own.
    pub(super) fn prepare_validation(&mut self, cx: &mut SessionContext<'_>, table: &Table) {
        let can_fail = |index: &Index| {
            index.unique || index.predicate.is_some() || !index.key_exprs.is_empty()
        };
        let progress = &mut self.progress;
        if let Some(snapshot) = progress.retained.get(&table.name) {
            // The shards keep these versions for the job, although they are older than its step.
            cx.session.txn.snapshot = *snapshot;
        } else if progress.constraints != ConstraintSet::default()
            || unfinished_indexes(table).any(can_fail)
        {
            let parents =
                foreign_keys_in(table, &progress.constraints).map(|key| &key.referenced_table);
            progress.retained = parents
                .chain([&table.name])
                .map(|name| (name.clone(), cx.session.txn.snapshot))
                .collect();
            progress.scans.clear();
            self.start_scan(cx, table, &ScanPurpose::Read);
        }
    }

    /// Checks each row by itself, and then looks up their keys.
    pub(super) fn validate_rows(
        &self,
        cx: &SessionContext<'_>,
        rows: &[Row],
    ) -> SqlResult<JobState> {
        let (catalog, constraints) = (&cx.gateway.committed_catalog, &self.progress.constraints);
        let (table, settings, memory) = (self.table(catalog)?, cx.settings(), &cx.session.memory);
        for row in rows {
            for position in &constraints.not_null {
                table.check_not_null(*position, &row[*position])?;
            }
            for check in table.checks.iter().filter(|check| constraints.names.contains(&check.name))
            {
                table.enforce_check(check, row, &settings, memory)?;
            }
            // Measuring an entry evaluates the index's expressions, so a row for which they fail,
            // as by dividing by zero, fails the validation.
            for index in unfinished_indexes(table) {
                memory.charge(table.index_entry_bytes(index, row, memory)?)?;
            }
        }
        let mut checks = Vec::new();
        for (position, index) in table.indexes.iter().enumerate() {
            if index.unique && !index.state.is_public() {
                checks.push(KeyCheck::of_unique_key(table, position, rows));
            }
        }
        for key in foreign_keys_in(table, constraints) {
            checks.push(
                KeyCheck::of_foreign_key(catalog, table, key, rows, settings.dialect)
                    .ok_or_else(protocol_error)?,
            );
        }
        let mut requests = Vec::new();
        checks.iter_mut().for_each(|check| check.add_requests(settings.shards, &mut requests));
        Ok(JobState::send(requests, JobState::RunJob(Awaited::LookUps(checks))))
    }
}
