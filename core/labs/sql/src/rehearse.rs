//! A statement is tried on a copy of a gateway and its shards, beside the run.
//!
//! In a run, what one node does for one request is one event, which nothing interrupts. The copy knows no network and no time, and
//! whoever waits for it is told how far it has come and may stop it: so a screen learns what a statement takes before it is in the text.

use super::fact::store;
use super::{Process, tell};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Patience, Role, Time};
use shardlab_runtime::lab::View;
pub use shardlab_sql::limit::WORK;
use shardlab_sql::parse::parse;
use shardlab_sql::{Cluster, Dialect, Outcome, Progress, Reply};

/// What a person's statements come to: the last one, or the first that is refused. Nothing if the gateway is off, or if
/// they would wait for somebody.
#[must_use]
pub fn rehearse(
    view: View<'_, Process>,
    (person, text): (&str, &str),
    patience: &'static Patience,
) -> Option<Outcome<Reply>> {
    let (mut gateway, mut shards) = (None, Vec::new());
    for node in view.site.nodes() {
        if let Some(Process::Gateway(it)) = view.site.machine(node) {
            gateway = Some(it);
        } else if view.site.table().get(node)?.role == Role::Storage {
            shards.push(store(view, node).cloned().unwrap_or_default());
        }
    }
    let (engine, session) = (gateway?.engine().clone(), gateway?.free_session(person));
    // Behind the first replica of each shard stand the others.
    shards.truncate(engine.settings.shards);
    let (mut copy, mut last) = (Cluster::of(engine, shards), None);
    copy.watch(Some(patience));
    for (statement, _) in parse(text, Dialect::Postgres).ok()? {
        let Progress::Done(came) = copy.start(session, &statement) else { return None };
        if last.insert(came).is_err() {
            break;
        }
    }
    last
}

/// What came of a rehearsal, in a line.
#[must_use]
pub fn said(came: &Outcome<Reply>) -> String {
    match came {
        Err(problem) => {
            let hint = problem.hint.as_ref().map(|hint| format!(" ({hint})"));
            format!("{}{}", problem.message, hint.unwrap_or_default())
        }
        Ok(reply) => in_a_line(reply),
    }
}

fn in_a_line(reply: &Reply) -> String {
    let [row] = &reply.rows[..] else { return reply.done.clone() };
    let values: Vec<String> = row.iter().map(|it| it.shown(Dialect::Postgres)).collect();
    values.join(", ")
}

/// The first statement that has ended at a moment or later, and what it came to, in a line.
#[must_use]
pub fn first(view: View<'_, Process>, at: Time) -> Option<String> {
    let outcome = &view.counts()?.ended.iter().find(|it| it.at >= at)?.outcome;
    let came = outcome.came.reply().map_or_else(|| tell::came(outcome), in_a_line);
    Some(format!("“{}” comes to: {came}", tell::short(&outcome.text)))
}
