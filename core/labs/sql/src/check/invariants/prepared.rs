//! Checks that a prepared transaction ends as its clients decide.
//!
//! After PREPARE TRANSACTION the database must neither commit nor abort on its own. Only COMMIT
//! PREPARED or ROLLBACK PREPARED may end the transaction, and these name it by a global identifier
//! that a later transaction can reuse. The shards agree with each other even if the wrong
//! transaction was decided, so their agreement is not enough.
//!
//! For example, Ann commits 'x' and then prepares another transaction as 'x'. A delayed duplicate
//! of her first decision may now commit the second transaction. The checker reports this, because
//! no client was asking for that commit at the time.
//!
//! The checker therefore follows each prepared transaction, and each *request*: a COMMIT PREPARED
//! or ROLLBACK PREPARED. When a shard ends the transaction, a request with that identifier and that
//! decision must be outstanding, or must have succeeded for this transaction. A request whose
//! outcome is unknown stays outstanding forever, because it may still arrive. Conversely, a request
//! may succeed only if a matching transaction ends that way.

use super::Check;
use super::commits::CommitChecker;
use crate::system::event::{StatementOutcome, StatementResult};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::SqlState;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::txn::{Outcome, TxnId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Decision {
    Commit,
    Rollback,
}

impl Decision {
    fn command(self) -> &'static str {
        if self == Self::Commit { "COMMIT PREPARED" } else { "ROLLBACK PREPARED" }
    }

    fn past_tense(self) -> &'static str {
        if self == Self::Commit { "committed" } else { "rolled back" }
    }
}

/// A running COMMIT PREPARED or ROLLBACK PREPARED.
#[derive(Clone, Debug)]
struct Request {
    /// The global identifier that names the transaction.
    gid: String,
    decision: Decision,
    start_seq: u32,
}

/// A client's transaction block.
#[derive(Clone, Copy, Debug, Default)]
struct Block {
    /// `None` until a statement has taken a snapshot.
    txn: Option<TxnId>,
    has_writes: bool,
}

/// A transaction for which PREPARE TRANSACTION was sent and has not failed.
#[derive(Clone, Debug)]
struct PreparedTxn {
    gid: String,
    block: Block,
    /// The client, while it waits for the result of PREPARE TRANSACTION.
    preparer: Option<Rc<str>>,
    /// The event at which the client was told that the transaction is prepared.
    acknowledged_seq: Option<u32>,
    /// The successful requests that may have applied to this transaction.
    decisions: BTreeSet<Decision>,
    /// The first outcome on a shard.
    outcome: Option<Decision>,
    /// A shard aborted the transaction although no client asked for that.
    is_abandoned: bool,
    /// The event at which a client was told that the transaction has ended.
    finished_seq: Option<u32>,
}

/// The prepared transactions of the scripted clients, and the requests that may decide them.
#[derive(Clone, Debug, Default)]
pub(super) struct PreparedChecker {
    /// Each client's open block.
    blocks: BTreeMap<Rc<str>, Block>,
    txns: Vec<PreparedTxn>,
    /// Each client's running request.
    running: BTreeMap<Rc<str>, Request>,
    /// The identifiers and decisions of the requests whose outcomes are unknown.
    unresolved: BTreeSet<(String, Decision)>,
    /// The number of successful requests that matched a prepared transaction.
    pub(super) checked: u64,
}

impl PreparedChecker {
    pub(super) fn on_started(&mut self, seq: u32, client: &Rc<str>, statement: &Statement) {
        // An earlier request is still running only if the clients' node crashed.
        if let Some(request) = self.running.remove(client) {
            self.unresolved.insert((request.gid, request.decision));
        }
        if let Some(position) = self.awaited_by(client) {
            self.txns[position].preparer = None;
        }
        match statement {
            Statement::Transaction(TransactionControl::Prepare(gid)) => {
                self.txns.push(PreparedTxn {
                    gid: gid.clone(),
                    block: self.blocks.get(client).copied().unwrap_or_default(),
                    preparer: Some(Rc::clone(client)),
                    acknowledged_seq: None,
                    decisions: BTreeSet::new(),
                    outcome: None,
                    is_abandoned: false,
                    finished_seq: None,
                });
            }
            Statement::Transaction(TransactionControl::FinishPrepared { gid, commit }) => {
                let decision = if *commit { Decision::Commit } else { Decision::Rollback };
                let request = Request { gid: gid.clone(), decision, start_seq: seq };
                self.running.insert(Rc::clone(client), request);
            }
            _ => {}
        }
    }

