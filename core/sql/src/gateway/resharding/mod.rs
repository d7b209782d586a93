//! Online resharding: changing a shard key, or splitting off a new logical shard.
//!
//! Both operations move rows between shards, and blocking all clients for the whole copy would take
//! too long. The gateway therefore copies the rows from a snapshot while traffic continues. It then
//! replays later commits from the change feed until few remain, and verifies the copies by
//! checksum. Only the final *cut-over* holds back transactions: it replays the last changes and
//! commits the new catalog, and each shard deletes the rows that no longer belong on it.
//!
//! For example, suppose `ALTER CLUSTER SPLIT SHARD s0` assigns row 7 to the new shard s4. The row
//! is copied to s4, but clients still use it on s0. If one of them updates it, the change feed
//! carries the new version to s4. After the cut-over, statements go to s4 and s0 has deleted the
//! row.
//!
//! The copies are part of one schema change, so a cancellation or a crash simply discards them.

use super::ddl::schema_change::{SchemaOps, SchemaPhase};
use super::ddl::views_and_indexes::command_complete;
use super::dml::global_index::{WriteSet, global_index_table};
use super::queries::change_feed::{change_requests, replay_changes};
use super::state::{JobState, ShardRequests};
use super::{Gateway, Responses, SessionContext};
use crate::metadata::MetadataRequest;
use crate::shard::{Relocation, SchemaOp, ShardRequest, ShardResponse};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_query::catalog::{Catalog, Index, Table};
use shardlab_sql_query::storage::{ShardingRule, Split};
use shardlab_sql_syntax::ast::{Expr, Ident};
use shardlab_sql_syntax::statement::{IndexScope, ReshardAction, ShardBy};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value, limits};

/// Catching up ends once a round has replayed at most this many changes.
const CUTOVER_LAG_CHANGES: u64 = 100;
/// Forces the cut-over, since clients may write as fast as the changes are replayed.
const MAX_CATCH_UP_ROUNDS: u32 = 8;

/// The stage that a resharding statement has reached. The stages run in the order listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ReshardPhase {
    /// Copying the rows of the initial snapshot, page by page.
    #[default]
    Copy,
    /// Replaying the changes that clients have committed since the snapshot.
    CatchUp,
    Verify,
    /// Draining other transactions, replaying the last changes and committing the new catalog.
    CutOver,
}

/// How far a resharding statement has come, as reported by `Job::progress`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReshardProgress {
    pub phase: ReshardPhase,
    /// The planner's estimate of the rows to scan.
    pub total_rows: u64,
    pub scanned_rows: u64,
    /// The copies made by the initial scan. A scanned row that stays on its shard needs none.
    pub copied_rows: u64,
    pub replayed_changes: u64,
}

/// The state of a resharding statement between rounds of requests.
#[derive(Clone, Debug)]
pub(crate) struct Reshard {
    /// The new catalog, which takes effect at the cut-over.
    catalog: Rc<Catalog>,
    /// One entry for each table or global index whose rows may have to be copied.
    relocations: Vec<Rc<Relocation>>,
    command_tag: &'static str,
    step: Step,
    /// The unfinished scans of the initial copy.
    scans: Vec<Scan>,
    /// The copies reflect all commits up to this timestamp.
    copied_at: Timestamp,
    catch_up_rounds: u32,
}

/// The position of the initial copy in one source table on one shard.
#[derive(Clone, Debug)]
struct Scan {
    relocation: Rc<Relocation>,
    shard: usize,
    from_row_id: i64,
}

/// The next action of `Reshard::advance`. An `Await` step consumes the responses to the step
/// before.
#[derive(Clone, Copy, Debug)]
enum Step {
    Start,
    Export,
    AwaitPages,
    ReadChanges,
    AwaitChanges,
    Verify,
    AwaitChecksums,
}

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

