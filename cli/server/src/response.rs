//! Builds and buffers the messages to a client.
//!
//! The `send` methods append to the connection's output buffer, and `flush` hands that buffer to
//! the writer thread. If the client reads too slowly, `flush` suspends only that connection.

use crate::connection::Connection;
use crate::engine::wait_for;
use crate::types::{Field, put_value};
use bytes::BytesMut;
use pgwire::messages::Message;
use pgwire::messages::data::{DataRow, NoData, RowDescription};
use pgwire::messages::response::{CommandComplete, ErrorResponse, NoticeResponse};
use shardlab_sql::value::Row;
use shardlab_sql::{SqlError, SqlResult, SqlState};
use std::fmt::Display;
use std::sync::mpsc::TrySendError;

/// A long result is sent in parts of about this size, rather than being buffered in full.
const FLUSH_THRESHOLD_BYTES: usize = 64 << 10;

pub(crate) fn protocol_error(message: impl Display) -> SqlError {
    SqlError::new(SqlState::ProtocolViolation, message.to_string())
}

pub(crate) fn unsupported(feature: impl Display) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("{feature} is not supported"))
}

/// Adds the way out to the hint of an unsupported feature: a real server behind the proxy.
pub(crate) fn suggest_recording(error: SqlError) -> SqlError {
    const ADVICE: &str =
        "this server is a sandbox; to run an application on PostgreSQL, use `shardlab record`";
    if error.state != SqlState::FeatureNotSupported {
        return error;
    }
    let hint = error.hint.as_ref().map_or(ADVICE.into(), |hint| format!("{hint}\n{ADVICE}"));
    error.hint(hint)
}

/// Converts an error to its protocol message. `source` is the SQL text that the error's span refers
/// to; the protocol wants the position in characters, counted from 1.
pub(crate) fn error_response(severity: &str, error: &SqlError, source: &str) -> ErrorResponse {
    let prefix = error.span.and_then(|span| source.get(..span.start as usize));
    let position = prefix.map(|prefix| (prefix.chars().count() + 1).to_string());
    // The tags stand for the severity (localized, then untranslated), the SQLSTATE, the message,
    // the hint and the position.
    let fields = [
        (b'S', Some(severity)),
        (b'V', Some(severity)),
        (b'C', Some(error.state.code())),
        (b'M', Some(&*error.message)),
        (b'H', error.hint.as_deref()),
        (b'P', position.as_deref()),
    ];
    let fields = fields.into_iter().filter_map(|(tag, text)| Some((tag, text?.replace('\0', ""))));
    ErrorResponse::new(fields.collect())
}

impl Connection<'_> {
    /// Buffers a message. If the message cannot be encoded, an error takes its place.
    pub(crate) fn send(&mut self, message: &impl Message) {
        let start = self.output.len();
        if let Err(error) = message.encode(&mut self.output) {
            self.output.truncate(start);
            self.send(&error_response("ERROR", &protocol_error(error), ""));
        }
    }

    pub(crate) fn send_warning(&mut self, warning: &SqlError) {
        self.send(&NoticeResponse::new(error_response("WARNING", warning, "").fields));
    }

    /// Sends RowDescription, or NoData for a statement without a result set. A query has a result
    /// set even if it has no columns.
    pub(crate) fn send_description(&mut self, fields: &[Field], is_query: bool) {
        if fields.is_empty() && !is_query {
            return self.send(&NoData::new());
        }
        self.send(&RowDescription::new(fields.iter().map(Field::description).collect()));
    }

    pub(crate) async fn send_rows(&mut self, rows: &[Row], fields: &[Field]) -> SqlResult<()> {
        for row in rows {
            let mut data = BytesMut::new();
            for (value, field) in row.iter().zip(fields) {
                put_value(&mut data, value, field.data_type, field.format)?;
            }
            self.send(&DataRow::new(data, fields.len() as i16));
            self.flush_if_full().await;
        }
        Ok(())
    }

    /// Sends CommandComplete with a command tag such as `UPDATE 3`.
    pub(crate) fn send_tag(&mut self, tag: &str) {
        // The protocol has an obsolete OID before the row count.
        self.send(&CommandComplete::new(tag.replace("INSERT ", "INSERT 0 ")));
    }

    pub(crate) async fn flush_if_full(&mut self) {
        if self.output.len() >= FLUSH_THRESHOLD_BYTES {
            self.flush().await;
        }
    }

    /// Hands the buffer to the writer thread, waiting while its queue is full. If the client is
    /// gone, the output is discarded, and `receive` later ends the connection.
    pub(crate) async fn flush(&mut self) {
        wait_for(|| match self.transport.output.try_send(std::mem::take(&mut self.output)) {
            Err(TrySendError::Full(bytes)) => {
                self.output = bytes;
                None
            }
            _ => Some(()),
        })
        .await;
    }
}
