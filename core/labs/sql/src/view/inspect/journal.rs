//! The notable events of a whole short run, from which the page draws the diagram of a mechanism.
//!
//! The close-up describes one moment. A diagram also needs the past, such as the monitor's last
//! answered probe, and the future, such as the shard on which a row will end up. The journal lists
//! both with their times, so the page can draw any moment without scanning the trace again.
//!
//! All times are in microseconds since the start of the run.

use super::calls::{Call, pair_calls};
use super::closeup::{MAX_COLUMNS, MAX_STATEMENT_CHARS, abbreviate, format_cell};
use crate::parts::{PartId, is_cursor_table};
use crate::system::event::StatementResult;
use crate::view::waterfall::traced;
use crate::{Process, SqlEvent};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::session::Session;
use shardlab_sql::Value;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::scanner::starts_with_keyword;
use shardlab_sql::shard::{ShardRequest, ShardResponse, TableWrite};
use shardlab_sql::value::Row;

/// A longer run has no journal.
const MAX_EVENTS: u32 = 20_000;
/// The limit on the rows that are recorded of one message or result.
const MAX_ROWS: usize = 12;
/// The scenario command that forbids storing rows abroad.
const RESIDENCY_COMMAND: &str = "residency";

/// The formatted values of one row. A stored row ends with its row ID.
pub type Cells = Vec<String>;

/// The statements, shard calls and job phases of a run, each in the order of their start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Journal {
    pub statements: Vec<ScriptedStatement>,
    pub exchanges: Vec<Exchange>,
    /// The phases of the latest schema change or resharding, by their names in SHOW JOBS.
    pub phases: Vec<PhaseStart>,
    /// When a standby replaced its source.
    pub promoted_at: Option<u64>,
    /// How long the standby's monitor waits for its source; `None` if no standby is deployed.
    pub promotion_timeout: Option<u64>,
    pub has_residency_rule: bool,
    /// The most tables that existed at once, apart from the cursors of change feeds.
    pub table_count: usize,
    /// Whether a secondary index exists at some time.
    pub has_index: bool,
    /// The successive shard keys of the oldest table.
    pub shard_keys: Vec<String>,
    pub end: u64,
}

/// One statement of a named client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ScriptedStatement {
    pub client: String,
    pub text: String,
    pub started_at: u64,
    /// The start of the statement's transaction block, or else of the statement itself.
    pub block_started_at: u64,
    pub ended_at: Option<u64>,
    pub ending: Ending,
}

/// How a statement ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub enum Ending {
    #[default]
    Committed,
    /// The statement succeeded, and its transaction is still open.
    InBlock,
    Rows(Vec<Cells>),
    Error,
    TimedOut,
}

/// A gateway's request to a shard, and the reply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Exchange {
    pub client: String,
    pub shard: usize,
    pub kind: ExchangeKind,
    /// The event in which the request was first sent.
    pub send_seq: u32,
    pub sent_at: u64,
    /// When the shard sent its reply.
    pub served_at: Option<u64>,
    /// When the reply reached the gateway.
    pub answered_at: Option<u64>,
    pub request_rows: Vec<Cells>,
    pub reply_rows: Vec<Cells>,
    pub is_refused: bool,
    /// Whether the request changes more than `request_rows` shows, as a deletion does.
    pub has_unlisted_writes: bool,
    /// The shard's term of a resharding's checksum.
    pub checksum: Option<u64>,
}

/// The outcome of a resharding's comparison of its copies with their originals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verification {
    /// When the last shard had computed its checksum.
    pub at: u64,
    pub is_match: bool,
}

/// The purpose of a request, as far as a diagram tells them apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum ExchangeKind {
    Read,
    Write,
    /// Reads the rows that a resharding has to copy.
    Export,
    Import,
    /// Reads the change feed.
    Changes,
    Verify,
    /// Places the write barrier of a cut-over.
    Hold,
    Backfill,
    #[default]
    Other,
}

/// The moment at which a job entered a phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PhaseStart {
    pub name: &'static str,
    pub at: u64,
}

impl Journal {
    /// `None` if the run is endless or too long.
    #[must_use]
    pub fn of(session: &Session, cluster: usize) -> Option<Self> {
        if session.is_endless() || session.event_count() > MAX_EVENTS {
            return None;
        }
        let mut journal = Self::default();
        let nodes = session.cluster_nodes::<Process>(cluster);
        let events = session.trace().since(0).filter(|event| nodes.contains(event.node));
        let events: Vec<_> = events.collect();
        for event in &events {
            journal.end = event.at.0;
            if let Some(payload) = traced(event) {
                journal.record(payload, event.at.0);
            }
        }
        journal.exchanges = pair_calls(&events).iter().map(Exchange::new).collect();
        Some(journal)
    }

