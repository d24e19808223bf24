//! A key-value service over HTTP: `PUT /KEY` stores a body, and `GET /KEY` returns it. The arguments are properties of the host.
//!
//! ```text
//! cargo run -p klamm-host --example notes -- listeners=http://127.0.0.1:8080 state.dir=notes-state
//! ```

use klamm_host::{Host, Settings};
use klamm_service::http::{Method, StatusCode};
use klamm_service::{Bytes, Collected, Collector, Cx, Halt, Input, RequestHead, Route, Service, StoreError};

#[derive(Clone, Debug)]
struct Notes(Collector);

impl Service for Notes {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, input: Input<()>) {
        match input {
            Input::Http(id, part) => {
                let Some(Collected::Request(head, body)) = self.0.collect(cx, id, part) else { return };
                match execute(cx, &head, &body) {
                    Ok((status, body)) => cx.respond(id, status, "application/octet-stream", body),
                    Err(error) => cx.fail(error),
                }
            }
            Input::Stop => cx.halt(Halt::Done),
            _ => {}
        }
    }

    /// Each task has its own store, so a key always goes to the same task.
    fn route(request: &RequestHead, _tasks: usize) -> Route {
        Route::task(request.uri.path().bytes().map(usize::from).sum())
    }
}

fn execute(cx: &mut Cx<'_, ()>, head: &RequestHead, body: &[u8]) -> Result<(StatusCode, Bytes), StoreError> {
    let key = head.uri.path().as_bytes();
    Ok(match head.method {
        Method::GET => {
            cx.store.get(key)?.map_or((StatusCode::NOT_FOUND, Bytes::new()), |note| (StatusCode::OK, note))
        }
        Method::PUT => {
            cx.store.put(key, body)?;
            cx.store.commit()?;
            (StatusCode::NO_CONTENT, Bytes::new())
        }
        _ => (StatusCode::METHOD_NOT_ALLOWED, Bytes::new()),
    })
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), String> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let pairs = arguments.iter().map(|argument| argument.split_once('=').unwrap_or((argument, "")));
    let (settings, ignored) = Settings::from_properties(pairs, None).map_err(|error| error.to_string())?;
    ignored.iter().for_each(|key| eprintln!("warning: {key} has no effect"));
    let builder = Host::builder("notes", settings, |_| Notes(Collector::new(1 << 20)));
    let mut host = builder.start().await.map_err(|error| error.to_string())?;
    println!("listening on {:?}", host.addresses());
    host.ended().await.map_err(|error| error.to_string())
}
