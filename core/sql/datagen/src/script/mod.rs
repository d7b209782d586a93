//! Generates `INSERT … SELECT` statements that fill every table with plausible rows.
//!
//! Each statement first runs on a copy of the cluster, so the script contains only statements that
//! satisfy all constraints. If one fails, it is built again with more care (see `Strictness`).
//!
//! Parents are filled before their children. A cycle of foreign keys is broken by *seeding* one
//! table with a few rows that reference nothing, or themselves. For example, if each employee needs
//! a team and a team may have a head, 10 teams without heads come first. The employees can then
//! join those teams, and further teams can have employees as their heads.

mod constrained;
mod plausible;
mod statement;

use crate::with_conflict_fallback;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use shardlab_sql::catalog::{ForeignKeyConstraint, Table};
use shardlab_sql::{Cluster, Reply, Value, quote_identifier};
use statement::{Insert, Strictness};

// The number of rows that one statement adds, by the role of its table; see `batch_size`.
const SEED_ROWS: i64 = 10;
const REFERENCE_ROWS: i64 = 20;
const PARENT_ROWS: i64 = 100;
const CHILD_ROWS: i64 = 300;

/// The statements that fill a database, in the order in which they must run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FillScript {
    pub batches: Vec<Batch>,
    /// One sentence for each table that gets no rows.
    pub warnings: Vec<String>,
}

/// One statement that adds rows to a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    pub table: String,
    pub sql: String,
    /// The values that the row number `i` takes.
    pub numbers: RangeInclusive<i64>,
    /// The expression of each column that does not get its default, by the column's position.
    pub values: BTreeMap<usize, String>,
}

/// Fills the tables of `database`, and returns the script that has done so. Each table gets `scale`
/// times its usual number of rows.
pub fn fill_script(database: &mut Cluster, scale: i64) -> FillScript {
    let catalog = Rc::clone(database.gateway().catalog());
    let mut filler = Filler { copy: database, scale, script: FillScript::default() };
    filler.fill_all(catalog.tables.values().map(|table| &**table).collect());
    filler.script
}

/// Tries statements on a copy of the database, and collects those that succeed.
struct Filler<'c> {
    copy: &'c mut Cluster,
    scale: i64,
    script: FillScript,
}

impl Filler<'_> {
    fn fill_all(&mut self, mut pending: Vec<&Table>) {
        while !pending.is_empty() {
            let is_pending = |name: &str| pending.iter().any(|table| table.name == name);
            let ready = pending.iter().position(|table| !parents(table).any(is_pending));
            let next = ready.unwrap_or_else(|| self.break_cycle(&pending));
            let table = pending.remove(next);
            if let Err(reason) = self.insert(table, self.scale * batch_size(table)) {
                self.warn(table, &reason);
            }
        }
    }

    /// Chooses the next table when every pending table has a pending parent, and returns its
    /// position. Tables are seeded until one that others wait for has rows in all its parents.
    fn break_cycle(&mut self, pending: &[&Table]) -> usize {
        let is_awaited = |table: &Table| {
            pending.iter().any(|child| parents(child).any(|parent| parent == table.name))
        };
        let awaited = || pending.iter().enumerate().filter(|(_, table)| is_awaited(table));
        loop {
            let ready =
                awaited().find(|(_, table)| parents(table).all(|parent| self.count(parent) > 0));
            if let Some((position, _)) = ready {
                return position;
            }
            if !awaited().any(|(_, table)| self.seed(table)) {
                // The cycle cannot be broken. Taking any table reports that in a warning.
                return 0;
            }
        }
    }

    /// Gives an empty table its first rows. Returns whether that worked.
    fn seed(&mut self, table: &Table) -> bool {
        self.count(&table.name) == 0
            && self.insert(table, SEED_ROWS).is_ok()
            && self.count(&table.name) > 0
    }

    /// Adds the first statement that inserts any rows to the script, or returns the last failure.
    fn insert(&mut self, table: &Table, rows: i64) -> Result<(), String> {
        let mut reason = String::new();
        for strictness in [Strictness::Plain, Strictness::FollowChecks, Strictness::ExplicitIds] {
            let batch = Insert::build(self, table, rows, strictness)?;
            for sql in with_conflict_fallback(batch.sql.clone()) {
                match self.run(&sql) {
                    // The tag ends in the number of inserted rows.
                    Ok(reply) if reply.command_tag.ends_with(" 0") => {
                        reason = "no unused key was found".into();
                    }
                    Ok(_) => {
                        self.script.batches.push(Batch { sql, ..batch });
                        return Ok(());
                    }
                    Err(error) => reason = error,
                }
            }
        }
        Err(reason)
    }

    fn warn(&mut self, table: &Table, reason: &str) {
        self.script.warnings.push(format!("Skipped {}: {reason}.", table.name));
    }

    fn run(&mut self, sql: &str) -> Result<Reply, String> {
        let mut replies = self.copy.run(sql).map_err(|error| error.to_string())?;
        Ok(replies.pop().unwrap_or_default())
    }

    /// The value of an aggregate over a table, if it is an integer.
    fn aggregate(&mut self, table: &str, aggregate: &str) -> Option<i64> {
        self.select_integer(&format!("select {aggregate} from {}", quote_identifier(table)))
    }

    fn select_integer(&mut self, query: &str) -> Option<i64> {
        let reply = self.run(query).ok()?;
        if let Value::Integer(value) = reply.rows.first()?.first()? { Some(*value) } else { None }
    }

    fn count(&mut self, table: &str) -> i64 {
        self.aggregate(table, "count(*)").unwrap_or(0)
    }
}

fn parents(table: &Table) -> impl Iterator<Item = &str> {
    table.foreign_keys.iter().map(|key| key.referenced_table.as_str())
}

/// Whether a unique index allows each parent only one child through `key`.
fn is_one_to_one(table: &Table, key: &ForeignKeyConstraint) -> bool {
    let mut unique = table.indexes.iter().filter(|index| index.unique);
    unique.any(|index| index.columns.iter().all(|column| key.columns.contains(column)))
}

/// The number of rows to add. A child table gets several for each parent row, if it may have them.
fn batch_size(table: &Table) -> i64 {
    let is_child = parents(table).any(|parent| parent != table.name)
        && !table.foreign_keys.iter().any(|key| is_one_to_one(table, key));
    if table.is_reference() {
        REFERENCE_ROWS
    } else if is_child {
        CHILD_ROWS
    } else {
        PARENT_ROWS
    }
}
