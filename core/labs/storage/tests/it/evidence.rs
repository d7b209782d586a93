//! The least evidence that each invariant of this lab accepts.

use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence, verdict_on};

use crate::LABS;

#[test]
fn invariants_need_evidence() {
    let runs = [
        EmptiestRun {
            invariant: "crash-safe",
            holds: "engine lsm, 10 keys\nat 20ms crash n1\nat 30ms restart n1\nend 40ms",
            insufficient: &[
                // There is no crash, or no recovery from it.
                "engine lsm, 10 keys\nend 40ms",
                "engine lsm, 10 keys\nat 20ms crash n1\nend 40ms",
                // The crash precedes the first acknowledgement.
                "engine lsm, 10 keys\nat 100us crash n1\nat 30ms restart n1\nend 40ms",
                // The last recovery predates a crash or the loss of the disk.
                "engine lsm, 10 keys\nat 10ms crash n1\nat 20ms restart n1\n\
                 at 35ms crash n1\nend 40ms",
                "engine btree, 10 keys\nat 10ms crash n1\nat 20ms restart n1\n\
                 at 35ms wipe n1\nend 40ms",
            ],
        },
        EmptiestRun {
            invariant: "correct-reads",
            holds: "engine lsm, 10 keys, reads 50%\nend 20ms",
            insufficient: &[
                // There are no reads, or they all precede the first acknowledgement.
                "engine lsm, 10 keys\nend 20ms",
                "engine lsm, 10 keys, reads 90%\ndisk sync 1s\nend 20ms",
                // The reads miss the few keys that were written.
                "engine lsm, 200000 keys, 1 worker, reads 50%\nend 20ms",
                // The data is lost after the last read.
                "engine lsm, 10 keys, reads 50%\nat 20ms wipe n1\nend 30ms",
            ],
        },
    ];
    assert_all_need_evidence(LABS, &runs);
}

#[test]
fn wipe_loses_writes_even_without_a_restart() {
    let verdict = verdict_on(LABS, "crash-safe", "engine lsm, 3 keys\nat 50ms wipe n1\nend 60ms");
    assert_eq!((verdict.is_untested(), verdict.measured.as_str()), (false, "3 writes lost"));
}

#[test]
fn correct_engines_raise_no_false_alarm() {
    let faults = [
        "",
        "clock n1 drift -40%",
        "disk write 0us, sync 0us",
        "at 40ms tear n1\nat 40ms crash n1\nat 45ms restart n1",
    ];
    for engine in ["lsm, memtable 1kB", "btree", "lsm, memtable 1kB, snapshot 20ms..80ms"] {
        for fault in faults {
            let scenario = format!(
                "engine {engine}, cache 16kB, 200 keys, 16 workers, zipf 0.99, reads 20%, \
                 scans 20% of 100, deletes 25%\n{fault}\nend 100ms"
            );
            let verdict = verdict_on(LABS, "correct-reads", &scenario);
            assert_eq!(verdict.holds, Some(true), "{}\n{scenario}", verdict.reason);
        }
    }
}
