//! View models of a database's transactions and row versions. Positions in time are step indexes.

use super::Process;
use super::database::Database;
use super::explain::LockFact;
use super::history::{Fate, History};
use super::level;
use super::machine::{Config, Held};
use super::message::{Came, Met};
use super::step::Step;
use super::verdict::Finding;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_check::isolation::weakest;
pub use shardlab_raft::Role;
use shardlab_runtime::lab::{Site, View};

fn listed<'r>(rows: impl Iterator<Item = (&'r Arc<str>, i64)>) -> String {
    let rows: Vec<String> = rows.map(|(name, value)| format!("{name} = {value}")).collect();
    if rows.is_empty() { String::from("no row") } else { rows.join(", ") }
}

/// A node's state as label-value pairs.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    let process = match process {
        Process::Database(database) => &**database,
        Process::Replica(replica) => {
            let raft = replica.raft();
            let role = format!("{}, term {}", raft.role().word(), raft.term().0);
            lines.push((String::from("Role"), role));
            let Some(database) = replica.database() else {
                let rows = replica.table().rows.iter().map(|(name, value)| (name, *value));
                lines.push((String::from("Committed"), listed(rows)));
                return lines;
            };
            database
        }
        Process::Terminals(terminals) => {
            let waiting = terminals.waiting().to_string();
            return Vec::from([(String::from("Steps that wait for an answer"), waiting)]);
        }
        Process::Clients(clients) => {
            let waiting = clients.waiting().to_string();
            return Vec::from([(String::from("Clients that wait for an answer"), waiting)]);
        }
    };
    lines.push((String::from("Committed"), listed(process.rows())));
    for (name, is_open, waits) in process.sessions() {
        let doing = match waits {
            Some(step) => format!("waits, to {}", step.text()),
            None if is_open => String::from("is in a transaction"),
            None => String::from("is in no transaction"),
        };
        lines.push((String::from(&**name), doing));
    }
    lines
}

