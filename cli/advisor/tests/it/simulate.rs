//! Runs designs on the simulated database.

use shardlab_advisor::model::{
    Call, ColumnStats, CommonValue, Design, Input, Options, Pin, Placement, Template,
};
use shardlab_advisor::{
    Advisor,
    input::{InMemoryFile, read_all},
    simulate,
};
use shardlab_sql::{Cluster, Settings};

const SCHEMA: &str = "
    create table shops (id int primary key, plan text not null check (plan in ('free', 'paid')));
    create table orders (id bigserial primary key, shop_id int not null references shops,
        code uuid not null unique, replaces bigint references orders);
    create table lines (order_id bigint not null references orders, position smallint,
        units int not null check (units between 1 and 3), primary key (order_id, position));
    create table jobs (id int primary key, name text unique);";
const BY_SHOP: &str = "select * from orders where shop_id = $1";
const BY_CODE: &str = "select * from orders where code = $1";
const ADD_LINE: &str =
    "insert into lines values ($1, $2, $3) on conflict (order_id, position) do nothing";

fn input(templates: &[(&str, u64)]) -> Input {
    let mut input =
        read_all(&[InMemoryFile { name: "schema.sql", bytes: SCHEMA.as_bytes() }]).unwrap();
    let template =
        |&(sql, calls): &(&str, u64)| Template { sql: sql.into(), calls, ..Default::default() };
    input.workload.templates = templates.iter().map(template).collect();
    input
}

/// An advisor and the design that it ranks first.
struct Advised {
    advisor: Advisor,
    design: Design,
}

fn by_shop(input: Input) -> Advised {
    let pin = |(table, key): (&str, Option<&str>)| Pin {
        table: table.into(),
        placement: key.is_none().then_some(Placement::Unsharded),
        key: key.map(|column| vec![column.into()]),
        global_indexes: Some(Vec::new()),
    };
    let pins = [
        ("shops", Some("id")),
        ("orders", Some("shop_id")),
        ("lines", Some("shop_id")),
        ("jobs", None),
    ];
    let advisor =
        Advisor::new(input, Options { pins: pins.map(pin).into(), ..Options::default() }).unwrap();
    let design = advisor.ranking.candidates[0].design.clone();
    Advised { advisor, design }
}

#[test]
fn rows_satisfy_the_original_constraints() {
    let Advised { advisor, design } = by_shop(input(&[]));
    let mut cluster = Cluster::new(Settings::default());
    cluster.run(SCHEMA).unwrap();
    let dataset = simulate::dataset(&advisor, &design).unwrap();
    for name in ["shops", "orders", "lines"] {
        let position = design.tables.iter().position(|table| table.table == name).unwrap();
        assert!(dataset.rows[position].len() > 100, "{name}");
        for row in &dataset.rows[position] {
            let cells = row.iter().take(advisor.input.schema.tables[position].columns.len());
            let values =
                cells.map(|cell| cell.as_ref().map_or("null".into(), |text| format!("'{text}'")));
            cluster
                .run(&format!("insert into {name} values ({})", Vec::from_iter(values).join(",")))
                .unwrap();
        }
    }
}

#[test]
fn rows_and_inserts_get_the_key_of_their_parent() {
    let Advised { advisor, design } = by_shop(input(&[(ADD_LINE, 1)]));
    let dataset = simulate::dataset(&advisor, &design).unwrap();
    let mut cluster = simulate::load(&advisor, &design, &dataset).unwrap();
    assert!(!dataset.transactions.is_empty());
    for simulate::Statement { sql, .. } in dataset.transactions.iter().flatten() {
        assert!(cluster.run(sql).unwrap()[0].command_tag.ends_with(" 1"), "{sql}");
        assert_eq!(cluster.footprint(0).statement.len(), 1);
    }
    let strays = "select 1 from lines l join orders o on o.id = order_id where l.shop_id is distinct from o.shop_id";
    assert!(cluster.run(strays).unwrap()[0].rows.is_empty());
}