    /// When the job entered the phase with this name, if it ever does.
    #[must_use]
    pub fn phase_start(&self, name: &str) -> Option<u64> {
        self.phases.iter().find(|phase| phase.name == name).map(|phase| phase.at)
    }

    pub fn exchanges_of(&self, kind: ExchangeKind) -> impl Iterator<Item = &Exchange> {
        self.exchanges.iter().filter(move |exchange| exchange.kind == kind)
    }

    /// The first verification. Each shard adds its originals and subtracts its copies, so the terms
    /// of all shards cancel out if the two agree.
    #[must_use]
    pub fn verification(&self) -> Option<Verification> {
        let mut first_by_shard = BTreeMap::new();
        for request in self.exchanges_of(ExchangeKind::Verify) {
            first_by_shard.entry(request.shard).or_insert(request);
        }
        let (mut at, mut sum) = (None, 0_u64);
        for request in first_by_shard.into_values() {
            at = at.max(request.served_at);
            sum = sum.wrapping_add(request.checksum?);
        }
        Some(Verification { at: at?, is_match: sum == 0 })
    }

    /// The times at which a standby's monitor received an answer from `shard`, in ascending order.
    #[must_use]
    pub fn probe_answers(&self, shard: usize) -> Vec<u64> {
        let reads = self.exchanges_of(ExchangeKind::Read);
        let probes =
            reads.filter(|read| read.shard == shard && PartId::of_session(&read.client).is_some());
        let mut answers: Vec<_> = probes.filter_map(|probe| probe.answered_at).collect();
        answers.sort_unstable();
        answers
    }

    /// The rows that committed transactions had written to `shard` by `moment`, without their row
    /// IDs. `None` unless the journal knows the contents and the outcome of every such write.
    #[must_use]
    pub fn committed_rows(&self, shard: usize, moment: u64) -> Option<Vec<Cells>> {
        let is_applied = |write: &&Exchange| {
            let is_served = write.served_at.is_some_and(|at| at <= moment);
            let has_effect = write.has_unlisted_writes || !write.request_rows.is_empty();
            write.shard == shard && is_served && has_effect && !write.is_refused
        };
        let mut rows = Vec::<&Cells>::new();
        for write in self.exchanges_of(ExchangeKind::Write).filter(is_applied) {
            if !self.is_committed(write)? {
                continue;
            }
            if write.has_unlisted_writes {
                return None;
            }
            for row in &write.request_rows {
                match rows.iter_mut().find(|earlier| earlier.last() == row.last()) {
                    Some(earlier) => *earlier = row,
                    None => rows.push(row),
                }
            }
        }
        Some(rows.into_iter().map(|row| without_row_id(row)).collect())
    }

    /// The last statement of the transaction that made `call`; `None` unless that is scripted.
    #[must_use]
    pub fn transaction_end(&self, call: &Exchange) -> Option<&ScriptedStatement> {
        let own = || self.statements.iter().filter(|statement| statement.client == call.client);
        let caller = own().rfind(|statement| statement.started_at <= call.sent_at)?;
        own().rfind(|statement| statement.block_started_at == caller.block_started_at)
    }

    /// Whether the transaction that made `write` ever commits; `None` if its client never learns.
    #[must_use]
    pub fn is_committed(&self, write: &Exchange) -> Option<bool> {
        let last = self.transaction_end(write)?;
        last.ended_at?;
        match last.ending {
            Ending::Committed | Ending::Rows(_) => {
                Some(!starts_with_keyword(&last.text, &["rollback", "abort"]))
            }
            Ending::InBlock | Ending::Error => Some(false),
            Ending::TimedOut => None,
        }
    }

    fn record_schema(&mut self, catalog: &Catalog) {
        let tables = || catalog.tables.values().filter(|table| !is_cursor_table(table));
        self.table_count = self.table_count.max(tables().count());
        self.has_index |= tables().flat_map(|table| &table.indexes).any(|index| !index.primary);
        if let Some(oldest) = tables().min_by_key(|table| table.created_at) {
            let key = oldest.format_column_names(&oldest.sharding.columns);
            if self.shard_keys.last() != Some(&key) {
                self.shard_keys.push(key);
            }
        }
    }

