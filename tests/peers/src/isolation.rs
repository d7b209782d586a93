//! Benchmarks the isolation checker on serial histories of ten clients.

use shardlab::base::Rng;
use shardlab::check::isolation::{Access, Fate, Transaction, Transactions, judge};

use crate::check::now;
use crate::measure::say;

const TRANSACTIONS: u32 = 100_000;
const ACCESSES: u32 = 4;
/// Seconds of processor time for all of them.
const SECONDS_MAX: f64 = 2.0;
/// Maximum slowdown for a tenfold input.
const GROWTH_MAX: f64 = 15.0;

pub(crate) fn isolation() -> bool {
    println!(
        "isolation: {ACCESSES} accesses to lists in each transaction; nobody else judges natively"
    );
    let (few, many) = (time(TRANSACTIONS / 10), time(TRANSACTIONS));
    let growth = many / few;
    let wanted = format!("at most {SECONDS_MAX} s of processor time");
    let fast = say(
        &format!("{TRANSACTIONS} transactions"),
        &format!("{many:.2} s"),
        &wanted,
        many <= SECONDS_MAX,
    );
    let wanted = format!("at most {GROWTH_MAX} times as long as for a tenth of them");
    fast & say("growth", &format!("{growth:.1}"), &wanted, growth <= GROWTH_MAX)
}

/// The fastest of three judgements.
fn time(count: u32) -> f64 {
    let history = serial(count);
    let round = |_| {
        let started = now();
        let found = judge(&history);
        assert!(found.anomalies.is_empty(), "{found:?}");
        now() - started
    };
    (0..3).map(round).fold(f64::MAX, f64::min)
}

fn serial(count: u32) -> Transactions {
    let (mut history, mut rng) = (Transactions::default(), Rng::derive(5, 5));
    let mut lists = std::collections::BTreeMap::new();
    for number in 0..count {
        let accesses = (0..ACCESSES).map(|part| {
            // New keys come all the time, as each is written some forty times only.
            let key = history.words.take(&format!("k{}", number / 200 * 20 + rng.below(20) as u32));
            let list: &mut Vec<_> = lists.entry(key).or_default();
            if rng.chance(500_000) {
                return Access::List(key, list.clone());
            }
            let value = history.words.take(&format!("{number}.{part}"));
            list.push(value);
            Access::Append(key, value)
        });
        let accesses = accesses.collect();
        let client = history.words.take(&format!("c{}", number % 10));
        let (call, back, fate) = (2 * number, 2 * number + 1, Fate::Committed);
        history.all.push(Transaction { client, call, back, fate, accesses, place: number + 1 });
    }
    history
}
