//! Tests of the shapes and relations that the analysis finds. `cli/advisor/tests` covers more
//! syntax.

use super::names::{entity, words};
use super::{AccessColumn, Binding, ColumnId, Equality, EquiJoin, Operation, Shape, analyze};
use crate::fixtures::{input, template};
use alloc::{format, string::String, vec, vec::Vec};

const SCHEMA: &str = "
    create table orders (id int primary key, customer int, total int);
    create table items (order_id int, line int, primary key (order_id, line));";
// The positions of the columns of `orders`.
const ID: usize = 0;
const CUSTOMER: usize = 1;
const TOTAL: usize = 2;

fn shape(sql: &str) -> Shape {
    analyze(&input(SCHEMA, vec![template(sql, 1)])).shapes.remove(0).unwrap()
}

/// The binding of the first column of each accessed table.
fn id_bindings(sql: &str) -> Vec<Binding> {
    let shape = shape(sql);
    shape.accesses.iter().map(|access| shape.binding(access, ID).clone()).collect()
}

/// Each relation in the form `table(columns) parent evidence`.
fn relations(schema: &str, statements: &[&str]) -> Vec<String> {
    let templates = statements.iter().map(|sql| template(sql, 1)).collect();
    let mut found = Vec::new();
    for relation in analyze(&input(schema, templates)).relations {
        let columns = relation.columns.join(", ");
        found.push(format!(
            "{}({columns}) {} {:?}",
            relation.table, relation.parent, relation.evidence
        ));
    }
    found
}

#[test]
fn a_join_passes_a_value_to_the_other_table() {
    let shape = shape("select * from orders o join items i on i.order_id = o.id where o.id = $1");
    assert_eq!(shape.classes, [Binding::Parameter(0)]);
    assert_eq!(shape.accesses[0].equalities, [Equality { column: ID, class: 0 }]);
    assert_eq!(shape.accesses[1].equalities, [Equality { column: 0, class: 0 }]);
    let left = AccessColumn { access: 1, column: 0 };
    let right = AccessColumn { access: 0, column: ID };
    assert_eq!(shape.joins, [EquiJoin { left, right }]);
}

#[test]
fn values_pass_into_an_outer_join_but_not_out_of_it() {
    let join = "select * from orders o left join items i on i.order_id = o.id";
    let first = Binding::Parameter(0);
    assert_eq!(id_bindings(&format!("{join} where o.id = $1")), [first.clone(), first]);
    assert_eq!(id_bindings(&format!("{join} and o.id = $1")), [Binding::Free, Binding::Free]);
}

#[test]
fn the_sides_of_a_self_join_have_their_own_bindings() {
    let sql = "select * from orders a join orders b on a.customer = b.customer where a.id = $1";
    assert_eq!(id_bindings(sql), [Binding::Parameter(0), Binding::Free]);
}

#[test]
fn each_reference_to_a_cte_has_its_own_bindings() {
    let expected = [Binding::Parameter(0), Binding::Free];
    for sql in [
        "with c as (select * from orders) select * from c x, c y where x.id = $1",
        "with c (n) as (select id from orders) select n from c where n = $1 union select n from c",
        "with b as (select * from orders), c as (select * from b) \
         select * from c x, c y where x.id = $1",
        // Within the CTE, its own name still denotes the table.
        "with orders as (select * from orders) select * from orders x, orders y where x.id = $1",
    ] {
        assert_eq!(id_bindings(sql), expected, "{sql}");
    }
    let filtered = "with c as (select * from orders where id = $1) select * from c x, c y";
    assert_eq!(id_bindings(filtered), [Binding::Parameter(0), Binding::Parameter(0)]);
}

#[test]
fn values_pass_out_of_a_data_modifying_cte_but_not_into_it() {
    let all = "with d as (delete from orders returning id) select * from d x, d y where x.id = $1";
    assert_eq!(id_bindings(all), [Binding::Free]);
    let one = "with d as (delete from orders where id = $1 returning id) \
        delete from items where order_id in (select id from d)";
    assert_eq!(id_bindings(one), [Binding::Parameter(0), Binding::Parameter(0)]);
}

#[test]
fn an_or_restricts_only_the_columns_of_all_its_branches() {
    let shape = shape("select * from orders where (id = $1 and customer = $2) or id = $3");
    let access = &shape.accesses[0];
    assert_eq!(*shape.binding(access, ID), Binding::List(vec![0, 2]));
    assert_eq!(*shape.binding(access, CUSTOMER), Binding::Free);
    assert_eq!(access.optional, [CUSTOMER]);
}

#[test]
fn a_comparison_with_an_unknown_column_is_not_understood() {
    for condition in ["shop = $1", "shop = any($1)", "(shop, id) = ($1, $2)"] {
        let sql = format!("select * from orders where {condition}");
        let shape = analyze(&input(SCHEMA, vec![template(&sql, 1)])).shapes.remove(0);
        assert_eq!(shape.unwrap_err(), "column `shop` is not in the schema", "{condition}");
    }
}

