//! The gateway's side of a transaction.
//!
//! Locks and write intents live on the shards. The gateway remembers only which shards take part,
//! and numbers each command with a *sequence number*. A partial rollback adds numbers to
//! `rolled_back`, which every later request carries, so it need not wait for the shards.
//!
//! For example, a transaction writes under number 1, sets a savepoint, and writes under 2 and 3.
//! ROLLBACK TO marks 2 and 3 as rolled back and returns at once, while a background job asks the
//! shards to release them. If the next statement gets to a shard first, its request tells the shard
//! to ignore those writes.
//!
//! The crate root defines *participant*, *primary*, *certifier* and the other terms.

use crate::gateway::SessionContext;
use crate::gateway::dml::constraint_modes::ConstraintModes;
use crate::gateway::dml::foreign_keys::ForeignKeyAction;
use crate::gateway::dml::substatements::CompoundStatement;
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::metadata::{JobId, Lease};
use crate::metadata::{MetadataRequest, Participants, PredicateLock, WrittenRow};
use crate::shard::ShardRequest;
use crate::txn::{LiveTxns, RecheckRows, SeqSet, Timestamp, TxnContext, TxnId, TxnRef};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_syntax::statement::{IsolationLevel, TransactionModes};
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};
use smallvec::SmallVec;

pub(super) const TXN_ABORTED_MESSAGE: &str =
    "current transaction is aborted, commands ignored until end of transaction block";

/// The coordinator's state for one transaction. The default value stands for no open transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transaction {
    /// Assigned when the first statement takes its snapshot.
    pub(crate) id: Option<TxnId>,
    /// A lower bound on the ID while it is being requested.
    pub(crate) begins_after: Option<Timestamp>,
    pub(crate) modes: TransactionModes,
    pub(crate) status: TxnStatus,
    /// The transaction began with BEGIN, and outlives the current statement.
    pub(crate) in_block: bool,
    /// The transaction is a step of a job, whose outcome the metadata service decides.
    pub(crate) is_schema_change: bool,
    /// That job, once its number is known.
    pub(crate) job: Option<JobId>,
    /// The transaction is a single query at an earlier snapshot, begun without the oracle.
    pub(crate) is_stale_read: bool,
    /// The SSI certifier tracks the transaction.
    pub(crate) is_certified: bool,
    /// The transaction is DEFERRABLE and has its ID, but no safe snapshot yet.
    pub(crate) needs_safe_snapshot: bool,
    /// The certifier has allowed a one-phase commit, and must be told when it has completed.
    pub(crate) must_report_commit: bool,
    /// The deadlock detector has edges from the transaction.
    pub(crate) is_waiting: bool,
    /// A write needed foreign key actions, so no write can tell that it is the last.
    pub(crate) has_foreign_key_actions: bool,
    /// Foreign key checks to run before the commit.
    pub(crate) deferred_checks: Vec<ForeignKeyAction>,
    pub(crate) constraint_modes: ConstraintModes,
    /// A check for referencing rows is running, which may lock rows that `conflict_snapshot`
    /// misses.
    pub(crate) is_checking_children: bool,
    /// The timestamp at which the running statement reads.
    pub(crate) snapshot: Timestamp,
    /// Commits after this timestamp conflict with the transaction's locks. It is earlier than
    /// `snapshot` only during a foreign key action.
    pub(crate) conflict_snapshot: Timestamp,
    /// The version with which the transaction first used each table, in the order of those uses.
    pub(crate) leases: SmallVec<Lease, 2>,
    /// The number of `leases` that statements before the running one have taken.
    pub(crate) earlier_leases: usize,
    /// The catalog with which the transaction last used a table, if it keeps its snapshot.
    pub(super) last_catalog: Option<Rc<Catalog>>,
    /// The rows that a READ COMMITTED recheck reads at their latest version (`dml::row_locks`).
    pub(crate) recheck_rows: Vec<RecheckRows>,
    /// Set while a statement with substatements is running.
    pub(crate) compound: Option<Box<CompoundStatement>>,
    /// The shard that holds the transaction record: the first that was locked or written.
    pub(crate) primary: Option<usize>,
    pub(crate) participants: Participants,
    /// The latest sequence number given to a lock, write or other command.
    pub(crate) last_seq: u32,
    /// The sequence numbers whose locks and writes have been undone.
    pub(crate) rolled_back: SeqSet,
    pub(crate) savepoints: Vec<Savepoint>,
    /// The live transactions according to the survey that has just finished.
    pub(crate) surveyed: Option<LiveTxns>,
    /// Metadata requests to send along with the next round. Only their errors matter, except that
    /// `JobState::Ask` appends a request whose answer it needs.
    pub(crate) notifications: Vec<MetadataRequest>,
}

/// The part of a transaction's state that ROLLBACK TO restores.
#[derive(Clone, Debug)]
pub(crate) struct Savepoint {
    name: String,
    last_seq: u32,
    constraint_modes: ConstraintModes,
    /// The access mode, which SET TRANSACTION can change after the savepoint.
    read_only: Option<bool>,
}

