//! Clients that write and read bytes by hand.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use klamm_adapter::host::Host;
use klamm_adapter::line::Line;
use klamm_adapter::simulator::{sleep, spawn, timeout};
use klamm_adapter::{CLIENT_PORT, Outcome, Plan, Trouble, broker_name, run_with};
use klamm_client::ClusterConfig;
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_core::Rng;
use klamm_net::Platform as _;
use klamm_net::client::Client;
use klamm_wire::ApiKey;
use klamm_wire::frame::{RequestHeader, encode_request};
use klamm_wire::messages::ApiVersionsRequest;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

const MS: Duration = Duration::from_millis(1);
/// How long a test waits for what has to come, on the clock of the simulation.
const PATIENCE: Duration = Duration::from_secs(20);

fn question(correlation_id: i32) -> Vec<u8> {
    let header = RequestHeader {
        api_key: ApiKey::ApiVersions,
        api_version: 0,
        correlation_id,
        client_id: Some("by hand".into()),
    };
    let frame = encode_request(&header, &ApiVersionsRequest::default().into());
    frame.expect("version 0 carries nothing").to_bytes().to_vec()
}

async fn connect(host: &Host) -> io::Result<Line> {
    host.connect(&broker_name(1), CLIENT_PORT).await
}

/// The correlation id of the next answer, and how long the answer is.
async fn answer(line: &mut (impl tokio::io::AsyncRead + Unpin)) -> io::Result<(i32, usize)> {
    let size = usize::try_from(line.read_i32().await?).expect("a size");
    let mut content = vec![0; size];
    line.read_exact(&mut content).await?;
    Ok((i32::from_be_bytes(*content.first_chunk().expect("a correlation id")), size))
}

fn assert_good(outcome: &Outcome) {
    assert_eq!(outcome.complaints, Vec::<String>::new(), "{outcome}");
}

/// Goal: a request may arrive in two parts, whichever they are, and an answer may be read byte by byte.
#[test]
fn frames_may_be_split_at_every_byte() {
    let mut plan = Plan::calm(1, 1);
    plan.manner.piece_max = 1;
    let outcome = run_with(&plan, |host| async move {
        let mut line = connect(&host).await?;
        let length = question(0).len();
        for (id, split) in (0..).zip(1..length) {
            let frame = question(id);
            line.write_all(&frame[..split]).await?;
            // Longer than the way: the first part has been read when the second leaves.
            sleep(20 * MS).await;
            line.write_all(&frame[split..]).await?;
            assert_eq!(timeout(PATIENCE, answer(&mut line)).await??.0, id);
        }
        Ok(())
    });
    assert_good(&outcome);
    assert_eq!(outcome.testimony.answers, 20);
}

/// Goal: who asks much and reads slowly gets every answer in its place, and is not read from faster than it reads.
#[test]
fn a_slow_reader_gets_everything() {
    const QUESTIONS: i32 = 1000;
    let mut plan = Plan::calm(2, 1);
    plan.manner.piece_max = 500;
    let outcome = run_with(&plan, |host| async move {
        let (mut reader, mut writer) = tokio::io::split(connect(&host).await?);
        let asked = Arc::new(std::sync::atomic::AtomicI32::new(0));
        let asking = asked.clone();
        let writing = spawn(async move {
            for id in 0..QUESTIONS {
                writer.write_all(&question(id)).await.expect("the broker stays");
                asking.store(id, std::sync::atomic::Ordering::Relaxed);
            }
            writer
        });
        sleep(500 * MS).await;
        let stopped = asked.load(std::sync::atomic::Ordering::Relaxed);
        assert!(stopped < QUESTIONS / 2, "{stopped} questions were taken, and no answer was");
        for id in 0..QUESTIONS {
            assert_eq!(timeout(PATIENCE, answer(&mut reader)).await??.0, id);
            if id % 50 == 0 {
                sleep(100 * MS).await;
            }
        }
        drop(writing.await?);
        Ok(())
    });
    assert_good(&outcome);
}

/// Goal: who reads nothing at all is let go, and others do not notice.
#[test]
fn who_never_reads_is_let_go() {
    let outcome = run_with(&Plan::calm(3, 1), |host| async move {
        let mut deaf = connect(&host).await?;
        let writing = async { while deaf.write_all(&question(1)).await.is_ok() {} };
        // Turmoil does not wake who waits to write on a connection that is reset; who reads is told.
        let _ = timeout(3000 * MS, writing).await;
        let reading = async { while answer(&mut deaf).await.is_ok() {} };
        timeout(PATIENCE, reading).await.expect("the broker has closed the connection");
        let mut other = connect(&host).await?;
        other.write_all(&question(2)).await?;
        assert_eq!(timeout(PATIENCE, answer(&mut other)).await??.0, 2);
        Ok(())
    });
    assert_eq!(outcome.complaints, ["1 connections ended for no reason"], "{outcome}");
}

