//! The write phase of INSERT, UPDATE and DELETE: enforces unique indexes, evaluates RETURNING and
//! sends the rows to their shards.
//!
//! A shard can check a unique index by itself only if equal keys always land on the same shard. If
//! that holds for every unique index, and a duplicate would simply be an error, the rows are first
//! sent optimistically for the shards to check. Otherwise, or after a conflict, the gateway locks
//! the keys (`key_locks`) and probes for them.
//!
//! For example, take a table sharded by its primary key `id`. An INSERT goes straight to the row's
//! shard, which would also hold any duplicate. If the table has a unique `email` as well, a
//! duplicate could be on any shard. The gateway then locks the address and probes its global index,
//! or all shards if there is none, before it writes.
//!
//! *Arbiters* are the unique indexes that an ON CONFLICT clause targets.

use super::foreign_keys::ForeignKeyAction;
use super::global_index::WriteSet;
use super::key_locks::{KeyPosition, TentativeLocks, merge_base_rows};
use super::on_conflict::{BoundOnConflict, RowConflict};
use super::plan::Continuation;
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::gateway::transactions::lock_wait::LockBatch;
use crate::gateway::{Gateway, Reply, SessionContext};
use crate::metadata::PredicateLock;
use crate::shard::{ProbedRow, RowWrite, ShardRequest, ShardResponse};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_query::bind::{DeferredOutputs, RowProjection};
use shardlab_sql_query::catalog::{Index, Table};
use shardlab_sql_query::storage::row_id;
use shardlab_sql_syntax::statement::ConflictResolution;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlResult, Value};

/// The kind of statement that a write belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteCommand {
    Insert,
    Update,
    Delete,
}

impl WriteCommand {
    fn keyword(self) -> &'static str {
        match self {
            Self::Insert => "INSERT",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
        }
    }
}

/// Identifies a stored row of a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowLocation {
    pub(super) shard: usize,
    pub(super) row_id: i64,
}

/// The rows written by a statement. An update is a delete plus an insert.
#[derive(Clone, Debug, Default)]
pub(crate) struct RowChanges {
    pub(super) deleted_locations: Vec<RowLocation>,
    pub(super) inserted: Vec<Row>,
    /// For each inserted row, the `UPDATE ... FROM` values that RETURNING may reference.
    pub(super) joined_values: Vec<Row>,
    /// The rows that a DELETE removes; empty unless `WriteOptions::reads_full_rows` is set.
    pub(super) deleted_rows: Vec<Row>,
    /// Before images for UPDATE; filled only when needed.
    pub(super) before_update: Vec<Row>,
    /// The after image of each row in `before_update`.
    pub(super) after_update: Vec<Row>,
    /// Rows displaced by REPLACE.
    pub(super) replaced: Vec<Row>,
    /// The number of new rows that a later row of the same REPLACE has displaced.
    pub(super) superseded_count: usize,
    /// Whether any row may have a new key in a unique index.
    pub(super) writes_unique_keys: bool,
}

/// The clauses and dialect rules that govern how a statement writes its rows.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteOptions {
    /// Whether a unique violation fails, skips the new row or replaces the old one, unless
    /// `on_conflict` handles it.
    pub(crate) default_resolution: ConflictResolution,
    /// An ON CONFLICT clause with a conflict target.
    pub(crate) on_conflict: Option<Rc<BoundOnConflict>>,
    pub(crate) returning: Option<Rc<RowProjection>>,
    /// Whether to count rows as MySQL does: 2 for one that is updated or replaced, and 0 for an
    /// update that changes nothing. Its clients tell an insert from an update by this count.
    pub(crate) counts_like_mysql: bool,
    /// Whether a DELETE reads whole rows instead of only shard keys and row IDs.
    pub(crate) reads_full_rows: bool,
    /// The sequence calls of an UPDATE, which run once its rows are locked.
    pub(crate) deferred_outputs: Option<Rc<DeferredOutputs>>,
}

impl WriteOptions {
    pub(super) fn returned_columns(&self) -> Vec<String> {
        self.returning.as_ref().map_or_else(Vec::new, |returning| returning.output_names.clone())
    }
}

