//! Read metrics and the read checker need a store that holds data.

use shardlab_lab_storage::Process;
use shardlab_testkit::{assert_holds, run_headless, run_strict};

use crate::LABS;

#[track_caller]
fn check(scenario: &str) {
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn read_only_workload_finds_preloaded_keys() {
    for engine in ["lsm", "lsm tiered", "lsm, mvcc", "btree"] {
        check(&format!(
            "engine {engine}, 10000 keys, 8 workers, reads 100%\n\
             end 200ms\n\
             expect read-amplification > 0\n\
             expect correct-reads"
        ));
    }
}

#[test]
fn large_read_only_workload_has_load_phase() {
    check(
        "engine lsm, 100 keys, value 30kB, reads 100%\n\
         end 500ms\n\
         expect write-amplification > 1\n\
         expect read-amplification > 0",
    );
}

#[test]
fn levelled_reads_need_bloom_filters_to_touch_one_run() {
    check(
        "end 4s\n\
         disk bandwidth 100MB/s\n\
         engine plain: lsm levelled, memtable 16kB, filter 0, reads 30%\n\
         engine filtered: lsm levelled, memtable 16kB, filter 10, reads 30%\n\
         expect read-amplification(plain) > 3\n\
         expect read-amplification(filtered) < 1.5",
    );
}

#[test]
fn reads_of_empty_store_test_nothing() {
    let scenario = "engine lsm, 1 worker, reads 99.99%\nend 5ms\nexpect correct-reads";
    assert!(run_headless(LABS, scenario).verdicts()[0].is_untested());
}

#[test]
fn crash_ends_a_write_stall() {
    let scenario = "disk bandwidth 200kB/s\nengine lsm, memtable 1kB, 64 workers\n\
             when stalled crash n1\nend 2s\nexpect stalls = 1\nexpect stalled-time < 1ms";
    shardlab_testkit::assert_holds(&shardlab_testkit::run_headless(LABS, scenario));
}

#[test]
fn restart_does_not_repeat_the_load_phase() {
    let session = run_strict(LABS, "engine lsm, 100 keys, ycsb c\nat 200ms restart n1\nend 400ms");
    let metrics = session.lab_view::<Process>(0).unwrap().lab_metrics().unwrap();
    assert_eq!((metrics.start_count, metrics.write_latency.sample_count()), (2, 100));
}

#[test]
fn wipe_clears_the_compaction_debt() {
    check(
        "disk bandwidth 200kB/s\nengine lsm, memtable 1kB, 64 workers\n\
         at 1s wipe n1\nend 1001ms\nexpect compaction-debt = 0",
    );
}

/// One worker that rests for 10 ms between operations cannot complete much more than 100 a second.
#[test]
fn snapshot_scans_are_not_throughput() {
    check(
        "engine lsm, 20 keys, 1 worker, think 10ms, snapshot 200ms..60s\n\
         end 2s\nexpect throughput in 50/s..101/s",
    );
}
