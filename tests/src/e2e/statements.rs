//! The statements view, as a newcomer would use it: with the controls, never the script.

use super::faults::open_playground;
use super::lab::LabPage;
use super::sql::{write, write_statement};
use super::{TestContext, accessibility, ensure};

const DIAGNOSIS: &str = "[data-role=sql-diagnosis]";
const FIRST_CURE: &str = "[data-role=sql-cure]";
const SENTENCE: &str = "[data-role=what-if-sentence]";
const TWO_TABLES: &str = "create table customers (id int primary key, name text); \
    create table orders (id int primary key, customer int references customers, total int);";

/// Waits for a figure below the picture at this position, such as "4" "shards asked".
fn wait_for_figure(
    lab: &LabPage<'_, '_>,
    pane: usize,
    label: &str,
    value: &str,
) -> Result<(), String> {
    lab.ctx.window.wait_until(&format!(
        "[...document.querySelectorAll('[data-role=sql-pane]')[{pane}]?.querySelectorAll('dt') ?? []]
            .some(term => term.textContent === '{label}' && term.nextElementSibling.textContent === '{value}')"
    ))
}

pub(super) fn pasted_tables_have_a_slow_join_and_a_cure_with_a_price(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_playground(ctx, "sql")?;
    window.click("[data-role=show-statements]")?;
    window.click("[data-role=sql-paste]")?;
    write(&lab, TWO_TABLES)?;
    window.click("[data-role=sql-use-tables]")?;
    lab.wait_for_text("[data-role=sql-tables]", "orders")?;
    window.find("[data-request=customers-with-orders]")?;

    write_statement(
        &lab,
        "select name, sum(total) from customers c join orders o on o.customer = c.id group by name",
    )?;
    lab.wait_for_text(DIAGNOSIS, "orders is sharded by id, but joined on customer")?;
    lab.wait_for_text(FIRST_CURE, "“orders-by-key” asks 4 shards instead of 1")?;
    let is_in_view = "return ['sql-pane] dl', 'sql-diagnosis] a', 'sql-cure]'].every(part => \
        document.querySelector('[data-role=' + part).getBoundingClientRect().bottom \
            <= document.querySelector('.statements').getBoundingClientRect().bottom)";
    ensure(
        window.run(is_in_view, &[])? == true,
        "the rows, their cause or the cure need scrolling",
    )?;

    window.click(FIRST_CURE)?;
    lab.wait_for_text(SENTENCE, "With orders sharded by customer, ")?;
    wait_for_figure(&lab, 1, "rows shipped", "24")?;
    window.click("[data-request=orders-by-key]")?;
    wait_for_figure(&lab, 0, "shard asked", "1")?;
    wait_for_figure(&lab, 1, "shards asked", "4")?;
    accessibility::audit_both_themes(ctx)?;

    window.click("[data-role=what-if-keep]")?;
    LabPage { ctx }.wait_for_scenario_text("shard by hash (customer)")
}

pub(super) fn an_index_helps_and_a_menu_places_a_table(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    ctx.open("#gallery=sql-own")?;
    let lab = LabPage { ctx };
    window.click("[data-request=log-in]")?;
    lab.wait_for_text(DIAGNOSIS, "customers has no index on email")?;
    let local_index = "[data-role=sql-cure]:last-child";
    lab.wait_for_text(local_index, "It reads 1 row instead of 4,000")?;
    window.click(local_index)?;
    lab.wait_for_text(SENTENCE, "With an index on customers (email), ")?;
    wait_for_figure(&lab, 0, "rows read", "4,000")?;
    wait_for_figure(&lab, 1, "row read", "1")?;
    window.click("[data-role=sql-show-plan]")?;
    lab.wait_for_text("[data-role=sql-plan]", "Index")?;
    window.click("[data-role=what-if-discard]")?;

    lab.focus_and_press("[data-table=products]", "End")?;
    lab.wait_for_text(SENTENCE, "With products copied to every shard, ")?;
    window.click("[data-role=sql-write]")?;
    write(&lab, "select count(*) from orders where total = :total")?;
    window.click("[data-role=sql-add]")?;
    window.click("[data-request=your-statement-1]")?;
    lab.wait_for_text(DIAGNOSIS, "orders has no index on total")?;
    lab.wait_for_text(SENTENCE, "With products copied to every shard, ")
}
