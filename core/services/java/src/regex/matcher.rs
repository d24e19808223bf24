//! Runs a program by backtracking, as Java does, and counts every step.
//!
//! A search that takes long remembers the positions at which each branch has failed. Most patterns then need time in
//! proportion to the text, also for all their matches together.

use super::program::{Instruction, Memo, Program};
use super::syntax::{Assertion, Enclosure};

/// The steps that every text may take. This is some milliseconds.
const STEPS_MIN: usize = 1_000_000;
/// The further steps for each byte of the text and each part of the pattern, which a search in linear time needs.
const STEPS_PER_PAIR: usize = 4;
/// The steps that no text may exceed. This is some tenths of a second.
const STEPS_MAX: usize = 50_000_000;
/// The most entries of the stack, which are 24 MiB.
const FRAMES_MAX: usize = 1 << 20;
/// The most failures that are remembered, which are 16 MiB.
const MEMO_BITS_MAX: usize = 1 << 27;
/// The bytes that are skipped or compared in the time of one step.
const STEP_BYTES: usize = 8;
const UNSET: usize = usize::MAX;

/// A search has exceeded its steps or its stack.
pub(super) struct Exhausted;

#[derive(Clone, Copy)]
enum Frame {
    /// Another way to continue, at each position from `at` down to `floor`.
    Retry {
        instruction: u32,
        floor: usize,
        at: usize,
    },
    Restore {
        slot: usize,
        value: usize,
    },
}

pub(super) struct Matcher<'r, 'a> {
    program: &'r Program,
    text: &'a str,
    slots: Vec<usize>,
    stack: Vec<Frame>,
    /// One bit for each position and each branch that was tried there. Empty while the search is short.
    tried: Vec<u64>,
    steps: usize,
    steps_max: usize,
    /// The steps after which failures are remembered.
    remember_after: usize,
}

impl<'r, 'a> Matcher<'r, 'a> {
    pub(super) fn new(program: &'r Program, text: &'a str) -> Self {
        let linear = text.len().saturating_mul(program.size).saturating_mul(STEPS_PER_PAIR);
        Self {
            program,
            text,
            slots: Vec::new(),
            stack: Vec::new(),
            tried: Vec::new(),
            steps: 0,
            steps_max: linear.saturating_add(STEPS_MIN).min(STEPS_MAX),
            // An ordinary search has ended by then, and has not paid for the memory.
            remember_after: (text.len() + 1_000).min(STEPS_MIN),
        }
    }

