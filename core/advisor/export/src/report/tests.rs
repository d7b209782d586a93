//! Renders hand-made reports, and checks the order, the diagram and the bar of the routes.

use super::{html, html_sections, text};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_advisor_model::{
    Candidate, Design, Placement, QueryAdvice, Reason, Relation, Report, Route, TableDesign, Target,
};

fn sharded(table: &str, group: &str) -> TableDesign {
    TableDesign {
        table: table.into(),
        placement: Placement::Sharded,
        key: ["id".into()].into(),
        group: group.into(),
        ..TableDesign::default()
    }
}

fn report_on(tables: Vec<TableDesign>) -> Report {
    let best = Candidate { design: Design { tables }, ..Candidate::default() };
    Report { candidates: [best].into(), ..Report::default() }
}

fn body(report: &Report, id: &str) -> String {
    html_sections(report).into_iter().find(|section| section.id == id).expect(id).body
}

#[test]
fn diagram_promises_colocation_only_on_targets_that_have_it() {
    let mut report = report_on([sharded("shops", "shops"), sharded("orders", "shops")].into());
    for target in Target::ALL {
        report.options.target = target;
        for output in [html(&report), text(&report)] {
            let is_promised = output.contains("Rows with the same key share a shard");
            assert_eq!(is_promised, target.abilities().colocates_tables, "{target:?}");
            assert_eq!(output.contains("Sharded separately by shops"), !is_promised, "{target:?}");
        }
    }
}

#[test]
fn large_diagram_has_every_table_and_keeps_the_box_of_the_copied_ones_in_view() {
    let mut tables: Vec<_> = (0..150)
        .map(|number| sharded(&format!("t{number}"), &format!("g{}", number % 9)))
        .collect();
    tables.push(TableDesign { placement: Placement::Reference, ..sharded("plans", "") });
    let diagram = body(&report_on(tables.clone()), "design");
    for TableDesign { table, .. } in &tables {
        assert!(diagram.contains(&format!("<b>{table}</b>")), "{table}");
    }
    let (visible, _) = diagram.split_once("Show 7 more groups with 116 tables").unwrap();
    assert!(visible.contains("<b>plans</b>"));
}

#[test]
fn a_cycle_of_relations_stays_one_tree() {
    let tables = ["customers", "payments", "staff", "stores"];
    let mut report = report_on(tables.map(|table| sharded(table, "store_id")).into());
    let references = [
        ("payments", "customers"),
        ("customers", "stores"),
        ("staff", "stores"),
        ("stores", "staff"),
    ];
    let relation = |(table, parent): (&str, &str)| Relation {
        table: table.into(),
        parent: parent.into(),
        ..Relation::default()
    };
    report.relations = references.map(relation).into();
    let tree = "
  stores (id)  guess
    customers (id)  guess
      payments (id)  guess
    staff (id)  guess
";
    assert!(text(&report).contains(tree), "{}", text(&report));
}

#[test]
fn labels_of_rare_routes_do_not_overlap() {
    let mut report = report_on(Vec::new());
    let spans = |report: &Report| -> Vec<usize> {
        let bar = body(report, "routes");
        let cells = bar.split("colspan='").skip(1);
        cells.map(|cell| cell.split('\'').next().unwrap().parse().unwrap()).collect()
    };
    let shares = [(Route::OneShard, 0.95), (Route::Scatter, 0.03), (Route::Refused, 0.02)];
    report.candidates[0].estimated.routes = shares.into();
    assert_eq!(spans(&report), [72, 14, 14]);
    let mostly_refused = |route| (route, if route == Route::Refused { 0.994 } else { 0.001 });
    report.candidates[0].estimated.routes = Route::ALL.map(mostly_refused).into();
    assert_eq!(spans(&report), [14, 14, 14, 14, 14, 14, 16]);
}

#[test]
fn statements_are_grouped_by_route_with_the_worst_first() {
    let mut report = report_on(Vec::new());
    let queries =
        [("a", Route::Scatter, 0.5), ("b", Route::Refused, 0.2), ("c", Route::Scatter, 0.1)];
    let advice = |(table, route, share)| QueryAdvice {
        sql: format!("table {table}"),
        route: Some(route),
        share,
        ..QueryAdvice::default()
    };
    report.queries = queries.map(advice).into();
    let text = text(&report);
    let expected = ["Refused: 20.0 %", "table b", "Scatter: 60.0 %", "table a", "table c"];
    assert!(expected.map(|part| text.find(part).expect(part)).is_sorted(), "{text}");
}

#[test]
fn a_reason_cannot_leave_its_attribute() {
    let mut report = report_on([sharded("shops", "shops")].into());
    let explanation = "\" onfocus=\"attack".into();
    report.reasons.push(Reason { table: "shops".into(), explanation, ..Reason::default() });
    assert!(body(&report, "design").contains("=\"&quot; onfocus=&quot;attack\">"));
}
