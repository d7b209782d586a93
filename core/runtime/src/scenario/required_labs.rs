//! Finds the labs whose code a scenario needs, without using that code.
//!
//! The web page downloads each lab on demand, so it must know what to fetch before it can parse a
//! scenario. Usually the cluster statements decide: `raft 3 nodes` needs the Raft lab. But a
//! statement can also borrow from a lab that has no cluster. For example, the Raft lab parses the
//! `lease` in `get x by lease` for the sharded store too.
//!
//! Invariant: once the required labs are loaded, a scenario parses and runs exactly as it does with
//! all labs. Naming a lab too many only costs a download, so a word counts wherever it could be a
//! keyword.

use super::aliases;
use super::parse::{DeclaredCluster, declared_clusters, is_addressed};
use crate::lab::{Registration, Registry};
use alloc::vec::Vec;
use shardlab_base::text::{Line, Token, contains_keyword, tokenize};

/// The labs whose code is needed to open the scenario `text`, in the order of the registry.
#[must_use]
pub fn required_labs(labs: Registry, text: &str) -> Vec<&'static Registration> {
    let lines = tokenize(text);
    let declared = declared_clusters(labs, &lines);
    let used: Vec<_> = lines.iter().flat_map(|line| labs_of_line(labs, &declared, line)).collect();
    labs.iter().filter(|lab| used.contains(lab)).collect()
}

fn labs_of_line(
    labs: Registry,
    declared: &[DeclaredCluster<'_>],
    line: &Line<'_>,
) -> Vec<&'static Registration> {
    let Some((first, rest)) = line.tokens.split_first() else { return Vec::new() };
    if let Some(lab) = labs.declared_by(first.raw).or_else(|| declaration_owner(labs, first.raw)) {
        return Vec::from([lab]);
    }
    match first.raw {
        "tags" => Vec::new(),
        "expect" => rest.iter().filter_map(|token| invariant_owner(labs, token.raw)).collect(),
        _ => {
            let owner = |index| keyword_owner(labs, declared, &line.tokens[..=index]);
            (0..line.tokens.len()).filter_map(owner).collect()
        }
    }
}

/// The lab that would parse the last of `tokens` as a command or as an operation mode.
fn keyword_owner(
    labs: Registry,
    declared: &[DeclaredCluster<'_>],
    tokens: &[Token<'_>],
) -> Option<&'static Registration> {
    let (word, preceding) = tokens.split_last()?;
    let subject = match preceding {
        [.., by] if by.raw == "by" => return labs.mode_owner(word.raw),
        [.., subject, colon] if colon.raw == ":" => Some(subject.raw),
        _ => None,
    };
    let (lab, _) = labs.command_owner(word.raw, |lab| is_addressed(declared, subject, lab))?;
    Some(lab)
}

fn declaration_owner(labs: Registry, word: &str) -> Option<&'static Registration> {
    labs.iter().find(|lab| lab.info.declarations.is_some_and(|info| info.has_keyword(word)))
}

fn invariant_owner(labs: Registry, word: &str) -> Option<&'static Registration> {
    let keyword = aliases::resolve(aliases::INVARIANTS, word);
    labs.iter().find(|lab| contains_keyword(lab.info.invariants, keyword))
}
