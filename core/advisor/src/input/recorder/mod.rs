//! Counts the statements of one file by template, and samples its transactions.
//!
//! The readers of the formats report each entry as an `Event`. The recorder reduces its statements
//! to templates and counts them. Counts do not show which values occur together, so it also keeps a
//! uniform sample of whole transactions with their arguments.
//!
//! A log interleaves its sessions, so each session has its own open transaction. For example, if
//! session A logs BEGIN and an UPDATE, B logs a SELECT, and A logs an INSERT and COMMIT, there are
//! two transactions: B's SELECT alone, and A's UPDATE with its INSERT.
//!
//! `session` follows the transactions of one connection, `prepared` finds the query of an EXECUTE,
//! and `templates` numbers the templates.

mod prepared;
mod session;
mod templates;

pub(super) use templates::OVERFLOW_TEMPLATE;

use super::sampler::Sampler;
use super::scanner::Syntax;
use super::statement::{Statement, classify, defines_schema, split};
use super::template::Bindings;
use crate::model::{Call, Template};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;
use prepared::PreparedStatements;
use session::{OpenTransaction, Session};
use templates::{ResolvedQuery, TemplateIndex};

// These limits bound the memory that a log of any length can take.
const MAX_SAMPLED_TRANSACTIONS: usize = 5_000;
const MAX_SAMPLE_BYTES: usize = 6 << 20;
/// At this number of sessions, `evict_sessions` makes room.
const MAX_SESSIONS: usize = 4_096;
const MAX_DDL_BYTES: usize = 4 << 20;

/// A log entry, or a row of statement counters.
#[derive(Default)]
pub(super) struct Event<'t> {
    /// One or more statements.
    pub(super) sql: &'t str,
    pub(super) syntax: Syntax,
    /// Identifies the connection. Empty if the file does not tell connections apart.
    pub(super) session: &'t str,
    /// The log's transaction ID. Empty if only BEGIN and COMMIT delimit transactions.
    pub(super) transaction: &'t str,
    /// Starts with an ISO 8601 timestamp, if known.
    pub(super) time: &'t str,
    /// Produces the values of the placeholders. It is called only for queries.
    pub(super) bindings: Option<&'t dyn Fn() -> Bindings>,
    /// The number of calls in a row of counters; `None` for a log entry.
    pub(super) calls: Option<u64>,
    pub(super) total_ms: Option<f64>,
    pub(super) total_rows: Option<u64>,
}

/// A sampled transaction.
pub(super) struct Transaction {
    /// The `Event::time` of the first call.
    pub(super) time: String,
    /// A hash of the time, the statements and their arguments.
    pub(super) content_hash: u64,
    pub(super) calls: Vec<Call>,
}

/// The workload of one file, or of several merged ones.
pub(super) struct Recording {
    pub(super) templates: Vec<Template>,
    pub(super) sample: Sampler<Transaction>,
    /// Whether the file is a log of individual calls.
    pub(super) is_traced: bool,
    /// Whether the sampled values are keyed pseudonyms.
    pub(super) has_keyed_pseudonyms: bool,
    /// Whether the calls may be those of tests or of only one client, so that their rate says
    /// nothing about the server's traffic.
    pub(super) has_unrepresentative_rate: bool,
    /// `None` if no entry has a timestamp.
    pub(super) times: Option<TimeRange>,
}

/// The earliest and the latest timestamp of a log. They are in ISO 8601, and so can be compared as
/// text.
pub(super) struct TimeRange {
    pub(super) first: String,
    pub(super) last: String,
}

impl Default for Recording {
    fn default() -> Self {
        Self {
            templates: Vec::new(),
            sample: Sampler::new(MAX_SAMPLED_TRANSACTIONS, MAX_SAMPLE_BYTES),
            is_traced: false,
            has_keyed_pseudonyms: false,
            has_unrepresentative_rate: false,
            times: None,
        }
    }
}

impl Recording {
    pub(super) fn calls(&self) -> u64 {
        self.templates.iter().fold(0, |sum, template| sum.saturating_add(template.calls))
    }

    fn observe_time(&mut self, time: &str) {
        if time.is_empty() {
            return;
        }
        let times =
            self.times.get_or_insert_with(|| TimeRange { first: time.into(), last: time.into() });
        if time < times.first.as_str() {
            times.first = time.into();
        } else if time > times.last.as_str() {
            times.last = time.into();
        }
    }
}

/// An amount to add to the totals of a template.
#[derive(Clone, Copy, Default)]
pub(super) struct Usage {
    calls: u64,
    ms: Option<f64>,
    rows: Option<u64>,
}

impl Usage {
    /// The totals that `template` has so far.
    pub(super) fn of(template: &Template) -> Self {
        Self { calls: template.calls, ms: template.total_ms, rows: template.total_rows }
    }

    /// The template's time and rows stay `None` until some entry reports them.
    pub(super) fn add_to(self, template: &mut Template) {
        template.calls = template.calls.saturating_add(self.calls);
        if let Some(ms) = self.ms {
            *template.total_ms.get_or_insert(0.0) += ms;
        }
        if let Some(rows) = self.rows {
            template.total_rows = Some(rows.saturating_add(template.total_rows.unwrap_or(0)));
        }
    }
}

/// Builds a `Recording` from the events of one file.
#[derive(Default)]
pub(super) struct Recorder {
    pub(super) recording: Recording,
    /// The definitions found in the log. They serve as the schema if no file has one.
    pub(super) logged_ddl: String,
    index: TemplateIndex,
    prepared: PreparedStatements,
    sessions: BTreeMap<String, Session>,
}

