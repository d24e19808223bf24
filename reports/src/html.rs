//! Pages: a head with the style, and sections one after the other. Reports and the console are made of the same parts.

use core::fmt::Write as _;

use crate::chart::{Chart, Content};
use crate::{Again, Finding};

/// The style of every page.
pub const STYLE: &str = include_str!("page.css");

/// A page that is being written.
#[derive(Debug)]
pub struct Page {
    title: String,
    /// Sections by their ids, for the table of contents.
    sections: Vec<(String, String)>,
    body: String,
}

/// Text that may stand anywhere in a page, attributes included.
pub fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            other => escaped.push(other),
        }
    }
    escaped
}

/// A cell of a table.
#[derive(Clone, Debug)]
pub enum Cell {
    /// Words.
    Text(String),
    /// Something to type, or a name.
    Code(String),
    /// A number.
    Number(u64),
    /// A number, with a bar that is so many thousandths long.
    Bar(u64, u64),
    /// Ready to stand in the page.
    Html(String),
}

impl Page {
    /// A page that begins with its verdict.
    pub fn new(title: &str, holds: bool, lead: &str) -> Self {
        Self::judged(title, holds, if holds { "✓ No violation" } else { "✗ Violation" }, lead)
    }

    /// The same with a warning in the place of a plain success, if there is one: data loss that is allowed, for example.
    pub fn warning(title: &str, holds: bool, warning: Option<&str>, lead: &str) -> Self {
        match warning.filter(|_| holds) {
            Some(warning) => Self::headed("warning", &format!("⚠ {warning}"), title, lead),
            None => Self::new(title, holds, lead),
        }
    }

    /// The same with a verdict in other words.
    pub fn judged(title: &str, is_good: bool, word: &str, lead: &str) -> Self {
        Self::headed(if is_good { "good" } else { "bad" }, word, title, lead)
    }

    fn headed(class: &str, word: &str, title: &str, lead: &str) -> Self {
        let word = escaped(word);
        let body = format!(
            "<header class=\"{class}\"><p class=\"verdict\">{word}</p><h1>{}</h1><p class=\"lead\">{}</p></header>",
            escaped(title),
            escaped(lead)
        );
        Self { title: title.to_owned(), sections: Vec::new(), body }
    }

    /// A page without a verdict.
    pub fn plain(title: &str, lead: &str) -> Self {
        let body = format!("<h1>{}</h1><p>{}</p>", escaped(title), escaped(lead));
        Self { title: title.to_owned(), sections: Vec::new(), body }
    }

    /// The title, and what is written so far, for a page with a frame of its own.
    pub fn into_parts(self) -> (String, String) {
        (self.title, self.body)
    }

