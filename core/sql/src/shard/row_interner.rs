//! Lets the replicas of a simulated shard share the rows that they compute.
//!
//! An inserted row arrives in its command, so all replicas point to one allocation. A pushed-down
//! UPDATE, however, is executed by each replica, and three replicas would store three copies of the
//! new row. The command therefore carries a cache of recent results. A replica still computes its
//! own row, but stores the cached one if the two are identical.
//!
//! **Invariant:** the cache affects only the use of memory. Nodes and checkpoints can therefore share
//! it, and a replica that diverges keeps its own result.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::cell::RefCell;
use core::fmt;
use shardlab_sql_value::memory::row_bytes;
use shardlab_sql_value::{Row, Value};

// The cache keeps superseded rows alive, so both their number and their size are limited.
const MAX_ROWS: usize = 1_024;
const MAX_ROW_BYTES: u64 = 4_096;

/// The latest computed row for each of some row IDs. Clones share one cache.
#[derive(Clone, Default)]
pub(crate) struct RowInterner(Rc<RefCell<BTreeMap<i64, Row>>>);

impl RowInterner {
    /// Returns a row with these values, which is an identical one in memory if possible.
    pub(super) fn intern(&self, row_id: i64, values: &[Value]) -> Row {
        let mut rows = self.0.borrow_mut();
        if let Some(cached) = rows.get(&row_id)
            && Value::are_identical(cached, values)
        {
            return Rc::clone(cached);
        }
        let row = Row::from(values);
        if row_bytes(&row) <= MAX_ROW_BYTES {
            if rows.len() == MAX_ROWS {
                rows.clear();
            }
            rows.insert(row_id, Rc::clone(&row));
        }
        row
    }
}

/// Omits the rows, which depend on what other nodes and replays have computed.
impl fmt::Debug for RowInterner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("RowInterner")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_identical_rows_but_not_merely_equal_ones() {
        let interner = RowInterner::default();
        let intern = |value| interner.intern(7, &[value, Value::Integer(7)]);
        let first = intern(Value::Real(0.0));
        assert!(Rc::ptr_eq(&first, &intern(Value::Real(0.0))));
        assert!(!Rc::ptr_eq(&first, &intern(Value::Real(-0.0))));
    }
}
