//! Parses the options of the `sql` statement into a [`Spec`], as in
//! `sql 16 shards, 4 groups, 3 replicas, 2 gateways, follower-reads 1s`.
//!
//! `keywords::OPTIONS` has the help text of each option, and `build` turns the result into nodes.

use crate::parts::{ClusterOptions, MAX_PART_NODES};
use crate::system::geography::Placement;
use alloc::format;
use alloc::string::String;
use shardlab_base::Duration;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_raft::timing::TimingOptions;
use shardlab_sql::limits;

// Scenarios arrive in links, so the size of a cluster is bounded.
pub const MAX_GROUPS: u32 = 64;
pub const MAX_REPLICAS: u32 = 7;
pub const MAX_GATEWAYS: u32 = 64;
pub const MAX_MACHINES: u32 = 192;
const MAX_MEMORY_BYTES: u64 = 1 << 40;
const MAX_CPU_SCALE: u32 = 10_000;
const MAX_LOG_BYTES: u64 = 1 << 30;

/// The staleness bound of the follower reads that `hedge` implies.
const DEFAULT_HEDGE_STALENESS: Duration = Duration::seconds(1);

/// When to send a read to a second replica (Dean and Barroso, "The Tail at Scale", 2013).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HedgePolicy {
    After(Duration),
    /// After this quantile of observed read latency, in thousandths.
    Quantile(u32),
}

/// A cluster as the scenario declares it. Where a field is `None`, the feature is off or a default
/// is derived from the other fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// The initial number of logical shards.
    pub shards: u32,
    groups: Option<u32>,
    machines: Option<u32>,
    controllers: Option<u32>,
    /// Replicas per group.
    pub replicas: u32,
    pub gateways: u32,
    pub caches: u32,
    pub workers: u32,
    /// How many times slower than a real server the nodes process requests (see `cpu_costs`).
    pub cpu_scale: Option<u32>,
    /// A flat CPU time for every row that a node processes.
    pub time_per_row: Option<Duration>,
    /// A flat CPU time for each read or write on the storage node that answers it.
    pub time_per_request: Option<Duration>,
    /// Whether the first replica of each group leads it whenever it can.
    pub has_preferred_leaders: bool,
    /// The bytes of rows that each storage node holds in memory; `None` is unlimited.
    pub memory: Option<u64>,
    /// The statement timeout; by default it depends on the network's latency.
    pub timeout: Option<Duration>,
    /// Raft's election timeout and heartbeat interval.
    pub timing: TimingOptions,
    /// The staleness bound of follower reads; `None` if only leaders serve reads.
    pub max_staleness: Option<Duration>,
    pub placement: Placement,
    /// Whether an autocommit statement on a single shard takes its timestamp from that shard
    /// instead of the oracle.
    pub local_timestamps: bool,
    /// The window over which leaders count requests by region, if they follow the load.
    pub follow_the_sun: Option<Duration>,
    pub hedge: Option<HedgePolicy>,
    /// If some shards do not respond, return the other shards' rows and mark the result as partial.
    pub allow_partial: bool,
    /// The interval at which asynchronous indexes consume their change feeds.
    pub index_refresh: Duration,
    /// The rows per second to which new schema jobs are throttled.
    pub backfill_rate: Option<u32>,
    /// The time that a shard takes to fetch partitions from the cold tier.
    pub cold_read: Duration,
    /// The Raft log size that triggers a snapshot.
    pub max_log_bytes: u64,
    /// The age at which a smaller log is compacted too. `None` if the scenario has set the size.
    pub max_log_age: Option<Duration>,
}

impl Default for Spec {
    fn default() -> Self {
        Self {
            shards: 4,
            groups: None,
            machines: None,
            controllers: None,
            replicas: 1,
            gateways: 1,
            caches: 0,
            workers: 0,
            cpu_scale: None,
            time_per_row: None,
            time_per_request: None,
            has_preferred_leaders: false,
            timeout: None,
            memory: None,
            timing: TimingOptions::default(),
            max_staleness: None,
            placement: Placement::Spread,
            local_timestamps: false,
            follow_the_sun: None,
            hedge: None,
            allow_partial: false,
            cold_read: Duration::millis(100),
            index_refresh: Duration::seconds(2),
            backfill_rate: None,
            max_log_bytes: 1 << 20,
            // An entry holds a query plan, which takes far more memory than its simulated size.
            max_log_age: Some(Duration::seconds(20)),
        }
    }
}

