//! The figures and the design are those of the chosen target.

use super::large_tenant::invoicing;
use super::{applications::SAAS, assert_advice, best, input};
use shardlab_advisor::Advisor;
use shardlab_advisor::export::report::text;
use shardlab_advisor::model::{Input, Options, Pin, Placement, Route, Target};

fn advise(input: Input, target: Target, pins: Vec<Pin>) -> Advisor {
    Advisor::new(input, Options { target, pins, ..Options::default() }).unwrap()
}

#[test]
fn a_join_by_a_foreign_key_has_the_route_of_its_target() {
    let schema = "
        create table bids (buyer_id bigint, id bigint, amount int, primary key (buyer_id, id));
        create table offers (seller_id bigint, id bigint, buyer_id bigint not null,
            bid_id bigint not null, primary key (seller_id, id),
            foreign key (buyer_id, bid_id) references bids);";
    let join = "select b.amount from offers o join bids b on b.buyer_id = o.buyer_id \
        and b.id = o.bid_id where o.seller_id = $1 and o.id = $2";
    let statements = [(500, join), (500, "select * from bids where buyer_id = $1")];
    let pin = |table: &str, key: &str| Pin {
        table: table.into(),
        key: Some(vec![key.into()]),
        global_indexes: Some(Vec::new()),
        ..Pin::default()
    };
    for (target, route, shards_per_call) in [
        (Target::Postgres, Route::Scatter, 2.5),
        (Target::Citus, Route::Refused, 2.5),
        // Two keys touch 1.75 of four shards on average.
        (Target::Vitess, Route::SeveralKeys, 1.375),
    ] {
        let pins = vec![pin("offers", "seller_id"), pin("bids", "buyer_id")];
        let mut advisor = advise(input(schema, &statements), target, pins);
        while advisor.simulate_next() {}
        let report = advisor.report();
        let metrics = &report.candidates[0].estimated;
        assert_eq!(metrics.routes, [(Route::OneShard, 0.5), (route, 0.5)].into(), "{target:?}");
        assert_eq!(metrics.shards_per_call, Some(shards_per_call));
        assert_eq!(metrics.saturation_throughput, Some(4.0 / shards_per_call));
        assert_eq!(report.queries[0].route, Some(route));
    }
}

#[test]
fn no_design_needs_what_its_target_lacks() {
    assert_advice(&advise(input(SAAS, &[]), Target::Citus, Vec::new()), "plans=reference");
    for target in Target::ALL {
        let abilities = target.abilities();
        let advisor = advise(input(SAAS, &[]), target, Vec::new());
        let designs = advisor.ranking.candidates.iter().map(|candidate| &candidate.design);
        for placed in designs.flat_map(|design| &design.tables) {
            assert!(abilities.copies_tables || placed.placement != Placement::Reference);
            assert!(abilities.keeps_tables_whole || placed.placement != Placement::Unsharded);
        }
        let report = text(&advisor.report());
        assert_eq!(report.contains(" together by "), abilities.colocates_tables, "{report}");
        assert_eq!(report.contains("Copy plans"), abilities.copies_tables, "{report}");
    }
}

#[test]
fn a_pin_that_the_target_cannot_follow_is_reported() {
    let pin =
        Pin { table: "plans".into(), placement: Some(Placement::Reference), ..Pin::default() };
    let advisor = advise(input(SAAS, &[]), Target::DynamoDb, vec![pin]);
    assert_eq!(best(&advisor).table("plans").unwrap().placement, Placement::Sharded);
    assert!(advisor.report().summary.contains("lacks the placement that was pinned for plans"));
}

#[test]
fn transactions_stay_local_only_if_tables_are_colocated() {
    let cross_shard_share = |target| {
        let pin = |table: &str| Pin {
            table: table.into(),
            key: Some(vec!["tenant_id".into()]),
            ..Pin::default()
        };
        let advisor = advise(invoicing(0), target, vec![pin("invoices"), pin("invoice_lines")]);
        advisor.ranking.candidates[0].estimated.cross_shard_share.unwrap()
    };
    assert!(cross_shard_share(Target::Citus) < 1e-9);
    assert!(cross_shard_share(Target::DynamoDb) > 0.7);
}

#[test]
fn the_throughput_of_a_design_that_isolates_a_tenant_assumes_the_move() {
    let options = Options { shards: 8, ..Options::default() };
    let advisor = Advisor::new(invoicing(45), options).unwrap();
    let recommended = &advisor.ranking.candidates[0];
    assert!(recommended.name.ends_with("largest tenant isolated"));
    // With the tenant, its shard would saturate at about twice the rate of one server.
    assert!(recommended.estimated.saturation_throughput > Some(7.0));
}

#[test]
fn a_pin_is_not_blamed_for_a_table_that_the_target_must_shard() {
    let schema = "create table a (id int primary key); create table logs (user_id int, line text);";
    let pin = Pin { table: "a".into(), key: Some(vec!["id".into()]), ..Pin::default() };
    let options = Options { target: Target::Cassandra, pins: vec![pin], ..Options::default() };
    let reversal = Advisor::new(input(schema, &[]), options).unwrap().report().reversal;
    assert!(reversal.ends_with("because Cassandra shards every table."), "{reversal}");
}
