//! Parses this engine's own statements for resharding, for running on a single shard, and for
//! change feeds. The variants of `Statement` and `ReshardAction` say what they do.

use crate::Parser;
use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::statement::{FeedOmission, JobCommand};
use crate::statement::{NewShardKey, ReshardAction, ShardSource, Statement};
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::logical_time::Timestamp;

fn add_shard(source: ShardSource) -> ReshardAction {
    ReshardAction::AddShard { source, medians: None }
}

impl Parser<'_> {
    /// Parses the rest of ALTER CLUSTER.
    pub(crate) fn parse_alter_cluster(&mut self) -> SqlResult<Statement> {
        if self.eat_keywords(&["add", "shard"]) {
            return Ok(Statement::Reshard(add_shard(ShardSource::Cluster)));
        }
        if self.eat_keywords(&["merge", "shard"]) {
            let source = self.parse_shard()?;
            self.expect_keyword("into")?;
            let target = self.parse_shard()?;
            return Ok(Statement::Reshard(ReshardAction::MergeShard { source, target }));
        }
        if self.eat_keywords(&["cancel", "resharding"]) {
            return Ok(Statement::Job(JobCommand::CancelResharding));
        }
        if !self.eat_keywords(&["split", "shard"]) {
            return Err(self.unexpected("ADD SHARD, SPLIT SHARD, MERGE SHARD or CANCEL RESHARDING"));
        }
        Ok(Statement::Reshard(add_shard(ShardSource::Shard(self.parse_shard()?))))
    }

    /// Parses CANCEL JOB, RESUME JOB or ALTER JOB. `verb` is the first word, in lowercase.
    pub(crate) fn parse_job_command(&mut self, verb: &str) -> SqlResult<Statement> {
        self.pos += 1;
        self.expect_keyword("job")?;
        let job = self.parse_positive("a job number from SHOW JOBS")?;
        Ok(Statement::Job(match verb {
            "cancel" => JobCommand::Cancel(job),
            "resume" => JobCommand::Resume(job),
            _ => {
                self.expect_keyword("throttle")?;
                let rows_per_second = if self.eat_keyword("off") {
                    None
                } else {
                    Some(self.parse_positive("a positive number of rows per second, or OFF")?)
                };
                JobCommand::Throttle { job, rows_per_second }
            }
        }))
    }

    fn parse_positive(&mut self, expected: &str) -> SqlResult<u32> {
        let number = self.source_text(self.peek().span).parse().ok().filter(|number| *number > 0);
        let number = number.ok_or_else(|| self.unexpected(expected))?;
        self.pos += 1;
        Ok(number)
    }

    /// Parses the rest of `ON SHARD s0 statement`.
    pub(crate) fn parse_on_shard(&mut self) -> SqlResult<Statement> {
        let shard = self.parse_shard()?;
        if !self.at_any_keyword(&["select", "update", "delete", "alter"]) {
            return Err(self.unexpected("SELECT, UPDATE, DELETE or ALTER TABLE"));
        }
        Ok(Statement::OnShard(shard, self.parse_statement()?.into()))
    }

    /// Parses a shard such as `s0` or just `0`, and returns its number.
    fn parse_shard(&mut self) -> SqlResult<usize> {
        let text = self.source_text(self.peek().span);
        let digits = text.trim_prefix(['s', 'S']);
        let shard = digits.parse().map_err(|_| self.unexpected("a shard, such as s0"))?;
        self.pos += 1;
        Ok(shard)
    }

    /// Whether the rest of an ALTER TABLE is a resharding. `ADD shard int` adds a column instead.
    pub(crate) fn at_table_resharding(&self) -> bool {
        let third = self.peek_nth(2);
        let has_two_tokens = third.kind == TokenKind::Eof || self.source_text(third.span) == ";";
        self.at_any_keyword(&["shard", "split", "isolate"])
            || (self.at_keyword("add") && self.is_keyword_at(1, "shard") && has_two_tokens)
    }

    /// Parses the SHARD BY, ADD SHARD, SPLIT AT or ISOLATE TENANT after `ALTER TABLE table`.
    pub(crate) fn parse_table_resharding(&mut self, table: Ident) -> SqlResult<ReshardAction> {
        if self.at_keyword("shard") {
            let mut keys = alloc::vec![NewShardKey { table, clause: self.parse_shard_by()? }];
            while self.eat_symbol(",") {
                self.expect_keyword("table")?;
                let table = self.parse_table_name()?;
                if !self.at_keyword("shard") {
                    return Err(self.unexpected("SHARD BY"));
                }
                keys.push(NewShardKey { table, clause: self.parse_shard_by()? });
            }
            Ok(ReshardAction::ShardBy(keys))
        } else if self.eat_keywords(&["add", "shard"]) {
            Ok(add_shard(ShardSource::Table(table)))
        } else if self.eat_keywords(&["split", "at"]) {
            Ok(ReshardAction::SplitAt(table, self.parse_unary()?))
        } else if self.eat_keywords(&["isolate", "tenant"]) {
            Ok(ReshardAction::IsolateTenant(table, self.parse_unary()?))
        } else {
            Err(self.unexpected("ADD, DROP COLUMN, SHARD BY, SPLIT AT or ISOLATE TENANT"))
        }
    }

    /// Parses the rest of `CREATE CHANGEFEED name FOR [TABLE] table [OMITTING EXPIRY | REWRITES]`.
    pub(crate) fn parse_create_feed(&mut self) -> SqlResult<Statement> {
        let name = self.parse_ident("a changefeed")?;
        self.expect_keyword("for")?;
        self.eat_keyword("table");
        let table = self.parse_table_name()?;
        let omission = if !self.eat_keyword("omitting") {
            None
        } else if self.eat_keyword("expiry") {
            Some(FeedOmission::Expiry)
        } else if self.eat_keyword("rewrites") {
            Some(FeedOmission::Rewrites)
        } else {
            return Err(self.unexpected("EXPIRY or REWRITES"));
        };
        Ok(Statement::CreateFeed { name, table, omission })
    }

    /// Parses the rest of `FETCH CHANGES FROM name [AFTER 'timestamp']`.
    pub(crate) fn parse_fetch_changes(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("from")?;
        let feed = self.parse_ident("a changefeed")?;
        if !self.eat_keyword("after") {
            return Ok(Statement::FetchChanges { feed, after: None });
        }
        let after = match &self.peek().kind {
            TokenKind::StringLiteral(text) => Timestamp::parse(text),
            _ => None,
        };
        let after = after.ok_or_else(|| self.unexpected("a commit timestamp, such as '1.42'"))?;
        self.pos += 1;
        Ok(Statement::FetchChanges { feed, after: Some(after) })
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn a_shard_has_at_most_one_prefix() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        assert_eq!(error_state("ON SHARD s0 SELECT 1"), None);
        assert_eq!(error_state("ON SHARD sss0 SELECT 1"), Some(SqlState::SyntaxError));
    }
}