impl SessionContext<'_> {
    /// Computes the catalog that `action` leads to, and the relocations that fill its shards.
    pub(crate) fn plan_reshard(&self, action: &ReshardAction) -> SqlResult<JobState> {
        let (mut catalog, shards) = (self.gateway.catalog.clone(), self.gateway.settings.shards);
        let relocations = match action {
            ReshardAction::ShardBy(table, clause) => {
                self.change_shard_key(&mut catalog, table, clause)?
            }
            ReshardAction::AddShard => add_split(&mut catalog, Split::Rebalance)?,
            ReshardAction::SplitShard(shard) if *shard < shards => {
                add_split(&mut catalog, Split::Half(*shard))?
            }
            ReshardAction::SplitShard(shard) => {
                return Err(invalid(format!("shard s{shard} does not exist"))
                    .hint(format!("the shards are s0 to s{}", shards - 1)));
            }
            ReshardAction::SplitAt(table, value) => {
                let (rule, value) = self.bind_split_value(table, value)?;
                if !matches!(rule.declared(), ShardingRule::Range(_)) {
                    return Err(invalid("SPLIT AT requires a table that is sharded by range")
                        .hint("use ALTER CLUSTER SPLIT SHARD"));
                }
                let shard = rule.shard(core::slice::from_ref(&value), shards);
                add_split(&mut catalog, Split::At { rule: rule.declared().clone(), shard, value })?
            }
            ReshardAction::IsolateTenant(table, value) => {
                let (rule, value) = self.bind_split_value(table, value)?;
                add_split(&mut catalog, Split::Tenant { rule: rule.declared().clone(), value })?
            }
        };
        let is_cluster_wide =
            matches!(action, ReshardAction::AddShard | ReshardAction::SplitShard(_));
        Ok(JobState::Reshard(Box::new(Reshard {
            catalog: Rc::new(catalog),
            relocations: relocations.into_iter().map(Rc::new).collect(),
            command_tag: if is_cluster_wide { "ALTER CLUSTER" } else { "ALTER TABLE" },
            step: Step::Start,
            scans: Vec::new(),
            copied_at: self.session.txn.snapshot,
            catch_up_rounds: 0,
        })))
    }

    /// Returns the table's rule, and `value` cast to the type of its first shard key column.
    fn bind_split_value(&self, table: &Ident, value: &Expr) -> SqlResult<(ShardingRule, Value)> {
        let (table, dialect) = (self.resolve_table(table)?, self.gateway.settings.dialect);
        if table.is_reference() {
            return Err(invalid(format!("reference table \"{}\" has no shard key", table.name)));
        }
        if !table.sharding.rule.has_key() {
            return Err(invalid(format!("table \"{}\" is not sharded", table.name)));
        }
        let value = self.binder().eval_constant(value)?;
        Ok((
            table.sharding.rule.clone(),
            table.columns[table.sharding.columns[0]].declared_type().cast(&value, dialect)?,
        ))
    }

    /// Gives a table a new shard key in `catalog`, and returns the relocations that this requires.
    /// Global indexes are rebuilt, because their entries store the shard key.
    fn change_shard_key(
        &self,
        catalog: &mut Catalog,
        name: &Ident,
        clause: &ShardBy,
    ) -> SqlResult<Vec<Relocation>> {
        let (old, shards) = (self.resolve_table(name)?, self.gateway.settings.shards);
        let mut new =
            Table { sharding: self.resolve_sharding(&old, Some(clause))?, ..(*old).clone() };
        for (position, index) in old.indexes.iter().enumerate() {
            if new.is_reference()
                && index.unique
                && index.scope == IndexScope::GlobalAsync
                && index.backing_table.is_some()
            {
                let message = format!(
                    "asynchronous unique index \"{}\" may have admitted duplicates",
                    index.name
                );
                return Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
                    .hint("drop the index, and create it again afterwards"));
            }
            new.indexes[position].backing_table = global_index_table(&catalog.layout, &new, index);
        }
        let new = Rc::new(new);
        catalog.tables.insert(new.name.clone(), Rc::clone(&new));
        let mut relocations = index_relocations(&old, shards, &new, shards);
        relocations.push(Relocation {
            source: old,
            source_shards: shards,
            target: new,
            target_shards: shards,
            index: None,
        });
        Ok(relocations)
    }
}

/// Adds one shard to `catalog` and updates every sharding rule for it. Returns a relocation for
/// each stored table.
fn add_split(catalog: &mut Catalog, split: Split) -> SqlResult<Vec<Relocation>> {
    let shards = catalog.layout.shard_count();
    if shards >= limits::MAX_SHARDS {
        return Err(SqlError::new(
            SqlState::ProgramLimitExceeded,
            format!("a cluster can have at most {} shards", limits::MAX_SHARDS),
        ));
    }
    if matches!(split, Split::Tenant { .. }) && catalog.layout.splits.contains(&split) {
        return Err(invalid("the tenant already has its own shard"));
    }
    catalog.layout.splits.push(split);
    let sources: Vec<Rc<Table>> = catalog.stored_tables().cloned().collect();
    for table in catalog.tables.values_mut().map(Rc::make_mut) {
        let index_tables = table.indexes.iter_mut().filter_map(|it| it.backing_table.as_mut());
        for sharding in
            index_tables.map(|it| &mut Rc::make_mut(it).sharding).chain([&mut table.sharding])
        {
            sharding.rule = catalog.layout.apply(&sharding.rule);
        }
    }
    let mut relocations = Vec::new();
    if shards == 1 {
        relocations.extend(sources.iter().flat_map(|source| add_index_tables(catalog, source)));
    }
    for source in sources {
        let target = catalog.stored_tables().find(|target| target.name == source.name).cloned();
        relocations.extend(target.map(|target| Relocation {
            source,
            source_shards: shards,
            target,
            target_shards: shards + 1,
            index: None,
        }));
    }
    Ok(relocations)
}

