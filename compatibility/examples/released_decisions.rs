//! Prints random access rules, questions, and how they are decided here, for `net/interop/authorizer` to compare.
//!
//! Arguments: a seed, and the number of questions. Fields are separated by tabs:
//!
//! ```text
//! world   ALLOWED_WITHOUT_RULES SUPER_USERS                           what follows is about a cluster of its own
//! acl     TYPE PATTERN NAME PRINCIPAL HOST OPERATION PERMISSION       one of its rules
//! may     PRINCIPAL HOST OPERATION TYPE NAME           true|false     whether somebody may do that
//! any     PRINCIPAL HOST OPERATION TYPE                true|false     whether he may do it with any resource
//! select  TYPE PATTERN NAME PRINCIPAL HOST OPERATION PERMISSION NUMBER    rules that a filter selects; `-` is anything
//! ```

use std::io::{self, BufWriter, Write};

use klamm_core::Rng;
use klamm_core::security::Principal;
use klamm_core::security::acl::{
    Acl, Acls, Asker, Authorizer, Filter, Host, Operation, PatternFilter, PatternType, Permission,
    ResourceType,
};

const QUESTIONS_PER_WORLD: u64 = 100;
const HOSTS: [&str; 3] = ["10.0.0.5", "10.0.0.6", "0:0:0:0:0:0:0:1"];
const PRINCIPALS: [&str; 5] = ["User:a", "User:b", "User:CN=c:d,O=e", "Other:a", "User:root"];

fn main() -> io::Result<()> {
    let mut arguments = std::env::args().skip(1).map(|word| word.parse::<u64>().expect("a number"));
    let (seed, count) = (arguments.next().unwrap_or(1), arguments.next().unwrap_or(100_000));
    let mut rng = Rng::new(seed);
    let mut out = BufWriter::new(io::stdout().lock());
    for _ in 0..count.div_ceil(QUESTIONS_PER_WORLD) {
        world(&mut rng, &mut out)?;
    }
    out.flush()
}

fn world(rng: &mut Rng, out: &mut impl Write) -> io::Result<()> {
    let allow_if_no_acl = rng.below(2) == 0;
    let super_users = if rng.below(4) == 0 { "" } else { "User:root; User:x" };
    let authorizer = Authorizer {
        super_users: Authorizer::parse_super_users(super_users).expect("principals"),
        allow_if_no_acl,
    };
    writeln!(out, "world\t{allow_if_no_acl}\t{super_users}")?;
    let mut acls = Acls::default();
    for _ in 0..rng.below(60) {
        let acl = acl(rng);
        // Kafka makes no rule twice.
        if acls.iter().all(|known| *known != acl) {
            writeln!(out, "acl\t{}", fields(&acl))?;
            acls.insert(rng.uuid(), acl);
        }
    }
    for _ in 0..QUESTIONS_PER_WORLD {
        let (principal, host) = (pick(rng, &PRINCIPALS), pick(rng, &HOSTS));
        let asker =
            Asker { principal: Principal::parse(principal).expect("a principal"), host: Host::parse(host) };
        let (operation, resource_type) = (operation(rng), resource_type(rng));
        let asked = format!("{principal}\t{host}\t{operation}\t{resource_type}");
        match rng.below(10) {
            0 => {
                let decided = authorizer.decide_for_any(&acls, &asker, operation, resource_type);
                writeln!(out, "any\t{asked}\t{decided}")?;
            }
            1 => select(rng, &acls, out)?,
            _ => {
                let name = name(rng);
                let decided = authorizer.decide(&acls, &asker, operation, resource_type, &name).is_allowed();
                writeln!(out, "may\t{asked}\t{name}\t{decided}")?;
            }
        }
    }
    Ok(())
}

fn select(rng: &mut Rng, acls: &Acls, out: &mut impl Write) -> io::Result<()> {
    let model = acl(rng);
    let mut maybe = || rng.below(2) == 0;
    let (resource_type, operation) =
        (maybe().then_some(model.resource_type), maybe().then_some(model.operation));
    let filter = Filter {
        resource_type,
        name: maybe().then_some(model.name),
        principal: maybe().then_some(model.principal),
        host: maybe().then_some(model.host),
        operation,
        permission: maybe().then_some(model.permission),
        pattern: match (maybe(), maybe()) {
            (true, true) => PatternFilter::Any,
            (true, false) => PatternFilter::Match,
            (false, _) => PatternFilter::Exactly(model.pattern),
        },
    };
    let pattern = match filter.pattern {
        PatternFilter::Any => "Any",
        PatternFilter::Match => "Match",
        PatternFilter::Exactly(pattern) => pattern.name(),
    };
    let selected = acls.iter().filter(|acl| filter.selects(acl)).count();
    let text = |text: &Option<std::sync::Arc<str>>| text.as_deref().unwrap_or("-").to_owned();
    writeln!(
        out,
        "select\t{}\t{pattern}\t{}\t{}\t{}\t{}\t{}\t{selected}",
        filter.resource_type.map_or("-", ResourceType::name),
        text(&filter.name),
        text(&filter.principal),
        text(&filter.host),
        filter.operation.map_or("-", Operation::name),
        filter.permission.map_or("-", Permission::name),
    )
}

fn acl(rng: &mut Rng) -> Acl {
    let hosts = ["*", "*", HOSTS[0], HOSTS[2]];
    let principal = if rng.below(3) == 0 { "User:*" } else { pick(rng, &PRINCIPALS) };
    Acl {
        resource_type: resource_type(rng),
        pattern: pick(rng, PatternType::ALL),
        name: if rng.below(8) == 0 { "*".into() } else { name(rng).into() },
        principal: principal.into(),
        host: pick(rng, &hosts).into(),
        operation: if rng.below(6) == 0 { Operation::All } else { operation(rng) },
        permission: if rng.below(4) == 0 { Permission::Deny } else { Permission::Allow },
    }
}

fn fields(acl: &Acl) -> String {
    let Acl { resource_type, pattern, name, principal, host, operation, permission } = acl;
    format!("{resource_type}\t{pattern}\t{name}\t{principal}\t{host}\t{operation}\t{permission}")
}

/// Names that often begin alike.
fn name(rng: &mut Rng) -> String {
    let length = 1 + rng.below(4);
    (0..length).map(|_| pick(rng, &['a', 'a', 'b', 'b', 'ü', '*'])).collect()
}

/// Rules of few types meet more often.
fn resource_type(rng: &mut Rng) -> ResourceType {
    if rng.below(3) == 0 { pick(rng, ResourceType::ALL) } else { ResourceType::Topic }
}

fn operation(rng: &mut Rng) -> Operation {
    loop {
        let operation = pick(rng, Operation::ALL);
        if operation != Operation::All {
            return operation;
        }
    }
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    let index = rng.below(choices.len() as u64);
    choices[usize::try_from(index).expect("an index")]
}
