//! Sentences for the actions whose outcome is an answer rather than a measurement: a client's
//! request, a refused command, and a command that had nothing to do.

use super::title::request_name;
use super::{
    ActionKind, Finding, MAX_LISTED, Subject, Tone, compare_clusters, overall_tone, start_sentence,
    time,
};
use shardlab_layout::unit::truncate;
use shardlab_layout::wording::readable;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::client::display::format_outcome;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ActionView, Answer, AnswerResult, ExecutedCommand, Session, Time};

const MAX_ANSWER_CHARS: f64 = 140.0;

/// Whether nothing that happens later can change the action's sentence.
pub(super) fn is_settled(action: &ActionView) -> bool {
    action
        .commands
        .iter()
        .all(|executed| executed.is_no_op || (action.is_request && !executed.is_waiting()))
}

/// `None` if the action is to be judged by its measurements.
pub(super) fn outcome(
    session: &Session,
    action: &ActionView,
    kind: ActionKind,
    now: Time,
) -> Option<Finding> {
    let last = action.commands.last()?;
    if action.commands.iter().all(|executed| executed.is_no_op) {
        return Some(Finding::neutral(format!("No effect: {}.", no_op_reason(last))));
    }
    if action.is_request && has_independent_requests(action) {
        return Some(named_answers(session, action, now));
    }
    let has_failed = |executed: &&ExecutedCommand| {
        executed
            .answers
            .values()
            .any(|answer| matches!(answer.result, AnswerResult::Described { has_failed: true, .. }))
    };
    let failed = action.commands.iter().find(has_failed);
    if action.is_request || failed.is_some() {
        return Some(answers(session, failed.unwrap_or(last), action.at, now));
    }
    // A load is never refused, so a rejection in its window is that of an earlier command.
    refusal(session, action).filter(|_| kind != ActionKind::Load)
}

/// Whether the action has several requests, other than consecutive steps of one session.
fn has_independent_requests(action: &ActionView) -> bool {
    action.commands.windows(2).any(|pair| match (&*pair[0].command, &*pair[1].command) {
        (Command::Lab(first), Command::Lab(second)) => {
            first.cluster != second.cluster
                || first.command.info().session != second.command.info().session
        }
        _ => true,
    })
}

/// Gives each of a few simultaneous requests its own line. Those that failed come first.
fn named_answers(session: &Session, action: &ActionView, now: Time) -> Finding {
    let mut findings = Vec::from_iter(action.commands.iter().map(|executed| {
        let name = request_name(session, action, executed);
        let answer = answers(session, executed, action.at, now);
        Finding { text: format!("{name} → {}", answer.text), tone: answer.tone }
    }));
    findings.sort_by_key(|finding| finding.tone != Tone::Harm);
    let lines = findings.iter().take(MAX_LISTED).map(|finding| finding.text.as_str());
    Finding { text: Vec::from_iter(lines).join("\n"), tone: overall_tone(&findings) }
}

/// The result of a statement such as `create index`, which is measured as well as answered.
pub(super) fn schema_change(subject: &Subject<'_>) -> Option<Finding> {
    let action = subject.action;
    if subject.has_command(|command| !command.is_session_step()) {
        return None;
    }
    let answered = action.commands.iter().rev().find_map(|executed| {
        Some(describe_answer(executed, executed.answers.get(&subject.cluster)?, action.at))
    });
    let is_running = action.commands.iter().any(ExecutedCommand::is_waiting);
    let elapsed = time(subject.now.since(action.at));
    answered
        .or_else(|| is_running.then(|| Finding::neutral(format!("Still running after {elapsed}."))))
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
        format!("{}.", start_sentence(readable(engine_text).trim_end_matches('.'))),
        MAX_ANSWER_CHARS,
    )
}

/// Whether the answer, such as `t1 writes x = 0`, would merely repeat the title.
fn is_row_write(executed: &ExecutedCommand, text: &str) -> bool {
    let words = Vec::from_iter(text.split(' '));
    matches!(&*executed.command, Command::Lab(targeted) if targeted.keyword == "write")
        && matches!(words[..], [_, "writes", _, "=", _])
}

/// Whether the command has several statements, of which an answer describes only the last.
fn is_script(executed: &ExecutedCommand) -> bool {
    let Command::Lab(targeted) = &*executed.command else { return false };
    let sql = targeted.command.info().sql.unwrap_or_default();
    !executed.is_waiting() && sql.trim_end().trim_end_matches(';').contains(';')
}

fn answers(session: &Session, executed: &ExecutedCommand, sent_at: Time, now: Time) -> Finding {
    if executed.answers.is_empty() {
        return if executed.is_waiting() {
            Finding::neutral(format!("No answer after {}.", time(now.since(sent_at))))
        } else {
            Finding::harm("No answer came, because the machine that had the request crashed.")
        };
    }
    let described = executed
        .answers
        .iter()
        .map(|(cluster, answer)| (*cluster, describe_answer(executed, answer, sent_at)));
    let mut finding = compare_clusters(session, &described.collect());
    if has_read_siblings(session, executed, sent_at) {
        finding.text.push_str(" That is only one of the siblings that it returned.");
    }
    finding
}

/// Whether a quorum read returned concurrent values, of which its outcome holds just one.
fn has_read_siblings(session: &Session, executed: &ExecutedCommand, sent_at: Time) -> bool {
    const MAX_SCANNED_EVENTS: u32 = 200;
    let Command::Get { key, .. } = &*executed.command else { return false };
    let Some(answer) = executed.answers.get(&0) else { return false };
    let is_quorum =
        matches!(&session.scenario().clusters[..], [only] if only.keyword() == "quorum");
    let has_value = matches!(answer.result, AnswerResult::KeyValue(Outcome::Found(_)));
    if !(is_quorum && has_value && session.trace().is_cached(sent_at, answer.at)) {
        return false;
    }
    let first = session.seq_after(sent_at);
    let count = session.seq_after(answer.at).saturating_sub(first).min(MAX_SCANNED_EVENTS);
    let (events, read) = (session.events(first, count), format!("read of {key} returns"));
    events.iter().any(|event| event.kind == "siblings" && event.text.contains(&read))
}

fn describe_answer(executed: &ExecutedCommand, answer: &Answer, sent_at: Time) -> Finding {
    let delay = time(answer.at.since(sent_at));
    match &answer.result {
        AnswerResult::Described { text, has_failed: true } => Finding::harm(sentence(text)),
        AnswerResult::Described { text, .. } if is_row_write(executed, text) => {
            Finding::neutral("The new value is provisional until the transaction commits.")
        }
        AnswerResult::Described { text, .. } if is_script(executed) => {
            Finding::neutral(sentence(&format!("last statement, {text}")))
        }
        AnswerResult::Described { text, .. } => Finding::neutral(sentence(text)),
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
