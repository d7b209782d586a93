//! Tests a backup by restoring it into an empty, unsharded database.
//!
//! The rows are loaded and then read back with SQL, so the test sees what a user would see after a
//! restore. The scenario's `discrepancy` query runs on the same database. For example, a query for
//! the total balance less its initial value returns 10 if the backup has caught only the credit of
//! a transfer of 10.
//!
//! That database has only the tables of the backup. A query of any other table fails, because an
//! empty table in its place would yield a meaningless number.
//!
//! The crate root defines *row ID* and *reference table*.

use super::history::{Checksum, checksum};
use super::{Backup, Dump, select_all};
use crate::padding::stored_rows;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::num::Wrapping;
use shardlab_base::number::{DisplayUnit, MAX_MILLIONTHS, Number};
use shardlab_base::{BudgetRef, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::RowOverwrite;
use shardlab_sql::value::{Row, Type, cast};
use shardlab_sql::{Cluster, Dialect, SqlError, SqlResult, SqlState, Value};

/// The result of restoring one backup.
#[derive(Clone, Debug)]
pub(super) struct Restore {
    /// The checksum of the restored rows, or the error that stopped the restore.
    pub(super) checksum: SqlResult<Checksum>,
    /// The error of the `discrepancy` query, which says nothing against the backup.
    pub(super) discrepancy_error: Option<SqlError>,
    pub(super) rows: u64,
}

/// Restores the backups of one deployment, and keeps the metrics of those tests.
#[derive(Clone, Debug, Default)]
pub(super) struct Restorer {
    spec: Rc<Backup>,
    /// The number of rows that the latest restore has loaded.
    pub(super) restored_rows: u64,
    /// The largest absolute result of the `discrepancy` query, in millionths.
    discrepancy: Option<i64>,
}

impl Restorer {
    pub(super) fn new(spec: Rc<Backup>) -> Self {
        Self { spec, ..Self::default() }
    }

    /// Restores `dump` under the latest of the `catalogs` that fits it. There are several, oldest
    /// first, if the schema changed during the backup. There must be at least one. If none fits,
    /// the result holds the error of the oldest.
    pub(super) fn restore(
        &mut self,
        dump: &Dump,
        catalogs: &[Rc<Catalog>],
        budget: BudgetRef,
        now: Time,
    ) -> Restore {
        let mut checksum = Ok(Wrapping(0));
        let mut discrepancy_error = None;
        for catalog in catalogs.iter().rev() {
            let mut restored_catalog = Catalog::clone(catalog);
            restored_catalog.tables.retain(|name, _| self.spec.tables.contains(name));
            let mut database = Cluster::unsharded(&restored_catalog);
            database.set_budget(budget);
            database.set_wall_clock(now);
            checksum = self.load(dump, catalog, &mut database);
            if checksum.is_ok() {
                discrepancy_error = self.measure_discrepancy(&mut database).err();
                break;
            }
        }
        Restore { checksum, discrepancy_error, rows: self.restored_rows }
    }

    /// Loads `dump` into `database`, reads the rows back, and returns their checksum.
    fn load(
        &mut self,
        dump: &Dump,
        catalog: &Catalog,
        database: &mut Cluster,
    ) -> SqlResult<Checksum> {
        let mut sum = Wrapping(0);
        self.restored_rows = 0;
        for (table, rows) in self.spec.tables.iter().zip(dump) {
            let Some(definition) = catalog.tables.get(table) else {
                return Err(SqlError::new(SqlState::FeatureNotSupported, "not a whole table"));
            };
            let mut rows = rows.clone();
            // Every shard has all rows of a reference table, so their repetition is no error.
            if !definition.is_reference() {
                renumber_duplicates(&mut rows);
            }
            // The row ID must be the only value beyond the declared columns.
            let width = definition.columns.len();
            let writes = rows.iter().map(|row| match row.get(width..) {
                Some([Value::Integer(row_id)]) => {
                    Ok(RowOverwrite { row_id: *row_id, row: Some(row) })
                }
                _ => Err(SqlError::new(SqlState::BadCopyFileFormat, "the columns have changed")),
            });
            database.overwrite_rows(table, &writes.collect::<SqlResult<Vec<_>>>()?)?;
            let reply = database.run(&select_all(table, catalog))?.pop().unwrap_or_default();
            let restored = stored_rows(&reply);
            self.restored_rows += restored.len() as u64;
            sum += checksum(table, &restored);
        }
        Ok(sum)
    }

    /// Runs the scenario's `discrepancy` query on the restored database, and keeps its largest
    /// result.
    fn measure_discrepancy(&mut self, database: &mut Cluster) -> SqlResult<()> {
        let Some(query) = self.spec.discrepancy.clone() else { return Ok(()) };
        let reply = database.run_statement(query)?;
        // The query may return one difference per account, and any of them can reveal a torn
        // backup.
        for value in reply.rows.iter().filter_map(|row| row.first()) {
            let Value::Real(amount) = cast(value, Type::Real, Dialect::Postgres)? else { continue };
            // The conversion below would turn NaN into 0, which means that nothing is wrong.
            if amount.is_nan() {
                return Err(SqlError::new(SqlState::NumericValueOutOfRange, "its result is NaN"));
            }
            // Rounding to a whole number would hide a difference of a few cents.
            let millionths = (amount.abs() * 1e6 + 0.5) as i64;
            self.discrepancy = self.discrepancy.max(Some(millionths));
        }
        Ok(())
    }

    /// The value of `restore-discrepancy`, or `None` if no query has returned one.
    pub(super) fn discrepancy(&self) -> Option<Number> {
        let millionths = self.discrepancy?.min(MAX_MILLIONTHS);
        // A count is displayed without decimals.
        let unit =
            if millionths % 1_000_000 == 0 { DisplayUnit::Count } else { DisplayUnit::Ratio };
        Some(Number { millionths, unit })
    }
}

/// Gives a new row ID to each row whose ID has occurred before. A row that moves to another shard
/// between two snapshots is in the backup twice. The restore loads rows by ID, so the second would
/// otherwise replace the first and hide the duplicate.
fn renumber_duplicates(rows: &mut [Row]) {
    let row_id = |row: &Row| match row.last() {
        Some(Value::Integer(id)) => Some(*id),
        _ => None,
    };
    let mut highest_id = rows.iter().filter_map(row_id).max().unwrap_or(0);
    let mut seen = BTreeSet::new();
    for row in rows {
        if let Some(Value::Integer(id)) = Rc::make_mut(row).last_mut()
            && !seen.insert(*id)
        {
            highest_id += 1;
            *id = highest_id;
        }
    }
}
