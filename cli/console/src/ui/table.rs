//! Tables that are sorted and paged on the server. Only the rows of the current page are rendered.

use maud::{Markup, html};

use super::{empty, grouped};
use crate::fields::Fields;

/// The rows on one page.
const PAGE_ROWS: usize = 100;

type Of<'a, T, R> = Box<dyn Fn(&T) -> R + 'a>;

enum Order<'a, T> {
    /// Ascending at first.
    Text(Of<'a, T, String>),
    /// Descending at first. Unknown values are the smallest.
    Number(Of<'a, T, Option<f64>>),
}

struct Column<'a, T> {
    title: &'a str,
    is_number: bool,
    is_optional: bool,
    cell: Of<'a, T, Markup>,
    order: Option<(&'a str, Order<'a, T>)>,
}

/// A table with one row for each item.
pub(crate) struct Table<'a, T> {
    label: &'a str,
    items: Vec<T>,
    columns: Vec<Column<'a, T>>,
    empty: Markup,
}

impl<'a, T> Table<'a, T> {
    /// `label` names the table for screen readers.
    pub(crate) fn new(label: &'a str, items: impl IntoIterator<Item = T>) -> Self {
        Self {
            label,
            items: items.into_iter().collect(),
            columns: Vec::new(),
            empty: empty("None", &html! {}),
        }
    }

    /// Adds a column.
    pub(crate) fn text(self, title: &'a str, cell: impl Fn(&T) -> Markup + 'a) -> Self {
        self.column(title, false, Box::new(cell))
    }

    /// Adds a column that is aligned to the right. One without a title holds buttons.
    pub(crate) fn number(self, title: &'a str, cell: impl Fn(&T) -> Markup + 'a) -> Self {
        self.column(title, true, Box::new(cell))
    }

    fn column(mut self, title: &'a str, is_number: bool, cell: Of<'a, T, Markup>) -> Self {
        self.columns.push(Column { title, is_number, is_optional: false, cell, order: None });
        self
    }

    fn last(mut self, change: impl FnOnce(&mut Column<'a, T>)) -> Self {
        change(self.columns.last_mut().expect("a column has been added"));
        self
    }

    /// Hides the last column on narrow screens.
    pub(crate) fn optional(self) -> Self {
        self.last(|column| column.is_optional = true)
    }

    /// Lets visitors sort by the last column. `key` appears in the URL.
    pub(crate) fn by_text(self, key: &'a str, of: impl Fn(&T) -> String + 'a) -> Self {
        self.last(|column| column.order = Some((key, Order::Text(Box::new(of)))))
    }

    /// The same for a number.
    pub(crate) fn by_number(self, key: &'a str, of: impl Fn(&T) -> Option<f64> + 'a) -> Self {
        self.last(|column| column.order = Some((key, Order::Number(Box::new(of)))))
    }

    /// What is shown if there are no items.
    pub(crate) fn or_empty(self, headline: &str, hint: &str) -> Self {
        Self { empty: empty(headline, &html! { (hint) }), ..self }
    }

    /// All rows, in the order of the items.
    pub(crate) fn all(self) -> Markup {
        self.render(&self.items, |_| None)
    }

    /// One page of rows, chosen by the fields `sort`, `order` and `from`. A page can have one such table.
    pub(crate) fn paged(mut self, fields: &Fields) -> Markup {
        let (sort, direction) = (fields.text("sort"), fields.text("order"));
        let is_descending = |order: &Order<'_, T>| match direction {
            "" => matches!(order, Order::Number(_)),
            direction => direction == "desc",
        };
        let chosen =
            self.columns.iter().filter_map(|column| column.order.as_ref()).find(|(key, _)| *key == sort);
        if let Some((_, order)) = chosen {
            sort_items(&mut self.items, order, is_descending(order));
        }
        let total = self.items.len();
        let last_page = total.saturating_sub(1) / PAGE_ROWS * PAGE_ROWS;
        let first = fields.text("from").parse().unwrap_or(0).min(last_page);
        let end = total.min(first + PAGE_ROWS);
        let table = self.render(&self.items[first..end], |(key, order)| {
            let current = (*key == sort).then(|| is_descending(order));
            let next = current.map_or("", |is_descending| if is_descending { "asc" } else { "desc" });
            Some((fields.with(&[("sort", key), ("order", next), ("from", "")]), current))
        });
        let from = |row: usize| fields.with(&[("from", &row.to_string())]);
        html! {
            (table)
            @if total > PAGE_ROWS {
                div.pager {
                    span { (grouped(first as u64 + 1)) " to " (grouped(end as u64)) " of " (grouped(total as u64)) }
                    @if first > 0 { a.button rel="prev" href=(from(first.saturating_sub(PAGE_ROWS))) { "Previous" } }
                    @if end < total { a.button rel="next" href=(from(end)) { "Next" } }
                }
            }
        }
    }

