//! Files to start from: a complete exercise for teachers, and starter programs for students.

use super::Files;

/// A file below `scenarios/`, with its name. The link in this crate's folder puts it into the package.
macro_rules! embedded {
    ($folder:literal, $name:literal) => {
        ($name, include_str!(concat!("../../scenarios/", $folder, "/", $name)))
    };
}

/// A small, complete exercise with two questions, one task and a correct answer file, `solution.txt`.
pub fn template() -> Files {
    super::library::owned(&[
        embedded!("templates/exercise", "exercise"),
        embedded!("templates/exercise", "en.md"),
        embedded!("templates/exercise", "world.scenario"),
        embedded!("templates/exercise", "task.scenario"),
        embedded!("templates/exercise", "solution.txt"),
    ])
}

/// A program for a workload of `klamm lab test`, with one bug for the student to find.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Starter {
    /// The workload that it implements.
    pub workload: &'static str,
    /// Its programming language.
    pub language: &'static str,
    /// The name of its file, and its source code.
    pub file: (&'static str, &'static str),
    /// The commands that build and test it, in its folder.
    pub commands: &'static [&'static str],
}

/// All starter programs, in the order of the course.
pub const STARTERS: &[Starter] = &[
    Starter {
        workload: "echo",
        language: "Python",
        file: embedded!("labs/starters", "echo.py"),
        commands: &["klamm lab test echo -- python3 echo.py"],
    },
    Starter {
        workload: "unique-ids",
        language: "Go",
        file: embedded!("labs/starters", "unique_ids.go"),
        commands: &["go build unique_ids.go", "klamm lab test unique-ids -- ./unique_ids"],
    },
    Starter {
        workload: "broadcast",
        language: "Python",
        file: embedded!("labs/starters", "broadcast.py"),
        commands: &["klamm lab test broadcast -- python3 broadcast.py"],
    },
    Starter {
        workload: "g-counter",
        language: "Java",
        file: embedded!("labs/starters", "GCounter.java"),
        commands: &[
            "javac GCounter.java",
            "klamm lab test g-counter --seeds 50 -- java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC GCounter",
        ],
    },
    Starter {
        workload: "lin-kv",
        language: "Rust",
        file: embedded!("labs/starters", "lin_kv.rs"),
        commands: &["rustc -O lin_kv.rs", "klamm lab test lin-kv -- ./lin_kv"],
    },
];
