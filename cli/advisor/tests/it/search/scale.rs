//! Generated multi-tenant schemas with 2,000 templates.

use super::{advise, best, input};
use std::time::{Duration, Instant};

/// The tables form a tree, and every fifth lacks the tenant.
fn table(at: usize) -> String {
    let tenant = if at % 5 == 4 { "" } else { "tenant_id int not null references tenants," };
    let parent = at / 3;
    format!(
        "create table t{at} (id bigserial primary key, {tenant}
            up_id bigint not null references t{parent}, code text unique, created_at timestamp);"
    )
}

fn statement(at: usize, variant: usize) -> String {
    let filter = if at % 5 == 4 { "a.up_id = $1" } else { "a.tenant_id = $1" };
    match variant % 4 {
        0 => format!("select * from t{at} a where {filter}"),
        1 => format!("select * from t{at} a, t{} b where b.id = a.up_id and {filter}", at / 3),
        2 => format!("update t{at} a set code = $2 where {filter} and id = $3"),
        _ => format!("select * from t{at} a where {filter} and created_at > $2"),
    }
}

fn ranks_within(tables: usize, limit: Duration) {
    let tenants = "create table tenants (id serial primary key);".to_string();
    let schema: String = [tenants].into_iter().chain((0..tables).map(table)).collect();
    let texts: Vec<_> = (0..2000)
        .map(|number| statement(number % tables, number % tables + number / tables))
        .collect();
    let statements: Vec<_> =
        texts.iter().zip(10..).map(|(sql, rank)| (1_000_000 / rank, &**sql)).collect();
    let start = Instant::now();
    let advisor = advise(input(&schema, &statements));
    println!("{tables} tables: {:?}", start.elapsed());
    assert!(start.elapsed() < limit);
    let by_tenant = best(&advisor).tables.iter().filter(|table| table.group == "tenants").count();
    assert!(by_tenant * 5 >= tables * 4, "{by_tenant}");
}

#[test]
#[ignore = "full tier: measures time"]
fn large_schemas_rank_in_time() {
    ranks_within(150, Duration::from_secs(5));
    ranks_within(1500, Duration::from_secs(60));
}
