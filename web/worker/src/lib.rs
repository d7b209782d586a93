//! The messages of the web worker, and the client that views use to run jobs in it.
//!
//! A worker loads the same wasm module as the page. The first message gives `static/worker.js`
//! the module's URLs, and every later one is a [`Request`]. The worker replies with a stream of
//! `Result<Job::Response, String>`. The jobs are implemented in `shardlab-web`, which has the labs.

mod client;
pub mod compare;
pub mod dry_run;
pub mod grade;
pub mod history;
pub mod load_test;
pub mod parameter_sweep;
pub mod shrink;
pub mod summarize;
pub mod sweep;

use std::rc::Rc;

use js_sys::Uint8Array;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use shardlab_runtime::session::key_source::Files;
use wasm_bindgen::JsValue;

pub use client::{Worker, WorkerError};

/// A request that starts a job.
pub trait Job {
    /// The progress reports and results of the job.
    type Response: Serialize + DeserializeOwned;

    /// The error shown where workers cannot be created, such as in a sandboxed frame.
    const UNAVAILABLE_MESSAGE: &str = "This feature requires web workers, which are unavailable.";

    /// Wraps the job for sending.
    fn into_request(self) -> Request;
}

/// A message from the page to the worker.
#[derive(Serialize, Deserialize)]
pub enum Request {
    /// Runs a scenario with many seeds.
    Sweep(sweep::SweepJob),
    /// Minimizes a failing scenario.
    Shrink(shrink::ShrinkJob),
    /// Measures variants of a scenario.
    ParameterSweep(parameter_sweep::ParameterSweepJob),
    /// Runs one side of a what-if.
    Summarize(summarize::SummarizeJob),
    /// Like `Summarize`, and also profiles the run's SQL statements.
    Profile(summarize::SummarizeJob),
    /// Writes a scenario for the tables that this text defines.
    OwnTables(String),
    /// Simulates a capacity plan.
    LoadTest(load_test::LoadTestJob),
    /// Compares placement strategies.
    Compare(compare::CompareJob),
    /// Previews a slow SQL statement, so that it does not block the page's main thread.
    DryRun(dry_run::DryRunJob),
    /// Finds a sharding design.
    Advise(Encoded),
    /// Encodes the advisor's input as a link.
    ShareAdvice(Encoded),
    /// Grades an answer to a task of the course.
    Grade(grade::GradeJob),
    /// Grades a program for an exercise of the course.
    GradeProgram(Encoded),
    /// Checks an imported history.
    History(history::HistoryJob),
    /// Selects another part of the history that this worker has checked.
    HistorySelection(history::Selection),
}

/// Serializes a message. 64-bit integers become `BigInt`s, so that seeds stay exact.
#[must_use]
pub fn encode(message: &impl Serialize) -> JsValue {
    let serializer =
        serde_wasm_bindgen::Serializer::new().serialize_large_number_types_as_bigints(true);
    message.serialize(&serializer).expect("messages contain only plain data")
}

/// A job that a lazily loaded page defines, so that its types stay out of the first download.
#[derive(Serialize, Deserialize)]
pub struct Encoded(#[serde(with = "serde_wasm_bindgen::preserve")] JsValue);

impl Encoded {
    #[must_use]
    pub fn new(job: &impl Serialize) -> Self {
        Self(encode(job))
    }

    #[must_use]
    pub fn decode<J: DeserializeOwned>(self) -> J {
        serde_wasm_bindgen::from_value(self.0).expect("the page and the worker are one build")
    }
}

/// Bytes that are sent as one typed array instead of an array of numbers.
#[derive(Clone, Serialize, Deserialize)]
pub struct Bytes(#[serde(with = "serde_wasm_bindgen::preserve")] pub Uint8Array);

/// The names and contents of the files from which a scenario loads keys.
#[derive(Serialize, Deserialize)]
pub struct Attachments(Vec<(String, Bytes)>);

impl Attachments {
    /// Copies the files out of wasm memory.
    #[must_use]
    pub fn new(files: &Files) -> Self {
        Self(files.iter().map(|(name, bytes)| (name.clone(), Bytes(bytes[..].into()))).collect())
    }

    /// Copies the files into wasm memory.
    #[must_use]
    pub fn into_files(self) -> Rc<Files> {
        Rc::new(self.0.into_iter().map(|(name, bytes)| (name, bytes.0.to_vec().into())).collect())
    }
}
