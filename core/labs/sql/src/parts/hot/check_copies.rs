//! Checks copies against their originals, using only the changes that the shards committed.
//!
//! The shard of an original also holds a copy, so one commit there must change both.

use crate::invariants::Tables;
use crate::parts::Verdict;
use crate::parts::shape::literal;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::value::Row;

#[derive(Clone, Debug, Default)]
pub(super) struct CopyChecker {
    pub key_column: String,
    pub copy_writes: u64,
    /// The newest version of each copy.
    copies: BTreeMap<Value, (Timestamp, Option<Row>)>,
    commits: u64,
    violation: Option<Verdict>,
}

fn are_equal([base, side]: [&Table; 2], original: &Row, copy: &Row) -> bool {
    let mut values = side.columns.iter().zip(copy.iter());
    values.all(|(column, value)| {
        base.column_position(&column.name).is_none_or(|it| original.get(it) == Some(value))
    })
}

impl CopyChecker {
    fn key<'r>(&self, table: &Table, row: &'r Row) -> Option<&'r Value> {
        row.get(table.column_position(&self.key_column)?)
    }

    fn changed_key<'c>(&self, table: &Table, change: &'c Change) -> Option<&'c Value> {
        let row = change.before.as_ref().or(change.after.row());
        self.key(table, row.filter(|_| *change.table == table.name)?)
    }

    pub(super) fn on_commit(
        &mut self,
        pair @ [base, side]: [&Table; 2],
        changes: &[Rc<Change>],
        seq: u32,
    ) {
        for change in changes {
            let Some(key) = self.changed_key(side, change) else { continue };
            self.copy_writes += 1;
            if self.copies.get(key).is_none_or(|(at, _)| *at <= change.timestamp) {
                self.copies.insert(key.clone(), (change.timestamp, change.after.row().cloned()));
            }
        }
        for change in changes {
            let Some(key) = self.changed_key(base, change) else { continue };
            let Some((_, Some(copy))) =
                self.copies.get(key).filter(|(at, _)| *at <= change.timestamp)
            else {
                continue;
            };
            self.commits += 1;
            if !change.after.row().is_some_and(|row| are_equal(pair, row, copy)) {
                let text = format!("a write to key {} left its copies stale", literal(key));
                self.violation.get_or_insert(Verdict::Violated(text, Some(seq)));
            }
        }
    }

    /// ALTER TABLE can change an original without a row event, and a later write would hide that.
    pub(super) fn on_schema_change(&mut self, pair: [&Table; 2], tables: Tables<'_>) {
        if let Some(key) = self.stale_key(pair, tables) {
            let text = format!("the copies of key {key} were stale after a schema change");
            self.violation.get_or_insert(Verdict::Violated(text, None));
        }
    }

    /// The key of a copy that equals no original, as a literal.
    fn stale_key(&self, pair @ [base, side]: [&Table; 2], tables: Tables<'_>) -> Option<String> {
        let has_original =
            |copy: &Row| tables.rows(&base.name).any(|(_, row)| are_equal(pair, row, copy));
        // A commit that some shard has yet to apply may have reached only the copy or the original.
        let is_settled = |copy: &Row| {
            let newest = self.key(side, copy).and_then(|key| self.copies.get(key));
            newest.is_none_or(|(written_at, _)| *written_at < tables.settled_before())
        };
        let (_, stale) =
            tables.rows(&side.name).find(|(_, copy)| is_settled(copy) && !has_original(copy))?;
        self.key(side, stale).map(literal)
    }

    fn final_mismatch(&self, pair: [&Table; 2], tables: Tables<'_>) -> Option<Verdict> {
        let key = self.stale_key(pair, tables)?;
        Some(Verdict::Violated(format!("the copies of key {key} ended up stale"), None))
    }

    pub(super) fn verdict(&self, pair: Option<[&Table; 2]>, tables: Tables<'_>) -> Verdict {
        self.violation.clone().or_else(|| self.final_mismatch(pair?, tables)).unwrap_or_else(|| {
            match self.commits {
                0 => Verdict::Untested("no row was copied"),
                count => Verdict::Holds(format!(
                    "the copies matched after {}",
                    pluralize(count, "commit")
                )),
            }
        })
    }
}
