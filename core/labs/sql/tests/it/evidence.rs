//! For each invariant, the emptiest run in which it holds, and emptier ones in which it must not.

use shardlab_testkit::evidence::{EmptiestRun, assert_all_need_evidence};

use crate::LABS;

/// A change to a scenario that removes some of its evidence.
#[derive(Clone, Copy)]
enum Variant {
    /// Replaces the first text with the second.
    Replace(&'static str, &'static str),
    /// Adds a line.
    Add(&'static str),
}
use Variant::{Add, Replace};

struct Case {
    invariant: &'static str,
    /// `$posts` creates a table with four rows.
    scenario: &'static str,
    variants: &'static [Variant],
}

const POSTS: &str = "create table posts (id int primary key, likes int); \
    insert into posts select i, 0 from generate_series(1, 4) i";

const NO_TRAFFIC: Variant = Replace("\nworkload", "\nat 9s workload");
const NO_SCRIPT: Variant = Replace("at 0s ann:", "at 9s ann:");
const EMPTY_TABLE: Variant = Replace("generate_series(1, 4)", "generate_series(1, 0)");
const DEAD_SHARD: Variant = Add("at 0s crash n1");
const DEAD_WORKER: Variant = Add("at 0s crash worker1");
const LOST_DATA: Variant = Add("at 990ms wipe n1");

const DATABASE: &[Case] = &[
    Case {
        invariant: "correct-results",
        scenario: "sql 1 shard\nat 0s ann: run \"create table t (id int); select * from t\"\nend 1s",
        variants: &[
            NO_SCRIPT,
            DEAD_SHARD,
            Replace("* from t", "* from u"),
            Replace("*", "random()"),
            Replace("select", "explain select"),
        ],
    },
    Case {
        invariant: "atomic-commits",
        scenario: "sql 1 shard\nat 0s ann: run \"$posts\"\nend 1s",
        variants: &[
            NO_SCRIPT,
            DEAD_SHARD,
            EMPTY_TABLE,
            LOST_DATA,
            Replace("insert", "begin; insert"),
            Add("at 990ms wipe controller1"),
        ],
    },
    Case {
        invariant: "consistent-indexes",
        scenario: "sql 1 shard\nat 0s ann: run \"$posts\"\nend 1s",
        variants: &[NO_SCRIPT, DEAD_SHARD, EMPTY_TABLE, LOST_DATA, Replace(" primary key", "")],
    },
    Case {
        invariant: "cleaned-up",
        scenario: "sql 1 shard\nat 0s ann: run \"$posts\"\nend 1s",
        variants: &[
            NO_SCRIPT,
            DEAD_SHARD,
            LOST_DATA,
            Add("at 500ms crash n1"),
            Replace("insert", "begin; insert"),
        ],
    },
    Case {
        invariant: "consistent-tables",
        scenario: "sql 1 shard\nworkload bank, 5 transactions\nend 1s",
        variants: &[
            NO_TRAFFIC,
            DEAD_SHARD,
            LOST_DATA,
            Replace("5 transactions", "from 9s"),
            Replace("bank", "\"select 1\""),
            Replace("5 transactions", "100/s\nat 600ms crash n1"),
        ],
    },
    Case {
        invariant: "consistent-tables",
        scenario: "sql 1 shard\nworkload 5 transactions, setup \"$posts\", \"update posts set likes = 1\", \
                   audit \"select id from posts where likes < 0\"\nend 1s",
        variants: &[
            EMPTY_TABLE,
            LOST_DATA,
            Replace("update posts", "update psots"),
            Replace("set likes = 1", "set likes = 1 where id = 5"),
            Replace("from posts where", "from psots where"),
            Replace("insert into posts", "insert into psots"),
        ],
    },
    Case {
        invariant: "isolated-transactions",
        scenario: "sql 1 shard\nworkload bank, 5 transactions\nend 1s",
        variants: &[
            NO_TRAFFIC,
            DEAD_SHARD,
            Replace("5 transactions", "1 transactions"),
            Replace("bank", "ycsb-c, 10 records"),
            Replace("bank", "\"select 1\""),
        ],
    },
];

const STORAGE_PARTS: &[Case] = &[
    Case {
        invariant: "atomic-sagas",
        scenario: "sql 1 shard, 1 worker\nsaga orders, step like \"update posts set likes = 1\", step undo \"update posts set likes = 0\"
at 0s ann: run \"$posts; create table orders (id int, step int, state text); insert into orders values (1, 0, 'running')\"\nend 1s",
        variants: &[
            NO_SCRIPT, DEAD_WORKER, LOST_DATA,
            Replace("saga orders", "saga odrers"),
            Replace("set likes = 0", "set missing = 0"),
            Replace("end 1s", "at 1s crash worker1\nat 1s bob: run \"insert into orders values (2, 0, 'running')\"\nend 4s"),
        ],
    },
    Case {
        invariant: "exactly-once-effects",
        scenario: "sql 1 shard, 1 worker\nat 0s ann: run \"$posts; create table u (id int)\"
at 200ms consumer c, from posts, apply \"insert into u select id from inserted\"\nend 1s",
        variants: &[EMPTY_TABLE, DEAD_WORKER, LOST_DATA, STALLED_FEED, Replace("from posts", "from psots"), Replace("into u", "into missing")],
    },
    Case {
        invariant: "consistent-standby",
        scenario: "sql 2 shards, 1 worker\nat 0s ann: run \"$posts; alter table posts shard by range (id) at (100)\"
at 0s ann: run \"create table u (id int primary key, likes int) shard by range (id) at (0)\"
at 200ms standby spare, from posts, into u\nend 1s",
        variants: &[EMPTY_TABLE, DEAD_WORKER, Add("at 990ms wipe n2"), STALLED_FEED, Replace("from posts", "from psots"), Replace("into u", "into missing")],
    },
    Case {
        invariant: "columns-agree",
        scenario: "sql 1 shard, 1 worker\nat 0s ann: run \"$posts\"
at 200ms migrate-column posts, old likes, new \"votes bigint\"\nend 1s",
        variants: &[EMPTY_TABLE, DEAD_WORKER, LOST_DATA, Replace("column posts", "column psots"), Replace("end 1s", "end 201ms")],
    },
    Case {
        invariant: "consistent-backups",
        scenario: "sql 1 shard, 1 worker\nat 0s ann: run \"$posts\"\nat 200ms backup posts\nend 1s",
        variants: &[EMPTY_TABLE, DEAD_WORKER, Replace("backup posts", "backup psots"), Replace("end 1s", "end 201ms")],
    },
    Case {
        invariant: "safe-expiry",
        scenario: "sql 1 shard, 1 worker\nat 0s ann: run \"$posts; alter table posts add created_at int default 0\"
at 200ms expire posts, ttl 300ms\nend 1s",
        variants: &[EMPTY_TABLE, DEAD_WORKER, Replace("expire posts", "expire psots"), Replace("ttl 300ms", "ttl 5s")],
    },
    Case {
        invariant: "safe-retention",
        scenario: "sql 1 shard, 1 worker\nretention t, drop-after 300ms
at 0s ann: run \"create table t (ms int) partition by range (ms) every 200; insert into t values (100)\"\nend 2s",
        variants: &[DEAD_WORKER, Replace("; insert into t values (100)", ""), Replace("retention t", "retention u"), Replace("after 300ms", "after 5s")],
    },
];

const STALLED_FEED: Variant = Replace(
    "end 1s",
    "at 1s crash worker1\nat 1s bob: run \"insert into posts values (9, 0)\"\nend 4s",
);

const FAILING_UPDATES: Variant = Replace("likes + 1", "missing + 1");

const TRAFFIC_PARTS: &[Case] = &[
    Case {
        invariant: "exact-flushes",
        scenario: "sql 1 shard, 1 worker\nbuffer posts\nat 0s ann: run \"$posts\"
workload 50/s, from 300ms, for 300ms, \"update posts set likes = likes + 1 where id = 1\"\nend 1s",
        variants: &[NO_TRAFFIC, EMPTY_TABLE, DEAD_WORKER, LOST_DATA, FAILING_UPDATES, Replace("buffer posts", "buffer psots"), Replace("end 1s", "at 500ms pause worker1\nend 4s")],
    },
    Case {
        invariant: "cache-freshness",
        scenario: "sql 1 shard, 1 cache\ncache posts, ttl 200ms\nat 0s ann: run \"$posts\"
workload 50/s, from 300ms, \"select likes from posts where id = 1\", \"update posts set likes = likes + 1 where id = 1\"\nend 1s",
        variants: &[NO_TRAFFIC, EMPTY_TABLE, FAILING_UPDATES, Add("at 0s crash cache1"), Replace("cache posts", "cache psots")],
    },
    Case {
        invariant: "accurate-detection",
        scenario: "sql 2 shards\nat 0s ann: run \"$posts\"\nat 100ms detect posts
workload 400/s, from 200ms, \"select likes from posts where id = 1\"\nend 1s",
        variants: &[NO_TRAFFIC, Replace("detect posts", "detect psots")],
    },
    Case {
        invariant: "exact-counters",
        scenario: "sql 2 shards\nat 0s ann: run \"$posts\"\nat 100ms salt posts, key 1
workload 100/s, from 200ms, for 500ms, \"update posts set likes = likes + 1 where id = 1\", \"select likes from posts where id = 1\"\nend 1s",
        variants: &[NO_TRAFFIC, EMPTY_TABLE, Add("at 990ms wipe n1 n2"), Replace("salt posts", "salt psots")],
    },
    Case {
        invariant: "identical-copies",
        scenario: "sql 2 shards\nat 0s ann: run \"$posts\"\nat 100ms copy posts, key 1
workload 50/s, from 200ms, for 500ms, \"update posts set likes = likes + 1 where id = 1\"\nend 1s",
        variants: &[EMPTY_TABLE, DEAD_SHARD, Add("at 990ms wipe n1 n2"), Replace("copy posts", "copy psots")],
    },
    Case {
        invariant: "bounded-retries",
        scenario: "sql 1 shard\nthrottle quota, reads 20/s\nretry driver\nworkload ycsb-c, 10 records, 50 transactions\nend 1s",
        variants: &[NO_TRAFFIC, DEAD_SHARD, Replace("throttle quota, reads 20/s\n", "")],
    },
    Case {
        invariant: "bounded-connections",
        scenario: "sql 1 shard\npool backend, size 2\nworkload ycsb-c, 10 records, 5 transactions\nend 1s",
        variants: &[NO_TRAFFIC, DEAD_SHARD, Replace("size 2", "size 10")],
    },
    Case {
        invariant: "within-capacity",
        scenario: "sql 1 shard\nthrottle quota, reads 20/s\nworkload ycsb-c, 10 records, from 500ms, 50 transactions\nend 1s",
        variants: &[NO_TRAFFIC, DEAD_SHARD, Replace("50 transactions", "5 transactions")],
    },
];

/// `$regions` declares two regions, and `$people` creates a table with one European.
const REGIONAL_PARTS: &[Case] = &[
    Case {
        invariant: "reachable-users",
        scenario:
            "sql 2 shards, 2 gateways, placement regional\n$regions\nat 0s ann: run \"$people\"
at 500ms users visitors, in us\nat 500ms follow-user people
workload 20/s, from 600ms, \"select email from people where id = 1\"\nend 1500ms",
        variants: &[
            NO_TRAFFIC,
            Replace("id = 1", "id = 2"),
            Replace("user people", "user poeple"),
            Replace("select email", "select missing"),
            Add("at 550ms crash n1"),
        ],
    },
    Case {
        invariant: "resident-data",
        scenario:
            "sql 2 shards, 2 gateways, placement pinned\n$regions\nresidency people, personal email
at 100ms ann-eu: run \"$people\"\nend 1s",
        variants: &[
            Replace("at 100ms", "at 9s"),
            Replace("residency people", "residency poeple"),
            Replace("personal email", "personal mail"),
        ],
    },
    Case {
        invariant: "correct-charges",
        scenario: "sql 2 shards, 2 gateways\n$regions\negress eu, to us 0.09\nworkload ycsb-a, 10 records, 20 transactions\nend 1s",
        variants: &[NO_TRAFFIC, Replace("to us", "to asia")],
    },
];

fn expand(scenario: &str) -> String {
    let people = "create table people (region text, id int, email text) \
        shard by list (region) in (('eu'), ('us')); insert into people values ('eu', 1, 'ann@example.eu')";
    let regions = "region eu: n1 gateway controller1\nregion us: n2 gateway2";
    scenario.replace("$posts", POSTS).replace("$people", people).replace("$regions", regions)
}

fn apply(variant: Variant, scenario: &str) -> String {
    match variant {
        Add(line) => format!("{scenario}\n{line}"),
        Replace(old, new) => {
            assert!(scenario.contains(old), "no `{old}` in\n{scenario}");
            scenario.replace(old, new)
        }
    }
}

#[test]
fn every_invariant_needs_evidence() {
    let cases = [DATABASE, STORAGE_PARTS, TRAFFIC_PARTS, REGIONAL_PARTS].into_iter().flatten();
    let cases: Vec<_> = cases.map(|case| (case, expand(case.scenario))).collect();
    let emptier: Vec<Vec<String>> = cases
        .iter()
        .map(|(case, scenario)| {
            case.variants.iter().map(|variant| apply(*variant, scenario)).collect()
        })
        .collect();
    let emptier: Vec<Vec<&str>> =
        emptier.iter().map(|variants| variants.iter().map(String::as_str).collect()).collect();
    let runs = cases.iter().zip(&emptier).map(|((case, holds), insufficient)| EmptiestRun {
        invariant: case.invariant,
        holds,
        insufficient,
    });
    assert_all_need_evidence(LABS, &Vec::from_iter(runs));
}
