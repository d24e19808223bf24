//! Groups of users. They come from a claim of an OAuth token, and ACLs name them as `Group:NAME`.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::Principal;
use super::jose::{self, Object, Value};

/// The setting that names the claim. Without it, users have no groups.
pub const CLAIM_KEY: &str = "klamm.groups.claim.name";
/// The type of a group's principal.
pub const KIND: &str = "Group";

/// The groups of one user, sorted. Cloning it does not allocate.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Groups(Option<Arc<[Principal]>>);

impl Groups {
    /// Each as `Group:NAME`.
    pub fn principals(&self) -> &[Principal] {
        self.0.as_deref().unwrap_or_default()
    }

    /// The names, without their type.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.principals().iter().map(|group| &*group.name)
    }

    /// The groups in a token that has been verified. `claim` may be a path such as `realm_access.roles`. Its value is an array of
    /// strings, or one string with commas.
    pub fn of_token(token: &str, claim: &str) -> Self {
        let names = read_claim(token, claim, |value| match value.string() {
            Some(list) => Some(list.split(',').map(|name| String::from(name.trim())).collect::<Vec<_>>()),
            None => Some(value.array()?.into_iter().filter_map(Value::string).collect()),
        });
        names.into_iter().flatten().collect()
    }
}

impl<T: Into<Str>> FromIterator<T> for Groups {
    fn from_iter<I: IntoIterator<Item = T>>(names: I) -> Self {
        let groups = names.into_iter().map(|name| Principal { kind: KIND.into(), name: name.into() });
        let mut groups: Vec<_> = groups.filter(|group| !group.name.is_empty()).collect();
        groups.sort_unstable();
        groups.dedup();
        Self((!groups.is_empty()).then(|| groups.into()))
    }
}

/// A claim that is a string, trimmed as a broker trims a principal's name. The token is not verified.
pub fn text_claim(token: &str, claim: &str) -> Option<Str> {
    read_claim(token, claim, |value| Some(jose::trim(&value.string()?).into()))
}

fn read_claim<T>(token: &str, claim: &str, read: impl FnOnce(Value<'_>) -> Option<T>) -> Option<T> {
    let document = jose::decode(token.split('.').nth(1).filter(|_| !claim.is_empty())?);
    let claims = Object::parse(&document).ok()?;

    // The name of a claim is often a URL, whose dots are no path.
    let nested = || {
        let mut path = claim.split('.');
        let first = claims.get(path.next()?)?;
        path.try_fold(first, |value, name| value.object()?.get(name))
    };
    read(claims.get(claim).or_else(nested)?)
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;

    use super::*;

    #[test]
    fn groups_are_read_from_a_list_a_text_or_a_path() {
        let claims =
            r#"{"a":["y","x",7,"x",""],"b":"x, y","c":{"d":["x","y"]},"e.f":["x","y"],"g":1,"":["x"]}"#;
        let token = alloc::format!("h.{}.s", base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(claims));
        for claim in ["a", "b", "c.d", "e.f"] {
            assert_eq!(Groups::of_token(&token, claim), Groups::from_iter(["x", "y"]), "{claim}");
        }
        for claim in ["", "c", "g", "a.b", "missing"] {
            assert_eq!(Groups::of_token(&token, claim), Groups::default(), "{claim}");
        }
    }
}
