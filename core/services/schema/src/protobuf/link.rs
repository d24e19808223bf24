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
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption};

use super::indexes::Counting;
use super::source::mark_map_entries;
use super::{Problem, child, known, names, options, qualify, tag, wire};

/// The name of the schema's own file. It is not a valid import path.
pub(super) const MAIN: &str = "/schema";
/// The encoded key of the options in `confluent/meta.proto`.
const META_KEY: [u8; 2] = [0x82, 0x44];

/// The source forms of the referenced files, by import path.
pub(super) type Imports = BTreeMap<String, Arc<FileDescriptorProto>>;

/// How far a file is adapted to the linker. Confluent's registry requires only that the types of fields exist. Each level includes
/// those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Leniency {
    None,
    /// Missing imports are dropped, known types are imported, and conflicting [`names`] are changed.
    Names,
    /// Custom options are not checked.
    CustomOptions,
    /// Only the options that change the encoding are checked.
    AllOptions,
}

impl Leniency {
    /// Whether the linker gets an option.
    pub(super) fn links(self, option: &UninterpretedOption) -> bool {
        match self {
            Self::None | Self::Names => true,
            Self::CustomOptions => !options::is_custom(option),
            Self::AllOptions => ["allow_alias", "map_entry", "packed"].contains(&&*options::name(option)),
        }
    }
}

/// Links with the least leniency that succeeds. Also returns why it needs any.
pub(super) fn leniently(
    link: impl Fn(Leniency) -> Result<FileDescriptor, Problem>,
) -> Result<(FileDescriptor, Leniency, Option<Problem>), Problem> {
    let objection = match link(Leniency::None) {
        Ok(file) => return Ok((file, Leniency::None, None)),
        Err(objection) => objection,
    };

    let most = link(Leniency::AllOptions).map_err(|mut problem| {
        if objection.path.first() == Some(&tag::FILE_IMPORT) {
            problem.error.message += &format!("; {}", objection.error.message);
        }
        problem
    })?;
    let less = [Leniency::Names, Leniency::CustomOptions]
        .into_iter()
        .find_map(|level| Some((link(level).ok()?, level)));
    let (file, leniency) = less.unwrap_or((most, Leniency::AllOptions));
    Ok((file, leniency, Some(objection)))
}

/// Links a file that was parsed from text.
pub(super) fn source(
    main: &FileDescriptorProto,
    imports: &Imports,
    leniency: Leniency,
) -> Result<FileDescriptor, Problem> {
    let files = gather(main.clone(), imports, false, leniency)?;
    build(|pool| pool.add_file_descriptor_protos(files.into_values()))
}

/// Links a compiled file. Only its `bytes` contain its custom options.
pub(super) fn descriptor(
    main: &FileDescriptorProto,
    bytes: &[u8],
    imports: &Imports,
    leniency: Leniency,
) -> Result<FileDescriptor, Problem> {
    let mut files = gather(main.clone(), imports, bytes.windows(2).any(|pair| pair == META_KEY), leniency)?;
    let header = files.remove(MAIN).unwrap_or_default();
    let mut main = DynamicMessage::decode(header.descriptor(), bytes)
        .map_err(|error| Problem::invalid(&[], error.to_string()))?;
    names::copy(&header.transcode_to_dynamic(), &mut main);
    set_header(&mut main, MAIN, &header);
    build(|pool| {
        pool.add_file_descriptor_protos(files.into_values())?;
        pool.decode_file_descriptor_proto(main.encode_to_vec().as_slice())
    })
}

