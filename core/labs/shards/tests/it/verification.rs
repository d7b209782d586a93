//! The checksums of `verify` cover all of a shard's state.

use shardlab_lab_shards::KvService;
use shardlab_lab_shards::system::chunk::CopyCursor;
use shardlab_lab_shards::system::data::{ClientRequest, MvccTimestamp, ShardData};
use shardlab_runtime::client::{Incarnation, Op};
use shardlab_sharding::Service;
use shardlab_storage::{Key, Value};

fn put(client: u64, key: &str, now: u64) -> ClientRequest {
    let operation = Op::put(Key::new(key), Value::Text("v".into()));
    let timestamp = Some(MvccTimestamp(now));
    ClientRequest {
        client,
        incarnation: Incarnation::default(),
        op: 1,
        operation,
        region: None,
        timestamp,
    }
}

/// A shard with three deduplication records and one superseded version.
fn source() -> ShardData {
    let mut data = ShardData::default();
    data.apply(&put(1, "a", 5));
    data.apply(&put(2, "b", 10));
    data.apply(&put(3, "b", 20));
    data
}

#[test]
fn copy_without_old_versions_has_another_checksum() {
    let source = source();
    let batch = KvService::next_batch(&source, &CopyCursor::default(), u64::MAX)
        .expect("the copy has not begun")
        .batch;
    assert_eq!(batch.checksum(), KvService::checksum(&source));
    for keep_versions in [true, false] {
        let mut copy = ShardData::default();
        copy.ingest(&batch.items, keep_versions);
        assert_eq!(KvService::checksum(&copy) == KvService::checksum(&source), keep_versions);
    }
}

#[test]
fn handoff_without_the_state_of_one_client_fails_verification() {
    let source = source();
    // No client has ID 0, so the first handoff is complete.
    for lost_client in 0..=3 {
        let mut handoff = source.handoff_state();
        handoff.checksum = Some(source.handoff_checksum());
        handoff.client_states.retain(&|client| client != lost_client);
        let mut copy = ShardData::default();
        copy.apply_handoff(&handoff);
        assert_eq!(KvService::verify_handoff(&copy, &handoff), lost_client == 0, "{lost_client}");
    }
}
