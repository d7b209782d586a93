//! Shard migration tests: the target group must end up with exactly the source's data.
//!
//! The source sends a shard in chunks. Besides keys, they carry client state. That state travels in
//! a chunk's `handoff`, the metadata that the target needs before it can serve. If it is too large
//! for one chunk, parts of it are sent in the chunks' `client_states` field.
//!
//! The crate root defines *client state*.

use super::{GroupBootstrap, GroupState, GroupStore, InstallResult};
use crate::configuration::{ConfigChange, Configuration, ShardId};
use crate::system::chunk::{MigrationChunk, checksum, limit_client_state_bytes};
use crate::system::data::{ClientRequest, ShardData};
use crate::system::strategy::{CopySource, MigrationStrategy, STRATEGIES};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::{Incarnation, Op, OpKind};
use shardlab_sharding::bugs::ProtocolBugs;
use shardlab_storage::{Item, Key, Value, Version};

const SHARD: ShardId = ShardId(0);
/// The configuration epoch that moves `SHARD` from group 1 to group 2.
const MIGRATION_EPOCH: u32 = 2;

fn target_awaiting_shard() -> GroupStore {
    let configuration = |epoch, owner| {
        let (owners, groups) = (Rc::from([Some(GroupId(owner))]), Rc::default());
        Rc::new(Configuration {
            epoch,
            reason: ConfigChange::Initial,
            owners,
            groups,
            regions: None,
            topology: crate::topology::Topology::default(),
        })
    };
    let (initial_config, shards, bugs) = (configuration(1, 1), Vec::new(), ProtocolBugs::default());
    let mut store = GroupStore::default();
    store.init(&GroupBootstrap {
        group: GroupId(2),
        initial_config,
        shards,
        bugs,
        state: GroupState::default(),
    });
    store.adopt(&configuration(MIGRATION_EPOCH, 2));
    store
}

fn preloaded_shard() -> ShardData {
    let item = |index: u64| Item {
        key: Key::new(&alloc::format!("k{index}")),
        version: Version(index),
        value: Value::Text("v".into()),
    };
    ShardData::from_items((1..=30).map(item).collect::<Vec<_>>().iter())
}

/// The chunk that a source holding `data`, and no longer accepting writes, sends next to `store`.
fn next_chunk(
    store: &GroupStore,
    data: &ShardData,
    strategy: MigrationStrategy,
    max_bytes: u64,
) -> MigrationChunk {
    let source_stopped = true;
    let (start, source) = (
        store.copy_cursor(SHARD, MIGRATION_EPOCH),
        CopySource { data, stream: None, first_dual_write: None },
    );
    let batch = strategy
        .protocol()
        .next_batch(source, &start, source_stopped, max_bytes)
        .expect("strategy should produce a batch");
    let chunk = MigrationChunk {
        shard: SHARD,
        epoch: MIGRATION_EPOCH,
        from: GroupId(1),
        to: GroupId(2),
        start,
        end: batch.end,
        batch: batch.batch,
        handoff: batch.handoff,
        is_final: batch.is_final,
        total_items: data.key_count(),
        checksum: batch.is_final.then(|| checksum(data.items())),
    };
    limit_client_state_bytes(chunk, max_bytes)
}

#[test]
fn client_state_is_chunked_idempotently() {
    let mut data = preloaded_shard();
    for client in 0..90 {
        // Each client has its own key, `of<client>`.
        let key = Key::new(&alloc::format!("of{client}"));
        let operation =
            Op { kind: OpKind::Put, key, value: Some(Value::Text("v".into())), expected: None };
        let request = ClientRequest {
            client,
            incarnation: Incarnation::default(),
            op: 1,
            operation,
            region: None,
            timestamp: None,
        };
        data.apply(&request);
    }
    for (seed, (strategy, ..)) in (0..100).zip(STRATEGIES.iter().cycle()) {
        let (mut store, mut sent, mut rng) =
            (target_awaiting_shard(), Vec::new(), Rng::derive(seed, 1));
        if *strategy == MigrationStrategy::DualWrite {
            // Under this strategy, the source also forwards live writes (dual writes) to the
            // target. Deliver one, then all keys, so that only client state remains for the loop
            // below.
            let mut dual_write = next_chunk(&store, &data, *strategy, /* max_bytes */ 1);
            dual_write.batch.is_dual_write = true;
            store.install(&Rc::new(dual_write));
            let all_keys = next_chunk(&store, &data, *strategy, u64::MAX);
            store.install(&Rc::new(MigrationChunk { handoff: None, ..all_keys }));
        }
        while !store.has_received(SHARD, MIGRATION_EPOCH) {
            let max_bytes = rng.between(50, 400);
            let chunk = next_chunk(&store, &data, *strategy, max_bytes);
            // Items and client state may each take `max_bytes`, on top of 24 bytes of overhead.
            assert!(chunk.bytes() <= 24 + 2 * max_bytes && sent.len() < 500, "{strategy:?}");
            sent.push(Rc::new(chunk));
            // Deliver a random chunk sent so far, then the new one twice.
            for index in [rng.below(sent.len() as u64) as usize, sent.len() - 1, sent.len() - 1] {
                store.install(&sent[index]);
            }
        }
        let received = &store.shard(SHARD).expect("target should hold the shard").data;
        // 30 keys were preloaded and 90 written.
        assert_eq!(
            (received.handoff_state(), received.key_count()),
            (data.handoff_state(), 120),
            "{strategy:?}"
        );
    }
}

#[test]
fn checksum_mismatch_restarts_copy() {
    let data = preloaded_shard();
    for strategy in [MigrationStrategy::StopCopy, MigrationStrategy::OnDemand] {
        let (mut store, mut dropped_item, mut mismatches) = (target_awaiting_shard(), false, 0);
        while !store.has_received(SHARD, MIGRATION_EPOCH) {
            let mut chunk = next_chunk(&store, &data, strategy, 100);
            if let Some((_, others)) = chunk.batch.items.split_last().filter(|_| !dropped_item) {
                (chunk.batch.items, dropped_item) = (others.into(), true);
            }
            let result = store.install(&Rc::new(chunk)).expect("target should accept the chunk");
            mismatches += u32::from(matches!(result, InstallResult::ChecksumMismatch));
            assert!(mismatches < 2, "{strategy:?}: checksum mismatched again after the restart");
        }
        let received = &store.shard(SHARD).expect("target should hold the shard").data;
        assert_eq!((mismatches, received.key_count()), (1, 30), "{strategy:?}");
    }
}