    /// `sorting` gives the link of a heading, and whether the table is now sorted by it in descending order.
    fn render(
        &self,
        items: &[T],
        sorting: impl Fn(&(&'a str, Order<'a, T>)) -> Option<(String, Option<bool>)>,
    ) -> Markup {
        if items.is_empty() {
            return self.empty.clone();
        }
        let class = |column: &Column<'a, T>| match (column.is_number, column.is_optional) {
            (true, true) => Some("number optional"),
            (true, false) => Some("number"),
            (false, true) => Some("optional"),
            (false, false) => None,
        };
        let heading = |column: &Column<'a, T>| {
            let link = column.order.as_ref().and_then(&sorting);
            let current = link.as_ref().and_then(|(_, current)| *current);
            html! {
                th scope="col" class=[class(column)] aria-sort=[current.map(|it| if it { "descending" } else { "ascending" })] {
                    @if let Some((href, _)) = &link {
                        a href=(href) { (column.title) }
                    } @else if column.title.is_empty() {
                        span.unseen { "Actions" }
                    } @else {
                        (column.title)
                    }
                }
            }
        };
        html! {
            div.table tabindex="0" role="group" aria-label=(self.label) {
                table {
                    thead { tr { @for column in &self.columns { (heading(column)) } } }
                    tbody {
                        @for item in items {
                            tr { @for column in &self.columns { td class=[class(column)] { ((column.cell)(item)) } } }
                        }
                    }
                }
            }
        }
    }
}

/// Equal items keep their order in both directions, so that rows do not jump when a page refreshes.
fn sort_items<T>(items: &mut Vec<T>, order: &Order<'_, T>, is_descending: bool) {
    let key = |item: &T| match order {
        Order::Text(of) => (0.0, of(item).to_lowercase()),
        Order::Number(of) => (of(item).unwrap_or(f64::NEG_INFINITY), String::new()),
    };
    let mut keyed: Vec<_> = items.drain(..).map(|item| (key(&item), item)).collect();
    keyed.sort_by(|(a, _), (b, _)| {
        let ordering = a.0.total_cmp(&b.0).then_with(|| a.1.cmp(&b.1));
        if is_descending { ordering.reverse() } else { ordering }
    });
    items.extend(keyed.into_iter().map(|(_, item)| item));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(query: &[(&str, &str)]) -> (Vec<u32>, String) {
        let fields = Fields(query.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect());
        let html = Table::new("Numbers", 0..9_050_u32)
            .number("Number", |number| html! { "[" (number) "]" })
            .by_number("n", |number| (*number > 0).then_some(f64::from(*number)))
            .paged(&fields);
        let rows = html.0.split('[').skip(1).filter_map(|rest| rest.split_once(']')?.0.parse().ok());
        (rows.collect(), html.0)
    }

    #[test]
    fn sorting_covers_all_items_and_links_keep_the_filter() {
        let (rows, html) = page(&[("q", "a&b"), ("sort", "n")]);
        assert!(rows.into_iter().eq((8_950..9_050).rev()));
        assert!(html.contains("href=\"?q=a%26b&amp;sort=n&amp;from=100\""), "{html}");
        assert_eq!(page(&[("sort", "n"), ("order", "asc")]).0[..2], [0, 1]);
        assert!(page(&[("from", "99999")]).0.into_iter().eq(9_000..9_050));
    }
}