/// The state of one statement's write to one table, between rounds of requests.
#[derive(Clone, Debug)]
pub(crate) struct WriteExecution {
    pub(crate) table: Rc<Table>,
    pub(crate) changes: RowChanges,
    pub(crate) options: WriteOptions,
    pub(super) command: WriteCommand,
    pub(crate) affected_rows: usize,
    pub(crate) phase: WritePhase,
    /// The result of RETURNING.
    returned: Vec<Row>,
    pub(crate) locks: TentativeLocks,
    /// Leave the uniqueness checks to the shards.
    is_optimistic: bool,
}

/// An outstanding lookup of the new rows' keys in one index on one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Probe {
    pub(crate) shard: usize,
    /// Position among the table's indexes.
    pub(crate) index_position: usize,
}

/// The step whose responses a write is waiting for. A write skips the steps that it does not need.
#[derive(Clone, Debug)]
pub(crate) enum WritePhase {
    Begin,
    /// Awaiting the locks on the new rows' unique keys, which were requested without waiting.
    LockKeys(LockBatch<KeyPosition>),
    /// Awaiting the existing rows that have the same keys.
    Probe(Vec<Probe>),
    /// Awaiting the rows behind the global index entries that these probes found.
    ProbeBaseRows(Vec<Probe>, Vec<Vec<ProbedRow>>),
    /// Awaiting the locks that the probes showed to be necessary.
    LockConflicts(LockBatch<KeyPosition>),
    /// Evaluating DO UPDATE.
    EvalOnConflict(Vec<RowConflict>),
    /// Evaluating RETURNING, which precedes the write itself.
    EvalReturning,
    /// Awaiting the shards' acknowledgements.
    Apply {
        /// The transaction's last sequence number before the write.
        start_seq: u32,
        /// The foreign key checks and cascades to queue once the write has succeeded.
        actions: Vec<ForeignKeyAction>,
    },
}

fn probed_rows(responses: Vec<ShardResponse>) -> SqlResult<Vec<Vec<ProbedRow>>> {
    let rows = |response| match response {
        ShardResponse::Probed(rows) => Ok(rows),
        _ => Err(protocol_error()),
    };
    responses.into_iter().map(rows).collect()
}

impl WriteExecution {
    pub(crate) fn new(
        table: Rc<Table>,
        changes: RowChanges,
        options: WriteOptions,
        command: WriteCommand,
    ) -> Self {
        let affected_rows = changes.inserted.len().max(changes.deleted_locations.len());
        let is_optimistic =
            options.on_conflict.is_none() && options.default_resolution == ConflictResolution::Fail;
        Self {
            table,
            changes,
            options,
            command,
            affected_rows,
            phase: WritePhase::Begin,
            returned: Vec::new(),
            locks: TentativeLocks::default(),
            is_optimistic,
        }
    }

