//! Parses the SQL fragments of an input and prints them again.
//!
//! A default, a CHECK condition or a type is text from a schema file or a share link, so it may be
//! hostile. Pasted into `DEFAULT (…)`, the text `1); \! rm x` would end the statement and start a
//! shell. Searching the text for such tricks is not enough, because our lexer, psql's and the
//! server's disagree on backticks, NUL, carriage returns in comments and more.
//!
//! A fragment therefore passes three steps, and none of its original text is copied:
//!
//! 1. `tokens` decodes it into names, strings, numbers and operators, and drops its comments.
//! 2. The engine's parser must read these tokens as exactly one expression, type or statement, and
//!    `functions` must know everything that an expression or a statement calls.
//! 3. The tokens are printed in a form that every reader divides in the same way.
//!
//! For example, ``lower(`a`) /* x */ <> $$b\$$`` becomes `lower("a") <> E'b\\'`. The tokens are
//! printed instead of the syntax tree, because the tree holds the engine's rewritten form of many
//! constructs, whereas an export should keep the user's.
//!
//! Invariant: printing is idempotent, so checking a schema a second time changes nothing.

pub(crate) mod clauses;
mod functions;
mod tokens;

pub use functions::{is_harmless_function, is_system_relation};

use alloc::{format, string::String, vec::Vec};
use core::fmt;
use shardlab_sql::Dialect;
use shardlab_sql::parse::schema::DefineSequence;
use shardlab_sql::parse::statement::{ParsedStatement, Statement};
use shardlab_sql::parse::type_ddl::{TypeAction, TypeChange};
use tokens::{Kind, Token, print, split_at_commas, tokenize};

/// The words of a foreign key's MATCH, ON DELETE, ON UPDATE and DEFERRABLE clauses.
const ACTION_WORDS: &str = "action cascade default deferrable deferred delete full immediate \
    initially match no not null on restrict set simple update";

/// The operators that the engine's parser needs to see. See `for_parser`.
const BASIC_OPERATORS: &str = "+ - * / % ^ = < > <= >= <> != || =>";

/// The length of the command with which a prerequisite starts, such as CREATE TYPE.
const COMMAND_TOKENS: usize = 2;

/// The reason why a fragment cannot be exported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The text is not exactly one fragment of the expected kind.
    Syntax,
    /// A string or a name has a character that it cannot have on the target.
    Character,
    /// The fragment calls this function, or reads this system catalog.
    Unsafe(String),
    /// The fragment needs a type whose own definition was rejected, or that has been renamed.
    OmittedType,
    /// The fragment creates a domain, and the target is CockroachDB.
    Domain,
}

/// Formats a complete sentence that quotes no literal.
impl fmt::Display for Rejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax => write!(formatter, "Shardlab cannot parse it as PostgreSQL's SQL."),
            Self::Character => {
                write!(formatter, "It has a NUL character, or a name with a control character.")
            }
            Self::OmittedType => write!(formatter, "It uses a type that was left out or renamed."),
            Self::Domain => write!(formatter, "Most CockroachDB releases lack domains."),
            Self::Unsafe(name) => write!(
                formatter,
                "It uses {name}, which is not known to be harmless when a superuser runs it."
            ),
        }
    }
}

type Result<T> = core::result::Result<T, Rejection>;

/// A default, a condition or a generated value.
pub(crate) fn expression(text: &str) -> Result<String> {
    let tokens = tokenize(text)?;
    check_expression(&tokens)?;
    Ok(print(&tokens))
}

/// A type with its modifiers, such as `numeric(8, 2)[]`. There are no calls to check, because the
/// parentheses of a type enclose modifiers and not arguments.
pub(crate) fn data_type(text: &str) -> Result<String> {
    let tokens = tokenize(text)?;
    parse_between("select cast(null as", &tokens, ")")?;
    Ok(print(&tokens))
}

/// The keys of an expression index, each with its optional operator class and order.
pub(crate) fn index_keys(text: &str) -> Result<String> {
    let tokens = tokenize(text)?;
    for key in split_at_commas(&tokens) {
        check_expression(without_key_options(key))?;
    }
    Ok(print(&tokens))
}

