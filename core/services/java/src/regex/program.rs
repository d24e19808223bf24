//! Compiles a parsed pattern to instructions.

use super::RegexError;
use super::class::Class;
use super::syntax::{Assertion, Enclosure, Node, Tree};

/// The number of a branch whose outcome depends only on the position, so that its failures can be remembered.
pub(super) type Memo = Option<u32>;

#[derive(Clone, Copy, Debug)]
pub(super) enum Instruction {
    Char(char),
    Class(usize),
    /// Takes as many members of a class as possible, and gives them back one by one.
    Greedy {
        class: usize,
        min: u32,
        max: Option<u32>,
        memo: Memo,
    },
    Assert(Assertion),
    /// Continues with the next instruction, and else at `other`. A lazy branch does the reverse.
    Branch {
        other: usize,
        is_lazy: bool,
        memo: Memo,
    },
    Jump(usize),
    /// Stores the position in a slot.
    Save(usize),
    /// Sets a group to the text since the position in a slot.
    Capture {
        group: usize,
        slot: usize,
    },
    /// Leaves a loop after an iteration that has taken nothing since the position in a slot.
    LeaveIfEmpty {
        slot: usize,
        exit: usize,
    },
    /// The body follows, up to its own `Accept`. It takes at most `chars_max` characters.
    Enclosed {
        enclosure: Enclosure,
        next: usize,
        chars_max: usize,
    },
    Backreference {
        group: usize,
        ignores_case: bool,
    },
    Accept,
}

#[derive(Debug)]
pub(super) struct Program {
    pub(super) instructions: Vec<Instruction>,
    pub(super) classes: Vec<Class>,
    /// The first slots have the start and the end of each group, from group 0.
    pub(super) group_slots: usize,
    pub(super) slots: usize,
    pub(super) memos: usize,
    /// The characters of ASCII with which a match can begin, unless it can be empty.
    pub(super) first: Option<u128>,
    pub(super) size: usize,
}

impl Program {
    pub(super) fn new(tree: Tree, groups: usize, size_max: usize) -> Result<Self, RegexError> {
        let group_slots = 2 * (groups + 1);
        let program = Self {
            instructions: Vec::new(),
            first: (!can_be_empty(&tree.root)).then(|| first(&tree.root, &tree.classes)),
            classes: tree.classes,
            group_slots,
            // Each group has one more slot, for its start until it ends.
            slots: group_slots + groups,
            memos: 0,
            size: 0,
        };

        let mut compiler = Compiler { program, size_max };
        compiler.node(&tree.root, !tree.has_backreferences)?;
        compiler.push(Instruction::Accept);
        Ok(compiler.program)
    }
}

struct Compiler {
    program: Program,
    size_max: usize,
}

impl Compiler {
    /// `is_plain` says that the rest of the match depends on nothing but the position.
    fn node(&mut self, node: &Node, is_plain: bool) -> Result<(), RegexError> {
        self.program.size += 1;
        if self.program.size > self.size_max {
            return Err(RegexError(
                "the regular expression is too large: it repeats groups too often".into(),
            ));
        }

        match *node {
            Node::Char(literal) => _ = self.push(Instruction::Char(literal)),
            Node::Class(class) => _ = self.push(Instruction::Class(class)),
            Node::Assert(assertion) => _ = self.push(Instruction::Assert(assertion)),
            Node::Backreference { group, ignores_case } => {
                self.push(Instruction::Backreference { group, ignores_case });
            }
            Node::Sequence(ref items) => items.iter().try_for_each(|item| self.node(item, is_plain))?,
            Node::Alternatives(ref alternatives) => self.alternatives(alternatives, is_plain)?,
            Node::Capture(group, ref body) => {
                let slot = self.program.group_slots + group - 1;
                self.push(Instruction::Save(slot));
                self.node(body, is_plain)?;
                self.push(Instruction::Capture { group, slot });
            }
            Node::Enclosed(enclosure, ref body) => {
                let start =
                    self.push(Instruction::Enclosed { enclosure, next: 0, chars_max: chars_max(body) });
                self.node(body, false)?;
                self.push(Instruction::Accept);
                self.aim_here(start);
            }
            Node::Repeat { ref body, min, max, is_lazy } => {
                self.repeat(body, (min, max), is_lazy, is_plain)?
            }
        }
        Ok(())
    }

    fn alternatives(&mut self, alternatives: &[Node], is_plain: bool) -> Result<(), RegexError> {
        let (last, others) = alternatives.split_last().expect("there are several alternatives");
        let mut jumps = Vec::new();
        for (index, alternative) in others.iter().enumerate() {
            // The later branches are reached only through the first.
            let branch = self.branch(false, is_plain && index == 0);
            self.node(alternative, is_plain)?;
            jumps.push(self.push(Instruction::Jump(0)));
            self.aim_here(branch);
        }

        self.node(last, is_plain)?;
        jumps.into_iter().for_each(|jump| self.aim_here(jump));
        Ok(())
    }

