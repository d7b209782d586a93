//! A shard is partitioned, slow or down during each kind of plan. The statement must end in time,
//! name the shard and lose nothing.

use shardlab_base::Duration;
use shardlab_lab_sql::message::{StatementOutcome, StatementResult};
use shardlab_testkit::{run_to_end, scale};
use shardlab_testkit_sql::{cluster, rows};

use crate::LABS;
use crate::cluster::{client_results, completed};

const TABLES: &str = "create table u (id int primary key, c int); create table r (c int) shard by reference; \
    create table o (id int, u int, n int) shard by hash (u); create index by_id on o (id) global; \
    insert into u select i, i % 5 from generate_series(1, 30) as i; insert into r values (1), (2); \
    insert into o select i, i % 30, i % 17 from generate_series(1, 60) as i";

const NON_COLOCATED_JOIN: &str = "select o.id, c from o join u on o.n = u.id";

/// Session option, statement and expected EXPLAIN fragment (empty for writes).
const PLAN_CASES: [(&str, &str, &str); 23] = [
    ("", "select * from u where id = 7", "(1 of 3)"),
    ("", "select * from o", "(3 of 3)"),
    ("", "select n, avg(id) from o group by n", "a part on each shard"),
    ("", "select count(distinct n) from o", "each row once"),
    ("", "select id from o order by id limit 3", "sort the first 3"),
    ("", "select rank() over (partition by u order by id) from o", "no partition lies on two"),
    ("", "select n from o join u on o.u = u.id", "join on each shard"),
    ("", "select id from u join r using (c)", "REFERENCE"),
    ("", "select * from o where id in (4, 5, 6)", "global index"),
    ("", "select id from u where c > (select min(n) from o)", "once, before the rest"),
    ("", "select (select count(*) from o where n = c) from u", "for each such row"),
    (
        "",
        "with recursive w (i) as (select 9 union select c from u join w on id = i) select * from w",
        "round",
    ),
    ("join_strategy = gateway", NON_COLOCATED_JOIN, "forces: join at the gateway"),
    ("join_strategy = broadcast", NON_COLOCATED_JOIN, "send all of them"),
    ("join_strategy = repartition", NON_COLOCATED_JOIN, "send each of them"),
    ("join_strategy = dual_repartition", NON_COLOCATED_JOIN, "forces: send each row of both"),
    ("join_strategy = lookup", NON_COLOCATED_JOIN, "look up the keys"),
    (
        "semi_join = on",
        "select id from u where not exists (select 1 from o where n = u.id)",
        "anti join",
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

/// The statement's first reported outcome. Also checks all results against the reference database.
fn first_outcome(option: &str, sql: &str, partial: &str, fault: &str) -> StatementOutcome {
    let text = format!(
        "sql 3 shards, timeout 200ms{partial}\nnetwork latency 1ms\nat 1s ann: run \"{TABLES}; {option}\"\n\
        at 2s ann: run \"{sql}\"\n{fault}\n\
        at 5s bob: run \"select * from o; select * from o where id in (3, 4, 5, 103)\"\nend 6s\nexpect right-answers\n"
    );
    let session = run_to_end(LABS, &text);
    assert!(session.verdicts().iter().all(|it| it.holds == Some(true)), "{text}");
    let after = client_results(&session, "bob");
    assert!(after.len() == 2 && !after.concat().contains("Silent"), "{text}{after:?}");
    let history = completed(&session);
    StatementOutcome::clone(
        &history.iter().find(|it| &*it.outcome.text == sql).expect("it has ended").outcome,
    )
}

#[test]
fn each_kind_of_plan_names_the_shard_that_fails_under_it() {
    let (moments, mut runs) = (scale::count(1, 3), 0);
    for (option, sql, plan_fragment) in PLAN_CASES {
        let option =
            if option.is_empty() { "reset scatter".into() } else { format!("set {option}") };
        if !plan_fragment.is_empty() {
            let plan =
                rows(&mut cluster(3, TABLES), &format!("{option}; explain {sql}")).join("\n");
            assert!(plan.contains(plan_fragment), "{sql}\n{plan}");
        }
        let baseline = first_outcome(&option, sql, "", "").latency;
        for (inject, heal) in
            [("cut @ | gateway", "heal"), ("crash @", "restart @"), ("slow @ 100x", "slow @ 1x")]
        {
            let mut delayed = 0;
            for (moment, shard) in (0..moments).flat_map(|it| [(it, 0), (it, 1), (it, 2)]) {
                let at =
                    2_000_100 + baseline.0 / (Duration::millis(1).0 / 1_000) * moment / moments;
                let fault = format!("at {at}us {inject}\nat 3s {heal}")
                    .replace('@', &format!("n{}", shard + 1));
                runs += 1;
                let outcome = first_outcome(&option, sql, [", partial", ""][runs % 2], &fault);
                match &outcome.result {
                    StatementResult::Done(_) => {}
                    StatementResult::Silent(nodes)
                    | StatementResult::Pending(nodes)
                    | StatementResult::Partial(_, nodes) => {
                        assert_eq!(*nodes, [shard], "{sql}\n{fault}");
                    }
                    StatementResult::Error(error) => panic!("{sql}\n{fault}\n{error:?}"),
                }
                // A partial answer does its remaining rounds after the timeout.
                let rest = if matches!(outcome.result, StatementResult::Partial(..)) {
                    baseline.0
                } else {
                    0
                };
                assert!(
                    outcome.latency.0 <= Duration::millis(200).0 + rest,
                    "{sql}\n{fault}\n{:?}",
                    outcome.latency
                );
                delayed += u32::from(outcome.latency > baseline);
            }
            assert!(delayed > 0, "{inject} never met {sql}");
        }
    }
    println!("{runs} runs");
}
