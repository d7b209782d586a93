//! Findings about a storage engine, which runs on one machine and recovers from its log.

use super::{Finding, Outage, Subject, count_was, time};
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::ActionView;

/// Whether the action applied a command that satisfies `is_match` to the subject's engine.
fn applies(subject: &Subject<'_>, action: &ActionView, is_match: fn(&Command) -> bool) -> bool {
    let (session, cluster) = (subject.session, subject.cluster);
    let is_engine =
        session.scenario().cluster(cluster).is_some_and(|spec| spec.keyword() == "engine");
    let commands = action.commands.iter();
    let matching = commands.filter(|executed| !executed.is_no_op && is_match(&executed.command));
    let mut nodes = matching.flat_map(|executed| executed.targets.values().flatten());
    is_engine
        && nodes.any(|node| {
            session.node_table().get(*node).is_some_and(|entry| entry.cluster == cluster)
        })
}

fn is_crash(subject: &Subject<'_>) -> bool {
    applies(subject, subject.action, |command| matches!(command, Command::Crash(_)))
}

/// The mechanism behind a crash or a restart.
pub(super) fn recovery(subject: &Subject<'_>) -> Option<Finding> {
    let (before, after) = (&subject.effect.before.data, &subject.effect.after.data);
    match after.replayed_writes.saturating_sub(before.replayed_writes) {
        0 => is_crash(subject).then(|| Finding::harm("everything in memory was lost")),
        count => {
            Some(Finding::help(format!("{} replayed from the log", count_was(count, "writes"))))
        }
    }
}

/// The time from a crash until the first restart among the `later` actions.
pub(super) fn downtime(subject: &Subject<'_>, later: &[ActionView]) -> Option<Outage> {
    if !is_crash(subject) {
        return None;
    }
    let restart = [subject.action]
        .into_iter()
        .chain(later)
        .find(|action| applies(subject, action, |command| matches!(command, Command::Restart(_))));
    let (from, until) = (subject.action.at, restart.map_or(subject.now, |restart| restart.at));
    let label = format!("down for {}", time(until.since(from)));
    Some(Outage { from, until, is_ongoing: restart.is_none(), label })
}
