//! The scan operator, which reads a table of this node by the access path that the planner chose:
//! in full, by ranges of an index, or by looking up the keys that an earlier stage has produced.
//!
//! Each row that is read counts against the work limit (see the parent module).

use super::{Executor, KeyInterner, PhysicalExpr, RowFlow, RowSink, ScannedRow};
use crate::storage::{
    AccessPath, ColumnMask, IndexRange, RowVisitor, ScanRole, StoredRow, TableScan,
};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};
use smallvec::SmallVec;

impl Executor<'_> {
    /// Reads a local table. `conditions` only let the store skip time partitions, so the caller
    /// must still apply them.
    pub(super) fn scan(
        &self,
        table: &str,
        access: &AccessPath,
        role: ScanRole,
        conditions: &[PhysicalExpr],
        needed: ColumnMask,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        if let Some(flow) = self.emit_prefetched(access, sink) {
            return flow;
        }
        let opened = self.store.and_then(|store| store.open_table(table, role, conditions));
        let Some(opened) = opened else {
            return Err(SqlError::new(
                SqlState::UndefinedTable,
                format!("relation \"{table}\" does not exist on this node"),
            ));
        };
        // Opening a time partition costs as much as reading a row.
        self.charge_rows(opened.time_partition_count())?;
        let log = self.meter.scan_log.as_ref().map(|log| (log, Rc::<str>::from(table)));
        let mut buffer = Vec::new();
        let mut emit = |row: &StoredRow| {
            self.charge_rows(1)?;
            if let Some((log, table)) = &log {
                let row = row.unpack().into_owned();
                log.borrow_mut().push(ScannedRow { table: Rc::clone(table), row });
            }
            sink(row.read(needed, &mut buffer))
        };
        match access {
            AccessPath::FullScan => opened.scan(&mut emit),
            AccessPath::Index { index, ranges, .. } => {
                self.scan_index_ranges(&*opened, *index, ranges, &mut emit)
            }
            AccessPath::BatchedIndexLookup { index, stage, key_positions } => {
                let key_rows = self.stage_output(*stage)?.rows();
                look_up_keys(&*opened, *index, key_rows, key_positions, &mut emit)
            }
        }
    }

    fn scan_index_ranges(
        &self,
        table: &dyn TableScan,
        index: usize,
        ranges: &[IndexRange],
        emit: RowVisitor<'_>,
    ) -> SqlResult<RowFlow> {
        let evaluate_all = |exprs: &[PhysicalExpr]| -> SqlResult<SmallVec<Value, 4>> {
            exprs.iter().map(|expr| self.evaluate(expr, &[])).collect()
        };
        let mut seen_prefixes = match ranges {
            [first, _, ..] => KeyInterner::with_capacity(ranges.len(), first.prefix.len()),
            _ => KeyInterner::default(),
        };
        for range in ranges {
            let prefix = evaluate_all(&range.prefix)?;
            // Each bound has one value, or none if that end is unbounded.
            let (low, high) = (evaluate_all(&range.low)?, evaluate_all(&range.high)?);
            // A NULL bound matches nothing.
            if prefix.iter().chain(&low).chain(&high).any(Value::is_null) {
                continue;
            }
            // Several ranges come from an IN list, and differ only in their prefixes. Different
            // items may have equal values, as in `IN (1.0, 1.00)`, and would find the same rows.
            if ranges.len() > 1 && !seen_prefixes.intern(&prefix).is_new {
                continue;
            }
            if table.scan_index(index, &prefix, low.first(), high.first(), emit)? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }
}

/// Probes an index once for each distinct key in `key_rows`, so that no row is emitted twice.
fn look_up_keys(
    table: &dyn TableScan,
    index: usize,
    key_rows: &[Row],
    key_positions: &[usize],
    emit: RowVisitor<'_>,
) -> SqlResult<RowFlow> {
    let mut seen = KeyInterner::default();
    for row in key_rows {
        let key: Vec<Value> = key_positions.iter().map(|position| row[*position].clone()).collect();
        if seen.intern(&key).is_new
            && table.scan_index(index, &key, /* low */ None, /* high */ None, emit)?
                == RowFlow::Stop
        {
            return Ok(RowFlow::Stop);
        }
    }
    Ok(RowFlow::Continue)
}
