//! Imports the user's keys from a file, which never leaves the browser, or from a pasted list.
//!
//! `Player` is the UI's handle to the simulation session, and `player.text` is the scenario source.

use leptos::html;
use leptos::prelude::*;
use leptos::task::spawn_local;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{DragEvent, Event};
use web_sys::{File, HtmlInputElement};

use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::key_source::lacks_column;
use shardlab_ui::player::session::{Edit, MAX_FILE_KEYS, Session, csv};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::notice::{Notice, NoticeLevel};

/// Files are read in chunks to keep the page responsive.
const CHUNK_BYTES: f64 = 2_097_152.0;
/// The start of a file that is inspected for its format and column names.
const HEADER_PROBE_BYTES: f64 = 65_536.0;
/// Pasted keys become part of the scenario, which is encoded in the URL when it is shared.
const MAX_PASTED_BYTES: usize = 60_000;

#[derive(Clone, Copy)]
struct KeyImport {
    player: Player,
    notice: RwSignal<Option<Notice>>,
    file: StoredValue<Option<File>, LocalStorage>,
    /// Columns to choose from.
    columns: RwSignal<Vec<String>>,
    status: RwSignal<String>,
    /// Incremented for each read; reads of an older generation stop.
    generation: StoredValue<u32>,
}

impl KeyImport {
    fn new(player: Player, notice: RwSignal<Option<Notice>>) -> Self {
        Self {
            player,
            notice,
            file: StoredValue::new_local(None),
            columns: RwSignal::new(Vec::new()),
            status: RwSignal::new(String::new()),
            generation: StoredValue::new(0),
        }
    }

    /// Cancels the current read and returns the next generation.
    fn cancel_read(self) -> u32 {
        self.status.set(String::new());
        self.generation.update_value(|generation| *generation += 1);
        self.generation.get_value()
    }

    fn report(self, level: NoticeLevel, text: String) {
        // A read may outlive the panel.
        self.status.try_set(String::new());
        self.notice.try_set(Some(Notice::new(level, text)));
    }

    /// Reads the file's header. A single-column file is imported immediately.
    fn open_file(self, file: File) {
        // A read of the previous file must not finish while the user picks a column of this one.
        self.cancel_read();
        self.columns.set(Vec::new());
        if file.size() == 0.0 {
            return self.report(NoticeLevel::Error, format!("{} is empty.", file.name()));
        }
        spawn_local(async move {
            let Some(prefix) = read_chunk(&file, 0.0, HEADER_PROBE_BYTES).await else {
                return self.report(NoticeLevel::Error, format!("Could not read {}.", file.name()));
            };
            if self.file.is_disposed() {
                return;
            }
            if looks_binary(&prefix) {
                return self.report(
                    NoticeLevel::Error,
                    format!(
                        "{} is not a text file. Save it as UTF-8 CSV or plain text.",
                        file.name()
                    ),
                );
            }
            let columns = csv::headers(&prefix);
            // Use the column that the scenario names, if the file has it.
            let selector = self.player.read(|session| session.requested_column(&file.name()));
            let selector = selector.filter(|column| !lacks_column(&prefix, column));
            let has_multiple = columns.len() > 1;
            self.file.set_value(Some(file));
            // Keep offering the columns, so that the user can switch.
            self.columns.set(if has_multiple { columns } else { Vec::new() });
            match selector {
                Some(column) => self.read_column(column),
                None if has_multiple => {}
                None => self.read_column("1".to_owned()),
            }
        });
    }