/// What the gateway knows about a transaction's outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum TxnStatus {
    #[default]
    Running,
    /// A statement failed; further ones are rejected until a rollback.
    Failed,
    /// A request that may commit is outstanding, so only the record knows the outcome.
    InDoubt,
    /// The request of PREPARE TRANSACTION is outstanding.
    Registering,
    /// COMMIT PREPARED is running. If it fails, another gateway completes it.
    Decided,
    Committed(Timestamp),
}

impl Transaction {
    /// Whether several statements share one snapshot, so that none can be repeated at a later one.
    pub(crate) fn keeps_snapshot(&self) -> bool {
        self.in_block && !self.is_read_committed()
    }

    pub(crate) fn is_read_committed(&self) -> bool {
        self.modes.level.unwrap_or_default() == IsolationLevel::ReadCommitted
    }

    /// Whether the transaction may write, either now or once one of its savepoints has ended.
    pub(super) fn may_write(&self) -> bool {
        self.modes.read_only != Some(true)
            || self.savepoints.iter().any(|savepoint| savepoint.read_only != Some(true))
    }

    pub(super) fn add_savepoint(&mut self, name: String) {
        self.savepoints.push(Savepoint {
            name,
            last_seq: self.last_seq,
            constraint_modes: self.constraint_modes.clone(),
            read_only: self.modes.read_only,
        });
    }

    /// The position of the latest savepoint with this name.
    fn savepoint_position(&self, name: &str) -> SqlResult<usize> {
        self.savepoints.iter().rposition(|savepoint| savepoint.name == name).ok_or_else(|| {
            let message = format!("savepoint \"{name}\" does not exist");
            SqlError::new(SqlState::InvalidSavepointSpecification, message)
        })
    }

    /// Runs RELEASE SAVEPOINT, which forgets the savepoint and all later ones. It undoes no
    /// writes, but as in PostgreSQL, an access mode that was set after the savepoint ends with it.
    pub(super) fn release_savepoint(&mut self, name: &str) -> SqlResult<()> {
        let position = self.savepoint_position(name)?;
        let earlier_mode = self.savepoints[position].read_only;
        if self.modes.read_only != earlier_mode {
            // The default is spelled out, since SHOW would otherwise go on reporting the last mode.
            self.modes.read_only = Some(earlier_mode.unwrap_or(false));
        }
        self.savepoints.truncate(position);
        Ok(())
    }

    pub(super) fn next_seq(&mut self) -> u32 {
        self.last_seq += 1;
        self.last_seq
    }

    pub(crate) fn set_snapshot(&mut self, snapshot: Timestamp) {
        self.snapshot = snapshot;
        self.conflict_snapshot = snapshot;
    }

    fn has_written_only(&self, shard: usize) -> bool {
        self.participants.written.iter().all(|written| *written == shard)
    }

    /// Whether the transaction can skip the prepare phase, because it wrote only to its primary
    /// shard. A serializable transaction in COMMIT PREPARED cannot: the certifier may have lost it
    /// since its PREPARE TRANSACTION, so it cannot be certified again.
    pub(super) fn can_commit_in_one_phase(&self) -> bool {
        self.primary.is_some_and(|primary| self.has_written_only(primary))
            && !(self.is_certified && self.status == TxnStatus::Decided)
    }

    /// Whether a write to `shard` can commit the transaction in the same command.
    pub(crate) fn can_commit_with_write(&self, shard: usize) -> bool {
        // A block, a foreign key action or another part of the statement may have more to do.
        let is_last_command =
            !self.in_block && !self.has_foreign_key_actions && self.compound.is_none();
        let is_only_participant =
            self.participants.all.iter().all(|participant| *participant == shard);
        // A serializable transaction needs the certifier's consent before it commits.
        is_last_command && is_only_participant && !self.is_certified
    }

    /// Records a round of requests, of which each shard gets at most one command. Shards that get
    /// more than a read become participants, and a request that may commit puts the outcome in
    /// doubt.
    pub(crate) fn enlist(&mut self, requests: &ShardRequests) {
        for RoutedRequest { shard, request } in
            requests.iter().filter(|routed| !routed.request.is_read())
        {
            self.next_seq();
            self.participants.all.insert(*shard);
            // A schema change commits at the metadata service, so it has no primary.
            if !self.is_schema_change {
                self.primary.get_or_insert(*shard);
            }
            if request.is_write() {
                self.participants.written.insert(*shard);
            }
            let may_commit =
                request.commits_in_one_phase() || matches!(request, ShardRequest::Commit { .. });
            if may_commit && self.status == TxnStatus::Running {
                self.status = TxnStatus::InDoubt;
            }
        }
    }

    /// Queues a request that removes the transaction's edges from the wait-for graph, if it has
    /// any.
    pub(super) fn stop_waiting(&mut self) {
        if core::mem::take(&mut self.is_waiting)
            && let Some(txn) = self.id
        {
            self.notifications.push(MetadataRequest::WaitFor { txn, blockers: Vec::new() });
        }
    }

