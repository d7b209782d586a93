//! The Shardlab page: the application with all labs registered.

#[cfg(target_arch = "wasm32")]
pub mod bench;
pub mod preview;
pub mod worker;

use leptos::prelude::*;
use shardlab_app::App;
use shardlab_ui::lab::Labs;
use shardlab_ui::shell;

/// All labs. Stage layers and panels appear in the order of `views`.
pub static LABS: Labs = Labs {
    engines: shardlab::LABS,
    views: &[
        &shardlab_ui_placement::BENCH,
        &shardlab_ui_ring::BENCH,
        &shardlab_ui_quorum::BENCH,
        &shardlab_ui_raft::BENCH,
        &shardlab_ui_ids::BENCH,
        &shardlab_ui_transactions::BENCH,
        &shardlab_ui_storage::BENCH,
        &shardlab_ui_sql::BENCH,
        &shardlab_ui_shards::BENCH,
        &shardlab_ui_commit::BENCH,
    ],
};

/// Mounts the application in place of the static start page.
pub fn start() {
    std::panic::set_hook(Box::new(|panic| {
        console_error_panic_hook::hook(panic);
        shell::fall(&panic.to_string());
    }));
    shardlab_ui::executor::init();
    mount_to_body(|| view! { <App labs=&LABS /> });
    if let Some(shell) = document().get_element_by_id("shell") {
        shell.remove();
    }
}
