//! The write phase of INSERT, UPDATE and DELETE. If several shards are involved, unique keys are
//! probed before anything is written, so that a violation leaves all shards unchanged.
//!
//! The gateway is the node that coordinates statements. A global index is stored in a separately
//! sharded `backing_table`. *Arbiters* are the unique indexes that an ON CONFLICT clause targets.

use super::foreign_keys::ForeignKeyAction;
use super::global_index::{AsyncIndexDeltas, RequestRound, ShardWrite, index_delta, write_round};
use super::key_locks::KeyPosition;
use super::on_conflict::{BoundOnConflict, RowConflict};
use super::read::QueryExecution;
use super::{Gateway, Reply};
use crate::SqlState;
use crate::bind::RowProjection;
use crate::catalog::{Index, Table};
use crate::error::{SqlError, SqlResult};
use crate::executor::KeyInterner;
use crate::parse::statement::{ConflictResolution, IndexScope};
use crate::shard::{ShardRequest, ShardResponse, ShardingRule, TxnId};
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// The rows written by a statement. An update is a delete plus an insert.
#[derive(Clone, Debug, Default)]
pub(super) struct RowChanges {
    /// Shard and row ID of each deleted row.
    pub(super) deleted_locations: Vec<(usize, i64)>,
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
    /// Whether any row may have a new key in a unique index.
    pub(super) writes_unique_keys: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct WriteOptions {
    /// Whether a unique violation fails, skips the new row or replaces the old one, unless
    /// `on_conflict` handles it.
    pub(super) default_resolution: ConflictResolution,
    /// An ON CONFLICT clause with a conflict target.
    pub(super) on_conflict: Option<Rc<BoundOnConflict>>,
    pub(super) returning: Option<Rc<RowProjection>>,
    /// Whether a DELETE reads whole rows instead of only shard keys and row IDs.
    pub(super) reads_full_rows: bool,
}

pub(super) enum WriteStep {
    /// Send each request to the shard that it is paired with.
    Send(Vec<(usize, ShardRequest)>),
    /// Run this query and pass its result to `accept_rows`.
    Read(Box<QueryExecution>),
    /// Blocked on a lock.
    Wait,
    Done,
}

#[derive(Clone, Debug)]
pub(super) struct WriteExecution {
    pub(super) table: Rc<Table>,
    pub(super) changes: RowChanges,
    pub(super) options: WriteOptions,
    /// `INSERT`, `UPDATE` or `DELETE`.
    command: &'static str,
    pub(super) affected_rows: usize,
    pub(super) phase: WritePhase,
    /// The result of RETURNING.
    returned: Vec<Row>,
    pub(super) foreign_key_actions: Vec<ForeignKeyAction>,
    /// Locks are numbered as they are acquired. This write's locks start at this number, so it can
    /// release them and keep the transaction's earlier ones. Zero until it locks a key.
    pub(super) first_lock_sequence: u64,
    /// Unique keys of new rows that this write could not lock, each with the blocking transactions.
    pub(super) contended_keys: Vec<(KeyPosition, Vec<TxnId>)>,
}

/// An outstanding lookup of the new rows' keys in one index on one shard.
#[derive(Clone, Copy, Debug)]
pub(super) struct Probe {
    pub(super) shard: usize,
    /// Position among the table's indexes.
    pub(super) index_position: usize,
}

#[derive(Clone, Debug)]
pub(super) enum WritePhase {
    Begin,
    /// Awaiting ON CONFLICT probes.
    ProbeArbiters(Vec<Probe>),
    /// Evaluating DO UPDATE.
    EvalOnConflict(Vec<RowConflict>),
    EvalReturning,
    /// Awaiting uniqueness probes.
    ProbeUnique(Vec<Probe>),
    /// Awaiting the shards' acknowledgements of the writes.
    Apply {
        /// The change in the table's row count on each shard.
        row_count_deltas: Vec<i64>,
        /// Unsent writes to synchronous global indexes, one round of requests per index.
        index_rounds: Vec<RequestRound>,
        /// Changes to asynchronous global indexes, which are queued at commit.
        async_index_deltas: AsyncIndexDeltas,
    },
}

impl WriteExecution {
    pub(super) fn new(
        table: Rc<Table>,
        changes: RowChanges,
        options: WriteOptions,
        command: &'static str,
    ) -> Self {
        let affected_rows = changes.inserted.len().max(changes.deleted_locations.len());
        Self {
            table,
            changes,
            options,
            command,
            affected_rows,
            phase: WritePhase::Begin,
            returned: Vec::new(),
            foreign_key_actions: Vec::new(),
            first_lock_sequence: 0,
            contended_keys: Vec::new(),
        }
    }

