//! Sends the cluster map to clients that bypass a key's primary.
//!
//! A client normally learns of a new map when a former owner rejects its request. With replicas,
//! that may never happen. For example, n4 joins and the owners of a key change from n1, n2, n3 to
//! n4, n1, n2. The client still asks n1, which may still answer, so n4 would relieve it of nothing.
//! The same holds for a primary that returns to service. An owner that is asked in the primary's
//! place therefore sends its map as well as its answer.

use super::Storage;
use crate::system::machine::ProcessContext;
use crate::system::message::Message;
use shardlab_base::NodeId;
use shardlab_storage::Key;

/// A map is large, and a retry bypasses the primary even if its client is up to date. Only one in
/// this many such requests therefore gets the map.
const BYPASSES_PER_MAP: u32 = 4;

impl Storage {
    /// Notes that `client` has asked this node for `key`, and sends it the map if it seems stale.
    pub(super) fn refresh_stale_client(
        &mut self,
        client: NodeId,
        key: &Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        // Every client has the initial map.
        if self.cluster_map.epoch == self.config.cluster_map.epoch {
            return;
        }
        let owners = self.cluster_map.ownership.serving_owners(key);
        let is_backup = owners.as_slice().iter().skip(1).any(|owner| *owner == ctx.id);
        if !is_backup {
            return;
        }
        self.primary_bypasses += 1;
        if self.primary_bypasses == BYPASSES_PER_MAP {
            self.primary_bypasses = 0;
            ctx.send(client, Message::ClusterMap(self.cluster_map.clone()));
        }
    }
}
