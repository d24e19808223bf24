//! `klamm manual DIRECTORY`.

use std::fs;
use std::path::PathBuf;

use clap::{Args, Command, CommandFactory as _};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::{Klamm, help};

/// Columns of a page; `man` adds a margin.
const WIDTH: usize = 78;

/// Writes a manual page for every command into a directory, for `man klamm` and `man klamm-topic-create`.
#[derive(Debug, Args)]
pub struct Manual {
    /// Output directory, created if missing
    directory: PathBuf,
}

impl Manual {
    pub(super) fn run(self, _: &Context) -> Outcome {
        let mut command = help::dress(Klamm::command()).term_width(WIDTH);
        command.build();
        let mut pages = Vec::new();
        collect(&mut command, "klamm", &mut pages);
        let written = fs::create_dir_all(&self.directory).and_then(|()| {
            pages
                .iter()
                .try_for_each(|(name, page)| fs::write(self.directory.join(format!("{name}.1")), page))
        });
        written.map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot write to {}", self.directory.display()), error)
        })
    }
}

/// The pages of a command and of all below it, with their names.
fn collect(command: &mut Command, name: &str, pages: &mut Vec<(String, String)>) {
    pages.push((name.to_owned(), page(command, name)));
    for below in
        command.get_subcommands_mut().filter(|below| below.get_name() != "help" && !below.is_hide_set())
    {
        let name = format!("{name}-{}", below.get_name());
        collect(below, &name, pages);
    }
}

/// What `--help` says, as a page for `man`.
fn page(command: &mut Command, name: &str) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let about = about.lines().next().unwrap_or_default().to_owned();
    let help = command.render_help().to_string();
    let help: String = help.trim_end().lines().map(|line| format!("{}\n", escaped(line))).collect();
    format!(
        ".TH {} 1 \"\" \"klamm {}\"\n.SH NAME\n{name} \\- {}\n.SH DESCRIPTION\n.nf\n{help}.fi\n",
        name.to_uppercase(),
        env!("CARGO_PKG_VERSION"),
        escaped(&about),
    )
}

/// A line that troff prints as it is.
fn escaped(line: &str) -> String {
    let line =
        line.trim_end().replace('\\', "\\e").replace('-', "\\-").replace('`', "\\(ga").replace('\'', "\\(aq");
    if line.starts_with('.') { format!("\\&{line}") } else { line }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: every command has a page under the name by which `man` looks for it, and nothing in it is taken for an instruction.
    #[test]
    fn every_command_has_a_page() {
        let mut command = help::dress(Klamm::command()).term_width(WIDTH);
        command.build();
        let mut pages = Vec::new();
        collect(&mut command, "klamm", &mut pages);
        let page =
            |name: &str| &pages.iter().find(|(it, _)| it == name).unwrap_or_else(|| panic!("{name}")).1;
        assert!(page("klamm").contains("klamm serve"));
        assert!(page("klamm-topic-create").contains("\\-\\-partitions"));
        assert!(page("klamm-kafka-topics").starts_with(".TH KLAMM-KAFKA-TOPICS 1"));
        assert_eq!(escaped(".hidden 'a' \\b"), "\\&.hidden \\(aqa\\(aq \\eb");
    }
}
