//! The advisor's inputs: schemas, statistics, query logs, its own share links and `design.json`.

use shardlab::sql::routing::{Tally, TransactionLog};
use shardlab_advisor::export::report;
use shardlab_advisor::input::{Reader, redact};
use shardlab_advisor::model::{Input, Options, Target};
use shardlab_advisor::{Advisor, SavedDesign};
use shardlab_record::AcceptedFindings;

use crate::{File, files};

/// A small prime, so that chunks end in the middle of lines, characters and gzip's fields.
const CHUNK_BYTES: usize = 61;

/// Reading files does not depend on how they are divided into chunks. The result can be redacted
/// and sent as JSON, as it is for a share link.
pub fn log(input: &[u8]) {
    let files = files(input);
    let whole = read(&files, usize::MAX);
    assert_eq!(read(&files, CHUNK_BYTES).ok().as_ref(), whole.as_ref().ok());
    if let Ok(input) = whole {
        let json = serde_json::to_vec(&redact(&input)).expect("an input can be serialized");
        serde_json::from_slice::<Input>(&json).expect("an input can be deserialized");
    }
}

fn read(files: &[File<'_>], chunk_bytes: usize) -> Result<Input, String> {
    let mut reader = Reader::default();
    for file in files {
        reader.begin_file(file.name);
        file.bytes.chunks(chunk_bytes).try_for_each(|chunk| reader.push(chunk))?;
        reader.end_file()?;
    }
    reader.finish()
}

/// The advisor either refuses a schema and its workload, or recommends a design for them.
///
/// The input has one of three forms: the JSON of a share link, a `design.json` followed by parts
/// that are statements to route, or files as for [`log`].
pub fn advice(input: &[u8]) {
    let parts = crate::parts(input);
    if let Ok((problem, options)) = serde_json::from_slice(input) {
        advise(problem, options);
    } else if let Ok(design) = serde_json::from_slice(parts[0]) {
        route(design, &parts[1..]);
    } else if let Ok(problem) = read(&files(input), usize::MAX) {
        // The length selects the database system, so that the fuzzer reaches all of them.
        let target = Target::ALL[input.len() % Target::ALL.len()];
        advise(problem, Options { target, ..Options::default() });
    }
}

/// Does what the page does, and checks that the advisor can read the design that it saves.
fn advise(input: Input, options: Options) {
    let Ok(mut advisor) = Advisor::new(input, options) else { return };
    advisor.simulate_next();
    let answer = advisor.report();
    drop((report::html(&answer), report::text(&answer), advisor.export(&answer)));
    let saved = SavedDesign::new(&advisor, &answer.candidates[0].design).to_file();
    let saved: SavedDesign = serde_json::from_str(&saved.text).expect("a saved design is valid");
    saved.into_routed().expect("a saved design is consistent");
}

/// Does what `shardlab record --design` does. Each part is also read as accepted findings.
fn route(design: SavedDesign, parts: &[&[u8]]) {
    let Ok(design) = design.into_routed() else { return };
    let (mut tally, mut transaction) = (Tally::default(), TransactionLog::default());
    let arguments = ["1".to_owned(), "'a'".to_owned()];
    for text in parts.iter().filter_map(|part| str::from_utf8(part).ok()) {
        drop(AcceptedFindings::parse(text));
        if let Ok(shape) = design.schema.analyze(text) {
            tally.add_statement(&mut transaction, &design.router(), text, &shape, &arguments);
        }
    }
    tally.add_transaction(&transaction);
}
