//! An allocator for tests that measures and limits the memory of a thread. A test binary gets it by using this crate.
#![allow(unsafe_code, reason = "an allocator cannot be written without it")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::io::Write;

thread_local! {
    static HELD: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
    static CAP: Cell<isize> = const { Cell::new(isize::MAX) };
    static CASE: Cell<String> = const { Cell::new(String::new()) };
}

/// Runs `work`, and returns the peak number of bytes that this thread held beyond those that it held before.
pub fn peak<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let before = HELD.get();
    let outer = PEAK.replace(before);
    let result = work();

    let peak = PEAK.replace(outer.max(PEAK.get()));
    (result, (peak - before).unsigned_abs())
}

/// Runs `work` with at most `bytes` of further memory on this thread.
///
/// An allocation above the cap prints `case` and fails, which aborts the test binary as a lack of memory aborts a server.
pub fn capped<T>(bytes: usize, case: &str, work: impl FnOnce() -> T) -> T {
    /// Restores the outer cap, also after a panic.
    struct Outer(isize, String);

    impl Drop for Outer {
        fn drop(&mut self) {
            CAP.set(self.0);
            CASE.set(std::mem::take(&mut self.1));
        }
    }

    let case = CASE.replace(case.to_owned());
    let _outer = Outer(CAP.replace(HELD.get().saturating_add_unsigned(bytes)), case);
    work()
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// Counts a change of the memory that this thread holds, unless it exceeds the cap.
fn admit(change: isize) -> bool {
    let held = HELD.get().saturating_add(change);
    if change > 0 && held > CAP.get() {
        // Reporting may allocate. It bypasses the test harness, whose captured output an abort would lose.
        CAP.set(isize::MAX);
        let _ = writeln!(std::io::stderr(), "the memory cap was exceeded by: {}", CASE.take());
        return false;
    }

    HELD.set(held);
    PEAK.set(PEAK.get().max(held));
    true
}

// SAFETY: every call either fails with a null pointer, or is passed on to the system's allocator unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if admit(layout.size().cast_signed()) {
            unsafe { System.alloc(layout) }
        } else {
            std::ptr::null_mut()
        }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        admit(-layout.size().cast_signed());
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    #[test]
    fn the_peak_includes_memory_that_was_freed() {
        let ((), bytes) = peak(|| drop(black_box(vec![0_u8; 1000])));
        assert_eq!(bytes, 1000);
    }

    #[test]
    fn an_allocation_fails_only_above_the_cap_and_only_while_it_is_set() {
        let fits = |bytes| black_box(Vec::<u8>::new()).try_reserve_exact(bytes).is_ok();
        assert!(capped(1000, "a test of the cap", || fits(1000)));
        assert!(!capped(1000, "a test of the cap", || fits(1001)));
        assert!(fits(1001));
    }
}
