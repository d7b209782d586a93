//! Applies a change made in the form to the scenario text.
//!
//! The text is rewritten first, and then both versions are parsed and their diagnostics compared.
//! Only a new error rejects the change, so the form stays usable while the scenario has an
//! unrelated error.

use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::what_if::concerns_action;
use shardlab_runtime::scenario::{Diagnostic, parse};

use crate::controls::{Kind, Words};
use crate::field::Field;
use crate::form::SectionId;
use crate::statement::{Statement, join, splice, statements};
use crate::{clusters, live, regions, timing};

/// An action of the user on one section of the form.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    /// Gives the control with this label a new value. An empty value removes the option.
    Set {
        label: &'a str,
        value: &'a str,
    },
    /// Adds the missing statement of a section.
    Add,
    /// Copies a cluster, together with the statements that name it.
    Duplicate,
    Remove,
}

/// The result of an accepted change.
#[derive(Clone, Debug, PartialEq)]
pub struct Edited {
    /// The whole scenario after the change.
    pub text: String,
    /// A warning that the scenario did not have before.
    pub warning: Option<String>,
}

/// The scenario after a change.
///
/// # Errors
/// Explains why the change would make the scenario invalid. Existing errors do not block it.
pub fn apply(
    labs: Registry,
    text: &str,
    id: SectionId,
    change: Change<'_>,
) -> Result<Edited, String> {
    apply_with(labs, text, id, change, InvalidActions::Refused)
}

/// What becomes of a change that makes a timed statement invalid.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum InvalidActions {
    Refused,
    Tolerated,
}

pub(crate) fn apply_with(
    labs: Registry,
    text: &str,
    id: SectionId,
    change: Change<'_>,
    invalid_actions: InvalidActions,
) -> Result<Edited, String> {
    let before = if text.ends_with('\n') { text.to_owned() } else { format!("{text}\n") };
    let mut text = rewrite(labs, &before, id, change)?;
    if id.kind.is_cluster() {
        text = regions::follow_resize(labs, &before, text)?;
    }
    validate_with(labs, &before, text, invalid_actions)
}

/// Accepts an edited scenario unless it has an error that `before` lacks.
pub fn validate(labs: Registry, before: &str, text: String) -> Result<Edited, String> {
    validate_with(labs, before, text, InvalidActions::Refused)
}

fn validate_with(
    labs: Registry,
    before: &str,
    text: String,
    invalid_actions: InvalidActions,
) -> Result<Edited, String> {
    let old = parse(labs, before).diagnostics;
    let mut new = parse(labs, &text).diagnostics;
    if invalid_actions == InvalidActions::Tolerated {
        new.retain(|diagnostic| !concerns_action(&text, diagnostic));
    }
    // Positions shift with the edit, so diagnostics are compared by their messages. They are
    // counted, because the edit may give a second statement an error that another already has.
    let is_added = |diagnostic: &&Diagnostic| {
        let is_same = |other: &&Diagnostic| other.message == diagnostic.message;
        new.iter().filter(is_same).count() > old.iter().filter(is_same).count()
    };
    let added: Vec<_> = new.iter().filter(is_added).collect();
    if let Some(error) = added.iter().find(|diagnostic| !diagnostic.is_warning) {
        return Err(explain(&text, error));
    }
    let warning = added.first().map(|warning| explain(&text, warning));
    Ok(Edited { text, warning })
}

/// Makes the change to the text, without checking that the result is valid.
fn rewrite(
    labs: Registry,
    text: &str,
    id: SectionId,
    change: Change<'_>,
) -> Result<String, String> {
    match change {
        Change::Set { value, .. } if id.kind == Kind::Regions => {
            regions::set(labs, text, value.parse().unwrap_or(1))
        }
        Change::Set { label, value } => set(text, id, label, value),
        Change::Add => Ok(add_lines(text, id.kind.template().unwrap_or_default())),
        Change::Duplicate => clusters::duplicate(labs, text, &find(text, id)?),
        Change::Remove if id.kind.is_cluster() => clusters::remove(labs, text, &find(text, id)?),
        Change::Remove => {
            Ok(splice(text, live::delete_with_changes(labs, text, &find(text, id)?)?))
        }
    }
}

/// The statement that a section stands for.
pub(crate) fn find(text: &str, id: SectionId) -> Result<Statement<'_>, String> {
    let mut matching =
        statements(text).into_iter().filter(|statement| Kind::of(statement) == Some(id.kind));
    matching.nth(id.index).ok_or_else(|| "the statement no longer exists".to_owned())
}

/// Writes a control's new value, and removes the options that this value makes meaningless.
fn set(text: &str, id: SectionId, label: &str, value: &str) -> Result<String, String> {
    let controls = id.kind.controls();
    let control =
        controls.iter().find(|control| control.label == label).ok_or("unknown control")?;
    let mut text = splice(text, control.field.write(text, &find(text, id)?, value));
    // Removing a repeated option uncovers an earlier occurrence, which must go too.
    while value.is_empty() && control.field.read(&find(&text, id)?).is_some() {
        let splices = control.field.write(&text, &find(&text, id)?, value);
        text = splice(&text, splices);
    }
    // The first option holds the value just written, so it must survive even if it contains one of
    // the obsolete words.
    let kept = usize::from(matches!(control.field, Field::First));
    // Options go one at a time, because two neighbors could both claim the comma between them.
    while let Some(shorter) = without_option(&text, id, kept, (control.obsolete_words)(value)) {
        text = shorter;
    }
    Ok(text)
}

/// Removes one option that contains any of `words`, other than the first `kept` options.
fn without_option(text: &str, id: SectionId, kept: usize, words: Words) -> Option<String> {
    let statement = find(text, id).ok()?;
    let option = statement
        .options()
        .skip(kept)
        .find(|option| option.iter().any(|token| words.contains(&token.raw)))?;
    Some(splice(text, statement.remove(text, option)))
}

/// Inserts lines after the declarations of clusters, the network and data.
pub(crate) fn add_lines(text: &str, lines: &str) -> String {
    let is_declaration = |statement: &Statement<'_>| {
        statement.starts_with("network")
            || statement.starts_with("load")
            || Kind::of(statement).is_some_and(Kind::is_cluster)
    };
    let offset = statements(text)
        .into_iter()
        .rfind(is_declaration)
        .map_or(text.len(), |last| last.bytes.end);
    timing::insert_untimed(text, offset, lines)
}

/// Separates a message from the statement that it quotes.
const QUOTATION_PREFIX: &str = ", in the script line ";

/// A message of [`validate`] without the statement that it quotes, for a user who sees no script.
#[must_use]
pub fn without_quotation(message: &str) -> &str {
    message.split_once(QUOTATION_PREFIX).map_or(message, |(reason, _)| reason)
}

/// Formats a diagnostic for the user. The message quotes the statement concerned, unless the form
/// has a section for that statement.
fn explain(text: &str, diagnostic: &Diagnostic) -> String {
    let offset = diagnostic.start as usize;
    let culprit = statements(text).into_iter().find(|statement| statement.bytes.contains(&offset));
    match culprit {
        Some(statement) if Kind::of(&statement).is_none() => {
            format!("{}{QUOTATION_PREFIX}“{}”", diagnostic.message, join(&statement.tokens))
        }
        _ => diagnostic.message.clone(),
    }
}
