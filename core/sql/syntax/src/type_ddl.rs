//! The syntax of CREATE, ALTER and DROP for enum types and domains. A domain is another type with
//! its own default and constraints. The crate's documentation explains the parser's conventions.

use crate::ast::{Expr, Ident};
use crate::lexer::TokenKind;
use crate::statement::Statement;
use crate::{Parser, TypeName};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A statement that creates, alters or drops a user-defined type.
#[derive(Clone, Debug, PartialEq)]
pub struct TypeStatement {
    /// Whether the statement says DOMAIN rather than TYPE.
    pub is_domain: bool,
    pub action: TypeAction,
}

/// The content of a [`TypeStatement`]. The identifier in each variant names the type.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeAction {
    /// The labels are in ascending order.
    CreateEnum(Ident, Vec<String>),
    /// The base type is followed by the default and the constraints.
    CreateDomain(Ident, TypeName, Vec<DomainChange>),
    Alter(Ident, TypeChange),
    Drop {
        names: Vec<Ident>,
        if_exists: bool,
        cascade: bool,
    },
}

/// The action of ALTER TYPE or ALTER DOMAIN.
#[derive(Clone, Debug, PartialEq)]
pub enum TypeChange {
    Rename(Ident),
    /// Accepted and ignored, since there are no roles.
    Owner,
    AddValue {
        label: String,
        if_not_exists: bool,
        position: LabelPosition,
    },
    RenameValue {
        old: String,
        new: String,
    },
    Domain(DomainChange),
}

/// The place of a new label among those of an enum type.
#[derive(Clone, Debug, PartialEq)]
pub enum LabelPosition {
    Before(String),
    After(String),
    Last,
}

/// A clause of CREATE DOMAIN, or the change that ALTER DOMAIN makes to one.
#[derive(Clone, Debug, PartialEq)]
pub enum DomainChange {
    /// `None` stands for DROP DEFAULT.
    Default(Option<Expr>),
    /// True forbids NULL, and false allows it.
    NotNull(bool),
    /// With `not_valid`, the values that are already stored are not checked.
    AddCheck {
        name: Option<Ident>,
        condition: Expr,
        not_valid: bool,
    },
    DropCheck {
        name: Ident,
        if_exists: bool,
    },
    RenameCheck {
        old: Ident,
        new: Ident,
    },
}