    /// Begins a section.
    pub fn section(&mut self, title: &str) {
        let id: String =
            title.to_lowercase().chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).collect();
        let _ = write!(self.body, "<h2 id=\"{id}\">{}</h2>", escaped(title));
        self.sections.push((id, title.to_owned()));
    }

    /// Begins a part of a section.
    pub fn heading(&mut self, title: &str) {
        let _ = write!(self.body, "<h3>{}</h3>", escaped(title));
    }

    /// Text.
    pub fn paragraph(&mut self, text: &str) {
        let _ = write!(self.body, "<p>{}</p>", escaped(text));
    }

    /// What there is to know at a glance.
    pub fn facts(&mut self, facts: &[(String, String)]) {
        self.body.push_str("<dl class=\"facts\">");
        for (name, value) in facts {
            let class = if value.len() > 24 { " class=\"long\"" } else { "" };
            let (name, value) = (escaped(name), escaped(value));
            let _ = write!(self.body, "<div{class}><dt>{name}</dt><dd>{value}</dd></div>");
        }
        self.body.push_str("</dl>");
    }

    /// Lines to paste.
    pub fn again(&mut self, lines: &[Again]) {
        for Again { purpose, line } in lines {
            let (purpose, line) = (escaped(purpose), escaped(line));
            let _ = write!(self.body, "<p class=\"again\"><span>{purpose}</span><code>{line}</code></p>");
        }
    }

    /// Something that is broken.
    pub fn finding(&mut self, finding: &Finding) {
        let Finding { code, meaning, sentence, steps } = finding;
        let _ = write!(
            self.body,
            "<article class=\"finding\"><h3><span class=\"code\">{}</span> {}</h3><p>{}</p>",
            escaped(code),
            escaped(meaning),
            escaped(sentence)
        );
        if !steps.is_empty() {
            self.body.push_str("<p class=\"quiet\">Earlier events:</p><ol>");
            for step in steps {
                let _ = write!(self.body, "<li>{}</li>", escaped(step));
            }
            self.body.push_str("</ol>");
        }
        self.body.push_str("</article>");
    }

    /// A table with a row of headings.
    pub fn table(&mut self, headings: &[&str], rows: impl IntoIterator<Item = Vec<Cell>>) {
        let mut rows = rows.into_iter().peekable();
        self.body.push_str("<div class=\"wide\" tabindex=\"0\"><table><thead><tr>");
        for (column, heading) in headings.iter().enumerate() {
            let is_number = matches!(rows.peek().and_then(|row| row.get(column)), Some(Cell::Number(_)));
            let class = if is_number { " class=\"n\"" } else { "" };
            let _ = write!(self.body, "<th scope=\"col\"{class}>{}</th>", escaped(heading));
        }
        self.body.push_str("</tr></thead><tbody>");
        for row in rows {
            self.body.push_str("<tr>");
            row.iter().for_each(|cell| self.cell(cell));
            self.body.push_str("</tr>");
        }
        self.body.push_str("</tbody></table></div>");
    }

    fn cell(&mut self, cell: &Cell) {
        let _ = match cell {
            Cell::Text(text) => write!(self.body, "<td>{}</td>", escaped(text)),
            Cell::Code(text) => write!(self.body, "<td><code>{}</code></td>", escaped(text)),
            Cell::Number(number) => write!(self.body, "<td class=\"n\">{}</td>", crate::grouped(*number)),
            Cell::Bar(number, thousandths) => write!(
                self.body,
                "<td class=\"n bar\"><span style=\"--share:{}.{:03}\"></span>{}</td>",
                thousandths / 1000,
                thousandths % 1000,
                crate::grouped(*number)
            ),
            Cell::Html(html) => write!(self.body, "<td>{html}</td>"),
        };
    }

    /// Lines over time, which is in seconds, with their names and what they show.
    pub fn lines(&mut self, up: &'static str, lines: Vec<(String, Vec<(f64, f64)>)>, caption: &str) {
        let end = lines.iter().flat_map(|(_, points)| points).map(|point| point.0).fold(0.0, f64::max);
        let chart = Chart {
            alternative: caption.to_owned(),
            up,
            across: "seconds",
            content: Content::Lines(lines),
            end,
            height: 260,
            strikes: &[],
            from_zero: true,
        };
        self.figure(&chart.svg(), &chart.legend(), caption);
    }

    /// A figure that is wider than a phone may be, with its legend and what it shows.
    pub fn figure(&mut self, svg: &str, legend: &str, caption: &str) {
        let caption = escaped(caption);
        let _ = write!(
            self.body,
            "<figure><div class=\"wide\" tabindex=\"0\">{svg}</div>{legend}<figcaption>{caption}</figcaption></figure>"
        );
    }

    /// Long text that most readers do not want.
    pub fn folded(&mut self, summary: &str, text: &str) {
        let (summary, text) = (escaped(summary), escaped(text));
        let _ = write!(self.body, "<details><summary>{summary}</summary><pre>{text}</pre></details>");
    }

    /// What is ready to stand in the page.
    pub fn raw(&mut self, html: &str) {
        self.body.push_str(html);
    }

    /// The whole page.
    pub fn finish(self) -> String {
        let mut contents = String::new();
        if self.sections.len() > 2 {
            contents.push_str("<nav aria-label=\"Contents\"><ul>");
            for (id, title) in &self.sections {
                let _ = write!(contents, "<li><a href=\"#{id}\">{}</a></li>", escaped(title));
            }
            contents.push_str("</ul></nav>");
        }
        let body = self.body.replacen("</header>", &format!("</header>{contents}"), 1);
        format!(
            "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
             <title>{}</title><style>{STYLE}</style></head>\n<body><main>{body}</main></body></html>\n",
            escaped(&self.title)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_others_wrote_cannot_leave_its_place() {
        let mut page = Page::new("a <b> & \"c\"", true, "</p><script>");
        page.section("Faults & more");
        page.again(&[Again { purpose: "run".into(), line: "klamm \"x\" <y>".into() }]);
        page.folded("<s>", "</pre><script>alert(1)</script>");
        let html = page.finish();
        assert!(!html.contains("<script>") && !html.contains("<b>"), "{html}");
        assert!(html.contains("<title>a &lt;b&gt; &amp; &quot;c&quot;</title>"), "{html}");
    }

    #[test]
    fn a_page_loads_nothing() {
        let html = Page::new("x", false, "y").finish();
        for word in ["src=", "@import", "url(", "<link", "<script", "http"] {
            assert!(!html.contains(word), "{word}");
        }
    }
}
