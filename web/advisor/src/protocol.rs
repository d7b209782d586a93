//! Messages between the advisor's page and its web worker.

use serde::{Deserialize, Serialize};
use shardlab_advisor_model::{Export, KeyCandidate, Options, Source, TableDesign};
use shardlab_worker::{Bytes, Encoded, Job, Request};

/// A handle to a file. Sending one does not copy the contents.
#[derive(Clone, Serialize, Deserialize)]
pub struct FileHandle(#[serde(with = "serde_wasm_bindgen::preserve")] pub web_sys::File);

#[derive(Clone, Serialize, Deserialize)]
pub enum Origin {
    Files(Vec<FileHandle>),
    /// A share link, whose options replace those of the job.
    Link(String),
    /// The `input` of an earlier [`AdviseResponse::Parsed`].
    Parsed(Bytes),
}

/// Reads the input, ranks designs and simulates the finalists.
#[derive(Serialize, Deserialize)]
pub struct AdviseJob {
    pub origin: Origin,
    pub options: Options,
}

impl Job for AdviseJob {
    type Response = AdviseResponse;

    fn into_request(self) -> Request {
        Request::Advise(Encoded::new(&self))
    }
}

#[derive(Serialize, Deserialize)]
pub enum AdviseResponse {
    Progress(Progress),
    /// The page keeps `input` without decoding it, so that later jobs need not read the files.
    Parsed {
        input: Bytes,
        sources: Vec<Source>,
        options: Options,
    },
    /// Sent after the ranking and again after each finalist.
    Answer(Box<Answer>),
    /// The encoded scenario of the recommended design, or the reason why there is none.
    Scenario(Result<String, String>),
    Failed(Failure),
    Done,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Progress {
    pub label: String,
    pub fraction: f64,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Failure {
    /// The name of the file at fault, if there is one.
    pub file: Option<String>,
    pub message: String,
}

impl From<String> for Failure {
    fn from(message: String) -> Self {
        Self { file: None, message }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub struct Answer {
    pub options: Options,
    /// From `export::report::body`, which escapes all input.
    pub html: String,
    /// The cost model's estimate for the recommended design.
    pub single_shard_share: Option<f64>,
    pub tables: Vec<TableChoices>,
    pub export: Export,
}

/// A table's recommended design and its alternatives.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TableChoices {
    pub design: TableDesign,
    pub columns: Vec<String>,
    pub keys: Vec<KeyCandidate>,
}

/// Encodes a parsed input and its options as a link.
#[derive(Serialize, Deserialize)]
pub struct ShareJob {
    pub input: Bytes,
    pub options: Options,
    pub includes_values: bool,
}

impl Job for ShareJob {
    type Response = Result<ShareLink, String>;

    fn into_request(self) -> Request {
        Request::ShareAdvice(Encoded::new(&self))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ShareLink {
    pub encoded: String,
    /// Whether the samples were reduced to fit.
    pub is_thinned: bool,
}
