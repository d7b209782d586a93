//! Checks that text from the user can neither inject markup nor disturb bidirectional text order.

use serde_json::{Value, json};

use super::{TestContext, ensure, lab};

/// XSS payloads that set a global if executed.
const IMAGE: &str = "<img src=x onerror=globalThis.injected=1>";
const SCRIPT: &str = "</p></text></title><script>globalThis.injected=1</script>";
/// Right-to-left samples.
const HEBREW_KEY: &str = "שלום";
const ARABIC_TEXT: &str = "مرحبا 12 and 34";

fn hostile_scenario() -> String {
    format!(
        "title    {IMAGE} {ARABIC_TEXT}\n\
         summary  {SCRIPT} {ARABIC_TEXT}\n\
         seed     7\n\
         end      4s\n\
         raft     {HEBREW_KEY}: 3 nodes\n\
         at 1s    c1: put \"{IMAGE}\" \"{SCRIPT}\"\n\
         at 1500ms c1: put \"{HEBREW_KEY}\" 12\n\
         at 2s    c1: get \"{HEBREW_KEY}\"\n\
         at 3s    caption \"{SCRIPT}{IMAGE} {ARABIC_TEXT}\"\n\
         expect   linearizable\n"
    )
}

const FIND_INJECTIONS: &str = "const found = [...document.querySelectorAll(
        'img[src=x], [onerror], [onload], a[href^=\"javascript:\" i]')].map(element => element.outerHTML);
    for (const script of document.scripts) if (script.textContent.includes('injected')) found.push(script.outerHTML);
    if (globalThis.injected) found.push('a script has run');
    return found;";

/// Finds words rendered out of logical order, except within the user strings passed as arguments.
const FIND_MISORDERED_WORDS: &str = "const lines = new Map();
    const lineOf = (element) => {
        if (element.closest('svg')) return element.closest('text');
        while (getComputedStyle(element).display === 'inline') element = element.parentElement;
        return element;
    };
    const walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    for (let node; (node = walk.nextNode());) {
        if (node.parentElement.closest('.editor, script, style, noscript, title, .visually-hidden')) continue;
        const line = lineOf(node.parentElement);
        if (!lines.has(line)) lines.set(line, []);
        for (const word of node.data.matchAll(/[A-Za-z0-9]+|[\\u0590-\\u08ff]+/g)) {
            const range = document.createRange();
            range.setStart(node, word.index);
            range.setEnd(node, word.index + word[0].length);
            const box = range.getBoundingClientRect();
            if (box.width) lines.get(line).push({ word: word[0], box, node });
        }
    }
    const isUserText = (node) => arguments[0].some(text => text.includes(node.data.trim()) || node.data.includes(text));
    const isRtl = ({ word }) => word > '\\u0590';
    const misordered = [];
    let checkedPairs = 0;
    for (const words of lines.values()) for (let at = 1; at < words.length; at++) {
        const [before, after] = [words[at - 1], words[at]];
        if (isRtl(before) === isRtl(after)) continue;
        if (before.node === after.node && isUserText(before.node)) continue;
        if (Math.abs(before.box.top - after.box.top) > 4) continue;
        checkedPairs += 1;
        if (after.box.left < before.box.right - 1)
            misordered.push(`${after.word} before ${before.word} in ${after.node.data}`);
    }
    return [checkedPairs, misordered];";

pub(super) fn escapes_user_text(ctx: &mut TestContext<'_>) -> Result<(), String> {
    let text = hostile_scenario();
    let lab = lab::open(ctx, &text)?;
    lab.expand_section("log")?;
    // The End key jumps to the end of the run.
    lab.ctx.window.key("End")?;
    lab.wait_for("the end", |lab| Ok(lab.time_micros()? == 4_000_000))?;
    let shown = "return [document.querySelector('h1').textContent, document.title,
        document.querySelector('[data-role=caption]')?.textContent ?? '']";
    lab.wait_for("the payloads to render as text", |lab| {
        let shown = lab.ctx.window.run(shown, &[])?;
        let has = |at: usize, content: &str| {
            shown[at].as_str().is_some_and(|text| text.contains(content))
        };
        let (heading, title, caption) = (0, 1, 2);
        Ok(has(heading, IMAGE) && has(title, IMAGE) && has(caption, SCRIPT) && has(caption, IMAGE))
    })?;
    ensure_no_injection(&lab)?;
    // Open an event in the inspector.
    lab.ctx
        .window
        .run("document.querySelector('#panel-log .event button, .event button')?.click()", &[])?;
    ensure_no_injection(&lab)?;
    let user_strings = json!([
        format!("{IMAGE} {ARABIC_TEXT}"),
        format!("{SCRIPT} {ARABIC_TEXT}"),
        format!("{SCRIPT}{IMAGE} {ARABIC_TEXT}")
    ]);
    let found = lab.ctx.window.run(FIND_MISORDERED_WORDS, &[user_strings])?;
    let (checked_pairs, misordered) = (&found[0], &found[1]);
    ensure(
        checked_pairs.as_u64() > Some(3),
        format!("too few right-to-left words were rendered: {found}"),
    )?;
    ensure(*misordered == json!([]), format!("words are out of order: {misordered}"))?;
    // A bidi override is rejected and must not affect the diagnostic.
    lab.set_text("ring 3 nodes\nat 1s caption \"a\u{202e}b\"\n")?;
    let is_left_to_right = "const words = document.querySelector('.editor-problem > span')?.firstChild;
        if (!words) return false;
        const left = (at) => { const range = new Range(); range.setStart(words, at); range.setEnd(words, at + 1); return range.getBoundingClientRect().left; };
        return left(0) < left(1)";
    lab.wait_for("a left-to-right diagnostic", |lab| {
        Ok(lab.ctx.window.run(is_left_to_right, &[])? == true)
    })?;
    // The URL fragment is untrusted too, including its selection (`sel`) and time (`at`).
    for fragment in
        ["#javascript:globalThis.injected=1", &format!("#{IMAGE}&sel={IMAGE}&at={SCRIPT}")]
    {
        lab.ctx.open(fragment)?;
        lab.ctx.window.find("h1")?;
        ensure_no_injection(&lab)?;
    }
    Ok(())
}

fn ensure_no_injection(lab: &lab::LabPage<'_, '_>) -> Result<(), String> {
    let injections = lab.ctx.window.run(FIND_INJECTIONS, &[])?;
    ensure(injections == Value::Array(Vec::new()), format!("injected markup: {injections}"))
}
