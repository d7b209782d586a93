//! Hash lookups for correlated subqueries.
//!
//! A correlated subquery runs once for each outer row. Without an index,
//! `EXISTS (SELECT FROM orders WHERE user_id = users.id)` would scan all orders for every user,
//! which takes quadratic time. A *probe* instead hashes the orders by `user_id` on its first run,
//! and keeps that table for the rest of the statement. Each run then looks up `users.id`, as the
//! probe side of a hash join does (see `join`).
//!
//! A probe may return rows that fail other conditions, so the planner keeps the filter above it.
//! A vectorized filter needs no such table, because it knows all outer keys (see `prefetch`).

use super::batch::Batch;
use super::join::{JoinHashTable, NO_ENTRY};
use super::join_index::JoinIndex;
use super::{
    ColumnSlot, ColumnVector, Executor, JoinKey, PhysicalExpr, PhysicalPlan, RowFlow, RowRef,
    RowSink,
};
use crate::plan::Expr;
use crate::storage::{AccessPath, Chunk, ColumnMask};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::RefCell;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlResult, Value};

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
    Chunks(Rc<ChunkIndex>),
}

/// An index over a table's chunks, which avoids copying the rows.
#[derive(Debug)]
struct ChunkIndex {
    index: RefCell<JoinIndex>,
    /// Locates each indexed row.
    locations: Vec<RowLocation>,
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
        if let PhysicalPlan::Scan(_, access, _) = &probe.input
            && let Some(flow) = self.emit_prefetched(access, sink)
        {
            return flow;
        }
        let table = self.ensure_probe_table(probe)?;
        // The outer expressions read only the enclosing query's row, so the local row is empty.
        let key = probe.keys.iter().map(|key| self.evaluate(&key.probe, &[]));
        let key = key.collect::<SqlResult<Vec<_>>>()?;
        match table {
            ProbeTable::Rows(table) => self.probe_rows(&table, &key, sink),
            ProbeTable::Chunks(table) => {
                let chunks = self.full_scan_chunks(&probe.input).unwrap_or_default();
                self.probe_chunks(&table, chunks, key, needed, sink)
            }
        }
    }

    fn probe_rows(
        &self,
        table: &JoinHashTable,
        key: &[Value],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut next = table.keys.find(key).map_or(NO_ENTRY, |key_id| table.chain_heads[key_id]);
        while next != NO_ENTRY {
            self.charge_rows(1)?;
            if sink(RowRef::shared(&table.rows[next as usize]))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
            next = table.next_in_chain[next as usize];
        }
        Ok(RowFlow::Continue)
    }

    fn probe_chunks(
        &self,
        table: &ChunkIndex,
        chunks: &[Rc<Chunk>],
        key: Vec<Value>,
        needed: ColumnMask,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let vectors: Vec<_> =
            key.into_iter().map(|value| ColumnVector::from_values(vec![value])).collect();
        let key_id = table.index.borrow_mut().key_ids(&vectors, /* len */ 1)[0];
        if key_id == NO_ENTRY {
            return Ok(RowFlow::Continue);
        }
        let mut buffer = Vec::new();
        // The sink belongs to the operators above this probe, so it cannot run the probe again and
        // borrow the index a second time.
        for indexed_row in table.index.borrow().rows(&key_id) {
            self.charge_rows(1)?;
            let RowLocation { chunk, position } = table.locations[*indexed_row as usize];
            let row = &chunks[chunk as usize].rows[position as usize];
            if sink(row.read(needed, &mut buffer))? == RowFlow::Stop {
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
            self.charge_vectors(batch.len, keys.len())?;
            for (vector, key) in keys.iter_mut().zip(&probe.keys) {
                self.keep_vector(vector, &self.evaluate_vector(&key.build, &batch)?)?;
            }
            locations.extend((0..batch.len).map(|pos| RowLocation {
                chunk: chunk_index,
                position: batch.inputs[0].row_index(pos) as u32,
            }));
        }
        let index = RefCell::new(JoinIndex::new(keys, locations.len()));
        Ok(ProbeTable::Chunks(ChunkIndex { index, locations }.into()))
    }

    /// Builds the table on first use. The resource meter keeps it for the later ones.
    fn ensure_probe_table(&self, probe: &Rc<SubqueryProbe>) -> SqlResult<ProbeTable> {
        let tables = &self.meter.probe_tables;
        if let Some(cached) = tables.borrow().iter().find(|cached| Rc::ptr_eq(&cached.probe, probe))
        {
            return Ok(cached.table.clone());
        }
        let earlier_bytes = self.buffer_bytes();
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
        self.keep_buffers_since(earlier_bytes);
        tables.borrow_mut().push(CachedTable { probe: Rc::clone(probe), table: table.clone() });
        Ok(table)
    }
}