impl Parser<'_> {
    /// Whether TYPE or DOMAIN follows the next word, which is CREATE, ALTER or DROP.
    pub(crate) fn at_type_statement(&self) -> bool {
        !self.dialect.is_sqlite()
            && (self.is_keyword_at(1, "type") || self.is_keyword_at(1, "domain"))
    }

    /// Parses the statement that `at_type_statement` has recognized.
    pub(crate) fn parse_type_statement(&mut self) -> SqlResult<Statement> {
        let is_domain = self.is_keyword_at(1, "domain");
        let action = if self.eat_phrase("create domain") {
            self.parse_create_domain()?
        } else if self.eat_phrase("create type") {
            self.parse_create_enum()?
        } else if self.eat_any_phrase(&["alter type", "alter domain"]) {
            TypeAction::Alter(self.parse_type_ident()?, self.parse_type_change(is_domain)?)
        } else {
            self.pos += 2; // Skips DROP, and TYPE or DOMAIN.
            TypeAction::Drop {
                if_exists: self.eat_keywords(&["if", "exists"]),
                names: self.parse_comma_separated(Self::parse_type_ident)?,
                cascade: self.parse_cascade(),
            }
        };
        Ok(Statement::Type(TypeStatement { is_domain, action }.into()))
    }

    pub(crate) fn parse_string_constant(&mut self) -> SqlResult<String> {
        let TokenKind::StringLiteral(text) = self.peek().kind.clone() else {
            return Err(self.unexpected("a string literal"));
        };
        self.pos += 1;
        Ok(text)
    }

    fn parse_create_enum(&mut self) -> SqlResult<TypeAction> {
        let name = self.parse_type_ident()?;
        if !self.eat_keywords(&["as", "enum"]) {
            return Err(
                unsupported("CREATE TYPE of a composite, range or base type").with_span(name.span)
            );
        }
        self.expect_symbol("(")?;
        let labels = if self.at_symbol(")") {
            Vec::new()
        } else {
            self.parse_comma_separated(Self::parse_string_constant)?
        };
        self.expect_symbol(")")?;
        Ok(TypeAction::CreateEnum(name, labels))
    }

    fn parse_create_domain(&mut self) -> SqlResult<TypeAction> {
        let name = self.parse_type_ident()?;
        self.eat_keyword("as");
        let base = self.parse_data_type()?;
        let mut clauses: Vec<DomainChange> = Vec::new();
        while !self.peek_word().is_empty() {
            let span = self.peek().span;
            let clause = self.parse_domain_clause()?;
            for earlier in &clauses {
                let message = match (earlier, &clause) {
                    (DomainChange::Default(_), DomainChange::Default(_)) => {
                        "multiple default expressions"
                    }
                    (DomainChange::NotNull(old), DomainChange::NotNull(new)) if old != new => {
                        "conflicting NULL/NOT NULL constraints"
                    }
                    _ => continue,
                };
                return Err(SqlError::at(SqlState::SyntaxError, span, message));
            }
            clauses.push(clause);
        }
        Ok(TypeAction::CreateDomain(name, base, clauses))
    }

    fn parse_domain_clause(&mut self) -> SqlResult<DomainChange> {
        let is_named = self.eat_keyword("constraint");
        let name = if is_named { Some(self.parse_ident("the constraint")?) } else { None };
        if self.eat_keyword("default") {
            Ok(DomainChange::Default(Some(self.parse_expr()?)))
        } else if self.eat_keywords(&["not", "null"]) {
            Ok(DomainChange::NotNull(true))
        } else if self.eat_keyword("null") {
            Ok(DomainChange::NotNull(false))
        } else if self.at_keyword("collate") {
            Err(unsupported("COLLATE on a domain").with_span(self.peek().span))
        } else {
            self.expect_keyword("check")?;
            self.expect_symbol("(")?;
            let condition = self.parse_expr()?;
            self.expect_symbol(")")?;
            let not_valid = self.eat_keywords(&["not", "valid"]);
            Ok(DomainChange::AddCheck { name, condition, not_valid })
        }
    }

    fn parse_type_change(&mut self, is_domain: bool) -> SqlResult<TypeChange> {
        if self.eat_keywords(&["rename", "to"]) {
            self.parse_ident("the type").map(TypeChange::Rename)
        } else if self.eat_keywords(&["owner", "to"]) {
            self.parse_ident("a role")?;
            Ok(TypeChange::Owner)
        } else if is_domain {
            self.parse_domain_change().map(TypeChange::Domain)
        } else if self.eat_keywords(&["add", "value"]) {
            let if_not_exists = self.eat_keywords(&["if", "not", "exists"]);
            Ok(TypeChange::AddValue {
                if_not_exists,
                label: self.parse_string_constant()?,
                position: self.parse_label_position()?,
            })
        } else if self.eat_keywords(&["rename", "value"]) {
            let old = self.parse_string_constant()?;
            self.expect_keyword("to")?;
            Ok(TypeChange::RenameValue { old, new: self.parse_string_constant()? })
        } else {
            self.refuse_type_change("TYPE")
        }
    }

    fn parse_label_position(&mut self) -> SqlResult<LabelPosition> {
        if self.eat_keyword("before") {
            self.parse_string_constant().map(LabelPosition::Before)
        } else if self.eat_keyword("after") {
            self.parse_string_constant().map(LabelPosition::After)
        } else {
            Ok(LabelPosition::Last)
        }
    }

    fn parse_domain_change(&mut self) -> SqlResult<DomainChange> {
        // ADD and SET introduce a clause of CREATE DOMAIN, but each suits only some of them.
        let clause_offset = if self.is_keyword_at(1, "constraint") { 3 } else { 1 };
        let adds_constraint =
            self.at_keyword("add") && self.is_any_keyword_at(clause_offset, &["check", "not"]);
        let sets_property =
            self.at_keyword("set") && self.is_any_keyword_at(1, &["default", "not"]);
        if adds_constraint || sets_property {
            self.pos += 1;
            self.parse_domain_clause()
        } else if self.eat_keywords(&["drop", "default"]) {
            Ok(DomainChange::Default(None))
        } else if self.eat_keywords(&["drop", "not", "null"]) {
            Ok(DomainChange::NotNull(false))
        } else if self.eat_keywords(&["drop", "constraint"]) {
            let if_exists = self.eat_keywords(&["if", "exists"]);
            let name = self.parse_ident("the constraint")?;
            // Nothing can depend on a domain's constraint, so CASCADE makes no difference.
            self.parse_cascade();
            Ok(DomainChange::DropCheck { name, if_exists })
        } else if self.eat_keywords(&["rename", "constraint"]) {
            let old = self.parse_ident("the constraint")?;
            self.expect_keyword("to")?;
            Ok(DomainChange::RenameCheck { old, new: self.parse_ident("the constraint")? })
        } else {
            self.refuse_type_change("DOMAIN")
        }
    }

    fn refuse_type_change<T>(&self, object: &str) -> SqlResult<T> {
        let action = [self.nth_word(0), self.nth_word(1)].join(" ").to_uppercase();
        Err(unsupported(format_args!("ALTER {object} ... {}", action.trim()))
            .with_span(self.peek().span))
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn alter_domain_adds_checks_and_sets_defaults() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        assert_eq!(error_state("ALTER DOMAIN d ADD CHECK (value > 0)"), None);
        assert_eq!(error_state("ALTER DOMAIN d SET DEFAULT 1"), None);
        assert_eq!(
            error_state("ALTER DOMAIN d SET CHECK (value > 0)"),
            Some(SqlState::FeatureNotSupported)
        );
        assert_eq!(
            error_state("ALTER DOMAIN d ADD DEFAULT 1"),
            Some(SqlState::FeatureNotSupported)
        );
    }
}
