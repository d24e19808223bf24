//! `klamm schema`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};
use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::render::{counted, print_json, print_line, print_table};
use klamm_cli_common::schemas::RegistryOptions;
use klamm_net_client::untrusted::is_hidden;
use klamm_schema::{Format, Policy};
use klamm_schema_client::{SchemaReference, SchemaText, path_segment};
use klamm_service::http::Method;
use serde_json::{Value, json};

use super::api::{Api, failure, subject_path};
use super::files::{self, Language};
use super::{transfer, verify};

/// Works with schemas in files and in a registry, by default the one at `http://127.0.0.1:8081`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  klamm schema register orders-value order.avsc\n  klamm schema check order.avsc --subject orders-value\n\n\
    An invalid or incompatible schema gives the exit code 3."
)]
pub struct Schema {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the subjects with their latest versions
    #[command(after_help = "Example: klamm schema list --prefix orders")]
    List {
        /// Only subjects that start with this text; `:.NAME:` selects a context
        #[arg(long, default_value = ":*:", hide_default_value = true)]
        prefix: String,
        #[command(flatten)]
        registry: RegistryOptions,
    },
    /// Prints a schema
    #[command(after_help = "Example: klamm schema show orders-value --version 1")]
    Show {
        /// The subject
        #[arg(required_unless_present = "id")]
        subject: Option<String>,
        /// The version [default: the latest]
        #[arg(long, conflicts_with = "id")]
        version: Option<u32>,
        /// The schema with this id
        #[arg(long, conflicts_with = "subject")]
        id: Option<u32>,
        #[command(flatten)]
        registry: RegistryOptions,
    },
    /// Registers a file as the next version of a subject
    #[command(
        after_help = "Example: klamm schema register orders-value order.proto --reference money.proto=money:1"
    )]
    Register {
        /// The subject, such as TOPIC-value
        subject: String,
        #[command(flatten)]
        schema: Submission,
    },
    /// Checks that a file is valid, and with --subject that the registry would accept it
    #[command(after_help = "Example: klamm schema check order.avsc --subject orders-value")]
    Check {
        #[command(flatten)]
        schema: Submission,
        /// Check compatibility with this subject, at its compatibility level
        #[arg(long)]
        subject: Option<String>,
        /// Without --subject: a file that the schema refers to; may be repeated, dependencies first
        #[arg(long = "reference-file", value_name = "NAME=FILE", value_parser = named_file, conflicts_with_all = ["subject", "references"])]
        files: Vec<(String, PathBuf)>,
        /// Without --subject: also require the meta-schema of JSON Schema, and the rules of protoc
        #[arg(long, conflicts_with = "subject")]
        strict: bool,
    },
    /// Checks the compatibility of two files, without a registry
    #[command(after_help = "Example: klamm schema compare order-v1.avsc order-v2.avsc --level full")]
    Compare(Compare),
    /// Writes all subjects, versions, ids, configurations and modes of a registry as JSON
    #[command(after_help = "Example: klamm schema export registry.json")]
    Export {
        /// The file to write [default: stdout]
        file: Option<PathBuf>,
        #[command(flatten)]
        registry: RegistryOptions,
    },
    /// Compares a running registry with the one that is to replace it. It changes neither
    #[command(
        after_help = "Example: klamm schema verify --original http://127.0.0.1:18081 --schema-registry http://127.0.0.1:8081"
    )]
    Verify {
        /// The registry that is to be replaced
        #[arg(long, value_name = "URL")]
        original: String,
        /// A properties file with its credentials and TLS settings
        #[arg(long, value_name = "FILE")]
        original_config: Option<PathBuf>,
        #[command(flatten)]
        registry: RegistryOptions,
    },
    /// Restores an export, with the same ids and versions
    #[command(
        after_help = "Example: klamm schema import registry.json --schema-registry http://127.0.0.1:18081"
    )]
    Import {
        /// The export
        file: PathBuf,
        /// Also import into subjects that exist, for example to repeat an interrupted import
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        registry: RegistryOptions,
    },
}

#[derive(Debug, Args)]
struct Submission {
    /// The schema
    file: PathBuf,
    /// The schema language [default: by extension or content]
    #[arg(long = "type", value_enum, ignore_case = true)]
    language: Option<Language>,
    /// A registered schema that the file refers to; may be repeated
    #[arg(long = "reference", value_name = "NAME=SUBJECT:VERSION", value_parser = reference)]
    references: Vec<SchemaReference>,
    /// Ignore differences in order and in the spelling of names
    #[arg(long)]
    normalize: bool,
    #[command(flatten)]
    registry: RegistryOptions,
}

