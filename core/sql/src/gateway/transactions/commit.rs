//! Atomic commit, after Percolator (Peng and Dabek, 2010).
//!
//! A transaction must commit on all of its shards or on none, even if the gateway crashes halfway.
//! The outcome is therefore decided in one place: the transaction commits when its primary shard
//! applies `Commit`. A transaction that wrote only to its primary normally commits in that *one
//! phase*. Otherwise every shard that it wrote to must first *prepare*, which is a vote to commit,
//! and the oracle issues the commit timestamp only after all votes. The other participants learn
//! the outcome in the background, from this gateway or from any that reads the primary's record.
//!
//! For example, a transfer writes to s0, its primary, and to s1. Both prepare, s0 commits, and the
//! gateway crashes before it tells s1. Later s1 reports the transaction as abandoned. Another
//! gateway tries to abort it at s0, learns that it has committed, and commits it on s1 too. Had the
//! crash come before the commit, the abort would have succeeded, and s1 would have rolled back.
//!
//! A participant that has write intents but has not prepared them needs no record to abort, because
//! the transaction cannot commit without its vote. One that holds only locks is never asked to
//! vote, so it must keep them until it learns the outcome.
//!
//! The SQL statement PREPARE TRANSACTION is not the prepare phase above. It registers the
//! transaction with the metadata service, and COMMIT PREPARED later runs the ordinary commit.
//!
//! The crate root defines *primary*, *participant*, *oracle* and *certifier*.

use super::transaction::{Transaction, TxnStatus};
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::gateway::{CommitInfo, Gateway, Job, Responses, SessionContext};
use crate::metadata::JobRequest;
use crate::metadata::{DecidedTxn, MetadataRequest, MetadataResponse, Participants, PreparedTxn};
use crate::shard::{ShardRequest, ShardResponse};
use crate::txn::{Outcome, Timestamp, TxnRef};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::{format, vec};
use shardlab_sql_query::catalog::Table;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The next step of a commit, or of a statement that prepares or finishes a named transaction.
#[derive(Clone, Debug)]
pub(crate) enum CommitPhase {
    /// Chooses between one and two phases. The job also returns here with the primary's answer to
    /// `Commit`, and then finds the transaction committed.
    Start,
    /// Every shard that was written to has prepared, so the commit timestamp can be requested.
    Prepared,
    /// Awaits the timestamp with which to send `Commit` to the primary.
    AwaitTimestamp { one_phase: bool },
    /// PREPARE TRANSACTION with this global identifier.
    Register(String),
    /// The session is done with the transaction, and no shard needs to be told.
    Detach,
    /// COMMIT PREPARED or ROLLBACK PREPARED awaits the transaction's state.
    Attach,
    /// Carries out the decision on a prepared transaction.
    Finish(DecidedTxn),
}

/// The state of a background job that tells the participants how a transaction has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cleanup {
    /// Awaiting the result of `ShardRequest::AbortUnprepared`.
    AbortingUnprepared,
    /// Awaiting the outcome from the record.
    Resolving,
    /// All participants have applied a two-phase commit, so its record can go.
    Settled,
}

/// The requests that end a transaction on its participants, other than `except`.
fn finish_requests(txn: &Transaction, outcome: Outcome, except: Option<usize>) -> ShardRequests {
    let shards = txn.participants.all.iter().filter(|shard| Some(**shard) != except);
    shards.map(|shard| RoutedRequest::new(*shard, ShardRequest::Finish(outcome))).collect()
}

impl Transaction {
    /// Once COMMIT PREPARED has recorded its decision, no error may claim that the transaction was
    /// aborted. It commits regardless, and often the cause is that another gateway has finished it.
    pub(crate) fn error_for_client(&self, error: SqlError) -> SqlError {
        if self.status != TxnStatus::Decided || self.id.is_none() {
            return error;
        }
        let message = format!("the commit was decided but could not be confirmed: {error}");
        SqlError::new(SqlState::StatementCompletionUnknown, message)
    }
}

