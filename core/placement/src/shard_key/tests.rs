//! Tests of the shard key advisor.
//!
//! A query mix such as `tenant 70%, order 30%` gives the share of queries that filter on each
//! column. Candidates are listed in column order, hashed keys before ranges. *Imbalance* is
//! max/mean rows per node. *Headroom* is the factor by which the most frequent value can grow
//! before its node exceeds `MAX_IMBALANCE`.
//!
//! *Fan-out* is the number of nodes that a query contacts: one if it filters on the shard key, and
//! otherwise all eight (it *scatters*). To *isolate* a hot value is to give it dedicated nodes.

use super::*;
use alloc::format;
use alloc::string::String;

fn sample_csv(text: &str) -> TableSample {
    let mut sample = TableSample::new(text.as_bytes());
    let is_last_chunk = true;
    sample.read(text.as_bytes(), is_last_chunk);
    sample
}

/// A table with the columns `order` (0), `tenant` (1) and `region` (2). One tenant owns `hot`
/// percent of the rows and 997 others share the rest; `region` has three values.
fn orders(rows: u64, hot_percent: u64) -> TableSample {
    let mut text = String::from("order,tenant,region\n");
    for row in 0..rows {
        let tenant = if row % 100 < hot_percent { 0 } else { 1 + row % 997 };
        text.push_str(&format!("{row},t{tenant},r{}\n", row % 3));
    }
    sample_csv(&text)
}

fn requirements(sample: &TableSample, queries: &str) -> ShardingRequirements {
    let queries =
        super::parse_queries(queries, &sample.column_names).expect("the query mix should parse");
    ShardingRequirements { nodes: 8, target_nodes: 9, queries, queries_guessed: false }
}

fn measure_candidates(sample: &TableSample, requirements: &ShardingRequirements) -> Vec<Candidate> {
    // Consider a pair of columns as a key only if some query specifies both.
    let every_column_pair = false;
    let keys = candidates(sample.column_names.len(), &requirements.queries, every_column_pair);
    keys.iter().filter_map(|key| measure(sample, key, requirements)).collect()
}

#[test]
fn metrics_match_rows() {
    let sample = orders(50_000, 4);
    let requirements = requirements(&sample, "tenant 70%, order 30%");
    let results = measure_candidates(&sample, &requirements);
    // No query filters on two columns, so no pair is a candidate.
    assert_eq!(results.len(), 3);
    let [order, tenant, region] = [&results[0], &results[1], &results[2]];
    assert_eq!(
        (order.distinct_values, tenant.distinct_values, region.distinct_values),
        (50_000, 998, 3)
    );
    assert!(order.is_monotonic && !tenant.is_monotonic && !region.is_monotonic);
    assert!(order.is_unique && !tenant.is_unique && !region.is_unique);
    let (top_value, top_share) = &tenant.top_value;
    assert_eq!(top_value, "t0");
    assert!((top_share - 0.04).abs() < 1e-9, "{top_share}");
    assert!((tenant.mean_fan_out - (0.7 + 0.3 * 8.0)).abs() < 1e-9);
    assert!((region.mean_fan_out - 8.0).abs() < 1e-9 && region.single_node_share == 0.0);
    // Growing from 8 to 9 nodes moves a ninth of the rows.
    assert!((order.moved_share - 1.0 / 9.0).abs() < 0.01, "{}", order.moved_share);
    assert!(order.imbalance < 1.05 && region.imbalance > 2.0);
}

#[test]
fn range_queries_add_range_candidates() {
    let sample = orders(8_000, 25);
    let requirements = requirements(&sample, "order range 70%, tenant range 30%");
    let results = measure_candidates(&sample, &requirements);
    let [order, tenant] = [&results[3], &results[4]];
    assert_eq!(
        [&order.key, &tenant.key],
        [&ShardKey::range_partitioned(0), &ShardKey::range_partitioned(1)]
    );
    assert!((order.imbalance - 1.0).abs() < 1e-9 && (order.moved_share - 1.0 / 9.0).abs() < 0.002);
    assert!(
        (order.mean_fan_out - (0.7 + 0.3 * 8.0)).abs() < 1e-9
            && (results[0].mean_fan_out - 8.0).abs() < 1e-9
    );
    // Rows with the same value stay in one range, so t0's 25 % is twice the mean of eight nodes.
    assert!(
        tenant.imbalance >= 2.0 && tenant.distinct_values == results[1].distinct_values,
        "{tenant:?}"
    );
    let advice =
        advise(&results, &sample.column_names, &requirements).expect("the sample has rows");
    assert_eq!(advice.headline, "Shard by ranges of order.");
    assert!(advice.caveats[0].starts_with("Every new row goes to the last node"));
    assert!(!advice.adoption_steps.concat().contains("Hash"), "{:?}", advice.adoption_steps);
    let scaled_in = measure(
        &sample,
        &ShardKey::range_partitioned(0),
        &ShardingRequirements { target_nodes: 6, ..requirements },
    )
    .expect("the sample has rows");
    // Shrinking from eight nodes to six moves the two removed ranges.
    assert!((scaled_in.moved_share - 0.25).abs() < 1e-9);
    // `order` is the row number, so each row's sort rank equals its index, provided that values
    // sort numerically (9 before 10).
    let mut ranks = sample.ranks(0);
    ranks.retain(|(rank, index)| *rank != u64::from(*index));
    assert_eq!(ranks, []);
}

