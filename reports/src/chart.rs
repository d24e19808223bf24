//! Charts over time, drawn by plotters, with everything that was done to the system behind the lines.
//!
//! They are drawn in the colours of the light page. The page's style gives these colours others in the dark, and
//! dashes to every line.

use core::fmt::Write as _;

use plotters::coord::ranged1d::Ranged as _;
use plotters::coord::types::RangedCoordf64;
use plotters::prelude::*;

use crate::download::field;
use crate::html::escaped;
use crate::{Nanos, Strike, bands, notable};

const WIDTH: u32 = 1080;
/// Left of what is drawn there is room for numbers; lanes keep the same, so that times stand below one another.
pub(crate) const LEFT: u32 = 76;
pub(crate) const RIGHT: u32 = 14;
/// Room for the letters of strikes.
const TOP: u32 = 18;

/// An axis has at most this many ticks.
const TICKS_MAX: usize = 11;

const INK: RGBColor = RGBColor(0x1b, 0x1d, 0x21);
const GRID: RGBColor = RGBColor(0xd5, 0xd8, 0xde);
const BAND: RGBColor = RGBColor(0xf0, 0xc9, 0xa8);
const LINES: [RGBColor; 7] = [
    RGBColor(0x0b, 0x62, 0xa8),
    RGBColor(0xb8, 0x4a, 0x00),
    RGBColor(0x00, 0x78, 0x5a),
    RGBColor(0x8c, 0x3a, 0x80),
    RGBColor(0x7a, 0x5c, 0x00),
    RGBColor(0x4d, 0x4d, 0x4d),
    RGBColor(0xc2, 0x18, 0x5b),
];

/// A chart of counts goes up to this at least, so that its marks are whole numbers.
const COUNT_MIN: f64 = 10.0;
/// Less is not told apart where heights go by the tenfold.
const LEAST: f64 = 0.01;

/// What stands on a chart.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// Lines with their names.
    Lines(Vec<(String, Vec<(f64, f64)>)>),
    /// Bars of equal width from zero: where each begins, and how high it is.
    Bars(f64, Vec<(f64, f64)>),
    /// Points by the tenfold, so that what is rare and far up leaves room for the rest; hollow if they stand for
    /// something that went wrong.
    Points(Vec<(f64, f64, bool)>),
}

/// A chart; times are seconds.
#[derive(Clone, Debug)]
pub(crate) struct Chart<'a> {
    /// What it shows, for those who do not see it.
    pub(crate) alternative: String,
    /// The unit of what goes up.
    pub(crate) up: &'static str,
    /// What goes to the right, if it is not time.
    pub(crate) across: &'static str,
    pub(crate) content: Content,
    /// Where it ends.
    pub(crate) end: f64,
    pub(crate) height: u32,
    pub(crate) strikes: &'a [Strike],
    /// Heights are counts, and told from zero on.
    pub(crate) from_zero: bool,
}

/// A time on a chart.
pub(crate) fn seconds(time: Nanos) -> f64 {
    time as f64 / 1e9
}

impl Content {
    /// The least and the most that stands on it.
    fn range(&self) -> (f64, f64) {
        let heights: Vec<f64> = match self {
            Self::Lines(lines) => lines.iter().flat_map(|(_, points)| points).map(|point| point.1).collect(),
            Self::Bars(_, bars) => bars.iter().map(|bar| bar.1).chain([0.0]).collect(),
            Self::Points(points) => points.iter().map(|point| point.1.max(LEAST).log10()).collect(),
        };
        let low = heights.iter().copied().fold(f64::INFINITY, f64::min);
        let high = heights.iter().copied().fold(f64::NEG_INFINITY, f64::max);
        if low.is_finite() { (low, high.max(low + 1.0)) } else { (0.0, 1.0) }
    }
}

