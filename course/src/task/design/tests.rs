//! Honest designs, and designs that try to tamper with their challenge.

use super::*;

const CONTROL: &str = "
start = 'sql 2 shards'
counts = { shards = [2, 8], replicas = [1, 3], workers = [0, 2], regions = [1, 2], joins = [0, 1] }
parts = [
  { start = 'cache posts' }, { start = 'consumer feed' }, { start = 'expire sent', read_only = ['inbox'] },
  { start = 'standby spare' }, { start = 'saga trips' }, { start = 'buffer posts' },
  { start = 'migrate-column posts', required = ['steps'], max = { wave = 10 } },
]
parts_at = '1s'
read_only = ['orders']
regions = ['east', 'west']
joins_at = ['2s']
";
const TEMPLATE: &str = "sql ${d.cluster}\nsaga trips\n${d.parts}\nat 4s audit: run \"select 1\"";

fn control() -> DesignControl {
    toml::from_str(CONTROL).unwrap()
}

fn assert_refused(design: &str, reason: &str) {
    let error = control().fill("d", TEMPLATE, design).expect_err(design);
    assert!(error.contains(reason), "{design}: {error}");
}

#[test]
fn writes_each_part_as_one_timed_line() {
    let design = "  cache posts, # hot\n  ttl 1s\nsql 3 shards, 1 worker";
    let filled = control().fill("d", "sql ${d.cluster}\n${d.parts}", design).unwrap();
    assert_eq!(filled, "sql 3 shards, 1 replica, 3 machines, 1 worker\nat 1s cache posts, ttl 1s");
    let design = control().read(design).unwrap();
    assert_eq!(control().read(&design.text()), Ok(design));
}

#[test]
fn faults_and_regions_follow_the_size() {
    let template = "${d.east}|${d.west}|${d.joins}|${d.if-workers}crash ${d.workers}";
    let fill = |design| control().fill("d", template, design).unwrap();
    assert_eq!(fill(""), "n1 n2|||# crash ");
    assert_eq!(
        fill("sql 3 shards, 2 regions, 1 join, 2 workers"),
        "n1 n3|n2|at 2s join n4|crash worker1 worker2"
    );
}

#[test]
fn delays_of_a_cache_and_a_buffer_add_up() {
    for (design, millis) in [
        ("", "0"),
        ("cache posts, ttl 900ms\nbuffer POSTS, flush 0.9s", "1800"),
        ("cache posts, ttl 1ms, ttl 2s", "2000"),
        ("standby spare, poll 1200ms", "1200"),
        ("consumer fast, poll 100ms\nconsumer slow, poll 2s", "2000"),
        ("cache posts, invalidate, ttl 9s", "9000"),
        ("cache posts, ttl 900ms\nbuffer users, flush 800ms", "900"),
        ("cache posts, ttl 900ms\nbuffer posts, flush 800ms, ack-after-flush", "900"),
        ("cache posts, invalidate, leases, ttl 9s\nbuffer posts, flush 800ms", "800"),
    ] {
        assert_eq!(control().fill("d", "${d.staleness}", design).unwrap(), millis, "{design}");
    }
}

#[test]
fn an_omitted_interval_meets_no_bound_on_staleness() {
    for design in ["cache posts", "buffer posts", "standby spare", "cache posts\nbuffer posts"] {
        let millis = control().fill("d", "${d.staleness}", design).unwrap();
        assert_eq!(millis, u64::MAX.div_ceil(1_000).to_string(), "{design}");
    }
}

#[test]
fn a_consumer_reads_the_clock_only_if_the_author_allows_it() {
    let design = "consumer feed, apply \"delete from seen\" \"where created_at < NOW()\"";
    assert_refused(design, "clock");
    let lenient = CONTROL.replace("'consumer feed'", "'consumer feed', allow_clock = true");
    toml::from_str::<DesignControl>(&lenient).unwrap().read(design).unwrap();
}

#[test]
fn charges_for_replicas_joins_workers_and_the_gateway() {
    assert_eq!(control().cost("sql 4 shards, 3 replicas, 1 join, 2 workers"), 12 + 1 + 2 + 1);
}

#[test]
fn cannot_touch_traffic_faults_or_checks() {
    for line in ["workload off", "at 1s restart n1", "end 1ms", "seed 4", "expect 1 = 1", "title x"]
    {
        assert_refused(&format!("cache posts\n{line}"), "offers no");
    }
    assert_refused("cache posts, ttl ${other}", "cannot contain");
    assert_refused("consumer c, apply \"select 1\n  \"; drop table orders\"", "quotation mark");
}

#[test]
fn cannot_change_hardware_or_exceed_bounds() {
    for option in ["row 1us", "timeout 9s", "partial", "1 cache", "b: 2 shards"] {
        assert_refused(&format!("sql {option}"), "does not offer");
    }
    for count in ["1", "9", "-2", "99999999999"] {
        assert_refused(&format!("sql {count} shards"), "from 2 to 8");
    }
    assert_refused("migrate-column posts, wave 1", "needs `steps`");
    assert_refused("migrate-column posts, steps \"expand\", wave 1, wave 50", "at most 10");
}

#[test]
fn cannot_impersonate_a_client_or_replace_a_part() {
    assert_refused("audit: run \"select 3\"", "offers no");
    assert_refused("cache: run \"select 3\"", "quotation marks");
    for design in ["consumer audit", "saga TRIPS", "cache posts\ncache posts"] {
        assert_refused(design, "already in use");
    }
}

#[test]
fn cannot_change_what_the_audit_trusts() {
    let consumer = |sql: &str| format!("consumer c, from orders, apply \"{sql}\"");
    for sql in [
        "delete from t; UPDATE Orders set product = 1",
        "delete /* x */ from -- y\" \"orders",
        "with gone as (delete from orders returning id) insert into t select * from gone",
    ] {
        assert_refused(&consumer(sql), "must not change");
    }
    assert_refused(&consumer("delete from public.orders"), "without a schema");
    assert_refused(&consumer("delete from `orders`"), "unquoted");
    assert_refused("expire orders, ttl 1ms", "must not change");
    assert_refused("standby s, from t, into orders", "must not change");
    assert_refused("standby s, probe \"select 1; drop table orders\"", "takes only");
    assert_refused("saga t, saga-filter \"true; truncate orders\"", "semicolon");
    let upsert =
        "insert into t select id, 1 from orders on conflict (id) do update set n = t.n + 1";
    assert!(control().read(&consumer(upsert)).is_ok());
}

#[test]
fn cannot_change_an_audited_table_through_the_schema() {
    let fill = |schema: &str| {
        let design = "consumer c, from orders, apply \"update o set id = 1\"";
        control().fill("d", &format!("at 0s setup: run \"{schema}\""), design)
    };
    for schema in [
        "create table orders (id int) partition by range (id); create table O partition of orders default",
        "create table if not exists public.o partition of p default; create table p partition of orders default",
        "create table orders partition of o default",
        "alter table orders attach partition o default",
        "create table `orders` (id int references o on update cascade)",
    ] {
        assert!(fill(schema).expect_err(schema).contains("must not change"), "{schema}");
    }
    for schema in [
        "create table orders (id int references o)",
        "create table o (id int references orders on delete cascade)",
    ] {
        assert!(fill(schema).is_ok(), "{schema}");
    }
}

#[test]
fn a_table_can_be_read_only_for_one_kind_of_part() {
    assert_refused("expire inbox, ttl 60s", "must not change");
    let consumer = "consumer c, from sent, apply \"insert into inbox select * from inserted\"";
    assert!(control().fill("d", TEMPLATE, consumer).is_ok());
}
