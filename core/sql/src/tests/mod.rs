//! Tests of the whole engine on an in-process cluster.

mod agreed;
mod answers;
mod audited;
mod chunks;
mod deep;
mod foreign;
mod known;
mod mistakes;
mod plans;
mod sessions;
mod writes;

use super::{Cluster, Dialect, Settings, Spread};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

fn cluster(shards: usize, dialect: Dialect) -> Cluster {
    Cluster::new(Settings { shards, dialect, ..Settings::default() })
}

/// Returns the last statement's rows as space-separated text with `-` for NULL, or the error.
fn said(cluster: &mut Cluster, text: &str) -> Vec<String> {
    let replies = match cluster.run(text) {
        Ok(replies) => replies,
        Err(problem) => return alloc::vec![problem.shown(text)],
    };
    let rows = replies.last().map(|it| it.rows.clone()).unwrap_or_default();
    let value = |value: &super::Value| match value {
        super::Value::Null => "-".to_string(),
        value => value.shown(cluster.gateway().settings.dialect),
    };
    rows.iter().map(|row| row.iter().map(value).collect::<Vec<_>>().join(" ")).collect()
}

/// Asserts the same ordered rows for several shard counts and every default sharding.
fn everywhere(before: &str, query: &str, rows: &[&str]) {
    for shards in [1, 2, 3, 8] {
        for (word, spread) in Spread::ALL {
            let mut cluster = Cluster::new(Settings { shards, spread, ..Settings::default() });
            cluster.run(before).unwrap_or_else(|problem| panic!("{}", problem.shown(before)));
            assert_eq!(said(&mut cluster, query), rows, "{shards} shards, by {word}: {query}");
        }
    }
}
