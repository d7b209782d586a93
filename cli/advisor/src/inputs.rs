//! The files and options that `advise` and `verify` share.
//!
//! A *pin* fixes a choice for one table, which the search would otherwise make. A saved design is
//! restored by pinning every one of its choices. Options on the command line then override
//! the saved ones.

use crate::Result;
use clap::builder::{PossibleValuesParser, RangedU64ValueParser};
use shardlab_advisor::model::{Input, Options, Pin, Placement, Server, Table, TableDesign, Target};
use shardlab_advisor::{Advisor, SavedDesign, input::Reader};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

const CHUNK_BYTES: usize = 1 << 20;
const MAX_SHARDS: u64 = Options::MAX_SHARDS as u64;

/// The input files, and the options that steer the search.
#[derive(Debug, Clone, clap::Args)]
pub struct InputArgs {
    /// A schema dump and any of: a recording, pg_stat_statements, csvlog, MySQL slow or general
    /// log, plain SQL, pg_stats, table sizes and CSV rows. Files may be gzipped; `-` is standard
    /// input.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// The database that will run the design. The default is postgres.
    #[arg(long, value_parser = PossibleValuesParser::new(Target::ALL.map(Target::keyword)))]
    target: Option<String>,
    /// Number of shards. The default is the number that the load needs, or 4 if it needs none.
    #[arg(long, value_parser = RangedU64ValueParser::<usize>::new().range(2..=MAX_SHARDS))]
    shards: Option<usize>,
    /// Plan for the load in this many months. The default is 12.
    #[arg(long, value_name = "MONTHS")]
    horizon: Option<f64>,
    /// The multiple of the present data and traffic at the horizon. The default follows from a
    /// growth of 3 % a month.
    #[arg(long)]
    growth: Option<f64>,
    /// The cores of one server. The default is 16.
    #[arg(long, value_name = "CORES")]
    server_cores: Option<f64>,
    /// The memory of one server. The default is 128.
    #[arg(long, value_name = "GB")]
    server_memory: Option<f64>,
    /// The disk of one server. The default is 8000.
    #[arg(long, value_name = "GB")]
    server_disk: Option<f64>,
    /// The largest server that you could use instead of sharding, as a multiple of that server.
    /// The default is 4.
    #[arg(long, value_name = "MULTIPLE")]
    server_max_scale: Option<f64>,
    /// Fix a table's placement: `orders=tenant_id`, `stock=w_id,i_id`, `item=reference` or
    /// `jobs=unsharded`. Repeatable.
    #[arg(long, value_name = "TABLE=CHOICE", value_parser = parse_choice)]
    pin: Vec<TableChoice>,
    /// Fix a table's global indexes: `users=email,phone`, or `users=` for none. Repeatable.
    #[arg(long, value_name = "TABLE=COLUMNS", value_parser = parse_choice)]
    pin_indexes: Vec<TableChoice>,
    /// Use the design and options in this file: the design.json of an export, or the output of
    /// `advise --json`.
    #[arg(long, value_name = "FILE")]
    design: Option<PathBuf>,
}

/// The value of `--pin` or `--pin-indexes`, such as `stock=w_id,i_id`.
#[derive(Debug, Clone)]
struct TableChoice {
    table: String,
    /// The names of columns, or the keyword of a placement.
    words: Vec<String>,
    /// Marks the words as columns, even if one is called `reference` or `unsharded`.
    has_trailing_comma: bool,
}

fn parse_choice(text: &str) -> Result<TableChoice> {
    let (table, list) = text.split_once('=').ok_or("expected a table name and `=`")?;
    let words = list.split_terminator(',').map(|word| word.trim().into()).collect();
    Ok(TableChoice { table: table.into(), words, has_trailing_comma: list.ends_with(',') })
}

/// Prefixes an error with the path of the file that caused it.
pub(crate) fn in_file<T, E: std::fmt::Display>(
    path: &Path,
    result: std::result::Result<T, E>,
) -> Result<T> {
    result.map_err(|error| format!("{}: {error}", path.display()).into())
}

impl InputArgs {
    /// Reads the files and ranks the designs.
    pub fn advisor(&self) -> Result<Advisor> {
        let options = self.options()?;
        let input = self.read()?;
        // A saved design pins all of its tables, so a table without a pin was added since.
        let is_new = |table: &&Table| options.pins.iter().all(|pin| pin.table != table.name);
        if self.design.is_some()
            && let Some(Table { name: table, .. }) = input.schema.tables.iter().find(is_new)
        {
            return Err(
                format!("the saved design lacks table `{table}`; place it with --pin").into()
            );
        }
        Ok(Advisor::new(input, options)?)
    }

