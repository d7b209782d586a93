//! Duplicates and removes a cluster, together with the statements that name it.
//!
//! A comparison is fair only if both clusters get the same data, traffic and faults. So duplicating
//! cluster `a` as `b` also visits every statement that refers to `a`, except expectations. A
//! statement that names only `a` is copied: `at 1s crash a.n1` is followed by `at 1s crash b.n1`. A
//! `group`, a `region` or a statement that names another cluster too is extended instead: `a.n1`
//! becomes `a.n1 b.n1`.
//!
//! A statement such as `when a.n1 crashed …` and the `after` statements that follow it form a chain
//! that is timed from an event in `a`. Their copies must be timed from the same event in `b`, so
//! they form a chain of their own after the original one.
//!
//! Removing a cluster deletes the statements that name only that cluster or wait for one of its
//! events, and the expectations that name it at all. The remaining statements lose just their
//! references to it.

use std::mem::take;
use std::ops::Range;

use shardlab_base::Duration;
use shardlab_base::text::contains_keyword;
use shardlab_base::text::token::{Token, TokenKind};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::keywords::OPERATIONS;
use shardlab_runtime::scenario::parse;

use crate::controls::Kind;
use crate::statement::{
    Splice, Statement, deletion, insertion, join, replacement, span, splice, statements,
};
use crate::timing;

/// A cluster's name within a token, as in `a.n1`, `moved(a)`, `load a:` or `on a`.
struct Reference<'t> {
    name: &'t str,
    /// The position of the name alone in the scenario text.
    bytes: Range<usize>,
    token: Token<'t>,
}

/// The references in one statement, divided by whether they name the cluster that is being edited.
struct Mentions<'t> {
    own: Vec<Reference<'t>>,
    others: Vec<Reference<'t>>,
}

impl<'t> Mentions<'t> {
    fn new(statement: &Statement<'t>, edited_cluster: &str, all_clusters: &[&str]) -> Self {
        let (own, others) = references(statement, all_clusters)
            .into_iter()
            .partition(|reference| reference.name == edited_cluster);
        Self { own, others }
    }
}

fn cluster_names<'t>(statements: &[Statement<'t>]) -> Vec<&'t str> {
    let is_cluster = |statement: &&Statement<'_>| Kind::of(statement).is_some_and(Kind::is_cluster);
    statements.iter().filter(is_cluster).filter_map(Statement::name).map(|name| name.raw).collect()
}

/// Finds the places where a statement mentions one of the clusters in `names`.
fn references<'t>(statement: &Statement<'t>, names: &[&str]) -> Vec<Reference<'t>> {
    let word = |index: usize| statement.tokens.get(index).map_or("", |token| token.raw);
    let reference = |(index, token): (usize, &Token<'t>)| {
        let offset = token.raw.find('(').map_or(0, |open| open + 1);
        let name = token.raw[offset..].split(['.', ')']).next()?;
        // A name inside a longer token is a reference. A bare name is one only after `on` or before
        // a colon, unless it is the name of a traffic source or of a set of nodes.
        let is_inside_token = name != token.raw;
        let previous_word = index.checked_sub(1).map_or("", word);
        let declares_other_name = matches!(previous_word, "traffic" | "group" | "rack" | "region");
        let is_subject = word(index + 1) == ":" && !declares_other_name;
        let is_reference = is_inside_token || previous_word == "on" || is_subject;
        let start = token.start as usize + offset;
        (token.kind == TokenKind::Word && is_reference && names.contains(&name))
            .then_some(Reference { name, bytes: start..start + name.len(), token: *token })
    };
    // The rest of a client's operation is data, so `c1: get a.txt` does not refer to cluster `a`.
    let length = statement.tokens.len();
    let operation = (1..length)
        .find(|&index| word(index - 1) == ":" && contains_keyword(OPERATIONS, word(index)));
    statement.tokens[..operation.unwrap_or(length)]
        .iter()
        .enumerate()
        .filter_map(reference)
        .collect()
}

/// The first name that no cluster, client or node set has.
fn unused_name(text: &str) -> Result<char, String> {
    let statements = statements(text);
    let is_used = |name: char| {
        let mut pairs = statements.iter().flat_map(|statement| statement.tokens.windows(2));
        pairs.any(|pair| pair[0].raw.chars().eq([name]) && pair[1].raw == ":")
    };
    ('a'..='z').find(|name| !is_used(*name)).ok_or_else(|| "too many clusters".to_owned())
}

/// Adds a copy of the cluster that gets the same data, traffic and faults. Expectations are not
/// copied. An unnamed cluster is given a name first.
pub(crate) fn duplicate(
    labs: Registry,
    text: &str,
    cluster: &Statement<'_>,
) -> Result<String, String> {
    if let Some(name) = cluster.name() {
        return duplicate_named(labs, text, name.raw);
    }
    let name = unused_name(text)?;
    let label = match cluster.body().first() {
        Some(first) => insertion(first.start as usize, format!("{name}: ")),
        None => cluster.append(&format!("{name}:")),
    };
    duplicate_named(labs, &splice(text, [label]), &name.to_string())
}

