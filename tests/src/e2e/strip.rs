//! The strip on the timeline, its marks, and the "What happened" card that explains them.

use super::lab::LabPage;
use super::live::open_at;
use super::{TestContext, accessibility, ensure};

const LEADER_CRASH: &str = "raft 3 nodes\ntraffic web: 50/s\nat 4s crash leader\nend never\n";

/// No `expect` statement asks about stale reads. The first one returns at 4.547 s.
const WEAK_QUORUMS: &str = r#"quorum 6 nodes, 3 replicas, read 1, write 1, lww
load 100 keys "user:{n}"
region east: n1 n4
region west: n2 n5
region north: n3 n6
link east | west latency 15ms
link east | north latency 15ms
link west | north latency 15ms
traffic web: 20/s, 80% get 20% put, 4 clients, keys hot 1% 90%
end 10s
"#;

const VIOLATION: &str = "[data-mark=violation]";

fn open_paused_at<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    text: &str,
    seconds: u64,
) -> Result<LabPage<'a, 'b>, String> {
    let micros = seconds * 1_000_000;
    // A new visitor sees the card, which the inspector would cover.
    let link = shardlab::session::encode_link(text);
    ctx.open_as_new_visitor(&format!("#{link}&at={micros}&view=nodes"))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.wait_for("the linked time", |lab| Ok(lab.time_micros()? >= micros))?;
    lab.pause()?;
    Ok(lab)
}

pub(super) fn links_an_outage_to_its_sentence(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_paused_at(ctx, LEADER_CRASH, 15)?;
    lab.wait_for_text("[data-role=outage]", "no leader for")?;
    lab.wait_for_text("[data-role=action-announcement]", "no leader for")?;
    lab.wait_for_text("[data-role=checks].good", "reads checked")?;
    window.click("[data-mark=action]")?;
    lab.wait_for("the crash", |lab| Ok(lab.time_micros()? == 4_000_000))?;
    lab.wait_for_text("[data-action='1'][aria-current]", "no leader for")?;
    accessibility::audit_both_themes(ctx)
}

pub(super) fn window_follows_the_playhead(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_paused_at(ctx, LEADER_CRASH, 42)?;
    let crash_is_out_of_view = "!document.querySelector('[data-mark=action]')";
    window.find("[data-action='1']")?;
    window.wait_until(crash_is_out_of_view)?;
    window.click("[data-role=whole-run]")?;
    window.find("[data-mark=action]")?;
    window.click("[data-role=whole-run]")?;
    window.wait_until(crash_is_out_of_view)?;
    lab.focus_and_press("[data-action='1'] button", "Enter")?;
    window.find("[data-mark=action]").map(drop)
}

pub(super) fn stale_read_opens_its_proof(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_paused_at(ctx, WEAK_QUORUMS, 1)?;
    window.find("[data-role=memory][data-frontier='10000000']")?;
    ensure(window.find_all(VIOLATION)?.is_empty(), "a violation was shown ahead of the playhead")?;
    lab.focus_and_press("[data-role=playhead]", "End")?;
    lab.wait_for_text("[data-role=checks].fault", "returned stale data")?;
    lab.focus_and_press(VIOLATION, "Enter")?;
    lab.wait_for_text("[data-role=history-verdict]", "not linearizable")?;
    lab.wait_for("the stale read", |lab| Ok(lab.time_micros()?.abs_diff(4_547_000) < 1_000))?;
    window.find(VIOLATION).map(drop)
}

pub(super) fn has_a_line_per_cluster_with_traffic(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let clusters = "ring a: 3 nodes\nring b: 4 nodes\nend 2s\n";
    let lab = open_at(ctx, &format!("{clusters}traffic web: 50/s\n"), 0)?;
    let lines = "document.querySelectorAll('[data-measure=throughput] .strip-line[d^=M]')";
    window.wait_until(&format!("{lines}.length === 2"))?;
    lab.set_text(&format!("{clusters}traffic web: 50/s\nvary rate 20/s 50/s\n"))?;
    lab.wait_for_text(".strip-title", "rate = 50/s")?;
    lab.set_text(clusters)?;
    window.wait_until("!document.querySelector('[data-role=strip]')")
}

pub(super) fn confirmation_grows_with_the_run(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_paused_at(ctx, "sql 2 shards\nworkload bank 20/s\nend never\n", 2)?;
    window.find("[data-role=checks].good:not([hidden])")?;
    let detail = "return document.querySelector('[data-role=checks] small').textContent
        .replace(/^As of .*?: /, '')";
    let before = window.run(detail, &[])?;
    window.click("[data-role=play]")?;
    lab.wait_for("more to be checked", |_| Ok(window.run(detail, &[])? != before))
}
