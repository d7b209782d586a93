//! Durability checks, including on disks that acknowledge writes before syncing them.

use super::*;

#[test]
fn copies_are_counted_on_disks_where_replicas_agree_on_a_log() {
    let text = "end 4s\nraft 3 nodes\ntraffic c: 50/s, 100% put\nat 1s crash n3\nat 2s wipe n2\nexpect replicated\n";
    assert_eq!(whole(text).verdicts()[0].holds, Some(false));
    assert_eq!(
        whole(&text.replace("at 1s crash n3\nat 2s wipe n2\n", "")).verdicts()[0].holds,
        Some(true)
    );
}

#[test]
fn a_lie_that_nobody_has_found_out_has_lost_nothing() {
    let text = "network latency 1ms..2ms\nraft 5 nodes\ndisk lie 100ms\nat 1s c1: put x 1\nend 6s\n\
                expect durable\n";
    let held = |text: &str| whole(text).verdicts()[0].holds;
    assert_eq!(held(text), Some(true));
    // All nodes crash before the real sync, so the write is lost.
    let fall = "at 1030ms crash n1 n2 n3 n4 n5\nat 2s restart n1 n2 n3 n4 n5\nexpect durable";
    assert_eq!(held(&text.replace("expect durable", fall)), Some(false));
    // After the real sync, the write survives.
    let later = fall.replace("1030ms", "1900ms");
    assert_eq!(held(&text.replace("expect durable", &later)), Some(true));
}

#[test]
fn stored_does_not_take_lying_disks_at_their_word() {
    let of = |lies: &str| {
        let text = format!(
            "raft 3 nodes\n{lies}end 4s\nat 1s c1: put x 1\nat 2s c1: put y 2\nexpect stored\n"
        );
        whole(&text).verdicts().pop().expect("one is expected")
    };
    assert_eq!(of("").holds, Some(true));
    let lying = of("disk lie 2s\n");
    assert!(lying.is_untested(), "{lying:?}");
    assert!(lying.reason.contains("disks could show which do not lie"), "{}", lying.reason);
}