/// A number as axes show it.
fn label(value: f64) -> String {
    match value.abs() {
        0.0 => "0".to_owned(),
        1e6.. => format!("{:.1} M", value / 1e6),
        1e4.. => format!("{:.0} k", value / 1e3),
        10.0.. => format!("{value:.0}"),
        _ => format!("{value:.4}").trim_end_matches('0').trim_end_matches('.').to_owned(),
    }
}

impl Chart<'_> {
    /// The chart as an image that stands in a page.
    pub(crate) fn svg(&self) -> String {
        let mut svg = String::new();
        // Drawing into text fails only where a backend has no room, and text has.
        self.draw(&mut svg).expect("text takes every figure");
        named(&svg, &self.alternative)
    }

    fn draw(&self, svg: &mut String) -> Result<(), Box<dyn core::error::Error>> {
        let root = SVGBackend::with_string(svg, (WIDTH, self.height)).into_drawing_area();
        let (mut low, mut high) = self.content.range();
        if self.from_zero {
            (low, high) = (0.0, high.max(COUNT_MIN));
        }
        let room = (high - low) * 0.06;
        let is_tenfold = matches!(self.content, Content::Points(_));
        let floor = if !is_tenfold && low >= 0.0 && low < high * 0.5 { 0.0 } else { low - room };
        let mut chart = ChartBuilder::on(&root)
            .margin_top(TOP)
            .margin_right(RIGHT)
            .set_label_area_size(LabelAreaPosition::Left, LEFT)
            .set_label_area_size(LabelAreaPosition::Bottom, 40)
            .build_cartesian_2d(0.0..self.end.max(1e-6), floor..high + room)?;
        let bands = bands(self.strikes).into_iter().map(|(from, to)| {
            let (from, to) = (seconds(from).min(self.end), seconds(to).min(self.end));
            Rectangle::new([(from, floor), (to, high + room)], BAND.mix(0.45).filled())
        });
        chart.draw_series(bands)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .x_labels(TICKS_MAX)
            .light_line_style(TRANSPARENT)
            .bold_line_style(GRID)
            .axis_style(INK)
            .label_style(("sans-serif", 15).into_font().color(&INK))
            .x_desc(self.across)
            .y_desc(self.up)
            .x_label_formatter(&|value| label(*value))
            .y_label_formatter(&|value| self.height_label(*value))
            .draw()?;
        let strikes = notable(self.strikes).into_iter().map(|strike| {
            let at = seconds(strike.time);
            PathElement::new([(at, floor), (at, high + room)], LINES[1].stroke_width(1))
        });
        chart.draw_series(strikes)?;
        match &self.content {
            Content::Lines(lines) => {
                for (place, (_, points)) in lines.iter().enumerate() {
                    let style = LINES[place % LINES.len()].stroke_width(2);
                    chart.draw_series(LineSeries::new(points.iter().copied(), style))?;
                }
            }
            Content::Bars(width, bars) => {
                let bars = bars.iter().filter(|bar| bar.1 > 0.0).map(|(from, height)| {
                    Rectangle::new([(*from, 0.0), (from + width * 0.92, *height)], LINES[0].filled())
                });
                chart.draw_series(bars)?;
            }
            Content::Points(points) => {
                let points = points.iter().map(|(at, height, went_wrong)| {
                    let style = if *went_wrong { LINES[1].stroke_width(2) } else { LINES[0].filled() };
                    Circle::new((*at, height.max(LEAST).log10()), if *went_wrong { 4 } else { 2 }, style)
                });
                chart.draw_series(points)?;
            }
        }
        drop(chart);
        root.present()?;
        drop(root);
        self.letters(svg);
        Ok(())
    }

    fn height_label(&self, value: f64) -> String {
        match self.content {
            Content::Points(_) if (value - value.round()).abs() > 1e-6 => String::new(),
            Content::Points(_) => label(10_f64.powf(value)),
            _ if self.up == "offset" && (value - value.round()).abs() > 1e-6 => String::new(),
            _ => label(value),
        }
    }

    /// The letter of each strike above its line, unless another one stands there.
    fn letters(&self, svg: &mut String) {
        let end = svg.rfind("</svg>").unwrap_or(svg.len());
        svg.truncate(end);
        letters(self.strikes, self.end, f64::from(TOP) - 4.0, svg);
        svg.push_str("</svg>");
    }

    /// The data of the chart, one point per row.
    pub(crate) fn csv(&self) -> String {
        let (across, up) = (self.across.replace(' ', "_"), self.up.replace(' ', "_"));
        let mut csv = String::new();
        match &self.content {
            Content::Lines(lines) => {
                let _ = writeln!(csv, "series,{across},{up}");
                for (name, points) in lines {
                    csv.extend(points.iter().map(|(x, y)| format!("{},{x},{y}\n", field(name))));
                }
            }
            Content::Bars(width, bars) => {
                let _ = writeln!(csv, "from_{across},to_{across},{up}");
                csv.extend(bars.iter().map(|(x, y)| format!("{x:.6},{:.6},{y:.3}\n", x + width)));
            }
            Content::Points(points) => {
                let _ = writeln!(csv, "{across},{up},failed");
                csv.extend(points.iter().map(|(x, y, failed)| format!("{x},{y},{failed}\n")));
            }
        }
        csv
    }

    /// The names of the lines.
    pub(crate) fn legend(&self) -> String {
        let Content::Lines(lines) = &self.content else { return String::new() };
        let mut legend = String::from("<ul class=\"legend\">");
        for (place, (name, _)) in lines.iter().enumerate() {
            let RGBColor(red, green, blue) = LINES[place % LINES.len()];
            let _ = write!(
                legend,
                "<li><svg viewBox=\"0 0 36 12\" aria-hidden=\"true\"><line x1=\"0\" x2=\"36\" y1=\"6\" y2=\"6\" \
                 stroke-width=\"3\" stroke=\"#{red:02X}{green:02X}{blue:02X}\"/></svg>{}</li>",
                escaped(name)
            );
        }
        legend.push_str("</ul>");
        legend
    }
}

