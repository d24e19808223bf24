//! Resolves a file's type names and options against its imports.
//!
//! As in Confluent's registry, the options of `confluent/meta.proto` need no import, and a custom option that nothing declares
//! is kept in the text without being checked. A package such as `io.confluent.x` does not hide `confluent.type.Decimal`.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use prost::Message as _;
use prost_reflect::{
    DescriptorError, DescriptorPool, DynamicMessage, FileDescriptor, ReflectMessage as _, Value,
};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use super::{Problem, child, known, options, qualify, tag, wire};

/// The name of the schema's own file. It is not a valid import path.
pub(super) const MAIN: &str = "/schema";
/// The encoded key of the options in `confluent/meta.proto`.
const META_KEY: [u8; 2] = [0x82, 0x44];

/// The source forms of the referenced files, by import path.
pub(super) type Imports = BTreeMap<String, Arc<FileDescriptorProto>>;

/// Links a file that was parsed from text.
pub(super) fn source(main: &FileDescriptorProto, imports: &Imports) -> Result<FileDescriptor, Problem> {
    let files = gather(main.clone(), imports, false)?;
    build(|pool| pool.add_file_descriptor_protos(files.into_values()))
}

/// Links a compiled file. Only its `bytes` contain its custom options.
pub(super) fn descriptor(
    main: &FileDescriptorProto,
    bytes: &[u8],
    imports: &Imports,
) -> Result<FileDescriptor, Problem> {
    let mut files = gather(main.clone(), imports, bytes.windows(2).any(|pair| pair == META_KEY))?;
    let header = files.remove(MAIN).unwrap_or_default();
    let mut main = DynamicMessage::decode(header.descriptor(), bytes)
        .map_err(|error| Problem::invalid(&[], error.to_string()))?;
    set_header(&mut main, MAIN, &header);
    build(|pool| {
        pool.add_file_descriptor_protos(files.into_values())?;
        pool.decode_file_descriptor_proto(main.encode_to_vec().as_slice())
    })
}

/// The compiled file, with the imports of its source.
pub(super) fn serialize(linked: &FileDescriptor, source: &FileDescriptorProto) -> Vec<u8> {
    let bytes = linked.encode_to_vec();
    let Some(mut file) = reflect(linked, &bytes) else { return bytes };
    set_header(&mut file, "default", source);
    let mut out = Vec::new();
    wire::put_message(&file, &mut out);
    out
}

/// A linked file as a message whose options have their custom fields.
pub(super) fn reflect(linked: &FileDescriptor, bytes: &[u8]) -> Option<DynamicMessage> {
    let standard = FileDescriptorProto::default().descriptor();
    let extended = linked.parent_pool().get_message_by_name(standard.full_name());
    let extended = extended.filter(|it| it.parent_file().name() == standard.parent_file().name());
    DynamicMessage::decode(extended.unwrap_or(standard), bytes).ok()
}

fn set_header(file: &mut DynamicMessage, name: &str, from: &FileDescriptorProto) {
    let indexes = |list: &[i32]| Value::List(list.iter().copied().map(Value::I32).collect());
    file.set_field_by_name("name", Value::String(name.to_owned()));
    file.set_field_by_name(
        "dependency",
        Value::List(from.dependency.iter().cloned().map(Value::String).collect()),
    );
    file.set_field_by_name("public_dependency", indexes(&from.public_dependency));
    file.set_field_by_name("weak_dependency", indexes(&from.weak_dependency));
    file.clear_field_by_name("source_code_info");
}

fn build(
    add: impl FnOnce(&mut DescriptorPool) -> Result<(), DescriptorError>,
) -> Result<FileDescriptor, Problem> {
    let mut pool = DescriptorPool::new();
    // The linker panics if a schema declares the standard option messages again with other field types.
    match catch_unwind(AssertUnwindSafe(|| add(&mut pool))) {
        Ok(Ok(())) => Ok(pool.get_file_by_name(MAIN).expect("the file was added")),
        Ok(Err(error)) => Err(match error.file() {
            None | Some(MAIN) => Problem::invalid(error.path().unwrap_or_default(), error.to_string()),
            Some(import) => Problem::invalid(&[], format!("in the import '{import}': {error}")),
        }),
        Err(_) => Err(Problem::invalid(&[], "the schema conflicts with google/protobuf/descriptor.proto")),
    }
}