#[test]
fn extra_pairs_do_not_change_advice() {
    let sample = orders(3_000, 33);
    for mix in ["tenant 70%, order 30%", "region", "tenant + region"] {
        let requirements = requirements(&sample, mix);
        let every_column_pair = true;
        let keys = candidates(sample.column_names.len(), &requirements.queries, every_column_pair);
        assert_eq!(keys[3..], [[0, 1], [0, 2], [1, 2]].map(|pair| ShardKey::hashed(&pair)));
        let results: Vec<_> =
            keys.iter().filter_map(|key| measure(&sample, key, &requirements)).collect();
        assert_eq!(results[3].distinct_values, 3_000);
        let [with_all_pairs, with_queried_pairs] =
            [&results, &measure_candidates(&sample, &requirements)].map(|candidates| {
                let advice = advise(candidates, &sample.column_names, &requirements)
                    .expect("the sample has rows");
                (advice.headline, advice.reasons, advice.adoption_steps, advice.caveats)
            });
        assert_eq!(with_all_pairs, with_queried_pairs, "{mix}");
    }
}

#[test]
fn unique_column_reports_no_top_value() {
    let sample = orders(3_000, 10);
    let requirements = requirements(&sample, "order");
    let advice =
        advise(&measure_candidates(&sample, &requirements), &sample.column_names, &requirements)
            .expect("the sample has rows");
    let reasons = advice.reasons.concat();
    assert!(
        reasons.contains("All values are unique.") && !reasons.contains("frequent"),
        "{reasons}"
    );
}

#[test]
fn imbalance_matches_direct_count() {
    let sample = orders(3_000, 10);
    let requirements = requirements(&sample, "tenant");
    let tenant =
        measure(&sample, &ShardKey::hashed(&[1]), &requirements).expect("the sample has rows");
    let mut loads = [0_u32; 8];
    // The advisor places rows by jump consistent hashing of the key's hash (`position`).
    for row in 0..3_000_u64 {
        let value = if row % 100 < 10 { 0 } else { 1 + row % 997 };
        loads[jump(HashedKey::new(format!("t{value}").as_bytes()).position, 8) as usize] += 1;
    }
    let fullest = loads.iter().max().copied().unwrap_or_default();
    let mean_load = 3_000.0 / 8.0;
    assert!((tenant.imbalance - f64::from(fullest) / mean_load).abs() < 1e-9);
}

#[test]
fn prefers_most_queried_balanced_key() {
    let sample = orders(50_000, 4);
    let chosen = |mix: &str, sample: &TableSample| {
        let requirements = requirements(sample, mix);
        let results = measure_candidates(sample, &requirements);
        let advice =
            advise(&results, &sample.column_names, &requirements).expect("there are candidates");
        (advice::candidate_name(&results[advice.ranking[0]], &sample.column_names), advice)
    };
    let (key, advice) = chosen("tenant 70%, order 30%", &sample);
    assert_eq!((key.as_str(), advice.is_acceptable), ("tenant", true));
    assert!(advice.reasons[0].starts_with("70 % of the queries"), "{:?}", advice.reasons);
    assert!(advice.caveats[0].starts_with("order would be better"), "{:?}", advice.caveats);
    // The break-even point is just below 50 %, because `order` is the better balanced key.
    assert!(
        advice.caveats[0].contains(
            "more than 49 % of queries filtered on it and not on tenant; currently 30 % do"
        )
    );
    assert!(advice.reasons[1].starts_with("The busiest node serves"), "{:?}", advice.reasons);
    assert_eq!(chosen("tenant 40%, order 60%", &sample).0, "order");
    // Isolating a tenant with a third of the rows beats a key that would scatter most queries.
    let (key, hot_tenant_advice) = chosen("tenant 90%, order 10%", &orders(50_000, 33));
    assert_eq!(key, "tenant");
    assert_eq!(hot_tenant_advice.headline, "Shard by tenant, and give “t0” dedicated nodes.");
    let split = "“t0” has 33 % of the rows, too many for one node: split it by order across 3 \
     dedicated nodes.";
    assert_eq!(hot_tenant_advice.adoption_steps[0], split);
    let (_, equal_mix_advice) = chosen("tenant 50%, order 50%", &sample);
    assert!(equal_mix_advice.caveats[0].contains("is as good"), "{:?}", equal_mix_advice.caveats);
    let (_, region) = chosen("region", &orders(50_000, 4));
    // Candidate 2 is the `region` column.
    assert!(
        !region.is_acceptable && region.ranking[0] != 2,
        "three distinct values are too few for eight nodes"
    );
    assert!(
        region.reasons[0].contains("no query has an equality filter on it"),
        "{:?}",
        region.reasons
    );
    assert!(region.headline.starts_with("No column is a good shard key."), "{}", region.headline);
    assert_eq!(chosen("tenant 90%, order 10%", &orders(50_000, 15)).0, "tenant");
}

