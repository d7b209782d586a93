//! The metrics and summary used to compare databases.

use shardlab_layout::answer::row;
use shardlab_layout::beside::{self, Figure};
use shardlab_layout::yardstick::{ANSWERS, Curve, Yardstick};

pub(super) const COMMITS: Yardstick = Yardstick {
    heads: &[
        ("throughput", "commits"),
        ("drift", "lost"),
        ("abort-rate", "refused"),
        ("p50", "p50"),
        ("p99", "p99"),
        ("wasted", "wasted"),
    ],
    curves: [
        Curve("throughput", "commits", "/s", 1.0),
        Curve("p99", "p99 latency", "us", 1e6),
        Curve("abort-rate", "refused tries", "%", 1.0),
    ],
    answer: |asked| Some(of_commits(asked.heads, asked.names)),
    ..ANSWERS
};

/// Names the highest throughput without lost updates, the highest abort rate, and any database that
/// lost updates.
fn of_commits(heads: &[Figure], names: &[String]) -> String {
    let cells = |word: &str| names.iter().zip(beside::cells(heads, word)).collect::<Vec<_>>();
    let lost = cells("drift");
    let loses = |name: &str| lost.iter().any(|(of, cell)| *of == name && cell.value != 0);
    let done = cells("throughput");
    let right = done.iter().filter(|(name, _)| !loses(name));
    let most = right.max_by_key(|(_, cell)| cell.value);
    let mut words = Vec::new();
    if let Some((name, cell)) = most {
        words.push(format!("The most commits without a loss: {name} with {}.", cell.shown));
    }
    let refused = cells("abort-rate");
    if let Some((name, cell)) = refused.iter().max_by_key(|(_, cell)| cell.value)
        && cell.value > 0
    {
        words.push(format!("The most refusals: {name} with {} of all tries.", cell.shown));
    }
    let losers: Vec<&str> = names.iter().map(String::as_str).filter(|name| loses(name)).collect();
    if !losers.is_empty() {
        words.push(format!("Updates were lost by {}.", row(&losers)));
    }
    words.join(" ")
}
