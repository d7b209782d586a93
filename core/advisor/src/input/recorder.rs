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
use super::template::{Bindings, Slot, parameterize};
use crate::model::{Call, Template};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;

const MAX_SAMPLED_TRANSACTIONS: usize = 5_000;
const MAX_SAMPLE_BYTES: usize = 6 << 20;
/// A sampled transaction records no further calls once it has exceeded this size.
const MAX_TRANSACTION_BYTES: usize = 128 << 10;
const MAX_SESSIONS: usize = 4_096;
const MAX_TEMPLATES: usize = 20_000;
const MAX_TEMPLATE_BYTES: usize = 32 << 20;
const MAX_CACHE_ENTRIES: usize = 2_048;
const MAX_CACHED_SQL_BYTES: usize = 8 << 10;
const MAX_DDL_BYTES: usize = 4 << 20;
/// The template that counts the calls of all templates beyond the limits. It is not valid SQL, so
/// those calls are reported as not understood.
pub(super) const OVERFLOW_TEMPLATE: &str = "(further statements, too many to keep)";

/// A log entry, or a row of statement counters.
#[derive(Default)]
pub(super) struct Event<'t> {
    pub(super) sql: &'t str,
    pub(super) syntax: Syntax,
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

/// The position in the log of a transaction's first call, and the transaction's calls.
pub(super) type Transaction = (u64, Vec<Call>);

/// The workload of one file, or of several merged ones.
pub(super) struct Recording {
    pub(super) templates: Vec<Template>,
    pub(super) sample: Sampler<Transaction>,
    pub(super) is_traced: bool,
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
        self.templates.iter().fold(0, |sum, it| sum.saturating_add(it.calls))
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
    is_autocommit_off: bool,
    transaction_id: String,
    open: Option<OpenTransaction>,
    /// The template of the last statement, if its duration is still to be logged.
    untimed: Option<usize>,
}

struct OpenTransaction {
    /// The priority that the sampler drew; `None` if the transaction is not sampled.
    priority: Option<u64>,
    /// The position in the log of the first call.
    position: u64,
    calls: Vec<Call>,
    bytes: usize,
}

impl Session {
    fn close(&mut self, sample: &mut Sampler<Transaction>) {
        if let Some(OpenTransaction { priority: Some(priority), position, calls, bytes }) =
            self.open.take()
            && !calls.is_empty()
        {
            sample.insert(priority, bytes, (position, calls));
        }
    }
}

impl OpenTransaction {
    fn push(&mut self, template: usize, slots: &[Slot], event: &Event<'_>) {
        if self.priority.is_none() || self.bytes > MAX_TRANSACTION_BYTES {
            return;
        }
        let mut bindings = event.bindings.map(|it| it()).unwrap_or_default();
        let arguments = slots.iter().map(|slot| match slot {
            Slot::Literal(text) => Some(text.clone()),
            Slot::Placeholder(name) => bindings.remove(name),
        });
        if let Some(arguments) = arguments.collect::<Option<Vec<_>>>() {
            // The overheads are fixed so that all platforms draw the same sample.
            self.bytes += 32 + arguments.iter().map(|it| 24 + it.len()).sum::<usize>();
            self.calls.push(Call { template, arguments });
        }
    }
}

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

/// Builds a `Recording` from the events of one file.
#[derive(Default)]
pub(super) struct Recorder {
    pub(super) recording: Recording,
    /// The definitions found in the log. They serve as the schema if no file has one.
    pub(super) logged_ddl: String,
    position: u64,
    /// Template numbers by SQL; `None` for queries on the catalog.
    numbers: BTreeMap<String, Option<usize>>,
    template_bytes: usize,
    /// Saves scanning a prepared statement on each call.
    cache: BTreeMap<String, (usize, Rc<[Slot]>)>,
    /// The queries of PREPARE by name.
    prepared: BTreeMap<String, String>,
    sessions: BTreeMap<String, Session>,
}

impl Recorder {
    pub(super) fn record(&mut self, event: &Event<'_>) {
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
        if let Some(template) = session.untimed {
            add_counters(
                &mut self.recording.templates[template],
                0,
                event.total_ms,
                event.total_rows,
            );
        }
        if event.transaction.is_empty() && !session.is_in_block && !session.is_autocommit_off {
            session.close(&mut self.recording.sample);
        }
        if self.sessions.len() >= MAX_SESSIONS {
            self.close_sessions();
        }
        self.sessions.insert(name, session);
    }

    /// Adds a duration that was logged after its statement.
    pub(super) fn record_duration(&mut self, session: &str, ms: Option<f64>) {
        if let Some(template) = self.sessions.get_mut(session).and_then(|it| it.untimed.take()) {
            add_counters(&mut self.recording.templates[template], 0, ms, None);
        }
    }

    /// Ends all open transactions and forgets their sessions.
    pub(super) fn close_sessions(&mut self) {
        take(&mut self.sessions).values_mut().for_each(|it| it.close(&mut self.recording.sample));
    }

    fn record_statement(&mut self, sql: &str, event: &Event<'_>, session: &mut Session) {
        let Some(statement) = classify(sql, event.syntax) else { return };
        match statement {
            Statement::Query(query) => self.record_query(query, event, session),
            Statement::Prepare { query, .. } if event.calls.is_some() => {
                self.record_query(query, event, session);
            }
            _ if event.calls.is_some() => {}
            Statement::Prepare { name, query } if self.prepared.len() < MAX_CACHE_ENTRIES => {
                self.prepared.insert(name.into(), query.into());
            }
            Statement::Execute { name, arguments } => {
                let query = self.prepared.get(name).cloned().unwrap_or_else(|| sql.into());
                let arguments = event.syntax.scan(arguments).list().unwrap_or_default();
                let bindings = || {
                    (1..)
                        .zip(&arguments)
                        .map(|(number, it)| (format!("${number}"), String::from(*it)))
                        .collect()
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
        let Some((template, slots)) = self.resolve(sql, event.syntax) else { return };
        let recording = &mut self.recording;
        add_counters(&mut recording.templates[template], event.calls.unwrap_or(1), None, None);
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

    /// The number of a statement's template and the origin of each argument; `None` if the
    /// statement is not a query of the application.
    fn resolve(&mut self, sql: &str, syntax: Syntax) -> Option<(usize, Rc<[Slot]>)> {
        if let Some(cached) = self.cache.get(sql) {
            return Some(cached.clone());
        }
        let (template, slots) = parameterize(sql, syntax);
        let is_prepared = slots.iter().any(|it| matches!(it, Slot::Placeholder(_)));
        let resolved = (self.number(template)?, Rc::from(slots));
        if is_prepared && self.cache.len() < MAX_CACHE_ENTRIES && sql.len() <= MAX_CACHED_SQL_BYTES
        {
            self.cache.insert(sql.into(), resolved.clone());
        }
        Some(resolved)
    }

    fn number(&mut self, mut sql: String) -> Option<usize> {
        if let Some(number) = self.numbers.get(&sql) {
            return *number;
        }
        let is_wanted = is_application_query(&sql);
        if self.numbers.len() >= MAX_TEMPLATES || self.template_bytes > MAX_TEMPLATE_BYTES {
            sql = is_wanted.then(|| OVERFLOW_TEMPLATE.into())?;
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
