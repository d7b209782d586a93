//! The residency checker sees a personal value however it is spelled or wrapped.

use crate::LABS;
use shardlab_runtime::session::{Outcome, Verdict};
use shardlab_testkit::evidence::{EmptiestRun, assert_need_evidence, verdict_on};
use shardlab_testkit::scale;

const REGIONS: &str = "region us: n1 gateway controller1\nregion eu: n2 gateway2";
const RULE: &str = "residency people, personal email";
const BOB: &str = "('eu', 'bob@example.eu', 4915112345678)";

/// Stores `rows` through the European gateway, and continues with `rest` from 800 ms.
fn scenario(rule: &str, rows: &str, rest: &str) -> String {
    format!(
        r#"sql 2 shards, 2 gateways, placement pinned, timestamps local
{REGIONS}
{rule}
at 200ms ann-us: run "create table people (region text, email text, phone bigint)"
  "shard by list (region) in (('us'), ('eu'))"
at 600ms bob-eu: run "insert into people values {rows}"
{rest}
end 1200ms"#
    )
}

fn verdict_after(client: &str, sql: &str) -> Verdict {
    let rest = format!("at 800ms {client}: run \"{sql}\"");
    verdict_on(LABS, "resident-data", &scenario(RULE, BOB, &rest))
}

#[test]
fn every_spelling_of_a_value_is_a_leak() {
    let statements = [
        "select 1 /* bob's */ where 'bob@example.eu' = 'x'",
        "select 1 -- bob's\" \"where 'bob@example.eu' = 'x'",
        "select 1 as `it's`, $$'$$, 'bob@example.eu'",
        r"select E'\'', E'bob\x40example\056eu'",
        "select $a$bob@example.eu$a$",
        "select U&'bob!0040example.eu' uescape '!'",
        "select 'bob@'\" \"'example.eu'",
        "select 'bob@' || 'example.eu'",
        "select n'bob@example.eu'",
        "select '{x, bob@example.eu}'::text[]",
        r"select E'[\x22bob@example.eu\x22]'::jsonb",
        "select 1 as `bob@example.eu`",
        "select /* for bob@example.eu */ 1",
        "prepare p as select $1::text; execute p($$bob@example.eu$$)",
        "select array_agg(email) from people",
        "select to_json(p) from people p",
        "select email::int from people",
    ];
    scale::par_map(&statements, |sql| {
        assert_eq!(verdict_after("ann-us", sql).outcome(), Outcome::Failed, "{sql}");
    });
    // The plan carries the value from the European gateway to the American shard.
    let scattered = "update people set email = 'bob@example.eu' where phone = 0";
    assert_eq!(verdict_after("bob-eu", scattered).outcome(), Outcome::Failed);
}

#[test]
fn similar_text_is_no_leak() {
    let sql = "select 'jimbob@example.eu', 'bob@', /* bob's */ 'example.eu', count(*) from people";
    assert_eq!(verdict_after("ann-us", sql).outcome(), Outcome::Held);
}

#[test]
fn text_computed_from_a_personal_column_is_untested() {
    let statements = [
        "select 'Dear ' || p.email from people p",
        "select 'Dear ' || case when phone = 0 then '' else email end from people",
        "select substring(email from 2) from people",
        "select concat(region, email) from people",
        "select email::varchar(5) from people",
        "create view shouted as select upper(email) from people",
    ];
    scale::par_map(&statements, |sql| {
        let verdict = verdict_after("bob-eu", sql);
        assert!(verdict.reason.contains("computes new text"), "{sql}: {verdict:?}");
    });
    let harmless = "select count(email), max(length(email)) from people where email <> 'a' || 'b'";
    assert_eq!(verdict_after("bob-eu", harmless).outcome(), Outcome::Held);
}

#[test]
fn text_computed_from_an_inserted_row_or_a_partition_is_untested() {
    let insert = "insert into people as p values ('eu', 'eve@example.eu', 1) returning p::text";
    let verdict = verdict_after("bob-eu", insert);
    assert!(verdict.reason.contains("a whole row"), "{verdict:?}");

    let partition = "at 400ms ann-us: run \"create table others partition of people default\"";
    let rest = format!("{partition}\nat 800ms bob-eu: run \"select p::text from others p\"");
    let text = scenario(RULE, BOB, &rest).replace("bigint)", "bigint) partition by range (phone)");
    let verdict = verdict_on(LABS, "resident-data", &text);
    assert!(verdict.reason.contains("a whole row"), "{verdict:?}");
}

#[test]
fn the_checker_follows_renames() {
    let renames = "at 700ms bob-eu: run \"alter table people rename email to mail; \
        alter table people rename to users\"";
    for (client, outcome) in [("bob-eu", Outcome::Held), ("ann-us", Outcome::Failed)] {
        let insert = "insert into users values ('eu', 'eve@example.eu', 1)";
        let rest = format!("{renames}\nat 1s {client}: run \"{insert}\"");
        let verdict = verdict_on(LABS, "resident-data", &scenario(RULE, BOB, &rest));
        assert_eq!(verdict.outcome(), outcome, "{}", verdict.reason);
    }
}

#[test]
fn values_without_a_region_count_as_unchecked() {
    let text = scenario(RULE, &format!("{BOB}, (null, 'eve@example.org', 1)"), "");
    let verdict = verdict_on(LABS, "resident-data", &text.replace("('eu'))", "('eu', null))"));
    assert!(verdict.reason.contains("1 personal value without a region unchecked"), "{verdict:?}");
}

#[test]
fn residency_needs_evidence() {
    let one_region = "region eu: n1 n2 gateway gateway2 controller1";
    let drop_column = "at 800ms bob-eu: run \"alter table people drop column email\"";
    let run = EmptiestRun {
        invariant: "resident-data",
        holds: &scenario(RULE, BOB, ""),
        insufficient: &[
            &scenario(RULE, "('eu', null, 1)", ""),
            &scenario("residency people, personal name", BOB, ""),
            &scenario("residency people, personal phone", BOB, ""),
            &scenario("residency people, personal email phone", BOB, ""),
            &scenario(RULE, BOB, drop_column),
            &scenario(RULE, BOB, "").replace(REGIONS, one_region),
        ],
    };
    assert_need_evidence(LABS, &[run]);
}

#[test]
fn only_values_that_have_left_every_table_expire() {
    let verdict_on_late = |sql: &str| {
        let rest = format!(
            r#"at 1s bob-eu: run "create table notes (region text, body text)"
  "shard by list (region) in (('us'), ('eu'));"
  "insert into people select 'eu', 'user' || i, i from generate_series(1, 1100) i;"
  "insert into notes values ('eu', 'Dear user1000');"
  "delete from people where region = 'eu' and phone <= 1100"
every 5s from 5s until 140s bob-eu: run "select 1"
at 141s ann-us: run "{sql}""#
        );
        let text = scenario(RULE, BOB, &rest).replace("end 1200ms", "end 142s");
        verdict_on(LABS, "resident-data", &text)
    };
    let verdict = verdict_on_late("select 1");
    assert_eq!(verdict.outcome(), Outcome::Held, "{verdict:?}");
    assert!(verdict.reason.contains("099 personal values traced only until"), "{verdict:?}");
    for leak in ["select email from people", "select body from notes"] {
        assert_eq!(verdict_on_late(leak).outcome(), Outcome::Failed, "{leak}");
    }
}
