//! Builds and buffers the messages to a client.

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

const FLUSH_THRESHOLD_BYTES: usize = 64 << 10;

pub(crate) fn protocol_error(message: impl Display) -> SqlError {
    SqlError::new(SqlState::ProtocolViolation, message.to_string())
}

pub(crate) fn unsupported(feature: impl Display) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("{feature} is not supported"))
}

/// `source` is the text that the error's span refers to.
pub(crate) fn error_response(severity: &str, error: &SqlError, source: &str) -> ErrorResponse {
    let prefix = error.span.and_then(|it| source.get(..it.start as usize));
    let position = prefix.map(|it| (it.chars().count() + 1).to_string());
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

    /// A query has a result set even if it has no columns.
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

    pub(crate) fn send_tag(&mut self, tag: &str) {
        // The protocol has an obsolete OID before the row count.
        self.send(&CommandComplete::new(tag.replace("INSERT ", "INSERT 0 ")));
    }

    pub(crate) async fn flush_if_full(&mut self) {
        if self.output.len() >= FLUSH_THRESHOLD_BYTES {
            self.flush().await;
        }
    }

    /// Discards the output if the client is gone; the next `receive` then ends the connection.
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
