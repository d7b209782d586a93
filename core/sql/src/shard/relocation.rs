//! Copying rows between shards, for resharding and asynchronous indexes.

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
    pub(crate) source_shards: usize,
    /// The source with a new placement, or the backing table of `index`.
    pub(crate) target: Rc<Table>,
    pub(crate) target_shards: usize,
    /// The global index whose entries are derived, with the definition of its table.
    pub(crate) index: Option<(Rc<Table>, Index)>,
}

impl Relocation {
    /// The number of shards to read. The first has all rows of a reference table.
    pub(crate) fn shards_to_read(&self) -> usize {
        if self.source.is_reference() { 1 } else { self.source_shards }
    }

    /// The copies to make of a source row, each with its shard. A row that stays needs none.
    pub(crate) fn copies(&self, row: &Row) -> impl Iterator<Item = (usize, Row)> {
        let (copy, present) = match &self.index {
            Some((table, index)) => (index.global_entry(table, row), 0..0),
            None => (Some(Rc::clone(row)), self.source.shards_holding(row, self.source_shards)),
        };
        let shards = self.target.shards_holding(row, self.target_shards);
        shards
            .filter(move |shard| !present.contains(shard))
            .filter_map(move |shard| Some((shard, copy.clone()?)))
    }
}

fn copy_checksum(table: &str, shard: usize, row: &Row) -> u64 {
    StableHasher::of(&(table, shard as u64, row))
}

impl ShardStore {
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
                rows.extend(relocation.copies(row).next().map(|_| Rc::clone(row)));
                Ok(RowFlow::Continue)
            })
        })?;
        Ok(ShardResponse::Page { rows, scanned, next_row_id })
    }

    /// The results of all shards add up to zero if every copy is complete and up to date.
    pub(super) fn verify(
        &self,
        context: &TxnContext,
        relocations: &[Rc<Relocation>],
        shard: usize,
    ) -> SqlResult<ShardResponse> {
        let mut sum = 0_u64;
        for relocation in relocations.iter().filter(|it| shard < it.shards_to_read()) {
            self.with_table(context, &relocation.source.name, context.snapshot, |view| {
                view.scan(&mut |row| {
                    for (target, copy) in relocation.copies(row) {
                        sum =
                            sum.wrapping_add(copy_checksum(&relocation.target.name, target, &copy));
                    }
                    Ok(RowFlow::Continue)
                })
            })?;
        }
        for (table, rows) in
            self.state.active.get(&context.txn.id).iter().flat_map(|it| &it.imported)
        {
            sum = rows
                .values()
                .fold(sum, |sum, row| sum.wrapping_sub(copy_checksum(table, shard, row)));
        }
        Ok(ShardResponse::Checksum(sum))
    }
}
