//! Counts the statements of one file by template, and samples its transactions.
//!
//! The readers of the formats report each entry as an `Event`. The recorder reduces its statements
//! to templates and counts them. Counts do not show which values occur together, so it also keeps a
//! uniform sample of whole transactions with their arguments.
//!
//! A log interleaves its sessions, so each session has its own open transaction. For example, if
//! session A logs BEGIN and an UPDATE, B logs a SELECT, and A logs an INSERT and COMMIT, there are
//! two transactions: B's SELECT alone, and A's UPDATE with its INSERT.

use super::sampler::Sampler;
use super::scanner::Syntax;
use super::statement::{Statement, classify, defines_schema, is_application_query, split};
use super::template::{Bindings, Parameterized, Slot, parameterize};
use crate::model::{Call, Template};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;

// These limits bound the memory that a log of any length can take.
const MAX_SAMPLED_TRANSACTIONS: usize = 5_000;
const MAX_SAMPLE_BYTES: usize = 6 << 20;
/// A sampled transaction records no further calls once it has exceeded this size.
const MAX_TRANSACTION_BYTES: usize = 128 << 10;
/// At this number of sessions, all are forgotten. Most will have disconnected long before.
const MAX_SESSIONS: usize = 4_096;
const MAX_TEMPLATES: usize = 20_000;
const MAX_TEMPLATE_BYTES: usize = 32 << 20;
const MAX_CACHE_ENTRIES: usize = 2_048;
const MAX_CACHED_SQL_BYTES: usize = 8 << 10;
const MAX_DDL_BYTES: usize = 4 << 20;

// The estimated memory of a call and of an argument, besides their text. These are fixed instead of
// measured, so that all platforms draw the same sample.
const CALL_OVERHEAD_BYTES: usize = 32;
const ARGUMENT_OVERHEAD_BYTES: usize = 24;
/// The template that counts the calls of all templates beyond the limits. It is not valid SQL, so
/// those calls are reported as not understood.
pub(super) const OVERFLOW_TEMPLATE: &str = "(further statements, too many to keep)";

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
    /// Produces the values of the placeholders. It is called only for sampled statements.
    pub(super) bindings: Option<&'t dyn Fn() -> Bindings>,
    /// The number of calls in a row of counters; `None` for a log entry.
    pub(super) calls: Option<u64>,
    pub(super) total_ms: Option<f64>,
    pub(super) total_rows: Option<u64>,
}

/// A sampled transaction.
pub(super) struct Transaction {
    /// The position in the log of the first call.
    pub(super) position: u64,
    pub(super) calls: Vec<Call>,
}

/// The workload of one file, or of several merged ones.
pub(super) struct Recording {
    pub(super) templates: Vec<Template>,
    pub(super) sample: Sampler<Transaction>,
    /// Whether the file is a log of individual calls.
    pub(super) is_traced: bool,
    /// The earliest and the latest timestamp, or empty. ISO 8601 timestamps can be compared as
    /// text.
    pub(super) first_time: String,
    pub(super) last_time: String,
}

impl Default for Recording {
    fn default() -> Self {
        Self {
            templates: Vec::new(),
            sample: Sampler::new(MAX_SAMPLED_TRANSACTIONS, MAX_SAMPLE_BYTES),
            is_traced: false,
            first_time: String::new(),
            last_time: String::new(),
        }
    }
}

impl Recording {
    pub(super) fn calls(&self) -> u64 {
        self.templates.iter().fold(0, |sum, template| sum.saturating_add(template.calls))
    }

    fn observe_time(&mut self, time: &str) {
        if !time.is_empty() && (self.first_time.is_empty() || *time < *self.first_time) {
            self.first_time = time.into();
        }
        if *time > *self.last_time {
            self.last_time = time.into();
        }
    }
}

/// The transaction state of one database connection in the log.
#[derive(Default)]
struct Session {
    /// Whether the session is between BEGIN and COMMIT or ROLLBACK.
    is_in_block: bool,
    /// Set by MySQL's `SET autocommit = 0`, after which a transaction needs no BEGIN.
    is_autocommit_off: bool,
    transaction_id: String,
    open: Option<OpenTransaction>,
    /// The template of the last statement, if its duration is still to be logged.
    untimed: Option<usize>,
}

/// A transaction whose end the log has not shown yet.
struct OpenTransaction {
    /// The priority that the sampler drew; `None` if the transaction is not sampled.
    priority: Option<u64>,
    /// The position in the log of the first call.
    position: u64,
    calls: Vec<Call>,
    /// The estimated memory of `calls`.
    bytes: usize,
}

impl Session {
    /// Ends the open transaction, if any, and offers it to the sample.
    fn close(&mut self, sample: &mut Sampler<Transaction>) {
        if let Some(OpenTransaction { priority: Some(priority), position, calls, bytes }) =
            self.open.take()
            && !calls.is_empty()
        {
            sample.insert(priority, bytes, Transaction { position, calls });
        }
    }
}

impl OpenTransaction {
    /// Adds a call, unless the log lacks the value of one of its placeholders.
    fn push(&mut self, template: usize, slots: &[Slot], event: &Event<'_>) {
        if self.priority.is_none() || self.bytes > MAX_TRANSACTION_BYTES {
            return;
        }
        let mut bindings = event.bindings.map(|produce| produce()).unwrap_or_default();
        let arguments = slots.iter().map(|slot| match slot {
            Slot::Literal(text) => Some(text.clone()),
            Slot::Placeholder(name) => bindings.remove(name),
        });
        if let Some(arguments) = arguments.collect::<Option<Vec<_>>>() {
            let sizes = arguments.iter().map(|argument| ARGUMENT_OVERHEAD_BYTES + argument.len());
            self.bytes += CALL_OVERHEAD_BYTES + sizes.sum::<usize>();
            self.calls.push(Call { template, arguments });
        }
    }
}

