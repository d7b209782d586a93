//! Benchmarks transactions against `BTreeMap`, serializable against repeatable read, and the
//! isolation checker.
//!
//! Reports the median per-round ratio of CPU times. Reads and writes run in transactions of ten
//! statements. SIBENCH (Cahill, Röhm and Fekete, 2008) is half scans and half updates; the bank
//! workload reads and updates two accounts. Both run eight transactions concurrently.

use std::collections::BTreeMap;
use std::hint::black_box;

use shardlab::base::Rng;
use shardlab::check::isolation::{Fate, Look, Transaction, Transactions, Version, judge_exact};
use shardlab::check::{ABSENT, OPEN, Symbol, Symbols};
use shardlab::isolation::{Answer, Change, Engine, Filter, Level, Statement, Step, TransactionId};

use crate::check::now;
use crate::measure::say;

const ROUNDS: usize = 9;
/// A difference of a tenth between runs of 10 ms needs many more to stand out from the noise.
const CLOSE_ROUNDS: usize = 201;
/// Rows of the table, and statements of a transaction on it.
const ROWS: i64 = 100_000;
const STATEMENTS: u64 = 10;
const TRANSACTIONS: u64 = 10_000;
const SMALL: i64 = 100;
const BENCH: u64 = 20_000;
const AT_ONCE: usize = 8;
/// Accounts of the bank, all of which run on one machine.
const ACCOUNTS: i64 = 1_000;
const JUDGED: u32 = 100_000;
const TOUCHES: u32 = 4;

pub(crate) fn txn() -> bool {
    println!("txn: {ROWS} rows in memory; {STATEMENTS} statements in each transaction");
    let mut held = true;
    for (what, most, engine, map) in [
        ("reads of a row beside a BTreeMap", 2.5, reads as fn() -> f64, map_reads as fn() -> f64),
        ("writes of a row beside a BTreeMap", 2.5, writes, map_writes),
        ("scans of 100 rows beside a BTreeMap", 2.0, scans, map_scans),
        ("ranges of 100 keys beside a BTreeMap", 2.0, ranges, map_ranges),
        (
            "SIBENCH, serializable beside repeatable read",
            1.1,
            || sibench(Level::Serializable),
            || sibench(Level::RepeatableRead),
        ),
        (
            "bank, serializable beside repeatable read",
            1.1,
            || bank(Level::Serializable),
            || bank(Level::RepeatableRead),
        ),
    ] {
        let rounds = if most < 1.5 { CLOSE_ROUNDS } else { ROUNDS };
        let ratio = median((0..rounds).map(|_| engine() / map()).collect());
        held &= say(what, &format!("{ratio:.3}"), &format!("at most {most}"), ratio <= most);
    }
    let (few, many) = (judged(JUDGED / 10), judged(JUDGED));
    let what = format!("judge of {JUDGED} transactions of {TOUCHES} accesses");
    held &= say(&what, &format!("{many:.2} s"), "at most 2 s", many <= 2.0);
    let growth = many / few;
    held & say(
        "growth",
        &format!("{growth:.1}"),
        "at most 15 times a tenth of them",
        growth <= 15.0,
    )
}

fn median(mut ratios: Vec<f64>) -> f64 {
    ratios.sort_by(f64::total_cmp);
    ratios[ratios.len() / 2]
}

/// CPU seconds of `work`, excluding setup and drop.
fn timed<T>(mut on: T, work: impl FnOnce(&mut T)) -> f64 {
    let started = now();
    work(&mut on);
    let took = now() - started;
    drop(black_box(on));
    took
}

fn table() -> Engine {
    Engine::new((0..ROWS).map(|key| (key, key)))
}

fn map() -> BTreeMap<i64, i64> {
    (0..ROWS).map(|key| (key, key)).collect()
}

/// Transactions one after the other, each with some statements.
fn run(engine: &mut Engine, transactions: u64, mut next: impl FnMut(&mut Rng) -> Statement) {
    let mut rng = Rng::derive(15, 60);
    for number in 0..transactions {
        let id = engine.begin(Level::RepeatableRead);
        for _ in 0..STATEMENTS {
            let step = engine.execute(id, next(&mut rng));
            assert!(matches!(step, Step::Done(_)), "{step:?}");
            black_box(step);
        }
        engine.commit(id);
        if number % 1_000 == 999 {
            engine.collect();
        }
    }
}

fn any(rng: &mut Rng) -> i64 {
    rng.below(ROWS as u64) as i64
}

fn reads() -> f64 {
    timed(table(), |engine| run(engine, TRANSACTIONS, |rng| Statement::Read(Filter::Key(any(rng)))))
}

fn map_reads() -> f64 {
    let mut rng = Rng::derive(15, 60);
    timed(map(), |map| {
        for _ in 0..TRANSACTIONS * STATEMENTS {
            black_box(map.get(&any(&mut rng)));
        }
    })
}

fn writes() -> f64 {
    timed(table(), |engine| {
        run(engine, TRANSACTIONS, |rng| Statement::Update(Filter::Key(any(rng)), Change::By(1)));
    })
}

fn map_writes() -> f64 {
    let mut rng = Rng::derive(15, 60);
    timed(map(), |map| {
        for _ in 0..TRANSACTIONS * STATEMENTS {
            let key = any(&mut rng);
            let value = map.get(&key).copied().unwrap_or_default();
            map.insert(key, value + 1);
        }
    })
}