/// The index method of an exclusion constraint.
pub(crate) fn exclusion_method(text: &str) -> Result<String> {
    one_of(&["btree", "gist", "hash", "spgist"], text)
}

/// An operator of an exclusion constraint. These are the built-in ones that are commutative.
pub(crate) fn exclusion_operator(text: &str) -> Result<String> {
    one_of(&["=", "<>", "!=", "&&", "-|-", "~="], text)
}

fn one_of(allowed: &[&str], text: &str) -> Result<String> {
    if allowed.contains(&text) { Ok(text.into()) } else { Err(Rejection::Syntax) }
}

/// Whether `column` is by itself one of the `keys` of an expression index, as `a` is in
/// `a, lower(b)`.
#[must_use]
pub fn has_index_column(keys: &str, column: &str) -> bool {
    let is_column = |key: &[Token]| match without_key_options(key) {
        [token] => token.name().as_deref() == Some(column),
        _ => false,
    };
    tokenize(keys).is_ok_and(|tokens| split_at_commas(&tokens).any(is_column))
}

/// Strips an index key of the form `expression [class] [ASC | DESC] [NULLS FIRST | NULLS LAST]`
/// down to its expression, working from the end.
fn without_key_options(mut key: &[Token]) -> &[Token] {
    // NULLS, FIRST and LAST are not reserved words, so any one of them alone is a column's name.
    if let [rest @ .., nulls, placement] = key
        && nulls.is_any("nulls")
        && placement.is_any("first last")
    {
        key = rest;
    }
    if let [rest @ .., direction] = key
        && direction.is_any("asc desc")
    {
        key = rest;
    }
    // By convention, the name of an operator class ends in `_ops`.
    if let [rest @ .., class] = key
        && !rest.is_empty()
        && class.name().is_some_and(|name| name.ends_with("_ops"))
    {
        key = rest;
    }
    key
}

/// The clauses that follow the referenced columns of a foreign key.
pub(crate) fn foreign_key_actions(text: &str) -> Result<String> {
    let tokens = tokenize(text)?;
    let printed = print(&tokens);
    let keywords = clauses::without_column_lists(tokens)?;
    // Other words could add a second action to the ALTER TABLE.
    if !keywords.iter().all(|token| token.is_any(ACTION_WORDS)) {
        return Err(Rejection::Syntax);
    }
    parse_between("alter table t add foreign key (a) references p (a)", &keywords, "")?;
    Ok(printed)
}

/// A *prerequisite* of the tables: a statement that creates a sequence, or that creates or alters
/// an enum or a domain.
///
/// `created` holds the names of the types that earlier prerequisites have created, and a new name
/// is added to it. Only these types may be altered, because the superuser who runs the export could
/// also alter PostgreSQL's built-in types.
pub(crate) fn prerequisite(text: &str, created: &mut Vec<String>) -> Result<String> {
    let tokens = tokenize(text)?;
    // An object in another schema, such as `pg_catalog`, could shadow or change a built-in one.
    let is_in_other_schema = object_schema(&tokens).is_some_and(|name| name != "public");
    if has_subquery(&tokens) || is_in_other_schema {
        return Err(Rejection::Syntax);
    }
    functions::check_calls(&tokens)?;
    match parse_between("", &tokens, "")? {
        Statement::DefineSequence(sequence) if sequence.is_new => Ok(print(&tokens)),
        Statement::Type(statement) => match &statement.action {
            TypeAction::CreateEnum(name, _) | TypeAction::CreateDomain(name, ..) => {
                created.push(name.text.clone());
                Ok(print(&tokens))
            }
            TypeAction::Alter(name, change) if created.contains(&name.text) => {
                type_change(&tokens, change, created)
            }
            _ => Err(Rejection::Syntax),
        },
        _ => Err(Rejection::Syntax),
    }
}

