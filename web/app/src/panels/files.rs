//! Imports the user's keys from a file, which never leaves the browser, or from a pasted list.

use leptos::html;
use leptos::prelude::*;
use leptos::task::spawn_local;
use std::cell::RefCell;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{DragEvent, Event};
use web_sys::{File, HtmlInputElement};

use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::source::lacks;
use shardlab_ui::player::fact::{Edit, FILE_KEYS_MAX, Session, csv};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::notice::{Notice, Tone};

/// Files are read in chunks to keep the page responsive.
const PIECE: f64 = 2_097_152.0;
/// Pasted keys become part of the scenario, and so must fit in its link.
const PASTED_MAX: usize = 60_000;

thread_local! {
    /// The shard key advisor's table, retained so that the lab need not ask for it again.
    pub static TABLE: RefCell<Option<File>> = const { RefCell::new(None) };
}

#[derive(Clone, Copy)]
struct Intake {
    player: Player,
    notice: RwSignal<Option<Notice>>,
    picked: StoredValue<Option<File>, LocalStorage>,
    /// Columns to choose from.
    columns: RwSignal<Vec<String>>,
    busy: RwSignal<String>,
    /// Incremented for each read; reads of an older generation stop.
    wanted: StoredValue<u32>,
}

impl Intake {
    fn new(player: Player, notice: RwSignal<Option<Notice>>) -> Self {
        Self {
            player,
            notice,
            picked: StoredValue::new_local(None),
            columns: RwSignal::new(Vec::new()),
            busy: RwSignal::new(String::new()),
            wanted: StoredValue::new(0),
        }
    }

    /// Cancels the current read and returns the next generation.
    fn stop(self) -> u32 {
        self.busy.set(String::new());
        self.wanted.update_value(|number| *number += 1);
        self.wanted.get_value()
    }

    fn tell(self, tone: Tone, words: String) {
        // A read may outlive the panel.
        self.busy.try_set(String::new());
        self.notice.try_set(Some(Notice::new(tone, words)));
    }

    /// Reads the file's header. A single-column file is imported immediately.
    fn look(self, file: File) {
        self.columns.set(Vec::new());
        if file.size() == 0.0 {
            return self.tell(
                Tone::Fault,
                format!("{} is empty: there is nothing to place.", file.name()),
            );
        }
        spawn_local(async move {
            let Some(first) = piece(&file, 0.0, 65_536.0).await else {
                return self
                    .tell(Tone::Fault, format!("{} cannot be read by this browser.", file.name()));
            };
            if self.picked.is_disposed() {
                return;
            }
            if first.iter().take(4_096).filter(|byte| **byte == 0).count() > 8 {
                return self.tell(
                    Tone::Fault,
                    format!("{} is no text: save it as CSV or plain text, in UTF-8.", file.name()),
                );
            }
            let columns = csv::headings(&first);
            // Use the column that the scenario names, if the file has it.
            let wanted = self.player.read(|session| session.column_asked(&file.name()));
            let wanted = wanted.filter(|column| !lacks(&first, column));
            let several = columns.len() > 1;
            self.picked.set_value(Some(file));
            // Keep offering the columns, so that the user can switch.
            self.columns.set(if several { columns } else { Vec::new() });
            match wanted {
                Some(column) => self.read(column),
                None if several => {}
                None => self.read("1".to_owned()),
            }
        });
    }

    /// Imports the column that `selector` identifies, by name or 1-based position.
    fn read(self, wanted: String) {
        let Some(file) = self.picked.get_value() else { return };
        let number = self.stop();
        spawn_local(async move {
            let name = file.name();
            let before = wanted.parse().unwrap_or(1_usize).saturating_sub(1);
            let mut keys = Vec::new();
            if wanted.parse::<usize>().is_err() {
                csv::push_row(&mut keys, [&wanted]);
            }
            let (mut at, mut count, mut odd) = (0.0, 0_usize, 0_usize);
            let mut column = None;
            while at < file.size() && count < FILE_KEYS_MAX {
                let Some(next) = piece(&file, at, at + PIECE).await else {
                    return self.tell(
                        Tone::Fault,
                        format!("{name} stopped being readable at {}.", unit::bytes(at)),
                    );
                };
                // The panel was closed or another file was selected.
                if self.wanted.try_get_value() != Some(number) {
                    return;
                }
                at += PIECE;
                let column = column.get_or_insert_with(|| csv::Column::new(&next, &wanted));
                let mut rest = &next[..];
                while count < FILE_KEYS_MAX
                    && let Some(cell) = column.next(&mut rest, at >= file.size())
                {
                    odd += usize::from(std::str::from_utf8(cell).is_err());
                    csv::push_row(&mut keys, std::iter::repeat_n(&[][..], before).chain([cell]));
                    count += 1;
                }
                if column.underway() as f64 > PIECE {
                    return self.tell(
                        Tone::Fault,
                        format!(
                            "{name} has a cell of more than {}: a quotation mark may be missing.",
                            unit::bytes(PIECE)
                        ),
                    );
                }
                self.busy.set(format!(
                    "Reading {name}: {} of {}, {} keys",
                    unit::bytes(at.min(file.size())),
                    unit::bytes(file.size()),
                    unit::grouped(count as u64)
                ));
            }
            if count == 0 {
                return self.tell(Tone::Fault, format!("{name} has no keys in column {wanted}."));
            }
            let mut words = format!(
                "{} keys of {name} stay in this browser; a link to this run names the file but does not carry it.",
                unit::grouped(count as u64)
            );
            if odd > 0 {
                words = format!(
                    "{words} {} of them are not UTF-8 and are placed by their bytes.",
                    unit::grouped(odd as u64)
                );
            }
            let tall = column.as_ref().and_then(csv::Column::tall);
            if let Some(row) = tall {
                words = format!(
                    "A cell in row {row} has several lines: if that is not meant, a quotation mark is missing, and keys with it. {words}"
                );
            }
            if count == FILE_KEYS_MAX {
                words = format!(
                    "{words} There are more; the first {} are used.",
                    unit::grouped(count as u64)
                );
            }
            keep(&name, &keys).await;
            if self.player.text.is_disposed() {
                return;
            }
            give(self.player, &name, &keys);
            let asked = self.player.read(|session| session.column_asked(&name));
            if asked.as_ref() != Some(&wanted) {
                self.player.rewrite(&Edit::LoadFile(&name, &wanted));
            }
            self.tell(if tall.is_some() { Tone::Fault } else { Tone::Good }, words);
        });
    }
}

