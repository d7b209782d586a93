//! Dry runs of statements on a copy of the cluster.
//!
//! A simulation event cannot be interrupted. The copy has no network or clock, reports progress and
//! can be cancelled, so the UI can learn what a statement costs before adding it to the scenario.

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

/// Returns the first error or the last result; `None` if the gateway is down or a statement would
/// block.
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
    // Keep only the first replica of each shard.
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

/// Summarizes the first statement that completed at or after `at`.
#[must_use]
pub fn first(view: View<'_, Process>, at: Time) -> Option<String> {
    let outcome = &view.counts()?.ended.iter().find(|it| it.at >= at)?.outcome;
    let came = outcome.came.reply().map_or_else(|| tell::came(outcome), in_a_line);
    Some(format!("“{}” comes to: {came}", tell::short(&outcome.text)))
}
