//! Tests of the shard key advisor.

use super::*;
use alloc::format;
use alloc::string::String;

/// One tenant owns `hot` percent of the rows; `region` has three values.
fn orders(rows: u64, hot: u64) -> Sample {
    let mut text = String::from("order,tenant,region\n");
    for row in 0..rows {
        let tenant = if row % 100 < hot { 0 } else { 1 + row % 997 };
        text.push_str(&format!("{row},t{tenant},r{}\n", row % 3));
    }
    let mut sample = Sample::new(text.as_bytes());
    sample.read(text.as_bytes(), true);
    sample
}

fn wish(sample: &Sample, queries: &str) -> Wish {
    let queries = super::queries(queries, &sample.names).expect("they are queries");
    Wish { nodes: 8, then: 9, queries, guessed: false }
}

fn measured(sample: &Sample, wish: &Wish) -> Vec<Candidate> {
    let all = candidates(sample.names.len(), &wish.queries, false);
    all.iter().filter_map(|columns| measure(sample, columns, wish)).collect()
}

#[test]
fn figures_are_those_of_the_rows() {
    let sample = orders(50_000, 4);
    let wish = wish(&sample, "tenant 70%, order 30%");
    let all = measured(&sample, &wish);
    // No query gives two columns, so no pair is a key.
    assert_eq!(all.len(), 3);
    let [order, tenant, region] = [&all[0], &all[1], &all[2]];
    assert_eq!((order.distinct, tenant.distinct, region.distinct), (50_000, 998, 3));
    assert!(order.rises && !tenant.rises && !region.rises);
    assert!(order.is_unique && !tenant.is_unique && !region.is_unique);
    assert_eq!(tenant.top.0, "t0");
    assert!((tenant.top.1 - 0.04).abs() < 1e-9, "{:?}", tenant.top);
    assert!((tenant.asked - (0.7 + 0.3 * 8.0)).abs() < 1e-9);
    assert!((region.asked - 8.0).abs() < 1e-9 && region.alone == 0.0);
    // A ninth moves, and region's three values may move whole or not at all.
    assert!((order.moved - 1.0 / 9.0).abs() < 0.01, "{}", order.moved);
    assert!(order.balance < 1.05 && region.balance > 2.0);
}

#[test]
fn a_column_that_is_asked_by_range_is_tried_in_its_order() {
    let sample = orders(8_000, 25);
    let wish = wish(&sample, "order range 70%, tenant range 30%");
    let all = measured(&sample, &wish);
    let [order, tenant] = [&all[3], &all[4]];
    assert_eq!([&order.key, &tenant.key], [&Key::ranges(0), &Key::ranges(1)]);
    assert!((order.balance - 1.0).abs() < 1e-9 && (order.moved - 1.0 / 9.0).abs() < 0.002);
    assert!((order.asked - (0.7 + 0.3 * 8.0)).abs() < 1e-9 && (all[0].asked - 8.0).abs() < 1e-9);
    // No range cuts through a value.
    assert!(tenant.balance >= 2.0 && tenant.distinct == all[1].distinct, "{tenant:?}");
    let advice = advise(&all, &sample.names, &wish).expect("there are rows");
    assert_eq!(advice.head, "Shard by ranges of order.");
    assert!(advice.overturns[0].starts_with("Every new row goes to the last node"));
    assert!(!advice.steps.concat().contains("Hash"), "{:?}", advice.steps);
    let fewer =
        measure(&sample, &Key::ranges(0), &Wish { then: 6, ..wish }).expect("there are rows");
    assert!((fewer.moved - 0.25).abs() < 1e-9);
    // 9 comes before 10.
    let mut ranks = sample.ranks(0);
    ranks.retain(|(rank, at)| *rank != u64::from(*at));
    assert_eq!(ranks, []);
}