    fn repeat(
        &mut self,
        body: &Node,
        (min, max): (u32, Option<u32>),
        is_lazy: bool,
        is_plain: bool,
    ) -> Result<(), RegexError> {
        match *body {
            Node::Class(class) if !is_lazy => {
                let memo = self.memo(is_plain && max.is_none());
                self.push(Instruction::Greedy { class, min, max, memo });
                return Ok(());
            }
            _ => (0..min).try_for_each(|_| self.node(body, is_plain))?,
        }

        let slot = can_be_empty(body).then_some(self.program.slots);
        self.program.slots += usize::from(slot.is_some());
        let (start, mut exits) = (self.program.instructions.len(), Vec::new());
        for _ in 0..max.map_or(1, |max| max - min) {
            exits.push(self.branch(is_lazy, is_plain));
            self.program.instructions.extend(slot.map(Instruction::Save));
            self.node(body, is_plain && slot.is_none())?;
            exits.extend(slot.map(|slot| self.push(Instruction::LeaveIfEmpty { slot, exit: 0 })));
        }

        self.program.instructions.extend(max.is_none().then_some(Instruction::Jump(start)));
        exits.into_iter().for_each(|exit| self.aim_here(exit));
        Ok(())
    }

    fn branch(&mut self, is_lazy: bool, is_plain: bool) -> usize {
        let memo = self.memo(is_plain);
        self.push(Instruction::Branch { other: 0, is_lazy, memo })
    }

    fn memo(&mut self, is_plain: bool) -> Memo {
        self.program.memos += usize::from(is_plain);
        is_plain.then(|| self.program.memos as u32 - 1)
    }

    fn push(&mut self, instruction: Instruction) -> usize {
        self.program.instructions.push(instruction);
        self.program.instructions.len() - 1
    }

    /// Makes the next instruction the target of an earlier one.
    fn aim_here(&mut self, index: usize) {
        let here = self.program.instructions.len();
        match &mut self.program.instructions[index] {
            Instruction::Branch { other: target, .. }
            | Instruction::Jump(target)
            | Instruction::LeaveIfEmpty { exit: target, .. }
            | Instruction::Enclosed { next: target, .. } => *target = here,
            other => unreachable!("{other:?} has no target"),
        }
    }
}

fn can_be_empty(node: &Node) -> bool {
    match node {
        Node::Char(_) | Node::Class(_) => false,
        Node::Sequence(items) => items.iter().all(can_be_empty),
        Node::Alternatives(alternatives) => alternatives.iter().any(can_be_empty),
        Node::Capture(_, body) | Node::Enclosed(Enclosure::Atomic, body) => can_be_empty(body),
        Node::Repeat { body, min, .. } => *min == 0 || can_be_empty(body),
        Node::Assert(_) | Node::Enclosed(..) | Node::Backreference { .. } => true,
    }
}

fn chars_max(node: &Node) -> usize {
    match node {
        Node::Char(_) | Node::Class(_) => 1,
        Node::Sequence(items) => items.iter().map(chars_max).fold(0, usize::saturating_add),
        Node::Alternatives(alternatives) => alternatives.iter().map(chars_max).max().unwrap_or(0),
        Node::Capture(_, body) | Node::Enclosed(Enclosure::Atomic, body) => chars_max(body),
        Node::Repeat { body, max, .. } => {
            chars_max(body).saturating_mul(max.map_or(usize::MAX, |max| max as usize))
        }
        Node::Assert(_) | Node::Enclosed(..) => 0,
        Node::Backreference { .. } => usize::MAX,
    }
}

/// One bit for each character of ASCII that can be the first that a node takes.
fn first(node: &Node, classes: &[Class]) -> u128 {
    let union = |nodes: &[Node]| nodes.iter().fold(0, |bits, node| bits | first(node, classes));
    match node {
        Node::Char(literal) => 1_u128.checked_shl(u32::from(*literal)).unwrap_or(0),
        Node::Class(class) => classes[*class].ascii,
        Node::Sequence(items) => {
            union(items.iter().position(|item| !can_be_empty(item)).map_or(items, |last| &items[..=last]))
        }
        Node::Alternatives(alternatives) => union(alternatives),
        Node::Capture(_, body) | Node::Enclosed(Enclosure::Atomic, body) | Node::Repeat { body, .. } => {
            first(body, classes)
        }
        Node::Assert(_) | Node::Enclosed(..) => 0,
        Node::Backreference { .. } => u128::MAX,
    }
}
