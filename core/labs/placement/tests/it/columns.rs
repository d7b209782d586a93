//! Vertical partitioning of the largest table that a scenario can declare.

use shardlab_lab_placement::system::tables::view_model::column_layouts;
use shardlab_runtime::session::Session;

use crate::LABS;

#[test]
fn maximum_size_table_is_analyzed() {
    let columns: Vec<String> = (0..200).map(|number| format!("c{number} 100MB")).collect();
    // 60% of the workload reads c7 and c199 of one row, and 40% scans c3. `groups` splits the table
    // into column groups, separated by `|`.
    let scenario = format!(
        "table t: {}, 1000000000 rows, pages of 1B\nquery t: 60% c7 c199\nscan t: 40% c3\ngroups t: c1 | c2 c199\n",
        columns.join(", ")
    );
    let mut session = Session::open(LABS, &scenario);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    let events_per_call = 100_000;
    while !session.compute(events_per_call) {}
    // The view lists the whole unsplit table first, for comparison. The two declared column groups
    // follow, and then one for the remaining columns.
    assert_eq!(column_layouts(session.scenario())[0].groups.len(), 4);
    // `read-after` is the number of bytes that a query reads after the split.
    assert!(session.final_metrics().iter().any(|metric| metric.name == "read-after(t)"));
}