/// Adds to a template's totals. Its time and rows stay `None` until some entry reports them.
pub(super) fn add_counters(
    template: &mut Template,
    calls: u64,
    ms: Option<f64>,
    rows: Option<u64>,
) {
    template.calls = template.calls.saturating_add(calls);
    if let Some(ms) = ms {
        *template.total_ms.get_or_insert(0.0) += ms;
    }
    if let Some(rows) = rows {
        template.total_rows = Some(rows.saturating_add(template.total_rows.unwrap_or(0)));
    }
}

/// A statement of the log, reduced to its template.
#[derive(Clone)]
struct ResolvedQuery {
    /// Index into `Recording::templates`.
    template: usize,
    /// The origin of each argument.
    slots: Rc<[Slot]>,
}

/// Builds a `Recording` from the events of one file.
#[derive(Default)]
pub(super) struct Recorder {
    pub(super) recording: Recording,
    /// The definitions found in the log. They serve as the schema if no file has one.
    pub(super) logged_ddl: String,
    /// The number of queries seen so far.
    position: u64,
    /// Template numbers by SQL; `None` for queries on the catalog.
    numbers: BTreeMap<String, Option<usize>>,
    /// The total length of the keys of `numbers`.
    template_bytes: usize,
    /// Statements with placeholders, by their logged text. Such a text recurs with every call, so
    /// it is scanned only once.
    cache: BTreeMap<String, ResolvedQuery>,
    /// The queries of PREPARE by name.
    prepared: BTreeMap<String, String>,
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
        session.untimed = None;
        for sql in split(event.sql, event.syntax) {
            self.record_statement(sql, event, &mut session);
        }
        // An event has one duration, even if it has several statements. Its last query gets it.
        if let Some(number) = session.untimed {
            let template = &mut self.recording.templates[number];
            add_counters(template, /* calls */ 0, event.total_ms, event.total_rows);
        }
        let commits_implicitly =
            event.transaction.is_empty() && !session.is_in_block && !session.is_autocommit_off;
        if commits_implicitly {
            session.close(&mut self.recording.sample);
        }
        if self.sessions.len() >= MAX_SESSIONS {
            self.close_sessions();
        }
        self.sessions.insert(name, session);
    }

    /// Adds a duration that was logged after its statement.
    pub(super) fn record_duration(&mut self, session: &str, ms: Option<f64>) {
        let Some(session) = self.sessions.get_mut(session) else { return };
        if let Some(number) = session.untimed.take() {
            let template = &mut self.recording.templates[number];
            add_counters(template, /* calls */ 0, ms, /* rows */ None);
        }
    }

    /// Ends all open transactions and forgets their sessions.
    pub(super) fn close_sessions(&mut self) {
        for session in take(&mut self.sessions).values_mut() {
            session.close(&mut self.recording.sample);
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
            // Counters are in no order, so their BEGIN and COMMIT delimit nothing.
            _ if is_counter => {}
            Statement::Prepare { name, query } if self.prepared.len() < MAX_CACHE_ENTRIES => {
                self.prepared.insert(name.into(), query.into());
            }
            Statement::Execute { name, arguments } => {
                // If the PREPARE came before the start of the log, the EXECUTE itself is counted.
                let query = self.prepared.get(name).cloned().unwrap_or_else(|| sql.into());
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
            _ => {}
        }
    }

    fn record_query(&mut self, sql: &str, event: &Event<'_>, session: &mut Session) {
        let Some(ResolvedQuery { template, slots }) = self.resolve(sql, event.syntax) else {
            return;
        };
        let recording = &mut self.recording;
        let calls = event.calls.unwrap_or(1);
        add_counters(
            &mut recording.templates[template],
            calls,
            /* ms */ None,
            /* rows */ None,
        );
        recording.observe_time(event.time);
        self.position += 1;
        session.untimed = Some(template);
        let begin = || OpenTransaction {
            priority: recording.sample.draw(),
            position: self.position,
            calls: Vec::new(),
            bytes: 0,
        };
        session.open.get_or_insert_with(begin).push(template, &slots, event);
    }

    /// Returns `None` if the statement is not a query of the application.
    fn resolve(&mut self, sql: &str, syntax: Syntax) -> Option<ResolvedQuery> {
        if let Some(cached) = self.cache.get(sql) {
            return Some(cached.clone());
        }
        let Parameterized { template, slots } = parameterize(sql, syntax);
        let is_prepared = slots.iter().any(|slot| matches!(slot, Slot::Placeholder(_)));
        let resolved =
            ResolvedQuery { template: self.template_number(template)?, slots: Rc::from(slots) };
        if is_prepared && self.cache.len() < MAX_CACHE_ENTRIES && sql.len() <= MAX_CACHED_SQL_BYTES
        {
            self.cache.insert(sql.into(), resolved.clone());
        }
        Some(resolved)
    }

    /// Finds or adds a template. Returns `None` if it is not a query of the application.
    fn template_number(&mut self, mut sql: String) -> Option<usize> {
        if let Some(number) = self.numbers.get(&sql) {
            return *number;
        }
        let is_wanted = is_application_query(&sql);
        if self.numbers.len() >= MAX_TEMPLATES || self.template_bytes > MAX_TEMPLATE_BYTES {
            if !is_wanted {
                return None;
            }
            sql = OVERFLOW_TEMPLATE.into();
        }
        let templates = &mut self.recording.templates;
        *self.numbers.entry(sql).or_insert_with_key(|sql| {
            self.template_bytes += sql.len();
            is_wanted.then(|| {
                templates.push(Template { sql: sql.clone(), ..Template::default() });
                templates.len() - 1
            })
        })
    }
}
