//! Messages between the advisor's page and its web worker.
//!
//! The page starts an [`AdviseJob`], and the worker sends a series of [`AdviseResponse`]s as its
//! results improve. A [`ShareJob`] has a single response.

use serde::{Deserialize, Serialize};
use shardlab_advisor_model::{Export, HtmlSection, KeyCandidate, Options, Source, TableDesign};
use shardlab_worker::{Bytes, Encoded, Job, Request};

/// A handle to a file. Sending one does not copy the contents.
#[derive(Clone, Serialize, Deserialize)]
pub struct FileHandle(#[serde(with = "serde_wasm_bindgen::preserve")] pub web_sys::File);

/// The place from which a job takes its input.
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

/// A message from a running [`AdviseJob`]. The last one is `Failed` or `Done`.
#[derive(Serialize, Deserialize)]
pub enum AdviseResponse {
    Progress(Progress),
    /// The page keeps `input` without decoding it, so that later jobs need not read the files.
    Parsed {
        input: Bytes,
        sources: Vec<Source>,
        options: Options,
    },
    /// Sent after the ranking and again after the simulations.
    Answer(Box<Answer>),
    /// The scenario of the recommended design, or the reason why there is none. The user need not
    /// wait for anything that follows.
    Scenario(Result<Scenario, String>),
    Failed(Failure),
    Done,
}

/// A design as a scenario for the playground.
#[derive(Clone, Serialize, Deserialize)]
pub struct Scenario {
    pub text: String,
    /// The text, encoded for a URL.
    pub link: String,
}

/// The step that a job is working on.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Progress {
    pub label: String,
    /// The share of the work that is done, from 0 to 1.
    pub fraction: f64,
}

/// The reason why a job gave up, in words for the user.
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

/// A report and its export, in the form in which the page shows them.
#[derive(Default, Serialize, Deserialize)]
pub struct Answer {
    /// The options for which this answer was computed.
    pub options: Options,
    /// The number of shards in the design, even if `options` leaves it open.
    pub shards: usize,
    /// As in the report's verdict.
    pub should_shard: Option<bool>,
    pub sections: Vec<HtmlSection>,
    /// The cost model's estimate for the recommended design.
    pub single_shard_share: Option<f64>,
    pub tables: Vec<TableChoices>,
    pub export: Export,
}

/// A table's recommended design and its alternatives.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TableChoices {
    pub design: TableDesign,
    /// The columns that the user may choose for a global index.
    pub columns: Vec<String>,
    pub keys: Vec<KeyCandidate>,
}

impl TableChoices {
    /// Whether two designs give the table the same placement, key and global indexes. The name of
    /// its group is ignored, because that can change when only other tables do.
    pub(crate) fn is_placed_like(&self, other: &Self) -> bool {
        let (this, other) = (&self.design, &other.design);
        this.placement == other.placement
            && this.key == other.key
            && this.global_indexes == other.global_indexes
    }
}

/// Encodes a parsed input and its options as a link.
#[derive(Serialize, Deserialize)]
pub struct ShareJob {
    pub input: Bytes,
    pub options: Options,
    /// Whether the user has chosen to share sampled rows and literal values.
    pub includes_values: bool,
}

impl Job for ShareJob {
    type Response = Result<ShareLink, String>;

    fn into_request(self) -> Request {
        Request::ShareAdvice(Encoded::new(&self))
    }
}

/// The result of a [`ShareJob`].
#[derive(Clone, Serialize, Deserialize)]
pub struct ShareLink {
    /// The part of the URL after the advisor's route.
    pub encoded: String,
    /// Whether the samples were reduced to fit.
    pub is_thinned: bool,
}