/// Describes the durable state of a node that is down.
#[must_use]
pub fn on_disk(config: &Config, held: &Held) -> Option<String> {
    match config {
        Config::Database(_) => Some(listed(held.rows.iter().map(|(name, value)| (name, *value)))),
        Config::Replica(_) => Some(format!("a log up to entry {}", held.log.log.last().index.0)),
        Config::Clients(_) | Config::Terminals(_) => None,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DatabaseFact {
    pub name: String,
    /// Product and level keywords: `mysql repeatable-read`.
    pub rules: (&'static str, &'static str),
    /// In order of first appearance.
    pub sessions: Vec<Arc<str>>,
    /// In order of first execution.
    pub steps: Vec<StepFact>,
    pub transactions: Vec<SpanFact>,
    pub rows: Vec<ChainFact>,
    /// Anomalies, most severe first.
    pub findings: Vec<Finding>,
    pub is_serializable: bool,
    /// The weakest isolation levels that the history violates.
    pub not: Vec<&'static str>,
    /// The latest conflict that aborted a workload client.
    pub conflict: Option<String>,
    /// Numbers of workload clients and of their commits.
    pub clients: Option<(u32, u64)>,
    /// Empty if the database is not replicated.
    pub machines: Vec<MachineFact>,
    pub locks: Vec<LockFact>,
    /// The session with the oldest snapshot, and the first step whose commit it cannot see.
    /// Versions superseded before that step can be garbage-collected.
    pub watermark: Option<(Arc<str>, u32)>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MachineFact {
    pub name: String,
    /// `None` if the node is down.
    pub role: Option<Role>,
    /// Index of the last applied log entry.
    pub applied: u64,
}

fn machines(site: Site<'_, Process>) -> Vec<MachineFact> {
    let of = |node: NodeId| {
        let is_replica = matches!(site.config(node), Some(Config::Replica(_)));
        let replica = match site.machine(node) {
            Some(Process::Replica(replica)) => Some(replica),
            _ => None,
        };
        is_replica.then(|| MachineFact {
            name: site.table().name(node),
            role: replica.map(|it| it.raft().role()),
            applied: replica.map_or(0, |it| it.applied()),
        })
    };
    site.nodes().filter_map(of).collect()
}

/// A transaction's extent, in step indexes.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SpanFact {
    pub session: usize,
    /// The session name, numbered from its second transaction on.
    pub name: String,
    pub from: u32,
    pub until: Option<u32>,
    pub fate: Fate,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StepFact {
    /// Index into `DatabaseView::sessions`.
    pub session: usize,
    /// Index into `DatabaseView::transactions`.
    pub transaction: Option<usize>,
    pub at: Time,
    /// Sequence number of the event that reported the result.
    pub seq: u32,
    pub step: Step,
    pub came: Came,
    pub waited: Vec<Arc<str>>,
    /// The step at which this one completed; `None` while blocked.
    pub until: Option<u32>,
    /// Versions returned, as (row index, version index).
    pub read: Vec<(usize, usize)>,
    pub wrote: Vec<(usize, usize)>,
    /// Versions examined, whether or not they matched the predicate.
    pub saw: Vec<(usize, usize)>,
    pub met: Met,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ChainFact {
    pub name: Arc<str>,
    /// Oldest first.
    pub versions: Vec<VersionFact>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct VersionFact {
    /// `None` for a deletion.
    pub value: Option<i64>,
    /// Transaction index; `None` for an initial version.
    pub by: Option<usize>,
    /// The step that wrote the version.
    pub from: u32,
    /// The step at which the version was committed or rolled back.
    pub settled: Option<u32>,
    /// The step at which a newer version was committed.
    pub until: Option<u32>,
    pub fate: Fate,
}

#[must_use]
pub fn database(view: View<'_, Process>) -> Option<DatabaseFact> {
    let (spec, counts) = (view.spec.kind.get::<Process>()?, view.counts()?);
    let (history, verdict) = (&counts.history, &counts.verdict);
    let mut sessions: Vec<Arc<str>> = Vec::new();
    let mut place = |name: &Arc<str>| {
        sessions.iter().position(|known| known == name).unwrap_or_else(|| {
            sessions.push(name.clone());
            sessions.len() - 1
        })
    };
    let chains = Chains::new(history);
    let steps = history.steps.iter().map(|done| {
        let outcome = &done.outcome;
        StepFact {
            session: place(&outcome.session),
            transaction: done.transaction.map(|at| at as usize),
            at: done.at,
            seq: done.seq,
            step: outcome.step.clone(),
            came: outcome.came.clone(),
            waited: done.waited.clone(),
            until: done.until,
            read: chains.read(history, done),
            wrote: chains.wrote(history, done),
            saw: chains.saw(history, done),
            met: outcome.met.clone(),
        }
    });
    let steps = steps.collect();
    let spans = history.transactions.iter().map(|it| SpanFact {
        session: place(&it.session),
        name: match it.turn {
            1 => String::from(&*it.session),
            turn => format!("{} ({turn})", it.session),
        },
        from: it.from,
        until: it.until,
        fate: it.fate,
    });
    let transactions = spans.collect();
    let (book, word) = level::name(spec.level);
    let open = counts.opener.filter(|_| spec.load.is_none()).and_then(|node| {
        match view.site.machine(node)? {
            Process::Database(database) => Some(&**database),
            Process::Replica(replica) => replica.database(),
            Process::Clients(_) | Process::Terminals(_) => None,
        }
    });
    let (client, why) = &counts.busy.conflict;
    Some(DatabaseFact {
        name: view.spec.name.clone(),
        rules: (book.word(), word),
        sessions,
        steps,
        transactions,
        rows: chains.rows,
        findings: verdict.findings.clone(),
        clients: spec.load.map(|load| (load.clients, counts.busy.committed)),
        not: weakest(&verdict.missed),
        conflict: why.text.as_ref().map(|why| format!("client {}: {why}", client + 1)),
        machines: machines(view.site),
        locks: open.map(Database::locks).unwrap_or_default(),
        watermark: open.and_then(|database| watermark(database, history)),
        is_serializable: !verdict.missed.contains(&"serializable"),
    })
}

fn watermark(database: &Database, history: &History) -> Option<(Arc<str>, u32)> {
    let (holder, above) = database.engine.watermark()?;
    let first = above.iter().filter_map(|id| history.numbered(id.0)?.until).min();
    Some((database.of(holder), first.unwrap_or(history.steps.len() as u32)))
}

struct Chains {
    rows: Vec<ChainFact>,
    /// (row index, version index) for each of `History::versions`.
    places: Vec<(usize, usize)>,
}

impl Chains {
    fn new(history: &History) -> Self {
        let (mut rows, mut places): (Vec<ChainFact>, Vec<(usize, usize)>) =
            (Vec::new(), Vec::new());
        for version in &history.versions {
            let known = rows.iter().position(|row| row.name == version.row);
            let row = known.unwrap_or_else(|| {
                rows.push(ChainFact { name: version.row.clone(), versions: Vec::new() });
                rows.len() - 1
            });
            let by = version.by.map(|by| &history.transactions[by as usize]);
            let ended = by.map_or(Fate::Committed, |by| by.fate);
            let fate = if version.back.is_some() { Fate::Aborted } else { ended };
            let settled = version.back.or(by.map_or(Some(version.from), |by| by.until));
            let versions = &mut rows[row].versions;
            if fate == Fate::Committed {
                let open = |it: &&mut VersionFact| it.fate == Fate::Committed && it.until.is_none();
                for before in versions.iter_mut().filter(open) {
                    before.until = settled;
                }
            }
            places.push((row, versions.len()));
            let (value, by) = (version.value, version.by.map(|by| by as usize));
            let (from, until) = (version.from, None);
            versions.push(VersionFact { value, by, from, settled, until, fate });
        }
        Self { rows, places }
    }

    /// The versions that a step returned.
    fn read(&self, history: &History, done: &super::history::Done) -> Vec<(usize, usize)> {
        let (Some(by), Some(seen)) = (done.transaction, &done.outcome.seen) else {
            return Vec::new();
        };
        let Came::Rows(rows) = &done.outcome.came else { return Vec::new() };
        let answered = seen.iter().filter(|(name, _)| rows.iter().any(|row| row.name == *name));
        let places = answered.filter_map(|(_, number)| history.seen(by, *number));
        places.map(|place| self.places[place]).collect()
    }

    fn saw(&self, history: &History, done: &super::history::Done) -> Vec<(usize, usize)> {
        let seen = done.outcome.seen.iter().flatten();
        let places = seen.filter_map(|(_, number)| history.seen(done.transaction?, *number));
        places.map(|place| self.places[place]).collect()
    }

    fn wrote(&self, history: &History, done: &super::history::Done) -> Vec<(usize, usize)> {
        let Some(by) = done.transaction else { return Vec::new() };
        let wrote = done.outcome.wrote.iter();
        let places = wrote.filter_map(|written| history.seen(by, written.version));
        places.map(|place| self.places[place]).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LineFact {
    pub session: Arc<str>,
    pub step: Step,
    /// The step's index in each database; `None` where it did not run.
    pub cells: Vec<Option<usize>>,
}

/// Aligns the steps of several databases so that equal steps share a line.
#[must_use]
pub fn side_by_side(databases: &[DatabaseFact]) -> Vec<LineFact> {
    let mut lines: Vec<LineFact> = Vec::new();
    for (column, database) in databases.iter().enumerate() {
        let mut next = 0;
        for (place, fact) in database.steps.iter().enumerate() {
            let session = &database.sessions[fact.session];
            let same = |line: &LineFact| {
                line.cells[column].is_none() && line.session == *session && line.step == fact.step
            };
            let at = lines.iter().position(same).unwrap_or_else(|| {
                let cells = alloc::vec![None; databases.len()];
                let (session, step) = (session.clone(), fact.step.clone());
                lines.insert(next, LineFact { session, step, cells });
                next
            });
            lines[at].cells[column] = Some(place);
            next = at + 1;
        }
    }
    lines
}
