//! Hash partitions on four PostgreSQL servers, behind a postgres_fdw coordinator.

use super::{
    KEY_TYPES, ROWS, SHARDS, Simulator, find_or_skip, insert_series, list, print_header,
    print_version, text_rows,
};
use postgres::{Client, NoTls, SimpleQueryMessage};
use shardlab_advisor_cli::Result;
use shardlab_advisor_cli::servers::{Package, Postgres};
use std::collections::BTreeSet;

const SETTINGS: [&str; 3] = [
    "enable_partitionwise_join=on",
    "enable_partitionwise_aggregate=on",
    "shared_preload_libraries=pg_stat_statements",
];

/// How the simulator's prediction compares with postgres_fdw.
#[derive(Clone, Copy)]
enum Claim {
    Equal,
    /// The same shards, but fewer rows moved.
    FewerRows,
    MoreShards,
}
use Claim::{Equal, FewerRows, MoreShards};

const QUERIES: [(&str, Claim, &str); 17] = [
    ("One customer's orders", Equal, "select id from orders where customer = 7 order by 1"),
    ("Two customers' orders", Equal, "select id from orders where customer in (7, 8) order by 1"),
    ("Range of the key", Equal, "select id from orders where customer between 7 and 40 order by 1"),
    (
        "Range of two key values",
        Equal,
        "select id from orders where customer between 7 and 8 order by 1",
    ),
    ("Lookup by another column", Equal, "select total from orders where id = 77"),
    ("Group by the key", Equal, "select customer, sum(total) from orders group by 1 order by 1"),
    (
        "Join on the key",
        Equal,
        "select o.id, region from orders o join customers c on c.id = customer \
      where total < 10 order by 1",
    ),
    (
        "Join, one customer",
        FewerRows,
        "select o.id, region from orders o join customers c on c.id = customer \
      where c.id = 7 order by 1",
    ),
    (
        "Join, two customers",
        Equal,
        "select o.id, region from orders o join customers c on c.id = customer \
      where c.id in (7, 8) order by 1",
    ),
    ("Count, one customer", FewerRows, "select count(*) from orders where customer = 7"),
    ("Count", FewerRows, "select count(*) from orders"),
    (
        "Group by another column",
        FewerRows,
        "select status, sum(total) from orders group by 1 order by 1",
    ),
    ("Count distinct", FewerRows, "select count(distinct total) from orders"),
    ("Top ten", FewerRows, "select id from orders order by total desc, id limit 10"),
    (
        "Count of a join off the key",
        FewerRows,
        "select count(*) from orders o join customers c on c.id = total",
    ),
    (
        "Key from a subquery",
        MoreShards,
        "select id from orders where customer = (select region from customers where id = 8) order by 1",
    ),
    (
        "Key from a joined row",
        MoreShards,
        "select o.id from customers c join orders o on customer = region where c.id = 8 order by 1",
    ),
];

/// The same tables in the simulator and on real servers.
struct Comparison {
    simulator: Simulator,
    coordinator: Client,
    shards: Vec<Client>,
}

impl Comparison {
    fn connect(servers: &Postgres) -> Result<Self> {
        let mut coordinator = servers.config(SHARDS).connect(NoTls)?;
        coordinator.batch_execute("create extension postgres_fdw")?;
        let mut shards = Vec::new();
        for shard in 0..SHARDS {
            let config = servers.config(shard);
            let (host, port) = (servers.socket_dir().display(), config.get_ports()[0]);
            coordinator.batch_execute(&format!(
                "create server s{shard} foreign data wrapper postgres_fdw options
                   (host '{host}', port '{port}', use_remote_estimate 'true', batch_size '1000');
                 create user mapping for postgres server s{shard} options (user 'postgres')"
            ))?;
            shards.push(config.connect(NoTls)?);
            shards[shard].batch_execute("create extension pg_stat_statements")?;
        }
        Ok(Self { simulator: Simulator::new(), coordinator, shards })
    }

    fn create(&mut self, table: &str, columns: &str, key: &str) -> Result<()> {
        let create = format!("create table {table} ({columns})");
        self.simulator.run(&format!("{create} shard by hash ({key}) using postgres"));
        self.coordinator.batch_execute(&format!("{create} partition by hash ({key})"))?;
        for (shard, client) in self.shards.iter_mut().enumerate() {
            client.batch_execute(&create)?;
            self.coordinator.batch_execute(&format!(
                "create foreign table {table}_{shard} partition of {table}
                 for values with (modulus {SHARDS}, remainder {shard})
                 server s{shard} options (table_name '{table}')"
            ))?;
        }
        Ok(())
    }

    fn run_on_both(&mut self, sql: &str) -> Result<()> {
        self.simulator.run(sql);
        Ok(self.coordinator.batch_execute(sql)?)
    }

    fn run_on_shards(&mut self, sql: &str) -> Result<()> {
        Ok(self.shards.iter_mut().try_for_each(|shard| shard.batch_execute(sql))?)
    }

