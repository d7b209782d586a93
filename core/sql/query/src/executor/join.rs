//! Hash join, one row at a time.
//!
//! The join first reads all of its right input, the *build side*, into a hash table. It then
//! streams the left input, the *probe side*, and looks up each row's key. Build rows with equal
//! keys form a *hash chain*, which is a linked list of row numbers. For example, the build keys
//! `[7, 9, 7]` give the chains 0 -> 2 for the key 7, and 1 for the key 9.
//!
//! Without equality keys, all build rows form one chain, which makes this a nested-loop join. An
//! outer join also emits the unmatched rows of its preserved sides, padded with NULLs.

use super::{
    Executor, Interned, KeyInterner, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink,
};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::{Row, SqlResult, Value};

/// Which unmatched rows a join preserves. The binder turns a RIGHT join into a LEFT join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinType {
    Inner,
    Left,
    Full,
}

/// The join operator. Its output rows consist of a left row followed by a right row.
#[derive(Clone, Debug, PartialEq)]
pub struct HashJoin {
    /// Probe side.
    pub left: PhysicalPlan,
    /// Build side.
    pub right: PhysicalPlan,
    /// The number of columns of `left`.
    pub left_width: usize,
    pub right_width: usize,
    pub keys: Vec<JoinKey>,
    /// The conditions other than the keys, which are evaluated on the joined row.
    pub residual: Vec<PhysicalExpr>,
    pub join_type: JoinType,
}

/// Two expressions that must be equal for rows to match.
#[derive(Clone, Debug, PartialEq)]
pub struct JoinKey {
    /// Evaluated on the row that looks for matches.
    pub probe: PhysicalExpr,
    /// Evaluated on the rows in the hash table.
    pub build: PhysicalExpr,
}

/// The rows of a build side, indexed by their join key.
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
        // Only a full join needs to know which build rows have found a match.
        let tracked_rows = if join.join_type == JoinType::Full { table.rows.len() } else { 0 };
        let mut matched_right_rows = vec![false; tracked_rows];
        let mut joined: Vec<Value> = Vec::with_capacity(join.left_width + join.right_width);
        let mut key = Vec::with_capacity(join.keys.len());

        let flow = self.execute(&join.left, &mut |left| {
            joined.clear();
            joined.extend_from_slice(left.values);
            let mut pos = self.first_candidate(&table, &join.keys, left.values, &mut key)?;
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

        // Finally, a full join emits the build rows that nothing has matched.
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

    /// The head of the chain for the probe row `row`, or `NO_ENTRY`. `key` is a reusable buffer.
    #[inline]
    fn first_candidate(
        &self,
        table: &JoinHashTable,
        keys: &[JoinKey],
        row: &[Value],
        key: &mut Vec<Value>,
    ) -> SqlResult<u32> {
        if table.rows.is_empty() {
            return Ok(NO_ENTRY);
        }
        if keys.is_empty() {
            return Ok(0);
        }
        key.clear();
        for JoinKey { probe, .. } in keys {
            key.push(self.evaluate(probe, row)?);
        }
        // NULL keys never match.
        if key.iter().any(Value::is_null) {
            return Ok(NO_ENTRY);
        }
        Ok(table.keys.find(key).map_or(NO_ENTRY, |key_id| table.chain_heads[key_id]))
    }

    /// Reads `source` into a hash table. Each chain keeps its rows in input order.
    pub(super) fn build_hash_table(
        &self,
        source: &PhysicalPlan,
        keys: &[JoinKey],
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
            for JoinKey { build, .. } in keys {
                key.push(self.evaluate(build, row)?);
            }
            // NULL keys never match.
            if key.iter().any(Value::is_null) {
                continue;
            }
            let Interned { id: key_id, is_new } = table.keys.intern(&key);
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