/// The place of a time on charts and lanes.
pub(crate) fn across(time: f64, end: f64) -> f64 {
    f64::from(LEFT) + time / end.max(1e-6) * f64::from(WIDTH - LEFT - RIGHT)
}

/// The ticks of an axis from zero to `end`, with their labels. Charts and lanes share them.
pub(crate) fn ticks(end: f64) -> Vec<(f64, String)> {
    let axis = RangedCoordf64::from(0.0..end.max(1e-6));
    axis.key_points(TICKS_MAX).into_iter().map(|tick| (tick, label(tick))).collect()
}

pub(crate) fn width() -> u32 {
    WIDTH
}

/// The letters of strikes, in one row.
pub(crate) fn letters(strikes: &[Strike], end: f64, height: f64, svg: &mut String) {
    let mut free_from = 0.0;
    for strike in notable(strikes) {
        let at = across(seconds(strike.time), end);
        if at >= free_from {
            free_from = at + 11.0;
            let _ = write!(
                svg,
                "<text x=\"{at:.1}\" y=\"{height:.0}\" font-size=\"12\" text-anchor=\"middle\" class=\"strong\">{}\
                 <title>{}: {}</title></text>",
                strike.letter,
                escaped(&strike.name),
                escaped(&strike.text)
            );
        }
    }
}

/// Gives an image its text, and its place in the page's style.
fn named(svg: &str, alternative: &str) -> String {
    let text = escaped(alternative);
    let inside = svg.split_once('>').map_or("", |(_, inside)| inside);
    let height =
        svg.split_once("viewBox=\"").and_then(|(_, rest)| rest.split_once('"')).map_or("", |(box_, _)| box_);
    format!(
        "<svg class=\"chart\" viewBox=\"{height}\" role=\"img\" aria-label=\"{text}\"><title>{text}</title>{inside}"
    )
}