    /// Consumes the responses of the current phase and starts the next one. On completion, adds the
    /// foreign key checks and cascades that must follow to `actions`.
    pub(crate) fn advance(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        responses: Vec<ShardResponse>,
        actions: &mut Vec<ForeignKeyAction>,
    ) -> SqlResult<JobState> {
        match core::mem::replace(&mut self.phase, WritePhase::Begin) {
            WritePhase::Begin => self.begin(cx),
            WritePhase::LockKeys(batch) => {
                self.accept_key_locks(batch, responses);
                // ON CONFLICT concerns only its arbiters. The other unique indexes are checked when
                // the write restarts without the clause.
                let indexes = match &self.options.on_conflict {
                    Some(clause) => clause.arbiters.clone(),
                    None => self.unique_indexes().collect(),
                };
                Ok(self.send_probes(cx.gateway, &indexes))
            }
            WritePhase::Probe(probes) => {
                let found = probed_rows(responses)?;
                let requests = self.base_row_probes(cx.gateway, &probes, &found);
                Ok(self.send(requests, WritePhase::ProbeBaseRows(probes, found)))
            }
            WritePhase::ProbeBaseRows(probes, mut found) => {
                merge_base_rows(&mut found, &probed_rows(responses)?);
                self.after_probes(cx, &probes, found)
            }
            WritePhase::LockConflicts(batch) => Ok(self.restart_after_locks(cx, batch, responses)),
            WritePhase::EvalOnConflict(_) => Err(protocol_error()),
            WritePhase::EvalReturning => Ok(self.apply(cx)),
            WritePhase::Apply { start_seq, .. }
                if responses.iter().any(|response| matches!(response, ShardResponse::Conflict)) =>
            {
                // A shard refused the optimistic write. Undo it, and retry with locks and probes.
                cx.roll_back_after(start_seq);
                self.is_optimistic = false;
                self.begin(cx)
            }
            WritePhase::Apply { actions: new_actions, .. } => {
                // Actions are popped from the end, so these run after those already queued.
                actions.splice(0..0, new_actions.into_iter().rev());
                cx.session.txn.record_statement_writes(&self.table, &self.changes);
                let sketches = &mut Rc::make_mut(&mut cx.gateway.estimates).sketches;
                sketches
                    .entry(self.table.name.clone())
                    .or_default()
                    .observe(&self.changes.inserted);
                let command_tag = format!("{} {}", self.command.keyword(), self.reported_rows());
                Ok(JobState::Done(Reply {
                    columns: self.options.returned_columns(),
                    rows: self.returned,
                    command_tag,
                    ..Reply::default()
                }))
            }
        }
    }

    /// The row count for the command tag (see `WriteOptions::counts_like_mysql`).
    fn reported_rows(&self) -> usize {
        if !self.options.counts_like_mysql {
            return self.affected_rows;
        }
        let RowChanges { before_update, after_update, replaced, superseded_count, .. } =
            &self.changes;
        let images = before_update.iter().zip(after_update);
        let changed = images.filter(|(old, new)| !Value::are_identical(old, new)).count();
        // A row that DO UPDATE has changed counts 2, and one that it left as it was counts 0. Each
        // row of a REPLACE counts 1, plus 1 for every row that it deleted. A superseded row is
        // missing from `affected_rows`, so both its insertion and its deletion are added here.
        let inserted = self.affected_rows.saturating_sub(before_update.len());
        inserted + replaced.len() + 2 * (changed + superseded_count)
    }

    fn send(mut self: Box<Self>, requests: ShardRequests, phase: WritePhase) -> JobState {
        self.phase = phase;
        JobState::send(requests, JobState::Write(self))
    }

    /// Reports the write to the certifier. Then goes on to apply it, or first locks the new keys if
    /// the gateway must check them.
    fn begin(mut self: Box<Self>, cx: &mut SessionContext<'_>) -> SqlResult<JobState> {
        let RowChanges { deleted_locations, inserted, before_update, deleted_rows, .. } =
            &self.changes;
        if inserted.is_empty() && deleted_locations.is_empty() {
            return Ok(self.apply(cx));
        }
        // A row that was not read in full is reported as unknown, which conflicts with any read.
        let lacks_before_images =
            deleted_locations.len() > before_update.len().max(deleted_rows.len());
        let known_images = inserted.iter().chain(before_update).chain(deleted_rows).map(Some);
        let unknown_image = lacks_before_images.then_some(None);
        cx.session.txn.certify_writes(&self.table, known_images.chain(unknown_image));
        // The gateway need not check the keys if none is new, or if the shards can do it.
        self.is_optimistic &= self.has_only_local_keys(cx.gateway);
        if self.is_optimistic || !self.changes.writes_unique_keys {
            return self.begin_apply(cx);
        }
        let batch = self.missing_key_locks(cx);
        Ok(self.send(batch.requests(/* wait */ false), WritePhase::LockKeys(batch)))
    }