#[test]
fn isolating_hot_value_restores_balance() {
    let sample = orders(50_000, 25);
    let requirements = requirements(&sample, "tenant 80%, order 20%");
    let tenant =
        measure(&sample, &ShardKey::hashed(&[1]), &requirements).expect("the sample has rows");
    let isolation = tenant
        .hot_value_isolation
        .expect("a value with twice the mean node load should be isolated");
    assert_eq!((isolation.hot_values.len(), isolation.hot_values[0].dedicated_nodes), (1, 2));
    assert!(
        tenant.imbalance > MAX_IMBALANCE && isolation.imbalance < 1.3,
        "{} {}",
        tenant.imbalance,
        isolation.imbalance
    );
    // The fullest node serves its share of routed queries plus all scattered ones.
    assert!((tenant.busiest_node_query_share - (0.8 * tenant.imbalance / 8.0 + 0.2)).abs() < 1e-9);
    // Isolation needs a hot value and more than one node.
    assert_eq!(
        measure(&sample, &ShardKey::hashed(&[0]), &requirements)
            .expect("the sample has rows")
            .hot_value_isolation,
        None
    );
    let requirements = ShardingRequirements { nodes: 1, ..requirements };
    assert_eq!(
        measure(&sample, &ShardKey::hashed(&[1]), &requirements)
            .expect("the sample has rows")
            .hot_value_isolation,
        None
    );
}

#[test]
fn headline_flags_guessed_queries() {
    let sample = orders(3_000, 4);
    let requirements = ShardingRequirements {
        queries_guessed: true,
        ..requirements(&sample, "tenant 90%, order 10%")
    };
    let advice =
        advise(&measure_candidates(&sample, &requirements), &sample.column_names, &requirements)
            .expect("the sample has rows");
    assert_eq!(advice.headline, "Assuming the guessed query mix: shard by tenant.");
}

#[test]
fn growing_top_value_by_its_headroom_reaches_the_limit() {
    let sample = orders(50_000, 4);
    let requirements = requirements(&sample, "tenant");
    let headroom = |sample: &TableSample| {
        measure(sample, &ShardKey::hashed(&[1]), &requirements)
            .and_then(|tenant| tenant.top_value_headroom)
            .expect("headroom should be finite")
    };
    let growth_factor = headroom(&sample);
    assert!(growth_factor > 1.0);
    // Growing by the headroom puts the node exactly at the limit.
    let mut text = String::from("order,tenant,region\n");
    let hot_tenant_rows = 2_000.0;
    let extra_rows = ((growth_factor - 1.0) * hot_tenant_rows) as u64;
    for row in 0..50_000 + extra_rows {
        let tenant = if row >= 50_000 || row % 100 < 4 { 0 } else { 1 + row % 997 };
        text.push_str(&format!("{row},t{tenant},r\n"));
    }
    let grown = sample_csv(&text);
    assert!((headroom(&grown) - 1.0).abs() < 0.01, "{}", headroom(&grown));
}

#[test]
fn example_table_recommends_shop_id() {
    let sample = sample_csv(&example::table());
    let requirements = requirements(&sample, example::QUERIES);
    let results = measure_candidates(&sample, &requirements);
    let advice =
        advise(&results, &sample.column_names, &requirements).expect("there are candidates");
    let best = &results[advice.ranking[0]];
    assert_eq!(
        (candidate_name(best, &sample.column_names).as_str(), advice.is_acceptable),
        ("shop_id", true)
    );
    let (_, top_share) = best.top_value;
    assert!(top_share < 0.05 && advice.caveats.len() >= 2, "{best:?} {advice:?}");
}

#[test]
fn handles_degenerate_tables() {
    for text in ["", "a\n", "a,b\n,\n", "\"", "1\n1\n1\n", "a\u{0}b,\u{feff}\n1,2\n"] {
        let sample = sample_csv(text);
        let requirements = ShardingRequirements {
            nodes: 0,
            target_nodes: u32::MAX,
            queries: Vec::new(),
            queries_guessed: false,
        };
        let results = measure_candidates(&sample, &requirements);
        let advice = advise(&results, &sample.column_names, &requirements);
        assert_eq!(advice.is_some(), sample.total_rows > 0 && !results.is_empty(), "{text}");
    }
}
