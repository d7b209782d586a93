//! `shardlab merge`: combines sweep results, counting each seed once.
//!
//! A killed and retried part may leave duplicate seeds and a torn line. Runs are deterministic, so
//! duplicates must be equal; a difference indicates different engine versions.

use std::path::PathBuf;

use super::summary::{SummaryError, SweepSummary};
use crate::fs;

/// Result files could not be merged.
#[derive(Debug, thiserror::Error)]
pub enum MergeError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("{file}:{line}")]
    Parse { file: String, line: usize, source: SummaryError },
    #[error("cannot merge {file}{}{}", if earlier.is_empty() { "" } else { " with " }, earlier.join(", "))]
    Conflict { file: String, earlier: Vec<String>, source: SummaryError },
    #[error("no results to merge in {}", .0.join(", "))]
    Empty(Vec<String>),
}

enum ParsedLine {
    Complete(SweepSummary),
    /// A partial write, possibly followed by a complete record that a retry appended.
    Torn(Option<SweepSummary>),
}

impl ParsedLine {
    /// `last` marks a final line without a newline.
    fn read(bytes: &[u8], last: bool) -> Result<Self, SummaryError> {
        let error = match SweepSummary::parse_line(bytes) {
            Ok(one) => return Ok(Self::Complete(one)),
            Err(error) => error,
        };
        // A torn record still starts with a brace.
        if !bytes.starts_with(b"{") {
            return Err(error);
        }
        let starts = bytes.windows(2).enumerate().skip(1).filter(|(_, two)| two == b"{\"");
        let next = starts.filter_map(|(at, _)| SweepSummary::parse_line(&bytes[at..]).ok()).next();
        if next.is_none() && !last { Err(error) } else { Ok(Self::Torn(next)) }
    }
}

/// Returns one summary per seed and one warning per torn line.
fn read(name: &str, bytes: &[u8]) -> Result<(Vec<SweepSummary>, Vec<String>), MergeError> {
    let (mut summaries, mut torn) = (Vec::new(), Vec::new());
    let mut lines = bytes.split(|byte| *byte == b'\n').enumerate().peekable();
    while let Some((index, line)) = lines.next() {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let located = |source| MergeError::Parse { file: name.into(), line: index + 1, source };
        match ParsedLine::read(line, lines.peek().is_none()).map_err(located)? {
            ParsedLine::Complete(one) => summaries.push(one),
            ParsedLine::Torn(next) => {
                torn.push(format!("{name}:{}: skipped a truncated line", index + 1));
                summaries.extend(next);
            }
        }
    }
    Ok((summaries, torn))
}

fn merge_files(files: Vec<(String, Vec<SweepSummary>)>) -> Result<SweepSummary, MergeError> {
    let mut joined: Option<SweepSummary> = None;
    let mut before = Vec::new();
    for (name, lines) in files {
        for one in lines {
            match &mut joined {
                None => joined = Some(one),
                Some(all) => all.merge(one).map_err(|source| MergeError::Conflict {
                    file: name.clone(),
                    earlier: before.clone(),
                    source,
                })?,
            }
        }
        before.push(name);
    }
    joined.ok_or(MergeError::Empty(before))
}

/// Merges JSON Lines files and prints the summary; `Ok(false)` if a seed failed or is missing.
pub fn merge(files: &[PathBuf], json: bool) -> Result<bool, MergeError> {
    let mut summaries = Vec::new();
    for file in files {
        let name = file.display().to_string();
        let bytes = fs::read_bytes(file)?;
        let (parsed, torn) = read(&name, &bytes)?;
        torn.iter().for_each(|warning| eprintln!("{warning}"));
        summaries.push((name, parsed));
    }
    let summary = merge_files(summaries)?;
    if json {
        println!("{}", summary.json());
    } else {
        print!("{}", summary.render());
    }
    Ok(summary.all_passed() && summary.missing().is_empty())
}

#[cfg(test)]
mod tests {
    use super::super::summary::tests::line;
    use super::*;
    use crate::error::describe;

    /// Returns the summary and the number of torn lines.
    fn joined(files: &[&[u8]]) -> Result<(SweepSummary, usize), MergeError> {
        let (mut summaries, mut torn) = (Vec::new(), 0);
        for file in files {
            let (parsed, warnings) = read("part.jsonl", file)?;
            summaries.extend(parsed);
            torn += warnings.len();
        }
        Ok((SweepSummary::merge_all(summaries.into_iter().map(Ok)).unwrap(), torn))
    }

