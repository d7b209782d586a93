//! Preferences in local storage: panel widths, theme and collapsed sections.

use codee::string::FromToStringCodec;
use leptos::prelude::*;
use leptos_use_storage::{UseStorageOptions, use_local_storage_with_options};

/// The getter and setter of a stored preference.
#[derive(Clone, Copy)]
pub struct Preference {
    /// The empty string means unset.
    pub value: Signal<String>,
    pub set_value: WriteSignal<String>,
}

/// The preference stored under `name`. If storage is unavailable, the value lives in memory.
#[must_use]
pub fn use_preference(name: &str) -> Preference {
    // Changing the layout in one browser tab must not change it in the others.
    let options = UseStorageOptions::default().listen_to_storage_changes(false);
    let (value, set_value, _) = use_local_storage_with_options::<String, FromToStringCodec>(
        format!("shardlab.{name}"),
        options,
    );
    Preference { value, set_value }
}
