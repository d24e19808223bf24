//! A run as one word: the seed, how it is done, what is left out of it, and the digest it ends with.
//!
//! `klamm1:seed=7:workload=NAME:flaw=SLUG:machines=many:without=crash+pause:wanted=reset_every_1s:clients=2+3:strikes=5.0+5.2:chaos=800:patience=4000:records=4:`
//! `nodes=2:topics=1+3:partitions=1:calm=retries+snapshots:luck=17:digest=...`

use core::fmt::Write as _;

use super::Shrunk;
use crate::faults::{self, Wanted};
use crate::hash::Digest;
use crate::run::{Options, Outcome};
use crate::swarm::{CALM, Size, calm};

const PREFIX: &str = "klamm1";
const AFTER_START_UP: &str = "after-start-up";

/// The word for a run.
pub fn token(shrunk: &Shrunk) -> String {
    token_of(&shrunk.options, &shrunk.outcome)
}

/// The word for a run that was done so, and for what came of it.
pub fn token_of(options: &Options, outcome: &Outcome) -> String {
    let Options { workload, size, without, wanted, cuts, .. } = options;
    let mut token = format!("{PREFIX}:seed={}", outcome.seed);
    if let Some(workload) = workload {
        let _ = write!(token, ":workload={}", workload.name());
    }
    if let Some(bug) = options.bug() {
        let _ = write!(token, ":flaw={bug}");
    }
    if *size != Size::Any {
        let _ = write!(token, ":machines={}", size.word());
    }
    let mut list = |name: &str, words: Vec<String>| {
        if !words.is_empty() {
            let _ = write!(token, ":{name}={}", words.join("+"));
        }
    };
    list("without", without.clone());
    list("wanted", wanted.iter().map(|wanted| wanted.to_string().replace(' ', "_")).collect());
    list("clients", cuts.clients.iter().map(ToString::to_string).collect());
    list("strikes", cuts.strikes.iter().map(|(fault, turn)| format!("{fault}.{turn}")).collect());
    list("chaos", cuts.chaos_ms.iter().map(ToString::to_string).collect());
    list("patience", cuts.patience_ms.iter().map(ToString::to_string).collect());
    list("records", cuts.records.iter().map(ToString::to_string).collect());
    list("nodes", cuts.machines.iter().map(ToString::to_string).collect());
    list("topics", cuts.topics.iter().map(ToString::to_string).collect());
    list("partitions", cuts.partitions.iter().map(ToString::to_string).collect());
    list("calm", cuts.calm.iter().map(|place| CALM[*place].0.to_owned()).collect());
    list("luck", cuts.luck.iter().map(ToString::to_string).collect());
    list("faults", cuts.start_up_faults.then(|| AFTER_START_UP.to_owned()).into_iter().collect());
    let _ = write!(token, ":digest={}", outcome.digest);
    token
}

/// What a word says: the seed, how the run is done, and the digest it has to end with.
///
/// # Errors
/// In words, which part of it is wrong.
pub fn parse(token: &str) -> Result<(u64, Options, Digest), String> {
    let mut parts = token.split(':');
    if parts.next() != Some(PREFIX) {
        return Err(format!("a token begins with {PREFIX}:"));
    }
    let (mut seed, mut digest, mut options) = (None, None, Options::default());
    let (mut workload, mut bug) = (None, None);
    for part in parts {
        let wrong = || format!("{part:?} cannot be read");
        let (key, value) = part.split_once('=').ok_or_else(wrong)?;
        let words = || value.split('+');
        match key {
            "seed" => seed = Some(value.parse().map_err(|_| wrong())?),
            "workload" => workload = Some(value),
            "flaw" => bug = Some(value),
            "machines" => options.size = Size::parse(value).ok_or_else(wrong)?,
            "without" => {
                for name in words() {
                    let name = Some(name).filter(|name| faults::can_be_left_out(name));
                    options.without.push(name.ok_or_else(wrong)?.to_owned());
                }
            }
            "wanted" => {
                for text in words() {
                    options.wanted.push(Wanted::parse(&text.replace('_', " "))?);
                }
            }
            "clients" => {
                for place in words() {
                    options.cuts.clients.insert(place.parse().map_err(|_| wrong())?);
                }
            }
            "strikes" => {
                for strike in words() {
                    let (fault, turn) = strike.split_once('.').ok_or_else(wrong)?;
                    let strike = (fault.parse().map_err(|_| wrong())?, turn.parse().map_err(|_| wrong())?);
                    options.cuts.strikes.insert(strike);
                }
            }
            "chaos" => options.cuts.chaos_ms = Some(value.parse().map_err(|_| wrong())?),
            "patience" => options.cuts.patience_ms = Some(value.parse().map_err(|_| wrong())?),
            "records" => options.cuts.records = Some(value.parse().map_err(|_| wrong())?),
            "nodes" => options.cuts.machines = Some(value.parse().map_err(|_| wrong())?),
            "topics" => {
                for number in words() {
                    options.cuts.topics.insert(number.parse().map_err(|_| wrong())?);
                }
            }
            "partitions" => options.cuts.partitions = Some(value.parse().map_err(|_| wrong())?),
            "calm" => {
                for name in words() {
                    options.cuts.calm.insert(calm(name).ok_or_else(wrong)?);
                }
            }
            "luck" => options.cuts.luck = Some(value.parse().map_err(|_| wrong())?),
            "faults" if value == AFTER_START_UP => options.cuts.start_up_faults = true,
            "digest" => digest = Some(Digest::parse(value).ok_or_else(wrong)?),
            _ => return Err(wrong()),
        }
    }
    options.select(workload, bug)?;
    let missing = |what: &str| format!("the token has no {what}");
    Ok((seed.ok_or_else(|| missing("seed"))?, options, digest.ok_or_else(|| missing("digest"))?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_wrong_in_a_token_is_told() {
        assert_eq!(parse("seed=1").unwrap_err(), "a token begins with klamm1:");
        assert_eq!(parse("klamm1:seed=x").unwrap_err(), "\"seed=x\" cannot be read");
        assert_eq!(parse("klamm1:seed=1").unwrap_err(), "the token has no digest");
        assert!(parse("klamm1:seed=1:without=nonsense").is_err());
    }
}
