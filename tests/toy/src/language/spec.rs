//! Options of a `toy` statement: `3 nodes, every 100ms`.
//!
//! The toy lab's nodes pass a token in a circle. Each holds it for the time given by `every`.

use shardlab_base::Duration;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_runtime::lab::MAX_NODES;

/// Keeps token passes from flooding the trace.
const MIN_HOLD_TIME: Duration = Duration::millis(1);

/// A parsed `toy` statement, apart from the node count, which the runtime keeps for every lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub hold_time: Duration,
}

impl Spec {
    /// Parses one option or the node count.
    pub fn parse_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
        nodes: &mut u32,
    ) -> ParseResult<()> {
        if reader.accept("every") {
            self.hold_time = reader.duration("a hold time")?;
            if self.hold_time < MIN_HOLD_TIME {
                return reader.fail("the hold time must be at least 1ms".into());
            }
            return Ok(());
        }
        let count = reader.count("a node count", /* min */ 2, MAX_NODES)? as u32;
        if !reader.accept("nodes") {
            return reader.expected_next("`nodes`");
        }
        *nodes = count;
        Ok(())
    }
}
