//! Imports the user's keys from a file, which never leaves the browser, or from a pasted list.
//!
//! Pasted keys are written into the scenario. A file is too large for that, so the scenario only
//! names it, as in `load file "users.csv" column "id"`. The import reads the file in chunks, keeps
//! just that column, attaches it to the session and saves it in browser storage. When a scenario
//! names a file that is not attached, `MissingFilePrompt` looks in that storage, and otherwise asks
//! the user for it.

mod key_column;
mod storage;

use leptos::html;
use leptos::prelude::*;
use leptos::task::spawn_local;
use wasm_bindgen_futures::JsFuture;
use web_sys::{DragEvent, Event};
use web_sys::{File, HtmlInputElement};

use self::key_column::{KeyColumn, format_key_count};
use self::storage::{load_file, store_file};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::key_source::lacks_column;
use shardlab_ui::player::session::{Edit, Session, csv, quoted};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::notice::{Notice, NoticeLevel};

/// Files are read in chunks to keep the page responsive.
const CHUNK_BYTES: f64 = 2_097_152.0;
/// The start of a file that is inspected for its format and column names.
const HEADER_PROBE_BYTES: f64 = 65_536.0;
/// Pasted keys become part of the scenario, which is encoded in the URL when it is shared.
const MAX_PASTED_BYTES: usize = 60_000;

