//! Charts as SVG. Lines stretch with their box, and all labels are HTML, so a chart fits any width.

use std::fmt::Write as _;

use klamm_cli_base::render::human_bytes;
use maud::{Markup, html};

use super::{Tone, clock, grouped, unknown};

/// The width and the height of the coordinate system.
const SIDE: f64 = 1_000.0;
/// A line is interrupted where samples are further apart.
const GAP_MS: i64 = 90_000;
/// The shortest time that a chart spans.
const SPAN_MS_MIN: i64 = 30_000;
/// The newest points in a sparkline, and the most tooltips in a chart.
const DETAIL_MAX: usize = 40;

/// Values with their wall-clock times in milliseconds, oldest first.
pub(crate) type Series = Vec<(i64, f64)>;

/// What values measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Count,
    PerSecond,
    Bytes,
    BytesPerSecond,
    Milliseconds,
}

impl Unit {
    pub(crate) fn format(self, value: f64) -> String {
        let number = match value {
            0.0 => "0".to_owned(),
            ..1.0 => format!("{value:.2}"),
            ..10.0 if value.fract() != 0.0 => format!("{value:.1}"),
            _ => grouped(value.round() as u64),
        };
        let size = || human_bytes((value as u64).min(u64::MAX / 10));
        match self {
            Self::Count => number,
            Self::PerSecond => format!("{number}/s"),
            Self::Bytes => size(),
            Self::BytesPerSecond => format!("{}/s", size()),
            Self::Milliseconds => format!("{number} ms"),
        }
    }

    /// A value that may be unknown. Zero is shown in grey, so that activity stands out.
    pub(crate) fn show(self, value: Option<f64>) -> Markup {
        match value {
            None => unknown(),
            Some(0.0) => html! { span.quiet { (self.format(0.0)) } },
            Some(value) => html! { (self.format(value)) },
        }
    }

    /// A round number that is at least `max`.
    fn ceiling(self, max: f64) -> f64 {
        match self {
            _ if max <= 0.0 => 2.0,
            Self::Bytes | Self::BytesPerSecond => max.max(2.0).log2().ceil().exp2(),
            _ => {
                let power = 10_f64.powf(max.log10().floor());
                [1.0, 2.0, 4.0, 6.0, 8.0].into_iter().find(|step| step * power >= max).unwrap_or(10.0) * power
            }
        }
    }
}

/// The ranges of both axes. Values start at zero.
struct Scale {
    from_ms: i64,
    to_ms: i64,
    top: f64,
}

impl Scale {
    fn x(&self, ms: i64) -> f64 {
        (ms - self.from_ms) as f64 / (self.to_ms - self.from_ms).max(1) as f64 * SIDE
    }

    /// The paths of a line, and of the area below it.
    fn paths(&self, series: &[(i64, f64)]) -> (String, String) {
        let (mut line, mut area) = (String::new(), String::new());
        for run in series.chunk_by(|before, after| after.0 - before.0 <= GAP_MS) {
            let mut points = String::new();
            for (ms, value) in run {
                let _ = write!(points, " {:.0},{:.0}", self.x(*ms), SIDE - value / self.top * SIDE);
            }
            // The step of no length makes a single point visible.
            let _ = write!(line, "M{points}h0");
            let _ = write!(area, "M{:.0},{SIDE}{points}V{SIDE}z", self.x(run[0].0));
        }
        (line, area)
    }
}

/// Lines over time, with their latest values. Put charts into a `div.charts`.
pub(crate) struct Chart<'a> {
    title: &'a str,
    unit: Unit,
    lines: Vec<(String, Series)>,
    missing: &'a str,
}

impl<'a> Chart<'a> {
    pub(crate) fn new(title: &'a str, unit: Unit) -> Self {
        Self { title, unit, lines: Vec::new(), missing: "Collecting samples…" }
    }

    /// Adds a line, unless it has no points. A single line needs no label.
    pub(crate) fn line(mut self, label: impl Into<String>, series: Series) -> Self {
        self.lines.extend((!series.is_empty()).then(|| (label.into(), series)));
        self
    }

    /// Says why there are no values, if `applies`.
    pub(crate) fn missing(self, applies: bool, why: &'a str) -> Self {
        if applies { Self { missing: why, lines: Vec::new(), ..self } } else { self }
    }

    fn scale(&self) -> Option<Scale> {
        let points = || self.lines.iter().flat_map(|(_, series)| series);
        let to_ms = points().map(|(ms, _)| *ms).max()?;
        let from_ms = points().map(|(ms, _)| *ms).min()?.min(to_ms - SPAN_MS_MIN);
        Some(Scale {
            from_ms,
            to_ms,
            top: self.unit.ceiling(points().map(|(_, value)| *value).fold(0.0, f64::max)),
        })
    }

