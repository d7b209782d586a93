//! Lets one schema change run at a time, and gives it a moment without other transactions.
//!
//! No transaction may span two versions of the catalog. The holder of the *schema lock* therefore
//! *drains* the cluster before it commits: the service makes new transactions wait, like Vitess's
//! buffering during a cut-over, until the open ones have ended. One idle transaction could then
//! stall all traffic, so a drain has a timeout. After it, traffic resumes until the transactions
//! that were open have ended, and the drain starts again. The timeout doubles each time, so that
//! overlapping long transactions cannot starve the change.
//!
//! For example, with a timeout of 500 ms, an ALTER TABLE meets a transaction that stays open for 3
//! s. New transactions wait for the first 500 ms and then proceed. When the long one ends, they
//! wait again for up to 1 s, and the change commits as soon as the short ones have finished.
//!
//! `gateway::ddl::schema_change` is the gateway's side of the protocol.

use super::{MetadataResponse, MetadataService};
use crate::txn::{Outcome, Timestamp, TxnId, restart_error};
use alloc::rc::Rc;
use shardlab_base::Time;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The replicated state of the lock that a schema change holds from planning until it ends.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SchemaLock {
    /// The latest holder. Holders have increasing IDs, so a delayed request cannot regain the lock.
    latest: TxnId,
    /// When the latest holder acquired the lock; `None` once it has released it.
    held_since: Option<Timestamp>,
    /// The transaction that produced the current catalog.
    last_committed: TxnId,
}

impl SchemaLock {
    pub(super) fn holder(self) -> Option<TxnId> {
        self.held_since.is_some().then_some(self.latest)
    }

    pub(super) fn held_since(self) -> Option<Timestamp> {
        self.held_since
    }
}

/// The progress of the lock holder's drain. It is not replicated, so a failover resets it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Drain {
    #[default]
    Off,
    /// New transactions have been held back since this time.
    Started(Time),
    /// The drain timed out, and restarts once the transactions up to this ID have ended.
    Postponed(TxnId),
    /// No other transaction has run since this timestamp.
    Complete(Timestamp),
}

impl MetadataService {
    /// Grants the lock if it is free. Otherwise tells anyone but its holder to try again later.
    pub(super) fn lock_schema(&mut self, txn: TxnId) -> MetadataResponse {
        let lock = self.durable.schema_lock;
        if lock.holder().is_none() && txn > lock.latest {
            self.postponed_drains = 0;
            let held_since = Some(self.clock);
            self.durable_mut().schema_lock = SchemaLock { latest: txn, held_since, ..lock };
        }
        let is_holder = self.durable.schema_lock.holder() == Some(txn);
        if is_holder { MetadataResponse::Done } else { MetadataResponse::RetryLater }
    }

    fn check_schema_lock(&self, txn: TxnId) -> SqlResult<()> {
        if self.durable.schema_lock.holder() == Some(txn) {
            return Ok(());
        }
        Err(SqlError::new(SqlState::QueryCanceled, "the schema change was canceled"))
    }

    /// Fails if `txn` has lost the lock. Otherwise makes sure that `shard_count` shards will exist.
    pub(super) fn continue_schema_change(
        &mut self,
        txn: TxnId,
        shard_count: usize,
    ) -> SqlResult<()> {
        self.check_schema_lock(txn)?;
        if shard_count > self.durable.required_shards {
            self.durable_mut().required_shards = shard_count;
        }
        Ok(())
    }

    /// Whether a schema change is waiting for the gateways' next reports.
    #[must_use]
    pub fn awaits_reports(&self) -> bool {
        matches!(self.drain, Drain::Started(_))
    }

    /// The oldest transaction for which a schema change is waiting, unless it is a prepared one.
    #[must_use]
    pub fn awaited_txn(&self) -> Option<TxnId> {
        if !matches!(self.drain, Drain::Started(_) | Drain::Postponed(_)) {
            return None;
        }
        let holder = self.durable.schema_lock.holder()?;
        let oldest = self.live.reported.iter().copied().find(|txn| *txn != holder);
        oldest.filter(|txn| !self.is_prepared(*txn))
    }

