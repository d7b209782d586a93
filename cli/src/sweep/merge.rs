//! `shardlab merge`: combines the results of a sweep's parts, counting each seed once.
//!
//! Each part (see the parent module) writes one line of JSON, a record, per seed. Schedulers kill
//! and retry jobs, so the files may repeat seeds and contain a *torn*, partly written line.
//! Repeated seeds are handled by [`SweepSummary`]. This module tells torn lines, which it skips,
//! from corruption, which is an error.
//!
//! A line can be torn in two places: at the end of a file, or directly before a record that a retry
//! appended. For example, `{"seed":3,"ho{"seed":1,...}` yields the record of seed 1 and a warning.

use std::path::PathBuf;

use super::summary::{SummaryError, SweepSummary};
use crate::{fs, terminal};

/// Result files could not be merged.
#[derive(Debug, thiserror::Error)]
pub enum MergeError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("{file}:{line}")]
    Parse { file: String, line: usize, source: SummaryError },
    #[error(
        "cannot merge {file}{}{}",
        if earlier.is_empty() { "" } else { " with " },
        earlier.join(", ")
    )]
    Conflict { file: String, earlier: Vec<String>, source: SummaryError },
    #[error("no results to merge in {}", .0.join(", "))]
    Empty(Vec<String>),
}

/// A line of a result file. Each summary holds one seed.
enum ParsedLine {
    Complete(SweepSummary),
    /// A partial write, possibly followed by a complete record that a retry appended.
    Torn(Option<SweepSummary>),
}

impl ParsedLine {
    /// `is_unterminated` marks a final line without a newline.
    fn parse(bytes: &[u8], is_unterminated: bool) -> Result<Self, SummaryError> {
        let error = match SweepSummary::parse_line(bytes) {
            Ok(summary) => return Ok(Self::Complete(summary)),
            Err(error) => error,
        };
        // A torn record still starts with a brace.
        if !bytes.starts_with(b"{") {
            return Err(error);
        }
        // A retry appends directly after the torn bytes, so try each later `{"` as a record start.
        let starts = bytes.windows(2).enumerate().skip(1).filter(|(_, window)| window == b"{\"");
        let appended_record =
            starts.filter_map(|(offset, _)| SweepSummary::parse_line(&bytes[offset..]).ok()).next();
        // Otherwise only the end of the file can be torn; a bad line elsewhere is corruption.
        if appended_record.is_none() && !is_unterminated {
            Err(error)
        } else {
            Ok(Self::Torn(appended_record))
        }
    }
}

/// The contents of one result file.
struct ResultFile {
    name: String,
    /// A single-seed summary for each record.
    summaries: Vec<SweepSummary>,
    /// A warning for each torn line.
    warnings: Vec<String>,
}

fn parse_file(name: &str, bytes: &[u8]) -> Result<ResultFile, MergeError> {
    let (mut summaries, mut warnings) = (Vec::new(), Vec::new());
    let mut lines = bytes.split(|byte| *byte == b'\n').enumerate().peekable();
    while let Some((index, line)) = lines.next() {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let with_location =
            |source| MergeError::Parse { file: name.into(), line: index + 1, source };
        let is_unterminated = lines.peek().is_none();
        match ParsedLine::parse(line, is_unterminated).map_err(with_location)? {
            ParsedLine::Complete(summary) => summaries.push(summary),
            ParsedLine::Torn(appended_record) => {
                warnings.push(format!("{name}:{}: skipped a truncated line", index + 1));
                summaries.extend(appended_record);
            }
        }
    }
    Ok(ResultFile { name: name.into(), summaries, warnings })
}

fn merge_files(files: Vec<ResultFile>) -> Result<SweepSummary, MergeError> {
    let mut merged: Option<SweepSummary> = None;
    let mut earlier_files = Vec::new();
    for ResultFile { name, summaries, .. } in files {
        for summary in summaries {
            match &mut merged {
                None => merged = Some(summary),
                Some(accumulated) => {
                    accumulated.merge(summary).map_err(|source| MergeError::Conflict {
                        file: name.clone(),
                        earlier: earlier_files.clone(),
                        source,
                    })?;
                }
            }
        }
        earlier_files.push(name);
    }
    merged.ok_or(MergeError::Empty(earlier_files))
}

/// Merges JSON Lines files and prints the summary; `Ok(false)` if a seed failed or is missing.
pub fn merge(files: &[PathBuf], json: bool) -> Result<bool, MergeError> {
    let mut parsed_files = Vec::new();
    for path in files {
        let file = parse_file(&path.display().to_string(), &fs::read_bytes(path)?)?;
        file.warnings.iter().for_each(|warning| eprintln!("{warning}"));
        parsed_files.push(file);
    }
    let summary = merge_files(parsed_files)?;
    if json {
        println!("{}", terminal::printable_json(&summary.json().to_string()));
    } else {
        print!("{}", terminal::printable(&summary.render()));
    }
    Ok(summary.all_recorded_passed() && summary.first_missing_seeds().is_empty())
}

#[cfg(test)]
mod tests {
    //! `seed_record(seed, passed)` is a JSON line with the title `t`, the scenario hash `a1` and
    //! the half-open seed range `[1,5]`. Tests vary these fields by text replacement.

    use super::super::summary::tests::seed_record;
    use super::*;
    use crate::error::format_chain;

    #[derive(Debug, PartialEq)]
    struct Merged {
        summary: SweepSummary,
        torn_lines: usize,
    }

