//! Runs the advisor, which recommends how to shard the user's tables, inside the web worker.
//!
//! The job loads its input, ranks the possible designs, and sends the answer and then the
//! playground's scenario. That is all that the user waits for. Afterward it places sample rows for
//! the best few designs, the *finalists*, and sends the answer again with one more row in their
//! comparison. The page cancels a job by terminating the worker.

mod read;
pub(super) mod share;

use std::collections::BTreeMap;

use shardlab::session::encode_link;
use shardlab_advisor::export::report;
use shardlab_advisor::model::{ExportFile, Input, Options, Report, Schema};
use shardlab_advisor::{Advisor, SavedDesign, simulate};
use shardlab_advisor_page::protocol::{
    AdviseJob, AdviseResponse, Answer, Failure, Origin, Progress, Scenario, TableChoices,
};
use shardlab_worker::Bytes;

use super::{respond, yield_now};

/// The two things from which the advisor computes an answer.
struct Problem {
    input: Input,
    options: Options,
}

pub(super) async fn run(job: AdviseJob) {
    match advise(job).await {
        Ok(()) => send(AdviseResponse::Done),
        Err(failure) => send(AdviseResponse::Failed(failure)),
    }
}

async fn advise(job: AdviseJob) -> Result<(), Failure> {
    let Problem { input, options } = load(job).await?;
    send_progress("Ranking designs".into(), 0.0);
    let mut advisor = Advisor::new(input, options.clone())?;
    let report = advisor.report();
    send(AdviseResponse::Answer(Box::new(answer(&advisor, &report, &options))));
    send_progress("Preparing the playground and the download".into(), 0.5);
    let scenario = simulate::scenario(&advisor, &report.candidates[0].design);
    send(AdviseResponse::Scenario(
        scenario.map(|text| Scenario { link: encode_link(&text), text }),
    ));
    while advisor.simulate_next() {
        yield_now().await;
    }
    send(AdviseResponse::Answer(Box::new(answer(&advisor, &advisor.report(), &options))));
    Ok(())
}

/// Obtains the job's input. Newly parsed input is also sent to the page, which passes it to later
/// jobs so that changing an option does not read the files again.
async fn load(job: AdviseJob) -> Result<Problem, Failure> {
    let options = job.options;
    let problem = match job.origin {
        Origin::Parsed(bytes) => return Ok(Problem { input: decode_input(&bytes)?, options }),
        Origin::Files(files) => Problem { input: read::files(&files).await?, options },
        Origin::Link(link) => share::open(&link)?,
    };
    let json = serde_json::to_vec(&problem.input).map_err(|error| error.to_string())?;
    send(AdviseResponse::Parsed {
        input: Bytes(json[..].into()),
        sources: problem.input.sources.clone(),
        options: problem.options.clone(),
    });
    Ok(problem)
}

fn decode_input(bytes: &Bytes) -> Result<Input, String> {
    serde_json::from_slice(&bytes.0.to_vec()).map_err(|error| error.to_string())
}

/// Renders the report for the page, together with the files that export its best design.
///
/// The page recognizes a stale answer by its options, so the answer carries the `requested` ones,
/// in which the number of shards may still be open.
fn answer(advisor: &Advisor, report: &Report, requested: &Options) -> Answer {
    let best = &report.candidates[0];
    let mut export = advisor.export(report);
    export.files.extend([
        ExportFile { name: "report.html".into(), text: report::html(report) },
        SavedDesign::new(advisor, &best.design).to_file(),
    ]);
    Answer {
        options: requested.clone(),
        shards: advisor.options.shards,
        should_shard: report.verdict.should_shard,
        sections: report::html_sections(report),
        single_shard_share: best.estimated.single_shard_share,
        tables: table_choices(&advisor.input.schema, report),
        export,
    }
}

/// For each table, lists its design in the best candidate and the shard keys that the user could
/// choose instead.
fn table_choices(schema: &Schema, report: &Report) -> Vec<TableChoices> {
    let mut keys_by_table = BTreeMap::<_, Vec<_>>::new();
    for candidate in &report.columns {
        keys_by_table.entry(&candidate.table).or_default().push(candidate.clone());
    }
    let tables = schema.tables.iter().zip(&report.candidates[0].design.tables);
    tables
        .map(|(table, design)| TableChoices {
            design: design.clone(),
            columns: table.columns.iter().map(|column| column.name.clone()).collect(),
            keys: keys_by_table.remove(&table.name).unwrap_or_default(),
        })
        .collect()
}

fn send(response: AdviseResponse) {
    respond::<AdviseJob>(response);
}

fn send_progress(label: String, fraction: f64) {
    send(AdviseResponse::Progress(Progress { label, fraction }));
}
