//! Options of a `toy` statement: `3 nodes, every 100ms`.

use shardlab_base::Span;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_runtime::lab::NODES_MAX;

/// Keeps passes from flooding the trace.
const SHORTEST: Span = Span::millis(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub every: Span,
}

impl Spec {
    /// Parses one option or the node count.
    pub fn option(&mut self, reader: &mut Reader<'_, '_>, nodes: &mut u32) -> Read<()> {
        if reader.accept("every") {
            self.every = reader.time("how long a node keeps the token")?;
            if self.every < SHORTEST {
                return reader.refuse("A node keeps the token for at least 1ms.".into());
            }
            return Ok(());
        }
        let count = reader.count("how many nodes there are", 2, NODES_MAX)? as u32;
        if !reader.accept("nodes") {
            return reader.refuse("Here should be: nodes, as in 3 nodes, or every 100ms.".into());
        }
        *nodes = count;
        Ok(())
    }
}
