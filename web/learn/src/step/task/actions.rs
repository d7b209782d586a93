//! The moves that the learner can make at the moment in view, and the list of those already made.
//!
//! Every target has a button. A move on a node can also be *armed*, after which a click on a node
//! of the picture makes it.

use leptos::prelude::*;
use shardlab_course::{Action, ActionsControl, Control, Move};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;

use super::form::Form;
use super::messages;
use crate::prose::inline;

/// The element that takes the focus when the removal of an action removes its button.
const TAKEN_ID: &str = "task-actions-taken";

/// An `actions` control, with the actions that the learner has taken.
#[derive(Clone, Copy)]
pub(super) struct Actions {
    form: Form,
    control: &'static Control,
    pub(super) rules: &'static ActionsControl,
    pub(super) player: Player,
    taken: Memo<Vec<Action<'static>>>,
    /// The move that a click on a node of the picture will make.
    armed: RwSignal<Option<&'static Move>>,
}

pub(super) fn view(
    form: Form,
    control: &'static Control,
    rules: &'static ActionsControl,
    player: Player,
) -> AnyView {
    let value = form.value(control);
    let taken = Memo::new(move |_| rules.actions(&value.get()).unwrap_or_default());
    // With a single move, a click on a node can mean only one thing.
    let only_move =
        rules.moves.first().filter(|kind| rules.moves.len() == 1 && kind.targets_node());
    let actions = Actions { form, control, rules, player, taken, armed: RwSignal::new(only_move) };
    let on_pick = Callback::new(move |node: String| actions.pick(&node));
    Effect::new(move || player.node_picker.set(actions.armed.get().map(|_| on_pick)));
    let moves = rules.moves.iter().filter(|kind| !kind.targets_message());
    let has_message_moves = rules.moves.iter().any(Move::targets_message);
    view! {
        <section class="task-actions" data-control=control.name.as_str()>
            <div class="task-control">
                <h3>{inline(&control.label)}</h3>
                <div class="task-moves">{moves.map(|kind| actions.buttons(kind)).collect_view()}</div>
                {actions.taken_list()}
                {form.error_note(control)}
            </div>
            {has_message_moves.then(|| messages::list(actions))}
        </section>
    }
    .into_any()
}

/// An action in words, such as "Crash n2 at 0.125 s".
pub(super) fn describe(action: &Action<'_>) -> String {
    let target = action.target.replace("->", "→");
    format!("{} {target} at {}", action.kind.label, unit::timestamp(action.at.0))
}

impl Actions {
    /// Makes a move at the moment in view, and pauses on its immediate effect.
    pub(super) fn take(self, kind: &'static Move, target: String) {
        self.player.pause();
        if self.player.is_at_end() {
            let message = "The run has ended. Go back to an earlier moment.";
            return self.form.refuse(self.control, message.into());
        }
        let action = Action::after(self.player.clock.get_untracked(), kind, target);
        let mut taken = self.taken.get_untracked();
        if let Err(message) = self.rules.admit(&taken, &action) {
            return self.form.refuse(self.control, message);
        }
        let moment = action.at.0;
        taken.push(action);
        self.form.set(self.control, ActionsControl::format(&taken));
        self.player.seek(moment);
    }

    /// Makes the armed move on a clicked node. The move stays armed only if it is the only one.
    fn pick(self, node: &str) {
        let Some(kind) = self.armed.get_untracked() else { return };
        match kind.listed_node(node) {
            Some(target) => self.take(kind, target.clone()),
            None => self.form.refuse(self.control, format!("Choose {}.", kind.nodes.join(" or "))),
        }
        if self.rules.moves.len() > 1 {
            self.armed.set(None);
        }
    }

    /// Removes an action and returns to the moment before it, ready for another try.
    fn remove(self, index: usize) {
        let mut taken = self.taken.get_untracked();
        if index < taken.len() {
            self.player.seek(taken.remove(index).at.0.saturating_sub(1));
            self.form.set(self.control, ActionsControl::format(&taken));
            focus(TAKEN_ID);
        }
    }

    /// Removes all actions and returns to the opening of the task.
    fn reset(self) {
        self.player.pause();
        self.player.seek(self.form.task.opens_at.0);
        self.form.set(self.control, String::new());
        focus(TAKEN_ID);
    }

    fn buttons(self, kind: &'static Move) -> AnyView {
        let label = kind.label.as_str();
        if !kind.targets_node() {
            let take = move |()| self.take(kind, String::new());
            return view! { <Button label class="small" data_role="move" on_press=take /> }
                .into_any();
        }
        let target = move |node: &'static String| {
            view! {
                <Button label=node.as_str() class="small" data_role="move"
                    on_press=move |()| self.take(kind, node.clone()) />
            }
        };
        let pressed = Signal::derive(move || self.armed.get() == Some(kind));
        let toggle = move |()| self.armed.set((!pressed.get_untracked()).then_some(kind));
        // A task's only move is always armed, so it needs no switch.
        let picker = if self.rules.moves.len() == 1 {
            view! { <small class="muted">"Or click it in the picture."</small> }.into_any()
        } else {
            view! {
                <Button label="Pick on the picture" class="small plain" data_role="arm" pressed
                    on_press=toggle />
            }
            .into_any()
        };
        view! {
            <div class="task-move" role="group" aria-label=label>
                <span>{label}</span>
                <div class="task-row">{kind.nodes.iter().map(target).collect_view()}</div>
                {picker}
            </div>
        }
        .into_any()
    }

    fn taken_list(self) -> impl IntoView {
        let count =
            move || format!("Actions used: {} of {}", self.taken.read().len(), self.rules.limit);
        let chip = move |(index, action): (usize, &Action<'_>)| {
            let text = describe(action);
            let label = format!("Remove: {text}");
            view! {
                <span class="task-action" data-role="action">
                    {text}
                    <Button label icon="cross" icon_only=true class="small plain"
                        data_role="remove-action" on_press=move |()| self.remove(index) />
                </span>
            }
            .into_any()
        };
        view! {
            <div class="task-row" id=TAKEN_ID tabindex="-1">
                <small class="muted" role="status">{count}</small>
                {move || self.taken.get().iter().enumerate().map(chip).collect_view()}
                <Show when=move || !self.taken.read().is_empty()>
                    <Button label="Start over" class="small" data_role="reset-actions"
                        on_press=move |()| self.reset() />
                </Show>
            </div>
        }
    }
}