    /// Imports the column that `selector` identifies, by name or 1-based position.
    fn read_column(self, selector: String) {
        let Some(file) = self.file.get_value() else { return };
        let generation = self.cancel_read();
        spawn_local(async move {
            let name = file.name();
            // Build a CSV file of only this column, in which `selector` still finds it: a name
            // needs a header row, and a position needs empty columns in front.
            let skipped_columns = selector.parse().unwrap_or(1_usize).saturating_sub(1);
            let mut column_csv = Vec::new();
            if selector.parse::<usize>().is_err() {
                csv::push_row(&mut column_csv, [&selector]);
            }
            let (mut offset, mut key_count, mut non_utf8_count) = (0.0, 0_usize, 0_usize);
            let mut column_reader = None;
            while offset < file.size() && key_count < MAX_FILE_KEYS {
                let Some(chunk) = read_chunk(&file, offset, offset + CHUNK_BYTES).await else {
                    return self.report(
                        NoticeLevel::Error,
                        format!("Could not read {name} beyond {}.", unit::bytes(offset)),
                    );
                };
                // The panel was closed or another file was selected.
                if self.generation.try_get_value() != Some(generation) {
                    return;
                }
                offset += CHUNK_BYTES;
                let column_reader =
                    column_reader.get_or_insert_with(|| csv::ColumnReader::new(&chunk, &selector));
                let mut rest = &chunk[..];
                while key_count < MAX_FILE_KEYS
                    && let Some(cell) = column_reader
                        .next(&mut rest, /* is_last_chunk */ offset >= file.size())
                {
                    non_utf8_count += usize::from(std::str::from_utf8(cell).is_err());
                    csv::push_row(
                        &mut column_csv,
                        std::iter::repeat_n(&[][..], skipped_columns).chain([cell]),
                    );
                    key_count += 1;
                }
                if column_reader.pending_bytes() as f64 > CHUNK_BYTES {
                    return self.report(
                        NoticeLevel::Error,
                        format!(
                            "{name} has a field larger than {}; a closing quote may be missing.",
                            unit::bytes(CHUNK_BYTES)
                        ),
                    );
                }
                self.status.set(format!(
                    "Reading {name}: {} of {}, {} keys",
                    unit::bytes(offset.min(file.size())),
                    unit::bytes(file.size()),
                    unit::with_commas(key_count as u64)
                ));
            }
            if key_count == 0 {
                return self.report(
                    NoticeLevel::Error,
                    format!("{name} has no keys in column {selector}."),
                );
            }
            let mut text = format!(
                "Imported {} keys from {name}. They stay in this browser; shared links contain \
                 only the file name.",
                unit::with_commas(key_count as u64)
            );
            if non_utf8_count > 0 {
                text = format!(
                    "{text} {} of them are not UTF-8 and are placed by their bytes.",
                    unit::with_commas(non_utf8_count as u64)
                );
            }
            let multiline_row =
                column_reader.as_ref().and_then(csv::ColumnReader::first_multiline_row);
            if let Some(row) = multiline_row {
                text = format!(
                    "A field in row {row} spans several lines. If this is unintended, a closing \
                     quote is missing and some keys were skipped. {text}"
                );
            }
            if key_count == MAX_FILE_KEYS {
                text = format!(
                    "{text} Only the first {} keys are used.",
                    unit::with_commas(key_count as u64)
                );
            }
            store_file(&name, &column_csv).await;
            // While the file was being stored, the import may have been cancelled or replaced, or
            // the player closed.
            let is_cancelled = self.generation.try_get_value().is_some_and(|now| now != generation);
            if is_cancelled || self.player.text.is_disposed() {
                return;
            }
            attach_file(self.player, &name, &column_csv);
            let configured = self.player.read(|session| session.requested_column(&name));
            if configured.as_ref() != Some(&selector) {
                self.player.apply_edit(&Edit::LoadFile { file: &name, column: &selector });
            }
            self.report(
                if multiline_row.is_some() { NoticeLevel::Error } else { NoticeLevel::Success },
                text,
            );
        });
    }
}

/// Attaches a file to the session, which restarts the run, and restores the playback position.
fn attach_file(player: Player, name: &str, bytes: &[u8]) {
    player.mutate(|session| {
        let playback_time = session.seek_target();
        session.add_file(name, bytes);
        session.seek(playback_time);
    });
    // The source is unchanged, but everything derived from it is stale.
    player.text.notify();
    // The animation frame loop computes the restarted run.
    player.request_frames();
}

/// Whether the start of a file has too many NUL bytes to be UTF-8 text.
#[must_use]
fn looks_binary(bytes: &[u8]) -> bool {
    const PREFIX_BYTES: usize = 4_096;
    const MAX_NUL_BYTES: usize = 8;
    bytes.iter().take(PREFIX_BYTES).filter(|byte| **byte == 0).count() > MAX_NUL_BYTES
}

