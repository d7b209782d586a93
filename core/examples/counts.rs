//! Counts the work of a simulated TPC-C transaction, for `cargo xtask bench counts`.
//!
//! Unlike times, these counts do not depend on the machine, so the test at the end can fail when one
//! grows. This is a program of its own because it counts every allocation in its process.

use std::env;
use std::process::Command;

use mimalloc::MiMalloc;
use shardlab::LABS;
use shardlab::base::Time;
use shardlab::labs::sql::Process;
use shardlab::session::{Limits, MemoryBudget, Session};
use shardlab_bench_report::{Measurement, report_skipped};
use stats_alloc::StatsAlloc;

/// The allocator of the CLI, so that the instructions are those of `shardlab run`.
#[global_allocator]
static ALLOCATOR: StatsAlloc<MiMalloc> = StatsAlloc::new(MiMalloc);

const LOAD: &str = "sql 4 shards, 3 replicas\nworkload tpcc, 4 warehouses, 200/s, 32 clients\n";
/// A run of this many seconds is subtracted, to leave out start-up and loading.
const WARM_UP_SECONDS: u64 = 2;
const SECONDS: u64 = 12;

/// The totals of a run, or their increase per transaction.
#[derive(Clone, Copy, Debug)]
struct Counts {
    transactions: f64,
    plans: f64,
    events: f64,
    allocations: f64,
}

fn allocation_count() -> usize {
    let stats = ALLOCATOR.stats();
    stats.allocations + stats.reallocations
}

fn processes(session: &Session) -> impl Iterator<Item = &Process> {
    let cluster = session.cluster_nodes::<Process>(0);
    cluster.nodes().filter_map(move |node| cluster.machine(node))
}

/// Runs the load to its end, including the final audit, as the CLI does.
fn run(seconds: u64) -> Counts {
    let before = allocation_count();
    let text = format!(
        "{LOAD}end {seconds}s\nexpect consistent-tables\nexpect atomic-commits\nexpect commits > 0\n"
    );
    let mut session = Session::open_incremental(LABS, &text);
    while !session.compute_without_checkpoints(10_000) {}
    let allocations = (allocation_count() - before) as f64;
    session.seek(session.end());
    let verdicts = session.verdicts();
    assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{verdicts:?}");
    let plans = processes(&session).map(|process| match process {
        Process::Gateway(gateway) => gateway.plan_count(),
        _ => 0,
    });
    Counts {
        transactions: verdicts[2].operands.values[0].number.expect("commits are a count").millionths
            as f64
            / 1e6,
        plans: plans.sum::<u64>() as f64,
        events: session.event_count().into(),
        allocations,
    }
}

fn per_transaction() -> Counts {
    let (short, long) = (run(WARM_UP_SECONDS), run(SECONDS));
    let transactions = long.transactions - short.transactions;
    Counts {
        transactions,
        plans: (long.plans - short.plans) / transactions,
        events: (long.events - short.events) / transactions,
        allocations: (long.allocations - short.allocations) / transactions,
    }
}

/// The instructions of `run(seconds)` in a process of its own. `None` if Valgrind is missing.
fn instructions(seconds: u64) -> Option<f64> {
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--tool=callgrind", "--callgrind-out-file=/dev/null"]);
    let output = valgrind.arg(env::current_exe().ok()?).arg(seconds.to_string()).output().ok()?;
    let log = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{log}");
    log.split_once("Collected : ")?.1.split_whitespace().next()?.parse().ok()
}

/// The most entries that one step applies, while a restarted node works through its log.
fn most_entries_applied_in_a_step() -> u64 {
    let mut session = Session::open_incremental(
        LABS,
        &format!("{LOAD}at 4s crash n1\nat 5s restart n1\nend 6s\n"),
    );
    let applied = |session: &Session| -> u64 {
        let servers = processes(session).filter_map(|process| match process {
            Process::Server(server) => Some(server),
            _ => None,
        });
        let replicas = servers.flat_map(|server| server.replicas());
        replicas.map(|(_, replica)| replica.node().applied_index().0).sum()
    };
    seek(&mut session, Time(4_999_000));
    let mut most = 0;
    while session.now() < Time(5_500_000) {
        let before = applied(&session);
        session.step_event();
        most = most.max(applied(&session).saturating_sub(before));
    }
    most
}

/// The most events that a rewind of up to ten seconds replays after a crash, with a tenth of the
/// page's memory for checkpoints.
fn most_events_replayed_by_a_rewind() -> u64 {
    let bytes_in_use = || ALLOCATOR.stats().bytes_allocated - ALLOCATOR.stats().bytes_deallocated;
    let budget =
        MemoryBudget { bytes_in_use, checkpoint_bytes: 8_000_000, total_bytes: usize::MAX };
    let text = format!("{LOAD}at 10s crash n1\nat 11s restart n1\nend never\n");
    let limits = Limits { memory: Some(budget), ..Limits::INTERACTIVE };
    let mut session = Session::open_incremental(LABS, &text).with_limits(limits);
    seek(&mut session, Time(16_000_000));
    let replayed = (12..32).map(|half_seconds| {
        let mut rewound = session.clone();
        seek(&mut rewound, Time(half_seconds * 500_000));
        rewound.simulated_event_count() - session.simulated_event_count()
    });
    replayed.max().unwrap_or(0)
}

fn seek(session: &mut Session, target: Time) {
    session.seek(target);
    while session.now() != target {
        session.compute(1_000);
    }
}

fn main() {
    if let Some(seconds) = env::args().nth(1) {
        run(seconds.parse().expect("expected a number of seconds"));
        return;
    }
    let Counts { transactions, plans, events, allocations } = per_transaction();
    Measurement::new("Plans per transaction", plans, "").at_most(0.2).report();
    Measurement::new("Events per transaction", events, "").at_most(180.0).report();
    Measurement::new("Allocations per transaction", allocations, "").at_most(1_200.0).report();
    match instructions(SECONDS).zip(instructions(WARM_UP_SECONDS)) {
        Some((long, short)) => {
            let millions = (long - short) / transactions / 1e6;
            Measurement::new("Instructions per transaction", millions, "M").at_most(2.6).report();
        }
        None => report_skipped("Instructions were not counted, because Valgrind is not installed."),
    }
    let entries = most_entries_applied_in_a_step() as f64;
    Measurement::new("Entries applied in one step", entries, "").at_most(128.0).report();
    let events = most_events_replayed_by_a_rewind() as f64;
    Measurement::new("Events replayed by a short rewind", events, "").at_most(90_000.0).report();
}

#[test]
fn no_count_has_grown_by_a_tenth() {
    // Lower these after an improvement. Another seed draws other shapes of statements, and so has
    // between 0.16 and 0.24 plans.
    let recorded =
        Counts { transactions: 1_988.0, plans: 0.200, events: 172.5, allocations: 1_190.0 };
    let counts = per_transaction();
    assert!(counts.plans < 1.1 * recorded.plans, "{counts:?}");
    assert!(counts.events < 1.1 * recorded.events, "{counts:?}");
    assert!(counts.allocations < 1.1 * recorded.allocations, "{counts:?}");
    assert_eq!(most_entries_applied_in_a_step(), 128);
}
