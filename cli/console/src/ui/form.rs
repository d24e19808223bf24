//! Forms, built field by field. They carry the session's token, and keep their input after a failure.

use maud::{Markup, html};

use crate::Visit;
use crate::fields::Fields;

/// A form that was submitted and has failed.
pub(crate) struct Draft {
    pub(crate) action: String,
    pub(crate) fields: Fields,
}

/// A form that is being built.
pub(crate) struct Form<'a> {
    method: &'static str,
    action: String,
    /// What the visitor has entered before. It replaces the initial values.
    entered: Option<&'a Fields>,
    content: Markup,
}

impl<'a> Visit<'a> {
    /// A form for a change; `None` in read-only mode. A change that fails leads back to `from`, where the form is filled in again.
    pub(crate) fn form(&self, action: &str, from: &str) -> Option<Form<'a>> {
        (!self.console.is_read_only).then(|| self.post(action).hidden("from", from))
    }

    /// A form with the session's token, also in read-only mode.
    pub(crate) fn post(&self, action: &str) -> Form<'a> {
        let entered = self.draft.filter(|draft| draft.action == action).map(|draft| &draft.fields);
        let form = Form { method: "post", action: action.to_owned(), entered, content: html! {} };
        form.hidden("token", &self.session.token)
    }

    /// Whether the form with this action has just failed, so that its panel should be open.
    pub(crate) fn has_failed(&self, action: &str) -> bool {
        self.draft.is_some_and(|draft| draft.action == action)
    }
}

impl<'a> Form<'a> {
    /// A form that loads a page. Its fields show the values of the current URL.
    pub(crate) fn get(action: &str, current: &'a Fields) -> Self {
        Self { method: "get", action: action.to_owned(), entered: Some(current), content: html! {} }
    }

    /// Adds any markup.
    pub(crate) fn with(mut self, markup: &Markup) -> Self {
        self.content.0.push_str(&markup.0);
        self
    }

    fn value<'v>(&self, name: &str, initial: &'v str) -> &'v str
    where
        'a: 'v,
    {
        let entered = self.entered.and_then(|fields| fields.0.iter().find(|(field, _)| field == name));
        entered.map_or(initial, |(_, value)| value)
    }

    pub(crate) fn hidden(self, name: &str, value: &str) -> Self {
        self.with(&html! { input type="hidden" name=(name) value=(value); })
    }

    /// One line of text.
    pub(crate) fn text(self, label: &str, name: &str, initial: &str) -> Self {
        self.input(label, name, initial, "", false)
    }

    /// The same with an example, or the meaning of an empty field.
    pub(crate) fn hinted(self, label: &str, name: &str, initial: &str, hint: &str) -> Self {
        self.input(label, name, initial, hint, false)
    }

    /// One line that must not be empty.
    pub(crate) fn needed(self, label: &str, name: &str, initial: &str) -> Self {
        self.input(label, name, initial, "", true)
    }

    fn input(self, label: &str, name: &str, initial: &str, hint: &str, is_required: bool) -> Self {
        let value = self.value(name, initial);
        self.with(&html! {
            label {
                span { (label) }
                input type="text" name=(name) value=(value) placeholder=[(!hint.is_empty()).then_some(hint)]
                    autocomplete="off" spellcheck="false" required[is_required];
            }
        })
    }

    /// The field `typed`, in which the visitor repeats a name before something is deleted. It is never filled in.
    pub(crate) fn confirmation(self, label: &str) -> Self {
        self.with(&html! {
            label { span { (label) } input type="text" name="typed" autocomplete="off" spellcheck="false" required; }
        })
    }

    /// One line with suggestions.
    pub(crate) fn suggested<'s>(self, label: &str, name: &str, all: impl Iterator<Item = &'s str>) -> Self {
        let (value, list) = (self.value(name, ""), format!("{name}-suggestions"));
        self.with(&html! {
            label { span { (label) } input type="text" name=(name) value=(value) list=(list) autocomplete="off" required; }
            datalist id=(list) { @for suggestion in all { option value=(suggestion) {} } }
        })
    }

    /// A password. It is never filled in.
    pub(crate) fn password(self, label: &str, name: &str, autocomplete: &str) -> Self {
        self.with(&html! { label { span { (label) } input type="password" name=(name) autocomplete=(autocomplete); } })
    }

    /// Several lines of text.
    pub(crate) fn lines(self, label: &str, name: &str, initial: &str, rows: usize) -> Self {
        let value = self.value(name, initial);
        // Browsers drop the first line break after the tag.
        self.with(&html! {
            label.wide { span { (label) } textarea name=(name) rows=(rows) spellcheck="false" { "\n" (value) } }
        })
    }

    /// One of several choices, each with its value and its label.
    pub(crate) fn choice(self, label: &str, name: &str, choices: &[(&str, &str)], initial: &str) -> Self {
        let chosen = self.value(name, initial);
        self.with(&html! {
            label {
                span { (label) }
                select name=(name) { @for (value, words) in choices { option value=(value) selected[*value == chosen] { (words) } } }
            }
        })
    }

    pub(crate) fn checkbox(self, label: &str, name: &str, initial: bool) -> Self {
        let is_checked = self.entered.map_or(initial, |fields| fields.is_set(name));
        self.with(&html! { label.check { input type="checkbox" name=(name) value="1" checked[is_checked]; (label) } })
    }

    /// The field that filters a list.
    pub(crate) fn filter(self, label: &str, name: &str) -> Self {
        let value = self.value(name, "");
        self.with(&html! {
            label.filter {
                span.unseen { (label) }
                input type="search" name=(name) value=(value) placeholder=(label) autocomplete="off" spellcheck="false";
            }
        })
    }

    /// The fields alone, for a form with its own layout.
    pub(crate) fn fields(self) -> Markup {
        self.content
    }

    /// The whole form, with its main button.
    pub(crate) fn button(self, text: &str) -> Markup {
        self.finish("primary", text)
    }

    /// The same with an unobtrusive button.
    pub(crate) fn plain(self, text: &str) -> Markup {
        self.finish("plain", text)
    }

    /// The same for a change that cannot be undone.
    pub(crate) fn danger(self, text: &str) -> Markup {
        self.finish("danger", text)
    }

    /// The whole form as the bar above a list. It keeps the sort order.
    pub(crate) fn toolbar(self) -> Markup {
        let kept = ["sort", "order"].map(|name| (name, self.value(name, "")));
        html! {
            form.search role="search" aria-label="Filter" action=(self.action) {
                (self.content)
                @for (name, value) in kept { @if !value.is_empty() { input type="hidden" name=(name) value=(value); } }
                button { "Filter" }
            }
        }
    }

    fn finish(self, class: &str, text: &str) -> Markup {
        html! { form method=(self.method) action=(self.action) { (self.content) button class=(class) { (text) } } }
    }
}
