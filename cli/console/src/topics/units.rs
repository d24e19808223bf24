//! Settings with units, such as `7d` and `1 GiB`.

const TIMES: &[(&str, i64)] =
    &[("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];
const SIZES: &[(&str, i64)] = &[
    ("TiB", 1 << 40),
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("kB", 1_000),
    ("B", 1),
];

fn units(setting: &str) -> &'static [(&'static str, i64)] {
    match setting.rsplit('.').next() {
        Some("ms") => TIMES,
        Some("bytes") => SIZES,
        _ => &[],
    }
}

/// The value for the broker, which also judges anything that is not understood here.
pub(super) fn parse(setting: &str, text: &str) -> String {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit = match unit.trim_end_matches('s') {
        "unlimited" if number.is_empty() && setting.starts_with("retention.") => return "-1".into(),
        "day" => "d",
        "hour" => "h",
        "minute" => "min",
        _ => unit,
    };
    let factor = units(setting).iter().find(|(name, _)| name.eq_ignore_ascii_case(unit));
    factor
        .and_then(|(_, factor)| i64::from(number.trim().parse::<u32>().ok()?).checked_mul(*factor))
        .map_or_else(|| text.to_owned(), |value| value.to_string())
}

pub(super) fn show(setting: &str, value: &str) -> String {
    let number: i64 = value.parse().unwrap_or(0);
    match units(setting)
        .iter()
        .find(|(_, factor)| *factor > 1 && number > 0 && number % factor == 0 && number / factor < 1_000_000)
    {
        Some((unit, factor)) => format!("{} {unit}", number / factor),
        None if number == -1 && setting.starts_with("retention.") => "unlimited".into(),
        None => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_shown_can_be_entered() {
        for setting in ["retention.ms", "retention.bytes", "min.insync.replicas"] {
            for value in ["-1", "0", "1048588", "604800000", "1073741824", "9223372036854775807"] {
                assert_eq!(parse(setting, &show(setting, value)), value);
            }
        }
        assert_eq!(
            ["7d", "7 days", "7 GiB"].map(|text| parse("retention.ms", text)),
            ["604800000", "604800000", "7 GiB"]
        );
    }
}