/// The state of an import, from the choice of a file to the choice of its column.
#[derive(Clone, Copy)]
struct KeyImport {
    player: Player,
    notice: RwSignal<Option<Notice>>,
    file: StoredValue<Option<File>, LocalStorage>,
    /// Columns to choose from.
    columns: RwSignal<Vec<String>>,
    /// The progress message, which is empty unless a read is under way.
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
        let generation = self.cancel_read();
        self.columns.set(Vec::new());
        // The scenario names the file in quotation marks, which cannot be escaped.
        if quoted(&file.name()).is_none() {
            let message = "A file name cannot contain quotation marks. Rename the file first.";
            return self.report(NoticeLevel::Error, message.to_owned());
        }
        if file.size() == 0.0 {
            return self.report(NoticeLevel::Error, format!("{} is empty.", file.name()));
        }
        spawn_local(async move {
            let prefix = read_chunk(&file, 0.0, HEADER_PROBE_BYTES).await;
            // The panel was closed or another file was selected.
            if self.generation.try_get_value() != Some(generation) {
                return;
            }
            let Some(prefix) = prefix else {
                return self.report(NoticeLevel::Error, format!("Could not read {}.", file.name()));
            };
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
                // Wait for the user to choose a column.
                None if has_multiple => {}
                // Select the only column by its position.
                None => self.read_column("1".to_owned()),
            }
        });
    }

    /// Imports the column that `selector` identifies, by name or 1-based position.
    fn read_column(self, selector: String) {
        let Some(file) = self.file.get_value() else { return };
        let generation = self.cancel_read();
        spawn_local(async move {
            match self.extract_column(&file, &selector, generation).await {
                Ok(Some(column)) => self.finish(&file.name(), &selector, &column, generation).await,
                Ok(None) => {}
                Err(message) => self.report(NoticeLevel::Error, message),
            }
        });
    }

    /// Reads one column of the file, up to `MAX_FILE_KEYS` keys. Returns `None` if the read was
    /// cancelled, and an error message for the user if it failed.
    async fn extract_column(
        self,
        file: &File,
        selector: &str,
        generation: u32,
    ) -> Result<Option<KeyColumn>, String> {
        let name = file.name();
        let mut column = KeyColumn::new(selector);
        let mut reader: Option<csv::ColumnReader> = None;
        let mut offset = 0.0;
        while offset < file.size() && !column.is_full() {
            let chunk = read_chunk(file, offset, offset + CHUNK_BYTES).await;
            // The panel was closed or another file was selected.
            if self.generation.try_get_value() != Some(generation) {
                return Ok(None);
            }
            let Some(chunk) = chunk else {
                return Err(format!("Could not read {name} beyond {}.", unit::bytes(offset)));
            };
            offset += CHUNK_BYTES;
            let is_last_chunk = offset >= file.size();
            let reader = reader.get_or_insert_with(|| csv::ColumnReader::new(&chunk, selector));
            let mut rest = &chunk[..];
            while !column.is_full()
                && let Some(key) = reader.next(&mut rest, is_last_chunk)
            {
                column.push(key);
            }
            if reader.pending_bytes() as f64 > CHUNK_BYTES {
                return Err(format!(
                    "{name} has a field larger than {}; a closing quote may be missing.",
                    unit::bytes(CHUNK_BYTES)
                ));
            }
            self.status.set(format!(
                "Reading {name}: {} of {}, {}",
                unit::bytes(offset.min(file.size())),
                unit::bytes(file.size()),
                format_key_count(column.key_count)
            ));
        }
        if column.key_count == 0 {
            return Err(format!("{name} has no keys in column {selector}."));
        }
        column.multiline_row = reader.as_ref().and_then(csv::ColumnReader::first_multiline_row);
        Ok(Some(column))
    }

    /// Saves the column, makes the scenario load it, and tells the user.
    async fn finish(self, name: &str, selector: &str, column: &KeyColumn, generation: u32) {
        store_file(name, &column.csv).await;
        // While the file was being stored, the import may have been cancelled or replaced, or the
        // player closed. Closing only the panel disposes `generation`, but does not cancel an
        // import that has come this far.
        let is_cancelled =
            self.generation.try_get_value().is_some_and(|latest| latest != generation);
        if is_cancelled || self.player.text.is_disposed() {
            return;
        }
        attach_file(self.player, name, &column.csv);
        let configured = self.player.read(|session| session.requested_column(name));
        if configured.as_deref() != Some(selector) {
            self.player.apply_edit(&Edit::LoadFile { file: name, column: selector });
        }
        let is_suspect = column.multiline_row.is_some();
        let level = if is_suspect { NoticeLevel::Error } else { NoticeLevel::Success };
        self.report(level, column.describe(name));
    }

    /// Adds pasted keys, one per line, to the scenario.
    fn paste_keys(self, list: &str) {
        let keys: Vec<&str> = list.lines().map(str::trim).filter(|key| !key.is_empty()).collect();
        let count = format_key_count(keys.len());
        // In the scenario, each key is quoted and takes one more byte for a separator.
        let length = |key: &&str| Some(quoted(key)?.len() + 1);
        let Some(bytes) = keys.iter().map(length).sum::<Option<usize>>() else {
            let message =
                "Pasted keys cannot contain quotation marks. Import them from a file instead.";
            return self.report(NoticeLevel::Error, message.to_owned());
        };
        if keys.is_empty() {
            let message = "The list is empty. Enter one key per line.";
            return self.report(NoticeLevel::Error, message.to_owned());
        }
        if bytes > MAX_PASTED_BYTES {
            let message =
                format!("The list of {count} is too long for a link. Import a file instead.");
            return self.report(NoticeLevel::Error, message);
        }
        // A file that is still being read would replace these keys when it finishes.
        self.cancel_read();
        self.player.apply_edit(&Edit::LoadKeys(&keys));
        self.report(NoticeLevel::Success, format!("Added {count} to the scenario."));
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

/// The file that a file field's `change` event reports. The field is emptied, because choosing the
/// same file again would otherwise fire no event.
#[must_use]
pub fn take_chosen_file(event: &Event) -> Option<File> {
    let field = event_target::<HtmlInputElement>(event);
    let file = field.files().and_then(|files| files.get(0));
    field.set_value("");
    file
}

#[component]
fn FileField(import: KeyImport, label: &'static str) -> impl IntoView {
    view! {
        <label class="button small">
            {label}
            <input class="visually-hidden" type="file" accept=".csv,.tsv,.txt,text/*"
                data-role="file"
                on:change=move |event: Event| {
                    if let Some(file) = take_chosen_file(&event) {
                        import.open_file(file);
                    }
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
            <div class="button-row">
                <Button label="Cancel" class="small" data_role="cancel-import"
                    on_press=move |()| { import.cancel_read(); } />
            </div>
        </Show>
        {move || {
            let columns = import.columns.get();
            let button = |index| column_button(import, &columns, index);
            let buttons = (0..columns.len()).map(button).collect_view();
            (!columns.is_empty()).then(|| view! {
                <p>"Which column has the keys?"</p>
                <div class="button-row" data-role="columns">{buttons}</div>
            })
        }}
    }
}

/// Whether a scenario can select the column at `index` by its heading. A numeric heading would be
/// mistaken for a position, a repeated one would select its first column, and one that was not
/// UTF-8 no longer matches the file's bytes.
fn is_selectable_by_name(headings: &[String], index: usize) -> bool {
    let name = &headings[index];
    !name.is_empty()
        && name.parse::<usize>().is_err()
        && !name.contains(['"', '\n', char::REPLACEMENT_CHARACTER])
        && !headings[..index].contains(name)
}

/// The button that imports the file's column at `index`.
fn column_button(import: KeyImport, headings: &[String], index: usize) -> impl IntoView + use<> {
    let name = headings[index].clone();
    let by_name = is_selectable_by_name(headings, index);
    let selector = if by_name { name.clone() } else { (index + 1).to_string() };
    let label = if by_name { name } else { format!("Column {}", index + 1) };
    let file_name = import.file.get_value().map_or_default(|file| file.name());
    let own_selector = selector.clone();
    let pressed = import.player.watch_text(move |session| {
        session.requested_column(&file_name).as_ref() == Some(&own_selector)
    });
    let press = move |()| import.read_column(selector.clone());
    view! { <Button label=label class="small" pressed=pressed on_press=press /> }
}

#[component]
pub fn KeyImportPanel(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    let import = KeyImport::new(player, notice);
    let list = NodeRef::<html::Textarea>::new();
    let submit = move |()| {
        if let Some(field) = list.get_untracked() {
            import.paste_keys(&field.value());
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
                <textarea class="field pasted" rows="4" spellcheck="false" data-role="pasted"
                    node_ref=list></textarea>
            </label>
            <div class="button-row">
                <Button label="Place these keys" class="small" data_role="place-keys"
                    on_press=submit />
            </div>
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
    let missing = session.missing_columns().into_iter().find(|missing| missing.file == name);
    match missing.map(|missing| missing.column) {
        // Choosing the file again would import only the first column that the scenario names.
        Some(column) if session.requested_column(name).as_ref() != Some(&column) => format!(
            "Only one column of {name} can be imported. Load column {column} from a copy of the \
             file with another name."
        ),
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
                if let Some(bytes) = load_file(&name).await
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
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn stored_file_lacks_other_columns() {
        let stored = b"\"user id\"\n\"ann\"\n\"bob\"\n";
        assert!(!lacks_column(stored, "user id") && !lacks_column(stored, "1"));
        assert!(lacks_column(stored, "tenant") && lacks_column(stored, "2"));
        // A column selected by position is padded with empty columns to keep that position.
        assert!(lacks_column(b",\"x\"\n,\"y\"\n", "1") && !lacks_column(b",\"x\"\n,\"y\"\n", "2"));
    }

    #[wasm_bindgen_test]
    fn changing_column_requests_file_again() {
        let mut session =
            Session::open(LABS, "place jump, 4 nodes\nload file \"t.csv\" column \"id\"\n");
        assert_eq!(missing_inputs(&session), ["t.csv"]);
        session.add_file("t.csv", b"id\n1\n2\n");
        assert!(missing_inputs(&session).is_empty());
        session.edit(&session.text().replace("\"id\"", "\"user\""));
        assert_eq!(missing_inputs(&session), ["t.csv"]);
    }

    #[wasm_bindgen_test]
    fn second_column_of_a_file_is_refused() {
        let text = "place jump, 4 nodes\nload file \"t.csv\" column \"id\"\n\
                    load file \"t.csv\" column \"user\"\n";
        let mut session = Session::open(LABS, text);
        session.add_file("t.csv", b"id\n1\n2\n");
        assert!(missing_reason(&session, "t.csv").contains("Load column user from a copy"));
    }

    #[wasm_bindgen_test]
    fn ambiguous_headings_are_selected_by_position() {
        let headings = csv::headers(b"id,id,7,caf\xe9\n");
        let by_name = [0, 1, 2, 3].map(|index| is_selectable_by_name(&headings, index));
        assert_eq!(by_name, [true, false, false, false]);
    }
}
