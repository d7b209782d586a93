//! The invariants of a SQL cluster.
//!
//! The checkers see the log entries that replicas apply and the results that clients receive. They
//! rely neither on the order in which gateways work nor on the shards' version storage.
//!
//! - `logs` skips the entries that a replica applies again, and notices those that a disk has lost.
//! - `early_acks` looks ahead in the logs of shards that acknowledge entries before applying them.
//! - `commits` matches the outcomes of each transaction, and feeds its writes to `history`, a
//!   multi-version copy of the tables, which `schema_change` carries over each ALTER TABLE.
//! - `steps` collects what schema jobs stage, and `concurrent_ddl` finds the results they affect.
//! - `prepared` matches the outcomes of prepared transactions with their clients' decisions.
//! - `row_locks` finds writes to rows that another transaction had locked, such as lost updates.
//! - `refused_writes` finds commits that lack a write which a shard had refused.
//! - `results` replays scripted statements on a `reference` database loaded from that copy.
//! - `audit` compares the copy with the `final_state` of the shards at the end of the run.
//! - `indexes` compares the entries of each index with the rows of its table.
//! - `cleanup` uses a `lookahead` to decide whether the `unfinished` work in that state is stuck.
//! - `shardlab_workload` checks the workload's histories and audits as a black box, and
//!   `workload_audit` gives it the final state. `audit_scope` decides whether its audits read any
//!   row that matters, and `audit_inputs` finds the background work that concerns them.
//! - `pruning` bounds the memory of a long run, and audits it periodically. `unique_keys` checks
//!   the row versions that it drops.
//! - `verdicts` turns the findings into verdicts, and decides whether the evidence suffices.
//!
//! # Terms
//!
//! - The *history* is the checkers' own copy of the database, with the recent versions of every
//!   row. An *epoch* of it is the period between two published catalogs.
//! - The *reference* is a single-node database that is loaded from one snapshot of the history.
//! - A workload's *audit* (see `lib.rs`) is a set of SQL queries. The module `audit` and its type
//!   `Audit` are unrelated to it: they compare the shards' stored rows with the history.
//! - A write *intent* is an uncommitted row on a shard.
//! - A commit is *in flight* while some shard has yet to apply it. The history is *settled* up to a
//!   timestamp if no such commit can change it.
//! - Every stored row ends in its *row ID*, which is not one of the table's columns.
//! - A `seq` is the sequence number of a trace event, unless it is said to count something else.
//! - A *gap* is the reason why an invariant is untested (see `lib.rs`).

mod audit;
mod audit_inputs;
mod audit_scope;
mod cleanup;
mod client_state;
mod commits;
mod compare;
mod concurrent_ddl;
mod determinism;
mod early_acks;
mod final_state;
mod history;
mod indexes;
mod logs;
mod lookahead;
mod ordering;
mod prepared;
mod pruning;
mod reference;
mod refused_writes;
mod replay;
mod results;
mod rounding;
mod row_locks;
mod schema_change;
mod steps;
mod tables;
mod unfinished;
mod unique_keys;
mod variation;
mod verdicts;
mod versions;
mod workload_audit;

pub use verdicts::SqlInvariant;

