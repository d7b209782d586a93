//! Derives the distribution of a table from the function calls by which Citus shards it.
//!
//! `SELECT create_distributed_table('users', 'id')` becomes `shard by hash (id) using citus`, and
//! `SELECT create_reference_table('countries')` becomes `shard by reference`. The crate's
//! documentation defines the terms.

use crate::SchemaImporter;
use crate::draft::TableDistribution;
use crate::lexer::{Token, TokenKind};
use crate::reader::{TokenReader, split_commas};
use alloc::string::String;
use alloc::vec;
use shardlab_sql_query::storage::VendorHash;

/// The functions by which Citus distributes a table.
pub(crate) const CITUS_FUNCTIONS: [&str; 3] =
    ["create_distributed_table", "create_distributed_table_concurrently", "create_reference_table"];

/// The parameters of `create_distributed_table`, in order. `create_reference_table` has only the
/// first.
const PARAMETERS: [&str; 4] =
    ["table_name", "distribution_column", "distribution_type", "colocate_with"];

/// The parameter that an argument names, as in `name => value` or `name := value`.
fn parameter_name(arg: &[Token]) -> Option<&str> {
    let [name, operator, ..] = arg else { return None };
    let is_named = name.kind != TokenKind::StringLiteral
        && matches!(operator.text.as_str(), "=>" | "=" | ":=" | ":");
    is_named.then_some(name.text.as_str())
}

/// The string that a call passes for one of `PARAMETERS`, by name or by position.
fn string_argument<'t>(args: &[&'t [Token]], parameter: &str) -> Option<&'t str> {
    for (position, &arg) in args.iter().enumerate() {
        let name = parameter_name(arg).or(PARAMETERS.get(position).copied());
        if name == Some(parameter) {
            let literal = arg.iter().find(|token| token.kind == TokenKind::StringLiteral)?;
            return Some(literal.text.as_str());
        }
    }
    None
}

impl SchemaImporter {
    /// Applies each call in a statement such as `SELECT create_distributed_table('users', 'id')`.
    /// Returns false if the statement has none.
    pub(crate) fn read_citus_calls(&mut self, mut reader: TokenReader<'_>, line: u32) -> bool {
        let mut has_call = false;
        while reader.skip_to(&CITUS_FUNCTIONS) {
            self.read_citus_call(&mut reader, line);
            has_call = true;
        }
        has_call
    }

    fn read_citus_call(&mut self, reader: &mut TokenReader<'_>, line: u32) {
        let is_reference = reader.at(&["create_reference_table"]);
        reader.next();
        let args = reader.bracketed().map_or_default(split_commas);
        // The table is given as a string, which holds a possibly quoted name.
        let tokens =
            crate::lexer::tokenize(string_argument(&args, "table_name").unwrap_or_default());
        let path = TokenReader::new(&tokens).qualified_name();
        let Some(index) = path.as_ref().and_then(|path| self.draft_index(path)) else {
            let name = path.map_or_else(String::new, |path| path.name);
            self.warn(line, &name, "cannot distribute a table that does not exist");
            return;
        };
        let name = self.drafts[index].name.clone();
        if string_argument(&args, "colocate_with") == Some("none") {
            let reason = "colocate_with is ignored; hash-sharded tables are always colocated";
            self.warn(line, &name, reason);
        }
        if !self.drafts[index].partitions.is_empty() && !is_reference {
            self.warn(line, &name, "PARTITION BY is ignored on a distributed table");
        }
        let distribution = if is_reference {
            TableDistribution::Reference
        } else {
            let method = string_argument(&args, "distribution_type");
            if method.is_some_and(|method| method != "hash") {
                self.warn(line, &name, "distribution type is not supported; using hash sharding");
            }
            match string_argument(&args, "distribution_column") {
                Some(column) => TableDistribution::VendorHash(
                    vec![column.trim_matches('"').into()],
                    VendorHash::Citus,
                ),
                None => TableDistribution::Unspecified,
            }
        };
        self.set_distribution(index, distribution);
    }
}
