//! The checksums of `verify` cover all of a shard's state.

use std::rc::Rc;

use shardlab_lab_shards::KvService;
use shardlab_lab_shards::chunk::CopyCursor;
use shardlab_lab_shards::data::{ClientRequest, MvccTimestamp, ShardData, TxnStep};
use shardlab_runtime::client::Op;
use shardlab_sharding::Service;
use shardlab_storage::{Key, Value};

fn put(client: u64, key: &str, now: u64) -> ClientRequest {
    let operation = Op::put(Key::new(key), Value::Text("v".into()));
    let timestamp = Some(MvccTimestamp(now));
    ClientRequest { client, op: 1, operation, region: None, timestamp, step: None }
}

/// A shard with a deduplication record, a lock, and a version backdated from 20 to 10.
fn source() -> ShardData {
    let mut data = ShardData::default();
    data.apply(&put(1, "plain", 5));
    for (client, key) in [(2, "committed"), (3, "locked")] {
        let step = TxnStep::Prewrite { primary: Key::new(key), unresolved: Rc::default() };
        data.apply_txn_step(&put(client, key, 10), &step).expect("the key is not locked");
    }
    let commit = TxnStep::Commit(MvccTimestamp(10));
    data.apply_txn_step(&put(2, "committed", 20), &commit).expect("the lock is the client's own");
    data
}

#[test]
fn copy_without_commit_timestamps_has_another_checksum() {
    let source = source();
    let (batch, _) = KvService::next_batch(&source, &CopyCursor::default(), u64::MAX)
        .expect("the copy has not begun");
    assert_eq!(batch.checksum(), KvService::checksum(&source));
    for (backdated, is_intact) in [(&batch.txn_commit_timestamps[..], true), (&[][..], false)] {
        let mut copy = ShardData::default();
        copy.ingest(&batch.items, backdated, /* keep_versions */ true);
        assert_eq!(KvService::checksum(&copy) == KvService::checksum(&source), is_intact);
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
