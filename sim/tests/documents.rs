//! The documents agree with the simulator.

use klamm_sim::checkers::Check;

#[test]
fn the_page_of_invariants_lists_every_check_once() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/internals/INVARIANTS.md");
    let page = std::fs::read_to_string(path).expect("the page exists");
    let table = page.lines().skip_while(|line| !line.starts_with("| code |")).skip(2);
    let rows = table.take_while(|line| line.starts_with('|'));
    let mut listed: Vec<&str> = rows.filter_map(|row| row.split('|').nth(1)).map(str::trim).collect();
    let mut codes = Check::ALL.map(Check::code).to_vec();
    listed.sort_unstable();
    codes.sort_unstable();
    assert_eq!(listed, codes);
}
