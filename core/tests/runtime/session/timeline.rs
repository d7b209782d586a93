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
fn checkpoints_are_limited_and_densest_near_the_playhead() {
    for (text, max_checkpoints) in [
        ("ring 4 nodes\ntraffic c: 2000/s\nend 70s\n", MAX_CHECKPOINTS),
        // The sharded store's events are costly to replay, so it gets more checkpoints.
        ("shards 3 machines\ntraffic c: 1000/s, 20 clients\nend 40s\n", MAX_DENSE_CHECKPOINTS),
    ] {
        let mut session = Session::open(LABS, text);
        session.seek(session.end());
        let positions: Vec<u64> =
            session.timeline().checkpoints().iter().map(Run::progress).collect();
        assert_eq!(positions.len(), max_checkpoints);
        let gaps: Vec<u64> = positions.windows(2).map(|pair| pair[1] - pair[0]).collect();
        let even_gap = u64::from(session.event_count()) / max_checkpoints as u64;
        assert!(gaps[gaps.len() - 1] < even_gap && gaps[0] > even_gap, "{gaps:?}");
        assert!(gaps.iter().all(|gap| *gap < 4 * even_gap), "{gaps:?}");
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