/// Attaches a file to the session and seeks back to the current time.
fn give(player: Player, name: &str, bytes: &[u8]) {
    player.change(|session| {
        let now = session.goal();
        session.give_file(name, bytes);
        session.seek(now);
    });
    // The source is unchanged, but everything derived from it is stale.
    player.text.notify();
    player.nudge();
}

/// Reads the byte range `from..to`, clamped to the file size.
pub async fn piece(file: &File, from: f64, to: f64) -> Option<Vec<u8>> {
    let blob = file.slice_with_f64_and_f64(from, to.min(file.size())).ok()?;
    let buffer = JsFuture::from(blob.array_buffer()).await.ok()?;
    Some(js_sys::Uint8Array::new(&buffer).to_vec())
}

/// Writes a file to browser storage, or reads it if `bytes` is null.
async fn shelf(name: &str, bytes: &JsValue) -> Option<Vec<u8>> {
    let call = js_sys::Reflect::get(&js_sys::global(), &JsValue::from_str("shardlabFile")).ok()?;
    let call: js_sys::Function = call.dyn_into().ok()?;
    let promise = call.call2(&JsValue::NULL, &JsValue::from_str(name), bytes).ok()?;
    let found = JsFuture::from(promise.dyn_into::<js_sys::Promise>().ok()?).await.ok()?;
    found.is_object().then(|| js_sys::Uint8Array::new(&found).to_vec())
}

async fn keep(name: &str, bytes: &[u8]) {
    // If storage is unavailable, the user is asked for the file again next time.
    let _ = shelf(name, &js_sys::Uint8Array::from(bytes)).await;
}

#[component]
fn FileField(intake: Intake, label: &'static str) -> impl IntoView {
    view! {
        <label class="button small">
            {label}
            <input class="hidden-words" type="file" accept=".csv,.tsv,.txt,text/*" data-role="file"
                on:change=move |event: Event| {
                    let input = event_target::<HtmlInputElement>(&event);
                    if let Some(file) = input.files().and_then(|files| files.get(0)) {
                        intake.look(file);
                    }
                    input.set_value("");
                } />
        </label>
    }
}

/// Read progress and the column picker.
#[component]
fn ReadProgress(intake: Intake) -> impl IntoView {
    view! {
        <p role="status" data-role="reading">{move || intake.busy.get()}</p>
        <Show when=move || intake.busy.with(|busy| !busy.is_empty())>
            <div class="button-row"><Button label="Stop reading" class="small" role_name="stop-reading" on_press=move |()| { intake.stop(); } /></div>
        </Show>
        {move || {
            let columns = intake.columns.get();
            (!columns.is_empty()).then(|| view! {
                <p>"Which column has the keys?"</p>
                <div class="button-row" data-role="columns">
                    {columns.into_iter().enumerate().map(|(at, name)| {
                        // A numeric heading would be mistaken for a column position.
                        let by_name = !name.is_empty() && name.parse::<usize>().is_err() && !name.contains('"');
                        let wanted = if by_name { name.clone() } else { (at + 1).to_string() };
                        let label = if by_name { name } else { format!("Column {}", at + 1) };
                        let (file, own) = (intake.picked.get_value().map(|it| it.name()).unwrap_or_default(), wanted.clone());
                        let pressed = intake.player.watch_text(move |session| session.column_asked(&file).as_ref() == Some(&own));
                        view! { <Button label=label class="small" pressed=pressed on_press=move |()| intake.read(wanted.clone()) /> }
                    }).collect_view()}
                </div>
            })
        }}
    }
}

