//! Tests of checkpoints, the saved simulation states from which a seek replays.
//!
//! `Run::progress` measures a state's position in the run, in events. `Session::playback_run` is
//! the state at the playback position. `run_events` takes checkpoints as the interactive page does;
//! `run_to_end` is *headless* and keeps only the initial one.

use shardlab::LABS;
use shardlab::base::Time;
use shardlab::session::Session;
use shardlab::session::benchmark::run_events;
use shardlab::session::run::Run;
use shardlab::session::timeline::{MAX_CHECKPOINTS, MAX_DENSE_CHECKPOINTS};

const NO_EVENT_LIMIT: u32 = u32::MAX;

#[test]
fn checkpoints_are_even_and_denser_for_costly_events() {
    for (text, max_checkpoints) in [
        ("ring 4 nodes\ntraffic c: 2000/s\nend 30s\n", MAX_CHECKPOINTS),
        // The sharded store's events are costly to replay, so it gets more checkpoints.
        ("shards 3 machines\ntraffic c: 1000/s, 20 clients\nend 22s\n", MAX_DENSE_CHECKPOINTS),
    ] {
        let session = run_events(LABS, text, NO_EVENT_LIMIT);
        let total = u64::from(session.event_count());
        let positions = session.timeline().checkpoints().iter().map(Run::progress).chain([total]);
        let positions: Vec<u64> = positions.collect();
        let max_gap = positions.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(total);
        // No gap may exceed an even spacing by 20 % or more.
        assert!(
            total > 400_000 && max_gap * 10 < total / max_checkpoints as u64 * 12,
            "{positions:?}"
        );
    }
}

#[test]
fn headless_run_skips_checkpoints_but_seeks_identically() {
    let text = "shards 3 machines\ntraffic c: 500/s, 20 clients\nat 2s crash n1\nend 5s\n";
    let (mut interactive, mut headless) =
        (run_events(LABS, text, NO_EVENT_LIMIT), Session::open(LABS, text));
    headless.run_to_end();
    assert!(
        interactive.timeline().checkpoints().len() > 3
            && headless.timeline().checkpoints().len() == 1
    );
    assert_eq!(
        (interactive.trace_hash(), interactive.final_metrics()),
        (headless.trace_hash(), headless.final_metrics())
    );
    for micros in [4_000_000, 1_500_000] {
        interactive.seek(Time(micros));
        headless.seek(Time(micros));
        assert_eq!(
            interactive.playback_run().world.trace_hash(),
            headless.playback_run().world.trace_hash()
        );
    }
}