    /// Queues a report of the predicates read, if the SSI certifier tracks the transaction. The
    /// locks are charged to `memory`, the budget of the statement that takes them.
    pub(crate) fn certify_reads(
        &mut self,
        reads: Vec<PredicateLock>,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        if self.is_certified
            && let Some(txn) = self.id
        {
            memory.charge(reads.iter().map(PredicateLock::memory_bytes).sum())?;
            self.notifications.push(MetadataRequest::Certify { txn, reads, writes: Vec::new() });
        }
        Ok(())
    }

    /// Queues a report of the written rows' before and after images, if the SSI certifier tracks
    /// the transaction. `None` stands for a row whose image is unavailable.
    pub(crate) fn certify_writes<'r>(
        &mut self,
        table: &Table,
        images: impl Iterator<Item = Option<&'r Row>>,
    ) {
        if self.is_certified
            && let Some(txn) = self.id
        {
            let row_format = table.version.row_format();
            let table: Rc<str> = table.name.as_str().into();
            let written = |image: Option<&Row>| WrittenRow {
                table: Rc::clone(&table),
                row_format,
                image: image.cloned(),
            };
            let writes = images.map(written).collect();
            self.notifications.push(MetadataRequest::Certify { txn, reads: Vec::new(), writes });
        }
    }
}

impl SessionContext<'_> {
    pub(crate) fn is_serializable(&self) -> bool {
        self.session.txn.is_certified
    }

    pub(crate) fn txn_id(&self) -> TxnId {
        self.session.txn.id.unwrap_or_default()
    }

    /// The description of the transaction that accompanies each round of shard requests.
    pub(crate) fn txn_context(&self) -> TxnContext {
        let txn = &self.session.txn;
        TxnContext {
            txn: TxnRef {
                id: self.txn_id(),
                client: Rc::clone(&self.session.client),
                primary: txn.primary,
            },
            snapshot: txn.snapshot,
            conflict_snapshot: if txn.is_checking_children {
                txn.snapshot
            } else {
                txn.conflict_snapshot
            },
            keeps_snapshot: txn.keeps_snapshot(),
            schema_version: self.statement_catalog().version,
            seq: txn.last_seq,
            rolled_back: txn.rolled_back.clone(),
            recheck_rows: txn.recheck_rows.clone(),
            read_seq: txn.compound.as_ref().map(|compound| compound.start_seq),
            job: txn.job,
            settings: self.settings(),
            // `Job::send` fills in the tables, the number of requests and the size of the plan.
            tables: SmallVec::new(),
            fan_out: 1,
            plan_bytes: 0,
        }
    }

    /// Undoes the writes and locks after sequence number `seq`.
    pub(crate) fn roll_back_after(&mut self, seq: u32) {
        self.roll_back(seq + 1..=self.session.txn.last_seq);
    }

    /// Undoes the writes and locks with these sequence numbers.
    pub(crate) fn roll_back(&mut self, seqs: impl IntoIterator<Item = u32>) {
        let txn = &mut self.session.txn;
        let before = txn.rolled_back.count();
        seqs.into_iter().for_each(|seq| txn.rolled_back.insert(seq..seq + 1));
        if txn.rolled_back.count() > before {
            let release = |shard: &usize| RoutedRequest::new(*shard, ShardRequest::Release);
            let requests = txn.participants.all.iter().map(release).collect();
            let txn = txn.clone();
            self.spawn(txn, JobState::send(requests, JobState::Exit));
        }
    }

    /// Runs ROLLBACK TO SAVEPOINT, which keeps the savepoint itself and revives a failed block.
    pub(super) fn roll_back_to_savepoint(&mut self, name: &str) -> SqlResult<()> {
        let txn = &mut self.session.txn;
        let position = txn.savepoint_position(name)?;
        let Savepoint { last_seq, constraint_modes, read_only, .. } =
            txn.savepoints[position].clone();
        self.session.cursors.roll_back_to_savepoint(position);
        txn.savepoints.truncate(position + 1);
        txn.status = TxnStatus::Running;
        txn.constraint_modes = constraint_modes;
        txn.modes.read_only = read_only;
        self.roll_back_after(last_seq);
        Ok(())
    }

    /// Abandons the running statement, and undoes the writes and locks after sequence number `seq`.
    pub(super) fn undo_statement(&mut self, seq: u32) {
        let txn = &mut self.session.txn;
        txn.stop_waiting();
        txn.recheck_rows.clear();
        txn.compound = None;
        txn.begins_after = None;
        self.roll_back_after(seq);
    }

    /// Rolls back to the last savepoint, or entirely. A transaction block stays open as failed.
    pub(crate) fn fail_statement(&mut self) {
        let txn = &mut self.session.txn;
        let in_block = txn.in_block;
        match txn.savepoints.last() {
            // COMMIT has already left the block, so its failure ends the whole transaction.
            Some(&Savepoint { last_seq: seq, .. }) if in_block => self.undo_statement(seq),
            _ => self.abort_txn(),
        }
        if in_block {
            // `abort_txn` may have reset the transaction, but only the client can end a block.
            self.session.txn.in_block = true;
            self.session.txn.status = TxnStatus::Failed;
        }
    }
}
