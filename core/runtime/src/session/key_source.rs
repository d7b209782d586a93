//! Produces the keys of `load` statements, which store data in a cluster before the run begins.
//!
//! A load takes its keys from a pattern such as `user:{n}`, from an inline list, or from a column
//! of a CSV file. There can be millions, so [`LoadCursor`] reads them one at a time without
//! allocating, and can be put aside while the page renders.
//!
//! The module also looks up a node's region and rack, which are the other input to key placement.

use crate::client::pattern::KeyPattern;
use crate::scenario::{LoadSource, LoadSpec, Scenario};
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::csv::{ColumnReader, column_of};
use shardlab_placement::failure_domain::FailureDomain;
use shardlab_placement::keys::{KeySet, KeySetBuilder};
use shardlab_storage::Key;

/// Input file contents by name.
pub type Files = BTreeMap<String, Rc<[u8]>>;

/// The budget of keys that all `load file` statements of a cluster share. Further keys are ignored.
pub const MAX_FILE_KEYS: usize = 2_000_000;

/// Tells the streaming `ColumnReader` that no more input follows.
const IS_LAST_CHUNK: bool = true;

/// All keys of one load, in order. A pattern such as `user:{n}` yields one key per number.
/// A file yields at most `MAX_FILE_KEYS`, and none if it is missing.
pub fn keys<'l>(
    load: &'l LoadSpec,
    files: &'l Files,
) -> Box<dyn Iterator<Item = Cow<'l, [u8]>> + 'l> {
    match &load.source {
        LoadSource::Pattern(text) => {
            let pattern = KeyPattern::new(text, load.count);
            let numbers = 0..u64::from(load.count);
            Box::new(
                numbers.map(move |number| Cow::<[u8]>::Owned(pattern.text(number).into_bytes())),
            )
        }
        LoadSource::List(keys) => Box::new(keys.iter().map(|key| Cow::Borrowed(key.as_bytes()))),
        LoadSource::File { name, column } => {
            let cells = files.get(name).map(|bytes| column_of(bytes, column));
            Box::new(cells.into_iter().flatten().take(MAX_FILE_KEYS).map(Cow::<[u8]>::Owned))
        }
    }
}

/// The assumed length of a row of an input file, for estimating how many keys the file has.
const ESTIMATED_ROW_BYTES: u64 = 12;

/// The number of keys that a load yields, estimated without reading its file.
#[must_use]
pub fn estimate_key_count(load: &LoadSpec, files: &Files) -> u64 {
    match &load.source {
        LoadSource::Pattern(_) => u64::from(load.count),
        LoadSource::List(keys) => keys.len() as u64,
        // A file has one key per row.
        LoadSource::File { name, .. } => {
            files.get(name).map_or(0, |file| file.len() as u64 / ESTIMATED_ROW_BYTES)
        }
    }
}

/// Approximate number of evenly spaced rows sampled from a large file.
const TARGET_SAMPLE_ROWS: usize = 20_000;

/// The bytes that reading a sample is assumed to consume, which need not be skipped.
const BYTES_PER_SAMPLE: usize = 64;

/// Samples, from every file that `loads` read, the keys that simulated clients will request.
/// Duplicates are kept, so that a key is requested as often as it occurs. Empty without files.
pub fn sample_file_keys(loads: &[&LoadSpec], files: &Files) -> Vec<Key> {
    let mut rows = Vec::new();
    for load in loads {
        let LoadSource::File { name, column } = &load.source else { continue };
        let Some(bytes) = files.get(name) else { continue };
        let mut reader = ColumnReader::new(bytes, column);
        let mut rest = &bytes[..];
        // Bytes to skip between samples. Reading resumes at the next row boundary.
        let skip_bytes = (bytes.len() / TARGET_SAMPLE_ROWS).saturating_sub(BYTES_PER_SAMPLE);
        // Cells that end at or before this offset are parsed, but not sampled.
        let mut skip_until = 0;
        while let Some(cell) = reader.next(&mut rest, IS_LAST_CHUNK) {
            if bytes.len() - rest.len() <= skip_until {
                continue;
            }
            if rows.len() == MAX_FILE_KEYS {
                return rows;
            }
            rows.push(Key::new(&String::from_utf8_lossy(cell)));
            if skip_bytes > 0 {
                let next = rest.iter().skip(skip_bytes).position(|byte| *byte == b'\n');
                let Some(next) = next else { break };
                let (skipped, after) = rest.split_at(skip_bytes + next + 1);
                if skipped.contains(&b'"') {
                    // The line break may lie inside a quoted cell, which only parsing can tell.
                    skip_until = bytes.len() - after.len();
                } else {
                    reader.begin_row();
                    rest = after;
                }
            }
        }
    }
    rows
}

