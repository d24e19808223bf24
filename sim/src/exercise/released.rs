//! Answer files that were written for the first release of the exercises keep their grades.

use super::{AnswerFile, find};

/// Each file starts with `=== EXERCISE POINTS...`: the points that the release gave for each question and task.
const FILES: &str = include_str!("released-answers.txt");

#[test]
fn released_answer_files_keep_their_grades() {
    let mut solved = None;
    let mut count = 0;
    for file in FILES.split("=== ").skip(1) {
        let (heading, text) = file.split_once('\n').expect("a heading");
        let (name, expected) = heading.split_once(' ').expect("a name and points");
        solved.take_if(|(known, ..): &mut (&str, _, _)| *known != name);
        let (_, exercise, key) = solved.get_or_insert_with(|| {
            let exercise = find(name).expect("it still exists");
            let key = exercise.key().expect("it runs");
            (name, exercise, key)
        });
        let marks = AnswerFile::read(text, exercise).expect("it is valid").marks(exercise, key);
        let points: Vec<String> = marks.iter().map(|mark| mark.points.to_string()).collect();
        assert_eq!(points.join(" "), expected, "{file}{marks:#?}");
        count += 1;
    }
    assert_eq!(count, 36);
}
