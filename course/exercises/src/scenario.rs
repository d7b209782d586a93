//! Builds the scenario of a test around the program that is being graded.
//!
//! A scenario embeds programs as *blocks*, between lines of triple quotes. A test's `// include`
//! lines are expanded when the exercise is parsed, except for `// include node.js`, which keeps the
//! place of the learner's program.
//!
//! Invariant: the learner's program is the whole first block, so an error's line in the block is
//! its line in the editor. The program is never searched for includes, and cannot close its block.

use serde::{Deserialize, Serialize};
use shardlab_base::text::token::{BLOCK_QUOTE, Token, tokenize};
use shardlab_lab_program::view::view_model::{line_that_closes_block, with_blocks};
use shardlab_runtime::session::{MAX_SOURCE_BYTES, with_seed};

use crate::markdown::Section;
use crate::{Files, LIBRARY_FOLDER};

const INCLUDE: &str = "// include ";
const PROGRAM_FILE: &str = "node.js";

/// One scenario that a solution must pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Test {
    pub title: String,
    /// Markdown that says what happens in the test and what it requires.
    pub description: String,
    /// Whether the test runs with many seeds. A *directed* test runs only with seed 1.
    pub is_random: bool,
    /// The scenario without a seed. Its first block stands for the program.
    template: String,
}

impl Test {
    /// Parses a section of the `exercise.md` in `folder`.
    pub(crate) fn parse(
        section: &Section<'_>,
        title: &str,
        is_random: bool,
        folder: &str,
        files: &Files,
    ) -> Result<Self, String> {
        let fence = section.only_fence("lab")?;
        let statements = Includes { folder, files, open_files: Vec::new(), included_bytes: 0 }
            .expand(fence.code.trim_start())
            .and_then(|statements| validate(&statements).map(|()| statements))
            .map_err(|message| fence.error(message))?;
        Ok(Self {
            title: title.to_owned(),
            description: section.text_without("lab"),
            is_random,
            template: format!("title    {title}\n{statements}"),
        })
    }

    /// The scenario in which the nodes run `program`. Fails if the program is too long, or if a
    /// line of it would close its block.
    pub fn scenario(&self, program: &str, seed: u64) -> Result<String, String> {
        self.replace_program(&with_seed(&self.template, seed), program)
    }

    /// Puts `program` into a scenario that was derived from this test, such as a shrunk one.
    pub fn replace_program(&self, scenario: &str, program: &str) -> Result<String, String> {
        if let Some(line) = line_that_closes_block(program) {
            return Err(format!(
                "Line {line} begins with {BLOCK_QUOTE}, which would end the program inside its \
                 scenario. Put a space in front of the quotes."
            ));
        }
        if first_block(scenario).is_none() {
            return Err("The scenario has no place for a program.".into());
        }
        with_blocks(scenario, &[program]).map_err(|error| error.text)
    }
}

fn first_block(scenario: &str) -> Option<&str> {
    tokenize(scenario).iter().flat_map(|line| &line.tokens).find_map(Token::block)
}

/// The name of the file for which `line` stands, if it is an include.
fn included_file(line: &str) -> Option<&str> {
    line.trim().strip_prefix(INCLUDE).map(str::trim)
}

/// Checks what the grader relies on. All other errors are found by running the test.
fn validate(statements: &str) -> Result<(), String> {
    let is_program = |line: &str| included_file(line) == Some(PROGRAM_FILE);
    let first_block_lines = Vec::from_iter(first_block(statements).unwrap_or_default().lines());
    let program_count = statements.lines().filter(|line| is_program(line)).count();
    if !matches!(first_block_lines[..], [only] if is_program(only)) || program_count > 1 {
        return Err(format!(
            "`{INCLUDE}{PROGRAM_FILE}` must occur once, as the only line of the first \
             `{BLOCK_QUOTE}` block, so that errors have the learner's line numbers"
        ));
    }
    let lines = tokenize(statements);
    let mut keywords = lines.iter().filter_map(|line| Some(line.tokens.first()?.raw));
    match keywords.find(|keyword| matches!(*keyword, "title" | "seed")) {
        Some(keyword) => Err(format!("remove the `{keyword}` statement, which the grader adds")),
        None => Ok(()),
    }
}

/// Expands the includes of one test. An included file may include others.
struct Includes<'f> {
    folder: &'f str,
    files: &'f Files,
    /// The paths of the files that are being expanded, outermost first.
    open_files: Vec<&'f str>,
    /// The total size of all inclusions so far. It needs a limit, because it grows exponentially if
    /// each file includes the next one twice.
    included_bytes: usize,
}

impl Includes<'_> {
    fn expand(&mut self, text: &str) -> Result<String, String> {
        let mut expanded = String::new();
        for line in text.lines() {
            match included_file(line) {
                None | Some(PROGRAM_FILE) => expanded.extend([line, "\n"]),
                Some(name) => expanded.push_str(&self.expand_file(name)?),
            }
        }
        Ok(expanded)
    }

    fn expand_file(&mut self, name: &str) -> Result<String, String> {
        let [own, shared] = [self.folder, LIBRARY_FOLDER].map(|folder| format!("{folder}/{name}"));
        let file = self.files.get_key_value(&own).or_else(|| self.files.get_key_value(&shared));
        let Some((path, text)) = file else {
            return Err(format!("cannot include `{name}`: neither {own} nor {shared} exists"));
        };
        if self.open_files.contains(&path.as_str()) {
            return Err(format!("{path} includes itself"));
        }
        if let Some(line) = line_that_closes_block(text) {
            return Err(format!("line {line} of {path} must not begin with `{BLOCK_QUOTE}`"));
        }
        self.included_bytes += text.len();
        if self.included_bytes > MAX_SOURCE_BYTES {
            return Err(format!("the included files exceed {MAX_SOURCE_BYTES} bytes at {path}"));
        }
        self.open_files.push(path);
        let expanded = self.expand(text);
        self.open_files.pop();
        expanded
    }
}
