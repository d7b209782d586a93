//! Throughput of a full session with a large sharded store, including setup and teardown.

use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::benchmark::run_events;

use crate::measure::rate;
use crate::seek::measure_seeks;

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

/// Prints the measurements and returns whether seeks to random times met their latency target.
/// The page takes checkpoints of the simulation so that it can seek; the CLI does not.
pub(crate) fn shards() -> bool {
    let max_events = u32::MAX;
    let mut session = run_events(LABS, SCENARIO, max_events);
    // `frontier_time` is the furthest time simulated.
    assert_eq!(session.frontier_time(), session.end(), "the run should not be truncated");
    let events = session.event_count();
    println!(
        "shards: a minute of 100 groups and 1,000 shards on three machines, 50 clients, {events} events"
    );
    let seeks_passed = measure_seeks(&mut session);
    drop(session);
    let with_checkpoints = rate(|| u64::from(run_events(LABS, SCENARIO, max_events).event_count()));
    let without_checkpoints = rate(|| {
        let mut session = Session::open(LABS, SCENARIO);
        session.run_to_end();
        u64::from(session.event_count())
    });
    println!("  with checkpoints (page)     {:.2} M events/s", with_checkpoints / 1e6);
    println!("  without checkpoints (CLI)   {:.2} M events/s", without_checkpoints / 1e6);
    seeks_passed
}