impl SessionContext<'_> {
    /// Takes one step of the commit protocol. The job enters `next` once the protocol is complete.
    pub(crate) fn advance_commit(
        &mut self,
        phase: CommitPhase,
        next: JobState,
        input: &Responses,
    ) -> SqlResult<JobState> {
        let (id, txn) = (self.txn_id(), &mut self.session.txn);
        if let TxnStatus::Committed(timestamp) = txn.status {
            self.finish_commit(timestamp);
            return Ok(next);
        }
        let then = |phase, next| JobState::Commit(phase, Box::new(next));
        Ok(match (phase, txn.primary) {
            // A transaction without a primary has neither locked nor written anything. At most the
            // certifier needs to hear of its commit.
            (CommitPhase::Start, None) if txn.is_certified => JobState::ask(
                MetadataRequest::CommitSerializable(id),
                then(CommitPhase::Detach, next),
            ),
            (CommitPhase::Start | CommitPhase::AwaitTimestamp { .. }, None)
            | (CommitPhase::Detach, _) => {
                *txn = Transaction::default();
                next
            }
            (CommitPhase::Start, Some(_)) if txn.can_commit_in_one_phase() => {
                // The shard has the last word on a one-phase commit, so the certifier gives its
                // consent now, and `finish_commit` reports the success afterwards.
                txn.must_report_commit = txn.is_certified;
                let request = if txn.is_certified {
                    MetadataRequest::CertifyOnePhase(id)
                } else {
                    MetadataRequest::Timestamp
                };
                JobState::ask(request, then(CommitPhase::AwaitTimestamp { one_phase: true }, next))
            }
            (CommitPhase::Start, Some(_)) => {
                let prepare = |shard: &usize| RoutedRequest::new(*shard, ShardRequest::Prepare);
                let requests = txn.participants.written.iter().map(prepare);
                JobState::send(requests.collect(), then(CommitPhase::Prepared, next))
            }
            (CommitPhase::Prepared, _) => {
                let request = if txn.is_certified {
                    MetadataRequest::CommitSerializable(id)
                } else {
                    MetadataRequest::Timestamp
                };
                JobState::ask(request, then(CommitPhase::AwaitTimestamp { one_phase: false }, next))
            }
            // The primary's answer to this request decides the transaction.
            (CommitPhase::AwaitTimestamp { one_phase }, Some(primary)) => {
                // The request also lets the primary delete the records of earlier commits that all
                // participants have applied.
                let forget = self.gateway.settled_commits.remove(&primary).unwrap_or_default();
                let timestamp = input.timestamp()?;
                let deadline = txn.must_report_commit.then(|| timestamp.commit_deadline());
                let request = ShardRequest::Commit { timestamp, deadline, one_phase, forget };
                JobState::send(vec![RoutedRequest::new(primary, request)], JobState::commit(next))
            }
            (CommitPhase::Register(name), _) => {
                txn.status = TxnStatus::Registering;
                let (participants, is_serializable) = (txn.participants.clone(), txn.is_certified);
                let txn = Rc::new(PreparedTxn {
                    context: self.txn_context(),
                    participants,
                    leases: self.session.txn.leases.to_vec(),
                    is_serializable,
                });
                JobState::ask(
                    MetadataRequest::RegisterPrepared { name, txn },
                    then(CommitPhase::Detach, next),
                )
            }
            (CommitPhase::Attach, _) => {
                let Some(MetadataResponse::Decided(decided)) = input.answer() else {
                    return Err(protocol_error());
                };
                self.finish_prepared(decided, next)
            }
            (CommitPhase::Finish(decided), _) => self.finish_prepared(&decided, next),
        })
    }

    /// Adopts a prepared transaction into this session, commits or aborts it as decided, and
    /// removes its registration.
    fn finish_prepared(&mut self, decided: &DecidedTxn, next: JobState) -> JobState {
        let (prepared, commit) = (&decided.txn, decided.commit);
        let context = &prepared.context;
        self.session.txn = Transaction {
            id: Some(context.txn.id),
            status: if commit { TxnStatus::Decided } else { TxnStatus::Running },
            is_certified: prepared.is_serializable,
            snapshot: context.snapshot,
            conflict_snapshot: context.conflict_snapshot,
            primary: context.txn.primary,
            participants: prepared.participants.clone(),
            last_seq: context.seq,
            rolled_back: context.rolled_back.clone(),
            ..Transaction::default()
        };
        let forget = JobState::ask(MetadataRequest::ForgetPrepared(context.txn.id), next);
        if commit {
            return JobState::commit(forget);
        }
        self.abort_txn();
        forget
    }

    /// Ends the session's transaction, which has committed at `timestamp`. The other participants
    /// are told in the background, so the client does not wait for them.
    pub(crate) fn finish_commit(&mut self, timestamp: Timestamp) {
        let session = &mut *self.session;
        let mut txn = core::mem::take(&mut session.txn);
        if txn.must_report_commit
            && let Some(id) = txn.id
        {
            // A report that no longer lists the transaction may overtake the request, so the next
            // report mentions the commit as well.
            self.gateway.serializable_commits.push(id);
            txn.notifications.push(MetadataRequest::CommitSerializable(id));
        }
        session.last_commit = session.last_commit.max(timestamp);
        session.trace.txn = txn.id;
        session.trace.commit = Some(CommitInfo {
            timestamp,
            shards: txn.participants.written.iter().copied().collect(),
        });
        if txn.is_schema_change {
            // The shards close this snapshot, for the reason that `Gateway::observe` gives.
            txn.set_snapshot(self.gateway.oracle_time);
            self.gateway.publishing_steps.remove(&txn.id.unwrap_or_default());
        }
        let requests = finish_requests(&txn, Outcome::Committed(timestamp), txn.primary);
        if !requests.is_empty() || txn.is_certified {
            self.spawn(txn, JobState::send(requests, JobState::Cleanup(Cleanup::Settled)));
        }
    }

    /// Ends the session's transaction, and rolls it back in the background unless it has committed.
    pub(crate) fn abort_txn(&mut self) {
        let mut txn = core::mem::take(&mut self.session.txn);
        let Some(id) = txn.id else { return };
        self.gateway.publishing_steps.remove(&id);
        // A decided transaction must not be aborted. Another gateway will finish it.
        if txn.status == TxnStatus::Decided {
            return;
        }
        // The service keeps state for the certifier and for lock waits.
        let is_known_to_service = txn.is_certified || txn.is_waiting;
        txn.notifications.clear();
        if is_known_to_service {
            txn.notifications.push(MetadataRequest::Abort(id));
        }
        // If a commit request may have arrived, the participants must follow the record.
        // Resolving a step also frees its job for another gateway.
        if matches!(txn.status, TxnStatus::InDoubt | TxnStatus::Committed(_))
            || txn.is_schema_change
        {
            let state = resolve(&txn);
            self.spawn(txn, state);
        } else if is_known_to_service || !txn.participants.all.is_empty() {
            let requests = finish_requests(&txn, Outcome::Aborted, /* except */ None);
            self.spawn(txn, JobState::send(requests, JobState::Exit));
        }
    }

    /// Takes one step of the background job that ends a transaction on its participants.
    pub(crate) fn advance_cleanup(
        &mut self,
        cleanup: Cleanup,
        input: &Responses,
    ) -> SqlResult<JobState> {
        let txn = &self.session.txn;
        match cleanup {
            Cleanup::AbortingUnprepared => {
                let has_ended = input.shards.first().and_then(ShardResponse::outcome).is_some();
                Ok(if has_ended { JobState::Exit } else { resolve(txn) })
            }
            Cleanup::Resolving => {
                // A schema change has no primary, and the metadata service knows its outcome
                // instead.
                let outcome = match (txn.primary, input.answer()) {
                    (None, Some(MetadataResponse::Outcome(outcome))) => Some(*outcome),
                    _ => input.shards.first().and_then(ShardResponse::outcome),
                };
                let requests =
                    finish_requests(txn, outcome.ok_or_else(protocol_error)?, txn.primary);
                if txn.is_schema_change {
                    self.session.txn.set_snapshot(self.gateway.oracle_time);
                }
                Ok(JobState::send(requests, JobState::Exit))
            }
            Cleanup::Settled => {
                if let Some(primary) = txn.primary {
                    self.gateway.settled_commits.entry(primary).or_default().extend(txn.id);
                }
                Ok(JobState::Exit)
            }
        }
    }
}

