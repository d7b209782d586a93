//! Cluster options: `4 shards, 2 replicas, hedge 10ms, row 1us, timeout 500ms`.

use alloc::format;
use alloc::string::String;
use shardlab_base::Span;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_runtime::lab::Head;

pub const SHARDS_MAX: u64 = 64;
pub const REPLICAS_MAX: u64 = 3;
pub const NODES_MAX: u32 = 128;

/// When to send a read to a second replica (Dean and Barroso, "The Tail at Scale", 2013).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hedge {
    After(Span),
    /// After this quantile of observed read latency, in thousandths.
    Beyond(u32),
}

/// Lab-specific options. The shard count and timeout are in `CommonConfig`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub row: Span,
    /// Replicas per shard.
    pub replicas: u32,
    pub hedge: Option<Hedge>,
    /// Answer queries without unresponsive shards, and mark the result as partial.
    pub partial: bool,
}

impl Default for Spec {
    fn default() -> Self {
        Self { row: Span::micros(1), replicas: 1, hedge: None, partial: false }
    }
}

impl Spec {
    pub fn option(&mut self, reader: &mut Reader<'_, '_>, head: &mut Head) -> Read<()> {
        match reader.ahead() {
            "row" => {
                reader.take();
                self.row = reader.time("how long a node works on each row")?;
                if self.row > Span::seconds(1) {
                    return reader.refuse(String::from("A node works on a row for at most 1s."));
                }
            }
            "hedge" => {
                reader.take();
                self.hedge = Some(Self::hedge(reader)?);
            }
            "partial" => {
                reader.take();
                self.partial = true;
            }
            "timeout" => {
                reader.take();
                let wait = reader.time("how long the gateway waits for its shards")?;
                if wait < Span::millis(1) {
                    return reader.refuse(String::from("The gateway waits for at least 1ms."));
                }
                head.timeout = (wait, wait);
            }
            _ => {
                let count = reader.count("how many shards there are", 1, SHARDS_MAX)? as u32;
                if reader.accept("replicas") || reader.accept("replica") {
                    self.replicas = count;
                } else if reader.accept("shards") || reader.accept("shard") {
                    head.nodes = count;
                } else {
                    reader.take();
                    let such = "Here should be: shards or replicas, as in 4 shards, 2 replicas.";
                    return reader.refuse(String::from(such));
                }
                if u64::from(self.replicas) > REPLICAS_MAX {
                    return reader.refuse(format!("A shard has at most {REPLICAS_MAX} replicas."));
                }
                if self.replicas * head.nodes > NODES_MAX {
                    return reader.refuse(format!("There are at most {NODES_MAX} nodes."));
                }
            }
        }
        Ok(())
    }

    /// Parses a delay (`10ms`) or a percentile (`p95`).
    fn hedge(reader: &mut Reader<'_, '_>) -> Read<Hedge> {
        for (word, part) in [("p50", 500), ("p90", 900), ("p95", 950), ("p99", 990)] {
            if reader.accept(word) {
                return Ok(Hedge::Beyond(part));
            }
        }
        reader
            .time("how long a question waits before it goes to another replica, or p95")
            .map(Hedge::After)
    }
}