#[derive(Debug, Args)]
struct Compare {
    /// The existing schema
    old: PathBuf,
    /// The new schema
    new: PathBuf,
    /// The compatibility that must hold
    #[arg(long, value_enum, ignore_case = true, default_value_t = Level::Backward)]
    level: Level,
    /// The schema language [default: by extension or content]
    #[arg(long = "type", value_enum, ignore_case = true)]
    language: Option<Language>,
    /// A file that both schemas may refer to; may be repeated, dependencies first
    #[arg(long = "reference-file", value_name = "NAME=FILE", value_parser = named_file)]
    files: Vec<(String, PathBuf)>,
    /// Apply the rules of a registry with klamm.registry.strict=true
    #[arg(long)]
    strict: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Level {
    /// The new schema reads old data
    Backward,
    /// The old schema reads new data
    Forward,
    /// Both
    Full,
}

impl Schema {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let api = |options: &RegistryOptions| Api::new(options.required_properties()?);
        match self.action {
            Action::List { prefix, registry } => list(context, &api(&registry)?, &prefix),
            Action::Show { subject, version, id, registry } => {
                let version = version.map_or_else(|| "latest".to_owned(), |version| version.to_string());
                let by_subject =
                    || format!("{}/versions/{version}", subject_path(&subject.unwrap_or_default()));
                show(
                    context,
                    &api(&registry)?,
                    &id.map_or_else(by_subject, |id| format!("/schemas/ids/{id}")),
                )
            }
            Action::Register { subject, schema } => {
                register(context, &api(&schema.registry)?, &subject, &schema)
            }
            Action::Check { schema, subject: Some(subject), .. } => {
                check(context, &api(&schema.registry)?, &subject, &schema)
            }
            Action::Check { schema, files, strict, .. } => validate(context, &schema, &files, strict),
            Action::Verify { original, original_config, registry } => {
                let original = RegistryOptions {
                    schema_registry: Some(original),
                    schema_registry_config: original_config,
                };
                verify::verify(context, &api(&original)?, &api(&registry)?)
            }
            Action::Compare(files) => compare(context, &files),
            Action::Export { file, registry } => transfer::export(&api(&registry)?, file.as_deref()),
            Action::Import { file, force, registry } => {
                transfer::import(context, &api(&registry)?, &file, force)
            }
        }
    }
}

impl Submission {
    fn body(&self) -> Result<Value, Failure> {
        let mut schema = files::read(&self.file, self.language)?;
        schema.references.clone_from(&self.references);
        Ok(schema.to_json())
    }
}

fn list(context: &Context, api: &Api, prefix: &str) -> Outcome {
    let path = format!("/schemas?latestOnly=true&subjectPrefix={}", path_segment(prefix));
    let latest = api.list(&path).map_err(|error| failure("cannot list the subjects", error))?;
    let summary = |schema: &Value| {
        let format = schema["schemaType"].as_str().unwrap_or(Format::Avro.name());
        json!({"subject": schema["subject"], "version": schema["version"], "id": schema["id"], "type": format})
    };
    let mut subjects: Vec<Value> = latest.iter().map(summary).collect();
    subjects.sort_by(|a, b| a["subject"].as_str().cmp(&b["subject"].as_str()));
    if context.is_json() {
        print_json(&subjects.into());
    } else {
        let cell = |value: &Value| value.as_str().map_or_else(|| value.to_string(), printable);
        let row = |subject: &Value| {
            ["subject", "version", "id", "type"].map(|field| cell(&subject[field])).to_vec()
        };
        print_table(context, &["SUBJECT", "VERSION", "ID", "TYPE"], subjects.iter().map(row).collect());
    }
    Ok(())
}

fn show(context: &Context, api: &Api, path: &str) -> Outcome {
    let response = api.get(path).map_err(|error| failure("cannot show the schema", error))?;
    match SchemaText::from_json(&response).filter(|_| !context.is_json()) {
        Some(schema) => {
            let indented = serde_json::from_str::<Value>(&schema.text).map(|json| format!("{json:#}"));
            indented.as_deref().unwrap_or(&schema.text).lines().for_each(|line| print_line(&printable(line)));
        }
        None => print_json(&response),
    }
    Ok(())
}