    pub(super) fn reply(&mut self) -> Reply {
        let columns =
            self.options.returning.as_ref().map_or_else(Vec::new, |it| it.output_names.clone());
        let rows = core::mem::take(&mut self.returned);
        let command_tag = format!("{} {}", self.command, self.affected_rows);
        Reply { columns, rows, command_tag, ..Reply::default() }
    }

    /// Advances with the shards' responses to the last *round*: the requests of one `Send` step.
    pub(super) fn advance(
        &mut self,
        gateway: &mut Gateway,
        responses: Vec<ShardResponse>,
    ) -> SqlResult<WriteStep> {
        match core::mem::replace(&mut self.phase, WritePhase::Begin) {
            WritePhase::Begin => {
                if self.changes.inserted.is_empty() && self.changes.deleted_locations.is_empty() {
                    return Ok(WriteStep::Done);
                }
                let RowChanges { deleted_locations, inserted, before_update, deleted_rows, .. } =
                    &self.changes;
                let lacks_before_images =
                    deleted_locations.len() > before_update.len().max(deleted_rows.len());
                // Serializable snapshot isolation matches these rows against concurrent reads.
                gateway.track_ssi_writes(
                    &self.table.name,
                    &[inserted, before_update, deleted_rows],
                    lacks_before_images,
                )?;
                self.lock_unique_keys(gateway);
                if let Some(on_conflict) = &self.options.on_conflict {
                    let arbiters = on_conflict.arbiters.clone();
                    let (requests, probes) = self.probe_requests(gateway, &arbiters);
                    self.phase = WritePhase::ProbeArbiters(probes);
                    if requests.is_empty() {
                        return self.advance(gateway, Vec::new());
                    }
                    return Ok(WriteStep::Send(requests));
                }
                if self.can_skip_probes(gateway) {
                    return self.begin_apply(gateway);
                }
                let unique = self.table.indexes.iter().enumerate().filter(|(_, it)| it.unique);
                let unique: Vec<usize> = unique.map(|(index_position, _)| index_position).collect();
                let (requests, probes) = self.probe_requests(gateway, &unique);
                if requests.is_empty() {
                    return self.begin_apply(gateway);
                }
                self.phase = WritePhase::ProbeUnique(probes);
                Ok(WriteStep::Send(requests))
            }
            WritePhase::ProbeUnique(probes) => {
                // Another transaction may hold a probed key. The write then restarts after waiting.
                if !self.can_proceed_after_probes(gateway, &probes, &responses)? {
                    return Ok(WriteStep::Wait);
                }
                self.resolve_conflicts(&probes, responses)?;
                self.unlock_keys_of_skipped_rows(gateway);
                self.begin_apply(gateway)
            }
            WritePhase::ProbeArbiters(probes) => {
                if !self.can_proceed_after_probes(gateway, &probes, &responses)? {
                    return Ok(WriteStep::Wait);
                }
                match self.match_conflicts(gateway, &probes, responses)? {
                    Some(step) => Ok(step),
                    // The ON CONFLICT clause is applied and removed; restart as a plain write.
                    None => self.advance(gateway, Vec::new()),
                }
            }
            WritePhase::EvalOnConflict(_) => Err(SqlError::new(
                SqlState::InternalError,
                "write resumed before ON CONFLICT DO UPDATE was evaluated",
            )),
            WritePhase::EvalReturning => Ok(WriteStep::Send(self.write_requests(gateway))),
            WritePhase::Apply {
                row_count_deltas,
                index_rounds: mut rounds,
                async_index_deltas,
            } => {
                for response in responses {
                    if let ShardResponse::Failed(error) = response {
                        return Err(error);
                    }
                }
                if let Some(requests) = rounds.pop() {
                    self.phase = WritePhase::Apply {
                        row_count_deltas,
                        index_rounds: rounds,
                        async_index_deltas,
                    };
                    return Ok(WriteStep::Send(requests));
                }
                if let Some(txn) = gateway.current_transaction_mut() {
                    txn.defer_effects(
                        self.table.name.clone(),
                        row_count_deltas,
                        async_index_deltas,
                    );
                    return Ok(WriteStep::Done);
                }
                gateway.enqueue_index_deltas(async_index_deltas);
                let row_counts = gateway
                    .row_counts
                    .entry(self.table.name.clone())
                    .or_insert_with(|| vec![0; row_count_deltas.len()]);
                for (row_count, row_count_delta) in row_counts.iter_mut().zip(row_count_deltas) {
                    *row_count = row_count.saturating_add_signed(row_count_delta);
                }
                Ok(WriteStep::Done)
            }
        }
    }

