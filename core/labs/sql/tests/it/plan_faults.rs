//! A shard is partitioned, slow or down during each kind of plan. The statement must finish within
//! its timeout and report the unresponsive shard, and no data may be lost.

use shardlab_base::Duration;
use shardlab_lab_sql::system::event::{Peer, StatementOutcome, StatementResult};
use shardlab_sharding::configuration::ShardId;
use shardlab_testkit::{run_to_end, scale};
use shardlab_testkit_sql::{cluster, rows};

use crate::LABS;
use crate::cluster::{client_results, completed_statements};

/// `u` is sharded by its primary key, `o` by its column `u`, and `r` is copied to every shard.
const TABLES: &str = "create table u (id int primary key, c int); create table r (c int) shard by reference; \
    create table o (id int, u int, n int) shard by hash (u); create index by_id on o (id) global; \
    insert into u select i, i % 5 from generate_series(1, 30) as i; insert into r values (1), (2); \
    insert into o select i, i % 30, i % 17 from generate_series(1, 60) as i";

const NON_COLOCATED_JOIN: &str = "select o.id, c from o join u on o.n = u.id";

/// Session option, statement and expected EXPLAIN fragment (empty for writes). `(1 of 3)` is the
/// number of shards that a scan visits.
const PLAN_CASES: [(&str, &str, &str); 23] = [
    ("", "select * from u where id = 7", "(1 of 3)"),
    ("", "select * from o", "(3 of 3)"),
    ("", "select n, avg(id) from o group by n", "Partial HashAggregate"),
    ("", "select count(distinct n) from o", "Unique"),
    ("", "select id from o order by id limit 3", "Top-3 Sort"),
    ("", "select rank() over (partition by u order by id) from o", "WindowAgg (pushed down"),
    ("", "select n from o join u on o.u = u.id", "Join on each shard"),
    ("", "select id from u join r using (c)", "REFERENCE"),
    ("", "select * from o where id in (4, 5, 6)", "Global Index Scan"),
    ("", "select id from u where c > (select min(n) from o)", "InitPlan"),
    ("", "select (select count(*) from o where n = c) from u", "for each outer row"),
    (
        "",
        "with recursive w (i) as (select 9 union select c from u join w on id = i) select * from w",
        "Recursive Union",
    ),
    ("join_strategy = gateway", NON_COLOCATED_JOIN, "forces: gather both inputs"),
    ("join_strategy = broadcast", NON_COLOCATED_JOIN, "Broadcast"),
    ("join_strategy = repartition", NON_COLOCATED_JOIN, "Repartition"),
    ("join_strategy = dual_repartition", NON_COLOCATED_JOIN, "forces: repartition both"),
    ("join_strategy = lookup", NON_COLOCATED_JOIN, "batched join keys"),
    (
        "semi_join = on",
        "select id from u where not exists (select 1 from o where n = u.id)",
        "Anti Join",
    ),
    (
        "eager_aggregate = on",
        "select c, sum(o.id) from o join u on n = u.id group by c",
        "below the join",
    ),
    ("", "insert into o select id + 100, id, c from u", ""),
    ("", "update o set u = u + 1", ""),
    ("", "delete from o where n < 9", ""),
    ("", "alter table o shard by hash (n, u)", ""),
];

/// Runs `sql` and returns its outcome.
/// `expect correct-results` compares all results with a reference database.
///
/// `option` is an SQL statement that configures the session. `partial_option` is empty, or
/// `, partial` to let queries omit unresponsive shards. `fault` holds extra scenario lines.
fn outcome_of(option: &str, sql: &str, partial_option: &str, fault: &str) -> StatementOutcome {
    let text = format!(
        "sql 3 shards, timeout 200ms{partial_option}\nnetwork latency 1ms\nat 1s ann: run \"{TABLES}; {option}\"\n\
        at 2s ann: run \"{sql}\"\n{fault}\n\
        at 5s bob: run \"select * from o; select * from o where id in (3, 4, 5, 103)\"\nend 6s\nexpect correct-results\n"
    );
    let session = run_to_end(LABS, &text);
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)), "{text}");
    let later_results = client_results(&session, "bob");
    assert!(
        later_results.len() == 2 && !later_results.concat().contains("TimedOut"),
        "{text}{later_results:?}"
    );
    let history = completed_statements(&session);
    StatementOutcome::clone(
        &history
            .iter()
            .find(|statement| &*statement.outcome.text == sql)
            .expect("the statement should have completed")
            .outcome,
    )
}

#[test]
fn every_plan_type_completes_or_reports_the_unresponsive_shard() {
    // One fault time per case in a quick test run, and three in a full one.
    let (injection_points, mut runs) = (scale::count(1, 3), 0);
    for (option, sql, plan_fragment) in PLAN_CASES {
        // Cases without an option still need a statement here. `scatter` is an arbitrary option
        // that was never set, so resetting it has no effect.
        let option =
            if option.is_empty() { "reset scatter".into() } else { format!("set {option}") };
        if !plan_fragment.is_empty() {
            let plan =
                rows(&mut cluster(/* shards */ 3, TABLES), &format!("{option}; explain {sql}"))
                    .join("\n");
            assert!(plan.contains(plan_fragment), "{sql}\n{plan}");
        }
        let fault_free_latency = outcome_of(&option, sql, "", "").latency;
        for (inject, heal) in [
            ("partition NODE | gateway", "heal"),
            ("crash NODE", "restart NODE"),
            // `slow` multiplies the latency of the node's links.
            ("slow NODE 100x", "slow NODE 1x"),
        ] {
            let mut delayed = 0;
            for (injection_point, shard) in
                (0..injection_points).flat_map(|point| [(point, 0), (point, 1), (point, 2)])
            {
                // Spread the fault times over the statement's fault-free duration, beginning just
                // after its start at 2 s.
                let fault_time_us =
                    2_000_100 + fault_free_latency.0 * injection_point / injection_points;
                let fault = format!("at {fault_time_us}us {inject}\nat 3s {heal}")
                    .replace("NODE", &format!("n{}", shard + 1));
                runs += 1;
                // Every other run allows partial results.
                let outcome = outcome_of(&option, sql, [", partial", ""][runs % 2], &fault);
                match &outcome.result {
                    StatementResult::Done(_) => {}
                    StatementResult::TimedOut(nodes)
                    | StatementResult::Unknown(nodes)
                    | StatementResult::Partial { unresponsive: nodes, .. } => {
                        assert_eq!(*nodes, [Peer::Shard(ShardId(shard))], "{sql}\n{fault}");
                    }
                    StatementResult::Error(error) => panic!("{sql}\n{fault}\n{error:?}"),
                }
                // A query that omits a shard first waits out the timeout, and then runs the rest of
                // its plan on the other shards.
                let extra_latency_us = if matches!(outcome.result, StatementResult::Partial { .. })
                {
                    fault_free_latency.0
                } else {
                    0
                };
                // The client's round trip comes on top. Resharding waits for the fault to heal.
                let limit = Duration::millis(if sql.starts_with("alter") { 1_500 } else { 203 });
                assert!(
                    outcome.latency.0 <= limit.0 + extra_latency_us,
                    "{sql}\n{fault}\n{:?}",
                    outcome.latency
                );
                delayed += u32::from(outcome.latency > fault_free_latency);
            }
            assert!(delayed > 0, "`{inject}` never delayed `{sql}`");
        }
    }
    println!("{runs} runs");
}
