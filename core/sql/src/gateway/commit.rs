//! The two-phase commit coordinator. A transaction commits only after every shard it wrote to has
//! prepared.
//!
//! PREPARE TRANSACTION stops between the phases. The transaction keeps its locks under a global
//! identifier, and any session may finish it.

use super::Gateway;
use super::ddl::command_complete;
use super::job::{JobState, StatementTxn};
use super::reply::Reply;
use super::transaction::DeferredEffects;
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::shard::{ShardRequest, TxnId};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

impl Gateway {
    /// Starts the prepare phase, unless serializable snapshot isolation (`ssi`) rejects the
    /// transaction. A transaction without writes commits immediately.
    pub(super) fn begin_commit(&mut self, txn_id: TxnId, reply: Reply) -> SqlResult<JobState> {
        self.transactions.ssi.check_serializable(txn_id)?;
        let requests = self.prepare_requests(txn_id);
        if requests.is_empty() {
            self.transactions.commit_read_only(txn_id);
            return Ok(JobState::Done(reply));
        }
        Ok(JobState::Send { requests, next: JobState::DecideCommit(reply).into() })
    }

    pub(super) fn prepare_requests(&self, txn_id: TxnId) -> Vec<(usize, ShardRequest)> {
        let Some(txn) = self.transactions.open.get(&txn_id) else { return Vec::new() };
        let request = |shard: usize| {
            (shard, ShardRequest::Prepare { txn_id, write_ids: txn.write_ids[shard].clone() })
        };
        txn.participants().into_iter().map(request).collect()
    }

    /// Completes PREPARE TRANSACTION: the transaction leaves its session and can no longer fail.
    pub(super) fn detach_prepared(&mut self, name: String) -> SqlResult<JobState> {
        let (txn_id, transactions) = (self.current_txn.unwrap_or_default(), &mut self.transactions);
        if transactions.open.values().any(|it| it.prepared_name.as_ref() == Some(&name)) {
            return Err(SqlError::new(
                SqlState::DuplicateObject,
                format!("transaction identifier \"{name}\" is already in use"),
            ));
        }
        transactions.ssi.prepare(txn_id)?;
        transactions.txn_by_session.retain(|_, txn| *txn != txn_id);
        if let Some(txn) = transactions.open.get_mut(&txn_id) {
            (txn.prepared_name, txn.snapshot) = (Some(name), None);
        }
        Ok(command_complete("PREPARE TRANSACTION"))
    }

    /// Starts COMMIT PREPARED or ROLLBACK PREPARED. The decision is final and must reach every
    /// participant.
    pub(super) fn finish_prepared(
        &mut self,
        name: &str,
        is_commit: bool,
    ) -> SqlResult<(JobState, Option<StatementTxn>)> {
        let mut open = self.transactions.open.iter_mut();
        let found = open
            .find(|(_, it)| it.prepared_name.as_deref() == Some(name) && !it.is_finishing_prepared);
        let Some((&txn_id, txn)) = found else {
            return Err(SqlError::new(
                SqlState::UndefinedObject,
                format!("prepared transaction with identifier \"{name}\" does not exist"),
            ));
        };
        txn.is_finishing_prepared = true;
        let state = if is_commit {
            JobState::DecideCommit(Reply {
                command_tag: "COMMIT PREPARED".into(),
                ..Reply::default()
            })
        } else {
            // A shard discards the write intents that a prepare request does not list, so an empty
            // list rolls the transaction back.
            let request = |shard| (shard, ShardRequest::Prepare { txn_id, write_ids: Vec::new() });
            JobState::Send {
                requests: txn.participants().into_iter().map(request).collect(),
                next: JobState::RolledBack.into(),
            }
        };
        // Like an autocommit transaction, this one ends with the current statement.
        Ok((state, Some(StatementTxn { txn_id, autocommit: true })))
    }

    /// Records the commit decision and returns the second-phase requests.
    pub(super) fn decide_commit(&mut self) -> SqlResult<Vec<(usize, ShardRequest)>> {
        let Some(txn_id) = self.current_txn else { return Ok(Vec::new()) };
        self.transactions.ssi.check_serializable(txn_id)?;
        let txn = self.transactions.open.get(&txn_id);
        let shards = txn.map(super::transaction::Transaction::participants).unwrap_or_default();
        Ok(self.transactions.decide_commit(txn_id, &shards))
    }

    /// Makes the commit visible and releases its locks, once all participants have acknowledged.
    pub(super) fn finish_commit(&mut self) {
        let Some(txn_id) = self.current_txn.take() else { return };
        for DeferredEffects { table, row_count_deltas, index_deltas, .. } in
            self.transactions.finish_commit(txn_id)
        {
            self.enqueue_index_deltas(index_deltas);
            let shard_row_counts =
                self.row_counts.entry(table).or_insert_with(|| vec![0; row_count_deltas.len()]);
            for (row_count, delta) in shard_row_counts.iter_mut().zip(row_count_deltas) {
                *row_count = row_count.saturating_add_signed(delta);
            }
        }
    }

    /// Aborts an autocommit transaction. An explicit one is marked as failed and rolled back to its
    /// last savepoint.
    pub(super) fn fail_statement(&mut self, txn: StatementTxn) {
        if txn.autocommit {
            self.transactions.abort(txn.txn_id);
        } else {
            self.transactions.fail(txn.txn_id);
        }
    }
}
