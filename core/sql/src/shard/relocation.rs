//! The shard's side of copying rows to other shards, for resharding and asynchronous indexes.
//!
//! A `Relocation` says which copies a row needs, and on which shards. The gateway has each source
//! shard *export* the rows that need any, a page at a time, and has the target shards *import* the
//! copies (see `gateway::resharding`).
//!
//! Before the copies take effect, they are verified without being sent again. Each shard adds up a
//! hash of every copy that its rows call for, and subtracts the hash of every copy that it has
//! imported. For example, if row 7 moves from s0 to s4, then s0 reports its hash h and s4 reports
//! -h. If the copy is missing, outdated or on the wrong shard, the reports do not add up to zero.

use super::{ShardResponse, ShardStore};
use crate::txn::TxnContext;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::executor::RowFlow;
use shardlab_sql_query::storage::{TableScan, row_id};
use shardlab_sql_value::{Row, SqlResult};

/// Rows that one `Export` request scans.
const PAGE_ROWS: u64 = 500;

/// Derives the rows of `target` from those of `source`.
#[derive(Clone, Debug)]
pub struct Relocation {
    pub source: Rc<Table>,
    /// The number of shards in the cluster beforehand.
    pub(crate) source_shards: usize,
    /// The source with a new placement, or the backing table of `index`.
    pub(crate) target: Rc<Table>,
    /// The number of shards in the cluster afterwards.
    pub(crate) target_shards: usize,
    /// The global index whose entries are derived; `None` if the rows themselves are copied.
    pub(crate) index: Option<IndexOfTable>,
}

/// An index, with the definition of the table that it indexes.
#[derive(Clone, Debug)]
pub(crate) struct IndexOfTable {
    pub(crate) table: Rc<Table>,
    pub(crate) index: Index,
}

/// A row of a relocation's target, and the shard that must receive it.
pub(crate) struct RowCopy {
    pub(crate) shard: usize,
    pub(crate) row: Row,
}

impl Relocation {
    /// The number of shards to read. The first has all rows of a reference table.
    pub(crate) fn shards_to_read(&self) -> usize {
        if self.source.is_reference() { 1 } else { self.source_shards }
    }

    /// The copies to make of a source row. A shard that already holds the row needs none, and a row
    /// that a partial index excludes has no entry to copy.
    pub(crate) fn copies(&self, row: &Row) -> impl Iterator<Item = RowCopy> {
        const NO_SHARDS: core::ops::Range<usize> = 0..0;
        let (copy, current_shards) = match &self.index {
            Some(IndexOfTable { table, index }) => (index.global_entry(table, row), NO_SHARDS),
            None => (Some(Rc::clone(row)), self.source.shards_holding(row, self.source_shards)),
        };
        let shards = self.target.shards_holding(row, self.target_shards);
        shards
            .filter(move |shard| !current_shards.contains(shard))
            .filter_map(move |shard| Some(RowCopy { shard, row: copy.clone()? }))
    }
}

fn copy_checksum(table: &str, shard: usize, row: &Row) -> u64 {
    StableHasher::of(&(table, shard as u64, row))
}

impl ShardStore {
    /// Scans up to `PAGE_ROWS` rows from `from_row_id` on, and returns those that need a copy.
    pub(super) fn export(
        &self,
        context: &TxnContext,
        relocation: &Relocation,
        from_row_id: i64,
    ) -> SqlResult<ShardResponse> {
        let (mut rows, mut scanned, mut next_row_id) = (Vec::new(), 0, None);
        self.with_table(context, &relocation.source.name, context.snapshot, |view| {
            view.scan_from(from_row_id, &mut |row| {
                if scanned == PAGE_ROWS {
                    next_row_id = Some(row_id(row));
                    return Ok(RowFlow::Stop);
                }
                scanned += 1;
                if relocation.copies(row).next().is_some() {
                    rows.push(Rc::clone(row));
                }
                Ok(RowFlow::Continue)
            })
        })?;
        Ok(ShardResponse::Page { rows, scanned, next_row_id })
    }

    /// Computes this shard's term of the checksum. `shard` is its own number, which it does not
    /// store.
    pub(super) fn verify(
        &self,
        context: &TxnContext,
        relocations: &[Rc<Relocation>],
        shard: usize,
    ) -> SqlResult<ShardResponse> {
        let mut sum = 0_u64;
        for relocation in
            relocations.iter().filter(|relocation| shard < relocation.shards_to_read())
        {
            self.with_table(context, &relocation.source.name, context.snapshot, |view| {
                view.scan(&mut |row| {
                    for copy in relocation.copies(row) {
                        let checksum =
                            copy_checksum(&relocation.target.name, copy.shard, &copy.row);
                        sum = sum.wrapping_add(checksum);
                    }
                    Ok(RowFlow::Continue)
                })
            })?;
        }
        if let Some(txn) = self.state.active.get(&context.txn.id) {
            for (table, rows) in &txn.imported {
                for row in rows.values() {
                    sum = sum.wrapping_sub(copy_checksum(table, shard, row));
                }
            }
        }
        Ok(ShardResponse::Checksum(sum))
    }
}