    /// Takes any further locks that the probes call for, or else resolves the conflicts they found.
    fn after_probes(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        probes: &[Probe],
        found: Vec<Vec<ProbedRow>>,
    ) -> SqlResult<JobState> {
        let batch = self.locks_after_probes(cx, probes, &found)?;
        if !batch.is_empty() {
            return Ok(self.send(batch.requests(/* wait */ true), WritePhase::LockConflicts(batch)));
        }
        if self.tolerates_conflict() && found.iter().any(|rows| !rows.is_empty()) {
            // Skipping a new row amounts to reading the one that it conflicts with.
            let reads = found
                .iter()
                .flatten()
                .map(|probed| PredicateLock::on_row(&self.table, &probed.row));
            cx.session.txn.certify_reads(reads.collect(), &cx.session.memory)?;
        }
        if self.options.on_conflict.is_none() {
            self.resolve_conflicts(probes, found)?;
            return self.begin_apply(cx);
        }
        // Once the ON CONFLICT clause is applied, the write restarts as a plain one.
        Ok(match self.match_conflicts(cx, probes, found)? {
            Some(read) => JobState::Read(read.into(), Continuation::Write(self)),
            None => JobState::Write(self),
        })
    }

    /// Evaluates RETURNING before writing, so that its subqueries see the old state and an error
    /// changes nothing.
    fn begin_apply(mut self: Box<Self>, cx: &mut SessionContext<'_>) -> SqlResult<JobState> {
        let Some(returning) = self.options.returning.clone() else {
            return Ok(self.apply(cx));
        };
        self.phase = WritePhase::EvalReturning;
        let RowChanges { inserted, joined_values, deleted_rows, .. } = &self.changes;
        let projection = match self.command {
            WriteCommand::Delete => cx.plan_projection(&returning, deleted_rows)?,
            _ if joined_values.iter().all(|values| values.is_empty()) => {
                cx.plan_projection(&returning, inserted)?
            }
            _ => {
                let joined_rows = inserted.iter().zip(joined_values);
                let joined_rows =
                    joined_rows.map(|(row, joined)| row.iter().chain(&**joined).cloned().collect());
                cx.plan_projection(&returning, &joined_rows.collect::<Vec<Row>>())?
            }
        };
        Ok(JobState::Read(projection.into(), Continuation::Write(self)))
    }

    /// Accepts the result of the DO UPDATE or RETURNING query.
    pub(super) fn accept_rows(&mut self, cx: &SessionContext<'_>, rows: Vec<Row>) -> SqlResult<()> {
        match core::mem::replace(&mut self.phase, WritePhase::EvalReturning) {
            WritePhase::EvalOnConflict(conflicts) => self.apply_on_conflict(cx, &conflicts, &rows),
            _ => {
                self.returned = rows;
                Ok(())
            }
        }
    }

    fn shard(&self, gateway: &Gateway, row: &Row) -> usize {
        gateway.shard_of(&self.table, row)
    }

    /// Whether rows with equal keys in the index are on the same shard. That holds if one shard has
    /// all rows, or if the index is local and its key includes the whole shard key.
    pub(super) fn is_shard_local_index(&self, gateway: &Gateway, index: &Index) -> bool {
        gateway.settings.shards == 1
            || (index.backing_table.is_none() && self.table.is_routed_by(index))
    }

    /// The positions of the unique indexes.
    pub(super) fn unique_indexes(&self) -> impl Iterator<Item = usize> {
        (0..self.table.indexes.len())
            .filter(|position| self.table.indexes[*position].rejects_duplicates())
    }

    /// Whether the shards can enforce every unique index of the table by themselves.
    fn has_only_local_keys(&self, gateway: &Gateway) -> bool {
        self.table
            .indexes
            .iter()
            .all(|index| !index.rejects_duplicates() || self.is_shard_local_index(gateway, index))
    }

    /// Whether a duplicate key leads to a write of the existing row: REPLACE or DO UPDATE.
    pub(super) fn modifies_conflicting_rows(&self) -> bool {
        self.options.default_resolution == ConflictResolution::Replace
            || self.options.on_conflict.as_ref().is_some_and(|clause| clause.is_do_update())
    }

