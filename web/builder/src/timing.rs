//! Deletes and inserts statements without changing when the others run.
//!
//! `after` is relative to the previous command, so deleting that command would move it. For
//! example, in `at 1s crash a.n1` followed by `after 2s heal`, the network heals at 3s. If the
//! crash is deleted, the second statement must therefore become `at 3s heal`.
//!
//! A *command* is a statement that runs at some moment, unlike a declaration or an expectation. The
//! times come from the parser, because only it knows which statements are commands. A command's
//! *anchor* is the timing of the command before it, not counting a `nemesis`, which generates
//! random faults. An `after` clause is rewritten only if the deletions change its anchor.
//!
//! An untimed session step, such as `t1: commit`, follows the previous step in the same way. If
//! that step is deleted, it gains an `at` clause.

use shardlab_base::Duration;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::{Scenario, When, parse};

use crate::statement::{Splice, Statement, insertion, join, replacement, span, splice, statements};

/// The splices that delete the chosen statements and correct the `after` clauses that follow them.
///
/// # Errors
/// Refuses to delete a `when` statement from which a remaining command is timed, because no clause
/// can express both an event and a delay. Captions only describe that event, so they are deleted.
pub(crate) fn delete(
    labs: Registry,
    text: &str,
    is_chosen: impl Fn(&Statement<'_>) -> bool,
) -> Result<Vec<Splice>, String> {
    let scenario = parse(labs, text).scenario;
    let mut splices = Vec::new();
    // The timing of the previous command, in the original text and in the edited text.
    let (mut old_anchor, mut new_anchor) = (When::Start, When::Start);
    let mut was_previous_step_deleted = false;
    for statement in statements(text) {
        let start = statement.tokens[0].start;
        let command = scenario.statements.iter().find(|command| command.span.start == start);
        let mut is_deleted = is_chosen(&statement);
        if let Some(command) = command {
            if !is_deleted && statement.starts_with("after") && old_anchor != new_anchor {
                match clause(&new_anchor, &command.when) {
                    Some(clause) => splices.push(replacement(span(statement.timing()), clause)),
                    None if statement.keyword().raw == "caption" => is_deleted = true,
                    None => return Err(lost_trigger(&statement)),
                }
            }
            if command.command.is_session_step()
                && let When::At(time) = command.when
            {
                if was_previous_step_deleted && !is_deleted && statement.timing().is_empty() {
                    splices.push(insertion(start as usize, format!("at {time} ")));
                }
                was_previous_step_deleted = is_deleted;
            }
            if is_anchor(&scenario, &statement) {
                old_anchor = command.when.clone();
                if !is_deleted {
                    new_anchor = command.when.clone();
                }
            }
        }
        if is_deleted {
            splices.push(statement.delete());
        }
    }
    Ok(splices)
}

/// Whether a following `after` clause counts from this statement.
pub(crate) fn is_anchor(scenario: &Scenario, statement: &Statement<'_>) -> bool {
    // A nemesis shares its place in the text with the commands that it generates.
    let start = statement.tokens[0].start;
    let mut commands =
        scenario.statements.iter().filter(|parsed| parsed.span.start == start).peekable();
    commands.peek().is_some() && commands.all(|parsed| parsed.command.is_anchor())
}

/// Inserts lines without timing clauses at `offset`, in a text that ends with a newline. They go to
/// the end instead if they might separate an `after` clause from its anchor. An untimed command
/// runs at the start wherever it is written.
pub(crate) fn insert_untimed(text: &str, offset: usize, lines: &str) -> String {
    let (earlier, later) = text.split_at(offset);
    // A prefix such as `t1:` counts too, because a session step has a default time.
    let may_be_timed =
        |statement: &Statement<'_>| !statement.prefix().is_empty() || statement.starts_with("when");
    let may_separate = statements(earlier).iter().any(may_be_timed)
        && statements(later).iter().any(|statement| statement.starts_with("after"));
    splice(text, [insertion(if may_separate { text.len() } else { offset }, lines.to_owned())])
}

/// Writes `when` as a timing clause, relative to `anchor` if necessary. Returns `None` if no clause
/// can express it.
fn clause(anchor: &When, when: &When) -> Option<String> {
    match (anchor, when) {
        (_, When::At(time)) => Some(format!("at {time}")),
        (When::On { delay: elapsed, .. }, When::On { node, event, repeats, from, delay }) => {
            // Both are delays after an event. `after` works only if that is the same event, which
            // is tested by comparing the two with their delays made equal.
            let same_trigger = When::On {
                node: node.clone(),
                event: event.clone(),
                repeats: *repeats,
                from: *from,
                delay: *elapsed,
            };
            let remaining = Duration(delay.0.checked_sub(elapsed.0)?);
            (*anchor == same_trigger).then(|| format!("after {remaining}"))
        }
        _ => None,
    }
}

fn lost_trigger(statement: &Statement<'_>) -> String {
    let line = join(&statement.tokens);
    format!("the script line “{line}” is timed from a `when` line that would be removed")
}
