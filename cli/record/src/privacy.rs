//! Replaces the values of calls before they are stored.
//!
//! A recording should not reveal the user's data, but the advisor must see which values are equal,
//! in order to tell whether a transaction stays with one shard key. Each value therefore becomes a
//! *pseudonym*, which is derived from a keyed hash of the value. For example, tenant 42 might
//! become 87 in every call of one recording, and 15 in every call of the next.
//!
//! The advisor runs the recorded calls on a simulated database, so a pseudonym must leave its call
//! valid. Keeping the form of the value, such as a number or a date, usually suffices for that.
//! `Role` names the exceptions.

use crate::Call;
use crate::secrets::possible_secrets;
use shardlab_advisor::input::keyed_pseudonym;
use shardlab_sql::parse::scanner::{Class, Syntax, scan};
use shardlab_sql::quote_literal;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

/// Decides which values are replaced with pseudonyms. A policy always gives equal values the same
/// pseudonym, but the pseudonyms of two policies are unrelated.
pub struct ValuePolicy {
    keeps_values: bool,
    /// SipHash with a random key, which exists only in this process.
    hasher: RandomState,
}

/// A use of a parameter in which an arbitrary pseudonym would make the call fail.
enum Role {
    /// A zone can reveal where a person lives, so every zone becomes UTC.
    TimeZone,
    /// `LIMIT 1` and `FETCH FIRST 1 ROW` stay, because a scalar subquery must not return several
    /// rows.
    RowLimit,
}

impl ValuePolicy {
    /// With `keeps_values`, only the values that may be passwords are replaced.
    #[must_use]
    pub fn new(keeps_values: bool) -> Self {
        Self { keeps_values, hasher: RandomState::new() }
    }

    #[must_use]
    pub fn keeps_values(&self) -> bool {
        self.keeps_values
    }

    /// Replaces each argument of `call` that may not be stored.
    pub fn apply(&self, call: &mut Call) {
        let secrets = self.keeps_values.then(|| possible_secrets(call));
        let roles = parameter_roles(&call.template);
        for (position, argument) in call.arguments.iter_mut().enumerate() {
            if secrets.as_ref().is_some_and(|is_secret| !is_secret[position]) {
                continue;
            }
            match roles.get(&(position + 1)) {
                Some(Role::TimeZone) => *argument = quote_literal("UTC"),
                Some(Role::RowLimit) if matches!(argument.as_str(), "1" | "'1'") => {}
                _ => *argument = self.replace(argument),
            }
        }
    }

    /// The pseudonym of an SQL literal, as another literal. Drivers send numbers as strings, so `7`
    /// and `'7'` get the same pseudonym except for the quotes.
    fn replace(&self, literal: &str) -> String {
        let pseudonym = |value: &str| keyed_pseudonym(value, &|bytes| self.hasher.hash_one(bytes));
        match scan(literal).next() {
            Some(token) if token.class == Class::Text => {
                quote_literal(&pseudonym(&token.value(Syntax::Postgres)))
            }
            _ if literal == "NULL" || literal.parse::<f64>().is_ok() => pseudonym(literal),
            // A number in another notation, such as `0x1f`, gets the pseudonym of a string.
            _ => quote_literal(&pseudonym(literal)),
        }
    }
}

/// The roles of a template's parameters, by their numbers.
fn parameter_roles(template: &str) -> BTreeMap<usize, Role> {
    let mut roles = BTreeMap::new();
    let mut tokens = scan(template);
    while let Some(token) = tokens.next() {
        let precedes_zone = (token.is("at") && tokens.eat("time") && tokens.eat("zone"))
            || (token.is("timezone") && tokens.eat("("));
        let precedes_limit =
            token.is("limit") || (token.is("fetch") && (tokens.eat("first") || tokens.eat("next")));
        let role = if precedes_zone {
            Role::TimeZone
        } else if precedes_limit {
            Role::RowLimit
        } else {
            continue;
        };
        // Some ORMs write the value as `($1)` or as `CAST($1 AS bigint)`.
        while tokens.eat("(") || tokens.eat("cast") {}
        let digits = tokens.peek().and_then(|next| next.text.strip_prefix('$'));
        if let Some(number) = digits.and_then(|digits| digits.parse().ok()) {
            roles.insert(number, role);
        }
    }
    roles
}
