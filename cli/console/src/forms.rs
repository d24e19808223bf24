//! Parts of forms.

use std::fmt::Write as _;

use klamm_reports::html::escaped;

use super::Visit;

/// A line to type into, which browsers neither fill in nor correct.
pub(super) const TEXT: &str = "type=\"text\" autocomplete=\"off\" spellcheck=\"false\"";

/// A form that is being written. It carries what proves that it comes from this session.
pub(super) struct PostForm {
    html: String,
}

impl Visit<'_> {
    /// A form for a change; `None` if nothing may be changed here. A change that fails leads back to `from`.
    pub(super) fn form(&self, action: &str, from: &str) -> Option<PostForm> {
        if self.console.is_read_only {
            return None;
        }
        let (action, from, token) = (escaped(action), escaped(from), &self.session.token);
        let html = format!(
            "<form method=\"post\" action=\"{action}\"><input type=\"hidden\" name=\"token\" value=\"{token}\">\
             <input type=\"hidden\" name=\"from\" value=\"{from}\">"
        );
        Some(PostForm { html })
    }
}

impl PostForm {
    /// Something that the visitor does not see.
    pub(super) fn hidden(mut self, name: &str, value: &str) -> Self {
        let _ = write!(self.html, "<input type=\"hidden\" name=\"{name}\" value=\"{}\">", escaped(value));
        self
    }

    /// A line to type into.
    pub(super) fn text(self, label: &str, name: &str, value: &str) -> Self {
        self.input(label, name, value, TEXT)
    }

    /// One that has to be filled in.
    pub(super) fn needed(self, label: &str, name: &str, value: &str) -> Self {
        self.input(label, name, value, &format!("{TEXT} required"))
    }

    /// The same, with proposals: the list of this id on the page.
    pub(super) fn proposed(self, label: &str, name: &str, list: &str) -> Self {
        self.input(label, name, "", &format!("{TEXT} required list=\"{list}\""))
    }

    /// A password.
    pub(super) fn password(self, label: &str, name: &str, autocomplete: &str) -> Self {
        self.input(label, name, "", &format!("type=\"password\" autocomplete=\"{autocomplete}\""))
    }

    fn input(mut self, label: &str, name: &str, value: &str, kind: &str) -> Self {
        self.html.push_str(&input(label, name, value, kind));
        self
    }

    /// Several lines to type into.
    pub(super) fn lines(mut self, label: &str, name: &str, value: &str) -> Self {
        let (label, value) = (escaped(label), escaped(value));
        // The first line end behind the tag does not count.
        let _ = write!(
            self.html,
            "<label class=\"block\">{label}<textarea name=\"{name}\" rows=\"4\" spellcheck=\"false\">\n{value}</textarea></label>"
        );
        self
    }

    /// One of several.
    pub(super) fn choice(mut self, label: &str, name: &str, choices: &[(&str, &str)], chosen: &str) -> Self {
        self.html.push_str(&choice(label, name, choices, chosen));
        self
    }

    /// A box to tick.
    pub(super) fn tick(self, label: &str, name: &str) -> Self {
        self.ticked(label, name, false)
    }

    /// The same, ticked or not.
    pub(super) fn ticked(mut self, label: &str, name: &str, is_ticked: bool) -> Self {
        let (label, checked) = (escaped(label), if is_ticked { " checked" } else { "" });
        let _ = write!(
            self.html,
            "<label class=\"tick\"><input type=\"checkbox\" name=\"{name}\" value=\"1\"{checked}>{label}</label>"
        );
        self
    }

    /// The whole form, with what its button says.
    pub(super) fn button(self, text: &str) -> String {
        format!("{}<button>{}</button></form>", self.html, escaped(text))
    }

    /// The same for something that cannot be undone.
    pub(super) fn danger(self, text: &str) -> String {
        format!("{}<button class=\"danger\">{}</button></form>", self.html, escaped(text))
    }
}

/// A line to type into, with its label.
pub(super) fn input(label: &str, name: &str, value: &str, kind: &str) -> String {
    format!("<label>{}<input name=\"{name}\" value=\"{}\" {kind}></label>", escaped(label), escaped(value))
}

/// Searches the page by one line, and whatever `more` asks for.
pub(super) fn search(label: &str, name: &str, value: &str, more: &str) -> String {
    let line = input(label, name, value, "type=\"search\" autocomplete=\"off\" spellcheck=\"false\"");
    format!("<form class=\"search\" role=\"search\">{line}{more}<button>Search</button></form>")
}

/// What somebody is told at once. `html` is ready to stand in a page.
pub(super) fn notice(is_good: bool, html: &str) -> String {
    let (class, role) = if is_good { ("notice", "status") } else { ("notice bad", "alert") };
    format!("<p class=\"{class}\" role=\"{role}\">{html}</p>")
}

/// One of several, each with its value and its words.
pub(super) fn choice(label: &str, name: &str, choices: &[(&str, &str)], chosen: &str) -> String {
    let mut html = format!("<label>{}<select name=\"{name}\">", escaped(label));
    for (value, words) in choices {
        let selected = if *value == chosen { " selected" } else { "" };
        let _ = write!(html, "<option value=\"{}\"{selected}>{}</option>", escaped(value), escaped(words));
    }
    html.push_str("</select></label>");
    html
}
