//! Tests of routes, explanations and the tally. The advisor's tests cover the shapes of more SQL.

use crate::{
    Abilities, Category, Column, Explanation, ForeignKey, Index, Route, Router, Schema, Sharding,
    Table, TableLayout, Tally, TransactionLog,
};
use alloc::string::{String, ToString};
use alloc::{format, vec, vec::Vec};
use shardlab_sql_syntax::statement::ReferentialAction;

const CUSTOMERS: usize = 0;
const PRODUCTS: usize = 2;

/// A table whose first column is its primary key.
fn table(name: &str, columns: &[&str], foreign_keys: Vec<ForeignKey>) -> Table {
    let column =
        |name: &&str| Column::of_type(name, if name.ends_with("id") { "int" } else { "text" });
    let columns = columns.iter().map(column).collect();
    Table { name: name.into(), columns, indexes: vec![unique(&[0])], foreign_keys }
}

fn unique(columns: &[usize]) -> Index {
    Index { columns: columns.into(), is_unique: true, ..Index::default() }
}

fn reference(column: usize, parent: usize) -> ForeignKey {
    ForeignKey { columns: vec![column], parent, parent_columns: vec![0], ..ForeignKey::default() }
}

fn sharded(group: usize) -> Sharding {
    Sharding { key: vec![0], group, ..Sharding::default() }
}