    pub(super) fn text(&self) -> &'a str {
        self.text
    }

    pub(super) fn steps(&self) -> usize {
        self.steps
    }

    /// Whether the whole text matches.
    pub(super) fn matches(&mut self) -> Result<bool, Exhausted> {
        self.reset();
        Ok(self.run(0, 0, Some(self.text.len()))?.is_some())
    }

    /// The slots of the groups of the first match that starts at `from` or later.
    pub(super) fn find(&mut self, from: usize) -> Result<Option<Vec<usize>>, Exhausted> {
        self.reset();
        let is_anchored = matches!(self.program.instructions[0], Instruction::Assert(Assertion::Start));
        let mut next = Some(from);
        while let Some(start) = next.and_then(|at| self.candidate(at)) {
            if let Some(end) = self.run(0, start, None)? {
                (self.slots[0], self.slots[1]) = (start, end);
                self.forget_tries(end);
                self.slots.truncate(self.program.group_slots);
                return Ok(Some(std::mem::take(&mut self.slots)));
            }
            next = self.text[start..]
                .chars()
                .next()
                .filter(|_| !is_anchored)
                .map(|first| start + first.len_utf8());
        }
        Ok(None)
    }

    pub(super) fn remember_failures(&mut self) {
        self.remember_after = usize::MAX;
        let bits = self.program.memos.saturating_mul(self.text.len() + 1);
        if bits <= MEMO_BITS_MAX {
            self.tried = vec![0; bits.div_ceil(64)];
            self.steps += self.tried.len();
        }
    }

    fn reset(&mut self) {
        self.stack.clear();
        self.slots = vec![UNSET; self.program.slots];
        self.steps += self.program.slots;
    }

    /// The first position from `at` at which a match can start.
    fn candidate(&mut self, at: usize) -> Option<usize> {
        let Some(first) = self.program.first else { return Some(at) };
        let rest = &self.text.as_bytes()[at..];
        let skipped = rest.iter().position(|byte| !byte.is_ascii() || first >> byte & 1 == 1);
        self.steps += skipped.unwrap_or(rest.len()) / STEP_BYTES;
        Some(at + skipped?)
    }

    /// The end of the first match of the instructions from `next`, which must be `end` if that is given.
    ///
    /// Without a match, the stack and the slots are as before.
    fn run(
        &mut self,
        mut next: usize,
        mut at: usize,
        end: Option<usize>,
    ) -> Result<Option<usize>, Exhausted> {
        let (program, text, base) = (self.program, self.text, self.stack.len());
        loop {
            self.steps += 1;
            if self.steps > self.steps_max || self.stack.len() + 2 > FRAMES_MAX {
                return Err(Exhausted);
            }

            let instruction = program.instructions[next];
            next += 1;
            let after = match instruction {
                Instruction::Char(literal) if literal.is_ascii() => {
                    (text.as_bytes().get(at) == Some(&(literal as u8))).then_some(at + 1)
                }
                Instruction::Char(literal) => {
                    text[at..].starts_with(literal).then_some(at + literal.len_utf8())
                }
                Instruction::Class(class) => {
                    program.classes[class].take(text, at, &mut self.steps).map(|length| at + length)
                }
                Instruction::Greedy { class, min, max, memo } => {
                    let taken = self.greedy(class, (min, max), memo, at)?;
                    taken.map(|(floor, at)| self.give_back_later(next, floor, at))
                }
                Instruction::Assert(assertion) => holds(assertion, text, at).then_some(at),
                Instruction::Branch { memo, .. } if self.was_tried(memo, at) => None,
                Instruction::Branch { other, is_lazy, .. } => {
                    let later = if is_lazy { std::mem::replace(&mut next, other) } else { other };
                    self.stack.push(Frame::Retry { instruction: later as u32, floor: at, at });
                    Some(at)
                }
                Instruction::Jump(target) => {
                    next = target;
                    Some(at)
                }
                Instruction::Save(slot) => Some(self.set(slot, at)),
                Instruction::Capture { group, slot } => {
                    self.set(2 * group, self.slots[slot]);
                    Some(self.set(2 * group + 1, at))
                }
                Instruction::LeaveIfEmpty { slot, exit } => {
                    next = if self.slots[slot] == at { exit } else { next };
                    Some(at)
                }
                Instruction::Enclosed { enclosure, next: target, chars_max } => {
                    self.enclosed(enclosure, std::mem::replace(&mut next, target), chars_max, at)?
                }
                Instruction::Backreference { group, ignores_case } => self.repeated(group, ignores_case, at),
                Instruction::Accept if end.is_none_or(|end| end == at) => return Ok(Some(at)),
                Instruction::Accept => None,
            };

            match after.map(|after| (next, after)).or_else(|| self.backtrack(base)) {
                Some(resumed) => (next, at) = resumed,
                None => return Ok(None),
            }
        }
    }

    /// The instruction and the position of the latest way that is left above `base`.
    fn backtrack(&mut self, base: usize) -> Option<(usize, usize)> {
        if self.steps > self.remember_after {
            self.remember_failures();
        }
        while self.stack.len() > base {
            match self.stack.pop()? {
                Frame::Restore { slot, value } => self.slots[slot] = value,
                Frame::Retry { instruction, floor, at } => {
                    return Some((
                        instruction as usize,
                        self.give_back_later(instruction as usize, floor, at),
                    ));
                }
            }
        }
        None
    }

    /// Notes the positions from `floor` to below `at` as other ways to continue, and returns `at`.
    fn give_back_later(&mut self, instruction: usize, floor: usize, at: usize) -> usize {
        if at > floor {
            let before = self.text.floor_char_boundary(at - 1);
            self.stack.push(Frame::Retry { instruction: instruction as u32, floor, at: before });
        }
        at
    }

    /// The lowest and the highest position after a repeated class.
    fn greedy(
        &mut self,
        class: usize,
        (min, max): (u32, Option<u32>),
        memo: Memo,
        mut at: usize,
    ) -> Result<Option<(usize, usize)>, Exhausted> {
        let (class, mut count) = (&self.program.classes[class], 0);
        let mut range = None;
        while self.steps <= self.steps_max {
            if count >= min {
                if self.was_tried(memo, at) {
                    return Ok(range);
                }
                range = Some((range.map_or(at, |(floor, _)| floor), at));
            }
            match class.take(self.text, at, &mut self.steps).filter(|_| Some(count) != max) {
                Some(length) => (at, count) = (at + length, count + 1),
                None => return Ok(range),
            }
        }
        Err(Exhausted)
    }

    /// The position after an atomic group or a lookaround whose instructions begin at `body`.
    fn enclosed(
        &mut self,
        enclosure: Enclosure,
        body: usize,
        chars_max: usize,
        at: usize,
    ) -> Result<Option<usize>, Exhausted> {
        let base = self.stack.len();
        let end = match enclosure {
            Enclosure::Atomic | Enclosure::Ahead { .. } => self.run(body, at, None)?,
            Enclosure::Behind { .. } => {
                let earlier = self.text[..at].char_indices().rev().take(chars_max).map(|(start, _)| start);
                let mut starts = std::iter::once(at).chain(earlier);
                starts.find_map(|start| self.run(body, start, Some(at)).transpose()).transpose()?
            }
        };

        // The other ways through the body are dropped. What it has captured is undone when the match backtracks.
        self.steps += self.stack.len() - base;
        self.stack.extract_if(base.., |frame| matches!(frame, Frame::Retry { .. })).for_each(drop);
        Ok(match enclosure {
            Enclosure::Atomic => end,
            Enclosure::Ahead { is_negated } | Enclosure::Behind { is_negated } => {
                (end.is_some() != is_negated).then_some(at)
            }
        })
    }

    /// The position after a repetition of a group's text.
    fn repeated(&mut self, group: usize, ignores_case: bool, at: usize) -> Option<usize> {
        let wanted = self.text.get(self.slots[2 * group]..self.slots[2 * group + 1])?;
        let found = self.text.get(at..at + wanted.len())?;
        self.steps += wanted.len() / STEP_BYTES;
        (found == wanted || ignores_case && found.eq_ignore_ascii_case(wanted)).then_some(at + wanted.len())
    }

    fn set(&mut self, slot: usize, value: usize) -> usize {
        self.stack.push(Frame::Restore { slot, value: std::mem::replace(&mut self.slots[slot], value) });
        value
    }

    /// Notes that a branch is tried at a position. If it was before, it has failed there.
    #[inline]
    fn was_tried(&mut self, memo: Memo, at: usize) -> bool {
        let Some(memo) = memo.filter(|_| !self.tried.is_empty()) else { return false };
        let index = at * self.program.memos + memo as usize;
        let (word, bit) = (&mut self.tried[index / 64], 1 << (index % 64));
        std::mem::replace(word, *word | bit) & bit != 0
    }

    /// The branches at the end of a match may have led to it, and the next search starts there.
    fn forget_tries(&mut self, end: usize) {
        let memos = if self.tried.is_empty() { 0 } else { self.program.memos };
        self.steps += memos;
        (end * memos..(end + 1) * memos).for_each(|index| self.tried[index / 64] &= !(1 << (index % 64)));
    }
}

fn holds(assertion: Assertion, text: &str, at: usize) -> bool {
    let (before, rest) = text.split_at(at);
    let is_terminator = |next: char| matches!(next, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}');
    let is_within_terminator = || before.ends_with('\r') && rest.starts_with('\n');
    match assertion {
        Assertion::Start => at == 0,
        Assertion::End => rest.is_empty(),
        Assertion::LastLineEnd => {
            let is_last = matches!(rest, "" | "\r\n") || rest.strip_prefix(is_terminator) == Some("");
            is_last && !is_within_terminator()
        }
        Assertion::LineStart => {
            (at == 0 || before.ends_with(is_terminator)) && !rest.is_empty() && !is_within_terminator()
        }
        Assertion::LineEnd => (rest.is_empty() || rest.starts_with(is_terminator)) && !is_within_terminator(),
        Assertion::WordBoundary(is_wanted) => {
            let is_word = regex_syntax::is_word_character;
            (before.ends_with(is_word) != rest.starts_with(is_word)) == is_wanted
        }
    }
}