fn register(context: &Context, api: &Api, subject: &str, schema: &Submission) -> Outcome {
    let (body, path, normalize) = (schema.body()?, subject_path(subject), schema.normalize);
    let failed = |error| failure(format!("cannot register {}", schema.file.display()), error);
    let mut registered = api
        .call(Method::POST, &format!("{path}/versions?normalize={normalize}"), Some(&body))
        .map_err(failed)?;
    if !registered["version"].is_number() {
        registered =
            api.call(Method::POST, &format!("{path}?normalize={normalize}"), Some(&body)).map_err(failed)?;
    }
    let (id, version) = (&registered["id"], &registered["version"]);
    match context.is_json() {
        true => print_json(&json!({"subject": subject, "version": version, "id": id})),
        false => print_line(&format!(
            "The schema is version {version} of {}, with the id {id}.",
            printable(subject)
        )),
    }
    Ok(())
}

fn validate(
    context: &Context,
    schema: &Submission,
    references: &[(String, PathBuf)],
    is_strict: bool,
) -> Outcome {
    if !schema.references.is_empty() {
        return Err(Failure::new(Exit::Usage, "cannot use --reference", "it needs --subject")
            .next("or use --reference-file"));
    }
    let format = files::parse(&schema.file, schema.language, references, is_strict)?.format();
    match context.is_json() {
        true => print_json(&json!({"valid": true, "type": format.name()})),
        false => print_line(&format!("{} is a valid {format} schema.", schema.file.display())),
    }
    Ok(())
}

fn check(context: &Context, api: &Api, subject: &str, schema: &Submission) -> Outcome {
    let path = format!(
        "/compatibility{}/versions?verbose=true&normalize={}",
        subject_path(subject),
        schema.normalize
    );
    let verdict = api.call(Method::POST, &path, Some(&schema.body()?));
    let verdict =
        verdict.map_err(|error| failure(format!("cannot check {}", schema.file.display()), error))?;
    let messages = verdict["messages"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let mut reasons: Vec<String> = messages.map(str::to_owned).collect();
    match verdict["is_compatible"].as_bool() {
        Some(true) => reasons.clear(),
        _ if reasons.is_empty() => reasons.push("The registry gives no reason".into()),
        _ => {}
    }
    report(context, &schema.file, &printable(subject), &reasons)
}

fn compare(context: &Context, options: &Compare) -> Outcome {
    let parse = |file| files::parse(file, options.language, &options.files, options.strict);
    let policy = if options.strict { Policy::Strict } else { Policy::Standard };
    let (old, new) = (parse(&options.old)?, parse(&options.new)?);
    let directions = [(Level::Backward, "backward", &new, &old), (Level::Forward, "forward", &old, &new)];
    let mut reasons = Vec::new();
    for (_, name, reader, writer) in
        directions.into_iter().filter(|it| [it.0, Level::Full].contains(&options.level))
    {
        let found = reader.incompatibilities(writer, policy).into_iter();
        reasons.extend(found.map(|it| format!("{name}: {} at {}: {}", it.rule, it.path, it.message)));
    }
    report(context, &options.new, &options.old.display().to_string(), &reasons)
}

fn report(context: &Context, file: &Path, other: &str, reasons: &[String]) -> Outcome {
    match (context.is_json(), reasons) {
        (true, _) => print_json(&json!({"compatible": reasons.is_empty(), "messages": reasons})),
        (false, []) => print_line(&format!("{} is compatible with {other}.", file.display())),
        (false, _) => reasons.iter().for_each(|reason| print_line(&printable(reason))),
    }
    let what = format!("{} is not compatible with {other}", file.display());
    if reasons.is_empty() {
        Ok(())
    } else {
        Err(Failure::new(Exit::Violation, what, counted(reasons.len(), "finding")))
    }
}

/// Text of a registry, without characters that a terminal would act on.
fn printable(text: &str) -> String {
    let shown = |character: char| match is_hidden(character) && character != '\t' {
        true => character.escape_default().to_string(),
        false => character.to_string(),
    };
    text.chars().map(shown).collect()
}

fn reference(text: &str) -> Result<SchemaReference, &'static str> {
    let parts = text.split_once('=').and_then(|(name, rest)| Some((name, rest.rsplit_once(':')?)));
    let (name, (subject, version)) = parts.ok_or("expected NAME=SUBJECT:VERSION")?;
    let version = if version == "latest" {
        -1
    } else {
        version.parse().map_err(|_| "the version must be a number or `latest`")?
    };
    Ok(SchemaReference { name: name.into(), subject: subject.into(), version })
}

fn named_file(text: &str) -> Result<(String, PathBuf), &'static str> {
    text.split_once('=').map(|(name, file)| (name.to_owned(), file.into())).ok_or("expected NAME=FILE")
}
