//! The state of an uploaded or pasted history of client operations.
//!
//! A web worker checks the history for consistency violations. It stays alive afterwards, because
//! it holds the parsed history and answers the requests for other keys.

use js_sys::Uint8Array;
use leptos::prelude::*;
use leptos::task::spawn_local;
use shardlab_layout::history::HistoryReport;
use shardlab_layout::unit;
use shardlab_worker::history::{HistoryJob, HistoryResponse, ImportError, Selection};
use shardlab_worker::{Bytes, Request, Worker};
use wasm_bindgen_futures::JsFuture;
use web_sys::File;

const MAX_FILE_BYTES: f64 = 64_000_000.0;

/// How many of the history's operations the worker has checked.
#[derive(Clone, Copy, Default)]
pub(super) struct CheckProgress {
    pub(super) done: u32,
    pub(super) total: u32,
}

/// An imported history and its check. The default value has nothing imported.
#[derive(Clone, Copy, Default)]
pub(super) struct Import {
    /// The display name of the import. `None` if nothing is imported, in which case the panel shows
    /// the history of the running simulation.
    pub(super) name: RwSignal<Option<String>>,
    pub(super) report: RwSignal<Option<HistoryReport>>,
    pub(super) progress: RwSignal<CheckProgress>,
    /// Set once the check has finished.
    pub(super) elapsed_ms: RwSignal<Option<f64>>,
    input_error: RwSignal<Option<ImportError>>,
    /// Incremented on close, so that a file read that finishes later is ignored.
    generation: StoredValue<u32>,
    worker: Worker,
}

impl Import {
    /// Cancels the check and discards the history.
    pub(super) fn close(self) {
        self.worker.reset();
        self.generation.update_value(|generation| *generation += 1);
        self.name.set(None);
        self.report.set(None);
        self.progress.set(CheckProgress::default());
        self.elapsed_ms.set(None);
        self.input_error.set(None);
    }

    pub(super) fn is_open(self) -> bool {
        self.name.with(Option::is_some)
    }

    pub(super) fn is_checking(self) -> bool {
        self.is_open() && self.elapsed_ms.get().is_none() && self.error().is_none()
    }

    pub(super) fn error(self) -> Option<ImportError> {
        self.input_error.get().or_else(|| Some(file_error(self.worker.error()?.to_string())))
    }

    pub(super) fn open_file(self, file: File) {
        self.close();
        self.name.set(Some(file.name()));
        if file.size() > MAX_FILE_BYTES {
            let size = unit::bytes(file.size());
            return self.reject(file_error(format!("the file is too large ({size})")));
        }
        let generation = self.generation.get_value();
        spawn_local(async move {
            let contents = JsFuture::from(file.array_buffer()).await;
            if self.generation.try_get_value() != Some(generation) {
                return;
            }
            match contents {
                Ok(buffer) => self.check(Uint8Array::new(&buffer)),
                Err(_) => self.reject(file_error("the file could not be read".to_owned())),
            }
        });
    }

    pub(super) fn open_text(self, text: &str) {
        self.close();
        self.name.set(Some("Pasted history".to_owned()));
        self.check(text.as_bytes().into());
    }

    /// Asks the worker, if any, to report on another key or on only the counterexample.
    pub(super) fn select(self, selection: Selection) {
        self.worker.send(&Request::HistorySelection(selection));
    }

    fn check(self, bytes: Uint8Array) {
        // Without a `format`, the worker detects it from the contents.
        let job = HistoryJob { format: None, bytes: Bytes(bytes) };
        self.worker.start(job, move |response| match response {
            HistoryResponse::Invalid(error) => self.reject(error),
            HistoryResponse::Progress { done, total } => {
                self.progress.set(CheckProgress { done, total });
            }
            HistoryResponse::Checked { report, elapsed_ms } => {
                self.report.set(Some(report));
                self.elapsed_ms.set(Some(elapsed_ms));
            }
            HistoryResponse::Selected(report) => self.report.set(Some(report)),
        });
    }

    fn reject(self, error: ImportError) {
        self.worker.stop();
        self.input_error.set(Some(error));
    }
}

/// An error about the whole file. The view adds the final period.
fn file_error(mut message: String) -> ImportError {
    message.truncate(message.trim_end_matches('.').len());
    ImportError { location: None, message }
}
