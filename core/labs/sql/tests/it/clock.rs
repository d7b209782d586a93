//! `now()` on a replicated cluster.

use shardlab_testkit::run_to_end;

use crate::LABS;
use crate::cluster::{client_results, completed_statements};

/// The update is pushed down. A replica that used its own clock would fail the CHECK constraint or
/// store another time, which the read after the failover would show.
const SCENARIO: &str = r#"sql 1 shards, 3 replicas
skew gateway 20s
skew n2 -1s
skew n3 5s
at 1s ann: run "create table t (id int primary key, a timestamptz default now(), b timestamptz check (b <= now()))"
at 2s ann: run "insert into t (id) values (1)"
at 3s ann: run "begin"
at 4s ann: run "update t set b = now() where id = 1; commit"
at 5s crash n1
at 8s bob: run "select extract(second from a)::int, extract(second from b)::int, extract(second from now())::int from t"
end 10s
"#;

#[test]
fn now_is_the_gateway_clock_at_the_start_of_the_transaction() {
    let session = run_to_end(LABS, SCENARIO);
    assert_eq!(client_results(&session, "bob"), ["22 23 28"]);
    let statements = completed_statements(&session);
    let seconds: Vec<_> = statements
        .iter()
        .map(|statement| statement.outcome.trace.started_at.0 / 1_000_000)
        .collect();
    assert_eq!(seconds, [21, 22, 23, 23, 23, 28]);
}
