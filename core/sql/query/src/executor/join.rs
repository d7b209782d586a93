//! Hash join; a nested-loop join if there are no equi-join keys.
//!
//! Output rows are pushed to a `RowSink`. A `RowRef::transient` borrows a buffer that is reused for
//! the next row.

use super::{Executor, KeyInterner, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{Row, SqlResult, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinType {
    Inner,
    Left,
    Full,
}

#[derive(Clone, Debug, PartialEq)]
pub struct HashJoin {
    /// Probe side.
    pub left: PhysicalPlan,
    /// Build side.
    pub right: PhysicalPlan,
    pub left_width: usize,
    pub right_width: usize,
    /// Equi-join keys as (left, right).
    pub keys: Vec<(PhysicalExpr, PhysicalExpr)>,
    /// Residual predicates on the joined row.
    pub residual: Vec<PhysicalExpr>,
    pub join_type: JoinType,
}

#[derive(Debug)]
pub(super) struct JoinHashTable {
    pub(super) rows: Vec<Row>,
    /// Assigns a dense ID to each distinct join key.
    pub(super) keys: KeyInterner,
    /// First row per key ID. `next_in_chain` chains rows with equal keys, up to `NO_ENTRY`.
    pub(super) chain_heads: Vec<u32>,
    pub(super) next_in_chain: Vec<u32>,
}

/// Sentinel for an absent row index or key ID. Also terminates a chain of rows.
pub(super) const NO_ENTRY: u32 = u32::MAX;

impl Executor<'_> {
    pub(super) fn join(&self, join: &HashJoin, sink: &mut RowSink<'_>) -> SqlResult<RowFlow> {
        let table = self.build_hash_table(&join.right, &join.keys)?;
        if table.rows.is_empty() && join.join_type == JoinType::Inner {
            return Ok(RowFlow::Continue);
        }
        let mut matched_right_rows =
            vec![false; if join.join_type == JoinType::Full { table.rows.len() } else { 0 }];
        let mut joined: Vec<Value> = Vec::with_capacity(join.left_width + join.right_width);
        let mut key = Vec::with_capacity(join.keys.len());
        let flow = self.execute(&join.left, &mut |left| {
            joined.clear();
            joined.extend_from_slice(left.values);
            let mut pos = match table.rows.len() {
                0 => NO_ENTRY,
                _ if join.keys.is_empty() => 0,
                _ => {
                    key.clear();
                    for (expr, _) in &join.keys {
                        key.push(self.evaluate(expr, left.values)?);
                    }
                    let is_non_null = !key.iter().any(Value::is_null);
                    let key_id = if is_non_null { table.keys.find(&key) } else { None };
                    key_id.map_or(NO_ENTRY, |key_id| table.chain_heads[key_id])
                }
            };
            let mut has_match = false;
            while pos != NO_ENTRY {
                // Each candidate pair counts against the statement's work limit.
                self.charge_rows(1)?;
                joined.truncate(join.left_width);
                joined.extend_from_slice(&table.rows[pos as usize]);
                if self.satisfies(&join.residual, &joined)? {
                    has_match = true;
                    if let Some(matched) = matched_right_rows.get_mut(pos as usize) {
                        *matched = true;
                    }
                    if sink(RowRef::transient(&joined))? == RowFlow::Stop {
                        return Ok(RowFlow::Stop);
                    }
                }
                pos = table.next_in_chain[pos as usize];
            }
            if has_match || join.join_type == JoinType::Inner {
                return Ok(RowFlow::Continue);
            }
            joined.truncate(join.left_width);
            joined.resize(join.left_width + join.right_width, Value::Null);
            sink(RowRef::transient(&joined))
        })?;
        if flow == RowFlow::Stop || join.join_type != JoinType::Full {
            return Ok(flow);
        }
        for (row, _) in table.rows.iter().zip(&matched_right_rows).filter(|(_, matched)| !**matched)
        {
            joined.clear();
            joined.resize(join.left_width, Value::Null);
            joined.extend_from_slice(row);
            if sink(RowRef::transient(&joined))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    /// Hashes `source` on the right expression of each key.
    pub(super) fn build_hash_table(
        &self,
        source: &PhysicalPlan,
        keys: &[(PhysicalExpr, PhysicalExpr)],
    ) -> SqlResult<JoinHashTable> {
        let rows = self.collect_rows(source)?;
        let mut table = JoinHashTable {
            next_in_chain: vec![NO_ENTRY; rows.len()],
            rows,
            keys: KeyInterner::default(),
            chain_heads: Vec::new(),
        };
        if keys.is_empty() {
            // Every row is a candidate for every probe, so all rows form one chain.
            for pos in 1..table.rows.len() {
                table.next_in_chain[pos - 1] = pos as u32;
            }
            return Ok(table);
        }
        let mut key = Vec::with_capacity(keys.len());
        let mut chain_tails: Vec<u32> = Vec::new();
        for (pos, row) in table.rows.iter().enumerate() {
            key.clear();
            for (_, expr) in keys {
                key.push(self.evaluate(expr, row)?);
            }
            // NULL keys never match.
            if key.iter().any(Value::is_null) {
                continue;
            }
            let (key_id, is_new) = table.keys.intern(&key);
            if is_new {
                self.charge_key(&key)?;
                table.chain_heads.push(pos as u32);
                chain_tails.push(pos as u32);
            } else {
                table.next_in_chain[chain_tails[key_id] as usize] = pos as u32;
                chain_tails[key_id] = pos as u32;
            }
        }
        Ok(table)
    }
}