/// A shop whose orders are co-located with their customers, who have a global index on `email`.
/// Products have a key of their own, and events are sharded by ranges of time.
fn with_router<T>(abilities: &Abilities, test: impl FnOnce(&Router<'_>) -> T) -> T {
    let mut customers = table("customers", &["id", "email", "name"], Vec::new());
    customers.indexes.push(unique(&[1]));
    let references = vec![reference(0, CUSTOMERS), reference(2, PRODUCTS)];
    let mut orders = table("orders", &["customer_id", "id", "product_id", "total"], references);
    orders.indexes = vec![unique(&[0, 1])];
    let schema = Schema::new(vec![
        customers,
        orders,
        table("products", &["id", "price"], Vec::new()),
        table("countries", &["code", "name"], Vec::new()),
        table("settings", &["name", "value"], Vec::new()),
        table("events", &["at", "kind"], Vec::new()),
    ]);
    let layout = vec![
        TableLayout::Sharded(Sharding { global_indexes: vec![vec![1]], ..sharded(0) }),
        TableLayout::Sharded(sharded(0)),
        TableLayout::Sharded(sharded(1)),
        TableLayout::Reference,
        TableLayout::Unsharded,
        TableLayout::Sharded(Sharding { is_ordered: true, ..sharded(2) }),
    ];
    test(&Router { schema: &schema, layout: &layout, abilities })
}

fn explain(abilities: &Abilities, sql: &str) -> Explanation {
    with_router(abilities, |router| {
        let shape = router.schema.analyze(sql).unwrap();
        router.explain(&shape, &router.plan(&shape))
    })
}

const TARGETS: [Abilities; 5] = [
    Abilities::SHARDLAB,
    Abilities::POSTGRES_FDW,
    Abilities::CITUS,
    Abilities::VITESS,
    Abilities::DYNAMODB,
];

/// Each line has the first letters of a statement's route on each of `TARGETS`, then the statement.
const ROUTES: &str = "
    one one one one one  select * from orders where customer_id = $1
    one one one one one  select * from countries
    one one one one one  select * from settings
    sev sev sev sev sev  select * from orders where customer_id in ($1, $2)
    sca sca sca sca sca  select * from orders where id = $1
    sca sca sca sca sca  select * from orders where customer_id = $1 or total > $2
    ind sca sca ind ind  select * from customers where email = $1
    one one one one sev  select * from customers c join orders o on o.customer_id = c.id where c.id = $1
    one one one one sev  select * from customers c, orders o where c.id = $1 and o.customer_id = $2
    sev sev ref sev sev  select * from customers a, customers b where a.id = $1 and b.id = $2
    sev sev sev sev sev  select * from orders o, settings s where o.customer_id = $1
    sca sca sca sca sca  select * from customers c join orders o on o.customer_id = c.id
    ind sca sca ind ind  select * from customers c join orders o on o.customer_id = c.id where email = $1
    sev sca sev sev sev  select * from customers c join orders o on o.customer_id = c.id where c.id in ($1, $2)
    one sca one one sev  select (select count(*) from orders where customer_id = c.id) from customers c where id = $1
    one one one one sev  select * from customers c where id = $1 and not exists (select 1 from orders where customer_id = c.id)
    sev sca ref sev sev  select * from orders o join products p on p.id = o.product_id where customer_id = $1
    sca sca ref sca sca  select * from products p left join orders o on p.id = o.product_id and customer_id = $1
    sca sca sca sev sev  select * from products where id in (select product_id from orders where customer_id = $1)
    sca sca ref sev sev  select * from products p where exists (select 1 from orders where product_id = p.id and customer_id = $1)
    sca sca ref ref sca  select * from products p where not exists (select 1 from orders where product_id = p.id and customer_id = $1)
    sca sca sca sca sca  select * from settings s join products p on p.id = s.value
    sca sca ref sca sca  select * from orders where total > $1 for update
    one one one one sev  select * from customers c left join orders o on o.customer_id = c.id where o.customer_id = $1
    one one one one sev  select * from orders o right join customers c on o.customer_id = c.id where c.id = $1
    sca one one one sev  select * from customers c full join orders o on o.customer_id = c.id where c.id = $1
    sca sca sca sca sca  select * from customers c left join orders o on o.customer_id = c.id and c.id = $1
    sca sca sca sca sca  select * from customers c left join orders o on o.customer_id = c.id and o.customer_id = $1
    sev sca sev sev sev  select * from customers c left join orders o on o.customer_id = c.id where o.customer_id in ($1, $2)
    sev sca ref sev sev  select * from customers c join products p on c.id is not distinct from p.id where c.id = $1
    sev sev ref sev sev  select * from orders o, customers a, customers b where customer_id = $1 and a.id = $2 and b.id = $3
    sca sca sca sca sca  select * from customers c where exists (select count(*) from orders where customer_id = c.id and customer_id = $1)
    sca sca sca sca sca  select * from customers c, lateral (select sum(total) + $2 from orders where customer_id = c.id and customer_id = $1) s
    sca sca sca sca sca  select * from customers where id = $1 and id = (select customer_id from orders where id = $2)
    sca sca sca sca sca  select * from customers where id = $1 and name like $2 escape (select max(total) from orders)
    sca sca sca sca sca  select * from customers where (name, id) in (select $1, $2 union select * from f($3))
    sev sca sev sev sev  select * from customers where id in (select 1 union select 2)
    one sca one one sev  select * from customers c join orders o on o.customer_id = c.id where c.id = any (array[$1])
    one sca one one one  select * from customers where id is not distinct from $1
    one sca one one one  select * from customers where id = current_setting($1)::int
    one one one one one  select * from customers where id = abs($1 + $2)
    one sca one one one  select * from customers where id = (select $1)
    sev sca sev sev sev  select * from customers where id in (select unnest($1))
    one one one one one  select * from (select customer_id k from orders group by 1) s where k = $1
    one sca one one sev  select * from (select customer_id k from orders where customer_id = $1 group by 1) s join customers on id = k
    one sca one one sev  select * from customers c, lateral (select count(*) from orders where customer_id = c.id) s where id = $1
    one one one one sev  select * from customers c where id = $1 and exists (select 1 from orders where customer_id = c.id limit 1)
    one sca one one sev  select * from customers c where id = $1 and (name = $2 or exists (select 1 from orders where customer_id = c.id))
    one sca one one sev  select * from customers c where id = $1 and name in (select total from orders where customer_id = c.id)
    one one one one sev  with o as (select * from orders) select * from customers c left join o on customer_id = c.id where c.id = $1
    one sca sca one one  with o as (select * from orders) select * from o a join o b using (customer_id) where customer_id = $1
    one one one one one  with o as not materialized (select * from orders) select * from o a join o b using (customer_id) where customer_id = $1
    one one one one one  with unused as (select * from orders) select * from countries
    one one one one sev  select * from (select id from customers union select customer_id from orders) s where id = $1
    one sca one one sev  select * from (select id from customers except select customer_id from orders) s where id = $1
    one ref one one one  select name, count(*) from customers where id = $1 group by id
    one one one one one  select name, max(email) from customers where id = $1 group by id, 1
    one one one one one  select name from countries group by code
    sev sev sev sev sev  select * from events where at > $1
    sca sca sca sca sca  select * from events where at > $1 or kind = $2
    one one one one one  insert into products values ($1, $2)
    sev sev sev sev sev  insert into products (price) values ($1), ($2)
    sev sev sev sev sev  insert into products (price) select unnest($1::int[])
    sev sev sev sev sev  insert into products (price, id) select * from f($1)
    sev sev sev sev sev  insert into orders (customer_id, id) values (gen_random_uuid(), $1), (gen_random_uuid(), $2)
    sca sca sca sca sca  insert into events select $1, id from products
    one one one one sev  insert into orders (customer_id, id) values ((select id from customers where id = $1), $2)
    one ref one one one  insert into products values ($1, $2) on conflict (id) do update set price = $2
    one one one one one  insert into orders (customer_id, id) values ($1, $2)
    con one one one one  insert into orders values ($1, $2, $3, $4)
    con con con con con  insert into customers values ($1, $2, $3)
    one one one one one  update customers set name = $2 where id = $1
    sev con con ref ref  update customers set id = $2 where id = $1
    ind ind ind ind ind  delete from customers where id = $1
    con one one one one  delete from products where id = $1
    sca sca sca sca ref  update orders set total = $2 where id = $1
    sev one one ref ref  update events set at = $2 where at = $1
    one one ref one one  update products set price = round(random()) where id = $1
    one one one one one  update settings set value = random()
    con ref ref con con  insert into customers values ($1, $2, $3) on conflict (email) do nothing
    one ref ref one one  select name, count(*) from customers where id = $1 group by email
    one sca sca one one  with o as materialized (select * from orders) select * from o where customer_id = $1
    one one one one one  with o as materialized (select * from orders where customer_id = $1) select * from o
    sca sca ref sca sca  select sum(total) from orders group by rollup (product_id)
    one one one one one  select sum(total) from orders where customer_id = $1 group by rollup (product_id)
    sca sca ref ref ref  update events set at = $2 where kind = $1
    one one one ref one  update products set id = $1, price = $2 where id = $1
    con one ref ref ref  update products set id = id + $2 where id = $1
    one one one one one  insert into orders (customer_id, id) values ($1, $2) on conflict do nothing
    one one one one one  select * from products where id::int = $1
    one sca sca sca one  select * from products where id::bigint = $1
    sca sca sca sca sca  select * from products where id::text = $1
    one one one one one  select * from products where not (id <> $1 or price > $2)
    sev sev sev sev sev  select * from products where not (id not in ($1, $2))
    sca sca sca sca sca  select * from products where not (id = $1)
    sca sca sca sca sca  select * from products where not (id <> $1 and price > $2)
    one one one one one  select * from products where id = $1 or false
    one one sca one sca  select * from orders where customer_id is null
    sev sev sca sev sca  select * from orders where customer_id = $1 or customer_id is null
    sca sca sca sca sca  select * from customers where email = $1 or email is null
    sca sca sca sca sca  select * from countries left join products on id = code where id is null
    sca sca sca sca sca  select * from countries left join products on id = code where id = $1 or id is null
    one one one one one  select count(*) from orders group by customer_id having customer_id = $1 and count(*) > $2
    sca sca sca sca sca  select count(*) n from orders group by customer_id having customer_id = $1 or n > $2
    sca sca sca sca sca  select count(*) from orders group by customer_id having customer_id = sum($1)
    one one one one one  select * from products right join countries on id = $1
    sca sca sca sca sca  select * from countries right join products on id = $1
    one one one one sev  select * from customers c left join orders o on customer_id = c.id and c.id = $1 where total > $2
    one one one one sev  select * from customers c left join orders o on customer_id = c.id and c.id = $1 where total > $2 or o.id = $3
    sca sca sca sca sca  select * from customers c left join orders o on customer_id = c.id and c.id = $1 where total > $2 or name = $3
    sca sca sca sca sca  select * from customers c left join orders o on customer_id = c.id and c.id = $1 where not (total is not null)
    one one one one sev  select * from customers c left join orders o on customer_id = c.id and c.id = $1 left join countries on code = total where code > $2
    sca sca sca sca sca  select * from customers c left join orders o on customer_id = c.id and c.id = $1 left join countries on code = total
    sca sca sca sca sca  select * from (select total from customers c left join orders o on customer_id = c.id and c.id = $1 limit 5) s where total > $2
    sca sca sca sca sca  with j as not materialized (select total from customers c left join orders on customer_id = c.id and c.id = $1) select * from j a, j b where a.total > $2
    sca sca sca sca sca  select * from (select id from products where id = $1) p right join products using (id) where id > $2
    sca sca sca sca sca  select * from (select id from products where id = $1) p full join products using (id) where id > $2
    one sca one one sev  select * from orders where customer_id = (select id from customers where id = $1)
    sca sca ref ref sev  select (select price from products p where p.id = product_id) from orders where customer_id = $1
    sca sca ref sev sev  select * from orders where customer_id = $1 and exists (select 1 from products p where p.id = product_id)
    sca sca ref ref sev  select * from orders where customer_id = $1 and (total = $2 or exists (select 1 from products p where p.id = product_id))
    eve eve eve eve eve  update countries set name = $1
";

#[test]
fn a_route_depends_on_the_statement_and_on_the_target() {
    let mut wrong = Vec::new();
    for line in ROUTES.trim().lines() {
        let (expected, sql) = line.trim().split_once("  ").unwrap();
        let explanations = TARGETS.map(|abilities| explain(&abilities, sql));
        let routes = explanations.each_ref().map(|explanation| &explanation.route.keyword()[..3]);
        if routes.join(" ") != expected {
            wrong.push(format!("found {}, expected{line}", routes.join(" ")));
        }
        for Explanation { route, reason, remedy, needs_attention } in explanations {
            assert!(reason.ends_with('.') && remedy.ends_with('.'), "{sql}: {reason} {remedy}");
            assert!(needs_attention || route == Route::OneShard, "{sql}");
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_reason_and_the_remedy_name_the_cause() {
    let join =
        "select * from orders o join products p on p.id = o.product_id where customer_id = $1";
    let on_postgres = explain(&Abilities::POSTGRES_FDW, join);
    assert!(on_postgres.reason.contains("Without a value for products.id, it goes to every"));
    assert!(on_postgres.remedy.contains("Read orders first, then add products.id = ?"));
    let on_citus = explain(&Abilities::CITUS, join);
    assert!(on_citus.reason.starts_with("By default, Citus refuses to join orders with products"));

    let by_email = explain(&Abilities::POSTGRES_FDW, "select * from customers where email = $1");
    assert_eq!(by_email.remedy, "Look up id in the index first, then add customers.id = ?.");
}

fn analysis_error(sql: &str) -> Option<String> {
    with_router(&Abilities::SHARDLAB, |router| router.schema.analyze(sql).err())
}

#[test]
fn a_cte_that_is_used_before_its_definition_is_not_overlooked() {
    let sql = "with recursive a as (select * from b), b as (select * from orders) select * from a";
    assert_eq!(analysis_error(sql).unwrap(), "CTE `b` is used before its definition");
}

#[test]
fn work_that_grows_faster_than_the_text_is_limited() {
    let repeated = |item: &str, separator: &str, count: usize| vec![item; count].join(separator);
    let rows = (1..=4_000).map(|number| format!("(${number})")).collect::<Vec<_>>().join(", ");
    let doublings = (0..22).map(|n| format!("c{} as (select x.a from c{n} x, c{n} y)", n + 1));
    let doublings = doublings.collect::<Vec<_>>().join(", ");
    for sql in [
        format!("with c0 as (select 1 a), {doublings} select * from c22"),
        format!("select from orders o where id in ({})", repeated("(select o.id)", ",", 8_000)),
        format!("select from (values {rows}) v (a) where $1 in ({})", repeated("a", ",", 1_000)),
        format!("select from orders a, orders b where {}", repeated("a.id = b.id", " and ", 5_000)),
    ] {
        let error = analysis_error(&sql);
        assert_eq!(error.as_deref(), Some("the statement is too complex to analyze"), "{sql:.60}");
    }
    assert_eq!(analysis_error(&format!("insert into products values {rows}")), None);
}

#[test]
fn every_index_of_cockroachdb_is_global() {
    let schema = Schema::new(vec![table("items", &["id", "order_id"], Vec::new())]);
    let layout = vec![TableLayout::Sharded(Sharding { key: vec![1], ..Sharding::default() })];
    let shape = schema.analyze("select * from items where id = $1").unwrap();
    let route =
        |abilities| Router { schema: &schema, layout: &layout, abilities }.plan(&shape).route();
    assert_eq!(route(&Abilities::COCKROACHDB), Route::IndexLookup);
    assert_eq!(route(&Abilities::VITESS), Route::Scatter);
}

/// Counts transactions, each of which is a list of templates with their arguments.
fn tally(transactions: &[&[(&str, &[&str])]]) -> Tally {
    with_router(&Abilities::POSTGRES_FDW, |router| {
        let mut tally = Tally::default();
        for calls in transactions {
            let mut log = TransactionLog::default();
            for (sql, arguments) in *calls {
                let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
                let shape = router.schema.analyze(sql).unwrap();
                tally.add_statement(&mut log, router, sql, &shape, &arguments);
            }
            tally.add_transaction(&log);
        }
        tally
    })
}

#[test]
fn a_transaction_is_judged_by_its_keys_and_not_by_their_shards() {
    let rename = "update customers set name = $2 where id = $1";
    let order = "insert into orders values ($1, $2, $3, $4)";
    let reprice = "update products set price = $2 where id = $1";
    let new_product = "insert into products (price) values ($1)";
    let writes_several =
        |calls: &[(&str, &[&str])]| tally(&[calls]).calls(Category::CrossShardWrite) == 1;
    assert!(!writes_several(&[(rename, &["1", "'a'"]), (order, &["1", "2", "3", "4"])]));
    assert!(writes_several(&[(rename, &["1", "'a'"]), (rename, &["2", "'a'"])]));
    // Equal values in tables that are not co-located are a coincidence.
    assert!(writes_several(&[(rename, &["1", "'a'"]), (reprice, &["1", "5"])]));
    assert!(!writes_several(&[(new_product, &["5"]), (reprice, &["7", "6"])]));
    assert!(writes_several(&[(reprice, &["7", "6"]), (new_product, &["5"])]));
    assert!(writes_several(&[(new_product, &["5"]), (new_product, &["5"])]));
}

#[test]
fn a_computed_item_of_a_list_is_a_further_key() {
    let rename = "update customers set name = $3 where id in ($1, $2 + $4)";
    let read = "select * from countries";
    let counted = tally(&[&[(rename, &["1", "1", "'a'", "1"]), (read, &[])]]);
    assert_eq!(counted.calls(Category::CrossShardWrite), 1);
}

#[test]
fn arguments_reveal_two_keys_that_the_template_hides() {
    let sql = "select * from customers c, orders o where c.id = $1 and o.customer_id = $2";
    let counted = tally(&[&[(sql, &["1", "1"])], &[(sql, &["1", "2"])]]);
    assert_eq!(counted.calls(Category::CrossShardRead), 1);
}

#[test]
fn a_scatter_is_listed_once_whatever_the_length_of_its_list() {
    let counted = tally(&[
        &[("select * from orders where id in ($1, $2)", &[])],
        &[("select * from orders where id in ($1, $2, $3)", &[])],
        &[("select * from orders where customer_id = $1", &["1"])],
    ]);
    let expected = "One shard: 1 of 3 statements

Scatter: 2 of 3
  2 calls
    select * from orders where id in ($1, $2)
    Without a value for orders.customer_id, it goes to every shard.
    Add orders.customer_id = ? if it is known; otherwise, if each value has few rows, index id globally.
";
    assert_eq!(counted.to_string(), expected);
}

#[test]
fn batches_are_grouped_whatever_their_casts_and_constants() {
    let counted = tally(&[
        &[("insert into products values ($1::int, $2), ($3::int, NULL)", &[])],
        &[("insert into products values ($1::int, NULL), ($2::int, $3), ($4::int, DEFAULT)", &[])],
        &[("select * from orders where total is null", &[])],
        &[("select * from orders where total is true", &[])],
    ]);
    assert_eq!(counted.entries(Category::Statement(Route::SeveralKeys)).len(), 1);
    assert_eq!(counted.entries(Category::Statement(Route::Scatter)).len(), 2);
}

#[test]
fn a_report_abbreviates_only_a_plain_list_of_columns() {
    let columns = "orders.customer_id, orders.id, orders.product_id";
    let counted = tally(&[
        &[(&format!("select {columns} from orders"), &[])],
        &[(&format!("select {columns}, now() from orders"), &[])],
    ]);
    let report = counted.to_string();
    assert!(report.contains("select ... from orders") && report.contains("now()"), "{report}");
}

#[test]
fn a_report_shows_both_ends_of_a_long_statement() {
    let sql = format!("select * from orders where id in ({}$1) limit 9", "$1, ".repeat(300));
    let report = tally(&[&[(&sql, &[])]]).to_string();
    assert!(report.len() < sql.len() && report.contains("$1) limit 9"), "{report}");
}

#[test]
fn a_write_that_looks_up_its_one_row_writes_one_place() {
    let sql = "update products p set price = $3 from orders o \
        where p.id = o.product_id and o.customer_id = $1 and o.id = $2";
    with_router(&Abilities::VITESS, |router| {
        let shape = router.schema.analyze(sql).unwrap();
        let mut transaction = crate::Transaction::default();
        transaction.add(router, &shape, &router.plan(&shape), &[]);
        assert_eq!(transaction.spread(), crate::Spread::ReadsSeveral);
        assert_eq!(transaction.place_count(), Some(2));
    });
}

#[test]
fn a_scatter_that_changes_one_row_is_no_cross_shard_write() {
    let rename = "update customers set name = $2 where email = $1";
    let counted = tally(&[&[("select * from countries", &[]), (rename, &["'a'", "'b'"])]]);
    assert_eq!(counted.calls(Category::Statement(Route::Scatter)), 1);
    assert_eq!(counted.calls(Category::CrossShardWrite), 0);
}

#[test]
fn a_single_statement_that_writes_several_keys_is_a_cross_shard_write() {
    let insert = "insert into orders (customer_id, id) values ($1, $2), ($3, $4)";
    let writes = |arguments| tally(&[&[(insert, arguments)]]).calls(Category::CrossShardWrite);
    assert_eq!(writes(&["1", "5", "2", "6"]), 1);
    assert_eq!(writes(&["1", "5", "1", "6"]), 0);
}

fn is_refused(sql: &str, arguments: &[&str]) -> bool {
    tally(&[&[(sql, arguments)]]).calls(Category::Statement(Route::Refused)) == 1
}

#[test]
fn arguments_reveal_that_a_restated_key_changes() {
    let save = "update products set id = $1, price = $2 where id = $3";
    assert!(!is_refused(save, &["7", "5", "7"]));
    assert!(is_refused(save, &["8", "5", "7"]));
}

#[test]
fn a_statement_that_would_change_its_meaning_counts_as_refused() {
    let next_job = "select * from orders where customer_id = $1 limit $2 for update";
    assert!(is_refused(&format!("{next_job} skip locked"), &[]));
    assert!(is_refused(&format!("{next_job} nowait"), &[]));
    assert!(!is_refused("select * from countries for update nowait", &[]));
    assert!(!explain(&Abilities::CITUS, &format!("{next_job} skip locked")).needs_attention);

    assert!(!is_refused(next_job, &[]));
    assert!(explain(&Abilities::POSTGRES_FDW, next_job).reason.contains("locks more of orders"));
    let by_key = "select * from products where id = $1 limit $2 for update";
    assert!(!explain(&Abilities::POSTGRES_FDW, by_key).needs_attention);

    assert!(is_refused("update products set price = $2 where id = $1 and xmin = $3", &[]));
    assert!(is_refused("select p.xmin from products p where id = $1", &[]));
    assert!(is_refused("delete from orders where ctid in (select ctid from orders limit $1)", &[]));
    assert!(!is_refused("delete from orders where customer_id = $1 and ctid = $2", &[]));

    assert!(is_refused("insert into customers values ($1, $2) on conflict do nothing", &[]));
    assert!(!is_refused("insert into products values ($1, $2) on conflict do nothing", &[]));
}

#[test]
fn a_delete_is_refused_if_its_cascade_is_lost_further_down() {
    let route = |is_lost| {
        let cascade =
            |parent| ForeignKey { on_delete: ReferentialAction::Cascade, ..reference(0, parent) };
        let schema = Schema::new(vec![
            table("tenants", &["id"], Vec::new()),
            table("teams", &["tenant_id"], vec![cascade(0)]),
            table(
                "members",
                &["tenant_id"],
                vec![ForeignKey { loses_on_delete: is_lost, ..cascade(1) }],
            ),
        ]);
        let layout = vec![TableLayout::Sharded(sharded(0)); 3];
        let router =
            Router { schema: &schema, layout: &layout, abilities: &Abilities::POSTGRES_FDW };
        let shape = schema.analyze("delete from tenants where id = $1").unwrap();
        router.explain(&shape, &router.plan(&shape)).route
    };
    assert_eq!([route(false), route(true)], [Route::OneShard, Route::Refused]);
}

#[test]
fn a_transaction_on_one_key_names_the_index_that_makes_it_span_shards() {
    let sign_up = ("insert into customers values ($1, $2)", &["1", "'a'"][..]);
    let order = ("insert into orders (customer_id, id) values ($1, $2)", &["1", "5"][..]);
    let counted = tally(&[&[sign_up, order]]);
    let reason = &counted.entries(Category::CrossShardWrite)[0].reason;
    assert!(reason.contains("customers.email"), "{reason}");
}

#[test]
fn a_decimal_argument_makes_an_integer_key_scatter() {
    let scatters = |argument| {
        let counted = tally(&[&[("select * from products where id = $1", &[argument])]]);
        counted.calls(Category::Statement(Route::Scatter))
    };
    assert_eq!(["1", "'1'", "1.0"].map(scatters), [0, 0, 1]);
}