    fn count_on_shards(&mut self, query: &str) -> Result<Vec<u64>> {
        self.shards
            .iter_mut()
            .map(|shard| Ok(shard.query_one(query, &[])?.get::<_, i64>(0) as u64))
            .collect()
    }

    /// Sums a counter of each shard's FETCH statements. Unlike the coordinator's EXPLAIN ANALYZE,
    /// this includes rows that were fetched but never used.
    fn fetch_statistic(&mut self, counter: &str) -> Result<Vec<u64>> {
        self.count_on_shards(&format!(
            "select coalesce(sum({counter}), 0)::bigint from pg_stat_statements
             where query like 'FETCH%'"
        ))
    }

    fn compare_placement(&mut self) -> Result<()> {
        print_header(&["Key type", "Simulator", "PostgreSQL"]);
        let composite: [&[(&str, &str)]; 2] = [
            &[("integer", "n % 10"), ("text", "n / 10")],
            &[("uuid", "md5(n::text)"), ("integer", "nullif(n % 5, 0)"), ("numeric", "n")],
        ];
        for (index, key) in KEY_TYPES.chunks(1).chain(composite).enumerate() {
            let (table, names) = (format!("t{index}"), &["a", "b", "c"][..key.len()]);
            let columns =
                names.iter().zip(key).map(|(name, key_type)| format!("{name} {}", key_type.0));
            self.create(&table, &list(columns), &list(names))?;
            let values = key.iter().map(|(key_type, value)| format!("({value})::{key_type}"));
            self.run_on_both(&insert_series(&table, &list(values), ROWS))?;
            let predicted = self.simulator.rows_per_shard(&table);
            let observed = self.count_on_shards(&format!("select count(*) from {table}"))?;
            println!(
                "| {} | {} | {} |",
                list(key.iter().map(|key_type| key_type.0)),
                list(&predicted),
                list(&observed)
            );
            assert_eq!(observed.iter().sum::<u64>(), ROWS as u64);
            assert_eq!(predicted, observed);
        }
        Ok(())
    }

    fn load_orders(&mut self) -> Result<()> {
        self.create("customers", "id int, region int", "id")?;
        self.create("orders", "id int, customer int, status int, total int", "customer")?;
        self.run_on_both(&insert_series("customers", "n, n % 7", 500))?;
        self.run_on_both(&insert_series("orders", "n, n % 500 + 1, n % 3, n * 37 % 997", ROWS))?;
        self.run_on_both("analyze customers; analyze orders")?;
        self.run_on_shards("analyze customers, orders")
    }

    fn compare_query(&mut self, name: &str, claim: Claim, query: &str) -> Result<()> {
        self.run_on_shards("select pg_stat_statements_reset()")?;
        let answer: Vec<_> =
            self.coordinator.simple_query(query)?.iter().filter_map(text_row).collect();
        let calls = self.fetch_statistic("calls")?;
        let shards: BTreeSet<_> = (0..SHARDS).filter(|shard| calls[*shard] > 0).collect();
        let rows: u64 = self.fetch_statistic("rows")?.iter().sum();
        let (reply, predicted_shards) =
            (self.simulator.run(query), self.simulator.shards_touched(query));
        let predicted_rows = reply.traffic.rows;
        println!(
            "| {name} | {} | {} | {predicted_rows} | {rows} |",
            predicted_shards.len(),
            shards.len()
        );
        assert!(!answer.is_empty() && rows > 0);
        assert_eq!(text_rows(&reply), answer);
        match claim {
            Equal => assert_eq!((predicted_shards, predicted_rows), (shards, rows)),
            FewerRows => assert!(predicted_shards == shards && predicted_rows < rows),
            MoreShards => {
                assert!(predicted_shards != shards && predicted_shards.is_superset(&shards));
            }
        }
        Ok(())
    }
}

fn text_row(message: &SimpleQueryMessage) -> Option<String> {
    let SimpleQueryMessage::Row(row) = message else { return None };
    Some(list((0..row.len()).map(|column| row.get(column).unwrap_or("NULL"))))
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn placement_and_answers_match_but_some_plans_differ() -> Result<()> {
    let Some(bin_dir) = find_or_skip(Package::POSTGRES) else { return Ok(()) };
    print_version(&bin_dir.join("postgres"))?;
    let servers = Postgres::start(&bin_dir, SHARDS + 1, &SETTINGS)?;
    let mut comparison = Comparison::connect(&servers)?;
    comparison.compare_placement()?;
    comparison.load_orders()?;
    print_header(&[
        "Query",
        "Shards: simulator",
        "PostgreSQL",
        "Rows moved: simulator",
        "PostgreSQL",
    ]);
    QUERIES
        .into_iter()
        .try_for_each(|(name, claim, query)| comparison.compare_query(name, claim, query))
}
