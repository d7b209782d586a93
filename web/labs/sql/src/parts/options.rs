//! The fields for the options of a part. Repeatable options form an ordered list.

use leptos::prelude::*;
use shardlab_builder::parts::{Part, PartChange};
use shardlab_lab_sql::parts::{OptionHelp, PartKind};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;

use super::form::Editor;

type OptionDoc = (&'static str, &'static str);

#[derive(Clone, Copy)]
pub(super) struct Options {
    pub(super) player: Player,
    /// The part's position among the parts of the scenario.
    pub(super) index: usize,
    pub(super) kind: &'static PartKind,
    pub(super) part: Memo<Part>,
}

impl Options {
    /// The option that can repeat, followed by those that qualify each occurrence.
    fn repeated(self) -> &'static [&'static str] {
        match self.kind.command.keyword {
            "saga" => &["step", "undo", "wait"],
            "consumer" => &["apply"],
            "egress" => &["to"],
            "salt" | "copy" => &["key"],
            _ => &[],
        }
    }

    pub(super) fn fields(self) -> AnyView {
        let field = |doc: &OptionDoc| match self.repeated().iter().position(|it| *it == doc.0) {
            None => Some(self.field(*doc, None)),
            Some(0) => Some(self.list()),
            Some(_) => None,
        };
        self.kind.options.iter().filter_map(field).collect_view().into_any()
    }

    /// Ends in an empty group, which adds an occurrence.
    fn list(self) -> AnyView {
        let count = Memo::new(move |_| self.part.read().groups(self.repeated()).len());
        let each = move || 0..=count.get();
        view! { <For each=each key=Clone::clone children=move |nth: usize| self.group(nth, count) /> }.into_any()
    }

    fn group(self, nth: usize, count: Memo<usize>) -> AnyView {
        let (editor, words) = (Editor::new(self.player), self.repeated());
        let fields = move |words: &[&str]| {
            let docs = self.kind.options.iter().filter(|doc| words.contains(&doc.0));
            Vec::from_iter(docs.map(|doc| self.field(*doc, Some(nth))))
        };
        let move_up =
            move |()| _ = self.regroup(editor, |groups| groups.swap(nth.saturating_sub(1), nth));
        let remove = move |()| _ = self.regroup(editor, |groups| drop(groups.remove(nth)));
        let (exists, is_first) = (move || nth < count.get(), nth == 0);
        view! {
            <div class="part-group" role="group" aria-label=format!("{} {}", words[0], nth + 1)>
                {fields(&words[..1])}
                <Show when=exists>
                    {fields(&words[1..])}
                    <div class="button-row">
                        <Button label="Move up" class="small" data_role="option-up" disabled=is_first on_press=move_up />
                        <Button label="Delete" class="small" data_role="option-delete" on_press=remove />
                    </div>
                </Show>
                {editor.feedback()}
            </div>
        }
        .into_any()
    }

    fn regroup(self, editor: Editor, edit: impl FnOnce(&mut Vec<Vec<usize>>)) -> bool {
        let order = self.part.get_untracked().regroup(self.repeated(), edit);
        editor.change(self.index, PartChange::Arrange(&order))
    }

    fn position(self, part: &Part, word: &str, group: Option<usize>) -> Option<usize> {
        let has_word = |position: &usize| part.options[*position].0 == word;
        match group {
            Some(nth) => part.groups(self.repeated()).get(nth)?.iter().copied().rfind(has_word),
            None => (0..part.options.len()).rfind(has_word),
        }
    }

    fn set(self, editor: Editor, word: &str, group: Option<usize>, option: Option<&str>) -> bool {
        let part = self.part.get_untracked();
        let head = group.and_then(|_| self.position(&part, self.repeated()[0], group));
        let change = match (self.position(&part, word, group), option, group.zip(head)) {
            (Some(position), Some(option), _) => PartChange::SetOption(position, option),
            (None, Some(option), Some((_, head))) => PartChange::InsertAfter(head, option),
            (None, Some(option), None) => PartChange::SetOption(part.options.len(), option),
            // Clearing a step removes its qualifiers, which would otherwise pass to another step.
            (Some(position), None, Some((nth, head))) => {
                return self.regroup(editor, |groups| {
                    groups[nth].retain(|it| position != head && *it != position);
                });
            }
            (position, None, _) => PartChange::RemoveOption(position.unwrap_or(part.options.len())),
        };
        editor.change(self.index, change)
    }

    fn field(self, doc @ (word, _): OptionDoc, group: Option<usize>) -> AnyView {
        let editor = Editor::new(self.player);
        let OptionHelp { description, example } = PartKind::split_doc(doc);
        let current = Memo::new(move |_| {
            self.part
                .with(|part| self.position(part, word, group).map(|it| part.options[it].1.clone()))
        });
        let label = move || match group.filter(|_| self.repeated()[0] == word) {
            Some(_) if current.read().is_none() => format!("add “{word}”"),
            Some(nth) => format!("{word} #{}", nth + 1),
            None => word.replace('-', " ").replace("ttl", "TTL"),
        };
        let control =
            control(word, example, current, move |option| self.set(editor, word, group, option));
        let hint = (group.unwrap_or(0) == 0).then(|| description.replace('`', ""));
        view! {
            <label class="builder-control part-option" data-control=word><span>{label}</span>{control}<small>{hint}</small></label>
            {editor.feedback()}
        }
        .into_any()
    }
}

/// `set` receives the whole option, or `None` to remove it, and returns whether that was valid.
fn control(
    word: &'static str,
    example: &str,
    current: Memo<Option<String>>,
    set: impl Fn(Option<&str>) -> bool + Copy + Send + Sync + 'static,
) -> AnyView {
    let value = move || current.get().unwrap_or_default();
    let on_text = move |event| {
        let value = event_target_value(&event);
        set((!value.trim().is_empty()).then_some(&format!("{word} {}", value.trim())));
    };
    let on_toggle = move |event: web_sys::MouseEvent| {
        if !set(event_target_checked(&event).then_some(word)) {
            event.prevent_default();
        }
    };
    let placeholder = format!("e.g. {}", example.trim_start_matches(word).trim());
    if example == word {
        view! { <input type="checkbox" prop:checked=move || current.read().is_some() on:click=on_toggle /> }.into_any()
    } else if example.contains('"') {
        view! { <textarea class="field" rows="3" spellcheck="false" placeholder=placeholder prop:value=value on:change=on_text></textarea> }.into_any()
    } else {
        view! { <input class="field" autocapitalize="off" placeholder=placeholder prop:value=value on:change=on_text /> }.into_any()
    }
}
