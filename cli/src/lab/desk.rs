//! Whoever answers pages: each window has worlds of its own.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use klamm_sim::exercise::Exercise;
use klamm_sim::session::Lab;

/// So many windows have worlds at the same time. Who comes next takes the place of the one that has asked nothing for longest, whose
/// page is told to begin again.
const LABS_MAX: usize = 6;

struct Desk {
    lab: Arc<Mutex<Lab>>,
    used: u64,
}

pub(super) struct Labs {
    desks: Mutex<(u64, BTreeMap<String, Desk>)>,
    jobs: usize,
    exercises: Vec<Exercise>,
}

impl Labs {
    pub(super) fn new(jobs: usize, exercises: Vec<Exercise>) -> Self {
        Self { desks: Mutex::default(), jobs, exercises }
    }

    /// The answer to a message of a page. Takes as long as a world needs to be played.
    pub(super) fn answer(&self, page: String, message: &str) -> String {
        let lab = self.lab(page.clone());
        let Ok(mut lab) = lab.lock() else {
            // Something has failed in there: the next message begins with a new one.
            self.desks.lock().unwrap_or_else(PoisonError::into_inner).1.remove(&page);
            return r#"{"error":"an internal check failed: reload the page"}"#.to_owned();
        };
        lab.answer(message)
    }

    fn lab(&self, page: String) -> Arc<Mutex<Lab>> {
        let mut desks = self.desks.lock().unwrap_or_else(PoisonError::into_inner);
        let (now, all) = &mut *desks;
        *now += 1;
        if !all.contains_key(&page) && all.len() >= LABS_MAX {
            let oldest = all.iter().min_by_key(|(_, desk)| desk.used).map(|(name, _)| name.clone());
            oldest.and_then(|name| all.remove(&name));
        }
        let new = || Lab::with_exercises(self.jobs, self.exercises.clone());
        let desk = all.entry(page).or_insert_with(|| Desk { lab: Arc::new(Mutex::new(new())), used: 0 });
        desk.used = *now;
        desk.lab.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: windows do not share a world, and who opens many does not fill the memory.
    #[test]
    fn each_window_has_its_own_world() {
        let labs = Labs::new(1, Vec::new());
        let ask = |page: &str, message: &str| labs.answer(page.to_owned(), message);
        assert!(ask("a", r#"{"do":"begin","plot":"cluster=1"}"#).contains("\"states\""));
        assert!(ask("a", r#"{"do":"go","sights":1}"#).contains("\"states\""));
        assert!(ask("b", r#"{"do":"go","sights":1}"#).contains("no run is open"));
        (0..LABS_MAX).for_each(|page| drop(ask(&page.to_string(), "{}")));
        assert!(ask("a", r#"{"do":"go","sights":1}"#).contains("no run is open"));
    }
}
