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

/// The string in the argument at `index` of a call.
fn string_argument<'t>(args: &[&'t [Token]], index: usize) -> Option<&'t str> {
    let arg: &'t [Token] = args.get(index).copied()?;
    let literal = arg.iter().find(|token| token.kind == TokenKind::StringLiteral)?;
    Some(literal.text.as_str())
}

/// The value of the argument `name => value` of a call.
fn named_argument<'t>(args: &[&'t [Token]], name: &str) -> Option<&'t str> {
    args.iter().copied().find_map(|arg| match arg {
        [first, _, .., value] if first.text == name => Some(value.text.as_str()),
        _ => None,
    })
}

impl SchemaImporter {
    /// Applies a call such as `SELECT create_distributed_table('users', 'id')`, by which Citus
    /// shards a table. Returns false if the statement is no such call.
    pub(crate) fn read_citus_call(&mut self, mut reader: TokenReader<'_>, line: u32) -> bool {
        let calls = [
            "create_distributed_table",
            "create_distributed_table_concurrently",
            "create_reference_table",
        ];
        if !reader.skip_to(&calls) {
            return false;
        }
        let is_reference = reader.at(&["create_reference_table"]);
        reader.next();
        let args = reader.bracketed().map(split_commas).unwrap_or_default();
        // The first argument is a string that holds a possibly quoted table name.
        let tokens = crate::lexer::tokenize(string_argument(&args, 0).unwrap_or_default());
        let path = TokenReader::new(&tokens).qualified_name();
        let Some(index) = path.as_ref().and_then(|path| self.draft_index(path)) else {
            let name = path.map_or_else(String::new, |path| path.name);
            self.warn(line, &name, "cannot distribute a table that does not exist");
            return true;
        };
        let name = self.drafts[index].name.clone();
        if named_argument(&args, "colocate_with") == Some("none") {
            let reason = "colocate_with is ignored; hash-sharded tables are always colocated";
            self.warn(line, &name, reason);
        }
        if !self.drafts[index].partitions.is_empty() && !is_reference {
            self.warn(line, &name, "PARTITION BY is ignored on a distributed table");
        }
        let distribution = if is_reference {
            TableDistribution::Reference
        } else {
            // The positional arguments are the table, the shard key column and the method.
            // A named argument has several tokens, and may be something other than the method.
            let is_third_arg_named = args.get(2).is_some_and(|arg| arg.len() > 1);
            let positional = if is_third_arg_named { None } else { string_argument(&args, 2) };
            let method = named_argument(&args, "distribution_type").or(positional);
            if method.is_some_and(|method| method != "hash") {
                self.warn(line, &name, "distribution type is not supported; using hash sharding");
            }
            match string_argument(&args, 1) {
                Some(column) => TableDistribution::VendorHash(
                    vec![column.trim_matches('"').into()],
                    VendorHash::Citus,
                ),
                None => TableDistribution::Unspecified,
            }
        };
        self.set_distribution(index, distribution);
        true
    }
}
