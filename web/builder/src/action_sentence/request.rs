//! Sentences for the actions whose outcome is an answer rather than a measurement: a client's
//! request, a refused command, and a command that had nothing to do.

use super::{Finding, capitalize, time};
use shardlab_layout::unit::truncate;
use shardlab_layout::wording::readable;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::client::display::format_outcome;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ActionView, AnswerResult, ExecutedCommand, Session, Time};

const MAX_ANSWER_CHARS: f64 = 140.0;

/// Whether nothing that happens later can change the action's sentence.
pub(super) fn is_settled(action: &ActionView) -> bool {
    action
        .commands
        .iter()
        .all(|executed| executed.is_no_op || (action.is_request && executed.answer.is_some()))
}

/// `None` if the action is to be judged by its measurements.
pub(super) fn outcome(session: &Session, action: &ActionView, now: Time) -> Option<Finding> {
    let last = action.commands.last()?;
    if action.commands.iter().all(|executed| executed.is_no_op) {
        return Some(Finding::neutral(format!("No effect: {}.", no_op_reason(last))));
    }
    let has_failed = |executed: &&ExecutedCommand| {
        executed.answer.as_ref().is_some_and(|answer| {
            matches!(answer.result, AnswerResult::Described { has_failed: true, .. })
        })
    };
    let failed = action.commands.iter().find(has_failed);
    if action.is_request || failed.is_some() {
        return Some(answer(failed.unwrap_or(last), action.at, now));
    }
    refusal(session, action)
}

fn no_op_reason(executed: &ExecutedCommand) -> &'static str {
    let is_missing_leader =
        executed.targets.iter().any(|(name, nodes)| name.ends_with("leader") && nodes.is_empty());
    match *executed.command {
        _ if is_missing_leader => "there was no leader at that moment",
        _ if executed.targets.values().any(Vec::is_empty) => "there was no such machine",
        Command::Crash(_) => "it was already down",
        Command::Pause(_) => "it was not running",
        Command::Resume(_) => "it was not paused",
        Command::Heal => "the network was not partitioned",
        Command::Intercept { .. } => "no such message was in flight",
        _ => "no running machine had anything to do for it",
    }
}

fn refusal(session: &Session, action: &ActionView) -> Option<Finding> {
    let can_be_refused = |executed: &ExecutedCommand| {
        matches!(
            *executed.command,
            Command::Join { .. }
                | Command::Leave(_)
                | Command::Weight { .. }
                | Command::Split { .. }
                | Command::Merge { .. }
                | Command::Move { .. }
                | Command::Lab(_)
        )
    };
    let rejection = session.rejection_during(action)?;
    action.commands.iter().all(can_be_refused).then(|| Finding::neutral(sentence(rejection)))
}

fn sentence(engine_text: &str) -> String {
    truncate(
        format!("{}.", capitalize(readable(engine_text).trim_end_matches('.'))),
        MAX_ANSWER_CHARS,
    )
}

/// The event log writes `ann, after 2ms: 1 row (select 1)`, but the title has the client and the SQL.
fn result_only<'t>(executed: &ExecutedCommand, text: &'t str) -> &'t str {
    let Command::Lab(targeted) = &*executed.command else { return text };
    let Some(verb) = targeted.command.info().sql.and_then(|sql| sql.split_whitespace().next())
    else {
        return text;
    };
    let result = text.split_once(", ").map_or(text, |(_client, result)| result);
    result.split_once(&format!(" ({verb}")).map_or(result, |(result, _sql)| result)
}

/// Whether the answer, such as `t1 writes x = 0`, would merely repeat the title.
fn is_row_write(executed: &ExecutedCommand, text: &str) -> bool {
    let words = Vec::from_iter(text.split(' '));
    matches!(&*executed.command, Command::Lab(targeted) if targeted.keyword == "write")
        && matches!(words[..], [_, "writes", _, "=", _])
}

fn answer(executed: &ExecutedCommand, sent_at: Time, now: Time) -> Finding {
    let Some(answer) = &executed.answer else {
        return Finding::neutral(format!("No answer after {}.", time(now.since(sent_at))));
    };
    let delay = time(answer.at.since(sent_at));
    match &answer.result {
        AnswerResult::Described { text, has_failed: true } => {
            Finding::harm(sentence(result_only(executed, text)))
        }
        AnswerResult::Described { text, .. } if is_row_write(executed, text) => {
            Finding::neutral("The new value is provisional until the transaction commits.")
        }
        AnswerResult::Described { text, .. } => {
            Finding::neutral(sentence(result_only(executed, text)))
        }
        AnswerResult::KeyValue(outcome) => match outcome {
            Outcome::Unknown
                if matches!(*executed.command, Command::Put { .. } | Command::Delete { .. }) =>
            {
                Finding::harm(format!(
                    "The client gave up after {delay}, and cannot tell whether the write took effect."
                ))
            }
            Outcome::Unknown => Finding::harm(format!("The client gave up after {delay}.")),
            Outcome::Refused => Finding::harm(format!("It was refused after {delay}.")),
            Outcome::Written(_) => {
                Finding::neutral(format!("The write was acknowledged after {delay}."))
            }
            Outcome::Absent => Finding::neutral(format!("It found no value, after {delay}.")),
            _ => Finding::neutral(sentence(&format!(
                "the answer came after {delay}: {}",
                format_outcome(outcome)
            ))),
        },
    }
}
