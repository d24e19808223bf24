//! A log file that is begun anew when it is long enough: `klamm.log`, before it `klamm.log.1`, before that `klamm.log.2`.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// The file that is written to, and those before it.
#[derive(Debug)]
pub struct RotatingFile {
    path: PathBuf,
    file: File,
    /// As far as it was written here: others may have cut it.
    length: u64,
    length_max: u64,
    /// How many there are at most, this one included.
    count_max: u16,
}

impl RotatingFile {
    /// Goes on where the file ends; makes it, and its directory, if there is none.
    ///
    /// # Errors
    /// It cannot be opened.
    pub fn open(path: &Path, length_max: u64, count_max: u16) -> io::Result<Self> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = open(path)?;
        let length = file.metadata()?.len();
        Ok(Self { path: path.to_owned(), file, length, length_max, count_max })
    }

    /// Writes a whole line. It is never divided between two files.
    ///
    /// # Errors
    /// The disk takes nothing.
    pub fn write(&mut self, line: &[u8]) -> io::Result<()> {
        if self.length > 0 && self.length + line.len() as u64 > self.length_max {
            // If that fails, a file that is too long is better than no log.
            let _ = self.begin_anew();
        }
        self.file.write_all(line)?;
        self.length += line.len() as u64;
        Ok(())
    }

    fn begin_anew(&mut self) -> io::Result<()> {
        self.length = self.file.metadata()?.len();
        if self.length < self.length_max / 2 {
            return Ok(());
        }
        if self.count_max == 1 {
            self.file.set_len(0)?;
        } else {
            for number in (1..self.count_max - 1).rev() {
                let _ = fs::rename(self.numbered(number), self.numbered(number + 1));
            }
            fs::rename(&self.path, self.numbered(1))?;
            self.file = open(&self.path)?;
        }
        self.length = 0;
        Ok(())
    }

    fn numbered(&self, number: u16) -> PathBuf {
        let mut name = self.path.clone().into_os_string();
        name.push(format!(".{number}"));
        name.into()
    }
}

fn open(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a log takes as much of the disk as it may, and the newest lines are kept, whole, also over a restart.
    #[test]
    fn the_oldest_lines_go() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("logs/klamm.log");
        for life in 0..2 {
            let mut log = RotatingFile::open(&path, 30, 3).expect("a file");
            for number in 0..10 {
                log.write(format!("line {life} {number}\n").as_bytes()).expect("room");
            }
        }
        let read = |name: &str| fs::read_to_string(path.with_file_name(name)).expect(name);
        assert_eq!(read("klamm.log"), "line 1 8\nline 1 9\n");
        assert_eq!(read("klamm.log.1"), "line 1 5\nline 1 6\nline 1 7\n");
        assert_eq!(fs::read_dir(path.parent().expect("it has one")).expect("a directory").count(), 3);
    }

    /// Goal: with a single file, its end stays useful, and somebody else who cuts it is not in the way.
    #[test]
    fn one_file_is_emptied() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("klamm.log");
        let mut log = RotatingFile::open(&path, 10, 1).expect("a file");
        for line in ["one\n", "two\n", "three\n"] {
            log.write(line.as_bytes()).expect("room");
        }
        assert_eq!(fs::read_to_string(&path).expect("a file"), "three\n");
    }
}
