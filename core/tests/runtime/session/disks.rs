//! Durability checks, including on disks that acknowledge writes before syncing them.
//!
//! `disk lie 100ms` fakes syncs: a write becomes durable only 100 ms after it is acknowledged.
//! A verdict is *untested* if the run never exercised its invariant.
//!
//! The invariants: `durable` (no acknowledged write is lost), `majority-durable` (committed entries
//! are on the disks of a quorum) and `replicated` (every key is fully replicated at the end).

use super::*;

#[test]
fn crash_and_wipe_leave_raft_under_replicated() {
    let text = "end 4s\nraft 3 nodes\ntraffic c: 50/s, 100% put\nat 1s crash n3\nat 2s wipe n2\nexpect replicated\n";
    assert_eq!(run_to_end(text).verdicts()[0].holds, Some(false));
    assert_eq!(
        run_to_end(&text.replace("at 1s crash n3\nat 2s wipe n2\n", "")).verdicts()[0].holds,
        Some(true)
    );
}

#[test]
fn fake_sync_loses_data_only_on_crash() {
    let text = "network latency 1ms..2ms\nraft 5 nodes\ndisk lie 100ms\nat 1s c1: put x 1\nend 6s\n\
                expect durable\n";
    let holds = |text: &str| run_to_end(text).verdicts()[0].holds;
    assert_eq!(holds(text), Some(true));
    // All nodes crash before the real sync, so the write is lost.
    let crash_all = "at 1030ms crash n1 n2 n3 n4 n5\nat 2s restart n1 n2 n3 n4 n5\nexpect durable";
    assert_eq!(holds(&text.replace("expect durable", crash_all)), Some(false));
    // After the real sync, the write survives.
    let crash_after_sync = crash_all.replace("1030ms", "1900ms");
    assert_eq!(holds(&text.replace("expect durable", &crash_after_sync)), Some(true));
}

#[test]
fn majority_durable_is_untested_with_fake_syncs() {
    let verdict_with = |disk_options: &str| {
        let text = format!(
            "raft 3 nodes\n{disk_options}end 4s\nat 1s c1: put x 1\nat 2s c1: put y 2\nexpect majority-durable\n"
        );
        run_to_end(&text).verdicts().pop().expect("scenario should have a verdict")
    };
    assert_eq!(verdict_with("").holds, Some(true));
    let fake_sync_verdict = verdict_with("disk lie 2s\n");
    assert!(fake_sync_verdict.is_untested(), "{fake_sync_verdict:?}");
    assert!(
        fake_sync_verdict.reason.contains("checked against fault-free disks"),
        "{}",
        fake_sync_verdict.reason
    );
}
