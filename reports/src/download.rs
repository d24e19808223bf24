//! Links that save a figure as an SVG file and its data as CSV. The files are part of the page, so it still loads nothing.

use core::fmt::Write as _;

use crate::html::escaped;

/// The style of a saved figure: the light page, without the CSS variables that many SVG editors do not support.
const STYLE: &str = "text{fill:#1b1d21;font-family:sans-serif}.quiet{fill:#565c66}.strong{font-weight:700}\
    .halo{paint-order:stroke;stroke:#fff;stroke-width:4px}.on-dark{fill:#fff;font-weight:700}\
    .span{stroke:#1b1d21;stroke-width:.8;fill:#fff}.leads,.ok{fill:#0b62a8}.in-sync,.unknown{fill:#bbd3e7}\
    .behind{stroke-dasharray:3 2}.down,.failed{fill:#fdeceb;stroke:#b3261e}\
    .strike{stroke:#b84a00;stroke-dasharray:2 2}.band{fill:#f0c9a8;opacity:.45}\
    .lost{stroke:#b3261e;stroke-width:2}.lost-label{fill:#b3261e;font-weight:700}\
    [stroke='#B84A00']{stroke-dasharray:9 4}[stroke='#00785A']{stroke-dasharray:3 3}\
    [stroke='#8C3A80']{stroke-dasharray:10 3 2 3}[stroke='#7A5C00']{stroke-dasharray:1 3}\
    [stroke='#4D4D4D']{stroke-dasharray:14 4}[stroke='#C2185B']{stroke-dasharray:6 2 2 2 2 2}";

/// Entries in one row of a saved legend, and the height of a row.
const LEGEND_COLUMNS: usize = 4;
const LEGEND_ROW: usize = 22;

/// The links for a figure. `name` is the file name without its extension; `legend` is the figure's HTML legend, or empty.
pub(crate) fn links(name: &str, svg: &str, legend: &str, csv: &str) -> String {
    let link = |extension: &str, media_type: &str, content: &str| {
        format!(
            "<a download=\"{}.{extension}\" href=\"data:{media_type};charset=utf-8,{}\">{}</a>",
            escaped(name),
            percent_encoded(content),
            extension.to_uppercase()
        )
    };
    let (svg, csv) = (link("svg", "image/svg+xml", &standalone(svg, legend)), link("csv", "text/csv", csv));
    format!("<p class=\"save\">Save as {svg} or {csv}</p>")
}

/// A field of a CSV file.
pub(crate) fn field(text: &str) -> String {
    if text.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text.to_owned()
    }
}

/// A figure of a page as a file of its own, with its legend below it.
fn standalone(svg: &str, legend: &str) -> String {
    let (head, inside) = svg.split_once('>').unwrap_or_default();
    let inside = inside.trim_end().trim_end_matches("</svg>");
    let view = head.split_once("viewBox=\"").and_then(|(_, rest)| rest.split('"').next()).unwrap_or_default();
    let size =
        |place: usize| view.split(' ').nth(place).and_then(|size| size.parse::<usize>().ok()).unwrap_or(0);
    let (width, top) = (size(2), size(3));
    // Each entry of a legend is a small image followed by its name.
    let entries = legend.split("<li>").filter_map(|entry| entry.split_once('>')?.1.split_once("</svg>"));
    let (mut drawn, mut height) = (String::new(), top);
    for (place, (image, name)) in entries.enumerate() {
        let x = crate::chart::LEFT as usize + place % LEGEND_COLUMNS * (width / (LEGEND_COLUMNS + 1));
        let y = top + place / LEGEND_COLUMNS * LEGEND_ROW + 4;
        height = y + LEGEND_ROW;
        let name = name.split('<').next().unwrap_or_default();
        let _ = write!(
            drawn,
            "<g transform=\"translate({x} {y})\">{image}<text x=\"44\" y=\"11\" font-size=\"14\">{name}</text></g>"
        );
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\">\
         <style>{STYLE}</style><rect width=\"{width}\" height=\"{height}\" fill=\"#fff\"/>{inside}{drawn}</svg>\n"
    )
}

/// Text as it can stand in a `data:` address inside an attribute.
fn percent_encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len() * 2);
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b" ,.-_=/;".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_figure_has_its_namespace_and_its_legend() {
        let legend = "<ul class=\"legend\"><li><svg viewBox=\"0 0 36 12\"><line/></svg>a &amp; b</li></ul>";
        let file = standalone("<svg class=\"chart\" viewBox=\"0 0 1080 300\"><path/></svg>", legend);
        assert!(
            file.starts_with("<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"1080\" height=\"326\""),
            "{file}"
        );
        assert!(file.contains("<path/><g ") && file.ends_with(">a &amp; b</text></g></svg>\n"), "{file}");
    }

    #[test]
    fn text_cannot_leave_a_link_or_a_field() {
        assert_eq!(percent_encoded("a\"<#%\nµ"), "a%22%3C%23%25%0A%C2%B5");
        assert_eq!(field("a,\"b\""), "\"a,\"\"b\"\"\"");
    }
}
