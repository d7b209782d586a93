//! The close-up's view model, on the example of its guide.

use crate::LABS;
use shardlab_base::Time;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, Grid, RowState, closeup_view};
use shardlab_runtime::session::Session;

const GUIDE: &str = include_str!("../../../../../docs/course/rows.md");

fn view_at(millis: u64, extra_lines: &str) -> CloseupView {
    let (_, example) = GUIDE.split_once("```text\n").unwrap();
    let mut session = Session::open(LABS, &example.replace("```", extra_lines));
    session.run_to_end();
    session.seek(Time(millis * 1000));
    closeup_view(&session, 0, None).unwrap()
}

fn stored(view: &CloseupView) -> impl Iterator<Item = &Grid> {
    view.shards.iter().flat_map(|shard| shard.tables.iter().flatten())
}

#[test]
fn an_order_has_the_color_of_its_customer() {
    let view = view_at(450, "");
    let order = stored(&view).flat_map(|grid| &grid.rows).find(|row| row.names == ["orders 3"]);
    assert_eq!(order.unwrap().color, Some(view.name_colors["Ann"]));
    assert_eq!(view.statement, None);
}

#[test]
fn shuffled_rows_keep_their_identity_after_the_query() {
    let view = view_at(790, "");
    let trays = view.shards.iter().flat_map(|shard| &shard.traffic.join_inputs);
    let received: Vec<_> = trays.flat_map(|grid| &grid.rows).collect();
    assert_eq!(received.len(), 6);
    assert!(received.iter().any(|row| row.names == ["orders 3"]));
}

#[test]
fn the_gateway_explains_where_a_query_went() {
    let route_of = |condition: &str| {
        let line = format!("at 700ms bob: run \"select * from orders where {condition}\"");
        let route = view_at(790, &line).statement.unwrap().routes.remove(0);
        (route.reason, route.shard)
    };
    assert_eq!(route_of("id = 4"), ("hash(4)".into(), Some(2)));
    assert_eq!(route_of("total = 4"), ("no single id to hash".into(), None));
}

#[test]
fn the_first_operand_of_a_sum_is_not_taken_for_the_key() {
    // Both 4 and 7 hash to shard 2.
    let view = view_at(790, "at 700ms bob: run \"select * from orders where id = 4 + 3\"");
    assert!(view.statement.unwrap().routes.iter().all(|route| route.reason != "hash(4)"));
}

#[test]
fn a_stranger_does_not_share_the_color_of_a_person() {
    let lines = "at 300ms setup: run \"update customers set name = 'Zoe' where id = 1;\" \
        \"update customers set name = 'Ann' where id = 2\"";
    let colors = view_at(450, lines).name_colors;
    assert_ne!(colors["Zoe"], colors["Ann"]);
}

#[test]
fn an_uncommitted_update_shows_both_values() {
    let lines = "# closeup: hide orders.customer\n\
        at 600ms bob: run \"begin; update orders set total = 9 where id = 3\"";
    let view = view_at(790, lines);
    let mut rows = stored(&view).flat_map(|grid| &grid.rows);
    let written = rows.find(|row| row.state == RowState::UncommittedWrite).unwrap();
    assert_eq!(written.cells, ["3", "20 → 9"]);
}

#[test]
fn only_the_cursor_table_of_a_part_is_hidden() {
    let scenario = r#"sql 2 shards, 1 worker
at 100ms setup: run "create table t (id int primary key); create table page_cursor (id int primary key)"
at 300ms consumer c, from t, apply "delete from page_cursor where id = 0"
at 900ms ann: run "select * from c_cursor"
end 1s"#;
    let mut session = Session::open(LABS, scenario);
    session.run_to_end();
    session.seek(Time(990_000));
    let view = closeup_view(&session, 0, Some("ann")).unwrap();
    let is_shown = |table: &str| stored(&view).any(|grid| grid.title == table);
    assert!(is_shown("page_cursor") && !is_shown("c_cursor"));
    // Ann's query shows that the hidden table exists.
    assert!(!view.statement.unwrap().answer.unwrap().is_failure);
}

#[test]
fn an_asynchronous_index_entry_is_pending_until_the_refresh() {
    let scenario = r#"
sql      3 shards, index-refresh 1s
at 100ms setup: run "create table users (id int primary key, name text) shard by hash (id)"
at 200ms setup: run "create index by_name on users (name) global async"
at 500ms gus: run "insert into users values (6, 'Gus')"
end      1800ms
"#;
    let mut session = Session::open(LABS, scenario);
    session.run_to_end();
    for (millis, expected) in [(600, RowState::Pending), (1790, RowState::Committed)] {
        session.seek(Time(millis * 1000));
        let view = closeup_view(&session, 0, None).unwrap();
        let entries =
            stored(&view).filter(|grid| grid.title == "by_name").flat_map(|grid| &grid.rows);
        assert_eq!(entries.map(|entry| &entry.state).collect::<Vec<_>>(), [&expected]);
    }
}