/// Builds the global indexes of a table, which had no backing tables while there was only one
/// shard.
fn add_index_tables(catalog: &mut Catalog, source: &Rc<Table>) -> Vec<Relocation> {
    let Some(table) = catalog.tables.get_mut(&source.name) else { return Vec::new() };
    for position in 0..table.indexes.len() {
        let backing_table = global_index_table(&catalog.layout, table, &table.indexes[position]);
        Rc::make_mut(table).indexes[position].backing_table = backing_table;
    }
    index_relocations(source, 1, table, catalog.layout.shard_count())
}

/// Derives the entries of all global indexes of `target` from the rows of `source`.
fn index_relocations(
    source: &Rc<Table>,
    source_shards: usize,
    target: &Rc<Table>,
    target_shards: usize,
) -> Vec<Relocation> {
    let relocation = |index: &Index| {
        Some(Relocation {
            source: Rc::clone(source),
            source_shards,
            target: index.backing_table.clone()?,
            target_shards,
            index: Some((Rc::clone(target), index.clone())),
        })
    };
    target.indexes.iter().filter_map(relocation).collect()
}

impl Reshard {
    fn then(mut self: Box<Self>, step: Step) -> JobState {
        self.step = step;
        JobState::Reshard(self)
    }

    pub(crate) fn advance(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        input: Responses,
        progress: &mut ReshardProgress,
    ) -> SqlResult<JobState> {
        let shard_count = self.catalog.layout.shard_count();
        // This request lets the job notice a cancellation, and its reply refreshes `gateway.now`.
        let check_in = MetadataRequest::ContinueSchemaChange { txn: cx.txn_id(), shard_count };
        Ok(match self.step {
            Step::Start => {
                self.start_scans(cx.gateway, progress);
                // Waits for a new shard to exist, so that the cut-over does not have to.
                let probe = vec![(shard_count - 1, ShardRequest::Import(Vec::new()))];
                JobState::ask(check_in, JobState::send(probe, self.then(Step::Export)))
            }
            Step::Export if self.scans.is_empty() => {
                progress.phase = ReshardPhase::CatchUp;
                JobState::ask(check_in, self.then(Step::ReadChanges))
            }
            Step::Export => {
                cx.session.txn.notifications.push(check_in);
                let export = |Scan { relocation, shard, from_row_id }| {
                    (shard, ShardRequest::Export { relocation, from_row_id })
                };
                JobState::send(
                    self.scans.iter().cloned().map(export).collect(),
                    self.then(Step::AwaitPages),
                )
            }
            Step::AwaitPages => {
                JobState::send(self.import_pages(input.shards, progress)?, self.then(Step::Export))
            }
            Step::ReadChanges => {
                // At the cut-over, the snapshot is the end of the drain.
                if progress.phase != ReshardPhase::CutOver {
                    cx.session.txn.set_snapshot(cx.gateway.now);
                }
                let after = core::mem::replace(&mut self.copied_at, cx.session.txn.snapshot);
                let requests = self
                    .relocations
                    .iter()
                    .flat_map(|it| change_requests(&it.source, it.shards_to_read(), after));
                JobState::send(requests.collect(), self.then(Step::AwaitChanges))
            }
            Step::AwaitChanges => {
                let (imports, count) = self.import_changes(input.shards);
                progress.replayed_changes += count;
                self.catch_up_rounds += 1;
                let is_caught_up =
                    count <= CUTOVER_LAG_CHANGES || self.catch_up_rounds >= MAX_CATCH_UP_ROUNDS;
                match progress.phase {
                    ReshardPhase::CutOver if cx.gateway.settings.bugs.skip_final_catch_up => {
                        self.cut_over(&cx.gateway.catalog)
                    }
                    ReshardPhase::CutOver => {
                        JobState::send(imports, self.cut_over(&cx.gateway.catalog))
                    }
                    _ if is_caught_up => JobState::send(imports, self.then(Step::Verify)),
                    _ => JobState::send(
                        imports,
                        JobState::ask(check_in, self.then(Step::ReadChanges)),
                    ),
                }
            }
            Step::Verify => {
                progress.phase = ReshardPhase::Verify;
                let verify = |shard| {
                    (shard, ShardRequest::Verify { relocations: self.relocations.clone(), shard })
                };
                JobState::send(
                    (0..shard_count).map(verify).collect(),
                    self.then(Step::AwaitChecksums),
                )
            }
            Step::AwaitChecksums => {
                verify_checksums(&input.shards)?;
                progress.phase = ReshardPhase::CutOver;
                JobState::Schema(SchemaPhase::Drain(Box::new(self.then(Step::ReadChanges))))
            }
        })
    }

