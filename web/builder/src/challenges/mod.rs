//! The three things that each playground invites a newcomer to try.
//!
//! A challenge such as "Cause a stale read" is met by what happens in the run, never by what the
//! scenario says. Any way of getting there counts, and an action without effect does not. `goal`
//! defines the terms in which goals are stated, and `progress` follows a run through them. The
//! other modules list the challenges of the labs.
//!
//! Each challenge also has a *demonstration*: statements that meet its goal from the playhead on.

mod goal;
pub(crate) mod ids;
pub(crate) mod partitioning;
mod progress;
pub(crate) mod replication;
pub(crate) mod sharded;
pub(crate) mod storage;
pub(crate) mod transactions;

use shardlab_base::{Duration, Role};
use shardlab_runtime::scenario::{Command, parse};
use shardlab_runtime::session::{PlannedStatement, Session};

pub use goal::{Condition, Phase, Quantity};
pub use progress::{completed_phases, is_met, track};
pub use transactions::{RESET_SESSION, reset_steps};

/// The time that a cluster gets to elect leaders and catch up, after its start or a repair.
const SETTLING_TIME: Duration = Duration::seconds(3);

/// A task for the user, with the means to recognize and to demonstrate its solution.
#[derive(Clone, Copy, Debug)]
pub struct Challenge {
    /// Completes the words "Try to".
    pub title: &'static str,
    /// Names the controls to use.
    pub hint: &'static str,
    /// The phases that the run must go through, in order.
    pub goal: &'static [Phase],
    /// Statements that meet the goal in a cluster without faults. They must set every setting on
    /// which they rely, because the user or another demonstration may have changed it.
    pub demonstration: fn(&Session) -> Vec<PlannedStatement>,
    /// If the demonstration does harm and then cures it, the number of its last statements that
    /// are the cure. A control run without them must not meet the goal.
    pub cure_len: usize,
}

impl Challenge {
    /// The statements that "Show me" inserts at the playhead. They first repair all faults, and
    /// wait for the cluster to settle if it needs to.
    #[must_use]
    pub fn statements(&self, session: &Session) -> Vec<PlannedStatement> {
        let repairs = crate::faults::heal_all(session);
        let settled_for = if repairs.is_empty() { session.seek_target().0 } else { 0 };
        let wait = Duration(SETTLING_TIME.0.saturating_sub(settled_for));
        let steps = (self.demonstration)(session)
            .into_iter()
            .filter(|step| !restates_traffic(session, step));
        let delayed = steps.map(|step| PlannedStatement { delay: step.delay + wait, ..step });
        repairs.into_iter().chain(delayed).collect()
    }
}

/// Whether an opening step asks for the declared traffic, which nothing has changed.
fn restates_traffic(session: &Session, step: &PlannedStatement) -> bool {
    if step.delay != Duration::ZERO || !step.command.starts_with("change-traffic") {
        return false;
    }
    let text = format!("{}\nat 1s {}\n", session.text(), step.command);
    let scenario = parse(session.labs(), &text).scenario;
    let commands = scenario.statements.iter().map(|statement| &statement.command);
    let about_traffic = Vec::from_iter(commands.filter(|command| {
        matches!(
            command,
            Command::Traffic(_)
                | Command::ChangeTraffic(_)
                | Command::ChangeRate { .. }
                | Command::StopTraffic(_)
        )
    }));
    let [Command::Traffic(declared), Command::ChangeTraffic(change)] = about_traffic[..] else {
        return false;
    };
    let mut changed = declared.clone();
    change.apply(&mut changed);
    changed == *declared
}

/// A statement that runs this many milliseconds into a demonstration.
fn at(millis: u64, statement: &str) -> PlannedStatement {
    PlannedStatement::after(Duration::millis(millis), statement)
}

/// The names of the next `count` machines, such as `n5 n6`.
fn new_machines(session: &Session, count: u32) -> String {
    let number = |name: &str| name.strip_prefix('n')?.parse::<u32>().ok();
    let existing = session.node_table().all().iter().map(|entry| &*entry.short_name);
    let names = existing.chain(session.text().split_whitespace());
    let declared = session.scenario().cluster(0).map_or(0, |cluster| cluster.common.nodes);
    let last = names.filter_map(number).fold(declared, u32::max);
    let new_names = (1..=count).map(|offset| format!("n{}", last.saturating_add(offset)));
    new_names.collect::<Vec<_>>().join(" ")
}

/// The names of more than half of the replicas, such as `n1 n2`.
fn majority(session: &Session) -> String {
    let nodes = session.snapshot().nodes;
    let replicas = nodes.iter().filter(|node| node.role != Role::Client && node.cluster == 0);
    let mut names: Vec<&str> = replicas.map(|node| node.name.as_str()).collect();
    names.truncate(names.len() / 2 + 1);
    names.join(" ")
}
