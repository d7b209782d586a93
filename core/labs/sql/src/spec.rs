//! How sharded tables are set up: `4 shards, 2 replicas, hedge 10ms, row 1us, timeout 500ms`.

use alloc::format;
use alloc::string::String;
use shardlab_base::Span;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_runtime::lab::Head;

/// Tables are spread over at most so many nodes.
pub const SHARDS_MAX: u64 = 64;
/// Each shard is on at most so many nodes.
pub const REPLICAS_MAX: u64 = 3;
/// There are at most so many nodes.
pub const NODES_MAX: u32 = 128;

/// When a question goes to another replica, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hedge {
    /// After this long.
    After(Span),
    /// When so many thousandths of all questions would have been answered.
    Beyond(u32),
}

/// What the text says of it, beside how many shards there are and how long the gateway waits for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    /// How long a node works on each row that it reads.
    pub row: Span,
    /// On how many nodes each shard is.
    pub replicas: u32,
    /// When a question goes to another of them, too.
    pub hedge: Option<Hedge>,
    /// A query is answered without the shards that are silent, and says so.
    pub partial: bool,
}

impl Default for Spec {
    fn default() -> Self {
        Self { row: Span::micros(1), replicas: 1, hedge: None, partial: false }
    }
}

impl Spec {
    /// Reads one option.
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

    /// Reads when a question goes to another replica, too: `10ms`, or `p95`.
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