fn duplicate_named(labs: Registry, text: &str, name: &str) -> Result<String, String> {
    let new_name = unused_name(text)?.to_string();
    let statements = statements(text);
    let names = cluster_names(&statements);
    let mut splices = Vec::new();
    // `after` refers to the previous anchor, so a declaration, expectation or nemesis ends no
    // chain.
    let scenario = parse(labs, text).scenario;
    let command_at = |start| scenario.statements.iter().find(|command| command.span.start == start);
    let (commands, untimed): (Vec<_>, Vec<_>) =
        statements.into_iter().partition(|statement| timing::is_anchor(&scenario, statement));
    let chains = commands.chunk_by(|_, next| next.starts_with("after"));
    for chain in chains.chain(untimed.chunks(1)) {
        let has_own_trigger = is_triggered_by(&chain[0], name);
        // The delays of the statements that are not copied add up, so that no copy runs early.
        let mut since_last_copy = Duration::ZERO;
        for statement in chain.iter().filter(|statement| !is_about_results(statement)) {
            since_last_copy = since_last_copy + statement.delay().unwrap_or_default();
            let Mentions { own, others } = Mentions::new(statement, name, &names);
            if !others.is_empty() && is_triggered_by(statement, name) {
                let line = join(&statement.tokens);
                return Err(format!("cannot copy “{line}”, which acts on another cluster"));
            }
            let is_node_set = statement.starts_with("group") || statement.starts_with("region");
            if !others.is_empty() || is_node_set {
                splices.extend(own.iter().map(|Reference { token, .. }| {
                    let copy = token.raw.replacen(name, &new_name, 1);
                    insertion(token.end() as usize, format!(" {copy}"))
                }));
            } else if !own.is_empty() {
                let (predecessor, delay) = if has_own_trigger {
                    // The copies form a second chain, after the end of the original one.
                    (&chain[chain.len() - 1], take(&mut since_last_copy).to_string())
                } else {
                    // The copy follows its original at once, so later statements keep their times.
                    (statement, "0ms".to_owned())
                };
                let mut copy = renamed_copy(text, statement, &own, &new_name, &delay);
                // An untimed session step would run an interval later, and delay those after it.
                let is_step = command_at(statement.tokens[0].start)
                    .is_some_and(|parsed| parsed.command.is_session_step());
                if is_step && matches!(statement.prefix(), [_, colon] if colon.raw == ":") {
                    copy.insert_str(0, "after 0ms ");
                }
                splices.push(insertion(predecessor.bytes.end, copy));
            }
        }
    }
    Ok(splice(text, splices))
}

/// Whether the statement waits for an event on a node of this cluster, as `when a.n1 crashed` does.
fn is_triggered_by(statement: &Statement<'_>, cluster: &str) -> bool {
    let qualifier = format!("{cluster}.");
    statement.starts_with("when")
        && statement.tokens.get(1).is_some_and(|node| node.raw.starts_with(&qualifier))
}

/// The statement's text, with each of `references` replaced by `name` and the time of an `after`
/// clause replaced by `delay`.
fn renamed_copy(
    text: &str,
    statement: &Statement<'_>,
    references: &[Reference<'_>],
    name: &str,
    delay: &str,
) -> String {
    // The splices apply to a copy of this statement alone, so their ranges are relative to it.
    let Range { start, end } = statement.bytes;
    let replace = |bytes: &Range<usize>, new: &str| {
        replacement(bytes.start - start..bytes.end - start, new.to_owned())
    };
    let mut splices: Vec<_> =
        references.iter().map(|reference| replace(&reference.bytes, name)).collect();
    if statement.starts_with("after") {
        splices.push(replace(&span(&statement.timing()[1..]), delay));
    }
    splice(&text[start..end], splices)
}

/// Removes the cluster's declaration and, if the cluster has a name, every reference to it.
pub(crate) fn remove(
    labs: Registry,
    text: &str,
    cluster: &Statement<'_>,
) -> Result<String, String> {
    let name = cluster.name().map_or("", |name| name.raw);
    let statements = statements(text);
    let names = cluster_names(&statements);
    let cluster_count =
        statements.iter().filter_map(Kind::of).filter(|kind| kind.is_cluster()).count();
    let mut splices: Vec<Splice> = Vec::new();
    let mut deleted = vec![cluster.bytes.clone()];
    for statement in statements.iter().filter(|statement| statement.bytes != cluster.bytes) {
        let Mentions { own, others } = Mentions::new(statement, name, &names);
        // An expectation that compares two clusters means nothing once one of them is gone, and a
        // `when` clause that lost its node would match an event on any node.
        let needs_cluster = is_about_results(statement) || is_triggered_by(statement, name);
        if !own.is_empty() && (others.is_empty() || needs_cluster) {
            deleted.push(statement.bytes.clone());
        } else {
            splices.extend(own.iter().map(|reference| deletion(span(&[reference.token]))));
            // The nodes of a lone cluster have no qualified names, so `b.n1` becomes `n1` when only
            // one cluster remains.
            if cluster_count == 2 {
                splices.extend(others.iter().filter_map(|other| delete_qualifier(text, other)));
            }
        }
    }
    splices.extend(timing::delete(labs, text, |statement| deleted.contains(&statement.bytes))?);
    Ok(splice(text, splices))
}

/// Deletes the `a.` of a reference such as `a.n1`. Returns `None` for any other kind of reference.
fn delete_qualifier(text: &str, reference: &Reference<'_>) -> Option<Splice> {
    let Range { start, end } = reference.bytes;
    text[end..].starts_with('.').then(|| deletion(start..end + 1))
}

/// Whether the statement judges or presents the run, and does not shape it.
fn is_about_results(statement: &Statement<'_>) -> bool {
    statement.starts_with("expect") || statement.starts_with("evidence")
}