    fn plot(&self, scale: &Scale) -> Markup {
        html! {
            div.plot {
                div.y { @for share in [1.0, 0.5, 0.0] { span { (self.unit.format(scale.top * share).replace(".0 ", " ")) } } }
                svg viewBox="0 0 1000 1000" preserveAspectRatio="none" role="img" aria-label={ (self.title) " over time" } {
                    path.grid d="M0 0H1000M0 500H1000M0 1000H1000" {}
                    @for (index, (_, series)) in self.lines.iter().enumerate() {
                        @let (line, area) = scale.paths(series);
                        g class={ "series-" (index % 6) } {
                            @if self.lines.len() == 1 { path.area d=(area) {} }
                            path.line d=(line) {}
                        }
                    }
                    (self.tooltips(scale))
                }
                div.x { span { (clock(scale.from_ms)) } span { (clock(scale.to_ms)) " UTC" } }
            }
        }
    }

    fn tooltips(&self, scale: &Scale) -> Markup {
        let (_, first) = &self.lines[0];
        let text = |ms: i64| {
            let values = self.lines.iter().filter_map(|(label, series)| {
                let (_, value) = series.iter().find(|(at, _)| *at == ms)?;
                Some(format!("\n{label} {}", self.unit.format(*value)))
            });
            clock(ms) + &values.collect::<String>()
        };
        let width = SIDE / DETAIL_MAX as f64;
        html! {
            @for (ms, _) in first.iter().step_by(first.len().div_ceil(DETAIL_MAX)) {
                rect x=(format!("{:.0}", scale.x(*ms) - width / 2.0)) width=(width) height=(SIDE) { title { (text(*ms)) } }
            }
        }
    }
}

impl maud::Render for Chart<'_> {
    fn render(&self) -> Markup {
        html! {
            figure.chart {
                figcaption {
                    span { (self.title) }
                    @for (index, (label, series)) in self.lines.iter().enumerate() {
                        span class={ "latest series-" (index % 6) } {
                            @if !label.is_empty() { span.key { (label) } " " }
                            b { (self.unit.format(series[series.len() - 1].1)) }
                        }
                    }
                }
                @if let Some(scale) = self.scale() { (self.plot(&scale)) } @else { p.missing { (self.missing) } }
            }
        }
    }
}

/// A figure in a table, with a sparkline of its recent history.
pub(crate) fn trend(series: &[(i64, f64)], figure: &Markup) -> Markup {
    html! { span.trend { (sparkline(series)) span { (figure) } } }
}

/// Empty while the figure has been zero.
fn sparkline(series: &[(i64, f64)]) -> Markup {
    let series = &series[series.len().saturating_sub(DETAIL_MAX)..];
    let top = series.iter().map(|(_, value)| *value).fold(0.0, f64::max);
    let ([(from_ms, _), .., (to_ms, _)], true) = (series, top > 0.0) else { return html! {} };
    let (line, area) = Scale { from_ms: *from_ms, to_ms: *to_ms, top }.paths(series);
    html! {
        svg class="spark series-0" viewBox="0 0 1000 1000" preserveAspectRatio="none" aria-hidden="true" {
            path.area d=(area) {}
            path.line d=(line) {}
        }
    }
}

/// A bar that is filled to a share between 0 and 1, to stand beside the figure.
pub(crate) fn meter(tone: Tone, share: f64) -> Markup {
    let share = if share.is_finite() { share.clamp(0.0, 1.0) } else { 0.0 };
    html! { span class={ "meter " (tone.class()) } style=(format!("--share:{share:.3}")) aria-hidden="true" {} }
}

#[cfg(test)]
mod tests {
    use maud::Render as _;

    use super::*;

    #[test]
    fn a_line_is_interrupted_where_nothing_was_sampled() {
        let series = [(0, 1.0), (100_000, 0.0), (150_000, 2.0), (200_000, 1.0)];
        let (line, _) = Scale { from_ms: 0, to_ms: 200_000, top: 2.0 }.paths(&series);
        assert_eq!(line, "M 0,500h0M 500,1000 750,0 1000,500h0");
    }

    #[test]
    fn few_points_and_zeros_can_be_drawn() {
        for series in [vec![], vec![(5, 0.0)], vec![(5, 0.0), (5, 0.0)], vec![(5, 1.0), (5, 3.0)]] {
            let chart = Chart::new("Rate", Unit::PerSecond).line("", series.clone()).render().0
                + &sparkline(&series).0;
            assert!(!chart.contains("NaN") && !chart.contains("inf"), "{chart}");
            assert_eq!(chart.contains("Collecting"), series.is_empty());
        }
    }
}
