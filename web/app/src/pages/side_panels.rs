//! The state of the lab page's panels. All start closed, so that the stage has the room.

use leptos::prelude::*;

use shardlab_ui::player::Player;
use shardlab_ui::widgets::preferences::{Preference, use_preference};

/// A panel that remembers being toggled by the user, but not being opened by the page.
#[derive(Clone, Copy)]
pub(super) struct PanelState {
    pub(super) is_open: RwSignal<bool>,
    /// The user's last choice, `yes` for open or `no`. Empty if they have made none.
    preference: Signal<String>,
    set_preference: WriteSignal<String>,
}

impl PanelState {
    /// A panel whose state is kept in local storage under `name`.
    pub(super) fn stored(name: &str) -> Self {
        let Preference { value: preference, set_value: set_preference } = use_preference(name);
        Self {
            is_open: RwSignal::new(preference.get_untracked() == "yes"),
            preference,
            set_preference,
        }
    }

    pub(super) fn toggle(self) {
        let is_open = !self.is_open.get_untracked();
        self.is_open.set(is_open);
        self.set_preference.set(if is_open { "yes" } else { "no" }.to_owned());
    }

    /// Also opens the panel for as long as something is selected.
    pub(super) fn open_on_selection(self, player: Player) {
        Effect::new(move || {
            let has_selection = !player.selection.with(Vec::is_empty);
            self.is_open.set(has_selection || self.preference.get_untracked() == "yes");
        });
    }
}
