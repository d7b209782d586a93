//! A restarted client remains the same writer and continues its workload.

use shardlab_lab_quorum::Process;
use shardlab_lab_quorum::system::record::Record;
use shardlab_runtime::lab::ClusterView;
use shardlab_testkit::{assert_holds, run_to_end};

use crate::LABS;

/// Checks the scenario's expectations, and returns the records on all disks at its end.
fn final_records(scenario: &str) -> Vec<Record> {
    let session = run_to_end(LABS, scenario);
    assert_holds(&session);
    let cluster: ClusterView<'_, Process> = session.cluster_nodes(0);
    let disks = cluster.nodes().filter_map(|node| cluster.durable(node));
    disks.flat_map(|disk| disk.records.iter().cloned()).collect()
}

#[test]
fn version_vectors_have_one_entry_per_client() {
    for fault in ["crash", "wipe"] {
        let records = final_records(&format!(
            "quorum 3 nodes\nnetwork latency 5ms..30ms\n\
             traffic c: 40/s, 50% get 50% put, keys uniform of 4, 2 clients\n\
             every 200ms {fault} c1\nevery 200ms from 250ms restart c1\nend 5s\n\
             expect durable\nexpect quorum-intersection"
        ));
        let longest = records.iter().map(|record| record.cells.context().dots().len()).max();
        assert_eq!(longest, Some(2), "{fault}");
    }
}

#[test]
fn write_supersedes_what_its_client_knew_before_the_restart() {
    let records = final_records(
        "quorum 3 nodes\nat 1s c2: put x read\nat 2s c1: get x\nat 3s c1: put y old\n\
         at 4s restart c1\nat 4s skew c1 -3s\nat 5s c1: put y new\nat 5s c1: put x new\n\
         at 6s c2: get y\nend 7s\nexpect fresh",
    );
    let sibling_counts: Vec<usize> =
        records.iter().map(|record| record.cells.values().len()).collect();
    assert_eq!(sibling_counts, [1; 6]);
}

#[test]
fn traffic_inserts_each_key_once() {
    let records = final_records(
        "quorum 3 nodes\ntraffic c: 50/s, 100% put, keys sequential, 1 client\n\
         every 500ms restart c1\nend 3s\nexpect durable",
    );
    assert!(records.len() > 300, "{}", records.len());
    for record in records {
        // Inserts follow the 1,000 default keys, and dots count from 1.
        let write_number = record.cells.values()[0].dot.counter;
        assert_eq!(record.key.text(), format!("user:{}", 999 + write_number));
    }
}