/// A hundred rows from any key on.
fn ranges() -> f64 {
    timed(table(), |engine| {
        run(engine, TRANSACTIONS / 10, |rng| Statement::Read(Filter::Range(any(rng), 100)));
    })
}

fn map_ranges() -> f64 {
    let mut rng = Rng::derive(15, 60);
    timed(map(), |map| {
        for _ in 0..TRANSACTIONS / 10 * STATEMENTS {
            let (first, mut rows) = (any(&mut rng), Vec::with_capacity(100));
            rows.extend(map.range(first..first + 100).map(|(key, value)| (*key, *value)));
            black_box(rows);
        }
    })
}

/// All rows of a small table, which are 100.
fn scans() -> f64 {
    timed(Engine::new((0..100).map(|key| (key, key))), |engine| {
        run(engine, TRANSACTIONS / 10, |_| Statement::Read(Filter::All));
    })
}

fn map_scans() -> f64 {
    let map: BTreeMap<i64, i64> = (0..100).map(|key| (key, key)).collect();
    timed(map, |map| {
        for _ in 0..TRANSACTIONS / 10 * STATEMENTS {
            black_box(map.iter().map(|(key, value)| (*key, *value)).collect::<Vec<_>>());
        }
    })
}

/// Half of all transactions look for a value, half change a row.
fn sibench(level: Level) -> f64 {
    at_once(level, SMALL, |rng, statements| {
        let key = rng.below(SMALL as u64) as i64;
        statements.push(match rng.chance(500_000) {
            true => Statement::Read(Filter::Value(key)),
            false => Statement::Update(Filter::Key(key), Change::By(1)),
        });
    })
}

/// Each transaction reads two accounts and moves money from one to the other.
fn bank(level: Level) -> f64 {
    at_once(level, ACCOUNTS, |rng, statements| {
        let [from, to] = [0; 2].map(|_| rng.below(ACCOUNTS as u64) as i64);
        statements.extend([
            Statement::Read(Filter::Key(from)),
            Statement::Read(Filter::Key(to)),
            Statement::Update(Filter::Key(from), Change::By(-1)),
            Statement::Update(Filter::Key(to), Change::By(1)),
        ]);
    })
}

fn at_once(level: Level, rows: i64, mut next: impl FnMut(&mut Rng, &mut Vec<Statement>)) -> f64 {
    timed(Engine::new((0..rows).map(|key| (key, key))), |engine| {
        let mut rng = Rng::derive(15, 61);
        let mut open: Vec<(TransactionId, Vec<Statement>, bool)> = Vec::new();
        open.resize_with(AT_ONCE, || (engine.begin(level), Vec::new(), false));
        let (mut begun, mut refused) = (0, 0_u32);
        while begun < BENCH {
            for at in 0..AT_ONCE {
                let (id, statements, waits) = &mut open[at];
                if *waits {
                    continue;
                }
                if let Some(statement) = statements.pop() {
                    let step = engine.execute(*id, statement);
                    *waits = matches!(step, Step::Waits(_));
                    if matches!(step, Step::Failed(_)) {
                        statements.clear();
                    }
                    continue;
                }
                refused += u32::from(engine.commit(*id) != Step::Done(Answer::Ended(true)));
                *id = engine.begin(level);
                next(&mut rng, statements);
                statements.reverse();
                begun += 1;
                while let Some((id, step)) = engine.go_on() {
                    let one = open.iter_mut().find(|(of, ..)| *of == id);
                    let (_, statements, waits) = one.expect("it is open");
                    *waits = matches!(step, Step::Waits(_));
                    if matches!(step, Step::Failed(_)) {
                        statements.clear();
                    }
                }
                if begun % 100 == 99 {
                    engine.collect();
                }
            }
        }
        black_box(refused);
    })
}

/// Best of three rounds, in seconds.
fn judged(count: u32) -> f64 {
    let (mut words, mut rng) = (Symbols::default(), Rng::derive(5, 6));
    let (mut versions, mut looks, mut newest) = (Vec::new(), Vec::new(), BTreeMap::new());
    let value = words.take("1");
    let fits = |_: Symbol, _: Symbol| true;
    let mut number = 0;
    for by in 0..count {
        for _ in 0..TOUCHES {
            let key = words.take(&format!("k{}", rng.below(1_000)));
            if rng.chance(500_000) {
                number += 1;
                versions.push(Version { by: Some(by), key, number, value, is_kept: true });
                newest.insert(key, number);
            } else {
                let seen = newest.get(&key).map(|number| (key, *number)).into_iter().collect();
                looks.push(Look { by, keys: Some(vec![key]), fits, seen });
            }
        }
    }
    let all = (0..count).map(|call| {
        let (client, back, fate) = (ABSENT, OPEN, Fate::Committed);
        Transaction { client, call, back, fate, accesses: Vec::new(), place: call + 1 }
    });
    let history = Transactions { all: all.collect(), words };
    let round = |_| {
        let started = now();
        let found = judge_exact(&history, &versions, &looks);
        assert!(found.anomalies.is_empty(), "{found:?}");
        now() - started
    };
    (0..3).map(round).fold(f64::MAX, f64::min)
}