#[test]
fn a_subquery_to_the_left_of_not_in_adds_its_access() {
    let shape = shape("select (select max(line) from items) not in (select id from orders)");
    let tables: Vec<usize> = shape.accesses.iter().map(|access| access.table).collect();
    assert_eq!(tables, [1, 0]);
}

#[test]
fn a_repeated_parameter_does_not_displace_others_from_a_list() {
    let sql = "select * from orders where id in ($1, $1, $2)";
    assert_eq!(id_bindings(sql), [Binding::List(vec![0, 1])]);
}

#[test]
fn a_view_with_the_exact_name_wins_over_a_table_in_another_case() {
    let mut input = input(SCHEMA, vec![template(r#"select * from "Orders""#, 1)]);
    input.schema.views.push(r#"create view "Orders" as select * from items"#.into());
    assert_eq!(analyze(&input).shapes.remove(0).unwrap().accesses[0].table, 1);
}

#[test]
fn a_range_is_marked_but_binds_nothing() {
    let shape = shape("select * from orders where total between $1 and $2 limit $3");
    assert_eq!(shape.accesses[0].ranges, [TOTAL]);
    assert!(shape.classes.is_empty());
    let total = Some(ColumnId { table: 0, column: TOTAL });
    assert_eq!(shape.parameters, [total, total, None]);
}

#[test]
fn an_insert_binds_every_column() {
    let shape = shape("insert into orders (customer, id) values ($1, $2), ($1, $3)");
    let access = &shape.accesses[0];
    assert_eq!(access.operation, Operation::Insert);
    assert_eq!(*shape.binding(access, ID), Binding::List(vec![1, 2]));
    assert_eq!(*shape.binding(access, CUSTOMER), Binding::Parameter(0));
    assert_eq!(*shape.binding(access, TOTAL), Binding::Constant);
}

#[test]
fn an_update_lists_the_columns_that_it_can_change() {
    let shape = shape("update orders set customer = $1, total = total + $2 where customer = $1");
    assert_eq!(shape.accesses[0].updated, [TOTAL]);
    assert_eq!(shape.parameters[1], Some(ColumnId { table: 0, column: TOTAL }));
}

#[test]
fn spellings_of_a_name_denote_one_entity() {
    assert_eq!(words("orderItems_v2"), ["order", "items", "v2"]);
    let entity_of = |name: &str| entity(&words(name));
    assert_eq!(entity_of("order_items"), entity_of("OrderItem"));
    assert_eq!(entity_of("companies"), entity_of("company"));
    assert_ne!(entity_of("orders"), entity_of("order_items"));
}

#[test]
fn a_join_on_a_unique_key_suggests_a_relation() {
    let schema = "
        create table users (id int primary key, city int);
        create table posts (id int primary key, writer int, place int);";
    let on_key = "select * from posts join users on writer = users.id";
    let off_key = "select * from posts join users on place = city";
    assert_eq!(relations(schema, &[on_key, off_key]), ["posts(writer) users Join"]);
}

#[test]
fn names_suggest_relations_unless_they_are_polymorphic_or_declared() {
    let schema = "
        create table users (id int primary key);
        create table teams (id int primary key);
        create table notes (id int primary key, team_id int references users, editor_user_id int,
            owner_user_id int, owner_user_type text);";
    let expected = ["notes(team_id) users Declared", "notes(editor_user_id) users Name"];
    assert_eq!(relations(schema, &[]), expected);
}

#[test]
fn a_plural_that_keeps_its_y_is_matched() {
    let schema = "
        create table surveys (id int primary key);
        create table answers (id int primary key, survey_id int);";
    assert_eq!(relations(schema, &[]), ["answers(survey_id) surveys Name"]);
}

#[test]
fn subqueries_in_minor_clauses_add_their_accesses() {
    for sql in [
        "select distinct on ((select 1 from items)) id from orders",
        "select id from orders offset (select 1 from items)",
        "select (array[id])[(select 1 from items)] from orders",
        "select sum(id order by (select 1 from items)) from orders",
        "select sum(id) over (partition by (select 1 from items)) from orders",
        "select id from orders window w as (order by (select 1 from items))",
    ] {
        assert_eq!(shape(sql).accesses.len(), 2, "{sql}");
    }
}

#[test]
fn conditions_that_allow_many_values_bind_nothing() {
    for condition in [
        "exists (select 1 where id = $1 union select 1)",
        "id = (array[$1, $2])[total]",
        "id = checksum(orders.*)",
        "id::boolean = $1",
        "id in (select regexp_split_to_table($1, $2)::int)",
        "id in (select jsonb_object_keys($1)::int)",
        "id in (select count($1) from items group by line)",
    ] {
        let sql = format!("select * from orders where {condition}");
        assert_eq!(id_bindings(&sql)[0], Binding::Free, "{condition}");
    }
}

#[test]
fn a_star_lists_the_common_column_of_a_join_first_and_once() {
    let sql = "select 1 from (select * from orders a join orders b using (total)) \
        s (total, a_id, a_customer, b_id) where a_id = $1 and b_id = $2";
    assert_eq!(id_bindings(sql), [Binding::Parameter(0), Binding::Parameter(1)]);
}

#[test]
fn a_subquery_of_an_upsert_sees_the_new_row() {
    let sql = "insert into orders (id) values ($1) on conflict (id) do update \
        set total = (select count(*) from items where order_id = excluded.id)";
    assert_eq!(id_bindings(sql), [Binding::Parameter(0), Binding::Parameter(0)]);
}

#[test]
fn names_that_resemble_others_are_resolved() {
    let schema = "create table public.t (interval int, day int);
        create table app.t (a int); create table public.public_t (a int);";
    for (sql, table) in [
        ("select * from app.t where t.a = $1", 1),
        ("select * from public.t", 0),
        ("insert into t (interval, day) values ($1, $2)", 0),
    ] {
        let shape = analyze(&input(schema, vec![template(sql, 1)])).shapes.remove(0);
        assert_eq!(shape.expect(sql).accesses[0].table, table, "{sql}");
    }
}

#[test]
fn a_cte_does_not_shadow_a_qualified_table() {
    let sql = "with orders as (select 1 as id) select * from public.orders where orders.id = $1";
    assert_eq!(id_bindings(sql), [Binding::Parameter(0)]);
}

#[test]
fn a_filter_on_a_union_does_not_reach_a_data_modifying_cte() {
    let sql = "with d as (delete from orders returning id) \
        select * from (select id from d union select order_id from items) u where id = $1";
    assert_eq!(id_bindings(sql), [Binding::Free, Binding::Parameter(0)]);
}

#[test]
fn an_outer_join_does_not_filter_a_preserved_union() {
    let sql = "select * from (select id from orders union all select order_id from items) u \
        left join items i on u.id = $1";
    assert_eq!(id_bindings(sql), [Binding::Free, Binding::Free, Binding::Free]);
}

#[test]
fn an_outer_join_does_not_replace_the_value_of_a_preserved_column() {
    for condition in ["id = $2", "$2 = id"] {
        let sql = format!("select * from orders left join items on {condition} where id = $1");
        assert_eq!(id_bindings(&sql), [Binding::Parameter(0), Binding::Free], "{condition}");
    }
}

#[test]
fn an_outer_join_binds_its_own_table_in_any_order() {
    for condition in ["id = order_id and order_id = $1", "order_id = $1 and id = order_id"] {
        let sql = format!("select * from orders left join items on {condition}");
        assert_eq!(id_bindings(&sql), [Binding::Free, Binding::Parameter(0)], "{condition}");
    }
}

#[test]
fn a_filter_enters_a_subquery_only_if_that_keeps_its_result() {
    let binding = |subquery: &str| {
        id_bindings(&format!("select * from ({subquery}) s where id = $1")).remove(0)
    };
    for subquery in [
        "select id from orders order by total limit 5",
        "select id from orders offset 5",
        "select id, rank() over (order by total) from orders",
        "select distinct on (customer) id from orders",
        "(select id from orders limit 5) union select order_id from items",
        "with recursive c as (select id from orders union select id + 1 from c) select * from c",
    ] {
        assert_eq!(binding(subquery), Binding::Free, "{subquery}");
    }
    for subquery in [
        "select id, rank() over w from orders window w as (partition by id)",
        "select distinct on (id) id from orders",
        "select id from orders where id = $1 limit 5",
    ] {
        assert_eq!(binding(subquery), Binding::Parameter(0), "{subquery}");
    }
}

#[test]
fn a_join_passes_a_value_out_of_a_limit_but_not_into_it() {
    let first = Binding::Parameter(0);
    let inward = "select * from (select id from orders limit 5) s \
        join items on order_id = id where order_id = $1";
    assert_eq!(id_bindings(inward), [Binding::Free, first.clone()]);
    let outward = "select * from (select id from orders where id = $1 limit 5) s \
        join items on order_id = id";
    assert_eq!(id_bindings(outward), [first.clone(), first]);
}

#[test]
fn a_day_does_not_fix_a_timestamp() {
    let by_day = template("select * from t where ts::date = $1", 1);
    let mut analysis = analyze(&input("create table t (ts timestamp);", vec![by_day]));
    assert!(analysis.shapes.remove(0).unwrap().accesses[0].equalities.is_empty());
}