    /// Whether `path` is one of the regular files that are read, or a link to one. An export's own
    /// design.json may replace the saved design, which is how a user brings that file up to date.
    pub(crate) fn contains_file(&self, path: &Path) -> bool {
        let design = self.design.iter().filter(|_| !path.ends_with(SavedDesign::FILE_NAME));
        let mut inputs = self.files.iter().chain(design).filter(|input| input.is_file());
        path.is_file() && inputs.any(|input| same_file::is_same_file(input, path).unwrap_or(false))
    }

    fn read(&self) -> Result<Input> {
        let mut reader = Reader::default();
        for path in &self.files {
            let file: Box<dyn Read> = if path == "-" {
                Box::new(io::stdin())
            } else {
                Box::new(in_file(path, File::open(path))?)
            };
            let mut file = BufReader::with_capacity(CHUNK_BYTES, file);
            reader.begin_file(&path.file_name().unwrap_or_default().to_string_lossy());
            while !in_file(path, file.fill_buf())?.is_empty() {
                reader.push(file.buffer())?;
                file.consume(file.buffer().len());
            }
            reader.end_file()?;
        }
        Ok(reader.finish()?)
    }

    /// The contents of `--design`, which are empty without that option.
    pub(crate) fn saved_design(&self) -> Result<SavedDesign> {
        let Some(path) = &self.design else { return Ok(SavedDesign::default()) };
        let json = in_file(path, fs::read(path))?;
        in_file(path, serde_json::from_slice(&json))
    }

    fn options(&self) -> Result<Options> {
        let SavedDesign { tables, options: saved, .. } = self.saved_design()?;
        let mut pins: Vec<Pin> = tables.into_iter().map(pin_all_choices).collect();
        for TableChoice { table, words, has_trailing_comma } in &self.pin {
            let pin = find_or_add_pin(&mut pins, table);
            // A choice is either the keyword of a placement without a key, or the key's columns.
            let mut keyless = [Placement::Reference, Placement::Unsharded].into_iter();
            pin.placement =
                keyless.find(|placement| !has_trailing_comma && *words == [placement.keyword()]);
            pin.key = pin.placement.is_none().then(|| words.clone());
            // The saved indexes were chosen for the saved key.
            pin.global_indexes = None;
        }
        for TableChoice { table, words, .. } in &self.pin_indexes {
            find_or_add_pin(&mut pins, table).global_indexes = Some(words.clone());
        }
        let target = self.target.as_deref().and_then(Target::from_keyword);
        Ok(Options {
            target: target.unwrap_or(saved.target),
            shards: self.shards.unwrap_or(saved.shards),
            horizon_months: self.horizon.or(saved.horizon_months),
            growth: self.growth.or(saved.growth),
            server: Server {
                cores: self.server_cores.or(saved.server.cores),
                memory_gb: self.server_memory.or(saved.server.memory_gb),
                disk_gb: self.server_disk.or(saved.server.disk_gb),
                max_scale: self.server_max_scale.or(saved.server.max_scale),
            },
            pins,
        })
    }
}

fn pin_all_choices(TableDesign { table, placement, key, global_indexes, .. }: TableDesign) -> Pin {
    // For a table with a key, the placement stays open. It changes from `Backfill` to `Sharded`
    // once the user has added the column, and the saved design must remain valid then.
    let global_indexes = Some(global_indexes);
    if placement.has_key() {
        Pin { table, placement: None, key: Some(key), global_indexes }
    } else {
        Pin { table, placement: Some(placement), key: None, global_indexes }
    }
}

fn find_or_add_pin<'a>(pins: &'a mut Vec<Pin>, table: &str) -> &'a mut Pin {
    let position = pins.iter().position(|pin| pin.table == table).unwrap_or(pins.len());
    if position == pins.len() {
        pins.push(Pin { table: table.into(), ..Pin::default() });
    }
    &mut pins[position]
}

#[cfg(test)]
mod tests {
    use super::InputArgs;
    use clap::Parser;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        input: InputArgs,
    }

    #[test]
    fn a_trailing_comma_pins_a_column_that_is_named_like_a_placement() {
        let key = |choice: &str| {
            let command = Command::parse_from(["advise", "schema.sql", "--pin", choice]);
            command.input.options().unwrap().pins.remove(0).key
        };
        assert_eq!(key("payments=reference"), None);
        assert_eq!(key("payments=reference,"), Some(vec!["reference".into()]));
    }
}
