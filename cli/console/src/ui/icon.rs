//! The icons of the navigation: strokes on a grid of 16 by 16.

use maud::{Markup, Render, html};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Icon {
    Gauge,
    Servers,
    Disk,
    Clock,
    Log,
    People,
    Exchange,
    Lock,
    Braces,
    Plug,
    Terminal,
    Flow,
    Scales,
}

impl Render for Icon {
    fn render(&self) -> Markup {
        let path = match self {
            Self::Gauge => "M3.2 13a6.2 6.2 0 1 1 9.6 0M8 9.5l2.8-3.3",
            Self::Servers => "M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5",
            Self::Disk => {
                "M2.5 4c0-2.7 11-2.7 11 0s-11 2.7-11 0v8c0 2.7 11 2.7 11 0V4M2.5 8c0 2.7 11 2.7 11 0"
            }
            Self::Clock => "M2 8a6 6 0 1 0 12 0A6 6 0 1 0 2 8M8 4.5V8l2.3 1.5",
            Self::Log => "M2 4h12M2 8h12M2 12h7",
            Self::People => {
                "M3.5 5a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0M1.5 13.5c0-5 9-5 9 0M11 2.8a2.5 2.5 0 0 1 0 4.4M12.5 10.2q2 1 2 3.3"
            }
            Self::Exchange => "M2.5 5h11L11 2.5M13.5 11h-11L5 13.5",
            Self::Lock => "M3 7h10v7H3zM5 7V5a3 3 0 0 1 6 0v2",
            Self::Braces => "M6 2.5C2 2.5 6 8 2 8c4 0 0 5.5 4 5.5M10 2.5c4 0 0 5.5 4 5.5c-4 0 0 5.5-4 5.5",
            Self::Plug => "M6 1.5V5M10 1.5V5M3.5 5h9v2a4.5 4.5 0 0 1-9 0zM8 11.5v3",
            Self::Terminal => "M2.5 4l4 4-4 4M8.5 12.5h5",
            Self::Flow => "M1.5 6h4v4h-4zM10.5 2h4v4h-4zM10.5 10h4v4h-4zM5.5 8H8M10.5 4H8v8h2.5",
            Self::Scales => "M8 2v12M5 14h6M3.5 4h9M3.5 4l-2 5.5h4zM12.5 4l-2 5.5h4z",
        };
        html! { svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(path) {} } }
    }
}
