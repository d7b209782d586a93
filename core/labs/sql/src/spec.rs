//! Cluster options: `4 shards, 2 replicas, hedge 10ms, row 1us, timeout 500ms`.

use alloc::format;
use shardlab_base::Duration;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_runtime::lab::CommonConfig;

pub const MAX_SHARDS: u64 = 64;
pub const MAX_REPLICAS: u64 = 3;
pub const MAX_NODES: u32 = 128;

/// When to send a read to a second replica (Dean and Barroso, "The Tail at Scale", 2013).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HedgePolicy {
    After(Duration),
    /// After this quantile of observed read latency, in thousandths.
    Quantile(u32),
}

/// SQL-specific options. `CommonConfig` holds the timeout and, in `nodes`, the shard count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// Simulated time to process one row; the `row` option.
    pub time_per_row: Duration,
    /// Replicas per shard.
    pub replicas: u32,
    pub hedge: Option<HedgePolicy>,
    /// If some shards do not respond, return the other shards' rows and mark the result as partial.
    pub allow_partial: bool,
}

impl Default for Spec {
    fn default() -> Self {
        Self { time_per_row: Duration::micros(1), replicas: 1, hedge: None, allow_partial: false }
    }
}

impl Spec {
    pub fn parse_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
        common: &mut CommonConfig,
    ) -> ParseResult<()> {
        match reader.peek_text() {
            "row" => {
                reader.next_token();
                self.time_per_row = reader.duration("a processing time per row")?;
                if self.time_per_row > Duration::seconds(1) {
                    return reader.expected("a processing time of at most 1s per row");
                }
            }
            "hedge" => {
                reader.next_token();
                self.hedge = Some(Self::parse_hedge(reader)?);
            }
            "partial" => {
                reader.next_token();
                self.allow_partial = true;
            }
            "timeout" => {
                reader.next_token();
                let timeout = reader.duration("a statement timeout")?;
                if timeout < Duration::millis(1) {
                    return reader.expected("a timeout of at least 1ms");
                }
                // The per-attempt timeout and the overall deadline are the same.
                common.timeout_and_deadline = (timeout, timeout);
            }
            _ => {
                let count = reader.count("a shard or replica count", 1, MAX_SHARDS)? as u32;
                if reader.accept("replicas") || reader.accept("replica") {
                    self.replicas = count;
                } else if reader.accept("shards") || reader.accept("shard") {
                    common.nodes = count;
                } else {
                    return reader.expected_next("`shards` or `replicas`");
                }
                if u64::from(self.replicas) > MAX_REPLICAS {
                    return reader
                        .fail(format!("a shard can have at most {MAX_REPLICAS} replicas"));
                }
                if self.replicas * common.nodes > MAX_NODES {
                    return reader.fail(format!("a cluster can have at most {MAX_NODES} nodes"));
                }
            }
        }
        Ok(())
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
}
