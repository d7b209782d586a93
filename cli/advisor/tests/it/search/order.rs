//! The report must not depend on the order of tables, columns, constraints, statements,
//! transactions, rows or files.

use super::applications::SAAS;
use super::large_tenant::invoicing;
use super::safety::{MARKET, MARKET_CALLS, WIKI, forum};
use super::{advise, corpus, input};
use serde_json::json;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Input, Report};
use shardlab_base::hash::mix;
use shardlab_test_scale::corpora;

/// Every choice in this schema is an exact tie, between columns or between tables.
const TIES: &str = "
    create table lefts (id int primary key, name text);
    create table rights (id int primary key, name text);
    create table pairs (left_id int not null references lefts,
        right_id int not null references rights);
    create table edges (source_id int not null references lefts,
        target_id int not null references lefts);
    create table files (holder int not null, a text unique, b text unique, c text unique);";
const TIED_CALLS: [(u64, &str); 6] = [
    (10, "select * from files join lefts on holder = id"),
    (10, "select * from files join rights on holder = id"),
    (10, "select * from files where a = $1"),
    (10, "select * from files where b = $1"),
    (10, "select * from files where c = $1"),
    (10, "select * from edges where source_id = $1 and target_id = $1"),
];

/// Shuffles with Fisher and Yates's method. Equal seeds give equal permutations.
fn shuffle<T>(items: &mut [T], seed: u64) {
    for last in 1..items.len() {
        items.swap(last, (mix(mix(seed) ^ last as u64) % (last as u64 + 1)) as usize);
    }
}

fn permuted(mut input: Input, seed: u64) -> Input {
    let workload = &mut input.workload;
    let mut old_positions: Vec<usize> = (0..workload.templates.len()).collect();
    shuffle(&mut old_positions, seed);
    shuffle(&mut workload.templates, seed);
    for call in workload.sample.iter_mut().flatten() {
        call.template = old_positions.iter().position(|&old| old == call.template).unwrap();
    }
    shuffle(&mut input.schema.tables, seed);
    for (table, seed) in input.schema.tables.iter_mut().zip(seed << 16..) {
        shuffle(&mut table.indexes, seed);
        shuffle(&mut table.foreign_keys, seed);
        // The order of the columns has a meaning if an INSERT does not name them.
        let positional = format!("into {} values", table.name.to_lowercase());
        let mut texts = workload.templates.iter().map(|template| template.sql.replace('"', ""));
        if !texts.any(|sql| sql.to_lowercase().contains(&positional)) {
            shuffle(&mut table.columns, seed);
            table.sample.iter_mut().for_each(|row| shuffle(row, seed));
        }
    }
    input
}

/// The report, without its list of files.
fn report(input: Input) -> Report {
    let mut report = advise(input).report();
    report.coverage.sources.clear();
    report
}

#[track_caller]
fn assert_same_report(found: &Report, expected: &Report, case: &str) {
    let lines = |report| serde_json::to_string_pretty(report).unwrap();
    let (found, expected) = (lines(found), lines(expected));
    let difference = found.lines().zip(expected.lines()).find(|(left, right)| left != right);
    assert_eq!(difference, None, "{case}");
}

#[track_caller]
fn assert_independent_of_order(input: &Input, permutations: u64, case: &str) {
    let expected = report(input.clone());
    for seed in 0..permutations {
        let found = report(permuted(input.clone(), seed));
        assert_same_report(&found, &expected, &format!("{case}, seed {seed}"));
    }
}

#[test]
fn permuted_inputs_give_the_same_report() {
    for (case, input) in [
        ("ties", input(TIES, &[])),
        ("tied calls", input(TIES, &TIED_CALLS)),
        ("saas", input(SAAS, &[])),
        ("forum", input(&forum("favorite_team_id int"), &[])),
        ("wiki", input(WIKI, &[])),
        ("market", input(MARKET, &MARKET_CALLS)),
        ("invoicing", invoicing(45)),
    ] {
        assert_independent_of_order(&input, 12, case);
    }
}

#[test]
fn permuted_files_give_the_same_report() {
    let mut texts: Vec<&str> = TIES.split_inclusive(';').collect();
    texts.extend([
        "query,calls\nselect * from pairs where left_id = $1,50\n",
        "query,calls\nselect * from pairs where right_id = $1,50\n",
        "relname,reltuples,table_bytes,index_bytes\npairs,1000,90000,9000\n",
    ]);
    let read = |texts: &[&str]| {
        let files = texts.iter().map(|text| InMemoryFile { name: "file", bytes: text.as_bytes() });
        report(read_all(&files.collect::<Vec<_>>()).unwrap())
    };
    let expected = read(&texts);
    for seed in 0..12 {
        shuffle(&mut texts, seed);
        assert_same_report(&read(&texts), &expected, &format!("seed {seed}"));
    }
}

const SHOP: &str = "
    create table shops (id int primary key, name text);
    create table orders (id int primary key, shop_id int not null references shops, total int);";

