//! `klamm top`.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use clap::Args;
use crossterm::cursor::{Hide, MoveTo, Show};
use crossterm::event::{self, Event, KeyCode, KeyEvent, KeyModifiers};
use crossterm::terminal::{
    Clear, ClearType, EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode, size,
};
use crossterm::{execute, queue};
use serde_json::{Value, json};

use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::top::{Interval, KEYS, Sample, View, elections, lines, rate};

/// How soon a key is noticed.
const KEY_POLL: Duration = Duration::from_millis(100);
/// Lines of an output that is no terminal.
const LINES: usize = 60;

/// Shows brokers, topics and groups of any Kafka-compatible cluster, live: rates, sizes, lag and elections. Press ? for the keys
#[derive(Debug, Args)]
pub struct Top {
    #[command(flatten)]
    cluster: ClusterOptions,
    /// Refresh interval in seconds
    #[arg(long, visible_alias = "interval", value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=3600))]
    every: u32,
    /// Exit after this many updates [default: 1 if the output is not a terminal]
    #[arg(long, value_name = "COUNT")]
    count: Option<u64>,
}

/// A look, or why there is none.
type Looked = Result<Sample, Failure>;

impl Top {
    pub(super) fn run(self, context: &Context) -> Outcome {
        self.cluster.knock()?;
        let admin = AdminSession::quiet(&self.cluster, "klamm-top")?;
        let is_ended = crate::stopping::StopRequest::for_client().flag();
        let looks = watch(admin, Duration::from_secs(self.every.into()));
        let first = next(&looks)?;
        if context.is_json() || !io::stdout().is_terminal() {
            return self.print(context, &looks, first);
        }
        let _screen =
            Screen::open().map_err(|error| Failure::new(Exit::Failure, "cannot use the terminal", error))?;
        self.draw(&looks, first, &is_ended)
            .map_err(|error| Failure::new(Exit::Failure, "cannot update the screen", error))
    }

    /// One picture after the other, for scripts.
    fn print(&self, context: &Context, looks: &mpsc::Receiver<Looked>, first: Sample) -> Outcome {
        let mut before = first;
        for _ in 0..self.count.unwrap_or(1) {
            let now = next(looks)?;
            let moved = elections(&before.look, &now.look);
            if context.is_json() {
                print_line(&as_json(Interval { before: &before, now: &now }).to_string());
            } else {
                lines(&before.look, &now.look, &moved, LINES).iter().for_each(|line| print_line(line));
            }
            before = now;
        }
        Ok(())
    }

    fn draw(&self, looks: &mpsc::Receiver<Looked>, first: Sample, is_ended: &AtomicBool) -> io::Result<()> {
        let mut view = View::new(first);
        let mut trouble = String::new();
        let mut drawn = 0;
        paint(&view.lines(height()), "collecting a second sample for the rates")?;
        while !is_ended.load(Ordering::Relaxed) {
            match looks.try_recv() {
                Ok(Ok(sample)) => {
                    view.add(sample);
                    trouble.clear();
                    drawn += 1;
                }
                // It may be back with the next look.
                Ok(Err(failure)) => trouble = failure.to_string(),
                Err(mpsc::TryRecvError::Disconnected) => return Ok(()),
                Err(mpsc::TryRecvError::Empty) => match key()? {
                    Some(Key::Pressed(code)) if !view.press(code) => return Ok(()),
                    Some(Key::End) => return Ok(()),
                    Some(Key::Pressed(_) | Key::Resized) => {}
                    None => continue,
                },
            }
            paint(&view.lines(height()), if trouble.is_empty() { KEYS } else { &trouble })?;
            if self.count.is_some_and(|count| drawn >= count) {
                break;
            }
        }
        Ok(())
    }
}

/// Looks again and again on a thread of its own: a broker that does not answer keeps nobody from ending this.
fn watch(mut admin: AdminSession, every: Duration) -> mpsc::Receiver<Looked> {
    let (looked, looks) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        while looked.send(Sample::take(&mut admin)).is_ok() {
            std::thread::sleep(every);
        }
    });
    looks
}

