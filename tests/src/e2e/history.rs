//! The history view: violations, keyboard navigation and imports.
//!
//! The view draws client operations and checks them for linearizability. On a violation it shows a
//! minimal counterexample, whose *culprit* is the operation that first breaks linearizability.
//!
//! A `role` is a `data-role` attribute.

use super::lab;
use super::{TestContext, ensure};

pub(super) const STALE_READ_SCENARIO: &str = "\
title    A stale read
seed     7
end      9s
ring     3 nodes, 64 vnodes, 3 replicas
bug      no-lease
at 1s    c1: put \"x\" 1
at 1.2s  c3: put \"y\" 1
at 1.5s  c2: get \"x\"
at 2s    partition n1 c2 | others
at 4.5s  c1: put \"x\" 2
at 5.5s  c2: get \"x\"
expect   not linearizable
";

fn text_of(lab: &lab::LabPage<'_, '_>, role: &str) -> Result<String, String> {
    let script = "return document.querySelector(`[data-role=${arguments[0]}]`)?.textContent ?? ''";
    let content = lab.ctx.window.run(script, &[role.into()])?;
    Ok(content.as_str().unwrap_or_default().to_owned())
}

fn wait_for_text(lab: &lab::LabPage<'_, '_>, role: &str, content: &str) -> Result<(), String> {
    lab.wait_for(&format!("{role} to contain {content}"), |lab| {
        Ok(text_of(lab, role)?.contains(content))
    })
    .map_err(|error| format!("{error}; found {:?}", text_of(lab, role)))
}

pub(super) fn shows_violation(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, STALE_READ_SCENARIO)?;
    lab.ctx.window.click("[data-role='show-history']")?;
    wait_for_text(&lab, "history-verdict", "not linearizable")?;
    wait_for_text(&lab, "history-reason", "after c1's write of 2 had been acknowledged")?;
    let count = |lab: &lab::LabPage<'_, '_>| {
        Ok::<_, String>(lab.ctx.window.find_all("[data-role='operation']")?.len())
    };
    let counterexample_len = count(&lab)?;
    ensure(
        counterexample_len == 3,
        format!("expected a counterexample of 3 operations, found {counterexample_len}"),
    )?;
    ensure(
        lab.ctx.window.find_all(".operation.culprit")?.len() == 1,
        "exactly one operation should be marked as the culprit",
    )?;
    ensure(
        !lab.ctx.window.find_all(".history-fault")?.is_empty(),
        "the partition is not marked on the time axis",
    )?;
    // Switch from the counterexample to the key's whole history.
    lab.ctx.window.click("[data-role='history-all']")?;
    lab.wait_for("all four operations on the key", |lab| Ok(count(lab)? == 4))?;
    lab.ctx.window.run("document.querySelector('[data-role=operation]').focus()", &[])?;
    lab.ctx.window.key("ArrowRight")?;
    wait_for_text(&lab, "history-detail", "Response")?;
    // The selected operation, c2's first read, is second in the linearization order.
    wait_for_text(&lab, "history-detail", "position 2; resulting value: 1")?;
    let choose = "const field = document.querySelector('[data-role=history-key]');
        field.value = 'y'; field.dispatchEvent(new Event('change', { bubbles: true }));";
    lab.ctx.window.run(choose, &[])?;
    lab.wait_for("the other key", |lab| Ok(count(lab)? == 1))?;
    // `show-ring` leaves the history view for the stage, the main diagram of the cluster.
    lab.ctx.window.click("[data-role='show-ring']")?;
    lab.ctx.window.find("[data-role='stage'], .stages").map(drop)
}

/// Two transactions in Elle's list-append format.
const TRANSACTIONS: &str = r#"[{"process": 0, "type": "invoke", "value": [["append", 1, 1]]},
{"process": 1, "type": "invoke", "value": [["r", 1, null]]},
{"process": 0, "type": "ok", "value": [["append", 1, 1]]},
{"process": 1, "type": "ok", "value": [["r", 1, [1]]]}]"#;