    fn file(lines: &[String]) -> Vec<u8> {
        lines.iter().flat_map(|line| format!("{line}\n").into_bytes()).collect()
    }

    #[test]
    fn retry_after_kill_between_lines_counts_once() {
        let whole = file(&[line(1, true), line(3, false)]);
        let other = file(&[line(2, true), line(4, true)]);
        let (once, _) = joined(&[&whole, &other]).unwrap();
        let killed = file(&[line(1, true)]);
        let (again, torn) = joined(&[&killed, &whole, &other]).unwrap();
        assert_eq!((again.render_counts(), torn), (once.render_counts(), 0));
        assert!(again.render().contains("1 duplicate records ignored"));
        // Without the retry, the killed part's remaining seed is missing.
        assert_eq!(joined(&[&killed, &other]).unwrap().0.missing(), [3]);
    }

    #[test]
    fn retry_after_torn_line_counts_once() {
        let [first, third] =
            [line(1, true), line(3, false)].map(|line| line.replace("\"t\"", "\"é\""));
        let whole = file(&[first.clone(), third.clone()]);
        let (once, _) = joined(&[&whole]).unwrap();
        let full = [first.as_bytes(), b"\n", third.as_bytes()].concat();
        // Truncate at every byte, including inside a UTF-8 sequence.
        for end in first.len() + 2..full.len() {
            let killed = &full[..end];
            let (alone, torn) = joined(&[killed]).unwrap();
            assert_eq!((alone.missing(), torn), (vec![2, 3, 4], 1), "killed at {end}");
            // The retry may write a new file or append.
            let appended = [killed, &whole].concat();
            for again in [joined(&[killed, &whole]).unwrap(), joined(&[&appended]).unwrap()] {
                assert_eq!(
                    (again.0.render_counts(), again.1),
                    (once.render_counts(), 1),
                    "killed at {end}"
                );
            }
        }
        // A record that lacks only its newline is complete.
        assert_eq!(joined(&[&full]).unwrap(), (once, 0));
    }

    #[test]
    fn overlapping_parts_count_once() {
        let halves = [file(&[line(1, true), line(3, true)]), file(&[line(2, true), line(4, true)])];
        let third = line(2, true).replace("[1,5]", "[2,9]");
        let (all, _) = joined(&[&halves[0], &halves[1], &file(&[third])]).unwrap();
        assert_eq!((all.seeds.len(), all.missing()), (4, vec![5, 6, 7, 8]));
    }

    #[test]
    fn corrupt_line_is_an_error() {
        let broken = [b"{\"seed\":\n".as_slice(), &file(&[line(1, true)])].concat();
        let message = describe(&joined(&[&broken]).unwrap_err());
        assert!(message.starts_with("part.jsonl:1: expected a line of"), "{message}");
        assert!(joined(&[b"title  Four shards"]).is_err());
    }

    #[test]
    fn conflict_names_the_file() {
        let of = |line: String| vec![SweepSummary::parse_line(line.as_bytes()).unwrap()];
        let other = line(2, true).replace("a1", "b2");
        let files = vec![
            ("one.jsonl".to_owned(), of(line(1, true))),
            ("two.jsonl".to_owned(), of(line(3, true))),
            ("six.jsonl".to_owned(), of(other)),
        ];
        let message = describe(&merge_files(files).unwrap_err());
        assert!(
            message.starts_with("cannot merge six.jsonl with one.jsonl, two.jsonl: the"),
            "{message}"
        );
        let message = describe(&merge_files(vec![("one.jsonl".to_owned(), vec![])]).unwrap_err());
        assert_eq!(message, "no results to merge in one.jsonl");
    }

    #[test]
    fn missing_seeds_of_a_long_range_are_counted_without_a_list() {
        let far = line(7, true).replace("[1,5]", "[1,9000000000000000000]");
        let (summary, _) = joined(&[far.as_bytes()]).unwrap();
        assert_eq!(summary.missing_count(), 8_999_999_999_999_999_998);
        assert!(
            summary.render().contains("21 and 8999999999999999978 more"),
            "{}",
            summary.render()
        );
    }
}
