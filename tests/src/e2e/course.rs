//! The course: beats, predictions, graded tasks and stored progress.

use super::{TestContext, accessibility};
use crate::static_server::{GO_OFFLINE, GO_ONLINE};
use crate::webdriver::Window;

const LESSON: &str = "lessons/distributed-joins";
const FIRST_STEP: &str = "tables-with-different-keys";
const LAST_TASK: &str = "lay-out-three-tables";
const COMPLETE: &str = "[data-document='lessons/distributed-joins'] .learn-tag.good";

pub(super) fn completes_a_lesson(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    ctx.open(&format!("#learn/{LESSON}"))?;
    wait_for_beat(window, 1)?;
    // The set-up is skipped, so the first picture already has rows.
    wait_for_text(window, "closeups", "Oslo")?;
    window.find(".closeup [data-evidence]")?;
    // A phone has no tooltips, so a glossary term must show its definition when it is pressed.
    window.click(".story-beat .term")?;
    // The definition is the term's label. Firefox does not resolve `attr()` in a computed style.
    window.wait_until(
        "parseFloat(getComputedStyle(document.querySelector('.story-beat .term[aria-label*=\":\"]'), '::after').height) > 0",
    )?;
    window.key("ArrowRight")?;
    wait_for_beat(window, 2)?;
    for beat in 3..=5 {
        window.click("[data-role=continue]")?;
        wait_for_beat(window, beat)?;
    }
    window.click("button.learn-choice")?;
    window.find("[data-result=correct]")?;
    window.wait_until(&format!("/{FIRST_STEP}.#?5$/.test(location.href)"))?;
    accessibility::audit_both_themes(ctx)?;

    window.click(&format!(".learn-steps a[href*='{LAST_TASK}']"))?;
    window.find("[data-role=check]")?;
    window.wait_until("document.activeElement.id === 'learn-heading'")?;
    check(window, "Not yet")?;
    window.click("[data-role=show-moment]")?;
    accessibility::audit_both_themes(ctx)?;

    pass_task(window)?;
    wait_for_text(window, "effort", "2 attempts")?;
    window.click("[data-role=continue]")?;
    // The recap may open on any step, so either of its two buttons may be disabled.
    window.find(".learn-review nav a")?;
    let shown_step = "document.querySelector('.learn-review nav a').href";
    let opening_step = window.run(&format!("return {shown_step}"), &[])?;
    window.click(".learn-review nav button:enabled")?;
    window.wait_until(&format!("{shown_step} !== {opening_step}"))?;
    window.find(".learn-review [data-beat] .closeup")?;
    accessibility::audit_both_themes(ctx)?;
    ctx.reopen("#learn")?;
    window.find(COMPLETE)?;

    ctx.reopen("#learn/tour")?;
    window.click(".learn-tour li a[href*='learn/tour/raft']")?;
    window.wait_until("document.title.startsWith('Raft')")?;

    ctx.reopen("#learn/tour&embed=1")?;
    window.find(".learn-tour li a[href*='learn/tour/raft'][href$='embed=1']").map(drop)
}

