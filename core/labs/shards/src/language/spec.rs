//! Parses the options of a scenario's `shards` statement, such as `5 machines, 3 groups, 10 shards,
//! 3 replicas`, into a [`Spec`].
//!
//! `10 shards` selects hash sharding, and `10 regions` selects range sharding. The option
//! `snapshot` concerns Raft snapshots, whereas `reads snapshot` concerns MVCC snapshots. The [crate
//! documentation](crate) defines the terms.

use crate::configuration::MAX_SHARDS;
use crate::system::region::merge::RegionLimits;
use crate::system::region::plan::{BALANCE_MODES, BalanceMode, PlannerPolicy};
use crate::system::server::REPORT_TTL;
use crate::system::store::StoreFeatures;
use crate::system::strategy::{MigrationStrategy, STRATEGIES};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_raft::timing::TimingOptions;
use shardlab_runtime::scenario::removed;

pub const MAX_MACHINES: u64 = 100;
const MAX_INITIAL_GROUPS: u64 = 100;
const MAX_REPLICAS: u64 = 9;
const MAX_INITIAL_REGIONS: u64 = 500;
const MIN_POLL_INTERVAL: Duration = Duration::millis(5);
/// The upper limit of options that are sizes.
const MAX_OPTION_BYTES: u64 = 1_000_000_000;

pub(crate) const MVCC_REQUIRED: &str =
    "snapshot reads require MVCC; enable it as in `shards 3 regions, versions 5s`";

/// The description of a sharded store, from which the runtime builds a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// The number of storage nodes. The controllers are additional ones.
    pub machines: u32,
    pub groups: u32,
    /// The initial number of hash shards or regions.
    pub shards: u32,
    /// Range sharding instead of hash sharding.
    pub by_range: bool,
    /// A `shards` or `regions` count has been parsed, which fixes `by_range`.
    has_explicit_count: bool,
    /// Thresholds for splitting and merging regions, and the minimum time between a region's
    /// changes.
    pub limits: RegionLimits,
    /// `None` selects the default: by load for regions, and off for hash shards.
    pub balance: Option<BalanceMode>,
    pub replicas: u32,
    /// Size of the Raft group that assigns shards to groups.
    pub controllers: u32,
    pub timing: TimingOptions,
    /// How often groups poll the controller for a new shard-to-group assignment.
    pub poll_interval: Duration,
    pub strategy: MigrationStrategy,
    /// Verify migrations by checksum.
    pub verify_checksums: bool,
    /// Log size that triggers a Raft snapshot.
    pub max_log_bytes: u64,
    /// Time after which a smaller log is compacted too. `None` if the scenario sets the size.
    pub max_log_age: Option<Duration>,
    /// Consecutive timeouts that open a client's circuit breaker.
    pub breaker_threshold: Option<u32>,
    /// `None` disables MVCC.
    pub version_retention: Option<Duration>,
    /// If set, workload reads use an MVCC snapshot from this long ago.
    pub read_staleness: Option<Duration>,
    /// Hold or forward requests for migrating shards instead of rejecting them.
    pub forward_requests: bool,
    /// The CPU time of each read or write on the storage node that answers it.
    pub time_per_request: Duration,
    /// Whether the first replica of each group leads it whenever it can.
    pub has_preferred_leaders: bool,
}

/// Reads `snapshot`, or `snapshot 2s ago`.
pub(crate) fn parse_snapshot_age(reader: &mut Reader<'_, '_>) -> ParseResult<Duration> {
    if !reader.accept("snapshot") {
        return reader.expected_next("`snapshot` or `snapshot 2s ago`");
    }
    if reader.peek().is_none_or(|token| token.raw == ",") {
        return Ok(Duration::ZERO);
    }
    let staleness = reader.duration("a snapshot age")?;
    reader.accept("ago");
    Ok(staleness)
}

fn parse_strategy(reader: &mut Reader<'_, '_>) -> ParseResult<MigrationStrategy> {
    let keyword = reader.peek_text();
    let Some((strategy, ..)) = STRATEGIES.iter().find(|(_, known, _)| *known == keyword) else {
        let keywords: Vec<&str> = STRATEGIES.iter().map(|(_, keyword, _)| *keyword).collect();
        return reader.expected_next(&format!("one of `{}`", keywords.join("`, `")));
    };
    reader.next_token();
    Ok(*strategy)
}

fn parse_balance_mode(reader: &mut Reader<'_, '_>) -> ParseResult<BalanceMode> {
    let keyword = match reader.peek_text() {
        "apart" => "group-per-shard", // Old links use this alias.
        keyword => keyword,
    };
    let Some((mode, _)) = BALANCE_MODES.iter().find(|(_, known)| *known == keyword) else {
        return reader.expected_next("one of `load`, `count`, `size`, `group-per-shard`, `off`");
    };
    reader.next_token();
    Ok(*mode)
}