/// Prints the `tokens` of a statement that alters one of the `created` types.
fn type_change(tokens: &[Token], change: &TypeChange, created: &mut Vec<String>) -> Result<String> {
    match change {
        // The export creates no roles, and must not hand a type to an existing one.
        TypeChange::Owner => Err(Rejection::Syntax),
        TypeChange::Rename(new_name) => {
            created.push(new_name.text.clone());
            if object_schema(tokens).is_some() {
                return Ok(print(tokens));
            }
            // A bare name would find a built-in type of the same name first, and rename that.
            let (command, rest) = tokens.split_at(COMMAND_TOKENS);
            Ok(format!("{} public.{}", print(command), print(rest)))
        }
        // These apply only to enums and domains, and `pg_catalog` has neither.
        TypeChange::AddValue { .. } | TypeChange::RenameValue { .. } | TypeChange::Domain(_) => {
            Ok(print(tokens))
        }
    }
}

/// The effect of a checked prerequisite on a type, or `None` if it creates a sequence.
pub(crate) fn type_action(text: &str) -> Option<TypeAction> {
    match parse_between("", &tokenize(text).ok()?, "").ok()? {
        Statement::Type(statement) => Some(statement.action),
        _ => None,
    }
}

/// The definition in a checked prerequisite, or `None` if that is not about a sequence.
pub(crate) fn sequence_definition(text: &str) -> Option<DefineSequence> {
    match parse_between("", &tokenize(text).ok()?, "").ok()? {
        Statement::DefineSequence(definition) => Some(definition),
        _ => None,
    }
}

/// The schema that a prerequisite names after its command, as in `CREATE TYPE public.mood`. A name
/// after `IF NOT EXISTS` is not found here; only the parser refuses a foreign schema there.
fn object_schema(tokens: &[Token]) -> Option<String> {
    match tokens.get(COMMAND_TOKENS..)? {
        [schema, dot, ..] if dot.is_any(".") => schema.name(),
        _ => None,
    }
}

/// The types that a fragment needs: those of its casts and typed literals, the base type of a new
/// domain, and the type that it alters.
pub(crate) fn used_types(text: &str) -> Result<Vec<String>> {
    let tokens = tokenize(text)?;
    let mut names: Vec<String> = required_type(&tokens).into_iter().collect();
    for (position, token) in tokens.iter().enumerate() {
        // Outside a CAST, the word AS introduces an alias or a query.
        if token.is_any("::") || (token.is_any("as") && is_in_cast(&tokens, position)) {
            names.extend(leading_name(&tokens[position + 1..]));
        } else if token.kind == Kind::String {
            names.extend(literal_type(&tokens[..position]));
        }
    }
    Ok(names)
}

/// The `t` of `ALTER {TYPE | DOMAIN} t` or of `CREATE DOMAIN name [AS] t`.
fn required_type(tokens: &[Token]) -> Option<String> {
    let [verb, object, rest @ ..] = tokens else { return None };
    if verb.is_any("alter") && object.is_any("type domain") {
        return leading_name(rest);
    }
    if !verb.is_any("create") || !object.is_any("domain") {
        return None;
    }
    let name_length = if object_schema(tokens).is_some() { 3 } else { 1 };
    match rest.get(name_length..)? {
        [keyword, base_type @ ..] if keyword.is_any("as") => leading_name(base_type),
        base_type => leading_name(base_type),
    }
}

/// The type of a literal such as `mood 'happy'`, given the tokens before its string.
fn literal_type(before: &[Token]) -> Option<String> {
    match before {
        [.., _schema, dot, _name] if dot.is_any(".") => leading_name(&before[before.len() - 3..]),
        // AT TIME ZONE, ADD VALUE and RENAME VALUE end in words that could also name a type.
        [.., first, second] if first.is_any("time add rename") && second.is_any("zone value") => {
            None
        }
        _ => before.last()?.name(),
    }
}

/// The `[schema.]name` with which the tokens begin.
fn leading_name(tokens: &[Token]) -> Option<String> {
    match tokens {
        [schema, dot, name, ..] if dot.is_any(".") => {
            Some(format!("{}.{}", schema.name()?, name.name()?))
        }
        _ => tokens.first()?.name(),
    }
}