    /// Evaluates RETURNING before writing, so that its subqueries see the old state and an error
    /// changes nothing.
    fn begin_apply(&mut self, gateway: &mut Gateway) -> SqlResult<WriteStep> {
        let Some(returning) = self.options.returning.clone() else {
            return Ok(WriteStep::Send(self.write_requests(gateway)));
        };
        self.phase = WritePhase::EvalReturning;
        let RowChanges { inserted, joined_values, deleted_rows, .. } = &self.changes;
        let projection = match self.command {
            "DELETE" => gateway.plan_projection(&returning, deleted_rows)?,
            _ if joined_values.iter().all(|it| it.is_empty()) => {
                gateway.plan_projection(&returning, inserted)?
            }
            _ => {
                let joined_rows = inserted.iter().zip(joined_values);
                let joined_rows =
                    joined_rows.map(|(row, joined)| row.iter().chain(&**joined).cloned().collect());
                gateway.plan_projection(&returning, &joined_rows.collect::<Vec<Row>>())?
            }
        };
        Ok(WriteStep::Read(projection.into()))
    }

    /// Accepts the result of a `WriteStep::Read`.
    pub(super) fn accept_rows(&mut self, gateway: &Gateway, rows: Vec<Row>) -> SqlResult<()> {
        match core::mem::replace(&mut self.phase, WritePhase::EvalReturning) {
            WritePhase::EvalOnConflict(conflicts) => {
                self.apply_on_conflict(gateway, &conflicts, &rows)
            }
            _ => {
                self.returned = rows;
                Ok(())
            }
        }
    }

    /// Whether the table is a reference table, which has a full copy on every shard.
    fn is_reference(&self) -> bool {
        self.table.sharding.rule == ShardingRule::Reference
    }

    fn shard(&self, gateway: &Gateway, row: &Row) -> usize {
        gateway.shard_of(&self.table, row)
    }

    /// Whether rows with equal keys in the index are on the same shard.
    fn is_shard_local_index(&self, gateway: &Gateway, index: &Index) -> bool {
        gateway.settings.shards == 1
            || self.is_reference()
            || index.backing_table.is_none()
                && self.table.sharding.columns.iter().all(|column| index.columns.contains(column))
    }

    /// Whether uniqueness can be left to the checks that shards make as they write. That is unsafe
    /// if one shard could reject the write after another has applied it.
    fn can_skip_probes(&self, gateway: &Gateway) -> bool {
        let unique = self.table.indexes.iter().filter(|it| it.unique);
        let mut unique = unique.peekable();
        if self.options.default_resolution != ConflictResolution::Fail {
            return false;
        }
        if gateway.current_txn.is_some() {
            // Concurrent transactions may be modifying conflicting rows, so new keys must be
            // probed.
            return !self.changes.writes_unique_keys;
        }
        let inserted = self.changes.inserted.iter().map(|row| self.shard(gateway, row));
        let mut shards =
            inserted.chain(self.changes.deleted_locations.iter().map(|(shard, _)| *shard));
        let first = shards.next();
        let is_single_shard = self.is_reference() || shards.all(|it| Some(it) == first);
        unique.peek().is_none()
            || is_single_shard && unique.all(|it| self.is_shard_local_index(gateway, it))
    }

