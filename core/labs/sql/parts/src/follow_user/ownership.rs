//! Follows which user each committed row belongs to, and since when.
//!
//! A request that finds no row is wrong only if the row existed for the whole request. The observer
//! therefore needs the time at which the row became its user's. For example, if user 7's row is
//! inserted at 1 s and moves to another region at 2 s, it has belonged to that user since 1 s. If
//! it is deleted and inserted again at 3 s, the time starts anew, and a request that ran from 2.9 s
//! to 3.1 s may rightly have missed it.
//!
//! Rows are identified by their *row ID*, a hidden integer that a row keeps when it changes shards.

use crate::keyed::compared_value;
use crate::{StoredRow, Tables};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::Value;
use shardlab_sql::shard::Change;
use shardlab_sql::value::{Row, Type};

/// The committed rows of one table, each with its user and the time since which it has been theirs.
#[derive(Clone, Debug, Default)]
pub(super) struct RowOwnership {
    /// The position of the user column in a row. `None` if the catalog has no such table or column.
    user_position: Option<usize>,
    user_type: Option<Type>,
    /// The time since which each row has belonged to its user, keyed by user and row ID. The row ID
    /// is needed because two rows have the same user while a commit that swaps them is reported.
    owned_since: Rc<BTreeMap<(Value, i64), Time>>,
    /// The user of each row, by row ID.
    owners: Rc<BTreeMap<i64, Value>>,
}

impl RowOwnership {
    fn user_of<'r>(&self, row: &'r Row) -> Option<&'r Value> {
        row.get(self.user_position?)
    }

    /// Follows a committed insert, update or delete. The caller must leave out a row's departure to
    /// another shard, which would be taken for a delete.
    pub(super) fn on_change(&mut self, change: &Change, at: Time) {
        let new_owner = change.after.row().and_then(|row| self.user_of(row));
        if self.owners.get(&change.row_id) == new_owner {
            return;
        }
        let owned_since = Rc::make_mut(&mut self.owned_since);
        let owners = Rc::make_mut(&mut self.owners);
        if let Some(old_owner) = owners.remove(&change.row_id) {
            owned_since.remove(&(old_owner, change.row_id));
        }
        if let Some(new_owner) = new_owner {
            owners.insert(change.row_id, new_owner.clone());
            owned_since.insert((new_owner.clone(), change.row_id), at);
        }
    }

    /// Reads all rows again, because a schema change can alter them without reporting any change.
    /// A row that has kept its user also keeps its time.
    pub(super) fn reload(&mut self, table_name: &str, user_column: &str, tables: Tables<'_>) {
        let table = tables.catalog().tables.get(table_name);
        self.user_position = table.and_then(|table| table.column_position(user_column));
        self.user_type = table
            .zip(self.user_position)
            .map(|(table, position)| table.columns[position].data_type);
        let (mut owners, mut owned_since) = (BTreeMap::new(), BTreeMap::new());
        for StoredRow { row, .. } in tables.rows(table_name) {
            // The row ID is the last value of a stored row.
            if let (Some(user), Some(Value::Integer(row_id))) = (self.user_of(row), row.last()) {
                let key = (user.clone(), *row_id);
                let since = self.owned_since.get(&key).copied().unwrap_or(tables.now());
                owned_since.insert(key, since);
                owners.insert(*row_id, user.clone());
            }
        }
        self.owners = Rc::new(owners);
        self.owned_since = Rc::new(owned_since);
    }

    /// The time since which `user` has had each of their rows. `None` if those rows are unknown,
    /// because the table is a view, for example.
    pub(super) fn rows_owned_since(&self, user: &Value) -> Option<Vec<Time>> {
        let user_type = self.user_type?;
        // A quoted literal takes the type of the column, so `'1'` is the user 1.
        let typed = match user {
            Value::Text(text) => compared_value(text, user_type)?,
            _ => user.clone(),
        };
        let rows = self.owned_since.range((typed.clone(), i64::MIN)..=(typed, i64::MAX));
        Some(rows.map(|(_, since)| *since).collect())
    }
}
