//! The programs in a scenario's text, for an editor that shows one at a time.
//!
//! Blocks are found by their tokens and not by parsing, so a scenario with an error elsewhere can
//! still be edited. A block is identified by its index, counting all blocks from the top.

use super::first_failure;
use crate::Process;
use crate::system::config::ProgramRole;
use crate::system::halt::Position;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_base::text::token::{self, BLOCK_QUOTE, Token, tokenize};
use shardlab_runtime::session::{MAX_SOURCE_BYTES, Session};

/// One program of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Block {
    /// Who runs it: `Nodes`, `Clients` or the name of a service, after the cluster's name if any.
    pub title: String,
    pub source: String,
}

/// A problem with one block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ProgramError {
    pub block: usize,
    /// `None` if no single line is to blame, as for an endless loop.
    pub position: Option<Position>,
    pub text: String,
}

/// A block's token, and the words that introduce it.
struct BlockToken<'t> {
    token: Token<'t>,
    /// Empty if the cluster has no name.
    cluster: &'t str,
    role: ProgramRole,
    /// Empty unless the role is `Service`.
    service: &'t str,
}

fn block_tokens(scenario: &str) -> Vec<BlockToken<'_>> {
    let mut blocks = Vec::new();
    for line in tokenize(scenario) {
        let words: Vec<&str> = line.tokens.iter().map(|token| token.raw).collect();
        let cluster = if let [_, name, ":", ..] = words[..] { name } else { "" };
        for (index, token) in line.tokens.iter().enumerate() {
            let (role, service) = match words[..index] {
                _ if token.block().is_none() => continue,
                [.., "service", name] => (ProgramRole::Service, name),
                [.., "clients" | "client"] => (ProgramRole::Client, ""),
                _ => (ProgramRole::Node, ""),
            };
            blocks.push(BlockToken { token: *token, cluster, role, service });
        }
    }
    blocks
}

#[must_use]
pub fn blocks(scenario: &str) -> Vec<Block> {
    let describe = |block: BlockToken<'_>| {
        let BlockToken { token, cluster, role, service } = block;
        let runner = match role {
            ProgramRole::Node => "Nodes",
            ProgramRole::Client => "Clients",
            ProgramRole::Service => service,
        };
        let title = if cluster.is_empty() { runner.into() } else { format!("{cluster}: {runner}") };
        Block { title, source: token.unquoted().into() }
    };
    block_tokens(scenario).into_iter().map(describe).collect()
}

/// The scenario with the source of each block replaced, in order. The rest stays as it was written.
///
/// # Errors
/// If a source has a line that would close its block, or if the scenario would become too long.
pub fn with_blocks(scenario: &str, sources: &[&str]) -> Result<String, ProgramError> {
    let (mut edited, mut copied_until) = (String::new(), 0);
    for (block, (old, source)) in block_tokens(scenario).iter().zip(sources).enumerate() {
        let quoted = token::block(source).ok_or_else(|| closed_too_early(block, source))?;
        edited += &scenario[copied_until..old.token.start as usize];
        edited += &quoted;
        copied_until = old.token.end() as usize;
    }
    edited += &scenario[copied_until..];
    if edited.len() <= MAX_SOURCE_BYTES {
        return Ok(edited);
    }
    let longest = (0..sources.len()).max_by_key(|block| sources[*block].len());
    let text =
        format!("A scenario with its programs can have at most {} kB.", MAX_SOURCE_BYTES >> 10);
    Err(ProgramError { block: longest.unwrap_or(0), position: None, text })
}

/// The one-based number of the first line that cannot be part of a block.
#[must_use]
pub fn line_that_closes_block(source: &str) -> Option<u32> {
    let mut lines = source.lines().zip(1..);
    lines.find(|(line, _)| line.starts_with(BLOCK_QUOTE)).map(|(_, number)| number)
}

fn closed_too_early(block: usize, source: &str) -> ProgramError {
    ProgramError {
        block,
        position: line_that_closes_block(source).map(|line| Position { line, column: 1 }),
        text: format!("A line that begins with {BLOCK_QUOTE} would end the program. Indent it."),
    }
}

/// The index of the block that a node runs.
pub(super) fn block_of(session: &Session, node: NodeId) -> Option<usize> {
    let cluster = session.lab_clusters::<Process>().find(|cluster| cluster.contains(node))?;
    let member = &cluster.config(node)?.member;
    block_tokens(session.text()).iter().position(|block| {
        let is_other_service = block.role == ProgramRole::Service && *block.service != *member.name;
        let is_other_cluster = !block.cluster.is_empty() && block.cluster != cluster.name();
        block.role == member.role && !is_other_service && !is_other_cluster
    })
}

/// The run's first halt, as an error in the block of the node that halted.
#[must_use]
pub fn first_error(session: &Session) -> Option<ProgramError> {
    let failure = first_failure(session)?;
    let block = block_of(session, session.trace().get(failure.seq)?.node)?;
    let text = format!("{} halted: {}.", failure.node, failure.text);
    Some(ProgramError { block, position: failure.position, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCENARIO: &str = "program a: 3 nodes \"\"\"\none\n\"\"\" # kept\n  2 clients \"\"\"\n\"\"\"\n  \
                            service oracle \"\"\"\nend 1s\n\"\"\"\nend 2s\n";

    #[test]
    fn blocks_are_named_after_who_runs_them() {
        let titles = Vec::from_iter(blocks(SCENARIO).into_iter().map(|block| block.title));
        assert_eq!(titles, ["a: Nodes", "a: Clients", "a: oracle"]);
    }

    #[test]
    fn replacing_changes_only_the_sources() {
        assert_eq!(with_blocks(SCENARIO, &["one\n", "", "end 1s\n"]).as_deref(), Ok(SCENARIO));
        let edited = with_blocks(SCENARIO, &["two", "", "end 1s\n"]);
        assert_eq!(edited, Ok(SCENARIO.replace("one", "two")));
    }

    #[test]
    fn a_source_cannot_escape_its_block_or_exceed_the_limit() {
        let escape = with_blocks(SCENARIO, &["", "x\n\"\"\"\nend 9s", ""]).unwrap_err();
        assert_eq!((escape.block, escape.position), (1, Some(Position { line: 2, column: 1 })));
        let long = "x".repeat(MAX_SOURCE_BYTES);
        assert_eq!(with_blocks(SCENARIO, &["", "", &long]).unwrap_err().block, 2);
    }
}