    /// The clients' blocks end with their connections. Their prepared transactions survive.
    pub(super) fn on_clients_crashed(&mut self) {
        self.blocks.clear();
    }

    /// Thins out the transactions that are over although no client has learned that. They matter
    /// only as candidates in `on_decided`, where two of a kind have the same effect as more.
    pub(super) fn expire(&mut self, is_over: &impl Fn(TxnId) -> bool) {
        let mut counts = BTreeMap::new();
        self.txns.retain(|txn| {
            let has_ended = txn.outcome.is_some() || txn.block.txn.is_none_or(is_over);
            if !has_ended || txn.preparer.is_some() || txn.finished_seq.is_some() {
                return true;
            }
            let is_undecided = txn.acknowledged_seq.is_some() && txn.decisions.is_empty();
            let kind = (txn.gid.clone(), txn.outcome, txn.block.has_writes, is_undecided);
            let count = counts.entry(kind).or_insert(0_usize);
            *count += 1;
            *count <= 2
        });
    }

    /// The position in `txns` of the transaction that `client` is preparing.
    fn awaited_by(&self, client: &Rc<str>) -> Option<usize> {
        self.txns.iter().position(|txn| txn.preparer.as_ref() == Some(client))
    }

    /// Whether a request with this decision is running or may still arrive.
    fn is_outstanding(&self, gid: &str, decision: Decision) -> bool {
        self.unresolved.contains(&(gid.into(), decision))
            || self.running.values().any(|other| other.gid == gid && other.decision == decision)
    }

    /// Whether a transaction is prepared as `gid`, and no client has tried to decide it.
    pub(super) fn is_undecided(&self, gid: &str) -> bool {
        let is_waiting = |txn: &PreparedTxn| {
            txn.gid == gid && txn.acknowledged_seq.is_some() && txn.decisions.is_empty()
        };
        self.txns.iter().any(is_waiting)
            && !self.is_outstanding(gid, Decision::Commit)
            && !self.is_outstanding(gid, Decision::Rollback)
    }

    /// Checks that a client asked for the outcome with which a shard has ended the transaction
    /// `id`.
    pub(super) fn on_ended(&mut self, id: TxnId, outcome: Outcome) -> Check {
        let is_open = |txn: &PreparedTxn| txn.block.txn == Some(id) && txn.outcome.is_none();
        let Some(position) = self.txns.iter().position(is_open) else { return Ok(()) };
        let decision =
            if outcome == Outcome::Aborted { Decision::Rollback } else { Decision::Commit };
        let is_outstanding = self.is_outstanding(&self.txns[position].gid, decision);
        let txn = &mut self.txns[position];
        txn.outcome = Some(decision);
        if is_outstanding || txn.decisions.contains(&decision) {
            return Ok(());
        }
        // The database may abort a transaction whose PREPARE TRANSACTION has not succeeded yet.
        if decision == Decision::Rollback && txn.acknowledged_seq.is_none() {
            txn.is_abandoned = true;
            return Ok(());
        }
        let (gid, ended, command) = (&txn.gid, decision.past_tense(), decision.command());
        Err(format!("transaction {id}, prepared as '{gid}', was {ended} without a {command}"))
    }

    /// Follows the client's block, and checks the result if the statement prepared or decided a
    /// transaction.
    pub(super) fn on_completed(
        &mut self,
        seq: u32,
        outcome: &StatementOutcome,
        commits: &mut CommitChecker,
    ) -> Check {
        let client = &outcome.client;
        if outcome.in_block {
            let block = self.blocks.entry(Rc::clone(client)).or_default();
            block.txn = outcome.trace.txn.or(block.txn);
            block.has_writes |=
                outcome.result.reply().is_some() && outcome.cost.totals.rows_written > 0;
        } else {
            self.blocks.remove(client);
        }
        if let Some(position) = self.awaited_by(client) {
            return self.on_prepare_completed(seq, position, outcome, commits);
        }
        let Some(request) = self.running.remove(client) else { return Ok(()) };
        let check = match &outcome.result {
            StatementResult::Done(_) => {
                let committed =
                    if outcome.trace.commit.is_some() { outcome.trace.txn } else { None };
                self.on_decided(seq, &request, committed, commits)
            }
            StatementResult::Error(error) if error.state == SqlState::UndefinedObject => {
                self.check_absent(&request)
            }
            // SQLSTATE class 25 means that the request was refused because the session is in a
            // block.
            StatementResult::Error(error) if error.state.code().starts_with("25") => Ok(()),
            _ => {
                self.unresolved.insert((request.gid, request.decision));
                Ok(())
            }
        };
        // A finished transaction is kept while a concurrent request may still refer to it.
        if self.running.is_empty() {
            self.txns.retain(|txn| txn.finished_seq.is_none());
        }
        check
    }

