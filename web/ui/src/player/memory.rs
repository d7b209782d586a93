//! The page's memory budget, and the gauge that a session compares with it.
//!
//! WebAssembly memory never shrinks, so its size cannot show that dropping a checkpoint has freed
//! anything. The allocator therefore counts the bytes in use. All players of the page share it.

use leptos::prelude::window;

use super::session::MemoryBudget;

const MEGABYTE: usize = 1_000_000;
/// A device with less memory than this gets the smaller budget.
const LARGE_DEVICE_GIGABYTES: f64 = 4.0;

/// Only counts, because an allocation refused at a hard limit would abort the page.
#[cfg(target_arch = "wasm32")]
#[global_allocator]
static ALLOCATOR: cap::Cap<std::alloc::System> = cap::Cap::new(std::alloc::System, usize::MAX);

/// The bytes that are allocated and not yet freed.
#[cfg(target_arch = "wasm32")]
#[must_use]
pub fn bytes_in_use() -> usize {
    ALLOCATOR.allocated()
}

/// Native builds serve only unit tests, and count nothing.
#[cfg(not(target_arch = "wasm32"))]
#[must_use]
pub fn bytes_in_use() -> usize {
    0
}

/// The budget for this device. A phone's browser ends a large tab without warning, so a run has to
/// pause much earlier there.
#[must_use]
pub fn budget() -> MemoryBudget {
    let (checkpoints, total) = if is_small_device() { (48, 500) } else { (128, 1_500) };
    MemoryBudget {
        bytes_in_use,
        checkpoint_bytes: checkpoints * MEGABYTE,
        total_bytes: total * MEGABYTE,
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
