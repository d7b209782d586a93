//! The keyboard shortcuts of the lab page.
//!
//! `handle_key` applies the shortcuts that concern only the player, such as seeking. For those that
//! change the page around it, it returns a `PageCommand`. The fault bar handles its own keys.

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::KeyboardEvent;

use crate::lab::timeline::axis_end;
use crate::panels::caption::{Direction, seek_adjacent_caption};
use shardlab_ui::player::session::Role;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::keyboard::Shortcut;

/// The keys and the description of each shortcut, for the help dialog.
#[must_use]
pub fn help_entries() -> Vec<Shortcut> {
    vec![
        Shortcut::new("Space", "Play or pause"),
        Shortcut::new(". ,", "Step one event forward or back"),
        Shortcut::new("M", "Step to the next message"),
        Shortcut::new("→ ←", "Seek by 1% of the run; with Shift, by 10%"),
        Shortcut::new("N P", "Next or previous timeline marker"),
        Shortcut::new("< >", "Previous or next caption"),
        Shortcut::new("Home End", "Go to the start, or to the end or live edge"),
        Shortcut::new("[ ]", "Slower, faster"),
        Shortcut::new("1 … 9", "Select a machine, or aim a fault at it"),
        Shortcut::new("A", "Add a machine"),
        Shortcut::new("C", "Crash or restart a machine"),
        Shortcut::new("X", "Partition the network"),
        Shortcut::new("D", "Slow down a machine"),
        Shortcut::new("W", "Skew a clock"),
        Shortcut::new("H", "Heal all faults"),
        Shortcut::new("O", "Remove a machine from a key placement"),
        Shortcut::new("G", "Change a weight in a key placement"),
        Shortcut::new("L", "Decommission the selected node"),
        Shortcut::new("Ctrl+Z Ctrl+Y", "Undo or redo an edit"),
        Shortcut::new("B", "What if: repeat the run with a change"),
        Shortcut::new("E", "Focus the editor"),
        Shortcut::new("S", "Copy a link to this moment"),
        Shortcut::new("Tab Enter", "Move the focus on the stage; inspect the focused item"),
        Shortcut::new("T", "Toggle the message diagram"),
        Shortcut::new("V", "Toggle the client history"),
        Shortcut::new("R", "Toggle the results"),
        Shortcut::new("Esc", "Deselect, close, or cancel a seek or a fault tool"),
        Shortcut::new("?", "Show keyboard shortcuts"),
    ]
}

/// A shortcut that the page handles, rather than the player.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PageCommand {
    ToggleHelp,
    ToggleMessages,
    ToggleHistory,
    ToggleResults,
    OpenWhatIf,
    /// Copy a link.
    Share,
    FocusEditor,
    /// Close the shortcut help and dismiss the page's notification.
    Close,
}

/// Whether the key was pressed in an element that matches the CSS `selector`.
fn target_matches(event: &KeyboardEvent, selector: &str) -> bool {
    let element = event.target().and_then(|target| target.dyn_into::<web_sys::Element>().ok());
    element.is_some_and(|element| element.matches(selector).unwrap_or(false))
}

/// Whether the key belongs to a form field, and so is no shortcut.
///
/// A slider or menu keeps the focus after a change, which is just when the user wants Undo. Each
/// therefore claims only the keys that it can use.
pub(crate) fn is_typing(event: &KeyboardEvent) -> bool {
    if target_matches(event, "input[type=range]") {
        let is_character = event.key().chars().count() == 1;
        return !is_character;
    }
    if target_matches(event, "select") {
        return !event.ctrl_key() && !event.meta_key();
    }
    target_matches(event, "textarea, input")
}

