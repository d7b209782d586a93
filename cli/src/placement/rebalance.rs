//! `shardlab rebalance`: plans shard moves from a cluster description.
//!
//! A group is anything that can own shards. Its capacity is a relative weight, in percent. The plan
//! gives each group a number of shards in proportion to its capacity, with the fewest moves.
//!
//! ```text
//! group  g1
//! group  g2 200        # twice the default capacity of 100
//! shards g1*6 g2*4 -*2 # shard owners in order; `-` means unassigned
//! ```
//!
//! Here `g1` should own 4 of the 12 shards and `g2` should own 8, so `g2` receives two shards of
//! `g1` and the two unassigned ones. This module parses the description and prints the moves. The
//! algorithm is [`shardlab::placement::rebalance::rebalance`].

use std::fmt::Write;
use std::num::ParseIntError;
use std::path::PathBuf;
use std::str::FromStr;

use shardlab::placement::rebalance::{Member, rebalance};

use crate::fs;

/// A cluster description could not be read.
#[derive(Debug, thiserror::Error)]
pub enum RebalanceError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("line {line}")]
    Syntax { line: usize, source: SyntaxError },
}

/// An invalid line of a cluster description.
#[derive(Debug, thiserror::Error)]
pub enum SyntaxError {
    #[error("expected `group` or `shards`, found `{0}`")]
    UnknownKeyword(String),
    #[error("expected `group NAME [CAPACITY]`")]
    Group,
    #[error("`shard` lines, zones and costs were removed; list the owners on a `shards` line")]
    RemovedSyntax,
    #[error("expected a non-negative integer, found `{found}`")]
    Number { found: String, source: ParseIntError },
    #[error("a group cannot be named `-`, which marks unassigned shards")]
    ReservedName,
    #[error("duplicate group `{0}`")]
    DuplicateGroup(String),
    #[error("expected `OWNER*COUNT`, found `{0}`; write `-*{0}` for unassigned shards")]
    MissingOwner(String),
    #[error("more than {MAX_SHARDS} shards")]
    TooManyShards,
}

fn parse_number<T: FromStr<Err = ParseIntError>>(text: &str) -> Result<T, SyntaxError> {
    text.parse().map_err(|source| SyntaxError::Number { found: text.into(), source })
}

/// Arguments of `shardlab rebalance`.
#[derive(Debug, Clone, clap::Args)]
pub struct RebalanceArgs {
    /// Cluster description with lines `group NAME [CAPACITY]` and `shards OWNER*COUNT...`. The
    /// default capacity is 100.
    pub file: PathBuf,
}

/// A `group` line.
#[derive(Debug)]
struct Group {
    name: String,
    /// A relative weight, in percent.
    capacity: u32,
}

/// The parsed input file. An *owner* is an index into the concatenation of `groups` and
/// `removed_groups`.
#[derive(Debug, Default)]
struct ClusterDescription {
    groups: Vec<Group>,
    /// The owner of each shard; `None` if it is unassigned.
    owners: Vec<Option<usize>>,
    /// Owners without a `group` line. They count as leaving the cluster, so their shards move away.
    removed_groups: Vec<String>,
}

/// Stands in place of an owner on a `shards` line.
const UNASSIGNED: &str = "-";
const DEFAULT_CAPACITY: u32 = 100;
const MAX_SHARDS: usize = 1_000_000;

/// Calls `parse` with the first word and the other words of each line, skipping comments and blank
/// lines. Adds the line number to an error.
fn for_each_line(
    text: &str,
    mut parse: impl FnMut(&str, &[&str]) -> Result<(), SyntaxError>,
) -> Result<(), RebalanceError> {
    for (number, line) in (1..).zip(text.lines()) {
        let without_comment = line.split('#').next().unwrap_or_default();
        let words: Vec<&str> = without_comment.split_whitespace().collect();
        let Some((&keyword, arguments)) = words.split_first() else { continue };
        parse(keyword, arguments)
            .map_err(|source| RebalanceError::Syntax { line: number, source })?;
    }
    Ok(())
}

impl ClusterDescription {
    fn parse(text: &str) -> Result<Self, RebalanceError> {
        let mut cluster = Self::default();
        // An owner's index depends on the number of groups, so all groups are read first. This
        // also allows a group to be declared after its use.
        for_each_line(text, |keyword, arguments| match keyword {
            "group" => cluster.parse_group(arguments),
            "shards" => Ok(()),
            "shard" => Err(SyntaxError::RemovedSyntax),
            other => Err(SyntaxError::UnknownKeyword(other.into())),
        })?;
        for_each_line(text, |keyword, arguments| match keyword {
            "shards" => arguments.iter().try_for_each(|run| cluster.parse_shard_run(run)),
            _ => Ok(()),
        })?;
        Ok(cluster)
    }

    fn parse_group(&mut self, tokens: &[&str]) -> Result<(), SyntaxError> {
        let (name, capacity) = match *tokens {
            [name] => (name, DEFAULT_CAPACITY),
            [name, capacity] => (name, parse_number(capacity)?),
            [.., "zone", _] => return Err(SyntaxError::RemovedSyntax),
            _ => return Err(SyntaxError::Group),
        };
        if name == UNASSIGNED {
            return Err(SyntaxError::ReservedName);
        }
        if self.group_index(name).is_some() {
            return Err(SyntaxError::DuplicateGroup(name.into()));
        }
        self.groups.push(Group { name: name.to_owned(), capacity });
        Ok(())
    }

