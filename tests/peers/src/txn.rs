//! Three benchmarks: the transaction engine against a plain `BTreeMap`, serializable against
//! repeatable read, and the running time of the isolation checker.
//!
//! Reports the CPU time of the median round. Reads and writes run in transactions of ten
//! statements. SIBENCH (Cahill, Röhm and Fekete, 2008) is half scans and half updates; the bank
//! workload reads and updates two accounts. Both run eight transactions concurrently.
//!
//! Each workload function returns its CPU seconds. A `map_` function is the `BTreeMap` baseline of
//! the workload with the same name, and draws the same keys from `Rng::derive(seed, stream)`.

use std::collections::BTreeMap;
use std::hint::black_box;

use shardlab::base::Rng;
use shardlab::check::isolation::{
    StatementRead, Transaction, TxnHistory, TxnOutcome, Version, VisibleVersion, check_exact,
};
use shardlab::check::{ABSENT, OPEN, Symbol, SymbolTable};
use shardlab::isolation::{
    Assignment, Engine, Filter, IsolationLevel, KeyValue, ResumedStatement, Statement,
    StatementOutput, StatementStatus, TransactionId,
};
use shardlab_bench_report::{Measurement, Peer, median};

use crate::isolation::report_checker;
use crate::measure::cpu_seconds;

const ROUNDS: usize = 9;
/// Rounds when the allowed ratio is near 1: a 10% difference between 10 ms runs needs many samples.
const TIGHT_TARGET_ROUNDS: usize = 201;
const ROWS: i64 = 100_000;
const STATEMENTS_PER_TXN: u64 = 10;
const TRANSACTIONS: u64 = 10_000;
const SIBENCH_ROWS: i64 = 100;
const INTERLEAVED_TXNS: u64 = 20_000;
const CONCURRENCY: usize = 8;
/// Accounts in the bank workload.
const ACCOUNTS: i64 = 1_000;
const ACCESSES_PER_TXN: u32 = 4;
/// In parts per million.
const FIFTY_PERCENT: u32 = 500_000;

pub(crate) fn run() {
    let map = Peer::baseline("`BTreeMap`");
    compare("Reads of one row", ROUNDS, reads, &map, map_reads).ratio_at_most(2.5).report();
    compare("Writes of one row", ROUNDS, writes, &map, map_writes).ratio_at_most(2.5).report();
    compare("Scans of 100 rows", ROUNDS, scans, &map, map_scans).ratio_at_most(2.0).report();
    compare("Ranges of 100 keys", ROUNDS, ranges, &map, map_ranges).ratio_at_most(2.0).report();
    compare_levels("SIBENCH, serializable", sibench);
    compare_levels("Bank, serializable", bank);
    report_checker("Exact isolation check", time_checker);
}

fn compare_levels(name: &str, workload: fn(IsolationLevel) -> f64) {
    let serializable = || workload(IsolationLevel::Serializable);
    let repeatable_read = || workload(IsolationLevel::RepeatableRead);
    let peer = Peer::baseline("Repeatable read");
    compare(name, TIGHT_TARGET_ROUNDS, serializable, &peer, repeatable_read)
        .ratio_at_most(1.1)
        .report();
}

/// Alternates between two workloads, and compares their median times.
fn compare(
    name: &str,
    rounds: usize,
    workload: impl Fn() -> f64,
    peer: &Peer,
    peer_workload: impl Fn() -> f64,
) -> Measurement {
    let (our_seconds, peer_seconds): (Vec<f64>, Vec<f64>) =
        (0..rounds).map(|_| (workload(), peer_workload())).unzip();
    Measurement::new(name, median(our_seconds) * 1e3, "ms")
        .against(peer, median(peer_seconds) * 1e3)
}

/// CPU seconds of `work`, excluding setup and drop.
fn timed<T>(mut state: T, work: impl FnOnce(&mut T)) -> f64 {
    let started = cpu_seconds();
    work(&mut state);
    let elapsed = cpu_seconds() - started;
    drop(black_box(state));
    elapsed
}

fn preloaded_engine() -> Engine {
    Engine::new((0..ROWS).map(|key| KeyValue::new(key, key)))
}

fn preloaded_map() -> BTreeMap<i64, i64> {
    (0..ROWS).map(|key| (key, key)).collect()
}

