//! Benchmarks the isolation checker on serial histories of ten clients.

use shardlab::base::Rng;
use shardlab::check::isolation::{MicroOp, Transaction, TxnHistory, TxnOutcome, check};
use shardlab_bench_report::{Measurement, Peer};

use crate::measure::cpu_seconds;

const TRANSACTIONS: u32 = 100_000;
const ACCESSES_PER_TXN: u32 = 4;
/// CPU time budget for the whole history.
const SECONDS_MAX: f64 = 2.0;
/// Maximum slowdown for a tenfold input.
const GROWTH_MAX: f64 = 15.0;

pub(crate) fn run() {
    report_checker("Isolation of a list-append history", time_checker);
}

/// Reports an isolation checker's time, and how it grows with the history. `time_checker` returns
/// the CPU seconds for a number of transactions.
pub(crate) fn report_checker(label: &str, time_checker: fn(u32) -> f64) {
    let (small_ms, large_ms) =
        (time_checker(TRANSACTIONS / 10) * 1e3, time_checker(TRANSACTIONS) * 1e3);
    let large = Measurement::new(format!("{label}, {TRANSACTIONS} transactions"), large_ms, "ms");
    large.clone().at_most(SECONDS_MAX * 1e3).report();
    large
        .against(&Peer::baseline("A tenth of the history"), small_ms)
        .ratio_at_most(GROWTH_MAX)
        .report();
}

/// Best of three rounds, in CPU seconds.
fn time_checker(count: u32) -> f64 {
    let history = serial_history(count);
    let round = |_| {
        let started = cpu_seconds();
        let report = check(&history);
        assert!(report.anomalies.is_empty(), "{report:?}");
        cpu_seconds() - started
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
