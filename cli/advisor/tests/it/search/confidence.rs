//! The marks of evidence and guesses, and the questions about near ties.

use super::safety::{MARKET, MARKET_CALLS};
use super::{advise, input, with_sizes};
use shardlab_advisor::Advisor;
use shardlab_advisor::export::report::text;
use shardlab_advisor::model::{Basis, Options, Pin, Reason, Report};

const TRANSFERS: &str = "create table transfers (payer_id int not null, payee_id int not null);";

fn reason<'a>(report: &'a Report, table: &str) -> &'a Reason {
    report.reasons.iter().find(|reason| reason.table == table).unwrap()
}

#[test]
fn each_file_turns_guesses_into_evidence() {
    let bases = |report: &Report| ["offers", "topics"].map(|table| reason(report, table).basis);
    assert_eq!(bases(&advise(input(MARKET, &[])).report()), [Basis::Guess, Basis::Guess]);

    let counted = advise(input(MARKET, &MARKET_CALLS)).report();
    assert_eq!(bases(&counted), [Basis::Evidence, Basis::Guess]);
    assert!(reason(&counted, "offers").explanation.contains("100.0 % filter or join by seller_id"));
    assert!(text(&counted).contains("- Guess: topics\n"), "{}", text(&counted));

    let sizes = [("topics", 2_000_000), ("sellers", 1 << 30), ("offers", 1 << 40)];
    let sized = advise(with_sizes(input(MARKET, &MARKET_CALLS), &sizes)).report();
    assert_eq!(bases(&sized), [Basis::Evidence, Basis::Evidence]);
    assert!(reason(&sized, "topics").explanation.contains("2 MB, and no statement writes it"));
}

#[test]
fn a_near_tie_is_a_guess_with_a_question() {
    let report = |by_payer: u64| {
        let statements = [
            (by_payer, "select * from transfers where payer_id = $1"),
            (1000 - by_payer, "select * from transfers where payee_id = $1"),
        ];
        advise(input(TRANSFERS, &statements)).report()
    };
    let clear = report(800);
    assert_eq!((clear.reasons[0].basis, clear.questions.len()), (Basis::Evidence, 0));

    let close = report(510);
    assert_eq!((close.reasons[0].basis, close.questions.len()), (Basis::Guess, 1));
    let asked = &close.questions[0];
    assert_eq!(asked.question, "Do more requests reach transfers by payer_id or by payee_id?");
    assert!(asked.consequence.contains("If by payee_id, pin `transfers=payee_id`."), "{asked:?}");
}

#[test]
fn a_pin_answers_the_question() {
    let key = Some(vec!["payer_id".into()]);
    let pins = vec![Pin { table: "transfers".into(), key, ..Pin::default() }];
    assert_eq!(advise(input(TRANSFERS, &[])).report().questions.len(), 1);
    let advisor = Advisor::new(input(TRANSFERS, &[]), Options { pins, ..Options::default() });
    let report = advisor.unwrap().report();
    assert_eq!((report.reasons[0].basis, report.questions.len()), (Basis::Pinned, 0));
}

const SHOP: &str = "
    create table shops (id bigint primary key);
    create table orders (id bigint primary key, shop_id bigint not null references shops);
    create table order_lines (id bigint primary key, order_id bigint not null references orders);";

/// The reason for `order_lines` if `orders` is pinned to `shop_id`.
fn reason_for_lines(statements: &[(u64, &str)]) -> Reason {
    let key = Some(vec!["shop_id".into()]);
    let pins = vec![Pin { table: "orders".into(), key, ..Pin::default() }];
    let advisor = Advisor::new(input(SHOP, statements), Options { pins, ..Options::default() });
    reason(&advisor.unwrap().report(), "order_lines").clone()
}

#[test]
fn a_backfilled_key_needs_a_statement_that_gives_it() {
    let join = "select * from orders o join order_lines l on l.order_id = o.id";
    let unfiltered = reason_for_lines(&[(1000, join)]);
    assert!(unfiltered.explanation.contains("know shop_id itself"), "{unfiltered:?}");
    assert_eq!(unfiltered.basis, Basis::Guess);
    let filtered = reason_for_lines(&[(1000, &format!("{join} where o.shop_id = $1"))]);
    assert_eq!(filtered.basis, Basis::Evidence, "{filtered:?}");
}

#[test]
fn a_join_across_shards_does_not_support_a_key() {
    let lines = reason_for_lines(&[
        (9000, "select * from order_lines where order_id = $1"),
        (1000, "select * from orders o join order_lines l on l.order_id = o.id"),
    ]);
    assert!(lines.explanation.contains(" 90.0 % filter or join by order_id."), "{lines:?}");
}

#[test]
fn a_stray_call_in_a_long_log_is_no_evidence() {
    let basis = |other_calls: u64| {
        let statements = [
            (1, "select * from transfers where payer_id = $1"),
            (other_calls, "select * from shops where id = $1"),
        ];
        reason(&advise(input(&format!("{SHOP}{TRANSFERS}"), &statements)).report(), "transfers")
            .basis
    };
    assert_eq!([basis(1), basis(100_000)], [Basis::Evidence, Basis::Guess]);
}

#[test]
fn rare_writes_need_a_workload_that_shows_writes() {
    let reads = MARKET_CALLS.into_iter().filter(|(_, sql)| sql.starts_with("select")).collect();
    let partly_understood = [&MARKET_CALLS[..], &[(5000, "call rename_topics($1)")]].concat();
    for statements in [reads, partly_understood] {
        let sizes = [("topics", 2_000_000), ("sellers", 1 << 30), ("offers", 1 << 40)];
        let report = advise(with_sizes(input(MARKET, &statements), &sizes)).report();
        assert_eq!(reason(&report, "topics").basis, Basis::Guess, "{statements:?}");
    }
}

#[test]
fn a_question_does_not_ask_what_the_statements_show() {
    let both = "select * from transfers where payer_id = $1 and payee_id = $2";
    let report = advise(input(TRANSFERS, &[(1000, both)])).report();
    assert!(report.questions[0].question.contains("stay within one"), "{:?}", report.questions);
}

#[test]
fn a_suggested_pin_tells_a_column_from_a_placement() {
    let schema = "create table payments (id int not null, reference int primary key);";
    let key_counts = (500..=700).step_by(10).map(|by_id| {
        [
            (by_id, "select * from payments where id = $1"),
            (1000 - by_id, "select * from payments where reference = $1"),
            (500, "insert into payments values ($1, $2)"),
        ]
    });
    let mut questions =
        key_counts.flat_map(|calls| advise(input(schema, &calls)).report().questions);
    assert!(questions.any(|asked| asked.consequence.contains("pin `payments=reference,`")));
}

#[test]
fn no_question_compares_two_keys_that_no_search_uses() {
    let schema = "
        create table lefts (id int primary key);
        create table rights (id int primary key);
        create table pairs (left_id int not null references lefts,
            right_id int not null references rights, weight int);";
    let asks_for_key = |statements: &[(u64, &str)]| {
        let questions = advise(input(schema, statements)).report().questions;
        questions.iter().any(|asked| asked.question.contains("requests reach pairs"))
    };
    assert!(asks_for_key(&[]));
    assert!(!asks_for_key(&[(100, "select * from pairs where weight > $1")]));
}