/// Goal: connections come and go by the hundred, most of them in the middle of a frame, and nothing is left of them.
#[test]
fn a_storm_of_connections_passes() {
    const WAVES: i32 = 20;
    const AT_ONCE: i32 = 40;
    let outcome = run_with(&Plan::calm(4, 1), |host| async move {
        for wave in 0..WAVES {
            let visits: Vec<_> = (0..AT_ONCE)
                .map(|visitor| {
                    let host = host.clone();
                    spawn(async move {
                        let mut line = connect(&host).await.expect("somebody listens");
                        let frame = question(visitor);
                        let said = usize::try_from(visitor).expect("small") % (frame.len() + 1);
                        line.write_all(&frame[..said]).await.expect("it is sent");
                        if said == frame.len() {
                            answer(&mut line).await.expect("an answer");
                        } else {
                            sleep(u32::try_from(visitor % 5).expect("small") * MS).await;
                        }
                    })
                })
                .collect();
            for visit in visits {
                visit.await.unwrap_or_else(|error| panic!("wave {wave}: {error}"));
            }
        }
        let mut line = connect(&host).await?;
        line.write_all(&question(7)).await?;
        assert_eq!(timeout(PATIENCE, answer(&mut line)).await??.0, 7);
        Ok(())
    });
    assert_good(&outcome);
    assert!(outcome.testimony.connections > 800);
}

/// Goal: a host that loses its power says goodbye to nobody. Whoever waits for it hears nothing as long as it is down.
#[test]
fn nobody_hears_of_a_loss_of_power() {
    let mut plan = Plan::calm(7, 1);
    plan.troubles = vec![(1000 * MS, Trouble::LosePower(1)), (3000 * MS, Trouble::Start(1))];
    let outcome = run_with(&plan, |host| async move {
        let mut line = connect(&host).await?;
        line.write_all(&question(1)).await?;
        assert_eq!(timeout(PATIENCE, answer(&mut line)).await??.0, 1);
        let heard = timeout(2500 * MS, answer(&mut line)).await;
        assert!(heard.is_err(), "{heard:?}");
        sleep(1000 * MS).await;
        Ok(())
    });
    assert_good(&outcome);
}

fn producer(host: &Host) -> Client<Producer> {
    let cluster =
        ClusterConfig { bootstrap: vec![(broker_name(1).into(), CLIENT_PORT)], ..ClusterConfig::default() };
    let config = ProducerConfig { cluster, ..ProducerConfig::default() };
    Client::spawn_on(host.clone(), Producer::new(config, Rng::new(1)))
}

async fn send(client: &Client<Producer>, number: u64, length: usize) {
    let record =
        ProducerRecord { topic: "t".into(), value: Some(vec![7; length].into()), ..Default::default() };
    client.command(ProducerCommand::Send(RecordId(number), record)).await;
}

/// Goal: a client that is dropped gives up what it had begun, a connection to somebody who does not answer included.
#[test]
fn nobody_connects_for_a_client_that_has_gone() {
    let mut plan = Plan::calm(5, 1);
    plan.troubles = vec![(Duration::ZERO, Trouble::Delay(1))];
    let outcome = run_with(&plan, |host| async move {
        let client = producer(&host);
        send(&client, 1, 1000).await;
        sleep(100 * MS).await;
        assert_eq!(host.tasks().len(), 2, "one for the machine, one for its connection");
        drop(client);
        sleep(100 * MS).await;
        assert_eq!(host.tasks(), Vec::<&str>::new());
        Ok(())
    });
    assert_good(&outcome);
}

/// Goal: nor does anybody go on writing for it to a broker that takes nothing any more.
/// Method: the broker is cut off, and what the connection holds is filled.
#[test]
fn nobody_writes_for_a_client_that_has_gone() {
    let mut plan = Plan::calm(6, 1);
    plan.manner.piece_max = 10;
    plan.troubles = vec![(1000 * MS, Trouble::Isolate(1))];
    let outcome = run_with(&plan, |host| async move {
        let mut client = producer(&host);
        send(&client, 1, 1000).await;
        let told = timeout(900 * MS, client.outcome()).await?;
        assert!(matches!(told, Some(ProducerOutcome::Delivered { .. })), "{told:?}");
        sleep(1000 * MS).await;
        send(&client, 2, 10_000).await;
        sleep(100 * MS).await;
        drop(client);
        sleep(100 * MS).await;
        assert_eq!(host.tasks().len(), 1, "the connection has something left to say");
        sleep(10_000 * MS).await;
        assert_eq!(host.tasks(), Vec::<&str>::new());
        Ok(())
    });
    assert_good(&outcome);
}
