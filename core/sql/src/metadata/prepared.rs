//! The registry of the transactions that PREPARE TRANSACTION has detached from their sessions.
//!
//! Any session on any gateway may later finish such a transaction by name, even after the gateway
//! that prepared it has crashed. The metadata service therefore replicates what is needed to finish
//! it, and keeps it live, so that no shard rolls it back as abandoned. An entry has three stages:
//!
//! 1. PREPARE TRANSACTION *registers* it.
//! 2. COMMIT PREPARED or ROLLBACK PREPARED *decides* it. A decision never changes.
//! 3. A gateway carries out the decision on the shards, and the service then *forgets* the entry.
//!
//! For example, gateway A decides to commit `x` and crashes before it has told any shard. A
//! `ROLLBACK PREPARED 'x'` now fails. Replies to heartbeats list the decided entries, so another
//! gateway learns of `x` and completes the commit. The crate root defines the terms.

use super::{DecidedTxn, Metadata, MetadataService, PreparedTxn, ReportedLease};
use crate::txn::{Timestamp, TxnId, restart_error};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The entry of one prepared transaction.
#[derive(Clone, Debug)]
pub(super) struct Registration {
    txn: Rc<PreparedTxn>,
    prepared_at: Timestamp,
    /// Whether the transaction commits, once a client has decided.
    decision: Option<bool>,
}

impl Registration {
    fn id(&self) -> TxnId {
        self.txn.context.txn.id
    }
}

impl Metadata {
    /// The global identifiers of the prepared transactions.
    pub fn prepared_names(&self) -> impl Iterator<Item = &str> {
        self.prepared.keys().map(String::as_str)
    }
}

impl MetadataService {
    pub(super) fn prepared_ids(&self) -> impl Iterator<Item = TxnId> {
        self.durable.prepared.values().map(Registration::id)
    }

    /// A prepared transaction has no gateway, so its leases are kept here.
    pub(super) fn prepared_leases(&self) -> impl Iterator<Item = ReportedLease> {
        self.durable.prepared.values().flat_map(|registration| {
            registration.txn.leases.iter().map(|lease| ReportedLease {
                lease: *lease,
                user: Some(registration.id()),
                is_tentative: false,
                keeps_snapshot: false,
            })
        })
    }

    pub(super) fn is_prepared(&self, txn: TxnId) -> bool {
        self.prepared_ids().any(|id| id == txn)
    }

    /// Whether a serializable transaction was prepared under an earlier leader. It may yet commit,
    /// but this leader's certifier does not know what it read.
    pub(super) fn has_uncertified_prepared(&self) -> bool {
        self.durable.prepared.values().any(|registration| {
            registration.txn.is_serializable && registration.id().term != self.clock.term
        })
    }

    pub(super) fn prepared_at(&self, name: &str) -> Option<Timestamp> {
        self.durable.prepared.get(name).map(|registration| registration.prepared_at)
    }

    pub(super) fn decided_prepared(&self) -> Vec<DecidedTxn> {
        let decided = |registration: &Registration| {
            Some(DecidedTxn { txn: Rc::clone(&registration.txn), commit: registration.decision? })
        };
        self.durable.prepared.values().filter_map(decided).collect()
    }

    pub(super) fn register_prepared(&mut self, name: &str, txn: &Rc<PreparedTxn>) -> SqlResult<()> {
        let id = txn.context.txn.id;
        if self.durable.prepared.contains_key(name) {
            let message = format!("transaction identifier \"{name}\" is already in use");
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        // A transaction that any leader has declared abandoned may have been rolled back.
        if id.term != self.clock.term || !self.live.contains(id) {
            return Err(restart_error("its gateway lost contact with the controller"));
        }
        if txn.is_serializable {
            self.ssi.prepare(id)?;
        }
        let registration =
            Registration { txn: Rc::clone(txn), prepared_at: self.clock, decision: None };
        self.durable_mut().prepared.insert(name.into(), registration);
        Ok(())
    }

    /// Records the decision. Repeating the same decision succeeds, so that a client can retry. The
    /// opposite decision fails as if the transaction had already been finished.
    pub(super) fn decide_prepared(&mut self, name: &str, commit: bool) -> SqlResult<DecidedTxn> {
        let registration = self.durable_mut().prepared.get_mut(name);
        let Some(registration) = registration.filter(|entry| entry.decision != Some(!commit))
        else {
            let message = format!("prepared transaction with identifier \"{name}\" does not exist");
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        registration.decision = Some(commit);
        Ok(DecidedTxn { txn: Rc::clone(&registration.txn), commit })
    }

    pub(super) fn forget_prepared(&mut self, txn: TxnId) {
        self.durable_mut().prepared.retain(|_, registration| registration.id() != txn);
        // After a commit, the certifier keeps the transaction, and this call does nothing.
        self.ssi.abort(txn, &mut self.clock);
    }
}