/// A key that a `load` statement yields.
#[derive(Clone, Copy, Debug)]
pub struct LoadedKey<'k> {
    /// The position of the statement among the cursor's loads.
    pub load_index: usize,
    /// The position of the key within that load.
    pub key_index: usize,
    /// The position of the key among the keys of all files, or `None` if it is not from a file.
    pub file_key_index: Option<usize>,
    pub bytes: &'k [u8],
}

/// A resumable position in the keys of several loads.
#[derive(Clone, Debug, Default)]
pub struct LoadCursor {
    /// Index of the current load.
    load: usize,
    /// The number of keys read from the current load.
    keys_read: usize,
    /// The number of keys read from files, over all loads so far.
    file_keys_read: usize,
    /// Whether the files have more than `MAX_FILE_KEYS` keys.
    exceeds_file_limit: bool,
    /// `None` until the current load has been opened.
    reader: Option<LoadReader>,
    /// Holds the latest key of a pattern or file.
    key_buffer: Vec<u8>,
}

impl LoadCursor {
    /// Returns `None` after the last key of the last load. Every call must pass the same `loads`.
    pub fn next<'c>(&'c mut self, loads: &[&'c LoadSpec], files: &Files) -> Option<LoadedKey<'c>> {
        loop {
            let load = *loads.get(self.load)?;
            let reader = self.reader.get_or_insert_with(|| LoadReader::new(load, files));
            let found = match (reader, &load.source) {
                (LoadReader::Pattern(pattern), _) if self.keys_read < load.count as usize => {
                    self.key_buffer.clear();
                    pattern.write(self.keys_read as u64, &mut self.key_buffer);
                    true
                }
                (LoadReader::List, LoadSource::List(keys)) => self.keys_read < keys.len(),
                (LoadReader::File { bytes, offset, column }, _) => {
                    self.key_buffer.clear();
                    let mut rest = &bytes[*offset..];
                    let cell = column.next(&mut rest, IS_LAST_CHUNK);
                    let found = cell.is_some();
                    if let Some(cell) = cell {
                        self.key_buffer.extend_from_slice(cell);
                    }
                    *offset = bytes.len() - rest.len();
                    self.exceeds_file_limit |= found && self.file_keys_read >= MAX_FILE_KEYS;
                    found && !self.exceeds_file_limit
                }
                // The file is missing, or the pattern has yielded all of its keys.
                _ => false,
            };
            if found {
                break;
            }
            self.skip_load();
        }
        let (load_index, key_index) = (self.load, self.keys_read);
        self.keys_read += 1;
        let is_from_file = matches!(loads[load_index].source, LoadSource::File { .. });
        let file_key_index = is_from_file.then_some(self.file_keys_read);
        self.file_keys_read += usize::from(is_from_file);
        let bytes = match &loads[load_index].source {
            LoadSource::List(keys) => keys[key_index].as_bytes(),
            LoadSource::Pattern(_) | LoadSource::File { .. } => &self.key_buffer[..],
        };
        Some(LoadedKey { load_index, key_index, file_key_index, bytes })
    }

    /// Abandons the remaining keys of the current load, and moves on to the next.
    pub fn skip_load(&mut self) {
        self.load += 1;
        self.keys_read = 0;
        self.reader = None;
    }
}

/// The state that a cursor needs to read one kind of source.
#[derive(Clone, Debug)]
enum LoadReader {
    Pattern(KeyPattern),
    List,
    /// A file that has not been supplied, which yields no keys.
    MissingFile,
    /// A CSV file, read up to byte `offset`.
    File {
        bytes: Rc<[u8]>,
        offset: usize,
        column: Box<ColumnReader>,
    },
}

impl LoadReader {
    fn new(load: &LoadSpec, files: &Files) -> Self {
        match &load.source {
            LoadSource::Pattern(text) => Self::Pattern(KeyPattern::new(text, load.count)),
            LoadSource::List(_) => Self::List,
            LoadSource::File { name, column } => match files.get(name) {
                Some(bytes) => Self::File {
                    bytes: bytes.clone(),
                    offset: 0,
                    column: Box::new(ColumnReader::new(bytes, column)),
                },
                None => Self::MissingFile,
            },
        }
    }
}

/// Builds a `KeySet` incrementally.
#[derive(Clone, Debug, Default)]
pub struct KeyCollector {
    set: KeySetBuilder,
    cursor: LoadCursor,
}

impl KeyCollector {
    #[must_use]
    pub fn count(&self) -> usize {
        self.set.len()
    }

