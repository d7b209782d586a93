//! Applies a change made in the form to the scenario text.
//!
//! The text is rewritten first, and then both versions are parsed and their diagnostics compared.
//! Only a new error rejects the change, so the form stays usable while the scenario has an
//! unrelated mistake.

use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::{Diagnostic, parse};

use crate::controls::{Kind, Words};
use crate::field::Field;
use crate::form::SectionId;
use crate::statement::{Statement, insertion, join, splice, statements};
use crate::{clusters, regions, timing};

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
    let before = if text.ends_with('\n') { text.to_owned() } else { format!("{text}\n") };
    let mut text = rewrite(labs, &before, id, change)?;
    if id.kind.is_cluster() {
        text = regions::follow_resize(labs, &before, text)?;
    }
    validate(labs, &before, text)
}

/// Accepts an edited scenario unless it has an error that `before` lacks.
pub fn validate(labs: Registry, before: &str, text: String) -> Result<Edited, String> {
    let ((_, old), (_, new)) = (parse(labs, before), parse(labs, &text));
    let mut added = new.iter().filter(|it| old.iter().all(|old| old.message != it.message));
    match added.clone().find(|it| !it.is_warning) {
        Some(error) => Err(explain(&text, error)),
        None => Ok(Edited { warning: added.next().map(|it| explain(&text, it)), text }),
    }
}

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
        Change::Add => Ok(add_lines(text, id.kind.template())),
        Change::Duplicate => clusters::duplicate(text, &find(text, id)?),
        Change::Remove if id.kind.is_cluster() => clusters::remove(labs, text, &find(text, id)?),
        Change::Remove => {
            let chosen = find(text, id)?.bytes;
            Ok(splice(text, timing::delete(labs, text, |statement| statement.bytes == chosen)?))
        }
    }
}

fn find(text: &str, id: SectionId) -> Result<Statement<'_>, String> {
    let mut matching = statements(text).into_iter().filter(|it| Kind::of(it) == Some(id.kind));
    matching.nth(id.index).ok_or_else(|| "the statement no longer exists".to_owned())
}

fn set(text: &str, id: SectionId, label: &str, value: &str) -> Result<String, String> {
    let (_, controls) = id.kind.title_and_controls();
    let control = controls.iter().find(|it| it.label == label).ok_or("unknown control")?;
    let mut text = splice(text, control.field.write(text, &find(text, id)?, value));
    // The first option holds the value just written, so it must survive even if it contains one of
    // the obsolete words.
    let kept = usize::from(matches!(control.field, Field::First));
    while let Some(shorter) = without_option(&text, id, kept, (control.obsolete)(value)) {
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
        .find(|option| option.iter().any(|it| words.contains(&it.raw)))?;
    Some(splice(text, statement.remove(text, option)))
}

/// Inserts lines after the declarations of clusters, the network and data.
pub(crate) fn add_lines(text: &str, lines: &str) -> String {
    let is_declaration = |it: &Statement<'_>| {
        it.starts_with("network")
            || it.starts_with("load")
            || Kind::of(it).is_some_and(Kind::is_cluster)
    };
    let offset =
        statements(text).into_iter().rfind(is_declaration).map_or(text.len(), |it| it.bytes.end);
    splice(text, [insertion(offset, lines.to_owned())])
}

/// Formats a diagnostic for the user. The message quotes the statement concerned, unless the form
/// has a section for that statement.
fn explain(text: &str, diagnostic: &Diagnostic) -> String {
    let statement =
        statements(text).into_iter().find(|it| it.bytes.contains(&(diagnostic.start as usize)));
    match statement.filter(|it| Kind::of(it).is_none()) {
        Some(it) => format!("{}, in the script line “{}”", diagnostic.message, join(&it.tokens)),
        None => diagnostic.message.clone(),
    }
}
