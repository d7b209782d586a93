//! Stable sort, top-k and k-way merge.
//!
//! The `charge_*` methods count rows and buffered values against the query's resource limits.

use super::batch::has_join;
use super::{Executor, PhysicalPlan, RowFlow, RowRef, RowSink};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_sql_value::memory::row_bytes;
use shardlab_sql_value::{Row, SqlResult, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortColumn {
    pub position: usize,
    pub descending: bool,
    pub nulls_first: bool,
}

fn compare(left: &[Value], right: &[Value], keys: &[SortColumn]) -> Ordering {
    for key in keys {
        let (Some(left), Some(right)) = (left.get(key.position), right.get(key.position)) else {
            continue;
        };
        let order = compare_values(left, right, key.descending, key.nulls_first);
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}

pub(super) fn compare_values(
    left: &Value,
    right: &Value,
    descending: bool,
    nulls_first: bool,
) -> Ordering {
    match (left.is_null(), right.is_null()) {
        (true, true) => Ordering::Equal,
        (true, false) if nulls_first => Ordering::Less,
        (true, false) => Ordering::Greater,
        (false, true) if nulls_first => Ordering::Greater,
        (false, true) => Ordering::Less,
        _ if descending => right.cmp(left),
        _ => left.cmp(right),
    }
}

fn sort_rows(rows: &mut [(u32, Row)], keys: &[SortColumn]) {
    rows.sort_by(|(left_arrival, left), (right_arrival, right)| {
        compare(left, right, keys).then(left_arrival.cmp(right_arrival))
    });
}

/// Input with more sorted runs than this is sorted from scratch instead of merged.
const MAX_RUNS: usize = 64;
const MIN_TOP_K_BUFFER_ROWS: usize = 32;

/// Splits rows into maximal sorted runs; `None` if there are more than `MAX_RUNS`.
fn sorted_runs<'r>(rows: &'r [Row], keys: &[SortColumn]) -> Option<Vec<&'r [Row]>> {
    let (mut runs, mut run_start) = (Vec::new(), 0);
    for pos in 1..=rows.len() {
        if pos == rows.len() || compare(&rows[pos], &rows[pos - 1], keys).is_lt() {
            if runs.len() == MAX_RUNS {
                return None;
            }
            runs.push(&rows[run_start..pos]);
            run_start = pos;
        }
    }
    Some(runs)
}

/// K-way merge; ties go to the earlier run.
fn merge(
    mut runs: Vec<&[Row]>,
    keys: &[SortColumn],
    limit: usize,
    sink: &mut RowSink<'_>,
) -> SqlResult<RowFlow> {
    for _ in 0..limit {
        let mut smallest: Option<(usize, &Row)> = None;
        for (pos, run) in runs.iter().enumerate() {
            if let Some(row) = run.first()
                && smallest.is_none_or(|(_, best)| compare(row, best, keys).is_lt())
            {
                smallest = Some((pos, row));
            }
        }
        let Some((pos, row)) = smallest else { break };
        runs[pos] = &runs[pos][1..];
        if sink(RowRef::shared(row))? == RowFlow::Stop {
            return Ok(RowFlow::Stop);
        }
    }
    Ok(RowFlow::Continue)
}

/// Buffers the first `limit` rows in sort order, or all rows without a limit.
pub(super) struct TopK<'k> {
    keys: &'k [SortColumn],
    pub(super) limit: Option<usize>,
    /// Each row with its arrival sequence number, which breaks ties.
    rows: Vec<(u32, Row)>,
    next_sequence: u32,
    /// The last row that survived the latest truncation. Rows not sorting before it are discarded.
    cutoff: Option<Row>,
}

impl<'k> TopK<'k> {
    pub(super) fn new(keys: &'k [SortColumn], limit: Option<usize>) -> Self {
        Self { keys, limit, rows: Vec::new(), next_sequence: 0, cutoff: None }
    }

    /// First sort key of the cutoff row.
    pub(super) fn cutoff_key(&self) -> Option<&Value> {
        self.cutoff.as_ref()?.get(self.keys.first()?.position)
    }

    pub(super) fn push(&mut self, executor: &Executor<'_>, row: RowRef<'_>) -> SqlResult<()> {
        if self.cutoff.as_ref().is_some_and(|cutoff| compare(row.values, cutoff, self.keys).is_ge())
        {
            return Ok(());
        }
        // Amortize sorting by letting the buffer reach twice the limit.
        let capacity = self
            .limit
            .map_or(usize::MAX, |limit| limit.saturating_mul(2).max(MIN_TOP_K_BUFFER_ROWS));
        // Wide rows are discarded sooner, so that a small limit needs little memory.
        let is_large = self.limit.is_some_and(|limit| self.rows.len() / 2 >= limit)
            && executor.require_memory(4 * row_bytes(row.values)).is_err();
        if self.rows.len() >= capacity || is_large {
            sort_rows(&mut self.rows, self.keys);
            for (_, dropped) in self.rows.drain(self.limit.unwrap_or(0).min(self.rows.len())..) {
                executor.meter.memory.release(row_bytes(&dropped));
            }
            self.cutoff = self.rows.last().map(|(_, row)| Rc::clone(row));
        }
        executor.charge_memory(row_bytes(row.values))?;
        self.rows.push((self.next_sequence, row.materialize()));
        self.next_sequence += 1;
        Ok(())
    }
}

impl Executor<'_> {
    pub(super) fn sort(
        &self,
        input: &PhysicalPlan,
        keys: &[SortColumn],
        limit: Option<usize>,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        // A sort consumes all of its input, so fail early if that must exceed the row limit.
        self.reject_oversized_cross_join(input)?;
        // An earlier plan stage concatenates the shards' results. If each shard sorted its rows,
        // merging them is enough.
        if let (PhysicalPlan::StageOutput(stage), Some(limit)) = (input, limit) {
            let rows = self.stage_output(*stage)?.rows();
            if let Some(runs) = sorted_runs(rows, keys) {
                self.charge_rows(rows.len())?;
                return merge(runs, keys, limit, sink);
            }
        }
        let mut top_k = TopK::new(keys, limit);
        let should_vectorize = (limit.is_some() || has_join(input)) && self.is_vectorizable(input);
        if !should_vectorize
            || !self.try_vectorized(&mut || self.top_k_batches(input, keys.first(), &mut top_k))
        {
            // Run row by row, discarding anything that a failed vectorized attempt buffered.
            top_k = TopK::new(keys, limit);
            self.execute(input, &mut |row| top_k.push(self, row).map(|()| RowFlow::Continue))?;
        }
        sort_rows(&mut top_k.rows, keys);
        for (_, row) in top_k.rows.iter().take(limit.unwrap_or(usize::MAX)) {
            if sink(RowRef::shared(row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }
}