use crate::parts::{
    ClientId, Deployment, Observers, PartId, diversion, migration_source, pins_snapshot,
};
use crate::system::event::StatementOutcome;
use crate::system::message::StatementRequest;
use crate::system::service::{AppliedCall, LogOutput};
use crate::{Process, SqlEvent};
use alloc::borrow::Cow;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use audit::Occasion;
use audit_inputs::AuditInputs;
use audit_scope::AuditScopes;
use cleanup::{Cleanup, CleanupChecker};
use commits::CommitChecker;
use early_acks::EarlyAcks;
use final_state::{FinalState, ShardCopies};
use indexes::IndexChecker;
use logs::{AppliedEntry, Logs, ShardCommit};
use prepared::PreparedChecker;
use pruning::Pruning;
use refused_writes::RefusedWrites;
use results::ResultChecker;
use row_locks::RowLockChecker;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::{ClusterView, EventMeta, Monitor, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sim::Fault;
use shardlab_sql::Dialect;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::txn::TxnId;
use shardlab_workload::{
    ADMIN_CLIENT, Diversion, EvidenceGap, TrafficChecker, TrafficEvent, TrafficInvariant, Writer,
};
use steps::OpenSteps;
use tables::CheckedTables;
use workload_audit::FinalTables;

/// The error describes a violation.
type Check = Result<(), String>;

/// The number of violations of one invariant, and the first of them.
#[derive(Clone, Debug, Default)]
struct Violations {
    count: u64,
    first: Option<Violation>,
}

#[derive(Clone, Debug)]
struct Violation {
    description: String,
    /// The event to blame. For a violation in the final state, this is a disk fault or `None`.
    seq: Option<u32>,
}

impl Violations {
    /// Counts `check` if it has failed. `seq` is its trace event, or `None` at the end of the run.
    fn record(&mut self, seq: Option<u32>, check: Check) {
        if let Err(description) = check {
            self.count += 1;
            self.first.get_or_insert(Violation { description, seq });
        }
    }

    fn describe(&self, noun: &str) -> Option<String> {
        let first = &self.first.as_ref()?.description;
        Some(format!("{}; first: {first}", pluralize(self.count, noun)))
    }

    /// The trace event of the first violation, if it has one.
    fn evidence(&self) -> Vec<u32> {
        self.first.iter().filter_map(|violation| violation.seq).collect()
    }
}

/// Whether each invariant that is checked during the run has been violated so far.
#[derive(PartialEq, Eq)]
struct ViolationFlags {
    atomic_commits: bool,
    correct_results: bool,
    consistent_indexes: bool,
    consistent_tables: bool,
    isolated_transactions: bool,
}

/// The state of all checkers of one cluster, other than the parts' observers.
#[derive(Clone, Debug, Default)]
pub struct Checkers {
    logs: Logs,
    pruning: Pruning,
    commits: CommitChecker,
    steps: OpenSteps,
    prepared: PreparedChecker,
    row_locks: RowLockChecker,
    refused_writes: RefusedWrites,
    indexes: IndexChecker,
    results: ResultChecker,
    workload: TrafficChecker,
    audit_scopes: AuditScopes,
    /// Whether a request has changed a row, itself or through a shared session such as a buffer's.
    has_request_changed_rows: bool,
    /// All deployed parts, indexed by `PartId`.
    parts: Vec<Rc<Deployment>>,
    /// The deployed parts that may change tables after the traffic has stopped.
    background_parts: Vec<Rc<Deployment>>,
    progress: CleanupChecker,
    /// As of the latest audit.
    cleanup: Cleanup,
    /// The node of the scripted clients, once one has started a statement.
    client_node: Option<NodeId>,
    /// The latest fault that destroyed data on a disk.
    disk_fault_seq: Option<u32>,
    /// `None` until the run ends.
    audit: Option<audit::Audit>,
    /// The reason why the final state leaves `consistent-tables` untested, if there is one.
    workload_gap: Option<EvidenceGap>,
}

/// The database at the end of the run, once the commits in flight have been completed.
struct Settled {
    commits: CommitChecker,
    copies: ShardCopies,
    /// The commits that a shard had applied, but that one of its copies lacks.
    missing_commits: Vec<ShardCommit>,
}

fn parse_one(text: &str) -> Option<Statement> {
    Some(parse(text, Dialect::Postgres).ok()?.pop()?.statement)
}

/// The latest request of the connection on which `txn` is open.
fn latest_request<'c>(
    cluster: &'c ClusterView<'_, Process>,
    txn: TxnId,
) -> Option<&'c StatementRequest> {
    cluster.nodes().find_map(|node| match cluster.machine(node)? {
        Process::Gateway(gateway) => gateway.request_of(txn),
        _ => None,
    })
}

/// The time that `now()` would return in a statement. Gateways supply it from their own clocks,
/// which may be skewed, and they have stamped the rows by those clocks too.
fn gateway_wall_clock(cluster: &ClusterView<'_, Process>) -> Time {
    let config = cluster.nodes().find_map(|node| cluster.config(node));
    let gateways = config.map_or(&[][..], |config| &config.gateways);
    let running = gateways.iter().find(|gateway| cluster.running_machine(**gateway).is_some());
    running.or(gateways.first()).map_or(cluster.now(), |gateway| cluster.wall_clock(*gateway))
}

