//! A shard is partitioned, slow or down during each kind of plan. The statement must end in time,
//! name the shard and lose nothing.

use shardlab_base::Span;
use shardlab_lab_sql::message::{Came, Outcome};
use shardlab_testkit::{run_to_end, scale};
use shardlab_testkit_sql::{cluster, rows};

use crate::LABS;
use crate::cluster::{came, completed};

const TABLES: &str = "create table u (id int primary key, c int); create table r (c int) shard by reference; \
    create table o (id int, u int, n int) shard by hash (u); create index by_id on o (id) global; \
    insert into u select i, i % 5 from generate_series(1, 30) as i; insert into r values (1), (2); \
    insert into o select i, i % 30, i % 17 from generate_series(1, 60) as i";

const MOVING: &str = "select o.id, c from o join u on o.n = u.id";

/// Session option, statement and expected EXPLAIN fragment (empty for writes).
const KINDS: [(&str, &str, &str); 23] = [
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
    ("join_strategy = gateway", MOVING, "forces: join at the gateway"),
    ("join_strategy = broadcast", MOVING, "send all of them"),
    ("join_strategy = repartition", MOVING, "send each of them"),
    ("join_strategy = dual_repartition", MOVING, "forces: send each row of both"),
    ("join_strategy = lookup", MOVING, "look up the keys"),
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
fn told(option: &str, sql: &str, partial: &str, fault: &str) -> Outcome {
    let text = format!(
        "sql 3 shards, timeout 200ms{partial}\nnetwork latency 1ms\nat 1s ann: run \"{TABLES}; {option}\"\n\
        at 2s ann: run \"{sql}\"\n{fault}\n\
        at 5s bob: run \"select * from o; select * from o where id in (3, 4, 5, 103)\"\nend 6s\nexpect right-answers\n"
    );
    let session = run_to_end(LABS, &text);
    assert!(session.verdicts().iter().all(|it| it.holds == Some(true)), "{text}");
    let after = came(&session, "bob");
    assert!(after.len() == 2 && !after.concat().contains("Silent"), "{text}{after:?}");
    let ended = completed(&session);
    Outcome::clone(&ended.iter().find(|it| &*it.outcome.text == sql).expect("it has ended").outcome)
}

#[test]
fn each_kind_of_plan_names_the_shard_that_fails_under_it() {
    let (moments, mut runs) = (scale::count(1, 3), 0);
    for (option, sql, words) in KINDS {
        let option =
            if option.is_empty() { "reset scatter".into() } else { format!("set {option}") };
        if !words.is_empty() {
            let plan =
                rows(&mut cluster(3, TABLES), &format!("{option}; explain {sql}")).join("\n");
            assert!(plan.contains(words), "{sql}\n{plan}");
        }
        let usual = told(&option, sql, "", "").took;
        for (begins, ends) in
            [("cut @ | gateway", "heal"), ("crash @", "restart @"), ("slow @ 100x", "slow @ 1x")]
        {
            let mut felt = 0;
            for (moment, shard) in (0..moments).flat_map(|it| [(it, 0), (it, 1), (it, 2)]) {
                let at = 2_000_100 + usual.0 / (Span::millis(1).0 / 1_000) * moment / moments;
                let fault = format!("at {at}us {begins}\nat 3s {ends}")
                    .replace('@', &format!("n{}", shard + 1));
                runs += 1;
                let outcome = told(&option, sql, [", partial", ""][runs % 2], &fault);
                match &outcome.came {
                    Came::Done(_) => {}
                    Came::Silent(who) | Came::Open(who) | Came::Part(_, who) => {
                        assert_eq!(*who, [shard], "{sql}\n{fault}");
                    }
                    Came::Refused(problem) => panic!("{sql}\n{fault}\n{problem:?}"),
                }
                // A partial answer does its remaining rounds after the timeout.
                let rest = if matches!(outcome.came, Came::Part(..)) { usual.0 } else { 0 };
                assert!(
                    outcome.took.0 <= Span::millis(200).0 + rest,
                    "{sql}\n{fault}\n{:?}",
                    outcome.took
                );
                felt += u32::from(outcome.took > usual);
            }
            assert!(felt > 0, "{begins} never met {sql}");
        }
    }
    println!("{runs} runs");
}