    /// Looks up the new rows' keys in the indexes at these positions, on every shard that may have
    /// them.
    fn send_probes(self: Box<Self>, gateway: &Gateway, indexes: &[usize]) -> JobState {
        let (mut requests, mut probes) = (Vec::new(), Vec::new());
        for index_position in indexes.iter().copied() {
            let index = &self.table.indexes[index_position];
            // A global index entry proves a conflict, but updating or replacing needs the base row.
            let index_table =
                if self.modifies_conflicting_rows() { None } else { index.backing_table.as_ref() };
            let mut keys_by_shard: Vec<Vec<Row>> = vec![Vec::new(); gateway.settings.shards];
            for row in &self.changes.inserted {
                let key: Row = index.key(row)[..].into();
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                if let Some(index_table) = index_table {
                    keys_by_shard[gateway.shard_of(index_table, row)].push(key);
                } else if self.is_shard_local_index(gateway, index) {
                    keys_by_shard[self.shard(gateway, row)].push(key);
                } else {
                    for shard in self.table.sharding.rule.all_shards(gateway.settings.shards) {
                        keys_by_shard[shard].push(Rc::clone(&key));
                    }
                }
            }
            for (shard, keys) in
                keys_by_shard.into_iter().enumerate().filter(|(_, keys)| !keys.is_empty())
            {
                probes.push(Probe { shard, index_position });
                // A global index is stored as a table, whose first index covers the indexed key.
                let request = match index_table {
                    Some(backing) => {
                        ShardRequest::Probe { table: backing.name.clone(), index: 0, keys }
                    }
                    None => ShardRequest::Probe {
                        table: self.table.name.clone(),
                        index: index_position,
                        keys,
                    },
                };
                requests.push(RoutedRequest { shard, request });
            }
        }
        self.send(requests, WritePhase::Probe(probes))
    }

    /// Sends the writes. If they all go to one shard, the same request may also commit.
    fn apply(mut self: Box<Self>, cx: &mut SessionContext<'_>) -> JobState {
        self.release_unused_locks(cx);
        let actions = cx.foreign_key_actions(&self.table, &self.changes, self.command);
        cx.session.txn.has_foreign_key_actions |= !actions.is_empty();
        let writes = self.write_set(cx.gateway);
        let txn = &cx.session.txn;
        // A shard that commits with the write picks the timestamp itself. After probes of other
        // shards that is not safe, because the timestamp must be later than what those probes saw.
        let may_have_probed_other_shards =
            self.changes.writes_unique_keys && !self.has_only_local_keys(cx.gateway);
        let commit = !may_have_probed_other_shards
            && writes.only_shard().is_some_and(|shard| txn.can_commit_with_write(shard));
        // An optimistic write has locked no keys, so it asks the shards to lock and check them.
        let claim_keys = self.is_optimistic && self.changes.writes_unique_keys;
        let requests =
            writes.into_requests(|writes| ShardRequest::Write { writes, claim_keys, commit });
        self.send(requests, WritePhase::Apply { start_seq: txn.last_seq, actions })
    }

    /// Groups the changes by shard, including global index entries. A row whose shard changes is
    /// written as a move on its old shard, so that a transaction waiting for its lock can follow
    /// it.
    fn write_set(&self, gateway: &Gateway) -> WriteSet {
        let RowChanges { deleted_locations, inserted, .. } = &self.changes;
        let (table, shards) = (&*self.table, gateway.settings.shards);
        let mut writes = WriteSet::default();
        // By row ID, the shard of each new row. A plain INSERT moves nothing and skips this.
        let new_shards: BTreeMap<i64, usize> = if deleted_locations.is_empty() {
            BTreeMap::new()
        } else {
            inserted.iter().map(|row| (row_id(row), self.shard(gateway, row))).collect()
        };
        for &RowLocation { shard, row_id } in deleted_locations {
            let write = match new_shards.get(&row_id) {
                Some(&new_shard) if new_shard != shard => RowWrite::MoveTo(new_shard),
                _ => RowWrite::Delete,
            };
            let holders = table.sharding.rule.copies_of(shard, shards);
            holders.for_each(|shard| writes.push(shard, table, row_id, write.clone()));
        }
        for row in inserted {
            table
                .shards_holding(row, shards)
                .for_each(|shard| writes.put(shard, table, Rc::clone(row)));
        }
        gateway.add_index_writes(table, &self.changes, &mut writes);
        writes
    }
}
