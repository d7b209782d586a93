//! Hash lookups for correlated subqueries.
//!
//! A correlated subquery runs once for each outer row. Without an index,
//! `EXISTS (SELECT FROM orders WHERE user_id = users.id)` would scan all orders for every user,
//! which takes quadratic time. A *probe* instead hashes the orders by `user_id` on its first run,
//! and keeps that table for the rest of the statement. Each run then looks up `users.id`, as the
//! probe side of a hash join does (see `join`).
//!
//! A probe may return rows that fail other conditions, so the planner keeps the filter above it.

use super::batch::Batch;
use super::batch_interner::KeyEncoding;
use super::join::{JoinHashTable, NO_ENTRY};
use super::vectorized_join::JoinIndex;
use super::{
    ColumnSlot, ColumnVector, Executor, JoinKey, PhysicalExpr, PhysicalPlan, RowFlow, RowRef,
    RowSink,
};
use crate::plan::Expr;
use crate::storage::{AccessPath, Chunk, ColumnMask};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::memory::{ROW_BYTES, VALUE_BYTES};
use shardlab_sql_value::operator::Comparison;

/// The operator that yields the rows of `input` whose keys equal those of the current outer row.
#[derive(Clone, Debug, PartialEq)]
pub struct SubqueryProbe {
    /// The source, which is the same for all outer rows.
    pub(super) input: PhysicalPlan,
    /// The equalities between the outer row, which probes, and the rows of `input`.
    pub(super) keys: Vec<JoinKey>,
    /// Conditions that are the same for all outer rows. Rows that fail them need not be indexed.
    pub(super) filters: Vec<PhysicalExpr>,
}

/// The hash tables that a statement has built so far.
pub(super) type ProbeTables = Vec<CachedTable>;

/// The hash table of one probe.
#[derive(Clone, Debug)]
pub(super) struct CachedTable {
    /// Identifies the probe by its address.
    probe: Rc<SubqueryProbe>,
    table: ProbeTable,
}

#[derive(Clone, Debug)]
enum ProbeTable {
    Rows(Rc<JoinHashTable>),
    /// An index over a table's chunks, which avoids copying the rows. The vector locates each
    /// indexed row.
    Chunks(JoinIndex, Vec<RowLocation>),
}

#[derive(Clone, Copy, Debug)]
struct RowLocation {
    chunk: u32,
    position: u32,
}

/// Whether `condition` compares a column of the subquery's own row with a literal.
fn is_local_comparison(condition: &PhysicalExpr) -> bool {
    let comparison = condition.as_column_comparison();
    comparison.is_some_and(|comparison| matches!(comparison.column, ColumnSlot::Local(_)))
}

impl SubqueryProbe {
    /// Builds a probe from the conditions of the form `outer column = inner column`, if `input` is
    /// a full scan or the result of an earlier query stage. Other conditions are ignored, so the
    /// caller must still apply them.
    #[must_use]
    pub fn from_predicates(input: &PhysicalPlan, conditions: &[PhysicalExpr]) -> Option<Self> {
        let key = |condition: &PhysicalExpr| {
            let Expr::Compare(Comparison::Equal, operands) = condition else { return None };
            match &**operands {
                (
                    outer @ Expr::Column(ColumnSlot::Outer { .. }),
                    local @ Expr::Column(ColumnSlot::Local(_)),
                )
                | (
                    local @ Expr::Column(ColumnSlot::Local(_)),
                    outer @ Expr::Column(ColumnSlot::Outer { .. }),
                ) => Some(JoinKey { probe: outer.clone(), build: local.clone() }),
                _ => None,
            }
        };
        let keys: Vec<_> = conditions.iter().filter_map(key).collect();
        let is_uncorrelated = matches!(
            input,
            PhysicalPlan::Scan(_, AccessPath::FullScan, _) | PhysicalPlan::StageOutput(_)
        );
        (is_uncorrelated && !keys.is_empty()).then(|| {
            let filters = conditions
                .iter()
                .filter(|condition| is_local_comparison(condition))
                .cloned()
                .collect();
            Self { input: input.clone(), keys, filters }
        })
    }
}

