//! Recognizes the statements that only prepare a scenario, and so get no number and no sentence.
//!
//! Tables are created and filled by ordinary statements, which have a time like any other. For
//! example, a scenario may create a table at 100 ms, start its workload at 900 ms and build an
//! index at 1 s. Its story has one action, which is the index.
//!
//! An action is numbered as it is recorded, because the log may later forget the set-up before it.

use super::ActionLog;
use super::view_model::{ActionView, ExecutedCommand};
use crate::scenario::{Command, When};
use crate::session::script::Script;
use alloc::rc::Rc;
use shardlab_base::Time;

const PREPARING_VERBS: [&str; 4] = ["create", "insert", "copy", "analyze"];
/// From this time on, even `create table` is part of the story.
const PREAMBLE_END: Time = Time(1_000_000);

impl ActionLog {
    /// Classifies and numbers the latest action, which has just gained a command.
    pub(super) fn number_latest(&mut self, script: &Script) {
        let actions = Rc::make_mut(&mut self.actions);
        let Some((latest, earlier)) = actions.split_last_mut() else { return };
        let latest = Rc::make_mut(latest);
        latest.is_setup = is_untimed(script, latest)
            || triggers_partition(script, latest)
            || is_preamble(script, latest, earlier);
        let previous = earlier.last().map_or(0, |action| action.display_number);
        latest.display_number = previous.wrapping_add(u32::from(!latest.is_setup));
    }
}

/// Whether the action consists of session steps without a time, which belong to the script.
fn is_untimed(script: &Script, action: &ActionView) -> bool {
    action.commands.iter().all(|executed| {
        let statement = executed.execution.and_then(|id| script.executed_statement(id));
        statement.is_some_and(|statement| statement.has_default_time)
    })
}

/// Whether the action is a request that a playground sends to trigger a partition. One click inserts
/// both statements, and the user has asked only for the partition.
fn triggers_partition(script: &Script, action: &ActionView) -> bool {
    script.is_endless()
        && action.is_request
        && script.scenario.statements.iter().any(|statement| {
            matches!(statement.command, Command::Partition { .. })
                && matches!(statement.when, When::On { from, .. } if from == action.at)
        })
}

/// Whether the action is among the leading ones that prepare tables and then start the traffic. A
/// playground has none, because its timed statements are the user's.
fn is_preamble(script: &Script, action: &ActionView, earlier: &[Rc<ActionView>]) -> bool {
    !script.is_endless()
        && action.at < PREAMBLE_END
        && action.commands.iter().all(|executed| prepares_table(executed) || starts_load(executed))
        && earlier.iter().flat_map(|other| &other.commands).all(prepares_table)
}

fn prepares_table(executed: &ExecutedCommand) -> bool {
    let Command::Lab(targeted) = &*executed.command else { return false };
    let verb = targeted.command.info().sql.and_then(|sql| sql.split_whitespace().next());
    verb.is_some_and(|verb| PREPARING_VERBS.iter().any(|known| verb.eq_ignore_ascii_case(known)))
}

fn starts_load(executed: &ExecutedCommand) -> bool {
    match &*executed.command {
        Command::Traffic(_) => true,
        Command::Lab(targeted) => targeted.keyword == "workload",
        _ => false,
    }
}