    /// Builds lookups of the new rows' keys in `indexes`. Also returns each request's shard and
    /// index.
    fn probe_requests(
        &self,
        gateway: &Gateway,
        indexes: &[usize],
    ) -> (Vec<(usize, ShardRequest)>, Vec<Probe>) {
        let (mut requests, mut probes) = (Vec::new(), Vec::new());
        for index_position in indexes.iter().copied() {
            let index = &self.table.indexes[index_position];
            // A global index entry proves a conflict, but updating or replacing needs the base row.
            let needs_rows = self.options.default_resolution == ConflictResolution::Replace
                || self.options.on_conflict.as_ref().is_some_and(|it| it.is_do_update());
            let index_table = index.backing_table.as_ref().filter(|_| !needs_rows);
            let mut keys_by_shard: Vec<Vec<Row>> = vec![Vec::new(); gateway.settings.shards];
            for row in &self.changes.inserted {
                let key: Row = index.key(row).into();
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                if let Some(index_table) = index_table {
                    keys_by_shard[gateway.shard_of(index_table, row)].push(key);
                } else if self.is_shard_local_index(gateway, index) {
                    keys_by_shard[self.shard(gateway, row)].push(key);
                } else {
                    keys_by_shard.iter_mut().for_each(|it| it.push(Rc::clone(&key)));
                }
            }
            for (shard, keys) in
                keys_by_shard.into_iter().enumerate().filter(|(_, it)| !it.is_empty())
            {
                probes.push(Probe { shard, index_position });
                // A global index is stored as a table, whose first index covers the indexed key.
                let (table, index_position) =
                    index_table.map_or((&self.table, index_position), |it| (it, 0));
                requests.push((
                    shard,
                    ShardRequest::Probe { table: table.name.clone(), index: index_position, keys },
                ));
            }
        }
        (requests, probes)
    }

    /// Fails, skips or replaces on duplicate keys, both against existing rows and among the new
    /// ones.
    fn resolve_conflicts(
        &mut self,
        probes: &[Probe],
        responses: Vec<ShardResponse>,
    ) -> SqlResult<()> {
        let table = Rc::clone(&self.table);
        // A stored row ends with its row ID, after the declared columns.
        let row_id_position = table.columns.len();
        // For each index, the keys of existing rows that this statement does not delete.
        let mut existing_keys: Vec<KeyInterner> =
            table.indexes.iter().map(|_| KeyInterner::default()).collect();
        let mut deleted_ids = KeyInterner::default();
        for (_, row_id) in &self.changes.deleted_locations {
            deleted_ids.intern(&[Value::Integer(*row_id)]);
        }
        for (Probe { shard, index_position }, response) in probes.iter().zip(responses) {
            let rows = match response {
                ShardResponse::Rows(rows) => rows,
                ShardResponse::Failed(error) => return Err(error),
                ShardResponse::Done | ShardResponse::PartialAggregates(_) => {
                    return Err(SqlError::new(
                        SqlState::InternalError,
                        "unexpected shard response to an index probe",
                    ));
                }
            };
            for row in rows {
                let row_id = &row[row_id_position..=row_id_position];
                if deleted_ids.find(row_id).is_some() {
                    continue;
                }
                if self.options.default_resolution == ConflictResolution::Replace {
                    deleted_ids.intern(row_id);
                    if let Value::Integer(row_id) = row[row_id_position] {
                        self.changes.deleted_locations.push((*shard, row_id));
                        self.changes.replaced.push(row);
                    }
                } else {
                    existing_keys[*index_position]
                        .intern(&table.indexes[*index_position].key(&row));
                }
            }
        }
        let mut inserted: Vec<Option<Row>> = Vec::with_capacity(self.changes.inserted.len());
        // For each index, the new rows' keys and the position in `inserted` of each key's row.
        let mut new_keys: Vec<(KeyInterner, Vec<usize>)> =
            table.indexes.iter().map(|_| Default::default()).collect();
        'rows: for row in core::mem::take(&mut self.changes.inserted) {
            let unique = || table.indexes.iter().enumerate().filter(|(_, it)| it.unique);
            let keys: Vec<(usize, Vec<Value>)> = unique()
                .map(|(index_position, index)| (index_position, index.key(&row)))
                .filter(|(_, key)| !key.iter().any(Value::is_null))
                .collect();
            for (index_position, key) in &keys {
                let (seen, positions) = &new_keys[*index_position];
                let earlier = seen.find(key).map(|key_id| positions[key_id]);
                let earlier = earlier.filter(|it| inserted[*it].is_some());
                if existing_keys[*index_position].find(key).is_none() && earlier.is_none() {
                    continue;
                }
                match self.options.default_resolution {
                    ConflictResolution::Fail => {
                        return Err(table.unique_violation(&table.indexes[*index_position], key));
                    }
                    // A skipped row would keep its old key, which an accepted row may have taken.
                    ConflictResolution::Ignore if self.command == "UPDATE" => {
                        let message = "UPDATE OR IGNORE cannot skip a conflicting row";
                        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                    }
                    ConflictResolution::Ignore => continue 'rows,
                    ConflictResolution::Replace => {
                        if let Some(earlier) = earlier {
                            inserted[earlier] = None;
                        }
                    }
                }
            }
            for (index_position, key) in &keys {
                let (seen, positions) = &mut new_keys[*index_position];
                let (key_id, is_new) = seen.intern(key);
                if is_new {
                    positions.push(inserted.len());
                } else {
                    positions[key_id] = inserted.len();
                }
            }
            inserted.push(Some(row));
        }
        self.changes.inserted = inserted.into_iter().flatten().collect();
        if self.command == "INSERT" {
            self.affected_rows = self.changes.inserted.len();
        }
        Ok(())
    }

