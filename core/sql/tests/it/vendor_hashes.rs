//! Known answers of other databases' hash functions, and composite keys.

use shardlab_sql::shard::{ShardingRule, VendorHash};
use shardlab_sql::value::cast;
use shardlab_sql::{Cluster, Dialect, Settings};
use shardlab_sql_import::import_schema;

#[test]
fn keys_land_on_their_recorded_shards() {
    let mut cluster = Cluster::new(Settings::default());
    for line in include_str!("vendor_hashes.txt").lines().filter(|line| !line.starts_with('#')) {
        let fields: Vec<&str> = line.split('|').collect();
        let [keyword, types, key, shard] = fields[..] else { panic!("{line}") };
        let vendor =
            VendorHash::ALL.into_iter().find(|hash| hash.keyword() == keyword).expect(line);
        let literals = key.split(',').zip(types.split(','));
        let literals: Vec<_> = literals.map(|(value, name)| format!("'{value}'::{name}")).collect();
        let query = format!("select {}", literals.join(", ")).replace("'NULL'", "null");
        let reply = cluster.run(&query).expect(line).remove(0);
        let types =
            reply.column_types.iter().map(|data_type| vendor.key_type(*data_type).expect(line));
        let rule = ShardingRule::Vendor(vendor, types.collect());
        // A result pads CHAR(n), which is stored without its padding.
        let key = reply.rows[0].iter().zip(&reply.column_types);
        let key =
            key.map(|(value, data_type)| cast(value, *data_type, Dialect::Postgres).expect(line));
        assert_eq!(rule.shard(&key.collect::<Vec<_>>(), 65_536).to_string(), shard, "{line}");
    }
}

#[test]
fn imported_composite_key_routes_only_when_complete() {
    let imported = import_schema(
        "create table t (a int, b numeric) partition by hash (a, b);
         create table t0 partition of t for values with (modulus 1, remainder 0);",
    );
    assert!(imported.sql.contains("shard by hash (a, b) using postgres"), "{}", imported.sql);
    assert!(imported.warnings.is_empty());
    let mut cluster = Cluster::new(Settings { shards: 4, ..Settings::default() });
    let mut run = |sql: &str| cluster.run(sql).expect(sql).remove(0);
    run(&imported.sql);
    run("insert into t select 1, n from generate_series(1, 40) n");
    for (filter, expected) in [("a = 1 and b = 7.00", (1, false)), ("a = 1", (40, true))] {
        let reply = run(&format!("select * from t where {filter}"));
        assert_eq!((reply.rows.len(), reply.traffic.scatters), expected, "{filter}");
    }
    let refused = cluster.run("alter table t shard by hash (a, b) using mongodb");
    assert!(refused.is_err_and(|error| error.message.contains("single-column")));
}
