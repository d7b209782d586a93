//! Recognizes the statements that only prepare a scenario, and so get no number and no sentence.
//!
//! Tables are created and filled by ordinary statements, which have a time like any other. For
//! example, a scenario may create a table at 100 ms, start its workload at 900 ms and build an
//! index at 1 s. Its story has one action, which is the index.

use super::title::source_line;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ActionView, ExecutedCommand, Session, Time};

const TIMING_KEYWORDS: [&str; 5] = ["at", "after", "every", "when", "whenever"];
const PREPARING_VERBS: [&str; 4] = ["create", "insert", "copy", "analyze"];
/// From this time on, even `create table` is part of the story.
const PREAMBLE_END: Time = Time(1_000_000);

/// Whether the action consists of session steps without a time, which belong to the script.
pub(super) fn is_untimed(session: &Session, action: &ActionView) -> bool {
    action.commands.iter().all(|executed| {
        let first_word =
            source_line(session, executed).and_then(|line| line.split_whitespace().next());
        executed.command.is_session_step()
            && first_word.is_some_and(|word| !TIMING_KEYWORDS.contains(&word))
    })
}

/// The number of leading actions that prepare tables and start the traffic. A playground has none,
/// because its timed statements are the user's.
pub(super) fn preamble_len(session: &Session, actions: &[ActionView]) -> usize {
    if session.is_endless() {
        return 0;
    }
    for (index, action) in actions.iter().enumerate() {
        let mut commands = action.commands.iter();
        let prepares = commands.all(|executed| prepares_table(executed) || starts_load(executed));
        if !prepares || action.at >= PREAMBLE_END {
            return index;
        }
        if action.commands.iter().any(starts_load) {
            return index + 1;
        }
    }
    actions.len()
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