/// Reads the rate after `split-load`, in whole requests per second. Warns if the statement has no
/// regions to split.
fn parse_split_load(reader: &mut Reader<'_, '_>) -> ParseResult<u64> {
    // The count of regions may follow this option, so search the whole line for it.
    let has_regions =
        reader.line().tokens.iter().any(|token| matches!(token.raw, "region" | "regions"));
    if !has_regions {
        reader.warn(String::from(
            "`split-load` has no effect on hash shards; use regions, as in \
             `shards 1 region, split-load 100/s`",
        ));
    }
    let millionths = reader.quantity_millionths("a request rate such as `100/s`", Unit::Rate)?;
    Ok((millionths / 1_000_000).max(1))
}

const DEFAULT_LIMITS: RegionLimits = RegionLimits {
    split_bytes: 64 << 10,
    split_load: 100,
    merge_bytes: 16 << 10,
    cooldown: Duration::seconds(3),
};

impl Default for Spec {
    fn default() -> Self {
        Self {
            machines: 5,
            groups: 3,
            shards: 10,
            by_range: false,
            has_explicit_count: false,
            limits: DEFAULT_LIMITS,
            balance: None,
            replicas: 3,
            controllers: 3,
            timing: TimingOptions::default(),
            poll_interval: Duration::millis(100),
            strategy: MigrationStrategy::default(),
            verify_checksums: false,
            max_log_bytes: 64 << 10,
            max_log_age: Some(shardlab_raft::DEFAULT_MAX_LOG_AGE),
            breaker_threshold: None,
            version_retention: None,
            read_staleness: None,
            forward_requests: false,
            time_per_request: Duration::ZERO,
            has_preferred_leaders: false,
        }
    }
}

