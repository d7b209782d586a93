//! Fetches the rows of a correlated subquery for all outer rows at once.
//!
//! A filter such as `EXISTS (SELECT FROM orders WHERE user_id = users.id)` looks up one key for
//! each user. Through an index, every lookup descends a B-tree and misses the CPU's caches several
//! times. Through a hash probe (see `probe`), all orders are hashed although few may be wanted.
//!
//! A vectorized filter therefore holds back its batches until it has seen all outer rows. It hashes
//! their keys, and one pass over the inner table's column vectors copies the rows that have such a
//! key. This is a semi-join reduction, as in the *magic sets* rewrite. The subquery then runs for
//! each outer row as usual, except that its scan reads the copies.
//!
//! For example, suppose that the outer rows are the users 7 and 9, and that the orders 0 to 3 have
//! the `user_id`s `[9, 4, 7, 9]`. The pass copies order 2 for user 7 and the orders 0 and 3 for
//! user 9. Order 1 is neither copied nor hashed.
//!
//! Invariant: a prefetched scan emits the same rows in the same order as the planned scan, and
//! counts the same work. Simulated costs thus follow the plan, whichever way it was executed.

use super::batch::{Batch, BatchSink, with_referenced_columns};
use super::column_vector::ColumnVector;
use super::correlated_lookup::{CorrelatedLookup, correlated_lookups};
use super::join_index::{JoinIndex, RowsByKey};
use super::saved_batch::SavedBatch;
use super::{Executor, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink};
use crate::storage::{AccessPath, Chunk};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use core::cmp::Ordering;
use shardlab_sql_value::{SqlResult, Value};

/// One index lookup takes at least as long as testing the keys of this many rows.
const SCANNED_ROWS_PER_LOOKUP: u64 = 256;

/// The rows that were prefetched for the subqueries of one condition.
#[derive(Debug)]
pub struct Prefetched<'p> {
    scans: Vec<PrefetchedScan<'p>>,
    /// The position of the outer row that is being tested, among the rows of all batches.
    outer_row: Cell<usize>,
}

/// The rows that one lookup finds for any outer row.
#[derive(Debug)]
struct PrefetchedScan<'p> {
    lookup: CorrelatedLookup<'p>,
    /// The ID of each outer row's key.
    outer_key_ids: Vec<u32>,
    /// For each key ID, the positions of its rows in `vectors`, in the order of the planned scan.
    rows_by_key: RowsByKey,
    /// One vector for each of `lookup.columns`.
    vectors: Vec<ColumnVector<'static>>,
    /// A buffer with the width of the table, in which each emitted row is assembled.
    row: RefCell<Vec<Value>>,
    /// The rows that a hash probe would have read to build its table. The first lookup is charged
    /// for them, as it would be without prefetching.
    uncharged_rows: Cell<usize>,
}

/// Whether `condition` has a subquery whose rows could be prefetched.
pub(super) fn has_correlated_lookup(condition: &PhysicalExpr) -> bool {
    !correlated_lookups(condition).is_empty()
}

/// Borrows the vectors of the `wanted` columns. `vectors` holds one vector for each of `columns`.
fn pick_vectors<'v>(
    vectors: &'v [ColumnVector<'_>],
    columns: &[usize],
    wanted: &[usize],
) -> Vec<ColumnVector<'v>> {
    let positions =
        wanted.iter().filter_map(|wanted| columns.iter().position(|column| column == wanted));
    positions.map(|position| vectors[position].select(/* selection */ None)).collect()
}

