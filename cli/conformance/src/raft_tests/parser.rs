//! Parser for the `datadriven` format of etcd's Raft tests. Each entry has a line with a command
//! and its arguments, optional input lines, `----`, and the expected output.

/// A syntax error in a test file.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    #[error("line {line}: expected `)`, found end of line")]
    UnclosedList { line: usize },
    #[error("line {line}: expected `----`, found end of file")]
    MissingSeparator { line: usize },
    #[error("expected at least one entry")]
    Empty,
}

#[derive(Debug, Clone)]
pub struct TestFile {
    entries: Vec<TestEntry>,
}

#[derive(Debug, Clone)]
pub(super) struct TestEntry {
    /// The line of the command, counted from 1.
    pub(super) line: usize,
    pub(super) command: String,
    /// Arguments by name, each a list.
    pub(super) arguments: Vec<(String, Vec<String>)>,
    pub(super) input: Vec<String>,
    pub(super) expected: String,
}

impl TestEntry {
    pub(super) fn argument(&self, name: &str) -> Option<&[String]> {
        let (_, values) = self.arguments.iter().find(|(known, _)| known == name)?;
        Some(values)
    }

    /// One line for failure reports: the command and arguments, then each input line after " / ".
    pub(super) fn display_summary(&self) -> String {
        let mut text = self.command.clone();
        for (name, values) in &self.arguments {
            text += &format!(" {name}=({})", values.join(","));
        }
        for line in &self.input {
            text += " / ";
            text += line;
        }
        text
    }
}

impl TestFile {
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let mut lines = text.lines().enumerate().peekable();
        let mut entries = Vec::new();
        while let Some((line_index, line)) = lines.next() {
            let line = line.trim_end();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let line_number = line_index + 1;
            let (command, arguments) = parse_command(line, line_number)?;
            let mut input = Vec::new();
            loop {
                match lines.next() {
                    Some((_, "----")) => break,
                    Some((_, line)) => input.push(line.trim_end().to_owned()),
                    None => return Err(ParseError::MissingSeparator { line: line_number }),
                }
            }
            let mut expected = String::new();
            // Output containing blank lines is enclosed in double separators.
            let double_separator = lines.next_if(|(_, line)| *line == "----").is_some();
            loop {
                match lines.next() {
                    Some((_, "----")) if double_separator => {
                        lines.next_if(|(_, line)| *line == "----");
                        break;
                    }
                    Some((_, "")) if !double_separator => break,
                    Some((_, line)) => {
                        expected += line;
                        expected.push('\n');
                    }
                    None if double_separator => {
                        return Err(ParseError::MissingSeparator { line: line_number });
                    }
                    None => break,
                }
            }
            entries.push(TestEntry { line: line_number, command, arguments, input, expected });
        }
        match entries.is_empty() {
            true => Err(ParseError::Empty),
            false => Ok(Self { entries }),
        }
    }

    pub(super) fn entries(&self) -> &[TestEntry] {
        &self.entries
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

/// A command with its arguments by name, each a list.
type Command = (String, Vec<(String, Vec<String>)>);

/// `name key=value key=(value, value)`.
fn parse_command(line: &str, line_number: usize) -> Result<Command, ParseError> {
    let (name, mut rest) = line.split_once(' ').unwrap_or((line, ""));
    let mut arguments = Vec::new();
    while !rest.trim().is_empty() {
        let (key, after) = rest.trim_start().split_once('=').unwrap_or((rest.trim(), ""));
        let (values, after) = match after.strip_prefix('(') {
            Some(list) => {
                list.split_once(')').ok_or(ParseError::UnclosedList { line: line_number })?
            }
            None => after.split_once(' ').unwrap_or((after, "")),
        };
        let values = values.split(',').map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
        arguments.push((key.to_owned(), values.collect()));
        rest = after;
    }
    Ok((name.to_owned(), arguments))
}
