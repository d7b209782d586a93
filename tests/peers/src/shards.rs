//! Throughput of a full session with a large sharded store, including setup and teardown.

use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::benchmark::run_events;
use shardlab_bench_report::Measurement;

use crate::measure::best_nanos_per_event;
use crate::seek::measure_seeks;

/// One and a half million events per second.
const MAX_NANOS_PER_EVENT: f64 = 1e9 / 1.5e6;

/// Traffic is sized so that one minute stays within the simulator's limit on events per run.
const SCENARIO: &str = "\
seed 1
network latency 1ms..3ms
shards 3 machines, 100 groups, 1000 shards
load 2000 keys
at 1s traffic c: 400/s, 60% get 40% put, 50 clients
at 2s move s3 to g7
end 60s
";

/// The page takes checkpoints of the simulation so that it can seek; the CLI does not.
pub(crate) fn run() {
    let max_events = u32::MAX;
    let mut session = run_events(LABS, SCENARIO, max_events);
    // `frontier_time` is the furthest time simulated.
    assert_eq!(session.frontier_time(), session.end(), "the run should not be truncated");
    measure_seeks(&mut session);
    drop(session);

    let with_checkpoints =
        best_nanos_per_event(|| u64::from(run_events(LABS, SCENARIO, max_events).event_count()));
    let without_checkpoints = best_nanos_per_event(|| {
        let mut session = Session::open(LABS, SCENARIO);
        session.run_to_end();
        u64::from(session.event_count())
    });
    for (name, nanos) in [
        ("Event, with checkpoints as in the page", with_checkpoints),
        ("Event, without checkpoints as in the CLI", without_checkpoints),
    ] {
        Measurement::new(name, nanos, "ns").at_most(MAX_NANOS_PER_EVENT).report();
    }
}
