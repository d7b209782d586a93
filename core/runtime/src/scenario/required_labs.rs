//! Finds the labs whose code a scenario needs, without using that code.
//!
//! The web page downloads each lab on demand, so it must know what to fetch before it can parse a
//! scenario. Usually the cluster statements decide: `raft 3 nodes` needs the Raft lab. But a
//! statement can also borrow from a lab that has no cluster. For example, the Raft lab parses the
//! `lease` in `get x by lease` for the sharded store too.
//!
//! Invariant: once the required labs are loaded, a scenario parses and runs exactly as it does with
//! all labs.

use super::aliases;
use super::ast::When;
use super::parse::{DeclaredCluster, declared_clusters, is_addressed, parse_subject, parse_when};
use super::what_if::side_of;
use crate::lab::{Registration, Registry};
use alloc::vec::Vec;
use shardlab_base::text::token::Side;
use shardlab_base::text::{Line, Reader, contains_keyword, tokenize};

/// The labs whose code is needed to open the scenario `text`, in the order of the registry.
#[must_use]
pub fn required_labs(labs: Registry, text: &str) -> Vec<&'static Registration> {
    // A what-if also needs the labs of its earlier run.
    let earlier_run = side_of(text, Side::Before);
    let mut lines = tokenize(text);
    if lines.iter().any(|line| line.marker.is_some()) {
        lines.extend(tokenize(&earlier_run));
    }
    let declared = declared_clusters(labs, &lines);
    let used: Vec<_> = lines.iter().flat_map(|line| labs_of_line(labs, &declared, line)).collect();
    labs.iter().filter(|lab| used.contains(lab)).collect()
}

/// The labs whose code the parser would call for `line`. Naming too many costs only a download.
fn labs_of_line(
    labs: Registry,
    declared: &[DeclaredCluster<'_>],
    line: &Line<'_>,
) -> Vec<&'static Registration> {
    let Some((first, rest)) = line.tokens.split_first() else { return Vec::new() };
    if let Some(lab) = labs.declared_by(first.raw).or_else(|| declaration_owner(labs, first.raw)) {
        return Vec::from([lab]);
    }
    if first.raw == "expect" {
        return rest.iter().filter_map(|token| invariant_owner(labs, token.raw)).collect();
    }
    // Any other line is a command, which may end in an operation mode such as `by lease`.
    let modes = line.tokens.windows(2).filter(|pair| pair[0].raw == "by");
    let mode_owners = modes.filter_map(|pair| labs.mode_owner(pair[1].raw));
    command_owner(labs, declared, line).into_iter().chain(mode_owners).collect()
}

/// The lab that would parse the line's command, which follows any timing clause and subject.
fn command_owner(
    labs: Registry,
    declared: &[DeclaredCluster<'_>],
    line: &Line<'_>,
) -> Option<&'static Registration> {
    // The real parse reports any errors later.
    let mut diagnostics = Vec::new();
    let mut reader = Reader::new(line, &mut diagnostics);
    parse_when(labs, &mut reader, &When::Start).ok()?;
    let subject = parse_subject(&mut reader);
    let is_addressed = |lab: &Registration| is_addressed(declared, subject.as_deref(), lab);
    let (lab, _) = labs.command_owner(reader.peek_text(), is_addressed)?;
    Some(lab)
}

fn declaration_owner(labs: Registry, word: &str) -> Option<&'static Registration> {
    labs.iter().find(|lab| lab.info.declarations.is_some_and(|info| info.has_keyword(word)))
}

fn invariant_owner(labs: Registry, word: &str) -> Option<&'static Registration> {
    let keyword = aliases::resolve(aliases::INVARIANTS, word);
    labs.iter().find(|lab| contains_keyword(lab.info.invariants, keyword))
}