#[test]
fn every_pair_can_be_looked_at_and_the_advice_stays() {
    let sample = orders(3_000, 33);
    for asked in ["tenant 70%, order 30%", "region", "tenant + region"] {
        let wish = wish(&sample, asked);
        let keys = candidates(sample.names.len(), &wish.queries, true);
        assert_eq!(keys[3..], [[0, 1], [0, 2], [1, 2]].map(|pair| Key::hashed(&pair)));
        let all: Vec<_> = keys.iter().filter_map(|key| measure(&sample, key, &wish)).collect();
        assert_eq!(all[3].distinct, 3_000);
        let [of_all, of_few] = [&all, &measured(&sample, &wish)].map(|candidates| {
            let advice = advise(candidates, &sample.names, &wish).expect("there are rows");
            (advice.head, advice.reasons, advice.steps, advice.overturns)
        });
        assert_eq!(of_all, of_few, "{asked}");
    }
}

#[test]
fn of_a_column_without_equal_values_none_is_called_frequent() {
    let sample = orders(3_000, 10);
    let wish = wish(&sample, "order");
    let advice = advise(&measured(&sample, &wish), &sample.names, &wish).expect("there are rows");
    let reasons = advice.reasons.concat();
    assert!(
        reasons.contains("Each value is there once.") && !reasons.contains("frequent"),
        "{reasons}"
    );
}

#[test]
fn the_balance_is_what_counting_by_hand_gives() {
    let sample = orders(3_000, 10);
    let wish = wish(&sample, "tenant");
    let tenant = measure(&sample, &Key::hashed(&[1]), &wish).expect("there are rows");
    let mut loads = [0_u32; 8];
    for row in 0..3_000_u64 {
        let value = if row % 100 < 10 { 0 } else { 1 + row % 997 };
        loads[jump(Spot::of(format!("t{value}").as_bytes()).position, 8) as usize] += 1;
    }
    let fullest = loads.iter().max().copied().unwrap_or_default();
    assert!((tenant.balance - f64::from(fullest) / 375.0).abs() < 1e-9);
}

#[test]
fn the_key_that_queries_give_is_chosen_while_it_is_even() {
    let sample = orders(50_000, 4);
    let chosen = |asked: &str, sample: &Sample| {
        let wish = wish(sample, asked);
        let all = measured(sample, &wish);
        let advice = advise(&all, &sample.names, &wish).expect("there are candidates");
        (advice::name(&all[advice.order[0]], &sample.names), advice)
    };
    let (key, advice) = chosen("tenant 70%, order 30%", &sample);
    assert_eq!((key.as_str(), advice.is_sound), ("tenant", true));
    assert!(advice.reasons[0].starts_with("70 % of the queries"), "{:?}", advice.reasons);
    assert!(advice.overturns[0].starts_with("order would be better"), "{:?}", advice.overturns);
    assert!(advice.overturns[0].contains("more than 49 % of all; now they are 30 %"));
    assert!(advice.reasons[1].starts_with("The busiest node answers"), "{:?}", advice.reasons);
    assert_eq!(chosen("tenant 40%, order 60%", &sample).0, "order");
    // A tenant with a third of all rows gets nodes of its own: each other query would ask every node.
    let (key, hot) = chosen("tenant 90%, order 10%", &orders(50_000, 33));
    assert_eq!(key, "tenant");
    assert_eq!(hot.head, "Shard by tenant, and give “t0” nodes of its own.");
    let split = "“t0” has 33 % of the rows, more than one node should hold: split it by order over 3 nodes of its own.";
    assert_eq!(hot.steps[0], split);
    let (_, even) = chosen("tenant 50%, order 50%", &sample);
    assert!(even.overturns[0].contains("is as good"), "{:?}", even.overturns);
    let (_, region) = chosen("region", &orders(50_000, 4));
    assert!(!region.is_sound && region.order[0] != 2, "three values are no key for eight nodes");
    assert!(region.reasons[0].contains("no query gives it"), "{:?}", region.reasons);
    assert!(region.head.starts_with("No column is a good key."), "{}", region.head);
    assert_eq!(chosen("tenant 90%, order 10%", &orders(50_000, 15)).0, "tenant");
}