#[component]
pub fn Keys(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    let intake = Intake::new(player, notice);
    let list = NodeRef::<html::Textarea>::new();
    let place = move |()| {
        let Some(field) = list.get_untracked() else { return };
        let words = field.value();
        let keys: Vec<&str> = words.lines().map(str::trim).filter(|key| !key.is_empty()).collect();
        let length = |key: &&str| Some(shardlab_ui::player::fact::quoted(key)?.len() + 1);
        let Some(length) = keys.iter().map(length).sum::<Option<usize>>() else {
            let words =
                "A key with a quotation mark cannot stand in the text: give the list as a file.";
            return intake.tell(Tone::Fault, words.to_owned());
        };
        if keys.is_empty() {
            intake
                .tell(Tone::Fault, "The list is empty: write or paste one key a line.".to_owned());
        } else if length > PASTED_MAX {
            intake.tell(
                Tone::Fault,
                format!(
                    "The list has {} keys, too many for a link: give it as a file.",
                    unit::grouped(keys.len() as u64)
                ),
            );
        } else {
            player.rewrite(&Edit::LoadThese(&keys));
            intake.tell(
                Tone::Good,
                format!("{} keys stand in the text now.", unit::grouped(keys.len() as u64)),
            );
        }
    };
    view! {
        <div class="where" data-role="keys"
            on:dragover=move |event: DragEvent| event.prevent_default()
            on:drop=move |event: DragEvent| {
                event.prevent_default();
                let files = event.data_transfer().and_then(|data| data.files());
                if let Some(file) = files.and_then(|files| files.get(0)) {
                    intake.look(file);
                }
            }
        >
            <p class="quiet">"A file of keys is read here and kept by this browser alone; nothing is sent. Choose it, or drop it on these words."</p>
            <div class="button-row"><FileField intake=intake label="Choose a file" /></div>
            <ReadProgress intake=intake />
            <label class="where-field">
                "Or a list, one key a line"
                <textarea class="field pasted" rows="4" spellcheck="false" data-role="pasted" node_ref=list></textarea>
            </label>
            <div class="button-row"><Button label="Place these keys" class="small" role_name="place-these" on_press=place /></div>
        </div>
    }
}

/// Files that are absent or lack the required column. Only the imported column of a file is stored.
fn missing(session: &Session) -> Vec<String> {
    let mut names = session.missing_files();
    names.extend(session.missing_columns().into_iter().map(|(name, _)| name));
    names
}

fn why(session: &Session, name: &str) -> String {
    let is_there = !session.missing_files().iter().any(|missing| missing == name);
    match session.column_asked(name).filter(|_| is_there) {
        Some(column) => {
            format!(
                "The column {column} of {name} has not been read so far: choose the file again."
            )
        }
        None => format!(
            "This run reads its keys from {name}, a file that the link names and does not carry."
        ),
    }
}

/// Asks for a file that the scenario needs.
#[component]
pub fn Missing(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    let intake = Intake::new(player, notice);
    let missing = Memo::new(move |_| {
        player.revision.track();
        player.read(missing)
    });
    // Try the advisor's table and browser storage first.
    Effect::new(move || {
        for name in missing.get() {
            let table = TABLE.with_borrow(Clone::clone).filter(|file| file.name() == name);
            if let Some(table) = table {
                intake.look(table);
                continue;
            }
            spawn_local(async move {
                if let Some(bytes) = shelf(&name, &JsValue::NULL).await
                    && !player.text.is_disposed()
                {
                    give(player, &name, &bytes);
                }
            });
        }
    });
    view! {
        {move || missing.get().first().cloned().map(|name| view! {
            <div class="missing" role="alert" data-role="missing-file">
                <p>{player.read(|session| why(session, &name))}</p>
                <FileField intake=intake label="Choose the file" />
                <ReadProgress intake=intake />
            </div>
        })}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab::LABS;

    #[test]
    fn another_column_of_a_kept_file_is_missed() {
        let kept = b"\"user id\"\n\"ann\"\n\"bob\"\n";
        assert!(!lacks(kept, "user id") && !lacks(kept, "1"));
        assert!(lacks(kept, "tenant") && lacks(kept, "2"));
        // A column selected by position is padded with empty columns to keep that position.
        assert!(lacks(b",\"x\"\n,\"y\"\n", "1") && !lacks(b",\"x\"\n,\"y\"\n", "2"));
    }

    #[test]
    fn a_run_whose_text_names_another_column_asks_for_the_file() {
        let mut session =
            Session::open(LABS, "place jump, 4 nodes\nload file \"t.csv\" column \"id\"\n");
        assert_eq!(missing(&session), ["t.csv"]);
        session.give_file("t.csv", b"id\n1\n2\n");
        assert!(missing(&session).is_empty());
        session.edit(&session.text().replace("\"id\"", "\"user\""));
        assert_eq!(missing(&session), ["t.csv"]);
    }
}
