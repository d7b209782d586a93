//! Tests of cancelled migrations.

use super::{GroupBootstrap, GroupState, GroupStore};
use crate::configuration::{ConfigChange, Configuration, ShardId};
use crate::system::data::ShardData;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_sharding::bugs::ProtocolBugs;
use shardlab_sharding::store::InitialShard;

const SHARD: ShardId = ShardId(0);

fn config_with_owner(epoch: u32, owner: u32) -> Rc<Configuration> {
    let owners = Rc::from([Some(GroupId(owner))]);
    let (reason, groups) = (ConfigChange::Initial, Rc::default());
    Rc::new(Configuration {
        epoch,
        reason,
        owners,
        groups,
        regions: None,
        topology: crate::topology::Topology::default(),
    })
}

/// The store of `group` in epoch 1, in which group 1 owns the only shard.
fn bootstrapped(group: u32) -> GroupStore {
    let shards = match group {
        1 => Vec::from([InitialShard { shard: SHARD, data: Rc::new(ShardData::default()) }]),
        _ => Vec::new(),
    };
    let initial_config = config_with_owner(1, 1);
    let mut store = GroupStore::default();
    store.init(&GroupBootstrap {
        group: GroupId(group),
        initial_config,
        shards,
        bugs: ProtocolBugs::default(),
        state: GroupState::default(),
    });
    store
}

#[test]
fn abort_before_cutover_keeps_serving() {
    let (mut source, mut target) = (bootstrapped(1), bootstrapped(2));
    assert!(target.abort_incoming(SHARD, 2));
    assert_eq!(
        (source.abort_outgoing(SHARD, 2), source.abort_outgoing(SHARD, 2)),
        (Some(false), None)
    );
    for next in [config_with_owner(2, 2), config_with_owner(3, 1)] {
        assert!(source.adopt(&next).is_some() && target.adopt(&next).is_some());
        assert!(source.serves(SHARD) && !target.serves(SHARD));
    }
    assert!(source.is_settled() && target.is_settled());
}

#[test]
fn abort_after_cutover_resumes_serving() {
    let (mut source, mut target) = (bootstrapped(1), bootstrapped(2));
    assert!(
        source.adopt(&config_with_owner(2, 2)).is_some()
            && target.adopt(&config_with_owner(2, 2)).is_some()
    );
    assert!(!source.serves(SHARD) && target.awaits(SHARD));
    assert!(target.abort_incoming(SHARD, 2) && target.is_settled());
    // The source may already have adopted the configuration that returns the shard.
    assert!(source.adopt(&config_with_owner(3, 1)).is_some() && source.awaits(SHARD));
    assert_eq!(source.abort_outgoing(SHARD, 2), Some(true));
    assert!(
        source.serves(SHARD) && source.is_settled() && source.outgoing_shards().next().is_none()
    );
}
