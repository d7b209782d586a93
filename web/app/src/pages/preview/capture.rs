//! Mounts a paused stage for the preview generator (`tests/src/previews`) to record.
//!
//! The generator drives a browser through the methods that `Capture` exports to JavaScript. For
//! each card of the gallery, it stores the stage's markup, the verdict, and the trace hash by which
//! a test detects a stale preview.

use std::any::Any;

use leptos::prelude::*;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Session, Time};
use wasm_bindgen::prelude::*;
use web_sys::HtmlElement;

use super::CardVerdict;
use crate::lab::stage::Stage;
use crate::panels::verdicts;

const EVENTS_PER_STEP: u32 = 100_000;

/// A mounted stage of a completed run. Dropping it (`free()` in JavaScript) unmounts the stage.
#[wasm_bindgen]
pub struct Capture {
    player: Player,
    _mounted: Box<dyn Any>,
    _owner: Owner,
}

impl Capture {
    /// Mounts a card's small stage at a representative time.
    #[must_use]
    pub fn mount(labs: &'static Labs, parent: HtmlElement, scenario: &str) -> Self {
        let owner = Owner::new();
        let (player, mounted) = owner.with(|| {
            provide_context(labs);
            let player = Player::open(labs, scenario);
            player.mutate(|session| {
                // Replace the player's session with one that never yields or halts on slow events.
                *session = Session::open(labs.simulation_registry, scenario);
                while !session.compute(EVENTS_PER_STEP) {}
                session.seek(card_time(labs, session));
            });
            let stage = move || view! { <Stage player thumbnail=true /> };
            (player, leptos::mount::mount_to(parent, stage))
        });
        Self { player, _mounted: Box::new(mounted), _owner: owner }
    }
}

#[wasm_bindgen]
impl Capture {
    /// The trace hash, in hexadecimal.
    #[must_use]
    pub fn trace(&self) -> String {
        format!("{:016x}", self.player.read(Session::trace_hash))
    }

    /// The verdict for the card, or `undefined` if the run measures nothing.
    pub fn verdict(&self) -> Result<JsValue, JsValue> {
        Ok(serde_wasm_bindgen::to_value(&self.player.read(card_verdict))?)
    }
}

/// The time that a card shows. Labs with a `sheet` (an HTML panel instead of an SVG drawing)
/// accumulate results, so they are shown at the end. Other clusters have usually recovered by then,
/// so they are shown halfway between the first fault and the next.
fn card_time(labs: &Labs, session: &Session) -> Time {
    let end = session.end();
    if labs.used_by(session).any(|lab| lab.sheet.is_some()) {
        return end;
    }
    let faults = session.lanes().faults;
    let fault_after = |time| {
        faults.iter().map(|fault| fault.at).find(|fault_time| *fault_time > time).unwrap_or(end)
    };
    let first = fault_after(Time::ZERO);
    Time(first.0.midpoint(fault_after(first).0))
}

fn card_verdict(session: &Session) -> Option<CardVerdict> {
    let all_verdicts = session.verdicts();
    let finding = verdicts::highlights(verdicts::findings(session)).into_iter().next()?;
    let style = verdicts::outcome_style(finding.verdict.outcome());
    let hit_resource_limit = session.truncation().is_some();
    Some(CardVerdict {
        class: style.class.to_owned(),
        sign: style.symbol.to_owned(),
        sentence: finding.sentence,
        summary: verdicts::summary(&all_verdicts, hit_resource_limit),
    })
}
