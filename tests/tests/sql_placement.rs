//! Checks row placement against PostgreSQL and against test vectors from Citus and Vitess.

use harness::postgres::{Client, Server};
use shardlab::base::Rng;
use shardlab::sql::Value;
use shardlab::sql::shard::{ShardingRule, VendorHash};
use shardlab::sql::value::Type;
use shardlab_testkit_sql::{cluster, reply};

/// The shard that stores each key. Also asserts that a single-shard lookup finds the row.
fn shards_of(
    vendor: &str,
    sql_type: &str,
    shards: usize,
    keys: &[impl std::fmt::Display],
) -> Vec<usize> {
    let empty =
        cluster(shards, &format!("create table t (k {sql_type}) shard by hash (k) using {vendor}"));
    let shard = |key| {
        let mut cluster = empty.clone();
        let found = reply(
            &mut cluster,
            &format!("insert into t values ('{key}'); select * from t where k = '{key}'"),
        );
        // One request and one response show that only one shard was contacted.
        assert_eq!((found.rows.len(), found.traffic.messages), (1, 2), "{key}");
        cluster
            .gateway()
            .row_counts("t")
            .and_then(|counts| counts.iter().position(|rows| *rows == 1))
            .expect("one shard holds the row")
    };
    keys.iter().map(shard).collect()
}

#[test]
fn published_keys_land_on_their_shards() {
    assert_eq!(shards_of("citus", "text", 4, &["tomato", "petunia", "rose"]), [2, 1, 2]);
    assert_eq!(shards_of("postgres", "bigint", 4, &[1, 2, 3, 4, 5, 6, 12]), [0, 2, 1, 3, 1, 3, 0]);
    // With 256 shards, the shard number is the top byte of Vitess's keyspace ID (the key's hash).
    assert_eq!(
        shards_of("vitess_hash", "int", 256, &[1, 2, 3, 4, 5, 6]),
        [0x16, 0x06, 0x4e, 0xd2, 0x70, 0xf0]
    );
    assert_eq!(shards_of("vitess_xxhash", "text", 256, &["test1", "test2"]), [0xd0, 0x87]);
    assert_eq!(shards_of("vitess_xxhash", "bigint", 256, &[1, -1, i64::MAX]), [0xd4, 0xd8, 0xb3]);
    assert_eq!(
        shards_of("vitess_reverse_bits", "int", 256, &[1, 2, 3, 4]),
        [0x80, 0x40, 0xc0, 0x20]
    );
    // Vitess divides the top byte among seven shards; each pair of keys straddles a boundary.
    let boundary_keys = [0x23_i64, 0x24, 0x48, 0x49, 0xda, 0xdb].map(|top_byte| top_byte << 56);
    assert_eq!(shards_of("vitess_numeric", "bigint", 7, &boundary_keys), [0, 1, 1, 2, 5, 6]);
    // The real 1.0 must hash like the integer 1. With 65,536 shards, the top two bytes count.
    let rule = ShardingRule::Vendor(VendorHash::VitessHash, [Type::BigInt].into());
    assert_eq!(rule.shard(&[Value::Real(1.0)], 65_536), 0x166b);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn hashing_matches_postgres() {
    let Some(server) = Server::start_or_skip() else { return };
    let (mut client, mut rng) = (Client::open(&server), Rng::derive(16, 7));
    // Each type with the SQL expression that computes its 32-bit hash.
    let sql_types = [
        ("int", "hashint4(k)"),
        ("bigint", "hashint8(k)"),
        ("text", "hashtext(k)"),
        ("bytea", ""),
        ("uuid", "uuid_hash(k)"),
        ("date", "hashint4(k - date '2000-01-01')"),
        ("timestamp", "timestamp_hash(k)"),
    ];
    for (sql_type, hash) in sql_types {
        let key = |index: usize| match sql_type {
            "int" => (rng.next_u64() as i32 >> (index % 32)).to_string(),
            "bigint" => (rng.next_u64() as i64 >> (index % 64)).to_string(),
            "uuid" => format!("{:016X}{:016x}", rng.next_u64(), rng.next_u64()),
            "date" | "timestamp" => format!("{}-03-14 01:02:{:02}", 1950 + index, rng.below(60)),
            _ => (0..index / 2).map(|_| ['a', 'Z', '7', ' ', 'é'][rng.below(5) as usize]).collect(),
        };
        let keys: Vec<String> = (0..100).map(key).collect();
        let from = format!(
            "unnest(array['{}']::{sql_type}[]) with ordinality as u(k, n)",
            keys.join("','")
        );
        client.query(&format!("create table by_{sql_type} (k {sql_type}) partition by hash (k);"));
        for shards in [3, 32] {
            let mut postgres_shards = |predicate: &str| -> Vec<usize> {
                let rows = client.query(&format!("select s from {from}, generate_series(0, {shards} - 1) s where {predicate} order by n;"));
                rows.iter().map(|row| row.parse().expect(row)).collect()
            };
            let partition =
                format!("satisfies_hash_partition('by_{sql_type}'::regclass, {shards}, s, k)");
            assert_eq!(
                shards_of("postgres", sql_type, shards, &keys),
                postgres_shards(&partition),
                "{sql_type}"
            );
            // The hash function for `bytea` is not callable from SQL.
            if !hash.is_empty() {
                // Citus divides the signed 32-bit hash space into equal ranges, one per shard.
                let hash_range =
                    format!("s + 1 = width_bucket({hash}, -2147483648, 2147483648, {shards})");
                assert_eq!(
                    shards_of("citus", sql_type, shards, &keys),
                    postgres_shards(&hash_range),
                    "{sql_type}"
                );
            }
        }
    }
}
