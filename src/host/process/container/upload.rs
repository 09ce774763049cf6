//! Copies files into a container through the engine's API, so the engine need not see their paths.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Duration;

use bollard::query_parameters::UploadToContainerOptionsBuilder;
use bollard::{Docker, body_try_stream};
use bytes::Bytes;
use futures_util::stream::try_unfold;
use tokio::io::{AsyncReadExt, AsyncWrite, BufReader, DuplexStream};
use tokio_tar::{Builder, EntryType, Header};

use crate::host::process::relay;

const CHUNK_BYTES: usize = 256 << 10;
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(3600);

pub(crate) struct Entry {
    /// Relative to the target folder. The engine creates missing parents.
    pub path: PathBuf,
    pub mode: u32,
    /// The ids of the user and the group.
    pub owner: (u32, u32),
    pub content: Content,
}

pub(crate) enum Content {
    Folder,
    File(PathBuf),
    /// The path of a symbolic link, which is copied as a link.
    Link(PathBuf),
    Bytes(Vec<u8>),
}

impl Entry {
    /// The relay's executable and its folder, for every user. They are relative to the root.
    pub(crate) fn relay() -> io::Result<Vec<Self>> {
        let entry = |path: &str, content| Self {
            path: path.trim_start_matches('/').into(),
            mode: 0o755,
            owner: (0, 0),
            content,
        };
        let executable = Content::Bytes(relay::executable()?.to_vec());
        Ok(vec![entry(relay::FOLDER, Content::Folder), entry(relay::PATH, executable)])
    }
}

/// `folder` must exist in the container, which need not be running.
pub(crate) async fn upload(
    docker: &Docker,
    container: &str,
    folder: &str,
    entries: Vec<Entry>,
) -> io::Result<()> {
    let (writer, reader) = tokio::io::duplex(CHUNK_BYTES);
    let options = UploadToContainerOptionsBuilder::new().path(folder).build();
    let docker = docker.clone().with_timeout(UPLOAD_TIMEOUT);
    let body = body_try_stream(try_unfold(reader, read_chunk));
    let writing = async {
        match write_archive(entries, writer).await {
            // The engine has stopped reading, and its response says why.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            outcome => outcome.map(drop),
        }
    };
    let sending = async {
        docker.upload_to_container(container, Some(options), body).await.map_err(io::Error::other)
    };
    tokio::try_join!(writing, sending).map(drop)
}

async fn read_chunk(mut reader: DuplexStream) -> io::Result<Option<(Bytes, DuplexStream)>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    let length = reader.read_buf(&mut chunk).await?;
    Ok((length > 0).then(|| (Bytes::from(chunk), reader)))
}

/// Writes a tar archive, and returns the writer.
pub(crate) async fn write_archive<W>(entries: Vec<Entry>, writer: W) -> io::Result<W>
where
    W: AsyncWrite + Unpin + Send,
{
    let mut archive = Builder::new_non_terminated(writer);
    archive.follow_symlinks(false);
    for Entry { path, mode, owner: (user, group), content } in entries {
        let mut header = Header::new_gnu();
        header.set_entry_type(EntryType::Regular);
        header.set_size(0);
        header.set_mode(mode);
        header.set_uid(user.into());
        header.set_gid(group.into());
        match content {
            Content::Folder => {
                header.set_entry_type(EntryType::Directory);
                archive.append_data(&mut header, path, tokio::io::empty()).await?;
            }
            Content::Bytes(bytes) => {
                header.set_size(bytes.len() as u64);
                archive.append_data(&mut header, path, bytes.as_slice()).await?;
            }
            Content::Link(link) => archive.append_path_with_name(link, path).await?,
            Content::File(source) => {
                let file = match std::fs::File::open(&source) {
                    Ok(file) => file,
                    // A temporary file can be gone since its folder was listed.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    Err(error) => {
                        return Err(io::Error::other(format!("{}: {error}", source.display())));
                    }
                };
                let metadata = file.metadata()?;
                header.set_size(metadata.len());
                header.set_mtime(metadata.mtime().try_into().unwrap_or(0));
                let reader = BufReader::with_capacity(CHUNK_BYTES, tokio::fs::File::from_std(file));
                // A file whose size changes meanwhile must not shift the later entries.
                let data = reader.chain(tokio::io::repeat(0)).take(metadata.len());
                archive.append_data(&mut header, path, data).await?;
            }
        }
    }
    archive.into_inner().await
}
