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

/// A variable that has its own syntax, without `=` or TO, as in `SET TIME ZONE 'UTC'`.
struct KeywordVariable {
    keywords: &'static [&'static str],
    name: &'static str,
}

const KEYWORD_VARIABLES: [KeywordVariable; 6] = [
    KeywordVariable { keywords: &["time", "zone"], name: "timezone" },
    KeywordVariable { keywords: &["names"], name: "client_encoding" },
    KeywordVariable { keywords: &["schema"], name: "search_path" },
    KeywordVariable { keywords: &["role"], name: "role" },
    KeywordVariable { keywords: &["session", "authorization"], name: "session_authorization" },
    KeywordVariable {
        keywords: &["transaction", "isolation", "level"],
        name: "transaction_isolation",
    },
];

impl Parser<'_> {
    /// Parses SET, RESET, SHOW, DISCARD or DEALLOCATE.
    pub(crate) fn parse_session_command(&mut self) -> SqlResult<SessionCommand> {
        if self.eat_keyword("set") {
            self.parse_set()
        } else if self.eat_phrase("reset all") {
            Ok(SessionCommand::Reset(None))
        } else if self.eat_keyword("reset") {
            Ok(SessionCommand::Reset(Some(self.parse_variable_name()?)))
        } else if self.eat_keyword("show") {
            self.parse_variable_name().map(SessionCommand::Show)
        } else if self.eat_phrase("discard all") {
            Ok(SessionCommand::DiscardAll)
        } else if self.eat_phrase("discard plans") {
            Ok(SessionCommand::DiscardPlans)
        } else if self.eat_keyword("discard") {
            let message = "DISCARD supports only ALL and PLANS";
            Err(SqlError::at(SqlState::FeatureNotSupported, self.peek().span, message))
        } else {
            self.parse_deallocate()
        }
    }

    fn parse_deallocate(&mut self) -> SqlResult<SessionCommand> {
        self.expect_keyword("deallocate")?;
        self.eat_keyword("prepare");
        if self.eat_keyword("all") {
            return Ok(SessionCommand::Deallocate(None));
        }
        Ok(SessionCommand::Deallocate(Some(self.parse_ident("a prepared statement")?)))
    }

    fn parse_set(&mut self) -> SqlResult<SessionCommand> {
        if self.eat_keywords(&["session", "characteristics", "as", "transaction"]) {
            return self.parse_transaction_modes().map(SessionCommand::SetCharacteristics);
        }
        let is_local = !self.at_custom_variable() && self.eat_keyword("local");
        // SESSION is optional here, but is part of the name in SET SESSION AUTHORIZATION.
        if !self.is_keyword_at(1, "authorization") && !self.at_custom_variable() {
            self.eat_keyword("session");
        }
        let has_own_syntax = !self.at_custom_variable()
            && KEYWORD_VARIABLES.iter().any(|variable| self.at_keyword(variable.keywords[0]));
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
        let text = if name.text == "timezone" && !has_operator && self.at_keyword("interval") {
            self.parse_zone_interval()?
        } else {
            self.parse_comma_separated(Self::parse_option_value)?.join(", ")
        };
        let value = Some(Ident { text, span: start.through(self.prev_span()) });
        Ok(SessionCommand::Set { name, value, is_local })
    }

    /// Whether a name with a dot follows. Its first word is no keyword, even in `session.tenant`.
    fn at_custom_variable(&self) -> bool {
        self.peek_nth(1).kind == TokenKind::Symbol(".")
    }

    fn parse_variable_name(&mut self) -> SqlResult<Ident> {
        let span = self.peek().span;
        for variable in &KEYWORD_VARIABLES {
            if !self.at_custom_variable() && self.eat_keywords(variable.keywords) {
                return Ok(Ident { text: variable.name.into(), span });
            }
        }
        let mut text = self.parse_option_value()?;
        while self.eat_symbol(".") {
            text = text + "." + &self.parse_option_value()?;
        }
        Ok(Ident { text: text.to_lowercase(), span: span.through(self.prev_span()) })
    }

    /// Parses a word, number or string as text. Only quoted text keeps its case.
    pub(crate) fn parse_option_value(&mut self) -> SqlResult<String> {
        let is_negative = !self.eat_symbol("+") && self.eat_symbol("-");
        let sign = String::from(if is_negative { "-" } else { "" });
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