impl Checkers {
    /// The committed rows, for the observers of parts.
    pub(crate) fn tables(&self, now: Time) -> CheckedTables<'_> {
        CheckedTables { commits: &self.commits, now, has_run_ended: self.audit.is_some() }
    }

    fn audit_inputs(&self) -> AuditInputs<'_> {
        let catalog = &self.commits.history.current.catalog;
        AuditInputs::new(&self.workload.audit_queries(), &self.background_parts, catalog)
    }

    /// Whether a part has unfinished work that may change what the current workload's audit reads.
    pub(crate) fn has_audit_backlog(&self, parts: &Observers, now: Time) -> bool {
        let inputs = self.audit_inputs();
        parts.has_backlog(&self.tables(now), |part| inputs.may_be_changed_by(part))
    }

    /// The events of the workload's audits on which a verdict may still rest.
    pub(crate) fn cited_audit_events(&self) -> Vec<u32> {
        self.workload.cited_audit_events()
    }

    fn violation_flags(&self) -> ViolationFlags {
        ViolationFlags {
            atomic_commits: self.commits.violations.count > 0,
            correct_results: self.results.violations.count > 0,
            consistent_indexes: self.indexes.violations.count > 0,
            consistent_tables: !self.workload.holds(TrafficInvariant::ConsistentTables),
            isolated_transactions: self.workload.has_violating_window(),
        }
    }

    /// Passes an event to the checkers. The result is that for `atomic-commits`, since the other
    /// checkers keep their own violations.
    fn on_event(
        &mut self,
        meta: EventMeta,
        event: &SqlEvent,
        cluster: &ClusterView<'_, Process>,
    ) -> Check {
        if let SqlEvent::Sharding(ShardingEvent::Applied { group, index, .. }) = event {
            match self.logs.on_applied(meta.node, *group, *index, cluster) {
                AppliedEntry::AlreadySeen => return Ok(()),
                AppliedEntry::New { lost_commits } => self.commits.lost.extend(lost_commits),
            }
        }
        self.progress.observe(event, meta.at);
        match event {
            SqlEvent::Sharding(ShardingEvent::Applied { group, result, .. }) => match result {
                ApplyResult::Service(LogOutput::Shard(call)) => {
                    self.logs.on_call(*group, call);
                    self.steps.on_call(&call.call);
                    self.on_applied(meta, call)?;
                }
                ApplyResult::Service(LogOutput::Metadata(metadata)) => {
                    let check = self.on_catalog(meta, metadata, cluster);
                    self.steps.follow_jobs(metadata);
                    check?;
                }
                _ => {}
            },
            SqlEvent::Started { client, text } => self.on_started(meta, client, text),
            SqlEvent::Completed(outcome) => self.on_completed(meta, outcome, cluster)?,
            SqlEvent::Acknowledged(trace) => self.commits.on_acknowledged(trace, meta.at)?,
            SqlEvent::RolledBack(txn) => self.commits.on_rolled_back(*txn)?,
            SqlEvent::Workload(event) => self.on_workload_event(meta, event),
            SqlEvent::Deployed(deployment) => {
                self.parts.push(Rc::clone(deployment));
                if deployment.has_background_work() {
                    self.background_parts.push(Rc::clone(deployment));
                } else if deployment.kind().command.keyword == "cache" {
                    self.workload.on_cache(&deployment.name);
                }
            }
            SqlEvent::Part(part, event) => {
                self.pruning.backups.on_event(meta, *part, &**event);
                if pins_snapshot(&**event) {
                    self.pruning.part_snapshots.insert(self.commits.history.last_commit);
                }
                self.divert(diversion::announced_by(&**event));
            }
            _ => {}
        }
        Ok(())
    }

    fn on_started(&mut self, meta: EventMeta, client: &Rc<str>, text: &str) {
        self.client_node = Some(meta.node);
        let statement = parse_one(text).map(Rc::new);
        if let Some(statement) = statement.as_deref() {
            self.prepared.on_started(meta.seq, client, statement);
            if let Statement::Transaction(TransactionControl::FinishPrepared { gid, .. }) =
                statement
            {
                self.progress.on_decision(gid, meta.at);
            }
        }
        self.results.on_started(client, statement, meta.at);
    }

    fn on_completed(
        &mut self,
        meta: EventMeta,
        outcome: &Rc<StatementOutcome>,
        cluster: &ClusterView<'_, Process>,
    ) -> Check {
        if outcome.result.reply().is_some()
            && let Some(txn) = outcome.trace.txn
        {
            self.logs.on_acknowledged(txn, cluster);
        }
        self.results.on_completed(meta.seq, outcome, &self.commits);
        let decision_check = self.prepared.on_completed(meta.seq, outcome, &mut self.commits);
        let outcome_check = match outcome.rolled_back_txn() {
            Some(txn) => self.commits.on_rolled_back(txn),
            None => self.commits.on_acknowledged(&outcome.trace, meta.at),
        };
        decision_check.and(outcome_check)
    }

    fn on_workload_event(&mut self, meta: EventMeta, event: &TrafficEvent) {
        let epoch = &self.commits.history.current;
        match event {
            TrafficEvent::Started { workload, .. } => {
                self.workload.defer_to_windows();
                self.audit_scopes.on_started(&workload.0, epoch);
            }
            TrafficEvent::AuditStarted { is_final } if is_final.0 => {
                let inputs = self.audit_inputs();
                let has_background_work = inputs.has_async_index()
                    || self.background_parts.iter().any(|part| inputs.may_be_changed_by(part));
                self.workload.set_background_work(has_background_work);
            }
            TrafficEvent::AuditFinished { .. } => {
                let queries = self.workload.pending_user_queries();
                self.audit_scopes.on_audit(&queries, epoch);
            }
            _ => {}
        }
        self.workload.observe(meta.seq, meta.at, event);
    }

    /// Tells the workload's checker that a part has begun to send writes somewhere else than the
    /// table that the workload names, such as a standby.
    fn divert(&mut self, diversion: Option<Diversion>) {
        if let Some(diversion) = diversion {
            self.workload.on_diversion(diversion);
        }
    }

    /// Handles a shard call that has been applied for the first time.
    fn on_applied(&mut self, meta: EventMeta, applied: &AppliedCall) -> Check {
        let (txn, effects) = (&applied.call.context.txn, &applied.effects);
        if let Some(change) = effects.changes.first() {
            self.results.on_commit(change.timestamp);
        }
        self.row_locks.on_applied(meta.seq, applied);
        self.refused_writes.on_applied(applied);
        // A changed buffer flushes the workload's increments on sessions of its own.
        let is_flush = PartId::of_session(&txn.client)
            .and_then(|id| self.parts.get(usize::from(id.0)))
            .is_some_and(|part| part.kind().command.keyword == "buffer");
        let migrated_column = migration_source(&txn.client, &self.parts).map(String::from);
        let is_workload =
            is_flush || migrated_column.is_some() || ClientId::serves_workload(&txn.client);
        let writer = if is_workload { Writer::Workload } else { Writer::Other(&txn.client) };
        let writes_for_requests =
            !effects.changes.is_empty() && self.writes_for_requests(&txn.client);
        for changes in effects.changes.chunk_by(|left, right| Rc::ptr_eq(&left.table, &right.table))
        {
            let (name, epoch) = (&*changes[0].table, &self.commits.history.current);
            let table = epoch.catalog.tables.get(name).cloned();
            let audited = epoch.tables.get(name).map(|versions| Rc::clone(&versions.table));
            let effective =
                changes.iter().filter(|change| change.before.as_ref() != change.after.row());
            for (position, change) in effective.enumerate() {
                let change = &*table
                    .as_ref()
                    .map_or(Cow::Borrowed(&**change), |table| change.upgraded(table));
                let is_for_request = migrated_column.is_none() && writes_for_requests;
                if position == 0 {
                    self.workload.on_write(meta.seq, meta.at, name, writer);
                    if is_for_request {
                        self.has_request_changed_rows |= is_workload;
                        self.workload.on_traffic_write();
                    }
                }
                if let Some(audited) = &audited {
                    if let Some(source) = &migrated_column {
                        self.audit_scopes.on_backfill(change, source, audited);
                    } else if is_for_request {
                        self.audit_scopes.on_traffic_write(change, audited);
                    }
                    self.audit_scopes.on_write(change, audited);
                }
                self.divert(diversion::shown_by(change, &self.commits.history.current.catalog));
            }
        }
        let decision =
            effects.ended.map_or(Ok(()), |outcome| self.prepared.on_ended(txn.id, outcome));
        self.commits.on_applied(applied).and(decision)
    }

    /// Whether the session called `client` may write on behalf of the workload's requests. A
    /// consumer does, but a script, a set-up or an expiry would also write without any traffic.
    /// Until a request has changed a row, a background part can only be processing other rows,
    /// such as those of the set-up.
    fn writes_for_requests(&self, client: &str) -> bool {
        let owner = PartId::of_session(client).and_then(|id| self.parts.get(usize::from(id.0)));
        let is_independent = owner.is_some_and(|part| {
            part.has_own_schedule()
                || (part.has_background_work() && !self.has_request_changed_rows)
        });
        !is_independent
            && !ClientId::is_scripted(client)
            && client != ClientId::workload_name(ADMIN_CLIENT)
    }

    /// Handles metadata that the controllers have committed. A newer catalog starts an epoch.
    fn on_catalog(
        &mut self,
        meta: EventMeta,
        metadata: &Metadata,
        cluster: &ClusterView<'_, Process>,
    ) -> Check {
        let catalog = &metadata.catalog;
        let committed = self.commits.history.current.catalog.version;
        if catalog.version <= committed {
            self.commits.history.is_catalog_lost |= catalog.version < committed;
            return Ok(());
        }
        // A gateway that has cached the lost catalog restores it with its next schema change.
        self.commits.history.is_catalog_lost &= metadata.base_catalog_version() < committed;
        // A shard that acknowledges too early may still have its part of the change in its log.
        for call in self.logs.unapplied_calls(cluster) {
            self.steps.on_call(&call);
        }
        let change = self.steps.take_published(metadata);
        self.commits.history.publications.clone_from(metadata.publications());
        let mut check = Ok(());
        let early_acks = EarlyAcks::predict(&self.logs, &self.commits, cluster);
        for applied in early_acks.calls {
            check = check.and(self.commits.anticipate(&applied, catalog.version));
        }
        let first_unapplied = self.commits.first_unapplied();
        let check =
            check.and(self.commits.history.set_catalog(catalog, &change, first_unapplied, meta.at));

        // To the workload's checker, a schema change is a write from outside the workload.
        let epoch = &self.commits.history.current;
        let author = change.client.as_deref().unwrap_or("a schema change");
        self.workload.on_catalog(catalog);
        self.audit_scopes.follow_renames(&self.commits.history.column_renames, catalog.version);
        for table in &epoch.overwritten {
            self.workload.on_write(meta.seq, meta.at, table, Writer::Other(author));
        }
        check
    }

    /// Completes the commits that are in flight at the end of the run, on copies of the shards and
    /// of the commit checker. The parts' observers never see these commits, so they keep reading
    /// the original checker.
    fn settle(&self, state: &FinalState, cluster: &ClusterView<'_, Process>) -> Settled {
        let mut copies = state.shard_copies();
        let mut commits = self.commits.clone();
        let early_acks = EarlyAcks::predict(&self.logs, &self.commits, cluster);
        copies.extend(early_acks.shards.into_iter().map(|(shard, store)| (shard, vec![store])));
        for applied in early_acks.calls {
            let check = commits.on_applied(&applied);
            commits.violations.record(None, check);
        }
        // This comes first, because settling advances the counters that reveal a missing commit.
        let missing_commits = commits.missing_commits(&copies);
        commits.settle(&mut copies);
        Settled { commits, copies, missing_commits }
    }

    /// Compares the shards with the history, and looks for losses that the rows do not show. The
    /// violations are recorded in `settled`.
    fn audit_shards(
        &self,
        state: &FinalState,
        settled: &mut Settled,
        initial_shards: usize,
        occasion: Occasion,
    ) -> audit::Audit {
        let Settled { commits, copies, missing_commits } = settled;
        let kept_writes = self.logs.check_writes(commits).and(self.refused_writes.check(commits));
        if kept_writes.is_err() {
            commits.damaged_tables.insert(String::from(commits::UNKNOWN_TABLE));
        }
        let mut audit =
            audit::run(state, copies, commits, self.disk_fault_seq, initial_shards, occasion);
        let kept_schema = audit::check_table_versions(&commits.history, copies);
        let kept_commits = audit.check_missing_commits(missing_commits, commits);
        let kept_everything = kept_writes.and(kept_schema).and(kept_commits);
        commits.violations.record(self.disk_fault_seq, kept_everything);
        audit
    }

    fn on_fault(&mut self, meta: EventMeta, fault: Fault) {
        if self.client_node == Some(meta.node) && matches!(fault, Fault::Crashed | Fault::Wiped) {
            self.prepared.on_clients_crashed();
            self.results.close_sessions();
        }
        if matches!(fault, Fault::Wiped | Fault::Corrupted | Fault::UnsyncedWritesLost { .. }) {
            self.disk_fault_seq = Some(meta.seq);
            self.workload.invalidate_audits();
        }
    }
}