/// The statements of a transaction. Many are equal, and one shop has a third of them.
fn shop_transaction(number: u64) -> Vec<String> {
    let shop = if mix(number).is_multiple_of(3) { 1 } else { mix(number) % 200 };
    let other = mix(number + 1) % 5;
    match number % 4 {
        0 => vec![format!("select * from shops where id = {shop}")],
        1 => vec![format!("select * from orders where shop_id in ({shop}, {other})")],
        2 => vec![format!("insert into orders (id, shop_id, total) values ({number}, {shop}, 1)")],
        _ => vec![
            format!("select * from orders where shop_id = {shop}"),
            format!("update shops set name = 'x' where id = {other}"),
        ],
    }
}

fn as_script(numbers: &[u64]) -> String {
    let block =
        |&number: &u64| format!("begin;\n{};\ncommit;\n", shop_transaction(number).join(";\n"));
    numbers.iter().map(block).collect()
}

/// A recording in which each transaction keeps its time, which it shares with two others.
fn as_recording(numbers: &[u64]) -> String {
    let mut lines = vec![json!({"shardlab_recording": {"version": 1, "pseudonyms": false}})];
    for &number in numbers {
        let time = format!("2025-01-01T00:00:00.{:06}Z", number / 3);
        lines.extend(shop_transaction(number).into_iter().map(|sql| {
            json!({"call": {
                "time": time, "session": 1, "transaction": number, "sql": sql, "arguments": []
            }})
        }));
    }
    lines.iter().map(|line| line.to_string() + "\n").collect()
}

/// The whole report, including the simulation, for the shop's schema and further files.
fn simulated_report(texts: &[&str]) -> Report {
    let texts = [SHOP].into_iter().chain(texts.iter().copied());
    let files = texts.map(|text| InMemoryFile { name: "file", bytes: text.as_bytes() });
    let mut advisor = advise(read_all(&files.collect::<Vec<_>>()).unwrap());
    advisor.simulate_next();
    advisor.report()
}

#[test]
fn permuted_transactions_give_the_same_report() {
    // The shorter log is only thinned for the search, and the longer one is also sampled when read.
    for length in [3000, 12_000] {
        for format in [as_script, as_recording] {
            let mut numbers: Vec<u64> = (0..length).collect();
            let expected = simulated_report(&[&format(&numbers)]);
            assert!(expected.candidates[0].estimated.cross_shard_share > Some(0.1));
            for seed in 0..2 {
                shuffle(&mut numbers, seed);
                let found = simulated_report(&[&format(&numbers)]);
                assert_same_report(&found, &expected, &format!("{length} transactions"));
            }
        }
    }
}

#[test]
fn only_timestamps_show_that_values_rise() {
    let is_rising = |schema: &str, log: &str| {
        let files = [schema, log].map(|text| InMemoryFile { name: "file", bytes: text.as_bytes() });
        let keys = report(read_all(&files).unwrap()).columns;
        let id = keys.iter().find(|key| key.table == "orders" && key.key == ["id"]).unwrap();
        id.risks.iter().any(|risk| risk == "monotonic")
    };
    let mut numbers: Vec<u64> = (0..400).collect();
    shuffle(&mut numbers, 0);
    assert!(is_rising(SHOP, &as_recording(&numbers)));
    // A script has no times, so the column's definition decides.
    assert!(!is_rising(SHOP, &as_script(&numbers)));
    assert!(is_rising(&SHOP.replace("(id int", "(id serial"), &as_script(&numbers)));
}

#[test]
fn permuted_rows_give_the_same_statistics() {
    let common_values = |numbers: &[u64]| {
        let rows = numbers.iter().map(|number| format!("{number},{},1\n", mix(*number) % 50));
        let csv: String = ["id,shop_id,total\n".into()].into_iter().chain(rows).collect();
        let files = [SHOP, &csv].map(|text| InMemoryFile { name: "file", bytes: text.as_bytes() });
        let input = read_all(&files).unwrap();
        let stats = input.schema.table("orders").unwrap().columns[1].stats.clone().unwrap();
        assert!(!stats.common_values.is_empty());
        stats.common_values
    };
    let mut numbers: Vec<u64> = (0..30_000).collect();
    let expected = common_values(&numbers);
    shuffle(&mut numbers, 0);
    assert_eq!(common_values(&numbers), expected);
}

#[test]
#[ignore = "full tier: reads the corpus"]
fn permuted_real_schemas_give_the_same_report() {
    // The recorded workloads have no public source, so a download lacks them.
    let has_workloads = corpora::find_or_skip("schemas/tpcc/log.csv.gz").is_some();
    for case in corpus::CASES.into_iter().chain(["pagila", "sakila", "synapse"]) {
        let Some(directory) = corpus::directory_or_skip(case) else { continue };
        assert_independent_of_order(&corpus::read(&directory, &["schema.sql"]), 2, case);
        if has_workloads {
            assert_independent_of_order(&corpus::read(&directory, &corpus::ALL_FILES), 2, case);
        }
    }
}