    fn merge_contents(files: &[&[u8]]) -> Result<Merged, MergeError> {
        let (mut summaries, mut torn_lines) = (Vec::new(), 0);
        for file in files {
            let parsed = parse_file("part.jsonl", file)?;
            summaries.extend(parsed.summaries);
            torn_lines += parsed.warnings.len();
        }
        let summary = SweepSummary::merge_all(summaries.into_iter().map(Ok)).unwrap();
        Ok(Merged { summary, torn_lines })
    }

    fn file(lines: &[String]) -> Vec<u8> {
        lines.iter().flat_map(|line| format!("{line}\n").into_bytes()).collect()
    }

    #[test]
    fn retry_after_kill_between_lines_counts_once() {
        let complete = file(&[seed_record(1, true), seed_record(3, false)]);
        let other = file(&[seed_record(2, true), seed_record(4, true)]);
        let baseline = merge_contents(&[&complete, &other]).unwrap().summary;
        let killed = file(&[seed_record(1, true)]);
        let Merged { summary: retried, torn_lines: torn } =
            merge_contents(&[&killed, &complete, &other]).unwrap();
        assert_eq!((retried.render_counts(), torn), (baseline.render_counts(), 0));
        assert!(retried.render().contains("1 duplicate record ignored"));
        // Without the retry, the killed part's remaining seed is missing.
        assert_eq!(merge_contents(&[&killed, &other]).unwrap().summary.first_missing_seeds(), [3]);
    }

    #[test]
    fn retry_after_torn_line_counts_once() {
        let [seed_1_line, seed_3_line] = [seed_record(1, true), seed_record(3, false)]
            .map(|line| line.replace("\"t\"", "\"é\""));
        let complete = file(&[seed_1_line.clone(), seed_3_line.clone()]);
        let baseline = merge_contents(&[&complete]).unwrap().summary;
        let without_final_newline =
            [seed_1_line.as_bytes(), b"\n", seed_3_line.as_bytes()].concat();
        // Truncate at every byte of the second line, including inside the two-byte title `é`.
        for end in seed_1_line.len() + 2..without_final_newline.len() {
            let killed = &without_final_newline[..end];
            let Merged { summary: partial, torn_lines: torn } = merge_contents(&[killed]).unwrap();
            assert_eq!(
                (partial.first_missing_seeds(), torn),
                (vec![2, 3, 4], 1),
                "killed at {end}"
            );
            // The retry may write a new file or append.
            let appended = [killed, &complete].concat();
            for Merged { summary: retried, torn_lines } in [
                merge_contents(&[killed, &complete]).unwrap(),
                merge_contents(&[&appended]).unwrap(),
            ] {
                assert_eq!(
                    (retried.render_counts(), torn_lines),
                    (baseline.render_counts(), 1),
                    "killed at {end}"
                );
            }
        }
        // A record that lacks only its newline is complete.
        assert_eq!(
            merge_contents(&[&without_final_newline]).unwrap(),
            Merged { summary: baseline, torn_lines: 0 }
        );
    }

    #[test]
    fn overlapping_parts_count_once() {
        let halves = [
            file(&[seed_record(1, true), seed_record(3, true)]),
            file(&[seed_record(2, true), seed_record(4, true)]),
        ];
        let overlapping = seed_record(2, true).replace("[1,5]", "[2,9]");
        let accumulated =
            merge_contents(&[&halves[0], &halves[1], &file(&[overlapping])]).unwrap().summary;
        assert_eq!(
            (accumulated.records_by_seed.len(), accumulated.first_missing_seeds()),
            (4, vec![5, 6, 7, 8])
        );
    }

    #[test]
    fn corrupt_line_is_an_error() {
        let corrupt = [b"{\"seed\":\n".as_slice(), &file(&[seed_record(1, true)])].concat();
        let message = format_chain(&merge_contents(&[&corrupt]).unwrap_err());
        assert!(message.starts_with("part.jsonl:1: expected a line of"), "{message}");
        // Text that is not JSON, such as a scenario, is not mistaken for a torn final line.
        assert!(merge_contents(&[b"title  Four shards"]).is_err());
    }

    #[test]
    fn conflict_names_the_file() {
        let parse = |name: &str, text: &str| parse_file(name, text.as_bytes()).unwrap();
        let other = seed_record(2, true).replace("a1", "b2");
        let files = vec![
            parse("one.jsonl", &seed_record(1, true)),
            parse("two.jsonl", &seed_record(3, true)),
            parse("six.jsonl", &other),
        ];
        let message = format_chain(&merge_files(files).unwrap_err());
        assert!(
            message.starts_with("cannot merge six.jsonl with one.jsonl, two.jsonl: the results"),
            "{message}"
        );
        let message = format_chain(&merge_files(vec![parse("one.jsonl", "")]).unwrap_err());
        assert_eq!(message, "no results to merge in one.jsonl");
    }

    #[test]
    fn counts_missing_seeds_without_enumerating_range() {
        let huge_range = seed_record(7, true).replace("[1,5]", "[1,9000000000000000000]");
        let summary = merge_contents(&[huge_range.as_bytes()]).unwrap().summary;
        assert_eq!(summary.missing_count(), 8_999_999_999_999_999_998);
        // The first 20 missing seeds are listed: 1 to 21, except 7.
        assert!(
            summary.render().contains("21 and 8999999999999999978 more"),
            "{}",
            summary.render()
        );
    }
}
