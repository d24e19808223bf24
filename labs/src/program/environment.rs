//! The environment of a program under test, so that its result does not depend on the shell that starts the test.

use std::process::Command;

/// Java before 18, Ruby and C take the encoding of stdin and stdout from the locale. Messages are UTF-8.
const LOCALE: &str = if cfg!(target_os = "macos") { "en_US.UTF-8" } else { "C.UTF-8" };

/// Variables that change how a runtime buffers, encodes or runs a program.
const RUNTIME_OPTIONS: [&str; 10] = [
    "LANGUAGE",
    "PYTHONUNBUFFERED",
    "PYTHONIOENCODING",
    "PYTHONUTF8",
    "PYTHONOPTIMIZE",
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "_JAVA_OPTIONS",
    "NODE_OPTIONS",
    "RUBYOPT",
];

/// Whether a variable says where tools and libraries are installed, or which version of a tool is selected.
fn locates_tools(name: &str) -> bool {
    ["PATH", "HOME", "ROOT", "_VERSION", "_TOOLCHAIN"].iter().any(|suffix| name.ends_with(suffix))
        || ["TMPDIR", "GOCACHE", "GOMODCACHE", "VIRTUAL_ENV", "CONDA_PREFIX", "SDKMAN_DIR", "ASDF_DIR"]
            .contains(&name)
}

/// Fixes the locale, the time zone and the runtime options. Other variables are inherited.
pub(crate) fn fix(command: &mut Command) {
    for name in RUNTIME_OPTIONS {
        command.env_remove(name);
    }
    // Without a fixed hash seed, Python's sets have another order in every run.
    command.envs([("LANG", LOCALE), ("LC_ALL", LOCALE), ("TZ", "UTC"), ("PYTHONHASHSEED", "0")]);
}

/// Drops every inherited variable that does not locate a tool.
pub(super) fn isolate(command: &mut Command) {
    command
        .env_clear()
        .envs(std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(locates_tools)));
}