    /// Whether new transactions must wait.
    pub(super) fn is_draining(&mut self, now: Time) -> bool {
        self.postpone_overdue_drain(now);
        matches!(self.drain, Drain::Started(_) | Drain::Complete(_))
    }

    fn postpone_overdue_drain(&mut self, now: Time) {
        let backoff = 2_u64.saturating_pow(self.postponed_drains);
        let timeout = self.config.drain_timeout.0.saturating_mul(backoff);
        if matches!(self.drain, Drain::Started(since) if now.since(since).0 >= timeout) {
            self.postponed_drains += 1;
            self.drain = Drain::Postponed(self.last_txn);
        }
    }

    /// Answers one poll of the lock's holder, `txn`, with the timestamp at which the drain
    /// completed, or else with `RetryLater`.
    pub(super) fn drain(&mut self, txn: TxnId, now: Time) -> SqlResult<MetadataResponse> {
        self.check_schema_lock(txn)?;
        // Whether all transactions up to the ID `last` have ended, apart from the change itself.
        // The gateways' reports must cover all those IDs, and list none of them.
        let have_ended = |last: TxnId| {
            self.live.unreported_from > last
                && self.live.reported.range(..=last).all(|id| *id == txn)
        };
        // The drain is complete as soon as nobody else runs, whether or not it had to wait.
        self.drain = match self.drain {
            Drain::Complete(_) => self.drain,
            _ if have_ended(self.last_txn) => Drain::Complete(self.clock),
            Drain::Off => Drain::Started(now),
            Drain::Postponed(last) if have_ended(last) => Drain::Started(now),
            Drain::Postponed(_) | Drain::Started(_) => self.drain,
        };
        self.postpone_overdue_drain(now);
        Ok(match self.drain {
            Drain::Complete(timestamp) => MetadataResponse::Timestamp(timestamp),
            _ => MetadataResponse::RetryLater,
        })
    }

    /// Installs the new catalog and releases the lock. This is the commit point of a schema change.
    pub(super) fn commit_schema(&mut self, txn: TxnId, catalog: &Rc<Catalog>) -> SqlResult<()> {
        self.check_schema_lock(txn)?;
        // A new leader knows nothing of the drain, and may have admitted transactions since.
        if !matches!(self.drain, Drain::Complete(drained) if drained <= catalog.version) {
            return Err(restart_error("the controller failed over during the schema change"));
        }
        self.drain = Drain::Off;
        let durable = self.durable_mut();
        durable.catalog = Rc::clone(catalog);
        durable.schema_lock = SchemaLock { latest: txn, held_since: None, last_committed: txn };
        // Forget the counters and cursors of the objects that were dropped.
        durable
            .sequence_states
            .retain(|id, _| catalog.sequences.values().any(|sequence| sequence.id == *id));
        Rc::make_mut(&mut durable.setval_times)
            .retain(|id, _| durable.sequence_states.contains_key(id));
        durable
            .row_ids
            .retain(|table, _| catalog.tables.values().any(|current| current.created_at == *table));
        durable.feed_cursors.retain(|name, _| catalog.feeds.contains_key(name));
        Ok(())
    }

    /// Releases the lock if `txn` holds it, and returns the outcome of `txn`, which may have
    /// committed already.
    ///
    /// Only the latest commit needs to be remembered, because each schema change waits until its
    /// predecessor has ended on all shards.
    pub(super) fn abort_schema_change(&mut self, txn: TxnId) -> Outcome {
        if self.durable.schema_lock.holder() == Some(txn) {
            self.durable_mut().schema_lock.held_since = None;
            self.drain = Drain::Off;
        }
        if self.durable.schema_lock.last_committed == txn {
            Outcome::Committed(self.durable.catalog.version)
        } else {
            Outcome::Aborted
        }
    }

    pub(super) fn cancel_schema_change(&mut self) -> SqlResult<()> {
        let Some(holder) = self.durable.schema_lock.holder() else {
            return Err(SqlError::new(
                SqlState::UndefinedObject,
                "no resharding or other schema change is in progress",
            ));
        };
        self.abort_schema_change(holder);
        Ok(())
    }
}