impl Recorder {
    /// Counts the statements of an event, and adds them to their session's open transaction.
    pub(super) fn record(&mut self, event: &Event<'_>) {
        // The session leaves the map for now, so that it can be borrowed together with `self`.
        let (name, mut session) = self
            .sessions
            .remove_entry(event.session)
            .unwrap_or_else(|| (event.session.into(), Session::default()));
        if session.transaction_id != event.transaction {
            session.close(&mut self.recording.sample);
            session.transaction_id = event.transaction.into();
        }
        session.awaiting_duration = None;
        for sql in split(event.sql, event.syntax) {
            self.record_statement(sql, event, &mut session);
        }
        // An event has one duration, even if it has several statements. Its last query gets it.
        if let Some(number) = session.awaiting_duration {
            let template = &mut self.recording.templates[number];
            Usage { calls: 0, ms: event.total_ms, rows: event.total_rows }.add_to(template);
        }
        // If the event had its duration, a later one belongs to a statement that was not logged.
        if event.total_ms.is_some() {
            session.awaiting_duration = None;
        }
        // If the log has transaction IDs, the transaction ends only when the ID changes.
        if event.transaction.is_empty() && session.commits_each_statement() {
            session.close(&mut self.recording.sample);
        }
        if self.sessions.len() >= MAX_SESSIONS {
            self.evict_sessions();
        }
        self.sessions.insert(name, session);
    }

    /// Adds a duration that was logged after its statement.
    pub(super) fn record_duration(&mut self, session: &str, ms: Option<f64>) {
        let Some(session) = self.sessions.get_mut(session) else { return };
        if let Some(number) = session.awaiting_duration.take() {
            let template = &mut self.recording.templates[number];
            Usage { ms, ..Usage::default() }.add_to(template);
        }
    }

    /// Forgets all calls so far. A BEGIN or a SET autocommit still applies to the following ones.
    pub(super) fn discard_calls(&mut self) {
        self.recording = Recording::default();
        self.index = TemplateIndex::default();
        for session in self.sessions.values_mut() {
            session.open = None;
            session.awaiting_duration = None;
        }
    }

    /// Ends all open transactions and forgets their sessions.
    pub(super) fn close_sessions(&mut self) {
        for session in take(&mut self.sessions).values_mut() {
            session.close(&mut self.recording.sample);
        }
    }

    /// Forgets the sessions outside a transaction block, most of which have long disconnected. The
    /// others go only if that frees too little, because their transactions would be split.
    fn evict_sessions(&mut self) {
        self.sessions.retain(|_, session| {
            let is_idle = session.commits_each_statement();
            if is_idle {
                session.close(&mut self.recording.sample);
            }
            !is_idle
        });
        if self.sessions.len() > MAX_SESSIONS / 2 {
            self.close_sessions();
        }
    }

    fn record_statement(&mut self, sql: &str, event: &Event<'_>, session: &mut Session) {
        let Some(statement) = classify(sql, event.syntax) else { return };
        let is_counter = event.calls.is_some();
        match statement {
            Statement::Query(query) => self.record_query(query, event, session),
            // `pg_stat_statements` counts the executions of a prepared statement under its PREPARE.
            Statement::Prepare { query, .. } if is_counter => {
                self.record_query(query, event, session);
            }
            // `classify` also probes the cells of CSV files, where `table` is too common a word.
            Statement::Unknown => {
                let mut tokens = event.syntax.scan(sql);
                if tokens.eat("table") {
                    self.record_query(&format!("select * from {}", tokens.rest()), event, session);
                }
            }
            // Counters are in no order, so their BEGIN and COMMIT delimit nothing.
            _ if is_counter => {}
            Statement::Prepare { name, query } => self.prepared.insert(event.session, name, query),
            Statement::Execute { name, arguments } => {
                // If the query is not known, the EXECUTE itself is counted, provided that its
                // arguments make it look like a call of the application.
                let query = String::from(self.prepared.get(event.session, name).unwrap_or(sql));
                let arguments = event.syntax.scan(arguments).list().unwrap_or_default();
                let bindings = || {
                    let placeholders = (1..).map(|number| format!("${number}"));
                    placeholders.zip(arguments.iter().copied().map(String::from)).collect()
                };
                self.record_query(&query, &Event { bindings: Some(&bindings), ..*event }, session);
            }
            Statement::Begin | Statement::End => {
                session.close(&mut self.recording.sample);
                session.is_in_block = statement == Statement::Begin;
            }
            Statement::Autocommit(is_on) => session.is_autocommit_off = !is_on,
            Statement::Definition
                if self.logged_ddl.len() < MAX_DDL_BYTES && defines_schema(sql, event.syntax) =>
            {
                self.logged_ddl.extend([sql, "\n;"]);
            }
            // A definition gets here if it is over the limit or not of the schema.
            Statement::Definition | Statement::Utility => {}
        }
    }

    fn record_query(&mut self, sql: &str, event: &Event<'_>, session: &mut Session) {
        let recording = &mut self.recording;
        let resolved = self.index.resolve(sql, event.syntax, &mut recording.templates);
        let Some(ResolvedQuery { template, slots }) = resolved else { return };
        let calls = event.calls.unwrap_or(1);
        Usage { calls, ..Usage::default() }.add_to(&mut recording.templates[template]);
        recording.observe_time(event.time);
        session.awaiting_duration = Some(template);
        let open = session.open.get_or_insert_with(|| OpenTransaction::new(event.time));
        open.push(template, &recording.templates[template].sql, &slots, event);
    }
}
