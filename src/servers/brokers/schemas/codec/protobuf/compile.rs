//! Compiles a `.proto` file and its imports.
//!
//! Many imports, such as `buf/validate`, declare only options and are not in a project's folders.
//! Options do not affect the encoding, so a missing import is an error only if a type needs it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{
    DescriptorPool, DynamicMessage, FileDescriptor, ReflectMessage as _, Value as FieldValue,
};
use protox::file::{File, FileResolver, GoogleFileResolver};

use super::super::error::LoadError;
use super::super::files::read_text;
use super::super::json::without_comments;
use super::roots::buf_roots;
use super::{bundled, descriptor_set};
use crate::names::user_file::ReadProblem;

const MAX_FILES: usize = 1000;

/// The parsed files, by the names under which they are imported.
struct Sources(BTreeMap<String, File>);

impl FileResolver for Sources {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let own = self.0.get(name).cloned();
        own.map_or_else(|| GoogleFileResolver::new().open_file(name), Ok)
    }
}

/// Imports are looked up in the `folders`, in Buf's modules, in the file's folder and those above
/// it, and among the bundled types.
pub(crate) fn compile(file: &Path, folders: &[PathBuf]) -> Result<FileDescriptor, LoadError> {
    let path = file.canonicalize().map_err(ReadProblem::Io)?;
    let declared = [folders.to_vec(), buf_roots(&path)?].concat();
    let mut roots: Vec<PathBuf> = declared.iter().flat_map(|root| root.canonicalize()).collect();
    roots.extend(path.ancestors().skip(1).map(Path::to_owned));
    let name = roots.iter().find_map(|root| path.strip_prefix(root).ok()?.to_str());
    let name = name.ok_or(LoadError::FileName)?;
    let (mut sources, missing) = load_imports(parse(name, &read_text(&path)?)?, &roots)?;
    if !missing.is_empty() {
        for file in sources.0.values_mut() {
            *file = without_imports(file.file_descriptor_proto().clone(), &missing)?;
        }
    }
    let mut compiler = protox::Compiler::with_file_resolver(sources);
    compiler.include_imports(true).open_file(name).map_err(|error| explain(error, missing))?;
    let pool = DescriptorPool::decode(compiler.encode_file_descriptor_set().as_slice())?;
    descriptor_set::check_map_entries(&pool)?;
    pool.get_file_by_name(name).ok_or(LoadError::NotCompiled)
}

fn explain(error: protox::Error, missing: BTreeSet<String>) -> LoadError {
    if missing.is_empty() {
        return error.into();
    }
    LoadError::MissingImports { error, names: Vec::from_iter(missing).join(", ") }
}

fn parse(name: &str, source: &str) -> Result<File, LoadError> {
    File::from_source(name, source).map_err(|error| {
        if without_comments(source).trim_start().starts_with("edition") {
            LoadError::EditionInSource(name.to_owned())
        } else {
            LoadError::Protobuf(error)
        }
    })
}

/// Loads a file's imports. Also returns the names of the imports that are not found.
fn load_imports(root: File, roots: &[PathBuf]) -> Result<(Sources, BTreeSet<String>), LoadError> {
    let mut pending = root.file_descriptor_proto().dependency.clone();
    let mut sources = Sources(BTreeMap::from([(root.name().to_owned(), root)]));
    let mut missing = BTreeSet::new();
    while let Some(name) = pending.pop() {
        if sources.open_file(&name).is_ok() {
            continue;
        }
        if sources.0.len() == MAX_FILES {
            return Err(LoadError::TooManyImports(MAX_FILES));
        }
        let path = roots.iter().map(|root| root.join(&name)).find(|path| path.is_file());
        let source = path.as_deref().map(read_text).transpose();
        let source =
            source.map_err(|error| LoadError::InFile(name.clone().into(), error.into()))?;
        let Some(source) = source.or_else(|| bundled::source(&name)) else {
            missing.insert(name);
            continue;
        };
        let file = parse(&name, &source)?;
        pending.extend_from_slice(&file.file_descriptor_proto().dependency);
        sources.0.insert(name, file);
    }
    Ok((sources, missing))
}

/// Removes these imports from a file, and all custom options, because these imports may declare any
/// of them.
fn without_imports(
    mut file: FileDescriptorProto,
    names: &BTreeSet<String>,
) -> Result<File, LoadError> {
    let public = std::mem::take(&mut file.public_dependency);
    file.weak_dependency.clear();
    for (index, import) in (0..).zip(std::mem::take(&mut file.dependency)) {
        if names.contains(&import) {
            continue;
        }
        if public.contains(&index) {
            file.public_dependency.push(file.dependency.len() as i32);
        }
        file.dependency.push(import);
    }
    let mut descriptor = file.transcode_to_dynamic();
    remove_custom_options(&mut descriptor);
    let file = descriptor.transcode_to()?;
    Ok(File::from_file_descriptor_proto(file))
}

fn remove_custom_options(descriptor: &mut DynamicMessage) {
    let is_custom = |option: &DynamicMessage| {
        let option = option.transcode_to::<UninterpretedOption>();
        option.is_ok_and(|option| option.name.iter().any(|part| part.is_extension))
    };
    for (field, value) in descriptor.fields_mut() {
        match value {
            FieldValue::List(options) if field.name() == "uninterpreted_option" => {
                options.retain(|option| !option.as_message().is_some_and(is_custom));
            }
            FieldValue::List(parts) => {
                let parts = parts.iter_mut().filter_map(FieldValue::as_message_mut);
                parts.for_each(remove_custom_options);
            }
            FieldValue::Message(part) => remove_custom_options(part),
            _ => {}
        }
    }
}
