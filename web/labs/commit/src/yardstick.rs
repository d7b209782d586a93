//! The metrics and summary used to compare commit protocols.

use shardlab_layout::beside::{Figure, cells};
use shardlab_layout::yardstick::{ANSWERS, Asked, Yardstick};

pub(super) const TRANSFERS: Yardstick = Yardstick {
    heads: &[
        ("throughput", "commits"),
        ("p50", "p50"),
        ("p99", "p99"),
        ("transfer-messages", "messages"),
        ("transfer-writes", "writes"),
        ("lock-time", "locked"),
        ("wrong-time", "time with a wrong total"),
    ],
    answer,
    ..ANSWERS
};

/// Omits the latency ranking if the scenario is about something else, such as overselling.
fn answer(asked: &Asked<'_>) -> Option<String> {
    let is_race = asked.wanted.iter().any(|word| word == "wrong-time");
    let has_news = asked.names.len() > 1 && (asked.is_told || asked.is_caught);
    (is_race || !has_news).then(|| of_transfers(asked.heads, asked.names))
}

/// Names the fastest protocol that kept the total consistent, and any faster one that did not.
fn of_transfers(heads: &[Figure], names: &[String]) -> String {
    let cell = |word: &str, at: usize| cells(heads, word).get(at);
    let value = |word: &str, at: usize| cell(word, at).map_or(0, |cell| cell.value);
    let shown = |word: &str, at: usize| cell(word, at).map_or("0", |cell| cell.shown.as_str());
    let is_right = |at: &usize| value("wrong-time", *at) == 0;
    let answers = || (0..names.len()).filter(|at| value("p99", *at) > 0);
    let fastest = answers().min_by_key(|at| value("p99", *at));
    let right = answers().filter(is_right).min_by_key(|at| value("p99", *at));
    let mut words = Vec::new();
    if let Some(at) = right {
        let among =
            if answers().all(|at| is_right(&at)) { "" } else { " whose accounts always add up" };
        words.push(format!(
            "The fastest{among} is {}: 99 % of the transfers within {}, at {} messages and {} writes each.",
            names[at],
            shown("p99", at),
            shown("transfer-messages", at),
            shown("transfer-writes", at),
        ));
    }
    if let Some(at) = fastest.filter(|at| !is_right(at)) {
        let why = if value("lock-time", at) == 0 { ", as it holds no locks" } else { "" };
        words.push(format!(
            "Faster is {} with {}{why}; but for {} the accounts did not add up.",
            names[at],
            shown("p99", at),
            shown("wrong-time", at),
        ));
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_layout::beside::Cell;

    #[test]
    fn transfers_are_fast_and_right() {
        let figure = |word: &str, cells: [(&str, i64); 2]| {
            let cell = |(shown, value): (&str, i64)| Cell {
                shown: shown.into(),
                value,
                ..Cell::default()
            };
            Figure { word: word.into(), head: "", means: "", cells: cells.map(cell).into() }
        };
        let heads = [
            figure("p99", [("20 ms", 20), ("9 ms", 9)]),
            figure("transfer-messages", [("8", 8), ("4", 4)]),
            figure("transfer-writes", [("5", 5), ("3", 3)]),
            figure("wrong-time", [("0 ms", 0), ("2 s", 2)]),
        ];
        let names = ["two-phase", "saga"].map(String::from);
        assert_eq!(
            of_transfers(&heads, &names),
            "The fastest whose accounts always add up is two-phase: 99 % of the transfers within 20 ms, at 8 messages \
             and 5 writes each. Faster is saga with 9 ms, as it holds no locks; but for 2 s the accounts did not add up."
        );
    }
}