fn next(looks: &mpsc::Receiver<Looked>) -> Looked {
    looks.recv().unwrap_or_else(|_| {
        Err(Failure::new(Exit::Failure, "cannot query the cluster", "an internal check failed"))
    })
}

fn as_json(interval: Interval<'_>) -> Value {
    let (before, now) = (&interval.before.look, &interval.now.look);
    let seconds = now.at.duration_since(before.at).as_secs_f64();
    let broker = |broker: &klamm_client::admin::ClusterBroker| {
        let load = now.loads.get(&broker.id).copied().unwrap_or_default();
        json!({ "id": broker.id, "fenced": broker.is_fenced, "leads": load.leads, "replicas": load.replicas, "in_sync": load.in_sync })
    };
    let topics = now.topics.iter().map(|(name, (partitions, end))| {
        let per_second = rate(before.topics.get(name).map(|(_, end)| *end), *end, seconds);
        let bytes = interval.topic_size(name);
        json!({
            "topic": &**name, "partitions": partitions, "end": end, "records_per_second": per_second,
            "bytes": bytes, "bytes_per_second": bytes.map(|_| interval.topic_bytes(name)),
        })
    });
    let groups = now.groups.iter().map(|group| {
        let known = before.groups.iter().find(|known| known.group == group.group);
        let per_second = rate(known.map(|known| known.committed), group.committed, seconds);
        json!({ "group": &*group.group, "state": &*group.state, "members": group.members, "lag": group.lag, "read_per_second": per_second })
    });
    json!({
        "time": now.wall_ms,
        "brokers": now.cluster.brokers.iter().map(broker).collect::<Value>(),
        "topics": topics.collect::<Value>(),
        "groups": groups.collect::<Value>(),
    })
}

enum Key {
    End,
    Pressed(KeyCode),
    Resized,
}

/// What somebody has pressed, if it means anything.
fn key() -> io::Result<Option<Key>> {
    if !event::poll(KEY_POLL)? {
        return Ok(None);
    }
    Ok(match event::read()? {
        Event::Resize(..) => Some(Key::Resized),
        Event::Key(KeyEvent { code: KeyCode::Char('c'), modifiers, .. })
            if modifiers.contains(KeyModifiers::CONTROL) =>
        {
            Some(Key::End)
        }
        Event::Key(KeyEvent { code, .. }) => Some(Key::Pressed(code)),
        _ => None,
    })
}

fn height() -> usize {
    size().map_or(24, |(_, height)| usize::from(height).saturating_sub(1))
}

/// Draws over what was there, without a moment in which nothing is.
fn paint(lines: &[String], foot: &str) -> io::Result<()> {
    let (width, height) = size()?;
    let mut out = io::stdout().lock();
    let cut = |line: &str| line.chars().take(width.into()).collect::<String>();
    queue!(out, MoveTo(0, 0))?;
    for line in lines.iter().take(usize::from(height).saturating_sub(1)) {
        write!(out, "{}", cut(line))?;
        queue!(out, Clear(ClearType::UntilNewLine))?;
        write!(out, "\r\n")?;
    }
    queue!(out, Clear(ClearType::FromCursorDown), MoveTo(0, height.saturating_sub(1)))?;
    write!(out, "{}", cut(foot))?;
    out.flush()
}

/// The terminal while it shows pictures. It is left as it was, also by a panic.
struct Screen;

impl Screen {
    fn open() -> io::Result<Self> {
        enable_raw_mode()?;
        let screen = Self;
        execute!(io::stdout(), EnterAlternateScreen, Hide)?;
        Ok(screen)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // If the terminal has gone there is nothing to be left as it was.
        let _ = execute!(io::stdout(), Show, LeaveAlternateScreen);
        let _ = disable_raw_mode();
    }
}
