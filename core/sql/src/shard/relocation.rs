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

use super::wire::row_bytes;
use super::{Effects, PageRange, TableWrite};
use super::{ShardResponse, ShardStore};
use crate::metadata::JobId;
use crate::txn::TxnContext;
use crate::txn::{GcHorizon, TxnId, restart_error};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::executor::RowFlow;
use shardlab_sql_query::storage::{ShardSet, TableScan};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult};

/// The copies that one job has sent to a shard. They outlast the job's steps and its gateway.
#[derive(Clone, Debug, Default)]
pub(super) struct Imports {
    /// The latest step that has sent any. A delayed import from an earlier step is refused.
    last_step: TxnId,
    /// By table and row ID.
    pub(super) rows: BTreeMap<Rc<str>, BTreeMap<i64, Row>>,
}

impl Imports {
    pub(super) fn bytes(&self) -> u64 {
        self.rows.values().flat_map(BTreeMap::values).map(|row| row_bytes(row)).sum()
    }
}

/// Derives the rows of `target` from those of `source`.
#[derive(Clone, Debug)]
pub struct Relocation {
    pub source: Rc<Table>,
    /// The number of shards in the cluster beforehand.
    pub(crate) source_shards: usize,
    /// The shards whose rows may need copies.
    pub(crate) donors: Vec<usize>,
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
    /// Derives the entries of a global index from its table. `None` if it has no backing table.
    pub(crate) fn of_index(table: &Rc<Table>, index: &Index, shards: usize) -> Option<Self> {
        Some(Self {
            source: Rc::clone(table),
            source_shards: shards,
            donors: table.scanned_on(shards),
            target: index.backing_table.clone()?,
            target_shards: shards,
            index: Some(IndexOfTable { table: Rc::clone(table), index: index.clone() }),
        })
    }

    fn needs_copy(&self, row: &Row) -> bool {
        self.copies(row).next().is_some()
    }

    /// Whether a write to the row must go to other places after the cut-over than before it. A row
    /// of a reference table counts even if it needs no new copy, because some shard then loses its
    /// copy, as in a merge.
    pub(crate) fn moves(&self, row: &Row) -> bool {
        self.source.is_reference() || self.target.is_reference() || self.needs_copy(row)
    }

    /// The copies to make of a source row. A shard that already holds the row needs none, and a row
    /// that a partial index excludes has no entry to copy.
    pub(crate) fn copies(&self, row: &Row) -> impl Iterator<Item = RowCopy> {
        let (copy, current_shards) = match &self.index {
            Some(IndexOfTable { table, index }) => {
                (index.global_entry(table, row), ShardSet::default())
            }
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
    pub(super) fn import(
        &mut self,
        context: &TxnContext,
        writes: &[TableWrite],
        effects: &mut Effects,
    ) -> SqlResult<()> {
        let imports =
            self.state.imports.entry(context.job.ok_or_else(protocol_error)?).or_default();
        if context.txn.id < imports.last_step {
            return Err(restart_error("its job has moved on"));
        }
        imports.last_step = context.txn.id;
        for write in writes {
            effects.rows_processed += write.rows.len() as u64;
            let rows = imports.rows.entry(Rc::clone(&write.table)).or_default();
            for entry in &write.rows {
                match entry.write.row() {
                    Some(row) => rows.insert(entry.row_id, Rc::clone(row)),
                    None => rows.remove(&entry.row_id),
                };
            }
        }
        Ok(())
    }

    /// The jobs that have ended without using their imports. A job that has cut over has ended too,
    /// but its last step stays active here until the imports have taken effect.
    pub(super) fn abandoned_imports(&self, horizon: &GcHorizon) -> impl Iterator<Item = JobId> {
        let abandoned = self.state.imports.iter().filter(|(job, imports)| {
            !horizon.jobs.contains(job)
                && imports.last_step < horizon.oldest_snapshot
                && !self.state.active.contains_key(&imports.last_step)
        });
        abandoned.map(|(job, _)| *job)
    }

    /// The number of copied rows that have neither taken effect nor been discarded.
    #[must_use]
    pub fn imported_row_count(&self) -> usize {
        self.state
            .imports
            .values()
            .flat_map(|imports| imports.rows.values())
            .map(BTreeMap::len)
            .sum()
    }

    /// Scans one page. With a relocation, returns only the rows that need a copy.
    pub(super) fn export(
        &self,
        context: &TxnContext,
        page: &PageRange,
        relocation: Option<&Relocation>,
    ) -> SqlResult<ShardResponse> {
        let (mut rows, mut scanned, mut next_row_id) = (Vec::new(), 0, None);
        let mut bytes = 0;
        self.with_table(context, &page.table, context.snapshot, |view| {
            view.scan_from(page.from_row_id, &mut |row| {
                if scanned == page.max_rows || bytes >= page.max_bytes {
                    next_row_id = Some(row.row_id());
                    return Ok(RowFlow::Stop);
                }
                scanned += 1;
                let row = row.unpack();
                if relocation.is_none_or(|relocation| relocation.needs_copy(&row)) {
                    bytes += super::row_bytes(&row);
                    rows.push(row.into_owned());
                }
                Ok(RowFlow::Continue)
            })
        })?;
        Ok(ShardResponse::Page { rows, scanned, next_row_id, last_row_id: self.end_of_scan(page) })
    }

    /// The highest row ID of the table, if `page` is the first of a scan.
    pub(super) fn end_of_scan(&self, page: &PageRange) -> Option<i64> {
        let partition = self.partition(&page.table).filter(|_| page.from_row_id == i64::MIN)?;
        partition.rows_from(i64::MIN).last().map(|(row_id, _)| *row_id)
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
        for relocation in relocations.iter().filter(|relocation| relocation.donors.contains(&shard))
        {
            self.with_table(context, &relocation.source.name, context.snapshot, |view| {
                view.scan(&mut |row| {
                    for copy in relocation.copies(&row.unpack()) {
                        let checksum =
                            copy_checksum(&relocation.target.name, copy.shard, &copy.row);
                        sum = sum.wrapping_add(checksum);
                    }
                    Ok(RowFlow::Continue)
                })
            })?;
        }
        if let Some(imports) = context.job.and_then(|job| self.state.imports.get(&job)) {
            for (table, rows) in &imports.rows {
                for row in rows.values() {
                    sum = sum.wrapping_sub(copy_checksum(table, shard, row));
                }
            }
        }
        Ok(ShardResponse::Checksum(sum))
    }
}
