//! The throttle, which limits the rate at which a node sends the chunks of all its migrations.
//!
//! A copy at full speed takes bandwidth from clients. Under a rate limit, each chunk therefore
//! delays the node's next one by the time that its bytes take at that rate. Chunks also shrink, so
//! that the traffic is even instead of bursty. For example, at 100 kB/s a chunk carries about 10
//! kB, and the next one waits for 100 ms.
//!
//! The [crate documentation](crate) defines migrations and chunks.

use super::{Handler, Server, ServerContext};
use crate::message::ShardingTimer;
use crate::service::Service;
use shardlab_base::Duration;

/// A throttled chunk carries this many milliseconds' worth of bytes.
const THROTTLE_SLICE_MS: u64 = 100;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Reduces a chunk size of `bytes` to what the throttle allows; `None` if the chunk must wait.
    pub(super) fn allowed_chunk_bytes(
        &mut self,
        bytes: u64,
        ctx: &mut ServerContext<'_, H>,
    ) -> Option<u64> {
        let Some(bytes_per_second) = self.migration_control.rate_limit else { return Some(bytes) };
        if ctx.now < self.throttled_until {
            ctx.set_timer(ShardingTimer::Throttle.into(), self.throttled_until.since(ctx.now));
            return None;
        }
        Some(bytes.min((bytes_per_second * THROTTLE_SLICE_MS / 1_000).max(1)))
    }

    /// Delays the next chunk by the time that sending `bytes` takes at the rate limit.
    pub(super) fn throttle_after_chunk(&mut self, bytes: u64, ctx: &mut ServerContext<'_, H>) {
        if let Some(bytes_per_second) = self.migration_control.rate_limit {
            let delay = Duration(bytes.saturating_mul(1_000_000) / bytes_per_second.max(1));
            self.throttled_until = ctx.now + delay;
            ctx.set_timer(ShardingTimer::Throttle.into(), delay);
        }
    }
}