/// The compiled file, with the names of its source.
pub(super) fn serialize(
    linked: &FileDescriptor,
    source: &FileDescriptorProto,
    counting: Counting,
) -> Vec<u8> {
    let bytes = linked.encode_to_vec();
    let Some(mut file) = reflect(linked, &bytes) else { return bytes };
    let mut source = source.clone();
    // A client can load the file only if it gets every import.
    correct_imports(&mut source, |path| linked.parent_pool().get_file_by_name(path).is_some());

    names::copy(&source.transcode_to_dynamic(), &mut file);
    counting.arrange(&source.message_type, &mut file, "message_type");
    set_header(&mut file, "default", &source);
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
fn gather(
    mut main: FileDescriptorProto,
    imports: &Imports,
    mut uses_meta: bool,
    leniency: Leniency,
) -> Result<Files, Problem> {
    let mut files = Files::new();
    adapt_imports(&mut main, imports, leniency);
    for (at, path) in main.dependency.iter().enumerate() {
        add(path, imports, leniency, &mut files)
            .map_err(|it| Problem::invalid(&child(&[], tag::FILE_IMPORT, at), it))?;
    }
    files.insert(MAIN.to_owned(), main);
    for file in files.values_mut() {
        options::visit(file, &mut |_, _, options| uses_meta |= options.iter().any(options::is_meta));
    }
    if uses_meta && !extensions(&files).contains("confluent.field_meta") {
        add(known::META, imports, leniency, &mut files).map_err(|it| Problem::invalid(&[], it))?;
    }
    let declared = extensions(&files);
    let visible: Vec<_> = files.values().map(|file| visible_files(file, &files)).collect();
    let mut taken = BTreeSet::new();
    for (file, visible) in files.values_mut().zip(visible) {
        if leniency >= Leniency::Names {
            names::separate(
                file.package.as_deref().unwrap_or_default(),
                &mut file.message_type,
                &mut file.enum_type,
                &mut taken,
            );
        }
        file.message_type.iter_mut().for_each(mark_map_entries);
        (file.dependency, file.public_dependency, file.weak_dependency) = (visible, Vec::new(), Vec::new());
        anchor_known_types(&mut file.message_type);
        options::visit(file, &mut |_, scope, options| {
            options.retain_mut(|option| {
                options::resolve(option, scope, &|name| declared.contains(name)) && leniency.links(option)
            });
        });
    }
    Ok(files)
}

fn adapt_imports(file: &mut FileDescriptorProto, imports: &Imports, leniency: Leniency) {
    if leniency >= Leniency::Names {
        correct_imports(file, |path| {
            imports.contains_key(path) || known::standard(path).or_else(|| known::common(path)).is_some()
        });
    }
}

/// Imports the known types that a file uses, and drops the imports that do not exist.
fn correct_imports(file: &mut FileDescriptorProto, exists: impl Fn(&str) -> bool) {
    fn collect<'a>(
        fields: &'a [FieldDescriptorProto],
        nested: &'a [DescriptorProto],
        types: &mut BTreeSet<&'a str>,
    ) {
        types.extend(fields.iter().flat_map(|field| [field.type_name(), field.extendee()]));
        for message in nested {
            collect(&message.extension, &[], types);
            collect(&message.field, &message.nested_type, types);
        }
    }

    let methods = file.service.iter().flat_map(|service| &service.method);
    let mut types = methods.flat_map(|method| [method.input_type(), method.output_type()]).collect();
    collect(&file.extension, &file.message_type, &mut types);
    let own = format!("{}.", file.package());
    let foreign =
        types.into_iter().map(|name| name.trim_start_matches('.')).filter(|name| !name.starts_with(&own));
    let mut implied: BTreeSet<_> = foreign.filter_map(known::file_of).collect();
    file.dependency.iter().for_each(|path| _ = implied.remove(path));

    let [public, weak] = [&mut file.public_dependency, &mut file.weak_dependency]
        .map(|list| BTreeSet::from_iter(list.drain(..)));
    let paths = (0..).zip(std::mem::take(&mut file.dependency).into_iter().chain(implied));
    for (new, (old, path)) in (0..).zip(paths.filter(|(_, path)| exists(path))) {
        file.public_dependency.extend(public.contains(&old).then_some(new));
        file.weak_dependency.extend(weak.contains(&old).then_some(new));
        file.dependency.push(path);
    }
}

fn anchor_known_types(messages: &mut [DescriptorProto]) {
    for message in messages {
        let names = message.field.iter_mut().filter_map(|field| field.type_name.as_mut());
        let is_known = |name: &str| known::PACKAGES.iter().any(|package| name.starts_with(package));
        names.filter(|name| is_known(name)).for_each(|name| name.insert(0, '.'));
        anchor_known_types(&mut message.nested_type);
    }
}

fn add(path: &str, imports: &Imports, leniency: Leniency, files: &mut Files) -> Result<(), String> {
    let mut pending = vec![path.to_owned()];
    while let Some(path) = pending.pop() {
        if files.contains_key(&path) {
            continue;
        }
        let referenced =
            || imports.get(&path).filter(|_| path != MAIN).map(|file| FileDescriptorProto::clone(file));
        let file = known::standard(&path).or_else(referenced).or_else(|| known::common(&path));
        let mut file =
            file.ok_or_else(|| format!("the import '{path}' is not among the schema's references"))?;
        adapt_imports(&mut file, imports, leniency);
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
