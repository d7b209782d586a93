//! The page's memory budget, and the gauge that a session compares with it.
//!
//! WebAssembly memory never shrinks, so its size cannot show that dropping a checkpoint has freed
//! anything. The allocator therefore counts the bytes in use. All players of the page share it.

use std::cell::Cell;

use leptos::prelude::*;

use super::Player;
use super::session::{MemoryBudget, Session};

const MEGABYTE: usize = 1_000_000;
/// A device with less memory than this gets the smaller budget.
const LARGE_DEVICE_GIGABYTES: f64 = 4.0;

/// Only counts, because an allocation refused at a hard limit would abort the page.
#[global_allocator]
static ALLOCATOR: cap::Cap<std::alloc::System> = cap::Cap::new(std::alloc::System, usize::MAX);

/// The bytes that are allocated and not yet freed.
#[must_use]
pub fn bytes_in_use() -> usize {
    ALLOCATOR.allocated()
}

/// The budget for this device. A phone's browser ends a large tab without warning, so a run has to
/// pause much earlier there.
#[must_use]
pub fn budget() -> MemoryBudget {
    let (checkpoint_megabytes, total_megabytes) =
        if is_small_device() { (48, 500) } else { (80, 1_500) };
    MemoryBudget {
        bytes_in_use,
        checkpoint_bytes: checkpoint_megabytes * MEGABYTE,
        total_bytes: total_megabytes * MEGABYTE,
    }
}

/// Only Chromium reports the device's memory, so a touch screen also counts as a small device.
fn is_small_device() -> bool {
    let reported = js_sys::Reflect::get(&window().navigator(), &"deviceMemory".into());
    let gigabytes = reported.ok().and_then(|value| value.as_f64());
    let touch_screen = window().match_media("(pointer: coarse)").ok().flatten();
    gigabytes.is_some_and(|gigabytes| gigabytes < LARGE_DEVICE_GIGABYTES)
        || touch_screen.is_some_and(|query| query.matches())
}

thread_local! {
    static MEASURED_PLAYER: Cell<Option<Player>> = const { Cell::new(None) };
}

/// Chooses the player whose session [`take_measured_session`] returns.
pub fn set_measured_player(player: Player) {
    MEASURED_PLAYER.set(Some(player));
}

/// Takes the run away from the page, so that a test can free its parts and measure each. The page
/// is left with an unstarted run of the same scenario. `None` if no run is open.
#[must_use]
pub fn take_measured_session() -> Option<Session> {
    let player = MEASURED_PLAYER.get()?;
    player.session.try_update_value(|session| {
        let unstarted = session.open_sibling(session.text());
        std::mem::replace(session, unstarted)
    })
}
