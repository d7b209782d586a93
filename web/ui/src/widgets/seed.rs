//! The "new random seed" control.

use leptos::prelude::*;

use super::button::Button;
use crate::player::Player;
use crate::player::session::Edit;

/// Writes a seed from the browser's entropy source into the scenario, as an edit that can be
/// undone.
#[component]
pub fn NewSeed(
    /// The run to reseed.
    player: Player,
) -> impl IntoView {
    let reseed = move |()| match getrandom::u32() {
        Ok(seed) => player.apply_edit(&Edit::Seed(seed.into())),
        Err(error) => leptos::logging::error!("could not draw a random seed: {error}"),
    };
    view! {
        <Button label="New random seed" icon="dice" data_role="new-seed" on_press=reseed />
    }
}