/// Reads the byte range `from..to`, clamped to the file size.
pub async fn read_chunk(file: &File, from: f64, to: f64) -> Option<Vec<u8>> {
    let blob = file.slice_with_f64_and_f64(from, to.min(file.size())).ok()?;
    let buffer = JsFuture::from(blob.array_buffer()).await.ok()?;
    Some(js_sys::Uint8Array::new(&buffer).to_vec())
}

/// Writes a file to browser storage, or reads it if `bytes` is null. Calls `shardlabFile`, which
/// `static/load.mjs` defines.
async fn access_stored_file(name: &str, bytes: &JsValue) -> Option<Vec<u8>> {
    let function =
        js_sys::Reflect::get(&js_sys::global(), &JsValue::from_str("shardlabFile")).ok()?;
    let function: js_sys::Function = function.dyn_into().ok()?;
    let promise = function.call2(&JsValue::NULL, &JsValue::from_str(name), bytes).ok()?;
    let found = JsFuture::from(promise.dyn_into::<js_sys::Promise>().ok()?).await.ok()?;
    found.is_object().then(|| js_sys::Uint8Array::new(&found).to_vec())
}

async fn store_file(name: &str, bytes: &[u8]) {
    // If storage is unavailable, the user is asked for the file again next time.
    let _ = access_stored_file(name, &js_sys::Uint8Array::from(bytes)).await;
}

#[component]
fn FileField(import: KeyImport, label: &'static str) -> impl IntoView {
    view! {
        <label class="button small">
            {label}
            <input class="visually-hidden" type="file" accept=".csv,.tsv,.txt,text/*" data-role="file"
                on:change=move |event: Event| {
                    let input = event_target::<HtmlInputElement>(&event);
                    if let Some(file) = input.files().and_then(|files| files.get(0)) {
                        import.open_file(file);
                    }
                    // Otherwise, choosing the same file again would fire no `change` event.
                    input.set_value("");
                } />
        </label>
    }
}

/// Read progress and the column picker.
#[component]
fn ReadProgress(import: KeyImport) -> impl IntoView {
    view! {
        <p role="status" data-role="import-progress">{move || import.status.get()}</p>
        <Show when=move || import.status.with(|status| !status.is_empty())>
            <div class="button-row"><Button label="Cancel" class="small" data_role="cancel-import" on_press=move |()| { import.cancel_read(); } /></div>
        </Show>
        {move || {
            let columns = import.columns.get();
            (!columns.is_empty()).then(|| view! {
                <p>"Which column has the keys?"</p>
                <div class="button-row" data-role="columns">
                    {columns.into_iter().enumerate().map(|(index, name)| {
                        // A numeric heading would be mistaken for a column position.
                        let by_name = !name.is_empty() && name.parse::<usize>().is_err() && !name.contains('"');
                        let selector = if by_name { name.clone() } else { (index + 1).to_string() };
                        let label = if by_name { name } else { format!("Column {}", index + 1) };
                        let (file, own_selector) = (import.file.get_value().map(|it| it.name()).unwrap_or_default(), selector.clone());
                        let pressed = import.player.watch_text(move |session| session.requested_column(&file).as_ref() == Some(&own_selector));
                        view! { <Button label=label class="small" pressed=pressed on_press=move |()| import.read_column(selector.clone()) /> }
                    }).collect_view()}
                </div>
            })
        }}
    }
}