fn compare_rows(sort_keys: &[ColumnVector<'_>], left: usize, right: usize) -> Ordering {
    let mut orders = sort_keys.iter().map(|key| key.value(left).cmp(&key.value(right)));
    orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

impl Executor<'_> {
    /// Applies the `conditions` of `plan`, which is a filter or a join, to the batches that
    /// `source` emits. The rows that satisfy them go to `visit`.
    pub(super) fn filter_batches(
        &self,
        plan: &PhysicalPlan,
        conditions: &[PhysicalExpr],
        source: &mut dyn FnMut(&mut BatchSink<'_>) -> SqlResult<()>,
        visit: &mut BatchSink<'_>,
    ) -> SqlResult<()> {
        if conditions.is_empty() {
            return source(visit);
        }
        // Within a correlated subquery, the inner table would be scanned again for each run.
        let can_prefetch = self.outer.is_none() && self.can_save_batches(plan);
        let first_lookup = conditions
            .iter()
            .position(|condition| can_prefetch && has_correlated_lookup(condition));
        let (immediate, deferred) = conditions.split_at(first_lookup.unwrap_or(conditions.len()));

        // The conditions before the first lookup are applied at once, so that fewer rows are saved.
        let mut saved = Vec::new();
        source(&mut |batch| {
            let batch = self.filter_batch(immediate, batch.clone())?;
            if batch.len == 0 {
                return Ok(());
            }
            if deferred.is_empty() {
                return visit(&batch);
            }
            let batch = SavedBatch::new(batch);
            self.charge_memory(batch.bytes())?;
            saved.push(batch);
            Ok(())
        })?;

        // All outer rows are known now. Each condition prefetches only for those that are left.
        let mut batches: Vec<Batch<'_>> = saved.iter().map(SavedBatch::to_batch).collect();
        for condition in deferred {
            self.filter_with_prefetch(condition, &mut batches)?;
            batches.retain(|batch| batch.len > 0);
        }
        batches.iter().try_for_each(visit)?;
        self.meter.memory.release(saved.iter().map(SavedBatch::bytes).sum());
        Ok(())
    }

    /// Narrows each of `batches` to the rows that satisfy `condition`.
    fn filter_with_prefetch(
        &self,
        condition: &PhysicalExpr,
        batches: &mut [Batch<'_>],
    ) -> SqlResult<()> {
        let earlier_bytes = self.buffer_bytes();
        let mut prefetched = Prefetched { scans: Vec::new(), outer_row: Cell::new(0) };
        for lookup in correlated_lookups(condition) {
            prefetched.scans.extend(self.prefetch(lookup, batches)?);
        }
        for batch in batches {
            *batch = if prefetched.scans.is_empty() {
                self.filter_batch(core::slice::from_ref(condition), batch.clone())?
            } else {
                batch.select(&self.select_outer_rows(condition, batch, &prefetched)?)
            };
        }
        self.restore_buffer_bytes(earlier_bytes);
        Ok(())
    }

    /// The positions of the rows of `batch` that satisfy `condition`.
    fn select_outer_rows(
        &self,
        condition: &PhysicalExpr,
        batch: &Batch<'_>,
        prefetched: &Prefetched<'_>,
    ) -> SqlResult<Vec<u32>> {
        let executor = Executor { prefetched: Some(prefetched), ..*self };
        let columns = with_referenced_columns(&[], core::slice::from_ref(condition));
        let mut selection = Vec::new();
        batch.for_each_row(&columns, &mut |position, row| {
            if executor.evaluate_predicate(condition, row)? == Some(true) {
                selection.push(position as u32);
            }
            prefetched.outer_row.update(|outer_row| outer_row + 1);
            Ok(())
        })?;
        Ok(selection)
    }

    /// Fetches the rows that `lookup` finds for any row of `outer`. Returns `None` if the table has
    /// no chunks, or if there are so few outer rows that the planned lookups are faster.
    fn prefetch<'p>(
        &self,
        lookup: CorrelatedLookup<'p>,
        outer: &[Batch<'_>],
    ) -> SqlResult<Option<PrefetchedScan<'p>>> {
        let Some(chunks) = self.store.and_then(|store| store.chunks(lookup.table)) else {
            return Ok(None);
        };
        let table_rows: usize = chunks.iter().map(|chunk| Batch::from_chunk(chunk).len).sum();
        let outer_rows: usize = outer.iter().map(|batch| batch.len).sum();
        let is_hash_probe = *lookup.access == AccessPath::FullScan;
        let is_index_faster = outer_rows as u64 * SCANNED_ROWS_PER_LOOKUP < table_rows as u64;
        if outer_rows == 0 || (is_index_faster && !is_hash_probe) {
            return Ok(None);
        }

        // Number the distinct keys of the outer rows.
        let mut outer_keys = vec![ColumnVector::default(); lookup.outer_key.len()];
        for batch in outer {
            self.append_columns(&mut outer_keys, &lookup.outer_key, batch)?;
        }
        let mut index = JoinIndex::new(outer_keys.clone(), outer_rows);
        let outer_key_ids = index.key_ids(&outer_keys, outer_rows);

        // Copy the inner rows that have one of those keys, and group them by its number.
        let vectors = self.copy_matching_rows(&lookup, chunks, &mut index)?;
        let inner_keys = pick_vectors(&vectors, &lookup.columns, &lookup.inner_key);
        let inner_rows = inner_keys.first().map_or(0, ColumnVector::len);
        let inner_key_ids = index.key_ids(&inner_keys, inner_rows);
        let mut rows_by_key = RowsByKey::new(&inner_key_ids, index.key_count());
        let sort_keys = pick_vectors(&vectors, &lookup.columns, lookup.order);
        rows_by_key.sort_groups(&|left, right| compare_rows(&sort_keys, left, right));

        let width = chunks.first().map_or(0, |chunk| Batch::from_chunk(chunk).width());
        Ok(Some(PrefetchedScan {
            lookup,
            outer_key_ids,
            rows_by_key,
            vectors,
            row: RefCell::new(vec![Value::Null; width]),
            uncharged_rows: Cell::new(if is_hash_probe { table_rows } else { 0 }),
        }))
    }

    /// Copies `lookup.columns` of the rows whose key is in `index`.
    fn copy_matching_rows(
        &self,
        lookup: &CorrelatedLookup<'_>,
        chunks: &[Rc<Chunk>],
        index: &mut JoinIndex,
    ) -> SqlResult<Vec<ColumnVector<'static>>> {
        let mut vectors = vec![ColumnVector::default(); lookup.columns.len()];
        for chunk in chunks {
            let batch = Batch::from_chunk(chunk);
            let keys: Vec<_> =
                lookup.inner_key.iter().map(|column| batch.column(*column)).collect();
            let matching = batch.select(&index.find(&keys, batch.len).probe_rows);
            let matching = self.filter_batch(lookup.filters, matching)?;
            if matching.len > 0 {
                self.append_columns(&mut vectors, &lookup.columns, &matching)?;
            }
        }
        Ok(vectors)
    }

    /// Appends each of `columns` of `batch` to its vector, and charges the memory.
    fn append_columns(
        &self,
        vectors: &mut [ColumnVector<'static>],
        columns: &[usize],
        batch: &Batch<'_>,
    ) -> SqlResult<()> {
        self.charge_vectors(batch.len, columns.len())?;
        for (vector, column) in vectors.iter_mut().zip(columns) {
            self.keep_vector(vector, &batch.column(*column))?;
        }
        Ok(())
    }

    /// Emits the rows that the scan with this `access` path finds for the current outer row; `None`
    /// if they were not prefetched.
    pub(super) fn emit_prefetched(
        &self,
        access: &AccessPath,
        sink: &mut RowSink<'_>,
    ) -> Option<SqlResult<RowFlow>> {
        let Prefetched { scans, outer_row } = self.prefetched?;
        let scan = scans.iter().find(|scan| core::ptr::eq(scan.lookup.access, access))?;
        let mut row = scan.row.take();
        let flow = self.emit_matches(scan, outer_row.get(), &mut row, sink);
        scan.row.replace(row);
        Some(flow)
    }

    /// Emits the prefetched rows of one outer row. Each is assembled in `row`, in which the columns
    /// that the subquery does not read stay NULL.
    fn emit_matches(
        &self,
        scan: &PrefetchedScan<'_>,
        outer_row: usize,
        row: &mut [Value],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        self.charge_rows(scan.uncharged_rows.take())?;
        for inner_row in scan.rows_by_key.get(scan.outer_key_ids[outer_row]) {
            self.charge_rows(1)?;
            for (column, vector) in scan.lookup.columns.iter().zip(&scan.vectors) {
                row[*column] = vector.value(*inner_row as usize);
            }
            if sink(RowRef::transient(row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }
}