impl Executor<'_> {
    /// Emits the input rows whose key equals that of the current outer row.
    pub(super) fn probe(
        &self,
        probe: &Rc<SubqueryProbe>,
        needed: ColumnMask,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        // The resource meter also caches the hash tables.
        let tables = &self.meter.probe_tables;
        let table_index = self.ensure_probe_table(probe)?;
        // The outer expressions read only the enclosing query's row, so the local row is empty.
        let key = probe.keys.iter().map(|key| self.evaluate(&key.probe, &[]));
        let key = key.collect::<SqlResult<Vec<_>>>()?;
        // Rows with equal keys form a list, linked through `next_in_chain` and ended by `NO_ENTRY`.
        let mut next_match = match &mut tables.borrow_mut()[table_index].table {
            ProbeTable::Rows(table) => {
                table.keys.find(&key).map_or(NO_ENTRY, |key_id| table.chain_heads[key_id])
            }
            ProbeTable::Chunks(index, _) => {
                let vectors: Vec<_> =
                    key.into_iter().map(|value| ColumnVector::from_values(vec![value])).collect();
                let probe_row_count = 1;
                index.first_matches(&vectors, probe_row_count)[0]
            }
        };
        let chunks = self.full_scan_chunks(&probe.input).unwrap_or_default();
        let mut buffer = Vec::new();
        while next_match != NO_ENTRY {
            self.charge_rows(1)?;
            // Release the borrow before emitting: the sink may build another table.
            let guard = tables.borrow();
            let row_index = next_match as usize;
            let flow = match &guard[table_index].table {
                ProbeTable::Rows(table) => {
                    let row = Rc::clone(&table.rows[row_index]);
                    next_match = table.next_in_chain[row_index];
                    drop(guard);
                    sink(RowRef::shared(&row))?
                }
                ProbeTable::Chunks(index, locations) => {
                    let RowLocation { chunk, position } = locations[row_index];
                    let row = &chunks[chunk as usize].rows[position as usize];
                    next_match = index.next_in_chain[row_index];
                    drop(guard);
                    sink(row.read(needed, &mut buffer))?
                }
            };
            if flow == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    /// Builds the table from column vectors. It holds only the keys, and the location of each row.
    fn index_chunks(&self, probe: &SubqueryProbe, chunks: &[Rc<Chunk>]) -> SqlResult<ProbeTable> {
        let (mut keys, mut locations) =
            (vec![ColumnVector::default(); probe.keys.len()], Vec::new());
        for (chunk_index, chunk) in (0..).zip(chunks) {
            self.charge_rows(chunk.rows.len())?;
            let batch = self.filter_batch(&probe.filters, Batch::from_chunk(chunk))?;
            self.charge_memory(batch.len as u64 * (ROW_BYTES + keys.len() as u64 * VALUE_BYTES))?;
            for (vector, key) in keys.iter_mut().zip(&probe.keys) {
                vector.append(&self.evaluate_vector(&key.build, &batch)?);
            }
            locations.extend((0..batch.len).map(|pos| RowLocation {
                chunk: chunk_index,
                position: batch.inputs[0].row_index(pos) as u32,
            }));
        }
        let index = JoinIndex::new(keys, locations.len(), KeyEncoding::Typed);
        Ok(ProbeTable::Chunks(index, locations))
    }

    /// Builds the table on first use and returns its index.
    fn ensure_probe_table(&self, probe: &Rc<SubqueryProbe>) -> SqlResult<usize> {
        let tables = &self.meter.probe_tables;
        if let Some(pos) =
            tables.borrow().iter().position(|cached| Rc::ptr_eq(&cached.probe, probe))
        {
            return Ok(pos);
        }
        let (budget, probe_bytes) = (&self.meter.memory, &self.meter.probe_table_bytes);
        // The memory in use that belongs to no probe table. Everything charged below belongs to
        // the new table.
        let other_bytes = self.buffer_bytes();
        let mut table = None;
        if let Some(chunks) = self.full_scan_chunks(&probe.input) {
            // If vectorized execution fails or is disabled, `table` stays `None`.
            self.try_vectorized(&mut || {
                table = Some(self.index_chunks(probe, chunks)?);
                Ok(())
            });
        }
        let table = match table {
            Some(table) => table,
            None => {
                let input = PhysicalPlan::Filter(probe.input.clone().into(), probe.filters.clone());
                ProbeTable::Rows(self.build_hash_table(&input, &probe.keys)?.into())
            }
        };
        // The table outlives this run of the subquery, so its memory is recorded separately.
        probe_bytes.set(budget.used().saturating_sub(other_bytes));
        let mut tables = tables.borrow_mut();
        tables.push(CachedTable { probe: Rc::clone(probe), table });
        Ok(tables.len() - 1)
    }
}