impl Spec {
    /// Reads one of the comma-separated options.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        match reader.peek_text() {
            "election" | "heartbeat" => self.timing.parse_option(reader)?,
            "poll" => {
                reader.next_token();
                reader.accept("every");
                self.poll_interval = reader.duration("a poll interval")?;
                if self.poll_interval < MIN_POLL_INTERVAL {
                    return reader
                        .expected(&format!("a poll interval of at least {MIN_POLL_INTERVAL}"));
                }
            }
            "moves" | "move" => {
                reader.next_token();
                self.strategy = parse_strategy(reader)?;
            }
            "verify" => {
                reader.next_token();
                self.verify_checksums = true;
            }
            "snapshot" | "snapshots" => {
                reader.next_token();
                reader.accept("every");
                self.max_log_bytes = reader.bytes("a maximum log size", MAX_OPTION_BYTES)?;
                self.max_log_age = None;
                if self.max_log_bytes < 100 {
                    return reader.expected("a maximum log size of at least 100B");
                }
            }
            "forward" => {
                reader.next_token();
                self.forward_requests = true;
            }
            "request" => {
                reader.next_token();
                self.time_per_request = shardlab_sharding::request_cost::parse(reader)?;
            }
            "preferred-leaders" => {
                reader.next_token();
                self.has_preferred_leaders = true;
            }
            "versions" => {
                reader.next_token();
                self.version_retention = Some(reader.duration("a version retention time")?);
            }
            "reads" => {
                reader.next_token();
                reader.accept("by");
                self.read_staleness = Some(parse_snapshot_age(reader)?);
            }
            "breaker" => {
                reader.next_token();
                let expected = "a number of consecutive timeouts";
                self.breaker_threshold =
                    Some(reader.count(expected, /* low */ 1, /* high */ 1_000)? as u32);
            }
            "split-size" => {
                reader.next_token();
                self.limits.split_bytes = reader.bytes("a maximum range size", MAX_OPTION_BYTES)?;
                // Two mergeable regions then fill at most half of a region.
                self.limits.merge_bytes = self.limits.split_bytes / 4;
            }
            "split-load" => {
                reader.next_token();
                self.limits.split_load = parse_split_load(reader)?;
            }
            "balance" => {
                reader.next_token();
                self.balance = Some(parse_balance_mode(reader)?);
            }
            _ => return self.parse_count(reader),
        }
        Ok(())
    }

    /// Reads `5 machines` and the like.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let lacks_count = reader.peek_text().starts_with(char::is_alphabetic);
        // A missing count becomes 0, which is rejected below once the option is known.
        let count = if lacks_count {
            0
        } else {
            reader.count("a count or an option", /* low */ 0, /* high */ 1_000_000)?
        };
        let option = reader.peek_text();
        if let Some(token) = reader.peek() {
            removed::reject(reader, token)?;
        }
        if let "shards" | "shard" | "regions" | "region" = option {
            let by_range = option.starts_with("region");
            if self.has_explicit_count && by_range != self.by_range {
                return reader.fail(String::from(
                    "`shards` (hash sharding) and `regions` (range sharding) are mutually exclusive",
                ));
            }
            self.has_explicit_count = true;
            self.by_range = by_range;
        }
        reader.next_token();
        let (field, max) = match option {
            "machines" | "machine" | "nodes" | "node" => (&mut self.machines, MAX_MACHINES),
            "groups" | "group" => (&mut self.groups, MAX_INITIAL_GROUPS),
            "shards" | "shard" => (&mut self.shards, MAX_SHARDS),
            "regions" | "region" => (&mut self.shards, MAX_INITIAL_REGIONS),
            "replicas" | "replica" => (&mut self.replicas, MAX_REPLICAS),
            "controllers" | "controller" => (&mut self.controllers, MAX_REPLICAS),
            other => {
                // The runtime parses the client options `timeout` and `deadline` before this point.
                return reader.fail(format!(
                    "unknown option `{other}`; expected one of: machines, groups, shards, \
                     regions, replicas, controllers, split-size, split-load, balance, poll, \
                     moves, verify, forward, versions, reads, snapshot, election, heartbeat, \
                     breaker, request, preferred-leaders, timeout, deadline"
                ));
            }
        };
        if !(1..=max).contains(&count) {
            return reader.fail(format!("expected 1 to {max} {option}, as in `3 {option}`"));
        }
        *field = count as u32;
        Ok(())
    }

    /// The rules by which the controller splits, merges and moves shards on its own; `None` if it
    /// does none of these. Regions split and merge even with balancing off.
    #[must_use]
    pub fn planner_policy(&self) -> Option<PlannerPolicy> {
        let default_mode = if self.by_range { BalanceMode::Load } else { BalanceMode::Off };
        let balance = self.balance.unwrap_or(default_mode);
        let is_automatic = self.by_range || balance != BalanceMode::Off;
        is_automatic.then_some(PlannerPolicy { limits: self.limits, balance })
    }

    #[must_use]
    pub fn features(&self) -> StoreFeatures {
        let group_per_shard = self.balance == Some(BalanceMode::GroupPerShard);
        StoreFeatures {
            version_retention: self.version_retention,
            forward_requests: self.forward_requests,
            group_per_shard,
        }
    }

    /// Checks the options against each other, once all have been read.
    pub fn validate(&self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if self.version_retention.is_some() && !self.by_range {
            return reader.fail(String::from(
                "`versions` requires range sharding, as in `3 regions, versions 5s`",
            ));
        }
        if self.read_staleness.is_some() && self.version_retention.is_none() {
            return reader.fail(String::from(MVCC_REQUIRED));
        }
        // The planner runs once per poll, on the reports that it asked for in an earlier one.
        if self.planner_policy().is_some() && self.poll_interval > REPORT_TTL {
            return reader.fail(format!(
                "regions and balancing require a poll interval of at most {REPORT_TTL}, because \
                 older load reports are ignored"
            ));
        }
        if self.replicas > self.machines {
            return reader.fail(format!(
                "expected at least {} machines (one per replica), found {}",
                self.replicas, self.machines
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Spec, String> {
        let lines = shardlab_base::text::token::tokenize(text);
        let mut diagnostics = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut diagnostics);
        let mut spec = Spec::default();
        let mut result = spec.parse_option(&mut reader);
        while result.is_ok() && reader.accept(",") {
            result = spec.parse_option(&mut reader);
        }
        match result.and_then(|()| spec.validate(&mut reader)) {
            Ok(()) => Ok(spec),
            Err(_) => Err(diagnostics.remove(0).message),
        }
    }

    #[test]
    fn parses_options() {
        let spec = parse("4 machines, 2 groups, 12 shards, 1 replica, 1 controller, poll 20ms")
            .expect("options should parse");
        assert_eq!((spec.machines, spec.groups, spec.shards), (4, 2, 12));
        assert_eq!(
            (spec.replicas, spec.controllers, spec.poll_interval),
            (1, 1, Duration::millis(20))
        );
    }

    #[test]
    fn regions_default_to_load_balancing() {
        let policy = |text| parse(text).expect("options should parse").planner_policy();
        assert_eq!(policy("10 shards"), None);
        assert_eq!(
            policy("10 shards, balance count").map(|policy| policy.balance),
            Some(BalanceMode::Count)
        );
        assert_eq!(policy("1 region").map(|policy| policy.balance), Some(BalanceMode::Load));
        let custom = policy("balance off, 1 region, split-size 40kB, split-load 50/s");
        let custom = custom.expect("range sharding should enable the planner");
        assert_eq!((custom.balance, custom.limits.split_load), (BalanceMode::Off, 50));
        assert_eq!((custom.limits.split_bytes, custom.limits.merge_bytes), (40_000, 10_000));
        assert!(parse("balance weight").is_err_and(|message| message.contains("one of `load`")));
    }

    #[test]
    fn rejects_invalid_options() {
        let error_of = |text| parse(text).map(|_| ()).unwrap_err();
        assert!(error_of("2 machines").contains("one per replica"));
        assert!(error_of("0 shards").contains("1 to 1000"));
        assert!(error_of("5 vnodes").contains("unknown option `vnodes`"));
        assert!(error_of("foo").contains("expected one of: machines"));
        assert!(error_of("versions 1s").contains("requires range sharding"));
        assert!(error_of("1 region, reads snapshot 1s ago").contains("require MVCC"));
        assert!(error_of("election 1s..2s, heartbeat 1s").contains("heartbeat interval must"));
        assert!(error_of("poll 1ms").contains("poll interval of at least"));
        assert!(error_of("1 region, poll 2s").contains("poll interval of at most"));
        assert!(error_of("10 shards, 2 regions").contains("mutually exclusive"));
    }
}