impl Monitor<Process> for Checkers {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        match observation {
            Observation::Timer => return self.run_periodic_work(meta, cluster),
            Observation::Fault(fault) => {
                self.on_fault(meta, fault);
                self.progress.on_disturbance(meta.at);
            }
            // A new rule may be a repair, like `lose 0%`.
            Observation::NetworkFault(Fault::Healed | Fault::LinkRuleAdded { .. }) => {
                self.progress.on_disturbance(meta.at);
            }
            _ => {}
        }
        let Observation::Lab(event) = observation else { return MonitorResult::default() };
        let flags = self.violation_flags();
        if let SqlEvent::Started { .. } | SqlEvent::Workload(TrafficEvent::Started { .. }) = event
            && let Some(config) = cluster.config(meta.node)
        {
            self.results.configure(config);
        }
        if matches!(event, SqlEvent::CommandReceived { .. }) {
            self.progress.forget_processed(meta.node, cluster);
        }
        self.commits.now = meta.at;
        let check = self.on_event(meta, event, cluster);
        self.commits.violations.record(Some(meta.seq), check);
        self.results.check_settled(&self.commits);
        let periodic = self.run_periodic_work(meta, cluster);
        let violated = flags != self.violation_flags();
        MonitorResult { violated, metrics_changed: violated || periodic.metrics_changed }
    }

    fn finish(&mut self, cluster: &ClusterView<'_, Process>, _: &mut CommonMetrics) {
        if self.audit.is_some() {
            return;
        }
        self.workload.finish();
        let mut initial_shards = 0;
        if let Some(config) = cluster.nodes().find_map(|node| cluster.config(node)) {
            self.results.configure(config);
            initial_shards = config.spec.shards as usize;
        }
        let state = FinalState::collect(cluster, &self.logs.last_indexes());
        self.cleanup =
            self.progress.assess(&state, &self.prepared, cluster, /* has_ended */ true);

        let mut settled = self.settle(&state, cluster);
        let mut audit = self.audit_shards(&state, &mut settled, initial_shards, Occasion::Final);
        let Settled { commits: mut settled, copies, .. } = settled;

        // Run the checks that needed the outcome of every transaction.
        let mut violations = core::mem::take(&mut settled.violations);
        self.row_locks.check(&settled, &mut violations, &mut audit.damaged_tables);
        self.indexes.finish(&settled.history.current.catalog, &copies, &state);
        self.results.finish(&settled);
        // The replay notices a duplicate only if a script inserts it without overlapping another.
        if self.results.violations.count == 0 {
            self.results.violations.record(None, settled.history.check_async_unique());
        }
        let tables = FinalTables {
            history: &settled.history,
            copies: &copies,
            audit: &audit,
            budget: self.results.budget,
            wall_clock: gateway_wall_clock(cluster),
        };
        self.workload_gap = tables.audit_workload(&mut self.workload, &mut self.audit_scopes);
        self.commits.violations = violations;
        self.audit = Some(audit);
    }
}
