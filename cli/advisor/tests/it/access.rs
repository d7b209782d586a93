//! Statement classification and relation inference.

use shardlab_advisor::access::{Analysis, Binding, analyze};
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::Template;

const SCHEMA: &str = "create table a (id int primary key, k int, t timestamp);
    create table b (id int primary key, k int);
    create view v as select k as tenant from a;";

fn analyzed(schema: &str, statements: &[&str]) -> Analysis {
    let mut input =
        read_all(&[InMemoryFile { name: "schema.sql", bytes: schema.as_bytes() }]).unwrap();
    input.workload.templates = statements
        .iter()
        .map(|sql| Template { sql: (*sql).into(), calls: 1, ..Template::default() })
        .collect();
    analyze(&input)
}

#[test]
fn finds_the_value_of_a_column_in_each_access() {
    use Binding::{Array, Constant, Free, List};
    const FIRST: Binding = Binding::Parameter(0);
    let cases: &[(&str, &[Binding])] = &[
        ("select f(x => id) from app.a where k = $1::int and t > now() - interval $2", &[FIRST]),
        ("select extract($2 from a.t) from a join b using (k) where b.k = $1", &[FIRST, FIRST]),
        // The right side of a RIGHT JOIN is the first access.
        ("select 1 from (select k from a where k = $1) s right join b using (k)", &[Free, FIRST]),
        ("select 1 from a full join (select k from b where k = $1) s using (k)", &[Free, FIRST]),
        ("select 1 from a full join b using (k) where k = $1", &[FIRST, FIRST]),
        ("select 1 from a left join b on a.k = b.k where a.k = $1", &[FIRST, FIRST]),
        ("select 1 from a left join b on a.k = $1 and b.k = $1", &[Free, FIRST]),
        (
            "select 1 from a where not exists (select from b where k = $1 and k = a.k)",
            &[Free, FIRST],
        ),
        ("select 1 from a where k in (select k from b where k = $1)", &[FIRST, FIRST]),
        ("with c as (select * from v) select 1 from c where tenant = $1", &[FIRST]),
        ("select 1 from (select k from a union select k from b) u where k = $1", &[FIRST, FIRST]),
        ("select k from a where k = $1 union select k from b", &[FIRST, Free]),
        ("select 1 from a where (k, id) in (($1, $2), ($3, $4))", &[List(vec![0, 2])]),
        ("select 1 from a where k = $1 or k = $2", &[List(vec![0, 1])]),
        ("select 1 from a where $1 is null or k = $1", &[Free]),
        ("select 1 from a where k <> $1 and k + 1 = $2", &[Free]),
        ("select 1 from only a where k operator(pg_catalog.=) $1", &[FIRST]),
        ("delete from a where k = any($1::int[])", &[Array(0)]),
        ("insert into b select * from unnest($1, $2)", &[Array(1)]),
        ("insert into b select id, k from a where k = $1", &[FIRST, FIRST]),
        ("insert into b (id) values ($1)", &[Constant]),
        ("UPDATE `A` SET `A`.`T` = now() - INTERVAL $2 DAY WHERE `K` = $1 LIMIT $3", &[FIRST]),
        ("select 1 from a where k = \"seven\"", &[Constant]),
    ];
    let analysis = analyzed(SCHEMA, &cases.iter().map(|case| case.0).collect::<Vec<_>>());
    for ((sql, expected), shape) in cases.iter().zip(analysis.shapes) {
        let shape = shape.expect(sql);
        let bindings: Vec<_> =
            shape.accesses.iter().map(|access| shape.binding(access, 1).clone()).collect();
        assert_eq!(bindings, *expected, "{sql}");
    }
}

#[test]
fn reports_statements_that_it_cannot_classify() {
    let statements =
        ["select 1 from c", "select 1 from a where z = $1", "select checkout($1)", "select ("];
    assert!(analyzed(SCHEMA, &statements).shapes.iter().all(Result::is_err));
}

#[test]
fn assigning_the_same_value_is_no_update() {
    let statements = [
        "update b set id = $1, k = $2 where id = $1",
        "insert into b values ($1, $2) on conflict (id) do update set id = excluded.id, k = $2",
    ];
    for shape in analyzed(SCHEMA, &statements).shapes {
        assert_eq!(shape.unwrap().accesses[0].updated, [1]);
    }
}

#[test]
fn an_upsert_updates_its_key_unless_it_restates_it() {
    let cases: [(&str, &[usize]); 6] = [
        ("on conflict (id) do update set id = 9", &[0]),
        ("on conflict (id) do update set id = excluded.k", &[0]),
        ("on conflict (id) do update set id = excluded.id", &[]),
        ("on conflict (id) do update set id = $1", &[]),
        ("on duplicate key update id = VALUES(id)", &[]),
        ("on duplicate key update id = LAST_INSERT_ID(id)", &[]),
    ];
    for (clause, updated) in cases {
        let sql = format!("insert into b values ($1, $2) {clause}");
        let shape = analyzed(SCHEMA, &[sql.as_str()]).shapes.remove(0).expect(clause);
        assert_eq!(shape.accesses[0].updated, updated, "{clause}");
    }
}

#[test]
fn a_mysql_upsert_may_update_a_column_that_some_unique_key_lacks() {
    let schema = "create table users (id int primary key, email text unique);";
    let cases: [(&str, &[usize]); 4] = [
        ("email = VALUES(email)", &[1]),
        ("id = VALUES(id)", &[0]),
        ("id = id", &[]),
        ("id = LAST_INSERT_ID(id)", &[]),
    ];
    for (assignment, updated) in cases {
        let sql = format!("insert into users values ($1, $2) on duplicate key update {assignment}");
        let shape = analyzed(schema, &[sql.as_str()]).shapes.remove(0).expect(assignment);
        assert_eq!(shape.accesses[0].updated, updated, "{assignment}");
    }
}

#[test]
fn infers_relations_from_names_and_joins() {
    let schema = r#"create table companies (id int primary key, addresses int);
        create table addresses ("companyId" int, id int, primary key ("companyId", id));
        create table app_roles (id int primary key);
        create table app_users (id int primary key, company_id int, home_address_id int);
        create table note (n_id int primary key, n_user int, n_editor int, n_company_id text);"#;
    let analysis = analyzed(schema, &["select 1 from note join app_users on id = n_editor"]);
    let relations = analysis.relations.iter().map(|relation| {
        format!(
            "{}({}) {} {:?}",
            relation.table,
            relation.columns.join(" "),
            relation.parent,
            relation.evidence
        )
    });
    let mut relations: Vec<_> = relations.collect();
    relations.sort();
    assert_eq!(
        relations,
        [
            "addresses(companyId) companies Name",
            "app_users(company_id home_address_id) addresses Name",
            "app_users(company_id) companies Name",
            "note(n_editor) app_users Join",
            "note(n_user) app_users Name"
        ]
    );
}