#[test]
fn unsharded_table_stays_on_the_first_shard() {
    let Advised { advisor, design } = by_shop(input(&[]));
    let mut cluster =
        simulate::load(&advisor, &design, &simulate::dataset(&advisor, &design).unwrap()).unwrap();
    cluster.run("alter cluster add shard").unwrap();
    for sql in ["select * from jobs", "insert into jobs values (0, 'a')", "delete from jobs"] {
        cluster.run(sql).unwrap();
        assert_eq!(cluster.footprint(0).statement, [0], "{sql}");
    }
}

#[test]
fn call_counts_show_routes_but_no_skew() {
    let Advised { advisor, design } = by_shop(input(&[(BY_SHOP, 3), (BY_CODE, 1)]));
    let metrics = &advisor.ranking.candidates[0].estimated;
    assert_eq!((metrics.single_shard_share, metrics.scatter_share), (Some(0.75), Some(0.25)));
    assert_eq!([metrics.cross_shard_share, metrics.load_skew], [None; 2]);
    assert_eq!(simulate::measure(&advisor, &design).data_skew, None);
}

#[test]
fn hot_tenant_shows_in_load_and_data() {
    let mut input = input(&[(BY_SHOP, 200)]);
    let call = |shop: u32| vec![Call { template: 0, arguments: vec![shop.to_string()] }];
    input.workload.sample =
        (0..200).map(|index| call(if index < 160 { 777_777 } else { index })).collect();
    input.workload.is_traced = true;
    let orders = input.schema.tables.iter_mut().find(|table| table.name == "orders").unwrap();
    let common_values = vec![CommonValue { text: "777777".into(), share: 0.5 }];
    orders.rows = Some(1_000);
    orders.columns[1].stats =
        Some(ColumnStats { distinct: 200.0, common_values, ..Default::default() });
    let Advised { advisor, design } = by_shop(input);
    let metrics = &advisor.ranking.candidates[0].estimated;
    assert_eq!(metrics.largest_tenant_share, Some(0.8));
    assert!(metrics.load_skew > Some(3.0), "{metrics:?}");
    assert!(simulate::measure(&advisor, &design).data_skew > Some(2.0));
    assert!(!simulate::scenario(&advisor, &design).unwrap().contains("777777"));
}

#[test]
fn estimated_and_measured_skew_both_leave_out_reference_tables() {
    let mut input = input(&[(BY_SHOP, 200)]);
    for table in &mut input.schema.tables {
        table.rows = Some(match table.name.as_str() {
            "jobs" => 1_000,
            "shops" => 200,
            _ => 10,
        });
    }
    let orders = input.schema.tables.iter_mut().find(|table| table.name == "orders").unwrap();
    let common_values = vec![CommonValue { text: "777777".into(), share: 0.5 }];
    orders.rows = Some(1_000);
    orders.columns[1].stats =
        Some(ColumnStats { distinct: 200.0, common_values, ..Default::default() });
    let pin = |table: &str, key: Option<&str>| Pin {
        table: table.into(),
        placement: key.is_none().then_some(Placement::Reference),
        key: key.map(|column| vec![column.into()]),
        global_indexes: Some(Vec::new()),
    };
    let pins = vec![pin("orders", Some("shop_id")), pin("jobs", None)];
    let advisor = Advisor::new(input, Options { pins, ..Options::default() }).unwrap();
    let best = &advisor.ranking.candidates[0];
    let simulated = simulate::measure(&advisor, &best.design);
    for skew in [best.estimated.data_skew, simulated.data_skew] {
        assert!(skew > Some(1.8), "{skew:?}");
    }
}

#[test]
fn scenario_states_the_origin_of_its_traffic() {
    for (templates, origin) in
        [(&[][..], "assumed"), (&[(ADD_LINE, 1), (BY_CODE, 2)], "100 % of the understood calls")]
    {
        let Advised { advisor, design } = by_shop(input(templates));
        let text = simulate::scenario(&advisor, &design).unwrap();
        assert!(text.contains(origin) && text.contains("using postgres"), "{text}");
    }
}