    /// Handles the result of PREPARE TRANSACTION for the transaction at `position` in `txns`.
    fn on_prepare_completed(
        &mut self,
        seq: u32,
        position: usize,
        outcome: &StatementOutcome,
        commits: &mut CommitChecker,
    ) -> Check {
        let txn = &mut self.txns[position];
        txn.preparer = None;
        match &outcome.result {
            StatementResult::Unknown(_) => Ok(()),
            StatementResult::Done(reply) if reply.command_tag != "ROLLBACK" => {
                txn.acknowledged_seq = Some(seq);
                if txn.is_abandoned {
                    return Err(format!("'{}' was prepared after a shard had aborted it", txn.gid));
                }
                Ok(())
            }
            _ => {
                // The statement failed, which rolls the transaction back unless its block is still
                // open.
                let failed = self.txns.remove(position);
                match failed.block.txn {
                    Some(id) if !outcome.in_block => commits.on_rolled_back(id),
                    _ => Ok(()),
                }
            }
        }
    }

    /// Checks that a successful COMMIT PREPARED or ROLLBACK PREPARED ended a matching transaction.
    /// There may be several candidates if earlier transactions with this identifier have unknown
    /// outcomes. `committed` is the transaction whose commit the gateway reports. The shards may
    /// apply that commit later, and `commits` checks that they do.
    fn on_decided(
        &mut self,
        seq: u32,
        request: &Request,
        committed: Option<TxnId>,
        commits: &mut CommitChecker,
    ) -> Check {
        let Request { gid, decision, start_seq } = request;
        // A candidate had not finished before the request began, and has not ended the other way.
        // If it wrote and is to commit, a shard or the gateway must have reported that.
        let can_explain = |txn: &&mut PreparedTxn| {
            let is_reported = committed.is_some() && committed == txn.block.txn;
            let needs_commit =
                *decision == Decision::Commit && txn.block.has_writes && !is_reported;
            txn.gid == *gid
                && txn.finished_seq.is_none_or(|finished| finished > *start_seq)
                && txn.outcome.map_or(!needs_commit, |outcome| outcome == *decision)
        };
        let mut candidates: Vec<_> = self.txns.iter_mut().filter(can_explain).collect();
        if candidates.is_empty() {
            let (command, ended) = (decision.command(), decision.past_tense());
            return Err(format!(
                "{command} '{gid}' succeeded, but no such transaction was {ended}"
            ));
        }
        self.checked += 1;
        let is_certain = candidates.len() == 1;
        for txn in &mut candidates {
            txn.decisions.insert(*decision);
            if is_certain || txn.outcome.is_some() {
                txn.finished_seq.get_or_insert(seq);
            }
        }
        // The shards roll back in the background, and none of them may commit instead.
        match candidates[0].block.txn {
            Some(id) if is_certain && *decision == Decision::Rollback => commits.on_rolled_back(id),
            _ => Ok(()),
        }
    }

    /// Checks the answer that no transaction is prepared under the request's identifier.
    fn check_absent(&self, request: &Request) -> Check {
        let Request { gid, decision, start_seq } = request;
        let is_contested = self.is_outstanding(gid, Decision::Commit)
            || self.is_outstanding(gid, Decision::Rollback);
        let is_waiting = |txn: &PreparedTxn| {
            txn.gid == *gid
                && txn.acknowledged_seq.is_some_and(|acknowledged| acknowledged < *start_seq)
                && txn.outcome.is_none()
                && txn.decisions.is_empty()
        };
        if is_contested || !self.txns.iter().any(is_waiting) {
            return Ok(());
        }
        Err(format!(
            "{} did not find '{gid}', which was prepared and undecided",
            decision.command()
        ))
    }
}