/// Applies a player shortcut, or returns the command for the page to handle.
pub fn handle_key(player: Player, event: &KeyboardEvent) -> Option<PageCommand> {
    if is_typing(event) || event.alt_key() {
        return None;
    }
    let key = event.key();
    if event.ctrl_key() || event.meta_key() {
        match key.as_str() {
            "z" | "Z" if event.shift_key() => player.redo(),
            "z" | "Z" => player.undo(),
            "y" | "Y" => player.redo(),
            _ => return None,
        }
        event.prevent_default();
        return None;
    }
    // These keys activate a focused button or link.
    if matches!(key.as_str(), " " | "Enter") && target_matches(event, "button, a, summary") {
        return None;
    }
    let end = player.read(axis_end);
    let step = if event.shift_key() { end / 10 } else { end / 100 }.max(1);
    // Start from the target of any unfinished seek, so that repeated key presses add up.
    let now = player.read(|session| session.seek_target().0);
    match key.as_str() {
        " " | "k" | "K" => player.toggle_playback(),
        "." => player.step_event(),
        "," => player.step_back(),
        ">" => seek_adjacent_caption(player, Direction::Forward),
        "<" => seek_adjacent_caption(player, Direction::Backward),
        "m" | "M" => player.step_message(),
        "ArrowRight" => player.seek(now + step),
        "ArrowLeft" => player.seek(now.saturating_sub(step)),
        "Home" => player.seek(0),
        "End" => player.go_to_end(),
        "[" => player.adjust_speed(-1),
        "]" => player.adjust_speed(1),
        "n" | "N" => jump_to_marker(player, now, Direction::Forward),
        "p" | "P" => jump_to_marker(player, now, Direction::Backward),
        "l" | "L" => act_on_selected(player, |name| format!("leave {name}")),
        "b" | "B" => return Some(PageCommand::OpenWhatIf),
        "e" | "E" => return Some(PageCommand::FocusEditor),
        "s" | "S" => return Some(PageCommand::Share),
        "t" | "T" => return Some(PageCommand::ToggleMessages),
        "v" | "V" => return Some(PageCommand::ToggleHistory),
        "r" | "R" => return Some(PageCommand::ToggleResults),
        "?" => return Some(PageCommand::ToggleHelp),
        "Escape" => {
            // Cancel a seek in progress, but not the initial setup of the run.
            let is_seeking = player
                .read(|session| session.startup_progress().is_none() && session.has_pending_work());
            if is_seeking {
                player.cancel_pending_work();
            }
            player.clear_selection();
            return Some(PageCommand::Close);
        }
        digit if digit.len() == 1 && digit.as_bytes()[0].is_ascii_digit() => {
            select_nth_node(player, digit);
        }
        _ => return None,
    }
    event.prevent_default();
    None
}

/// Seeks to the next or previous fault, protocol event or caption in the timeline's lanes.
fn jump_to_marker(player: Player, now: u64, direction: Direction) {
    let target = player.timeline_lanes.with_untracked(|lanes| {
        let marks = lanes.faults.iter().chain(&lanes.protocol_events).chain(&lanes.captions);
        let times = marks.map(|mark| mark.at.0);
        match direction {
            Direction::Forward => times.filter(|time| *time > now).min(),
            Direction::Backward => times.filter(|time| *time < now).max(),
        }
    });
    if let Some(time) = target {
        player.pause();
        player.seek(time);
    }
}

pub(crate) fn selected_node(player: Player) -> Option<String> {
    player.selection.with_untracked(|selected| {
        selected.iter().find_map(|item| {
            if let SelectedItem::Node(name) = item { Some(name.clone()) } else { None }
        })
    })
}

fn act_on_selected(player: Player, statement: impl Fn(&str) -> String) {
    if let Some(name) = selected_node(player) {
        player.inject_statement(&statement(&name));
    }
}

/// Toggles the selection of a data node, counting from 1. The digit 0 matches none.
fn select_nth_node(player: Player, digit: &str) {
    let ordinal: usize = digit.parse().unwrap_or(0);
    let Some(index) = ordinal.checked_sub(1) else { return };
    let name = player.snapshot.with_untracked(|snapshot| {
        let nodes = snapshot.nodes.iter();
        let mut data_nodes = nodes
            .filter(|node| matches!(node.role, Role::Storage | Role::Replica | Role::IdGenerator));
        data_nodes.nth(index).map(|node| node.name.clone())
    });
    if let Some(name) = name {
        let extend_selection = false;
        player.toggle_selection(SelectedItem::Node(name), extend_selection);
    }
}
