//! The files and options that `advise` and `verify` share.

use crate::Result;
use clap::builder::{PossibleValuesParser, RangedU64ValueParser};
use shardlab_advisor::model::{Input, Options, Pin, Placement, TableDesign, Target};
use shardlab_advisor::{Advisor, input::Reader};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

const CHUNK_BYTES: usize = 1 << 20;
const MAX_SHARDS: u64 = 256;

#[derive(Debug, Clone, clap::Args)]
pub struct InputArgs {
    /// A schema dump and any of: pg_stat_statements, csvlog, MySQL slow or general log, plain SQL,
    /// pg_stats, table sizes and CSV rows. Files may be gzipped; `-` is standard input.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// The database that will run the design. The default is postgres.
    #[arg(long, value_parser = PossibleValuesParser::new(Target::ALL.map(|it| it.1)))]
    target: Option<String>,
    /// Number of shards. The default is 4.
    #[arg(long, value_parser = RangedU64ValueParser::<usize>::new().range(2..=MAX_SHARDS))]
    shards: Option<usize>,
    /// Plan for this multiple of the present data and traffic.
    #[arg(long)]
    growth: Option<f64>,
    /// Fix a table's placement: `orders=tenant_id`, `stock=w_id,i_id`, `item=reference` or
    /// `jobs=unsharded`. Repeatable.
    #[arg(long, value_name = "TABLE=CHOICE", value_parser = parse_choice)]
    pin: Vec<(String, Vec<String>)>,
    /// Fix a table's global indexes: `users=email,phone`, or `users=` for none. Repeatable.
    #[arg(long, value_name = "TABLE=COLUMNS", value_parser = parse_choice)]
    pin_indexes: Vec<(String, Vec<String>)>,
    /// Use the design and options that `advise --json` saved in this file.
    #[arg(long, value_name = "FILE")]
    design: Option<PathBuf>,
}

/// The fields of `advise --json` that define the design.
#[derive(Default, serde::Deserialize)]
struct SavedDesign {
    tables: Vec<TableDesign>,
    #[serde(default)]
    options: Options,
}

fn parse_choice(text: &str) -> Result<(String, Vec<String>)> {
    let (table, columns) = text.split_once('=').ok_or("expected a table name and `=`")?;
    Ok((table.into(), columns.split_terminator(',').map(|it| it.trim().into()).collect()))
}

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
        let is_new = |name: &&str| options.pins.iter().all(|pin| pin.table != *name);
        if self.design.is_some()
            && let Some(table) = input.schema.tables.iter().map(|it| it.name.as_str()).find(is_new)
        {
            return Err(
                format!("the saved design lacks table `{table}`; place it with --pin").into()
            );
        }
        Ok(Advisor::new(input, options)?)
    }

    pub(crate) fn has_saved_design(&self) -> bool {
        self.design.is_some()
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

    fn options(&self) -> Result<Options> {
        let SavedDesign { tables, options: saved } = match &self.design {
            Some(path) => in_file(path, serde_json::from_slice(&in_file(path, fs::read(path))?))?,
            None => SavedDesign::default(),
        };
        let mut pins: Vec<Pin> = tables.into_iter().map(pin_all_choices).collect();
        for (table, choice) in &self.pin {
            let pin = pin_of(&mut pins, table);
            pin.placement = [Placement::Reference, Placement::Unsharded]
                .into_iter()
                .find(|it| *choice == [it.keyword()]);
            pin.key = pin.placement.is_none().then(|| choice.clone());
            pin.global_indexes = None;
        }
        for (table, columns) in &self.pin_indexes {
            pin_of(&mut pins, table).global_indexes = Some(columns.clone());
        }
        let target = Target::ALL.into_iter().find(|it| self.target.as_deref() == Some(it.1));
        Ok(Options {
            target: target.map_or(saved.target, |it| it.0),
            shards: self.shards.unwrap_or(saved.shards),
            growth: self.growth.unwrap_or(saved.growth),
            pins,
        })
    }
}

fn pin_all_choices(TableDesign { table, placement, key, global_indexes, .. }: TableDesign) -> Pin {
    // A pinned key stays valid once its backfill is done.
    let (placement, key) =
        if placement.has_key() { (None, Some(key)) } else { (Some(placement), None) };
    Pin { table, placement, key, global_indexes: Some(global_indexes) }
}

fn pin_of<'a>(pins: &'a mut Vec<Pin>, table: &str) -> &'a mut Pin {
    let position = pins.iter().position(|it| it.table == table).unwrap_or_else(|| {
        pins.push(Pin { table: table.into(), ..Pin::default() });
        pins.len() - 1
    });
    &mut pins[position]
}
