//! The page object for the lab screen, on which a scenario is edited and played.

use super::{TestContext, ensure};

/// A test's context, with helpers that operate the page on which a scenario runs.
pub(super) struct LabPage<'a, 'b> {
    pub(super) ctx: &'a mut TestContext<'b>,
}

impl LabPage<'_, '_> {
    pub(super) fn wait_until_open(&self) -> Result<(), String> {
        self.ctx.window.find(".lab [data-role='clock']")?;
        // The page's panels mount from zero-delay timers that are already queued, so they have all
        // mounted once a new timer fires.
        self.ctx
            .window
            .run_async("await new Promise(resolve => setTimeout(resolve))", &[])
            .map(drop)
    }

    pub(super) fn time_micros(&self) -> Result<u64, String> {
        let script = "return document.querySelector('[data-role=clock]').dataset.at";
        let at = self.ctx.window.run(script, &[])?;
        at.as_str()
            .and_then(|at| at.parse().ok())
            .ok_or_else(|| format!("invalid clock value: {at}"))
    }

    /// The text in the editor.
    pub(super) fn scenario_text(&self) -> Result<String, String> {
        let text =
            self.ctx.window.run("return document.querySelector('.editor-field').value", &[])?;
        Ok(text.as_str().unwrap_or_default().to_owned())
    }

    pub(super) fn is_playing(&self) -> Result<bool, String> {
        let script = "return document.querySelector('[data-role=play]').ariaLabel === 'Pause'";
        Ok(self.ctx.window.run(script, &[])? == true)
    }

    pub(super) fn pause(&self) -> Result<(), String> {
        self.wait_for("playback to pause", |lab| {
            if !lab.is_playing()? {
                return Ok(true);
            }
            lab.ctx.window.click("[data-role='play']")?;
            Ok(!lab.is_playing()?)
        })
    }

    pub(super) fn rewind(&self) -> Result<(), String> {
        self.pause()?;
        self.ctx.window.click("[data-role='to-start']")?;
        self.wait_for("the start", |lab| Ok(lab.time_micros()? == 0))
    }

    /// Clicks a machine's column and waits for the panel with its details.
    pub(super) fn select_node(&self, node: &str) -> Result<(), String> {
        self.ctx.window.click_center(&format!(
            ".lab [data-role='machine'][data-node='{node}'] .picture-box"
        ))?;
        self.ctx.window.find(&format!("[data-role='node-panel'][data-node='{node}']")).map(drop)
    }

    /// Crashes a node with the fault bar, which resumes playback.
    pub(super) fn crash(&self, node: &str) -> Result<(), String> {
        self.ctx.window.click("[data-role=fault-crash]")?;
        self.ctx.window.click(&format!("[data-role=fault-target][data-target='{node}']"))
    }

    /// Crashes the first machine that leads a group, once there is one.
    pub(super) fn crash_leader(&self) -> Result<(), String> {
        self.ctx.window.click("[data-role=fault-crash]")?;
        self.ctx.window.click("[data-role=fault-target][data-leader]")
    }

    /// `crashed`, or else the state that the lab gives the node, such as `leader`.
    pub(super) fn node_state(&self, node: &str) -> Result<String, String> {
        let script = "const box = document.querySelector(`.lab [data-node='${arguments[0]}']`);
            return box?.matches('.down') ? 'crashed' : box?.dataset.state";
        let state = self.ctx.window.run(script, &[node.into()])?;
        Ok(state.as_str().unwrap_or_default().to_owned())
    }

    pub(super) fn set_text(&self, text: &str) -> Result<(), String> {
        let script = "const field = document.querySelector('.editor-field');
            field.focus(); field.value = arguments[0];
            field.dispatchEvent(new Event('input', { bubbles: true }));";
        self.ctx.window.run(script, &[text.into()]).map(drop)
    }

    pub(super) fn notice_contains(&self, expected: &str) -> Result<bool, String> {
        let script = "return document.querySelector('[data-role=notice]').textContent";
        let output = self.ctx.window.run(script, &[])?;
        Ok(output.as_str().is_some_and(|output| output.contains(expected)))
    }

    pub(super) fn wait_for(
        &self,
        description: &str,
        condition: impl Fn(&Self) -> Result<bool, String>,
    ) -> Result<(), String> {
        self.ctx.window.wait(description, || Ok(condition(self)?.then_some(())))
    }

    pub(super) fn wait_for_text(&self, selector: &str, expected: &str) -> Result<(), String> {
        let script = "return [...document.querySelectorAll(arguments[0])].some(it => it.textContent.includes(arguments[1]))";
        self.wait_for(expected, |lab| {
            Ok(lab.ctx.window.run(script, &[selector.into(), expected.into()])? == true)
        })
    }

    /// Moves the focus to a control, and presses a key.
    pub(super) fn focus_and_press(&self, selector: &str, key: &str) -> Result<(), String> {
        self.ctx.window.find(selector)?;
        self.ctx.window.run("document.querySelector(arguments[0]).focus()", &[selector.into()])?;
        self.ctx.window.key(key)
    }

    pub(super) fn wait_for_scenario_text(&self, expected: &str) -> Result<(), String> {
        let result = self.wait_for(&format!("{expected:?} in the text"), |lab| {
            Ok(lab.scenario_text()?.contains(expected))
        });
        result.map_err(|error| format!("{error}; the text is {:?}", self.scenario_text()))
    }

    pub(super) fn expand_section(&self, name: &str) -> Result<(), String> {
        let head = format!("[data-role='section-{name}'] .collapsible-head button");
        let script = "const head = document.querySelector(arguments[0]);
            if (head.getAttribute('aria-expanded') === 'false') head.click();";
        self.ctx.window.run(script, &[head.into()]).map(drop)
    }
}

/// Opens a scenario, paused at time zero.
pub(super) fn open<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    text: &str,
) -> Result<LabPage<'a, 'b>, String> {
    // A scenario that compares clusters would otherwise open on its result charts, not its nodes.
    open_with_params(ctx, text, "&view=nodes")
}

pub(super) fn open_with_params<'a, 'b>(
    ctx: &'a mut TestContext<'b>,
    text: &str,
    params: &str,
) -> Result<LabPage<'a, 'b>, String> {
    let link = shardlab::session::encode_link(text);
    ctx.open(&format!("#{link}&at=0{params}"))?;
    let lab = LabPage { ctx };
    lab.wait_until_open()?;
    lab.rewind()?;
    ensure(
        lab.scenario_text()?.trim() == text.trim(),
        "the editor does not show the linked scenario",
    )?;
    Ok(lab)
}
