//! The transaction and storage labs: keyboard use, phone layout and axe-core audits.

use super::{TestContext, accessibility, ensure, lab};

const NON_REPEATABLE_READ_SCENARIO: &str = "\
end      7s
database committed: read-committed, x = 10
database repeatable: repeatable-read, x = 10
t1: read x
t2: write x = 12
t2: commit
t1: read x
t1: commit
";

const CONTENDED_SCENARIO: &str = "\
end      300ms
network  latency 1ms
database a: repeatable-read, 1 rows, 4 clients increment
";

const LSM_SCENARIO: &str = "\
end      1s
engine   a: lsm levelled, 1000 keys, 2 workers, reads 50%
";

pub(super) fn explains_reads_and_anomalies(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, NON_REPEATABLE_READ_SCENARIO)?;
    // The End key seeks to the end of the run; the rewind button only provides the focus.
    lab.focus_and_press("[data-role=to-start]", "End")?;
    // `source` explains which version a read saw; `level-verdicts` has each database's verdict.
    lab.wait_for_text("[data-role=source]", "t2's 12 is newer than its snapshot")?;
    lab.wait_for_text("[data-role=level-verdicts]", "non-repeatable read on x")?;
    // Explore all interleavings of the two transactions: 10 for each of the two databases.
    // The map of outcomes has one link per interleaving.
    lab.focus_and_press("[data-role=interleavings-start]", "Enter")?;
    lab.ctx
        .window
        .wait_until("document.querySelectorAll('[data-role=interleaving-map] a').length === 20")?;
    // Compare the isolation levels, then run the Hermitage anomaly tests on models of real
    // databases. The result table has a column per anomaly (G2-item) and a row per database
    // (Memgraph).
    lab.focus_and_press("[data-sheet=levels] summary", "Enter")?;
    lab.focus_and_press("[data-role=levels-start]", "Enter")?;
    lab.wait_for_text("[data-role=levels] td", "lost update")?;
    lab.focus_and_press("[data-role=hermitage-start]", "Enter")?;
    lab.wait_for_text("[data-role=levels] thead", "G2-item")?;
    lab.wait_for_text("[data-role=levels] tbody th", "memgraph")?;
    accessibility::audit_both_themes(lab.ctx)
}

pub(super) fn fits_a_narrow_screen(ctx: &mut TestContext<'_>) -> Result<(), String> {
    ctx.window.resize(390, 740)?;
    let result = check_narrow_layout(ctx);
    ctx.window.resize(1400, 900)?;
    result
}

fn check_narrow_layout(ctx: &mut TestContext<'_>) -> Result<(), String> {
    // Each scenario comes with the `data-role` of an element that shows that its view has rendered.
    // These are the schedule of steps, the measured amplification and the row count control.
    for (text, data_role) in [
        (NON_REPEATABLE_READ_SCENARIO, "schedule"),
        (LSM_SCENARIO, "engine-costs"),
        (CONTENDED_SCENARIO, "rows"),
    ] {
        let lab = lab::open(ctx, text)?;
        lab.focus_and_press("#play", "End")?;
        // A workload may open on its results, and a phone keeps the views in a menu.
        lab.ctx.window.run("document.querySelector('[data-role=show-ring]').click()", &[])?;
        lab.ctx.window.find(&format!("[data-role={data_role}]"))?;
        let fits =
            lab.ctx.window.run("return document.documentElement.scrollWidth <= innerWidth", &[])?;
        ensure(fits == true, format!("with {data_role} the lab scrolls horizontally"))?;
        accessibility::audit(lab.ctx)?;
    }
    let lab = lab::LabPage { ctx };
    // The contended scenario is still open. Stepping its row count control edits the scenario.
    lab.focus_and_press("[data-role=rows]", "ArrowRight")?;
    lab.wait_for_scenario_text("2 rows")
}