#[test]
fn a_large_value_gets_nodes_and_the_others_are_even() {
    let sample = orders(50_000, 25);
    let wish = wish(&sample, "tenant 80%, order 20%");
    let tenant = measure(&sample, &Key::hashed(&[1]), &wish).expect("there are rows");
    let apart = tenant.apart.expect("a quarter of all rows is more than one node of eight has");
    assert_eq!((apart.large.len(), apart.large[0].nodes), (1, 2));
    assert!(
        tenant.balance > BALANCED && apart.balance < 1.3,
        "{} {}",
        tenant.balance,
        apart.balance
    );
    // The fullest node serves its share of routed queries plus all scattered ones.
    assert!((tenant.busiest - (0.8 * tenant.balance / 8.0 + 0.2)).abs() < 1e-9);
    // Isolation needs a hot value and more than one node.
    assert_eq!(measure(&sample, &Key::hashed(&[0]), &wish).expect("there are rows").apart, None);
    let wish = Wish { nodes: 1, ..wish };
    assert_eq!(measure(&sample, &Key::hashed(&[1]), &wish).expect("there are rows").apart, None);
}

#[test]
fn an_answer_to_guessed_queries_says_so_first() {
    let sample = orders(3_000, 4);
    let wish = Wish { guessed: true, ..wish(&sample, "tenant 90%, order 10%") };
    let advice = advise(&measured(&sample, &wish), &sample.names, &wish).expect("there are rows");
    assert_eq!(advice.head, "If the queries are as guessed: shard by tenant.");
}

#[test]
fn a_value_grows_until_its_node_is_uneven() {
    let sample = orders(50_000, 4);
    let wish = wish(&sample, "tenant");
    let room = |sample: &Sample| {
        measure(sample, &Key::hashed(&[1]), &wish)
            .and_then(|tenant| tenant.room)
            .expect("it has a limit")
    };
    let times = room(&sample);
    assert!(times > 1.0);
    // Growing by the headroom puts the node exactly at the limit.
    let mut text = String::from("order,tenant,region\n");
    let more = ((times - 1.0) * 2_000.0) as u64;
    for row in 0..50_000 + more {
        let tenant = if row >= 50_000 || row % 100 < 4 { 0 } else { 1 + row % 997 };
        text.push_str(&format!("{row},t{tenant},r\n"));
    }
    let mut grown = Sample::new(text.as_bytes());
    grown.read(text.as_bytes(), true);
    assert!((room(&grown) - 1.0).abs() < 0.01, "{}", room(&grown));
}

#[test]
fn the_example_has_an_answer() {
    let table = example::table();
    let mut sample = Sample::new(table.as_bytes());
    sample.read(table.as_bytes(), true);
    let wish = wish(&sample, example::QUERIES);
    let all = measured(&sample, &wish);
    let advice = advise(&all, &sample.names, &wish).expect("there are candidates");
    let best = &all[advice.order[0]];
    assert_eq!((name(best, &sample.names).as_str(), advice.is_sound), ("shop_id", true));
    assert!(best.top.1 < 0.05 && advice.overturns.len() >= 2, "{best:?} {advice:?}");
}

#[test]
fn odd_tables_are_borne() {
    for text in ["", "a\n", "a,b\n,\n", "\"", "1\n1\n1\n", "a\u{0}b,\u{feff}\n1,2\n"] {
        let mut sample = Sample::new(text.as_bytes());
        sample.read(text.as_bytes(), true);
        let wish = Wish { nodes: 0, then: u32::MAX, queries: Vec::new(), guessed: false };
        let all = measured(&sample, &wish);
        let advice = advise(&all, &sample.names, &wish);
        assert_eq!(advice.is_some(), sample.seen > 0 && !all.is_empty(), "{text}");
    }
}