/// A script that uploads its argument as the contents of a history file.
const UPLOAD_FILE: &str = "const field = document.querySelector('[data-role=history-input]');
    const files = new DataTransfer();
    files.items.add(new File([arguments[0]], 'imported.log'));
    field.files = files.files;
    field.dispatchEvent(new Event('change', { bubbles: true }));";

/// A Jepsen log of `operations` valid operations and then one stale read. In each round, clients 0
/// to 3 write new values while client 4 reads that of client 1.
fn jepsen_log(operations: u32) -> String {
    let mut text = String::new();
    let mut line = |client: u32, kind: &str, value: &str| {
        text.push_str(&format!("INFO  jepsen.util - {client}\t:{kind}\t:{value}\n"));
    };
    for round in 0..operations / 5 {
        for client in 0..4 {
            line(client, "invoke", &format!("write\t{}", round * 4 + client));
        }
        line(4, "invoke", "read\tnil");
        line(4, "ok", &format!("read\t{}", round * 4 + 1));
        for client in 0..4 {
            line(client, "ok", &format!("write\t{}", round * 4 + client));
        }
    }
    line(4, "invoke", "read\tnil");
    line(4, "ok", "read\t1");
    text
}

pub(super) fn checks_imported_history(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let lab = lab::open(ctx, super::RING_SCENARIO)?;
    lab.ctx.window.run("document.querySelector('[data-role=show-history]').click()", &[])?;
    lab.ctx.window.find("[data-role='history-import']")?;
    lab.ctx.window.run(UPLOAD_FILE, &[jepsen_log(1_700).into()])?;
    wait_for_text(&lab, "history-verdict", "not linearizable")?;
    // Each operation takes two lines, so the final stale read returns on line 2 * 1701.
    wait_for_text(&lab, "history-reason", "Line 3402: get 1 of client 4")?;
    wait_for_text(&lab, "history-elapsed", "parsed and checked in")?;
    let timing = text_of(&lab, "history-elapsed")?;
    lab.ctx.notes.push(format!("1701 operations from a file: {timing}"));
    // A log whose second line is cut off.
    lab.ctx.window.run(
        UPLOAD_FILE,
        &["INFO  jepsen.util - 0\t:invoke\t:read\tnil\nINFO  jepsen.util - 0\t:o".into()],
    )?;
    wait_for_text(&lab, "history-error", "Line 2")?;
    lab.ctx.window.run(UPLOAD_FILE, &["".into()])?;
    wait_for_text(&lab, "history-error", "file is empty")?;
    lab.ctx.window.run(UPLOAD_FILE, &[TRANSACTIONS.into()])?;
    wait_for_text(&lab, "history-verdict", "✓ strict-serializable")?;
    let drawn = lab.ctx.window.find_all("[data-role='operation']")?.len();
    ensure(drawn == 2, format!("{drawn} of 2 transactions are drawn"))?;
    // "Back to the run" removes `history-file`, the bar that names the imported file.
    lab.ctx.window.click("[data-role='history-back']")?;
    lab.wait_for("the imported history to close", |lab| {
        Ok(lab.ctx.window.find_all("[data-role='history-file']")?.is_empty())
    })?;
    // A history can also be typed into a text field.
    lab.ctx.window.run("document.querySelector('[data-role=history-import]').open = true", &[])?;
    lab.ctx.window.run("document.querySelector('[data-role=history-pasted]').focus()", &[])?;
    lab.ctx.window.type_text(
        "{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1} \
         {:process 0 :type :invoke :f :read :value nil} {:process 0 :type :ok :f :read :value 1}",
    )?;
    lab.ctx.window.run("document.querySelector('[data-role=history-check]').click()", &[])?;
    wait_for_text(&lab, "history-verdict", "✓ linearizable")
}