impl Spec {
    /// The initial number of Raft groups: by default one per shard, or per machine if fewer.
    #[must_use]
    pub fn groups(&self) -> u32 {
        let max_groups = self.machines.unwrap_or(MAX_GROUPS).min(MAX_GROUPS);
        self.groups.unwrap_or(self.shards.min(max_groups))
    }

    /// The initial number of storage nodes: by default one per replica.
    #[must_use]
    pub fn machines(&self) -> u32 {
        self.machines.unwrap_or(self.groups() * self.replicas)
    }

    /// The Raft settings for machines that are at most `round_trip` apart. On slowed CPUs, a burst
    /// of requests delays the answer to a heartbeat, so the default timeouts grow with the factor.
    pub(crate) fn raft_config(&self, round_trip: Duration) -> shardlab_raft::Config {
        let burst = Duration::millis(self.cpu_scale.unwrap_or(0).into()).min(Duration::seconds(1));
        self.timing.config(round_trip.max(burst))
    }

    pub(crate) fn has_flat_costs(&self) -> bool {
        self.time_per_row.is_some() || self.time_per_request.is_some()
    }

    pub(crate) fn options_for_parts(&self) -> ClusterOptions {
        ClusterOptions {
            shards: self.shards,
            groups: self.groups(),
            gateways: self.gateways,
            caches: self.caches,
            workers: self.workers,
            max_staleness: self.max_staleness,
            follow_the_sun: self.follow_the_sun,
        }
    }

    pub(crate) fn gateway_names(&self) -> impl Iterator<Item = String> {
        let others = (2..=self.gateways).map(|number| format!("gateway{number}"));
        [String::from("gateway")].into_iter().chain(others)
    }

    pub(crate) fn cache_names(&self) -> impl Iterator<Item = String> {
        (1..=self.caches).map(|number| format!("cache{number}"))
    }

    pub(crate) fn worker_names(&self) -> impl Iterator<Item = String> {
        (1..=self.workers).map(|number| format!("worker{number}"))
    }

    pub(crate) fn controller_names(&self) -> impl Iterator<Item = String> {
        let count = self.controllers.unwrap_or(if self.replicas == 1 { 1 } else { 3 });
        (1..=count).map(|number| format!("controller{number}"))
    }

    pub(crate) fn parse_options(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let mut spec = Self::default();
        while reader.peek().is_some() {
            spec.parse_option(reader)?;
            if !reader.accept(",") {
                break;
            }
        }
        // Only a follower can answer a hedged read, so `hedge` turns follower reads on.
        if spec.hedge.is_some() && spec.max_staleness.is_none() {
            spec.max_staleness = Some(DEFAULT_HEDGE_STALENESS);
        }
        if let Err(message) = spec.validate() {
            return reader.fail(message);
        }
        let uncapped_groups = spec.shards.min(spec.machines.unwrap_or(u32::MAX));
        if spec.groups.is_none() && uncapped_groups > MAX_GROUPS {
            reader.warn(format!(
                "a cluster starts with at most {MAX_GROUPS} groups, so the {} shards have to share \
                 them; add `{MAX_GROUPS} groups` to accept this",
                spec.shards
            ));
        }
        Ok(spec)
    }

    /// Rejects options that contradict each other.
    fn validate(&self) -> Result<(), String> {
        if self.hedge.is_some() && self.replicas == 1 {
            return Err("`hedge` requires more than one replica; add `3 replicas`".into());
        }
        if self.follow_the_sun.is_some() && self.placement == Placement::Pinned {
            return Err("pinned shards cannot follow the sun; use `placement regional`".into());
        }
        if self.cpu_scale.is_some() && self.has_flat_costs() {
            return Err(
                "`cpu-scale` sets the costs of requests and rows; remove `request` and `row`"
                    .into(),
            );
        }
        if self.groups() > self.shards {
            return Err(format!("{0} groups need at least {0} shards", self.groups()));
        }
        if self.machines() < self.replicas {
            return Err(format!("{0} replicas need at least {0} machines", self.replicas));
        }
        if self.machines() > MAX_MACHINES {
            return Err(format!("a cluster can have at most {MAX_MACHINES} machines"));
        }
        Ok(())
    }

    fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if matches!(reader.peek_text(), "election" | "heartbeat") {
            self.timing.parse_option(reader)?;
        } else if reader.accept("row") {
            self.time_per_row = Some(reader.duration("a processing time per row")?);
            if self.time_per_row > Some(Duration::seconds(1)) {
                return reader.expected("a processing time of at most 1s per row");
            }
        } else if reader.accept("request") {
            self.time_per_request = Some(shardlab_sharding::request_cost::parse(reader)?);
        } else if reader.accept("cpu-scale") {
            self.cpu_scale = Some(parse_cpu_scale(reader)?);
        } else if reader.accept("preferred-leaders") {
            self.has_preferred_leaders = true;
        } else if reader.accept("memory") {
            self.memory = Some(reader.bytes("a memory size", MAX_MEMORY_BYTES)?);
        } else if reader.accept("hedge") {
            self.hedge = Some(parse_hedge(reader)?);
        } else if reader.accept("cold-read") {
            self.cold_read = reader.interval("a cold tier latency")?;
            if self.cold_read > Duration::seconds(1) {
                return reader.expected("a cold tier latency of at most 1s");
            }
        } else if reader.accept("partial") {
            self.allow_partial = true;
        } else if reader.accept("timeout") {
            self.timeout = Some(reader.interval("a statement timeout")?);
        } else if reader.accept("placement") {
            self.placement = match reader.one_of(&["spread", "regional", "pinned"])? {
                "regional" => Placement::Regional,
                "pinned" => Placement::Pinned,
                _ => Placement::Spread,
            };
        } else if reader.accept("timestamps") {
            self.local_timestamps = reader.one_of(&["oracle", "local"])? == "local";
        } else if reader.accept("follow-the-sun") {
            self.follow_the_sun = Some(reader.interval("a measurement window")?);
        } else if reader.accept("follower-reads") {
            self.max_staleness = Some(reader.interval("a staleness bound")?);
        } else if reader.accept("backfill") {
            self.backfill_rate = Some(crate::parts::limits::throttle::parse_rate(reader)? as u32);
        } else if reader.accept("index-refresh") {
            self.index_refresh = reader.interval("a refresh interval")?;
        } else if reader.accept("snapshot") {
            reader.accept("every");
            self.max_log_bytes = reader.bytes("a log size", MAX_LOG_BYTES)?;
            self.max_log_age = None;
        } else {
            self.parse_count(reader)?;
        }
        Ok(())
    }

    /// Parses an option of the form `4 shards`.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let count =
            reader.count("a count (as in `4 shards`)", 1, limits::MAX_SHARDS as u64)? as u32;
        let noun = reader.peek_text();
        let (field, max) = match noun.trim_suffix('s') {
            "shard" => (&mut self.shards, limits::MAX_SHARDS as u32),
            "replica" => (&mut self.replicas, MAX_REPLICAS),
            "gateway" => (&mut self.gateways, MAX_GATEWAYS),
            "cache" => (&mut self.caches, MAX_PART_NODES),
            "worker" => (&mut self.workers, MAX_PART_NODES),
            "group" => (self.groups.insert(count), MAX_GROUPS),
            "machine" => (self.machines.insert(count), MAX_MACHINES),
            "controller" => (self.controllers.insert(count), MAX_REPLICAS),
            _ => {
                return reader.expected_next(
                    "`shards`, `replicas`, `gateways`, `groups`, `machines`, `controllers`, \
                     `caches` or `workers`",
                );
            }
        };
        *field = count;
        reader.next_token();
        if count > max {
            reader.fail(format!("expected at most {max} {noun}, found {count}"))
        } else {
            Ok(())
        }
    }
}

/// Parses a factor such as `100x`.
fn parse_cpu_scale(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    let factor = reader.peek_text().strip_suffix('x').and_then(|digits| digits.parse().ok());
    let Some(factor @ 1..=MAX_CPU_SCALE) = factor else {
        return reader.expected_next(&format!("a factor from `1x` to `{MAX_CPU_SCALE}x`"));
    };
    reader.next_token();
    Ok(factor)
}

/// Parses a delay (`10ms`) or a percentile (`p95`).
fn parse_hedge(reader: &mut Reader<'_, '_>) -> ParseResult<HedgePolicy> {
    for (keyword, permille) in [("p50", 500), ("p90", 900), ("p95", 950), ("p99", 990)] {
        if reader.accept(keyword) {
            return Ok(HedgePolicy::Quantile(permille));
        }
    }
    reader.duration("a latency percentile (`p95`) or a hedge delay").map(HedgePolicy::After)
}
