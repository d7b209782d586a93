//! Benchmarks the isolation checker on serial histories of ten clients.

use shardlab::base::Rng;
use shardlab::check::isolation::{MicroOp, Transaction, TxnHistory, TxnOutcome, check};

use crate::check::thread_cpu_seconds;
use crate::measure::report_target;

const TRANSACTIONS: u32 = 100_000;
const ACCESSES_PER_TXN: u32 = 4;
/// CPU time budget for the whole history.
const SECONDS_MAX: f64 = 2.0;
/// Maximum slowdown for a tenfold input.
const GROWTH_MAX: f64 = 15.0;

/// Prints the timings and returns whether they meet their targets.
pub(crate) fn isolation() -> bool {
    println!(
        "isolation: {ACCESSES_PER_TXN} list accesses per transaction; no native baseline available"
    );
    let (small_seconds, large_seconds) =
        (time_checker(TRANSACTIONS / 10), time_checker(TRANSACTIONS));
    let growth = large_seconds / small_seconds;
    let target = format!("at most {SECONDS_MAX} s of CPU time");
    let fast = report_target(
        &format!("{TRANSACTIONS} transactions"),
        &format!("{large_seconds:.2} s"),
        &target,
        large_seconds <= SECONDS_MAX,
    );
    let target = format!("at most {GROWTH_MAX}x for 10x the input");
    fast & report_target("growth", &format!("{growth:.1}"), &target, growth <= GROWTH_MAX)
}

/// Best of three rounds, in CPU seconds.
fn time_checker(count: u32) -> f64 {
    let history = serial_history(count);
    let round = |_| {
        let started = thread_cpu_seconds();
        let report = check(&history);
        assert!(report.anomalies.is_empty(), "{report:?}");
        thread_cpu_seconds() - started
    };
    (0..3).map(round).fold(f64::MAX, f64::min)
}

fn serial_history(count: u32) -> TxnHistory {
    let (mut history, mut rng) = (TxnHistory::default(), Rng::derive(5, 5));
    let mut lists = std::collections::BTreeMap::new();
    for txn_index in 0..count {
        let accesses = (0..ACCESSES_PER_TXN).map(|access_index| {
            // Switch to 20 fresh keys every 200 transactions to keep the lists short.
            let key = history
                .symbols
                .intern(&format!("k{}", txn_index / 200 * 20 + rng.below(20) as u32));
            let list: &mut Vec<_> = lists.entry(key).or_default();
            let read_probability_ppm = 500_000;
            if rng.bernoulli(read_probability_ppm) {
                return MicroOp::ReadList { key, values: list.clone() };
            }
            let value = history.symbols.intern(&format!("{txn_index}.{access_index}"));
            list.push(value);
            MicroOp::Append { key, value }
        });
        let accesses = accesses.collect();
        let client = history.symbols.intern(&format!("c{}", txn_index % 10));
        let (call_time, return_time, outcome) =
            (2 * txn_index, 2 * txn_index + 1, TxnOutcome::Committed);
        history.transactions.push(Transaction {
            client,
            call_time,
            return_time,
            outcome,
            accesses,
            display_id: txn_index + 1,
        });
    }
    history
}