/// Whether the innermost brackets around the token at `position` are those of a CAST.
fn is_in_cast(tokens: &[Token], position: usize) -> bool {
    let depth = tokens[position].depth;
    let bracket = tokens[..position].iter().rposition(|token| token.depth < depth);
    let keyword = bracket.and_then(|bracket| tokens[..bracket].last());
    keyword.is_some_and(|keyword| keyword.is_any("cast"))
}

/// A CREATE VIEW statement.
pub(crate) fn view(text: &str) -> Result<String> {
    let tokens = tokenize(text)?;
    let Statement::CreateView(_) = parse_between("", &tokens, "")? else {
        return Err(Rejection::Syntax);
    };
    functions::check_calls(&tokens)?;
    functions::check_relations(&tokens)?;
    Ok(print(&tokens))
}

/// A logged query or DML statement, for a real server. The caller must also have run it on the
/// simulated database, which has none of the functions that reach files or other connections.
pub fn logged_statement(text: &str) -> Result<String> {
    let tokens = tokenize(text)?;
    functions::check_for_administration(&tokens)?;
    match parse_between("", &tokens, "")? {
        Statement::Query(_)
        | Statement::Insert(_)
        | Statement::Update(_)
        | Statement::Delete(_) => Ok(print(&tokens)),
        _ => Err(Rejection::Syntax),
    }
}

/// The value of a fragment that is exactly one string.
pub(crate) fn string_value(text: &str) -> Option<String> {
    let [token] = <[Token; 1]>::try_from(tokenize(text).ok()?).ok()?;
    (token.kind == Kind::String).then_some(token.text)
}

fn has_subquery(tokens: &[Token]) -> bool {
    tokens.iter().any(|token| token.is_any("select table"))
}

fn check_expression(tokens: &[Token]) -> Result<()> {
    // In parentheses, a list or a query would also parse.
    let is_query = has_subquery(tokens) || tokens.first().is_some_and(|token| token.is_any("with"));
    if tokens.is_empty() || is_query || split_at_commas(tokens).count() > 1 {
        return Err(Rejection::Syntax);
    }
    parse_between("select (", tokens, ")")?;
    functions::check_calls(tokens)
}

/// Parses the one statement in which `tokens` stand between two fixed texts. The tokens cannot
/// leave their place, because their brackets are balanced and they have no semicolon.
fn parse_between(before: &str, tokens: &[Token], after: &str) -> Result<Statement> {
    let sql = format!("{before} {} {after}", print(&for_parser(tokens)));
    parse_one(&sql).ok_or(Rejection::Syntax)
}

fn parse_one(sql: &str) -> Option<Statement> {
    let statements = shardlab_sql::parse::parse(sql, Dialect::Postgres).ok()?;
    let [ParsedStatement { statement, .. }] = <[_; 1]>::try_from(statements).ok()?;
    Some(statement)
}

/// The parser refuses what the engine cannot run, although the target can. This replaces such
/// syntax by syntax of the same structure: an exotic operator becomes `+`, for example, so
/// `a <-> b` is parsed as `a + b`. The result is only parsed. The original tokens are printed, and
/// their calls are checked.
fn for_parser(mut tokens: &[Token]) -> Vec<Token> {
    let mut simplified = Vec::new();
    loop {
        tokens = match tokens {
            [] => return simplified,
            // `COLLATE name` and the `name =>` of a named argument are dropped.
            [keyword, name, rest @ ..] if keyword.is_any("collate") && name.name().is_some() => {
                rest
            }
            [name, arrow, rest @ ..] if name.name().is_some() && arrow.is_any("=>") => rest,
            [token, rest @ ..] => {
                let text = match token.kind {
                    Kind::Operator if !token.is_any(BASIC_OPERATORS) => "+",
                    Kind::Word if token.is_any("current_time") => "current_timestamp",
                    Kind::Word if token.is_any("make_interval") => "concat",
                    _ => &token.text,
                };
                simplified.push(Token { text: text.into(), ..*token });
                rest
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::index_keys;

    #[test]
    fn an_index_column_may_be_named_like_an_option() {
        let keys = "lower(city), last, first desc nulls last";
        assert_eq!(index_keys(keys).as_deref(), Ok(keys));
    }
}
