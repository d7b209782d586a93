//! The benchmark of the query engine: four queries over 1,000,000 orders and 100,000 users. The
//! native and browser benchmarks both use it, so that their times can be compared.

use crate::Cluster;
use alloc::format;
use shardlab_sql_query::Settings;

/// Name and SQL of each query.
pub const QUERIES: [(&str, &str); 4] = [
    ("filter and count", "select count(*) from orders where status = 'paid' and amount > 50000"),
    (
        "group by 1000 products",
        "select product_id, sum(amount), avg(amount) from orders group by product_id",
    ),
    (
        "join and group by country",
        "select u.country, count(*), sum(o.amount) \
         from orders o join users u on o.user_id = u.id group by u.country",
    ),
    ("top 10 by amount", "select id, amount from orders order by amount desc, id limit 10"),
];

/// An in-process cluster that holds the benchmark's tables. Each order is on its user's shard.
#[derive(Debug)]
pub struct OrdersBenchmark(pub Cluster);

impl OrdersBenchmark {
    /// Creates the tables on `shards` shards, and fills them with the same rows every time.
    ///
    /// # Panics
    ///
    /// Panics if loading fails, because times measured on incomplete tables would mislead.
    #[must_use]
    pub fn new(shards: usize) -> Self {
        let settings = Settings { shards, memory_limit: u64::MAX, ..Settings::default() };
        Self::load(Cluster::new(settings), shards)
    }

    fn load(mut cluster: Cluster, shards: usize) -> Self {
        // A key that includes the shard key can be checked by each shard alone, which keeps loading
        // fast.
        let key_constraint = if shards > 1 { "unique (id, user_id)" } else { "primary key (id)" };
        // `uniform(seed, low, high)` is a pseudo-random integer seeded by all three arguments.
        let sql = format!(
            "create table users (id int primary key, country text, email text); \
             create table orders (id int, user_id int, product_id int, amount int, \
             status text, created_at int, {key_constraint}) \
             shard by hash (user_id); create index on orders (user_id); \
             insert into users select i, 'c' || uniform(i, 1, 20), 'user' || i \
             || '@example.com' from generate_series(1, 100000) i; \
             insert into orders select i, uniform(i, 1, 100000), uniform(i, 1, 1000), \
             uniform(i, 0, 99999), \
             case uniform(i, 0, 3) when 0 then 'new' when 1 then 'paid' when 2 then 'sent' \
             else 'back' end, 1700000000 + i \
             from generate_series(1, 1000000) i"
        );
        cluster.run(&sql).expect("the benchmark's tables should load");
        Self(cluster)
    }

    /// Runs `QUERIES[query]` and returns whether it produced rows.
    ///
    /// # Panics
    ///
    /// Panics if the query fails.
    pub fn run_query(&mut self, query: usize) -> bool {
        let (_, sql) = QUERIES[query];
        let replies = self.0.run(sql).expect("the benchmark's query should succeed");
        replies.iter().any(|reply| !reply.rows.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::{Cluster, OrdersBenchmark, Settings};

    #[test]
    #[should_panic(expected = "tables should load")]
    fn failed_load_is_not_ignored() {
        let mut cluster = Cluster::new(Settings { shards: 1, ..Settings::default() });
        cluster.run("create table users (id int primary key)").expect("the name should be free");
        OrdersBenchmark::load(cluster, /* shards */ 1);
    }

    #[test]
    #[should_panic(expected = "query should succeed")]
    fn failed_query_is_not_ignored() {
        OrdersBenchmark(Cluster::new(Settings::default())).run_query(0);
    }
}