    /// Reads `g1*6`: six consecutive shards owned by `g1`.
    fn parse_shard_run(&mut self, token: &str) -> Result<(), SyntaxError> {
        let (name, count) = token.split_once('*').unwrap_or((token, "1"));
        // A bare number was probably meant as a count, unless a group has that name.
        if token.parse::<u64>().is_ok() && self.group_index(token).is_none() {
            return Err(SyntaxError::MissingOwner(token.into()));
        }
        if name.is_empty() {
            return Err(SyntaxError::MissingOwner(count.into()));
        }
        let count: usize = parse_number(count)?;
        if self.owners.len().saturating_add(count) > MAX_SHARDS {
            return Err(SyntaxError::TooManyShards);
        }
        for _ in 0..count {
            let owner = (name != UNASSIGNED).then(|| self.intern_owner(name));
            self.owners.push(owner);
        }
        Ok(())
    }

    fn group_index(&self, name: &str) -> Option<usize> {
        self.groups.iter().position(|group| group.name == name)
    }

    /// The owner of each shard after the moves.
    fn new_owners(&self) -> Vec<Option<usize>> {
        let members: Vec<_> = (0..)
            .zip(&self.groups)
            .map(|(index, group)| Member { group: index, capacity: group.capacity })
            .collect();
        rebalance(&self.owners, &members)
    }

    /// The owner called `name`. An undeclared name is added to `removed_groups`.
    fn intern_owner(&mut self, name: &str) -> usize {
        if let Some(index) = self.group_index(name) {
            return index;
        }
        let known = self.removed_groups.iter().position(|known| known == name);
        let removed_index = known.unwrap_or_else(|| {
            self.removed_groups.push(name.to_owned());
            self.removed_groups.len() - 1
        });
        self.groups.len() + removed_index
    }

    fn owner_name(&self, owner: Option<usize>) -> &str {
        let Some(owner) = owner else { return "unassigned" };
        match self.groups.get(owner) {
            Some(group) => &group.name,
            None => &self.removed_groups[owner - self.groups.len()],
        }
    }
}

/// Lists the moves and each group's number of shards before and after.
pub fn render_plan(text: &str) -> Result<String, RebalanceError> {
    let cluster = ClusterDescription::parse(text)?;
    let new_owners = cluster.new_owners();
    let mut output = String::new();
    let mut moves = 0;
    for (shard, (old, new)) in cluster.owners.iter().zip(&new_owners).enumerate() {
        // A shard that stays unassigned is listed too, because it needs attention.
        if old == new && new.is_some() {
            continue;
        }
        let (from, to) = (cluster.owner_name(*old), cluster.owner_name(*new));
        let reason = if new.is_none() { " (no eligible group)" } else { "" };
        let _ = writeln!(output, "s{shard}: {from} -> {to}{reason}");
        moves += usize::from(new.is_some());
    }
    let _ = writeln!(output, "{moves} of {} shards move.", new_owners.len());
    for (index, Group { name, capacity }) in cluster.groups.iter().enumerate() {
        let shard_count =
            |owners: &[Option<usize>]| owners.iter().filter(|owner| **owner == Some(index)).count();
        let (before, after) = (shard_count(&cluster.owners), shard_count(&new_owners));
        let _ = writeln!(output, "{name} (capacity {capacity} %): {before} before, {after} after");
    }
    for name in &cluster.removed_groups {
        let _ = writeln!(output, "{name} is not declared as a group and will be drained.");
    }
    Ok(output)
}

/// Prints the moves. Returns true, which selects a successful exit status.
pub fn run(args: &RebalanceArgs) -> Result<bool, RebalanceError> {
    print!("{}", render_plan(&fs::read(&args.file)?)?);
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::format_chain;

    #[test]
    fn moves_only_to_new_group() {
        let output = render_plan("group a\ngroup b\ngroup c # new\nshards a*5 b*4")
            .expect("valid description");
        assert_eq!(output.lines().filter(|line| line.ends_with("-> c")).count(), 3);
        assert!(output.contains("3 of 9 shards move."), "{output}");
        assert!(output.contains("c (capacity 100 %): 0 before, 3 after"), "{output}");
    }

    #[test]
    fn rejects_an_empty_owner() {
        let error = format_chain(&render_plan("group a\nshards *3").expect_err("no owner"));
        assert!(error.contains("write `-*3`"), "{error}");
    }

    #[test]
    fn rejects_the_unassigned_mark_as_a_group_name() {
        let error = format_chain(&render_plan("group -\nshards -*4").expect_err("reserved name"));
        assert!(error.contains("cannot be named `-`"), "{error}");
    }

    #[test]
    fn explains_removed_syntax() {
        for text in ["group a zone x", "group a 50 zone x", "group a\nshard a cost 2"] {
            let error = format_chain(&render_plan(text).expect_err(text));
            assert!(error.contains("were removed"), "{error}");
        }
    }

    #[test]
    fn reports_removed_groups_and_unassigned_shards() {
        let output = render_plan("group a\nshards a old -").expect("valid description");
        assert!(output.contains("s1: old -> a\ns2: unassigned -> a"), "{output}");
        assert!(
            output.ends_with("old is not declared as a group and will be drained.\n"),
            "{output}"
        );
        assert!(
            format_chain(&render_plan("group a\nshards 10").expect_err("missing owner"))
                .contains("-*10")
        );
        assert!(
            format_chain(&render_plan("shart a").expect_err("unknown keyword")).contains("line 1")
        );
        assert!(
            format_chain(&render_plan("shards a*9999999").expect_err("too many shards"))
                .contains("more than")
        );
    }
}
