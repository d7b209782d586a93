//! Streams the user's files into the advisor, one chunk at a time, so that a large query log never
//! has to fit in the worker's memory.

use shardlab_advisor::input::Reader;
use shardlab_advisor::model::Input;
use shardlab_advisor_page::protocol::{Failure, FileHandle};
use shardlab_app::panels::files::read_chunk;
use web_sys::File;

/// One mebibyte. The browser's file API measures sizes in `f64`.
const CHUNK_BYTES: f64 = 1_048_576.0;

pub(super) async fn files(files: &[FileHandle]) -> Result<Input, Failure> {
    read_all(files).await.map_err(|message| locate_failure(files, message))
}

/// Finds the file that an error concerns. The reader's messages start with its name, followed by a
/// colon or a comma.
fn locate_failure(files: &[FileHandle], message: String) -> Failure {
    for FileHandle(file) in files {
        let name = file.name();
        let detail = message.strip_prefix(&name).and_then(|rest| rest.strip_prefix([':', ',']));
        if let Some(detail) = detail {
            return Failure { file: Some(name), message: detail.trim().to_owned() };
        }
    }
    message.into()
}

async fn read_all(files: &[FileHandle]) -> Result<Input, String> {
    let mut reader = Reader::default();
    for FileHandle(file) in files {
        read(&mut reader, file).await?;
    }
    reader.finish()
}

async fn read(reader: &mut Reader, file: &File) -> Result<(), String> {
    let name = file.name();
    let unreadable = || format!("{name}: the file has changed or cannot be read; add it again");
    reader.begin_file(&name);
    let mut offset = 0.0;
    while offset < file.size() {
        super::send_progress(format!("Reading {name}"), offset / file.size());
        let chunk = read_chunk(file, offset, offset + CHUNK_BYTES).await.ok_or_else(unreadable)?;
        reader.push(&chunk)?;
        offset += CHUNK_BYTES;
    }
    reader.end_file()
}
