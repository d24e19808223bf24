//! Grades in the forms that others read: a table, Gradescope's results, GitHub Classroom's.

use serde_json::{Value, json};

use super::{Grade, Mark};

/// A cell of a table: text that no program takes for a formula.
fn cell(text: &str) -> String {
    let is_formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    let text = if is_formula { format!("'{text}") } else { text.to_owned() };
    if text.contains(['"', ',', ';', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text
    }
}

/// All grades as a table: one row for each submission, one column for each item.
pub fn csv(grades: &[Grade]) -> String {
    let items = grades.first().map(|grade| &grade.marks[..]).unwrap_or_default();
    let mut header = vec!["submission".to_owned(), "points".to_owned(), "of".to_owned()];
    header.extend(items.iter().map(|mark| cell(&mark.item)));
    header.push("reason".to_owned());
    let row = |grade: &Grade| {
        let (points, of) = grade.total();
        let mut row = vec![cell(&grade.name), number(points), number(of)];
        row.extend(grade.marks.iter().map(|mark| number(mark.points)));
        row.push(cell(grade.marks.iter().find_map(|mark| mark.reason.as_deref()).unwrap_or_default()));
        row.join(",")
    };
    let rows = grades.iter().map(row);
    core::iter::once(header.join(",")).chain(rows).map(|row| row + "\r\n").collect()
}

/// A number of points without the noise of binary fractions.
pub fn number(points: f64) -> String {
    let text = format!("{points:.2}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn rounded(points: f64) -> f64 {
    (points * 100.0).round() / 100.0
}

/// What a mark rests on, for whoever asks.
pub fn explanation(mark: &Mark) -> String {
    let (held, tried) = mark.seeds;
    let mut text = match &mark.reason {
        None if tried == 0 => "Correct.".to_owned(),
        None => format!("All {tried} hidden runs passed."),
        Some(reason) => reason.clone(),
    };
    if held < tried {
        text.push_str(&format!("\n{held} of {tried} hidden runs passed."));
    }
    if let Some(trace) = &mark.trace {
        text.push_str(&format!("\n\nShortest failing run:\n\n{trace}"));
    }
    text
}

/// `results.json` for Gradescope's autograder.
pub fn gradescope(grade: &Grade) -> Value {
    let test = |mark: &Mark| {
        json!({
            "name": mark.item,
            "score": rounded(mark.points),
            "max_score": rounded(mark.points_max),
            "status": if mark.reason.is_none() { "passed" } else { "failed" },
            "output": explanation(mark),
            "output_format": "text",
            "visibility": "visible",
        })
    };
    json!({
        "score": rounded(grade.total().0),
        "execution_time": grade.took.as_secs(),
        "tests": grade.marks.iter().map(test).collect::<Vec<_>>(),
    })
}

/// The result that GitHub Classroom's grading reporter reads.
pub fn classroom(grade: &Grade) -> Value {
    let word = |is_good: bool| if is_good { "pass" } else { "fail" };
    let test = |mark: &Mark| {
        json!({
            "name": mark.item,
            "status": word(mark.reason.is_none()),
            "score": rounded(mark.points),
            "message": mark.reason.as_ref().map(|_| explanation(mark)),
            "test_code": "",
            "filename": "",
            "line_no": 0,
            "execution_time": 0,
        })
    };
    json!({
        "version": 1,
        "status": word(grade.marks.iter().all(|mark| mark.reason.is_none())),
        "max_score": rounded(grade.total().1),
        "tests": grade.marks.iter().map(test).collect::<Vec<_>>(),
    })
}

/// A grade for scripts.
pub fn json(grade: &Grade) -> Value {
    let mark = |mark: &Mark| {
        json!({
            "item": mark.item,
            "points": rounded(mark.points),
            "of": rounded(mark.points_max),
            "seeds_held": mark.seeds.0,
            "seeds_tried": mark.seeds.1,
            "reason": mark.reason,
            "trace": mark.trace,
        })
    };
    json!({
        "submission": grade.name,
        "points": rounded(grade.total().0),
        "of": rounded(grade.total().1),
        "items": grade.marks.iter().map(mark).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn grade(name: &str, points: f64, reason: Option<&str>) -> Grade {
        let mark = Mark {
            item: "a, b".to_owned(),
            points,
            points_max: 3.0,
            seeds: (1, 2),
            reason: reason.map(str::to_owned),
            trace: None,
        };
        Grade { name: name.to_owned(), marks: vec![mark], took: Duration::ZERO }
    }

    #[test]
    fn no_cell_of_a_table_is_a_formula() {
        let grades = [grade("=1+1", 0.1 + 0.2, Some("-2 \"x\"")), grade("ann", 3.0, None)];
        let lines = csv(&grades);
        assert_eq!(
            lines.split("\r\n").collect::<Vec<_>>(),
            ["submission,points,of,\"a, b\",reason", "'=1+1,0.3,3,0.3,\"'-2 \"\"x\"\"\"", "ann,3,3,3,", "",]
        );
    }

    #[test]
    fn graders_of_others_find_what_they_read() {
        let results = gradescope(&grade("ann", 1.5, Some("lost")));
        assert_eq!((&results["score"], &results["tests"][0]["status"]), (&json!(1.5), &json!("failed")));
        let results = classroom(&grade("ann", 3.0, None));
        assert_eq!((&results["status"], &results["tests"][0]["score"]), (&json!("pass"), &json!(3.0)));
    }
}