#[component]
pub fn KeyImportPanel(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    let import = KeyImport::new(player, notice);
    let list = NodeRef::<html::Textarea>::new();
    let submit = move |()| {
        let Some(field) = list.get_untracked() else { return };
        let text = field.value();
        let keys: Vec<&str> = text.lines().map(str::trim).filter(|key| !key.is_empty()).collect();
        // In the scenario, each key is quoted and takes one more byte for a separator.
        let length = |key: &&str| Some(shardlab_ui::player::session::quoted(key)?.len() + 1);
        let Some(length) = keys.iter().map(length).sum::<Option<usize>>() else {
            let text =
                "Pasted keys cannot contain quotation marks. Import them from a file instead.";
            return import.report(NoticeLevel::Error, text.to_owned());
        };
        if keys.is_empty() {
            import.report(
                NoticeLevel::Error,
                "The list is empty. Enter one key per line.".to_owned(),
            );
        } else if length > MAX_PASTED_BYTES {
            import.report(
                NoticeLevel::Error,
                format!(
                    "{} keys are too many for a link. Import them from a file instead.",
                    unit::with_commas(keys.len() as u64)
                ),
            );
        } else {
            player.apply_edit(&Edit::LoadKeys(&keys));
            import.report(
                NoticeLevel::Success,
                format!("Added {} keys to the scenario.", unit::with_commas(keys.len() as u64)),
            );
        }
    };
    view! {
        <div class="lookup" data-role="keys"
            on:dragover=move |event: DragEvent| event.prevent_default()
            on:drop=move |event: DragEvent| {
                event.prevent_default();
                let files = event.data_transfer().and_then(|data| data.files());
                if let Some(file) = files.and_then(|files| files.get(0)) {
                    import.open_file(file);
                }
            }
        >
            <p class="muted">"Choose a file of keys or drop it here. It is stored in your \
             browser and never uploaded."</p>
            <div class="button-row"><FileField import=import label="Choose a file" /></div>
            <ReadProgress import=import />
            <label class="lookup-field">
                "Or paste keys, one per line"
                <textarea class="field pasted" rows="4" spellcheck="false" data-role="pasted" node_ref=list></textarea>
            </label>
            <div class="button-row"><Button label="Place these keys" class="small" data_role="place-keys" on_press=submit /></div>
        </div>
    }
}

/// Files that are absent or lack the required column. Only the imported column of a file is stored.
fn missing_inputs(session: &Session) -> Vec<String> {
    let mut names = session.missing_files();
    names.extend(session.missing_columns().into_iter().map(|missing| missing.file));
    names
}

fn missing_reason(session: &Session, name: &str) -> String {
    let is_attached = !session.missing_files().iter().any(|missing| missing == name);
    match session.requested_column(name).filter(|_| is_attached) {
        Some(column) => {
            format!("Column {column} of {name} has not been imported. Choose the file again.")
        }
        None => format!("This scenario loads keys from {name}, which is not included in the link."),
    }
}

/// Asks for a file that the scenario needs.
#[component]
pub fn MissingFilePrompt(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    let import = KeyImport::new(player, notice);
    let missing = Memo::new(move |_| {
        // `revision` changes whenever the session's state does.
        player.revision.track();
        player.read(missing_inputs)
    });
    // Try browser storage first.
    Effect::new(move || {
        for name in missing.get() {
            spawn_local(async move {
                if let Some(bytes) = access_stored_file(&name, &JsValue::NULL).await
                    && !player.text.is_disposed()
                {
                    attach_file(player, &name, &bytes);
                }
            });
        }
    });
    view! {
        {move || missing.get().first().cloned().map(|name| view! {
            <div class="missing" role="alert" data-role="missing-file">
                <p>{player.read(|session| missing_reason(session, &name))}</p>
                <FileField import=import label="Choose the file" />
                <ReadProgress import=import />
            </div>
        })}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab::LABS;

    #[test]
    fn stored_file_lacks_other_columns() {
        let stored = b"\"user id\"\n\"ann\"\n\"bob\"\n";
        assert!(!lacks_column(stored, "user id") && !lacks_column(stored, "1"));
        assert!(lacks_column(stored, "tenant") && lacks_column(stored, "2"));
        // A column selected by position is padded with empty columns to keep that position.
        assert!(lacks_column(b",\"x\"\n,\"y\"\n", "1") && !lacks_column(b",\"x\"\n,\"y\"\n", "2"));
    }

    #[test]
    fn changing_column_requests_file_again() {
        let mut session =
            Session::open(LABS, "place jump, 4 nodes\nload file \"t.csv\" column \"id\"\n");
        assert_eq!(missing_inputs(&session), ["t.csv"]);
        session.add_file("t.csv", b"id\n1\n2\n");
        assert!(missing_inputs(&session).is_empty());
        session.edit(&session.text().replace("\"id\"", "\"user\""));
        assert_eq!(missing_inputs(&session), ["t.csv"]);
    }
}
