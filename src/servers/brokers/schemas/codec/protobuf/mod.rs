//! Converts between Protobuf's JSON mapping and its binary encoding.
//!
//! The libraries compile schemas and read the wire format. The mapping is done here, because theirs
//! rounds numbers, drops -0.0, writes maps in random order and names no field in its errors.

mod bundled;
pub(crate) mod compile;
mod descriptor_set;
mod field;
pub(crate) mod patch;
mod read;
mod roots;
mod scalar;
mod write;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{FileDescriptor, MessageDescriptor};
use serde_json::json;

pub(crate) use self::compile::compile;
pub(super) use self::patch::patch;
pub(super) use self::read::{Purpose, decode};
pub(super) use self::write::encode;
use super::error::LoadError;
use super::files::SchemaFile;

/// A registry has these files already.
const BUILT_IN: [&str; 3] = ["google/protobuf/", "google/type/", "confluent/"];

#[derive(Debug)]
pub(super) struct ProtobufSchema {
    pub message: MessageDescriptor,
    /// By name, the descriptors of files with an edition, before they were converted.
    originals: BTreeMap<String, Vec<u8>>,
}

impl ProtobufSchema {
    pub(super) fn from_source(
        file: &Path,
        name: Option<&str>,
        folders: &[PathBuf],
    ) -> Result<Self, LoadError> {
        let message = find_message(&[compile(file, folders)?], name)?;
        Ok(Self { message, originals: BTreeMap::new() })
    }

    pub(super) fn from_descriptor_set(file: &Path, name: Option<&str>) -> Result<Self, LoadError> {
        let set = descriptor_set::read(file)?;
        let mut files: Vec<FileDescriptor> = set.pool.files().filter(is_own).collect();
        if name.is_none() {
            let imported: Vec<_> = files.iter().flat_map(FileDescriptor::dependencies).collect();
            files.retain(|file| !imported.contains(file));
        }
        Ok(Self { message: find_message(&files, name)?, originals: set.originals })
    }

    /// The message's place in its file.
    pub(super) fn message_indexes(&self) -> Vec<i32> {
        // The path alternates between field numbers of the descriptor and indexes.
        self.message.path().iter().copied().skip(1).step_by(2).collect()
    }

    /// Each file is its descriptor in Base64, as Confluent's Python and .NET clients register it.
    pub(super) fn files(&self) -> Vec<SchemaFile> {
        let describe = |file: &FileDescriptor| SchemaFile {
            name: file.name().to_owned(),
            kind: "PROTOBUF",
            text: STANDARD.encode(self.descriptor_of(file)),
            imports: file
                .dependencies()
                .filter(is_own)
                .map(|file| file.name().to_owned())
                .collect(),
        };
        let root = self.message.parent_file();
        let files = self.needed_files();
        files.iter().filter(|file| is_own(file) || **file == root).map(describe).collect()
    }

    pub(super) fn pulsar_definition(&self) -> String {
        let mut set = Vec::new();
        for file in self.needed_files() {
            field::write_delimited(1, &self.descriptor_of(&file), &mut set);
        }
        let root = self.message.parent_file();
        let definition = json!({
            "fileDescriptorSet": STANDARD.encode(set),
            "rootMessageTypeName": self.message.full_name(),
            "rootFileDescriptorName": root.name(),
        });
        definition.to_string()
    }

    fn descriptor_of(&self, file: &FileDescriptor) -> Vec<u8> {
        self.originals.get(file.name()).cloned().unwrap_or_else(|| file.encode_to_vec())
    }

    /// The message's file and its imports. Each follows those that it imports.
    fn needed_files(&self) -> Vec<FileDescriptor> {
        fn add(file: FileDescriptor, seen: &mut BTreeSet<String>, files: &mut Vec<FileDescriptor>) {
            if seen.insert(file.name().to_owned()) {
                file.dependencies().for_each(|import| add(import, seen, files));
                files.push(file);
            }
        }
        let mut files = Vec::new();
        add(self.message.parent_file(), &mut BTreeSet::new(), &mut files);
        files
    }
}

fn is_own(file: &FileDescriptor) -> bool {
    !BUILT_IN.iter().any(|prefix| file.name().starts_with(prefix))
}

/// The name may lack its package. Without a name, the files must have one message.
fn find_message(
    files: &[FileDescriptor],
    name: Option<&str>,
) -> Result<MessageDescriptor, LoadError> {
    let messages: Vec<MessageDescriptor> =
        files.iter().flat_map(FileDescriptor::messages).collect();
    let named_in = |file: &FileDescriptor| {
        let pool = file.parent_pool();
        let in_package = pool.get_message_by_name(&format!("{}.{}", file.package_name(), name?));
        let message = in_package.or_else(|| pool.get_message_by_name(name?))?;
        (message.parent_file() == *file).then_some(message)
    };
    let candidates = match name {
        Some(_) => files.iter().filter_map(named_in).collect(),
        None => messages.clone(),
    };
    if let [only] = candidates.as_slice() {
        return Ok(only.clone());
    }
    if messages.is_empty() {
        return Err(LoadError::NoMessage);
    }
    let names: Vec<&str> = messages
        .iter()
        .map(|message| if files.len() == 1 { message.name() } else { message.full_name() })
        .collect();
    Err(LoadError::MessageNotChosen { names: names.join(", ") })
}
