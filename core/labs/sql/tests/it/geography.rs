//! Local timestamps, placement in regions and data residency.

use crate::LABS;
use crate::part_failures::assert_alert;
use shardlab_testkit::{
    SeedReport, assert_holds, counters, run_headless, run_to_end, scale, sweep, violations,
};

const REGIONS: &str = "region eu: n1 n2 n3 gateway controller1 controller2
region us: n4 n5 n6 gateway2 controller3
link eu | us latency 5ms";
const FAULTS: &str = "nemesis mix, from 700ms, every 200ms..700ms, lasting 100ms..1200ms, until 4s";
const PEOPLE: &str = "create table people (region text, id int, email text, visits int, \
    primary key (region, id)) shard by list (region) in (('eu'), ('us')); \
    insert into people select 'eu', n, 'user' || n, 0 from generate_series(1, 4) n";

fn scenario(options: &str, body: &str) -> String {
    format!("sql 2 shards, 3 replicas, 2 gateways, {options}\n{REGIONS}\n{body}\n")
}

/// The `coverage` metrics must be positive over the whole sweep.
fn sweep_faults<const N: usize>(coverage: [&'static str; N], text: fn(u64) -> String) {
    let totals = sweep(&scale::seeds(3, 1..=100), |seed| {
        let text = format!(
            "seed {seed}\n{}{FAULTS}\nat 4500ms workload off\nend 10s\nexpect cleaned-up\n",
            text(seed)
        );
        if scale::is_replay() {
            println!("{text}");
        }
        let session = run_headless(LABS, &text);
        SeedReport { counts: counters(&session, coverage), violations: violations(&session) }
    });
    assert!(scale::is_replay() || totals.iter().all(|total| *total > 0), "{totals:?}");
}

#[test]
fn local_timestamps_stay_consistent_while_data_follows_the_sun() {
    sweep_faults(["one-phase-commits", "shard-moves"], |seed| {
        let placement = ["spread", "regional"][seed as usize % 2];
        let change = [
            "alter cluster add shard",
            "create index by_writes on usertable (writes) global",
            "alter table usertable shard by hash (writes)",
        ][seed as usize % 3];
        let workload = if seed.is_multiple_of(5) { "ycsb-f" } else { "ycsb-a" };
        let body = format!(
            "users awake, in eu us, stay 1500ms
workload {workload}, 12 records, 80/s, 6 clients
at 2500ms admin: run \"{change}\"
expect isolated-transactions
expect consistent-tables"
        );
        scenario(&format!("timestamps local, placement {placement}, follow-the-sun 300ms"), &body)
    });
}

fn visits(filter: &str) -> String {
    format!(
        "workload 40/s, setup \"{PEOPLE}\", k uniform of 4,
  50% \"select email from people where {filter}\",
  50% \"update people set visits = visits + 1 where {filter}\""
    )
}

#[test]
fn moving_users_stay_reachable() {
    sweep_faults(["rehomed-rows"], |_| {
        let parts = "users nomads, in us eu, stay 600ms\nfollow-user people, rehome-after 2";
        let body = format!("{parts}\n{}\nexpect reachable-users", visits("id = :k"));
        scenario("timestamps local, placement regional", &body)
    });
}

#[test]
fn a_home_column_that_cannot_take_the_region_raises_an_alert() {
    for (column, home, alert) in [
        ("int", "1", "no text or enum"),
        ("text check (region = 'eu')", "'eu'", "check constraint"),
    ] {
        let text = format!(
            r#"sql 2 shards, 2 gateways
region eu: n1 gateway controller1
region us: n2 gateway2
users visitors, in us
follow-user people, rehome-after 1
workload 1 client, 9 transactions, from 400ms, "select id from people where id = 1",
  setup "create table people (id int, region {column}); insert into people values (1, {home})"
end 2s"#
        );
        let session = run_to_end(LABS, &text);
        assert_alert(&session, alert);
        assert_eq!(counters(&session, ["failed"]), [0]);
    }
}

#[test]
fn charges_keep_to_the_declared_prices() {
    sweep_faults(["commits"], |_| {
        let body = "egress eu, to us 0.05
egress us, to eu 0.01
workload ycsb-a, 12 records, 40/s
expect correct-charges";
        scenario("placement spread", body)
    });
}

#[test]
fn pinned_data_is_never_stored_abroad() {
    sweep_faults(["commits"], |_| {
        let body = format!(
            "users locals, in eu
residency people, personal email, report-only
{}
at 1s move s0 to g2
at 2s drain n1
at 3s leave g1
expect stored-abroad = 0",
            visits("region = 'eu' and id = :k")
        );
        scenario("timestamps local, placement pinned", &body)
    });
}

#[test]
fn residency_checker_tells_messages_from_disks() {
    for (placement, command, seen, stored) in [
        ("pinned", "bob-us: run \"select count(email) from people\"", 0, 0),
        ("pinned", "bob-us: run \"select email from people where id < 3\"", 2, 0),
        ("pinned", "bob-eu: run \"select id from people where email = 'user1'\"", 1, 0),
        ("pinned", "bob-eu: run \"alter table people shard by reference\"", 4, 4),
        ("regional", "move s0 to g2", 4, 4),
        ("spread", "bob-eu: run \"select 1\"", 4, 4),
    ] {
        let body = format!(
            "residency people, personal email, report-only
at 100ms ann-eu: run \"{PEOPLE}\"
at 500ms {command}
end 1200ms
expect failed = 0
expect residency-violations = {seen}
expect stored-abroad = {stored}"
        );
        assert_holds(&run_headless(LABS, &scenario(&format!("placement {placement}"), &body)));
    }
}

#[test]
fn an_isolated_region_serves_single_shard_statements_only() {
    let body = format!(
        "at 100ms ann-eu: run \"{PEOPLE}\"
at 500ms bob-us: run \"insert into people values ('us', 9, 'bob', 0)\"
at 1s partition eu | us
at 1100ms bob-us: run \"update people set visits = 7 where region = 'us'\"
at 1200ms cat-us: run \"select visits from people where region = 'us'\"
at 1200ms dan-us: run \"select count(*) from people\"
end 2500ms
expect result(cat-us) = 7
expect statement-timeouts(dan-us) = 1"
    );
    assert_holds(&run_headless(LABS, &scenario("placement pinned, timestamps local", &body)));
}