type Files = BTreeMap<String, FileDescriptorProto>;

/// The file and all that it imports, ready for the linker.
fn gather(main: FileDescriptorProto, imports: &Imports, mut uses_meta: bool) -> Result<Files, Problem> {
    let mut files = Files::new();
    for (at, path) in main.dependency.iter().enumerate() {
        add(path, imports, &mut files)
            .map_err(|it| Problem::invalid(&child(&[], tag::FILE_IMPORT, at), it))?;
    }
    files.insert(MAIN.to_owned(), main);
    for file in files.values_mut() {
        options::visit(file, &mut |_, _, options| uses_meta |= options.iter().any(options::is_meta));
    }
    if uses_meta && !extensions(&files).contains("confluent.field_meta") {
        add(known::META, imports, &mut files).map_err(|it| Problem::invalid(&[], it))?;
    }
    let declared = extensions(&files);
    let visible: Vec<_> = files.values().map(|file| visible_files(file, &files)).collect();
    for (file, visible) in files.values_mut().zip(visible) {
        (file.dependency, file.public_dependency, file.weak_dependency) = (visible, Vec::new(), Vec::new());
        anchor_known_types(&mut file.message_type);
        options::visit(file, &mut |_, scope, options| {
            options.retain_mut(|option| options::resolve(option, scope, &|name| declared.contains(name)));
        });
    }
    Ok(files)
}

fn anchor_known_types(messages: &mut [DescriptorProto]) {
    for message in messages {
        let names = message.field.iter_mut().filter_map(|field| field.type_name.as_mut());
        let is_known = |name: &str| known::PACKAGES.iter().any(|package| name.starts_with(package));
        names.filter(|name| is_known(name)).for_each(|name| name.insert(0, '.'));
        anchor_known_types(&mut message.nested_type);
    }
}

fn add(path: &str, imports: &Imports, files: &mut Files) -> Result<(), String> {
    let mut pending = vec![path.to_owned()];
    while let Some(path) = pending.pop() {
        if files.contains_key(&path) {
            continue;
        }
        let referenced =
            || imports.get(&path).filter(|_| path != MAIN).map(|file| FileDescriptorProto::clone(file));
        let file = known::standard(&path).or_else(referenced).or_else(|| known::common(&path));
        let file = file.ok_or_else(|| format!("the import '{path}' is not among the schema's references"))?;
        pending.extend(file.dependency.iter().cloned());
        files.insert(path.clone(), FileDescriptorProto { name: Some(path), ..file });
    }
    Ok(())
}

/// A file's imports with their public imports. The linker follows only one level of those.
fn visible_files(file: &FileDescriptorProto, files: &Files) -> Vec<String> {
    let mut pending: Vec<&str> = file.dependency.iter().map(String::as_str).chain([known::META]).collect();
    let mut visible = BTreeSet::new();
    while let Some(path) = pending.pop() {
        if let Some(import) = files.get(path).filter(|_| visible.insert(path)) {
            let public = import.public_dependency.iter().filter_map(|&at| usize::try_from(at).ok());
            pending.extend(public.filter_map(|at| import.dependency.get(at)).map(String::as_str));
        }
    }
    visible.into_iter().map(str::to_owned).collect()
}

/// The full names of all extensions.
fn extensions(files: &Files) -> BTreeSet<String> {
    fn collect(
        scope: &str,
        own: &[FieldDescriptorProto],
        nested: &[DescriptorProto],
        all: &mut BTreeSet<String>,
    ) {
        all.extend(own.iter().map(|extension| qualify(scope, extension.name())));
        for message in nested {
            collect(&qualify(scope, message.name()), &message.extension, &message.nested_type, all);
        }
    }
    let mut all = BTreeSet::new();
    files.values().for_each(|file| collect(file.package(), &file.extension, &file.message_type, &mut all));
    all
}