    fn write_requests(&mut self, gateway: &mut Gateway) -> Vec<(usize, ShardRequest)> {
        let shards = gateway.settings.shards;
        if gateway.current_txn.is_some() && gateway.catalog.has_foreign_key_links(&self.table.name)
        {
            self.foreign_key_actions =
                gateway.foreign_key_actions(&self.table, &self.changes, self.command);
        }
        if let Some(txn) = gateway.current_transaction_mut() {
            // Pair each row ID, which is a row's last value, with whether the row is deleted.
            let deleted = self.changes.deleted_locations.iter().map(|(_, row_id)| (*row_id, true));
            let inserted = self.changes.inserted.iter().filter_map(|row| row.last());
            let inserted = inserted.map(|it| (super::dml::as_row_id(it), false));
            txn.record_written_rows(&self.table.name, deleted.chain(inserted));
        }
        let mut per_shard = vec![ShardWrite::default(); shards];
        let change = core::mem::take(&mut self.changes);
        gateway.statistics.entry(self.table.name.clone()).or_default().observe(&change.inserted);
        let (mut rounds, mut async_index_deltas) = (Vec::new(), Vec::new());
        for index in &self.table.indexes {
            let Some(index_table) = &index.backing_table else { continue };
            let delta = index_delta(&self.table, index, &change);
            if index.scope == IndexScope::GlobalAsync {
                async_index_deltas.push((index.name.clone(), delta));
            } else {
                rounds.push(gateway.index_write_round(index_table, &delta));
            }
        }
        rounds.retain(|it| !it.is_empty());
        if self.is_reference() {
            let deleted_row_ids: Vec<i64> =
                change.deleted_locations.iter().map(|(_, row_id)| *row_id).collect();
            per_shard = vec![ShardWrite { deleted_row_ids, inserted: change.inserted }; shards];
        } else {
            for (shard, row_id) in change.deleted_locations {
                per_shard[shard].deleted_row_ids.push(row_id);
            }
            for row in change.inserted {
                per_shard[self.shard(gateway, &row)].inserted.push(row);
            }
        }
        let row_count_deltas = per_shard
            .iter()
            .map(|ShardWrite { deleted_row_ids, inserted }| {
                inserted.len() as i64 - deleted_row_ids.len() as i64
            })
            .collect();
        self.phase =
            WritePhase::Apply { row_count_deltas, index_rounds: rounds, async_index_deltas };
        write_round(&self.table, per_shard)
    }
}
