//! The part of an imported file that is kept: its column of keys.
//!
//! For example, importing column 2 of the row `ann,17,Oslo` keeps an empty column and the key `17`.

use shardlab_layout::unit;
use shardlab_ui::player::session::{MAX_FILE_KEYS, csv};

/// `1 key`, `2,000 keys`.
pub(super) fn format_key_count(count: usize) -> String {
    unit::with_commas(count as u64) + if count == 1 { " key" } else { " keys" }
}

/// One column of the user's file, rewritten as a CSV file of its own.
///
/// The selector that found the column in the original must also find it here. So a column chosen by
/// name gets a header row, and one chosen by position gets empty columns in front.
#[derive(Default)]
pub(super) struct KeyColumn {
    pub(super) csv: Vec<u8>,
    /// The number of empty columns before the key in each row.
    padding: usize,
    pub(super) key_count: usize,
    non_utf8_count: usize,
    /// The first row with a field that spans lines, which often means that a quote is not closed.
    pub(super) multiline_row: Option<usize>,
}

impl KeyColumn {
    pub(super) fn new(selector: &str) -> Self {
        let mut column = Self::default();
        match selector.parse::<usize>() {
            Ok(position) => column.padding = position.saturating_sub(1),
            Err(_) => csv::push_row(&mut column.csv, [selector]),
        }
        column
    }

    pub(super) fn is_full(&self) -> bool {
        self.key_count >= MAX_FILE_KEYS
    }

    pub(super) fn push(&mut self, key: &[u8]) {
        self.non_utf8_count += usize::from(std::str::from_utf8(key).is_err());
        csv::push_row(&mut self.csv, std::iter::repeat_n(&[][..], self.padding).chain([key]));
        self.key_count += 1;
    }

    /// The message that reports the import of this column from the file `name`.
    pub(super) fn describe(&self, name: &str) -> String {
        let count = format_key_count(self.key_count);
        let mut sentences = Vec::new();
        if let Some(row) = self.multiline_row {
            sentences.push(format!(
                "A field in row {row} spans several lines. If this is unintended, a closing quote \
                 is missing and some keys were skipped."
            ));
        }
        sentences.push(format!(
            "Imported {count} from {name}. The keys stay in this browser; shared links contain \
             only the file name."
        ));
        if self.non_utf8_count > 0 {
            let count = unit::with_commas(self.non_utf8_count as u64);
            sentences.push(format!("Keys that are not UTF-8 ({count}) are placed by their bytes."));
        }
        if self.is_full() {
            sentences.push(format!("Only the first {count} are used."));
        }
        sentences.join(" ")
    }
}
