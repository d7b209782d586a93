//! `shardlab rebalance`: plans shard moves from a cluster description.
//!
//! A group is anything that can own shards. Its capacity is a relative weight, in percent. By
//! default, shard counts are balanced. Any `shard` line selects the cost-based balancer instead,
//! which calls a group a host and balances the sum of the replicas' costs (their relative loads).
//!
//! ```text
//! group  g1
//! group  g2 200        # twice the default capacity of 100
//! shards g1*6 g2*4 -*2 # shard owners in order; `-` means unassigned
//! ```
//!
//! A group may belong to a zone, a failure domain; a shard's replicas are spread across zones. A
//! `shard` line describes one shard, with one owner per replica:
//!
//! ```text
//! group g3 100 zone west
//! shard g1 g2 - cost 5 not g3   # the default cost is 1; never place on g3
//! ```

use std::fmt::Write;
use std::num::ParseIntError;
use std::path::PathBuf;
use std::str::FromStr;

use shardlab::placement::rebalance::costs::{Host, Replica, balance};
use shardlab::placement::rebalance::{Member, rebalance};

use crate::fs;

/// A cluster description could not be read.
#[derive(Debug, thiserror::Error)]
pub enum RebalanceError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("line {line}")]
    Syntax { line: usize, source: SyntaxError },
    #[error(
        "expected at most {MAX_COST_BASED_REPLICAS} replicas when `shard` lines are used, found {0}"
    )]
    TooManyReplicas(usize),
}

/// An invalid line of a cluster description.
#[derive(Debug, thiserror::Error)]
pub enum SyntaxError {
    #[error("expected `group`, `shards` or `shard`, found `{0}`")]
    UnknownKeyword(String),
    #[error("expected `group NAME [CAPACITY] [zone ZONE]`")]
    Group,
    #[error("expected `shard OWNER... [cost COST] [not GROUP...]`")]
    Shard,
    #[error("expected a non-negative integer, found `{found}`")]
    Number { found: String, source: ParseIntError },
    #[error("duplicate group `{0}`")]
    DuplicateGroup(String),
    #[error("unknown group `{0}`")]
    UnknownGroup(String),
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
    /// Cluster description with lines `group NAME [CAPACITY] [zone ZONE]`, `shards OWNER*COUNT...`
    /// and `shard OWNER... [cost COST] [not GROUP...]` (one owner per replica). The default
    /// capacity is 100.
    pub file: PathBuf,
}

#[derive(Debug, Default)]
struct ClusterDescription {
    groups: Vec<(String, Host)>,
    /// The zone name of each group; groups without one share the zone "". A zone's ID is the index
    /// of its first occurrence.
    zones: Vec<String>,
    /// A replica's `host` indexes the concatenation of `groups` and `removed_groups`.
    replicas: Vec<Replica>,
    shard_count: u32,
    /// Whether any `shard` line was used, which selects the cost-based balancer.
    uses_cost_balancer: bool,
    /// Owners without a `group` line. They count as leaving the cluster, so their shards move away.
    removed_groups: Vec<String>,
}

/// Input size limits. The cost-based balancer is slower, so its limit is lower.
const MAX_SHARDS: usize = 1_000_000;
const MAX_COST_BASED_REPLICAS: usize = 10_000;

impl ClusterDescription {
    fn parse(text: &str) -> Result<Self, RebalanceError> {
        let mut cluster = Self::default();
        // Two passes, so that groups may be declared after use.
        for group_pass in [true, false] {
            for (number, line) in (1..).zip(text.lines()) {
                let tokens: Vec<&str> =
                    line.split('#').next().unwrap_or_default().split_whitespace().collect();
                let parsed = match tokens.split_first() {
                    Some((&"group", rest)) if group_pass => cluster.parse_group(rest),
                    Some((&"shards", rest)) if !group_pass => {
                        rest.iter().try_for_each(|it| cluster.parse_shard_run(it))
                    }
                    Some((&"shard", rest)) if !group_pass => cluster.parse_shard(rest),
                    None | Some((&("group" | "shards" | "shard"), _)) => Ok(()),
                    Some((other, _)) => Err(SyntaxError::UnknownKeyword((*other).into())),
                };
                parsed.map_err(|source| RebalanceError::Syntax { line: number, source })?;
            }
        }
        if cluster.uses_cost_balancer && cluster.replicas.len() > MAX_COST_BASED_REPLICAS {
            return Err(RebalanceError::TooManyReplicas(cluster.replicas.len()));
        }
        Ok(cluster)
    }

    fn parse_group(&mut self, tokens: &[&str]) -> Result<(), SyntaxError> {
        let (name, capacity, zone) = match *tokens {
            [name] => (name, "100", ""),
            [name, capacity] => (name, capacity, ""),
            [name, "zone", zone] => (name, "100", zone),
            [name, capacity, "zone", zone] => (name, capacity, zone),
            _ => return Err(SyntaxError::Group),
        };
        let capacity = parse_number(capacity)?;
        if self.groups.iter().any(|(known, _)| known == name) {
            return Err(SyntaxError::DuplicateGroup(name.into()));
        }
        self.zones.push(zone.to_owned());
        let zone = self.zones.iter().position(|known| known == zone).unwrap_or(0) as u32;
        self.groups.push((name.to_owned(), Host { capacity, zone }));
        Ok(())
    }