/// Runs transactions serially, drawing statements from `next`.
fn run_serially(
    engine: &mut Engine,
    transactions: u64,
    mut next: impl FnMut(&mut Rng) -> Statement,
) {
    let mut rng = Rng::derive(15, 60);
    for txn_index in 0..transactions {
        let id = engine.begin(IsolationLevel::RepeatableRead);
        for _ in 0..STATEMENTS_PER_TXN {
            let status = engine.execute(id, next(&mut rng));
            assert!(matches!(status, StatementStatus::Done(_)), "{status:?}");
            black_box(status);
        }
        engine.commit(id);
        if txn_index % 1_000 == 999 {
            engine.collect_garbage();
        }
    }
}

fn random_key(rng: &mut Rng) -> i64 {
    rng.below(ROWS as u64) as i64
}

fn reads() -> f64 {
    timed(preloaded_engine(), |engine| {
        run_serially(engine, TRANSACTIONS, |rng| Statement::Read(Filter::Key(random_key(rng))));
    })
}

fn map_reads() -> f64 {
    let mut rng = Rng::derive(15, 60);
    timed(preloaded_map(), |map| {
        for _ in 0..TRANSACTIONS * STATEMENTS_PER_TXN {
            black_box(map.get(&random_key(&mut rng)));
        }
    })
}

fn writes() -> f64 {
    timed(preloaded_engine(), |engine| {
        run_serially(engine, TRANSACTIONS, |rng| {
            Statement::Update(Filter::Key(random_key(rng)), Assignment::By(1))
        });
    })
}

fn map_writes() -> f64 {
    let mut rng = Rng::derive(15, 60);
    timed(preloaded_map(), |map| {
        for _ in 0..TRANSACTIONS * STATEMENTS_PER_TXN {
            let key = random_key(&mut rng);
            let value = map.get(&key).copied().unwrap_or_default();
            map.insert(key, value + 1);
        }
    })
}

/// Range reads of 100 rows from a random key.
fn ranges() -> f64 {
    timed(preloaded_engine(), |engine| {
        run_serially(engine, TRANSACTIONS / 10, |rng| {
            Statement::Read(Filter::Range { first: random_key(rng), count: 100 })
        });
    })
}

fn map_ranges() -> f64 {
    let mut rng = Rng::derive(15, 60);
    timed(preloaded_map(), |map| {
        for _ in 0..TRANSACTIONS / 10 * STATEMENTS_PER_TXN {
            let (first, mut rows) = (random_key(&mut rng), Vec::with_capacity(100));
            rows.extend(map.range(first..first + 100).map(|(key, value)| (*key, *value)));
            black_box(rows);
        }
    })
}

/// Full scans of a 100-row table.
fn scans() -> f64 {
    timed(Engine::new((0..100).map(|key| KeyValue::new(key, key))), |engine| {
        run_serially(engine, TRANSACTIONS / 10, |_| Statement::Read(Filter::All));
    })
}

fn map_scans() -> f64 {
    let map: BTreeMap<i64, i64> = (0..100).map(|key| (key, key)).collect();
    timed(map, |map| {
        for _ in 0..TRANSACTIONS / 10 * STATEMENTS_PER_TXN {
            black_box(map.iter().map(|(key, value)| (*key, *value)).collect::<Vec<_>>());
        }
    })
}

/// Half of the transactions scan for rows with a given value; the others increment one row.
fn sibench(level: IsolationLevel) -> f64 {
    run_interleaved(level, SIBENCH_ROWS, |rng, statements| {
        let key = rng.below(SIBENCH_ROWS as u64) as i64;
        statements.push(match rng.bernoulli(FIFTY_PERCENT) {
            true => Statement::Read(Filter::ValueEquals(key)),
            false => Statement::Update(Filter::Key(key), Assignment::By(1)),
        });
    })
}

/// Each transaction reads two accounts and moves money from one to the other.
fn bank(level: IsolationLevel) -> f64 {
    run_interleaved(level, ACCOUNTS, |rng, statements| {
        let [from, to] = [0; 2].map(|_| rng.below(ACCOUNTS as u64) as i64);
        statements.extend([
            Statement::Read(Filter::Key(from)),
            Statement::Read(Filter::Key(to)),
            Statement::Update(Filter::Key(from), Assignment::By(-1)),
            Statement::Update(Filter::Key(to), Assignment::By(1)),
        ]);
    })
}

