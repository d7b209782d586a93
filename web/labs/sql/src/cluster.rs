//! The handle through which views read one cluster and add commands for it to the scenario.
//!
//! A view never changes the simulation directly. It inserts a line into the scenario just after the
//! playback position and lets playback run on, so that every action can be replayed and undone. If
//! the run is about to end, it is extended first.

use leptos::prelude::*;
use shardlab_lab_sql::language::command;
use shardlab_lab_sql::view::inspect::SqlClusterView;
use shardlab_lab_sql::view::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;

/// Resharding has its own client, which leaves the editor's clients free for queries.
pub(crate) const ADMIN_CLIENT: &str = "admin";
/// The simulated time that must remain for a SQL statement to finish.
pub(crate) const STATEMENT_MICROS: u64 = 1_000_000;
/// The simulated time that must remain to show the effect of any other command.
const COMMAND_MICROS: u64 = 3_000_000;

/// One SQL cluster of the scenario. Being `Copy`, it can be captured by any closure of a view.
#[derive(Clone, Copy)]
pub struct Cluster {
    pub player: Player,
    /// The cluster's index among the scenario's clusters.
    pub index: usize,
    /// The state at the playback position, refreshed a few times a second and after each edit.
    pub view: Memo<SqlClusterView>,
}

impl Cluster {
    pub(crate) fn new(player: Player, index: usize) -> Self {
        let view = Memo::new(move |_| {
            player.text.track();
            player.coarse_revision.track();
            player.read(|session| view_model::cluster(session, index)).unwrap_or_default()
        });
        Self { player, index, view }
    }

    /// Memoizes a part of the view model. A part that has just disappeared yields its default.
    pub(crate) fn select<T: Default + PartialEq + Send + Sync + 'static>(
        self,
        part: impl Fn(&SqlClusterView) -> Option<T> + Send + Sync + 'static,
    ) -> Memo<T> {
        Memo::new(move |_| {
            unsubscribe_on_cleanup();
            self.view.with(&part).unwrap_or_default()
        })
    }

    /// Runs a scenario command, such as `drain n2`, on this cluster only.
    pub(crate) fn run_command(self, command: &str) {
        let command = self.view.read_untracked().scoped_command(command);
        play_command(self.player, &command);
    }

    /// Has `client` run the SQL on this cluster only.
    pub(crate) fn run_sql(self, client: &str, text: &str) {
        let client = self.view.read_untracked().scoped_client(client);
        submit_sql(self.player, &client, text);
        self.player.play();
    }
}

/// Adds a command to the scenario and plays on to show its effect.
pub(crate) fn play_command(player: Player, command: &str) {
    inject(player, command, COMMAND_MICROS);
    player.play();
}

/// Adds the SQL to the scenario as a statement of `client`.
pub(crate) fn submit_sql(player: Player, client: &str, text: &str) {
    // Playback may be set to pause at the reply to an earlier statement, which would interrupt this
    // one.
    player.breakpoint.set(None);
    inject(player, &command::to_scenario_line(client, text), STATEMENT_MICROS);
}

/// Inserts `line` 1 µs after the playback position, so that no past event is recomputed.
fn inject(player: Player, line: &str, min_remaining_micros: u64) {
    player.reserve_time(min_remaining_micros);
    if player.read(|session| session.is_endless() && session.is_at_live_edge()) {
        // At the live edge, the session adds the microsecond itself and executes the line at once.
        player.inject_statement(line);
    } else {
        player.inject_at(player.read(Session::seek_target).0 + 1, line);
    }
}