    fn start_scans(&mut self, gateway: &Gateway, progress: &mut ReshardProgress) {
        for relocation in &self.relocations {
            let row_counts = gateway.row_counts(&relocation.source.name).unwrap_or_default();
            for shard in 0..relocation.shards_to_read() {
                progress.total_rows += row_counts.get(shard).copied().unwrap_or(0);
                self.scans.push(Scan {
                    relocation: Rc::clone(relocation),
                    shard,
                    from_row_id: i64::MIN,
                });
            }
        }
    }

    /// Turns one exported page per scan into import requests, and keeps the scans that have more
    /// pages.
    fn import_pages(
        &mut self,
        pages: Vec<ShardResponse>,
        progress: &mut ReshardProgress,
    ) -> SqlResult<ShardRequests> {
        let mut writes = WriteSet::default();
        for (scan, page) in core::mem::take(&mut self.scans).into_iter().zip(pages) {
            let ShardResponse::Page { rows, scanned, next_row_id } = page else {
                return Err(protocol_error());
            };
            progress.scanned_rows += scanned;
            for (shard, copy) in rows.iter().flat_map(|row| scan.relocation.copies(row)) {
                progress.copied_rows += 1;
                writes.put(shard, &scan.relocation.target, copy);
            }
            self.scans.extend(next_row_id.map(|from_row_id| Scan { from_row_id, ..scan }));
        }
        Ok(writes.into_requests(ShardRequest::Import))
    }

    /// Turns the change feed responses into import requests. Also returns the number of changes.
    fn import_changes(&self, responses: Vec<ShardResponse>) -> (ShardRequests, u64) {
        let (mut writes, mut responses) = (WriteSet::default(), responses.into_iter());
        let replay = |it: &Rc<Relocation>| {
            replay_changes(it, responses.by_ref().take(it.shards_to_read()), &mut writes)
        };
        let count = self.relocations.iter().map(replay).sum();
        (writes.into_requests(ShardRequest::Import), count)
    }

    /// Stages the new table definitions on all shards, each of which prunes the rows it has lost.
    fn cut_over(&self, old_catalog: &Catalog) -> JobState {
        let shard_count = self.catalog.layout.shard_count();
        let mut ops = SchemaOps::new(shard_count);
        // An unchanged shard count means a new shard key, which replaces the old index tables.
        if shard_count == old_catalog.layout.shard_count() {
            let rekeyed = self.relocations.iter().filter(|it| it.index.is_none());
            for index_table in rekeyed.flat_map(|it| it.source.index_tables()) {
                ops.push_to_all(&SchemaOp::Drop(index_table.name.clone()));
            }
        }
        for table in self.relocations.iter().map(|it| &it.target) {
            ops.push_to_all(&SchemaOp::Define(Rc::clone(table)));
            for (shard, ops) in ops.0.iter_mut().enumerate() {
                ops.push(SchemaOp::Prune { table: table.name.clone(), shard, shard_count });
            }
        }
        JobState::Schema(SchemaPhase::Stage(
            Rc::clone(&self.catalog),
            ops,
            Box::new(command_complete(self.command_tag)),
        ))
    }
}

/// Each shard reports the checksum of its exported rows minus that of its imported rows, so the
/// reports add up to zero if every copy arrived intact.
fn verify_checksums(responses: &[ShardResponse]) -> SqlResult<()> {
    let sum = responses.iter().try_fold(0_u64, |sum, response| match response {
        ShardResponse::Checksum(checksum) => Ok(sum.wrapping_add(*checksum)),
        _ => Err(protocol_error()),
    });
    match sum? {
        0 => Ok(()),
        _ => Err(SqlError::new(
            SqlState::InternalError,
            "resharding was rolled back because the copied rows failed verification",
        )),
    }
}