/// CPU seconds to run `CONCURRENCY` transactions at a time, taking turns by statement. `next`
/// appends the statements of a new transaction.
fn run_interleaved(
    level: IsolationLevel,
    rows: i64,
    mut next: impl FnMut(&mut Rng, &mut Vec<Statement>),
) -> f64 {
    timed(Engine::new((0..rows).map(|key| KeyValue::new(key, key))), |engine| {
        let mut rng = Rng::derive(15, 61);
        // Per slot: the transaction, its remaining statements (reversed), and whether it is
        // blocked.
        let mut open: Vec<(TransactionId, Vec<Statement>, bool)> = Vec::new();
        open.resize_with(CONCURRENCY, || (engine.begin(level), Vec::new(), false));
        let (mut begun, mut aborted) = (0, 0_u32);
        while begun < INTERLEAVED_TXNS {
            for slot in 0..CONCURRENCY {
                let (id, statements, is_blocked) = &mut open[slot];
                if *is_blocked {
                    continue;
                }
                if let Some(statement) = statements.pop() {
                    let status = engine.execute(*id, statement);
                    *is_blocked = matches!(status, StatementStatus::Blocked(_));
                    if matches!(status, StatementStatus::Failed(_)) {
                        statements.clear();
                    }
                    continue;
                }
                aborted += u32::from(
                    engine.commit(*id)
                        != StatementStatus::Done(StatementOutput::Ended { committed: true }),
                );
                *id = engine.begin(level);
                next(&mut rng, statements);
                statements.reverse();
                begun += 1;
                while let Some(ResumedStatement { id, status }) = engine.resume_next() {
                    let entry = open.iter_mut().find(|(open_id, ..)| *open_id == id);
                    let (_, statements, is_blocked) = entry.expect("a resumed transaction is open");
                    *is_blocked = matches!(status, StatementStatus::Blocked(_));
                    if matches!(status, StatementStatus::Failed(_)) {
                        statements.clear();
                    }
                }
                if begun % 100 == 99 {
                    engine.collect_garbage();
                }
            }
        }
        black_box(aborted);
    })
}

/// CPU seconds to check a serial history of `count` transactions; the best of three rounds.
fn time_checker(count: u32) -> f64 {
    let (mut symbols, mut rng) = (SymbolTable::default(), Rng::derive(5, 6));
    let (mut versions, mut reads, mut newest) = (Vec::new(), Vec::new(), BTreeMap::new());
    let value = symbols.intern("1");
    let matches_all = |_: Symbol, _: Symbol| true;
    let mut version_number = 0;
    for txn in 0..count {
        for _ in 0..ACCESSES_PER_TXN {
            let key = symbols.intern(&format!("k{}", rng.below(1_000)));
            if rng.bernoulli(FIFTY_PERCENT) {
                version_number += 1;
                versions.push(Version {
                    writer: Some(txn),
                    key,
                    number: version_number,
                    value,
                    // Not undone by a savepoint rollback.
                    is_retained: true,
                });
                newest.insert(key, version_number);
            } else {
                let visible = newest
                    .get(&key)
                    .map(|&number| VisibleVersion { key, number })
                    .into_iter()
                    .collect();
                reads.push(StatementRead {
                    uses_values: true,
                    reader: txn,
                    keys: Some(vec![key]),
                    predicate: matches_all,
                    visible,
                });
            }
        }
    }
    let transactions = (0..count).map(|txn_index| {
        // Without a client or a return time, transactions have no session or real-time order.
        let (client, return_time, outcome) = (ABSENT, OPEN, TxnOutcome::Committed);
        Transaction {
            client,
            call_time: txn_index,
            return_time,
            outcome,
            accesses: Vec::new(),
            display_id: txn_index + 1,
        }
    });
    let history = TxnHistory { transactions: transactions.collect(), symbols };
    let round = |_| {
        // `check_exact` takes the accesses from `versions` and `reads`, not from `history`.
        let started = cpu_seconds();
        let report = check_exact(&history, &versions, &reads);
        assert!(report.anomalies.is_empty(), "{report:?}");
        cpu_seconds() - started
    };
    (0..3).map(round).fold(f64::MAX, f64::min)
}