    /// Reads `g1*6`: six consecutive shards owned by `g1`, each with one replica.
    fn parse_shard_run(&mut self, token: &str) -> Result<(), SyntaxError> {
        let (name, count) = token.split_once('*').unwrap_or((token, "1"));
        if token.parse::<u64>().is_ok() && self.groups.iter().all(|(known, _)| known != token) {
            return Err(SyntaxError::MissingOwner(token.into()));
        }
        let count: usize = parse_number(count)?;
        if self.replicas.len().saturating_add(count) > MAX_SHARDS {
            return Err(SyntaxError::TooManyShards);
        }
        for _ in 0..count {
            self.add_shard(&[name], /* cost */ 1, /* excluded */ &[]);
        }
        Ok(())
    }

    /// Reads `g1 g2 cost 5 not g3`.
    fn parse_shard(&mut self, tokens: &[&str]) -> Result<(), SyntaxError> {
        let (owners, rest) =
            tokens.split_at(tokens.iter().take_while(|it| !["cost", "not"].contains(it)).count());
        let (cost, rest) = match rest {
            ["cost", cost, rest @ ..] => (parse_number(cost)?, rest),
            rest => (1, rest),
        };
        let excluded = match rest {
            [] if !owners.is_empty() => rest,
            ["not", excluded @ ..] if !owners.is_empty() => excluded,
            _ => return Err(SyntaxError::Shard),
        };
        let group_index = |name: &&str| {
            self.groups
                .iter()
                .position(|(known, _)| known == *name)
                .ok_or_else(|| SyntaxError::UnknownGroup((*name).into()))
        };
        let excluded: Vec<usize> = excluded.iter().map(group_index).collect::<Result<_, _>>()?;
        self.uses_cost_balancer = true;
        self.add_shard(owners, cost, &excluded);
        Ok(())
    }

    fn add_shard(&mut self, owners: &[&str], cost: u32, excluded: &[usize]) {
        for name in owners {
            let host = (*name != "-").then(|| self.intern_owner(name));
            self.replicas.push(Replica {
                shard: self.shard_count,
                host,
                cost,
                excluded_hosts: excluded.to_vec(),
            });
        }
        self.shard_count += 1;
    }

    /// The new owner of each replica. Without `shard` lines, the number of moves is minimal.
    fn new_owners(&self) -> Vec<Option<usize>> {
        let hosts: Vec<Host> = self.groups.iter().map(|(_, host)| *host).collect();
        if self.uses_cost_balancer {
            return balance(&self.replicas, &hosts);
        }
        let members: Vec<_> =
            (0..).zip(hosts).map(|(group, it)| Member { group, capacity: it.capacity }).collect();
        rebalance(&self.replicas.iter().map(|it| it.host).collect::<Vec<_>>(), &members)
    }

    /// The host index for `name`. An undeclared name is added to `removed_groups`.
    fn intern_owner(&mut self, name: &str) -> usize {
        if let Some(index) = self.groups.iter().position(|(known, _)| known == name) {
            return index;
        }
        let known = self.removed_groups.iter().position(|known| known == name);
        self.groups.len()
            + known.unwrap_or_else(|| {
                self.removed_groups.push(name.to_owned());
                self.removed_groups.len() - 1
            })
    }

    fn owner_name(&self, owner: Option<usize>) -> &str {
        let Some(owner) = owner else { return "unassigned" };
        match self.groups.get(owner) {
            Some((name, _)) => name,
            None => &self.removed_groups[owner - self.groups.len()],
        }
    }
}

/// Lists the moves and each group's load before and after.
pub fn render_plan(text: &str) -> Result<String, RebalanceError> {
    let cluster = ClusterDescription::parse(text)?;
    let after = cluster.new_owners();
    let assignments = || cluster.replicas.iter().zip(&after);
    let mut output = String::new();
    let mut moves = 0;
    for (replica, to) in assignments().filter(|(it, to)| it.host != **to || to.is_none()) {
        let (from, name) = (cluster.owner_name(replica.host), cluster.owner_name(*to));
        let reason = if to.is_none() { " (no eligible group)" } else { "" };
        let _ = writeln!(output, "s{}: {from} -> {name}{reason}", replica.shard);
        moves += usize::from(to.is_some());
    }
    let unit = if after.len() == cluster.shard_count as usize { "shards" } else { "replicas" };
    let _ = writeln!(output, "{moves} of {} {unit} move.", after.len());
    for (group, (name, Host { capacity, .. })) in cluster.groups.iter().enumerate() {
        let (mut load_before, mut load_after) = (0, 0);
        for (replica, to) in assignments() {
            load_before += u64::from(replica.host == Some(group)) * u64::from(replica.cost);
            load_after += u64::from(*to == Some(group)) * u64::from(replica.cost);
        }
        let _ = writeln!(
            output,
            "{name} (capacity {capacity} %): {load_before} before, {load_after} after"
        );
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
    fn respects_costs_exclusions_and_zones() {
        let groups = "group a zone x\ngroup b zone x\ngroup c zone y\n";
        let output = |shards: &str| {
            render_plan(&format!("{groups}{shards}")).unwrap_or_else(|error| format_chain(&error))
        };
        assert!(output("shard a b").starts_with("s0: a -> c\n1 of 2 replicas move."));
        assert!(output("shard a b not c").starts_with("0 of 2"));
        assert!(output("shard a not a b c").starts_with("s0: a -> unassigned (no eligible group)"));
        let replicated =
            "group a\ngroup b\ngroup c\nshard a cost 2\nshard b a cost 3\nshard b a cost 2";
        assert!(
            render_plan(replicated).is_ok_and(|output| output.contains("1 of 5 replicas move"))
        );
        // The total cost is 6 + 12, so each of the three groups should end up with 6.
        let heavy = output("shard a cost 6 not b c\nshards a*12");
        assert_eq!(heavy.matches(", 6 after").count(), 3, "{heavy}");
        assert_eq!(output("shard a not d"), "line 4: unknown group `d`");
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
