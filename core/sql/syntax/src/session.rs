//! The syntax of the statements that act on the session: SET, RESET, SHOW, DISCARD, PREPARE,
//! EXECUTE and DEALLOCATE. The crate's documentation explains the parser's conventions.

use crate::ast::{Expr, Ident};
use crate::cursor::CursorCommand;
use crate::lexer::TokenKind;
use crate::parameter::Parameters;
use crate::statement::{Statement, TransactionModes};
use crate::{Parser, TypeName};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A statement that reads no table and needs no snapshot.
#[derive(Clone, Debug, PartialEq)]
pub enum SessionCommand {
    /// Sets a variable, to its default if there is no value.
    Set {
        name: Ident,
        value: Option<Ident>,
        /// SET LOCAL, which lasts only until the transaction ends.
        is_local: bool,
    },
    /// SET SESSION CHARACTERISTICS AS TRANSACTION.
    SetCharacteristics(TransactionModes),
    /// `None` stands for ALL.
    Reset(Option<Ident>),
    Show(Ident),
    /// `None` stands for ALL.
    Deallocate(Option<Ident>),
    DiscardAll,
    DiscardPlans,
    Cursor(CursorCommand),
}

/// `PREPARE name (types) AS statement`
#[derive(Clone, Debug, PartialEq)]
pub struct Prepare {
    pub name: Ident,
    pub parameter_types: Vec<TypeName>,
    /// The source text of the statement, which is parsed again with the arguments of each EXECUTE.
    pub text: String,
}

/// `EXECUTE name (arguments)`
#[derive(Clone, Debug, PartialEq)]
pub struct Execute {
    pub name: Ident,
    pub arguments: Vec<Expr>,
}

/// Variables that have their own syntax, without `=` or TO. Each entry has the keywords and the
/// name of the variable that they stand for.
const KEYWORD_VARIABLES: [(&[&str], &str); 6] = [
    (&["time", "zone"], "timezone"),
    (&["names"], "client_encoding"),
    (&["schema"], "search_path"),
    (&["role"], "role"),
    (&["session", "authorization"], "session_authorization"),
    (&["transaction", "isolation", "level"], "transaction_isolation"),
];

impl Parser<'_> {
    /// Parses SET, RESET, SHOW, DISCARD or DEALLOCATE. `keyword` is that word, in lower case.
    pub(crate) fn parse_session_command(&mut self, keyword: &str) -> SqlResult<Statement> {
        self.pos += 1;
        Ok(Statement::Session(match keyword {
            "set" => self.parse_set()?,
            "reset" if self.eat_keyword("all") => SessionCommand::Reset(None),
            "reset" => SessionCommand::Reset(Some(self.parse_variable_name()?)),
            "show" => SessionCommand::Show(self.parse_variable_name()?),
            "discard" if self.eat_keyword("all") => SessionCommand::DiscardAll,
            "discard" if self.eat_keyword("plans") => SessionCommand::DiscardPlans,
            "discard" => {
                let message = "DISCARD supports only ALL and PLANS";
                return Err(SqlError::at(SqlState::FeatureNotSupported, self.peek().span, message));
            }
            // DEALLOCATE.
            _ => {
                self.eat_keyword("prepare");
                let is_named = !self.eat_keyword("all");
                let name = is_named.then(|| self.parse_ident("a prepared statement"));
                SessionCommand::Deallocate(name.transpose()?)
            }
        }))
    }

    fn parse_set(&mut self) -> SqlResult<SessionCommand> {
        if self.eat_keywords(&["session", "characteristics", "as", "transaction"]) {
            return self.parse_transaction_modes().map(SessionCommand::SetCharacteristics);
        }
        let is_local = self.eat_keyword("local");
        // SESSION is optional here, but is part of the name in SET SESSION AUTHORIZATION.
        if !self.is_keyword_at(1, "authorization") {
            self.eat_keyword("session");
        }
        let has_own_syntax = KEYWORD_VARIABLES.iter().any(|(words, _)| self.at_keyword(words[0]));
        let name = self.parse_variable_name()?;
        let has_operator = self.eat_keyword("to") || self.eat_symbol("=");
        if !has_operator && !has_own_syntax {
            return Err(self.unexpected("="));
        }
        // In SET TIME ZONE LOCAL, the last word means DEFAULT.
        if self.eat_keyword("default") || (has_own_syntax && self.eat_keyword("local")) {
            return Ok(SessionCommand::Set { name, value: None, is_local });
        }
        let start = self.peek().span;
        let text = self.parse_comma_separated(Self::parse_option_value)?.join(", ");
        let value = Some(Ident { text, span: start.through(self.prev_span()) });
        Ok(SessionCommand::Set { name, value, is_local })
    }

    fn parse_variable_name(&mut self) -> SqlResult<Ident> {
        let span = self.peek().span;
        if let Some((_, name)) =
            KEYWORD_VARIABLES.iter().find(|(words, _)| self.eat_keywords(words))
        {
            return Ok(Ident { text: (*name).into(), span });
        }
        let mut text = self.parse_option_value()?;
        while self.eat_symbol(".") {
            text = text + "." + &self.parse_option_value()?;
        }
        Ok(Ident { text: text.to_lowercase(), span: span.through(self.prev_span()) })
    }

    /// Parses a word, number or string as text. Only quoted text keeps its case.
    pub(crate) fn parse_option_value(&mut self) -> SqlResult<String> {
        let sign = String::from(if self.eat_symbol("-") { "-" } else { "" });
        let text = match &self.peek().kind {
            TokenKind::Word | TokenKind::Number => {
                self.source_text(self.peek().span).to_lowercase()
            }
            TokenKind::StringLiteral(text) | TokenKind::QuotedIdent(text) => text.clone(),
            _ => return Err(self.unexpected("an option name or value")),
        };
        self.pos += 1;
        Ok(sign + &text)
    }

    pub(crate) fn parse_prepare(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("prepare")?;
        let name = self.parse_ident("a prepared statement")?;
        let parameter_types = self.parse_optional_list(Self::parse_data_type)?;
        self.expect_keyword("as")?;
        let keywords = ["insert", "update", "delete", "replace", "merge", "table"];
        if !self.at_query() && !self.at_any_keyword(&keywords) {
            return Err(self.unexpected("SELECT, INSERT, UPDATE or DELETE"));
        }
        // The statement is parsed only to check its syntax and to find its end.
        let start = self.peek().span;
        let outer = self.parameters.replace(Parameters::default());
        self.parse_statement()?;
        self.parameters = outer;
        let text = self.source_text(start.through(self.prev_span())).into();
        Ok(Statement::Prepare(Prepare { name, parameter_types, text }))
    }

    pub(crate) fn parse_execute(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("execute")?;
        let name = self.parse_ident("a prepared statement")?;
        let arguments = self.parse_optional_list(Self::parse_expr)?;
        Ok(Statement::Execute(Execute { name, arguments }))
    }

    fn parse_optional_list<T>(
        &mut self,
        parse_item: fn(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<Vec<T>> {
        if !self.eat_symbol("(") {
            return Ok(Vec::new());
        }
        let items = self.parse_comma_separated(parse_item)?;
        self.expect_symbol(")")?;
        Ok(items)
    }
}
