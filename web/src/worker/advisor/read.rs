//! Streams the user's files into the advisor, one chunk at a time.

use shardlab_advisor::input::Reader;
use shardlab_advisor::model::Input;
use shardlab_advisor_page::protocol::{Failure, FileHandle};
use shardlab_app::panels::files::read_chunk;
use web_sys::File;

const CHUNK_BYTES: f64 = 1_048_576.0;

pub(super) async fn files(files: &[FileHandle]) -> Result<Input, Failure> {
    read_all(files).await.map_err(|message| {
        // The reader's errors start with the name of the file at fault.
        let located = files.iter().map(|file| file.0.name()).find_map(|name| {
            let message = message.strip_prefix(&name)?.strip_prefix([':', ','])?.trim().to_owned();
            Some(Failure { file: Some(name), message })
        });
        located.unwrap_or_else(|| message.into())
    })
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
        reader
            .push(&read_chunk(file, offset, offset + CHUNK_BYTES).await.ok_or_else(unreadable)?)?;
        offset += CHUNK_BYTES;
    }
    reader.end_file()
}
