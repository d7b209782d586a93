//! Every lab counts and traces the operations that overloaded clients shed.

use shardlab::LABS;
use shardlab::base::NodeId;
use shardlab::session::Session;

fn whole(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert_eq!(session.diagnostics(), [], "{text}");
    while !session.compute(10_000) {}
    session
}

fn figure(session: &Session, name: &str) -> Option<i64> {
    session.final_metrics().iter().find(|metric| metric.name == name).map(|metric| metric.value)
}

/// A two-second total outage under `rate` writes per second.
fn away(store: &str, rate: u32) -> String {
    format!(
        "seed 1\nend 6s\n{store}\ntraffic c: {rate}/s, 100% put, keys uniform of 9, 1 clients\n\
         at 1s crash n1 n2 n3\nat 3s restart n1 n2 n3\nexpect available\n"
    )
}

#[test]
fn what_clients_cannot_begin_lowers_the_share_that_is_answered() {
    for store in ["ring 3 nodes, 2 replicas", "raft 3 nodes", "quorum 3 nodes, 3 replicas"] {
        let (some, many) = (whole(&away(store, 10)), whole(&away(store, 900)));
        // Under light load only sequential clients shed operations, whose deadlines expire in the
        // queue.
        let in_line = store.starts_with("raft");
        assert_eq!(figure(&some, "not-begun").is_some(), in_line, "{store}");
        let told = many.events(0, u32::MAX);
        let told = told.iter().filter(|event| event.kind == "not-begun").count();
        let counted = figure(&many, "not-begun").unwrap_or(0) / 1_000_000;
        assert!(counted > 100 && counted == told as i64, "{store}: {counted}, {told} told");
        let whole = |name: &str| figure(&many, name).unwrap_or(0) / 1_000_000;
        let (ended, failed) = (whole("operations"), whole("failed"));
        // With a single client, the whole queue is overdue if any in-flight operation is.
        let run = many.timeline().front();
        let open = run.measures.clusters()[0].client.unended(many.end());
        let late =
            open.filter(|it| it.took > many.scenario().clusters[0].head.timeout.0).count() as i64;
        let machines = (0..run.world.len() as u32).filter_map(|at| run.world.machine(NodeId(at)));
        let overdue =
            late + late.signum() * machines.map(|process| process.in_line()).sum::<u64>() as i64;
        let share = (ended - failed) * 1_000_000 / (ended + counted + overdue);
        let available = figure(&many, "available").unwrap_or(0);
        assert!((available - share).abs() <= 1, "{store}: {available} beside {share}");
        assert!(many.verdicts().iter().all(|verdict| verdict.holds == Some(false)), "{store}");
    }
}

#[test]
fn time_in_line_counts_as_latency() {
    // Writes arrive every 25 ms and take a 50 ms sync, so the queue keeps growing.
    let text = "seed 1\nend 2s\nraft 1 nodes, deadline 9s\ndisk sync 50ms\n\
                traffic c: 40/s, 100% put, keys uniform of 9, 1 clients\n";
    let session = whole(text);
    let latency = |name: &str| figure(&session, name).unwrap_or(0) / 1_000;
    assert!(latency("p99") > 700, "{} ms", latency("p99"));
    assert!(latency("latency") > 300, "{} ms", latency("latency"));
}

#[test]
fn what_nobody_answers_is_no_success_wherever_it_waits() {
    for store in ["ring 3 nodes", "raft 3 nodes", "quorum 3 nodes, 3 replicas"] {
        let text = format!(
            "seed 1\n{store}\ntraffic c: 100/s, keys uniform of 9\nat 5s crash n1 n2 n3\nend 10s\n"
        );
        let available = figure(&whole(&text), "available").unwrap_or(0);
        assert!((480_000..650_000).contains(&available), "{store}: {available}");
    }
}
