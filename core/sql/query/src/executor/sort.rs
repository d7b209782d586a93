//! The sort operator. It is stable: rows with equal keys stay in their order of arrival.
//!
//! Under a LIMIT of k rows, sorting everything is wasteful, and two shortcuts apply:
//!
//! - **Top-k.** Rows are buffered until there are about 2k. The buffer is then sorted and cut to k,
//!   and its last row becomes the *cutoff*. For the 3 smallest values, once the cutoff is 8, any
//!   later value of 8 or more is dropped after one comparison.
//! - **Merge.** If each shard has sent its own first k rows, the gateway's input consists of a few
//!   sorted *runs*. Repeatedly taking the smallest of their first rows gives the result.

use super::batch::is_faster_in_batches;
use super::{Executor, PhysicalPlan, RowFlow, RowRef, RowSink};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_sql_value::memory::row_bytes;
use shardlab_sql_value::{Row, SqlResult, Value};

/// One key of a sort.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SortColumn {
    /// The position of the key's column in the row.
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

/// Orders two values of a sort key. `nulls_first` holds whatever the direction.
pub(super) fn compare_values(
    left: &Value,
    right: &Value,
    descending: bool,
    nulls_first: bool,
) -> Ordering {
    let null_order = if nulls_first { Ordering::Less } else { Ordering::Greater };
    match (left, right) {
        (Value::Null, Value::Null) => Ordering::Equal,
        (Value::Null, _) => null_order,
        (_, Value::Null) => null_order.reverse(),
        _ if descending => right.cmp(left),
        _ => left.cmp(right),
    }
}

struct BufferedRow {
    /// The row's number in the order of arrival, which breaks ties.
    sequence: u32,
    row: Row,
}

fn sort_rows(rows: &mut [BufferedRow], keys: &[SortColumn]) {
    rows.sort_by(|left, right| {
        compare(&left.row, &right.row, keys).then(left.sequence.cmp(&right.sequence))
    });
}

/// Input with more sorted runs than this is sorted from scratch instead of merged.
const MAX_RUNS: usize = 64;
/// Keeps a very small limit from causing a sort after every few rows.
const MIN_TOP_K_BUFFER_ROWS: usize = 32;
/// The buffer is cut early if the memory budget has no room for this many more rows like the next.
const HEADROOM_ROWS: u64 = 4;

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

/// Emits the first `limit` rows of the merged runs. Ties go to the earlier run. There are few runs,
/// so the smallest row is found by a linear search and not with a heap.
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
    rows: Vec<BufferedRow>,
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
        if let Some(limit) = self.limit
            && self.should_truncate(executor, limit, row)
        {
            self.truncate(executor, limit);
        }
        executor.charge_memory(row_bytes(row.values))?;
        self.rows.push(BufferedRow { sequence: self.next_sequence, row: row.materialize() });
        self.next_sequence += 1;
        Ok(())
    }

    /// Sorting is amortized by letting the buffer reach twice the limit. A very small limit gets a
    /// larger buffer, unless its rows are so wide that more like `next` would exhaust the memory.
    fn should_truncate(&self, executor: &Executor<'_>, limit: usize, next: RowRef<'_>) -> bool {
        if self.rows.len() / 2 < limit {
            return false;
        }
        let is_short_of_memory =
            executor.require_memory(HEADROOM_ROWS * row_bytes(next.values)).is_err();
        is_short_of_memory || self.rows.len() >= MIN_TOP_K_BUFFER_ROWS
    }

    /// Keeps the first `limit` rows in sort order, and makes the last of them the cutoff.
    fn truncate(&mut self, executor: &Executor<'_>, limit: usize) {
        sort_rows(&mut self.rows, self.keys);
        let kept_count = limit.min(self.rows.len());
        for dropped in self.rows.drain(kept_count..) {
            executor.meter.memory.release(row_bytes(&dropped.row));
        }
        self.cutoff = self.rows.last().map(|last| Rc::clone(&last.row));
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
        // Batches pay off if a cutoff can skip rows, or if the input runs faster on them.
        let should_vectorize =
            (limit.is_some() || is_faster_in_batches(input)) && self.is_vectorizable(input);
        if !should_vectorize
            || !self.try_vectorized(&mut || self.top_k_batches(input, keys.first(), &mut top_k))
        {
            // Run row by row, discarding anything that a failed vectorized attempt buffered.
            top_k = TopK::new(keys, limit);
            self.execute(input, &mut |row| top_k.push(self, row).map(|()| RowFlow::Continue))?;
        }
        sort_rows(&mut top_k.rows, keys);
        for BufferedRow { row, .. } in top_k.rows.iter().take(limit.unwrap_or(usize::MAX)) {
            if sink(RowRef::shared(row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }
}