impl Gateway {
    /// Tells a table's shards that another gateway has published its new version. That gateway does
    /// so too, but if it has just crashed, statements would otherwise wait until its lease has
    /// expired.
    pub(crate) fn spread_publication(&mut self, table: &Table, shards: BTreeSet<usize>) {
        let step = Transaction {
            id: Some(table.version.published_by),
            is_schema_change: true,
            snapshot: self.oracle_time,
            participants: Participants { all: shards, ..Participants::default() },
            ..Transaction::default()
        };
        let requests = finish_requests(
            &step,
            Outcome::Committed(table.version.published_at),
            /* except */ None,
        );
        self.background_jobs.push_back(Job::background(
            Rc::default(),
            JobState::send(requests, JobState::Exit),
            step,
        ));
    }

    /// A background job that ends another gateway's abandoned transaction on `shard`.
    #[must_use]
    pub fn resolver(&self, shard: usize, txn: &TxnRef) -> Job {
        // The planted bug takes the shard for the primary, and so aborts there without consulting
        // the real record.
        let ignores_record = self.settings.bugs.abort_without_record;
        let stub = Transaction {
            id: Some(txn.id),
            primary: if ignores_record { Some(shard) } else { txn.primary },
            is_schema_change: txn.primary.is_none(),
            participants: Participants { all: [shard].into(), ..Participants::default() },
            ..Transaction::default()
        };
        let mut state = resolve(&stub);
        // The record may be unavailable, so a secondary first tries to do without it.
        if stub.primary.is_some_and(|primary| primary != shard) {
            let next = JobState::Cleanup(Cleanup::AbortingUnprepared);
            state = JobState::send(
                vec![RoutedRequest::new(shard, ShardRequest::AbortUnprepared)],
                next,
            );
        }
        Job::background(Rc::clone(&txn.client), state, stub)
    }

    /// A background job that finishes a prepared transaction in place of the gateway that decided
    /// it. The job does not use the transaction's name, which may belong to another one by now.
    #[must_use]
    pub fn finisher(&self, decided: &DecidedTxn) -> Job {
        let state =
            JobState::Commit(CommitPhase::Finish(decided.clone()), Box::new(JobState::Exit));
        Job::background(Rc::clone(&decided.txn.context.txn.client), state, Transaction::default())
    }
}

/// Aborts the transaction at its record unless it has committed there, and spreads the outcome.
fn resolve(txn: &Transaction) -> JobState {
    let next = JobState::Cleanup(Cleanup::Resolving);
    match txn.primary {
        Some(primary) => {
            let abort = ShardRequest::Finish(Outcome::Aborted);
            JobState::send(vec![RoutedRequest::new(primary, abort)], next)
        }
        None => JobState::ask(
            MetadataRequest::Job(JobRequest::Resolve(txn.id.unwrap_or_default())),
            next,
        ),
    }
}
