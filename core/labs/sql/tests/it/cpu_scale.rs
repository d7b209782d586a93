//! `cpu-scale` slows the work of requests, but not the set-up.

use shardlab_runtime::scenario::parse;
use shardlab_testkit::metric;

use crate::LABS;
use crate::cases::check;

const USERS: &str = r#"
sql      5 shards, 3 replicas, 4 machines, cpu-scale 550x, election 1s..1.5s, heartbeat 100ms
ann:     run "create table users (id int primary key, email text, phone text)"
fill:    run "insert into users select i, 'e' || i, 'p' || i from generate_series(1, 20000) as i"
ann:     run "create index by_email on users (email) global"
"#;

/// Version 1.0.0 slowed only the requests, so that the scan was as fast as the index.
#[test]
fn an_index_beats_a_scan_on_slow_machines() {
    check(&format!(
        r#"{USERS}
at 15s   by-key: run "select phone from users where id = 7"
at 16s   by-index: run "select id, phone from users where email = 'e7'"
at 17s   by-scan: run "select id, email from users where phone = 'p7'"
end      19s
expect   rows-read(by-index) = 2
expect   rows-read(by-scan) = 20000
expect   query-time(by-key) < query-time(by-index)
expect   query-time(by-index) < 150ms
expect   query-time(by-scan) > 400ms"#
    ));
}

#[test]
fn the_set_up_ends_with_the_first_query_or_a_workload() {
    for first_request in [r#"ann: run "select 1""#, r#"workload 1/s, "select 1""#] {
        check(&format!(
            r#"{USERS}
at 10s   {first_request}
at 11s   late: run "insert into users select -i, 'x' || i, 'p' from generate_series(1, 2000) as i"
end      15s
expect   query-time(late) > query-time(fill)"#
        ));
    }
}

#[test]
fn a_factor_is_a_positive_whole_number_and_excludes_flat_costs() {
    for (options, error) in [
        ("cpu-scale", "a factor"),
        ("cpu-scale 0x", "a factor"),
        ("cpu-scale 1.5x", "a factor"),
        ("cpu-scale 99999999999x", "a factor"),
        ("cpu-scale 10x, request 1ms", "remove `request` and `row`"),
    ] {
        let diagnostics = parse(LABS, &format!("sql 2 shards, {options}")).diagnostics;
        assert!(diagnostics[0].message.contains(error), "{diagnostics:?}");
    }
}

#[test]
fn caches_and_the_oracle_are_slowed_too() {
    let posts = r#"workload 100/s, 64 clients, "select likes from posts where id = 1",
        setup "create table posts (id int primary key, likes int); insert into posts values (1, 0)"
        end 3s"#;
    for (part, node) in [("cache posts, ttl 60s", "cache1"), ("", "controller1")] {
        check(&format!(
            "sql 1 shard, 1 cache, cpu-scale 100x\n{part}\n{posts}\nexpect busy({node}) > 6%"
        ));
    }
    // Heartbeats keep their real costs.
    check("sql 1 shard, cpu-scale 1000x\nend 3s\nexpect busy(controller1) < 1%");
}

#[test]
fn a_gateway_pays_for_the_rows_that_it_sends_to_shards() {
    check(
        r#"sql 2 shards, cpu-scale 100x
        ann: run "create table t (id int primary key); select 1"
        ann: run "insert into t select i from generate_series(1, 20000) as i"
        end 5s
        expect busy(gateway) > 10%"#,
    );
}

#[test]
fn a_node_with_a_higher_cost_of_its_own_is_slower() {
    check(
        r#"sql plain: 1 shard, cpu-scale 100x
        sql slow: 1 shard, cpu-scale 100x
        at 0s ann: run "create table t (id int primary key); insert into t values (1)"
        at 1s node slow.n1 entry 50ms
        at 2s ann: run "select id from t where id = 1"
        end 3s
        expect query-time(slow) > query-time(plain)"#,
    );
}

#[test]
fn a_burst_of_requests_deposes_no_leader() {
    let elections = |options: &str| {
        let text = format!(
            "sql 1 shard, 3 replicas{options}\nworkload ycsb-c, 100 records, 64 clients\nend 1s"
        );
        metric(&check(&text), "elections")
    };
    assert_eq!(elections(", cpu-scale 120x"), elections(""));
}

#[test]
fn a_workload_that_only_reads_has_written_no_rows() {
    check("sql 2 shards\nworkload ycsb-c, 1000 records, 10/s\nend 2s\nexpect rows-written = 0");
}