    fn record(&mut self, event: &SqlEvent, at: u64) {
        match event {
            SqlEvent::Started { client, text } => {
                let previous = self.statements.iter().rfind(|own| *own.client == **client);
                let open_block = previous.filter(|previous| previous.ending == Ending::InBlock);
                let block_started_at = open_block.map_or(at, |open| open.block_started_at);
                self.statements.push(ScriptedStatement {
                    client: (**client).into(),
                    text: abbreviate(text, MAX_STATEMENT_CHARS),
                    started_at: at,
                    block_started_at,
                    ..ScriptedStatement::default()
                });
            }
            SqlEvent::Deployed(part) if !part.is_tombstone => {
                let timeout = part.footprint().replaces_source_after.map(|timeout| timeout.0);
                self.promotion_timeout = self.promotion_timeout.or(timeout);
                self.has_residency_rule |= part.kind().command.keyword == RESIDENCY_COMMAND;
            }
            SqlEvent::Completed(outcome) => {
                if let Some(catalog) = &outcome.catalog {
                    self.record_schema(catalog);
                }
                let latest = self.statements.iter_mut().rfind(|own| *own.client == *outcome.client);
                let Some(statement) = latest else { return };
                statement.ended_at = Some(at);
                statement.ending = match &outcome.result {
                    _ if outcome.is_timed_out() => Ending::TimedOut,
                    StatementResult::Done(_) if outcome.in_block => Ending::InBlock,
                    StatementResult::Done(reply) if reply.columns.is_empty() => Ending::Committed,
                    StatementResult::Done(reply) => Ending::Rows(format_rows(reply.rows.iter())),
                    _ => Ending::Error,
                };
            }
            SqlEvent::Job { progress, starts_phase: true, .. } => {
                if self.phase_start("succeeded").is_some() {
                    self.phases.clear();
                }
                self.phases.push(PhaseStart { name: progress.phase.name(), at });
            }
            SqlEvent::Part(_, payload) if payload.kind() == "standby-promoted" => {
                self.promoted_at = Some(at);
            }
            _ => {}
        }
    }
}

impl Exchange {
    fn new(paired: &Call<'_>) -> Self {
        let call = paired.request;
        let response = paired.reply.map(|reply| &reply.response);
        let (kind, writes): (_, &[TableWrite]) = match &call.request {
            ShardRequest::Run { .. } | ShardRequest::LookUp { .. } => (ExchangeKind::Read, &[]),
            ShardRequest::Write { writes, .. } => (ExchangeKind::Write, &writes[..]),
            ShardRequest::Modify(_) => (ExchangeKind::Write, &[]),
            ShardRequest::Export { .. } => (ExchangeKind::Export, &[]),
            ShardRequest::Import(writes) => (ExchangeKind::Import, &writes[..]),
            ShardRequest::Changes { .. } => (ExchangeKind::Changes, &[]),
            ShardRequest::Verify { .. } => (ExchangeKind::Verify, &[]),
            ShardRequest::Hold(_) => (ExchangeKind::Hold, &[]),
            ShardRequest::Backfill(writes) => (ExchangeKind::Backfill, &writes[..]),
            _ => (ExchangeKind::Other, &[]),
        };
        let entries = writes.iter().flat_map(|write| &write.rows);
        let request_rows = format_rows(entries.clone().filter_map(|entry| entry.write.row()));
        let is_modification = matches!(call.request, ShardRequest::Modify(_));
        Self {
            client: (*call.context.txn.client).into(),
            shard: call.shard.index(),
            kind,
            send_seq: paired.first_send.seq,
            sent_at: paired.first_send.at.0,
            served_at: paired.served_at,
            answered_at: paired.inbound.arrived_at,
            has_unlisted_writes: is_modification || entries.count() > request_rows.len(),
            request_rows,
            reply_rows: response.map_or_default(reply_rows),
            is_refused: matches!(response, Some(ShardResponse::Failed(_))),
            checksum: match response {
                Some(ShardResponse::Checksum(checksum)) => Some(*checksum),
                _ => None,
            },
        }
    }
}

fn reply_rows(response: &ShardResponse) -> Vec<Cells> {
    match response {
        ShardResponse::Rows(rows) | ShardResponse::Page { rows, .. } => format_rows(rows.iter()),
        ShardResponse::PartialAggregates(block) => {
            block.rows().take(MAX_ROWS).map(format_row).collect()
        }
        ShardResponse::Changes { changes, .. } => {
            format_rows(changes.iter().filter_map(|change| change.after.row()))
        }
        _ => Vec::new(),
    }
}

fn format_rows<'r>(rows: impl Iterator<Item = &'r Row>) -> Vec<Cells> {
    rows.take(MAX_ROWS).map(|row| format_row(row)).collect()
}

/// The first columns, and the last one, which in a stored row is the row ID.
fn format_row(values: &[Value]) -> Cells {
    let Some((last, others)) = values.split_last() else { return Cells::new() };
    others.iter().take(MAX_COLUMNS).chain([last]).map(format_cell).collect()
}

/// The visible columns of a stored row.
#[must_use]
pub fn without_row_id(cells: &[String]) -> Cells {
    cells[..cells.len().saturating_sub(1)].to_vec()
}