pub(super) fn survives_storage_and_network_failures(
    ctx: &mut TestContext<'_>,
) -> Result<(), String> {
    let window = ctx.window;
    ctx.open("")?;
    window.run("localStorage.setItem('shardlab.course', '{\"done\":[')", &[])?;
    // Opening a step saves the progress, which must not clear the warning.
    ctx.reopen(&format!("#learn/{LESSON}/{FIRST_STEP}"))?;
    window.wait_until("localStorage.getItem('shardlab.course').includes('lessons/')")?;
    window.click(".learn-breadcrumb a")?;
    wait_for_text(window, "storage-warning", "could not be read")?;
    import(window, "{}")?;
    wait_for_text(window, "import-status", "Nothing was changed")?;

    window.run(
        "Storage.prototype.setItem = () => { throw new DOMException('', 'QuotaExceededError') }",
        &[],
    )?;
    import(window, &format!(r#"{{"done":["{LESSON}/{LAST_TASK}"]}}"#))?;
    wait_for_text(window, "storage-warning", "full")?;
    window.find(COMPLETE)?;
    accessibility::audit_both_themes(ctx)?;

    if !ctx.has_service_workers()? {
        return Ok(());
    }
    ctx.save_for_offline()?;
    let request =
        |path| window.run_async("await fetch(arguments[0])", &[ctx.host_url(path).into()]);
    request(GO_OFFLINE)?;
    let result = finish_lesson(ctx);
    request(GO_ONLINE)?;
    result
}

fn finish_lesson(ctx: &TestContext<'_>) -> Result<(), String> {
    // The query forces a page load.
    ctx.window.navigate(&format!("{}?x#learn/{LESSON}/{LAST_TASK}", ctx.address))?;
    pass_task(ctx.window)?;
    ctx.window.click("[data-role=continue]")?;
    ctx.window.click("[data-role=source]")?;
    ctx.window.find(".learn-source").map(drop)
}

fn pass_task(window: &Window) -> Result<(), String> {
    window.click(".closeup [title='Shard trips by cab']")?;
    window.click("[name=zones][value='every shard']")?;
    check(window, "Passed")
}

fn check(window: &Window, expected_grade: &str) -> Result<(), String> {
    window.click("[data-role=check]")?;
    wait_for_text(window, "grade", expected_grade)
}

fn wait_for_beat(window: &Window, number: usize) -> Result<(), String> {
    window.find(&format!(".story[data-beat='{number}']:not([data-playing])")).map(drop)
}

pub(super) fn solves_tasks_by_acting_on_the_run(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    ctx.open("#learn/lessons/isolation-levels/overdraw-the-accounts")?;
    for session in "ann bob bob bob cyd cyd cyd ann ann".split(' ') {
        window.click(&format!(".task-program[data-session={session}] [data-role=take-step]"))?;
    }
    check(window, "Passed")?;

    ctx.reopen("#learn/lessons/ranges-and-directories/lay-out-the-sales")?;
    window.find(".closeup [role=slider]")?;
    for (handle, key) in [(0, "ArrowLeft"), (1, "ArrowRight")] {
        let focus = "document.querySelectorAll('.closeup [role=slider]')[arguments[0]].focus()";
        window.run(focus, &[handle.into()])?;
        window.key(key)?;
    }
    check(window, "Passed")?;

    ctx.reopen("#learn/lessons/two-phase-commit/break-a-faster-commit")?;
    // The second mark is the moment of the votes.
    window.click("[data-role=mark]:nth-of-type(2)")?;
    window.click(".closeup [data-node=n1]")?;
    check(window, "Passed")
}

pub(super) fn records_that_the_solution_was_shown(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    ctx.open(&format!("#learn/{LESSON}/{LAST_TASK}"))?;
    for label in ["hint 1", "hint 2", "Show the solution", "Apply the solution"] {
        wait_for_text(window, "hint", label)?;
        window.click("[data-role=hint]")?;
    }
    check(window, "Passed")?;
    ctx.reopen("#learn")?;
    window.wait_until("document.body.textContent.includes('Solved with the solution')")
}

fn import(window: &Window, json: &str) -> Result<(), String> {
    window.find("[data-role=import-progress]")?;
    let script = "const input = document.querySelector('[data-role=import-progress]');
        const transfer = new DataTransfer();
        transfer.items.add(new File([arguments[0]], 'progress.json'));
        input.files = transfer.files;
        input.dispatchEvent(new Event('change', { bubbles: true }));";
    window.run(script, &[json.into()]).map(drop)
}

pub(super) fn wait_for_text(window: &Window, role: &str, text: &str) -> Result<(), String> {
    window.wait_until(&format!(
        "document.querySelector('[data-role={role}]')?.textContent.includes('{text}')"
    ))
}