    /// Collects up to `max_keys` more keys. Returns the set once the loads are exhausted.
    pub fn step(&mut self, loads: &[&LoadSpec], files: &Files, max_keys: usize) -> Option<KeySet> {
        for _ in 0..max_keys {
            let Some(key) = self.cursor.next(loads, files) else {
                if self.cursor.exceeds_file_limit {
                    self.set.mark_truncated();
                }
                return Some(core::mem::take(&mut self.set).finish());
            };
            if !self.set.push(key.bytes) {
                // The key would exceed the set's byte limit, so drop the rest of this load.
                self.cursor.skip_load();
            }
        }
        None
    }
}

/// The loads that apply to `cluster`.
#[must_use]
pub fn loads_of<'s>(scenario: &'s Scenario, cluster: &str) -> Vec<&'s LoadSpec> {
    let applies = |load: &&LoadSpec| load.cluster.as_ref().is_none_or(|name| name == cluster);
    scenario.loads.iter().filter(applies).collect()
}

/// Collects all keys of `cluster` at once.
#[must_use]
pub fn key_set(scenario: &Scenario, cluster: &str, files: &Files) -> KeySet {
    let mut collector = KeyCollector::default();
    let loads = loads_of(scenario, cluster);
    loop {
        if let Some(set) = collector.step(&loads, files, usize::MAX) {
            return set;
        }
    }
}

/// The region and rack of a node, as 1-based positions in `scenario.locations`; 0 if unspecified.
/// The scenario may list the node by its short name (`n1`) or with its cluster (`a.n1`).
#[must_use]
pub fn node_location(scenario: &Scenario, short_name: &str, full_name: &str) -> FailureDomain {
    let mut location = FailureDomain::default();
    for (number, spec) in (1..).zip(&scenario.locations) {
        if spec.nodes.iter().any(|name| name == short_name || name == full_name) {
            if spec.is_region {
                location.region = number;
            } else {
                location.rack = number;
            }
        }
    }
    location
}

/// Length of the file prefix in which `lacks_column` looks for a first value of the column.
const PROBE_BYTES: usize = 65_536;

/// Whether the start of a CSV file has no value in `column`.
#[must_use]
pub fn lacks_column(csv: &[u8], column: &str) -> bool {
    let mut head = &csv[..csv.len().min(PROBE_BYTES)];
    ColumnReader::new(head, column).next(&mut head, IS_LAST_CHUNK).is_none()
}

/// A column from which the scenario loads keys, but which the supplied file lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingColumn {
    pub file: String,
    pub column: String,
}

/// Checks the files that have been supplied. `missing_files` lists the others.
#[must_use]
pub fn missing_columns(scenario: &Scenario, files: &Files) -> Vec<MissingColumn> {
    let missing = |load: &LoadSpec| {
        let LoadSource::File { name, column } = &load.source else { return None };
        lacks_column(files.get(name)?, column)
            .then(|| MissingColumn { file: name.clone(), column: column.clone() })
    };
    scenario.loads.iter().filter_map(missing).collect()
}

/// Files that the scenario loads but that have not been supplied.
#[must_use]
pub fn missing_files(scenario: &Scenario, files: &Files) -> Vec<String> {
    let mut names = Vec::new();
    for load in &scenario.loads {
        if let LoadSource::File { name, .. } = &load.source
            && !files.contains_key(name)
            && !names.contains(name)
        {
            names.push(name.clone());
        }
    }
    names
}
