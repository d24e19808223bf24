//! The same cases on the simulator's model, on a directory, and on a real server.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;
use std::sync::Mutex;

use futures_util::future::join_all;
use klamm_connect_api::{Access, Config};
use klamm_connect_objects::calls::{Condition, Version};
use klamm_connect_objects::model::Bucket;
use klamm_connect_objects::store_config;

use super::*;

/// A JSON object with the keys of a connector that name an empty bucket. `net/interop/connectors/s3_suite.py` sets it.
const SERVER_VARIABLE: &str = "KLAMM_CONTRACT_BUCKET";

enum Subject {
    Model(Mutex<Bucket>),
    Real(Store),
}

impl Subject {
    async fn open(mut config: Config, access: &Access) -> Result<Self, CallError> {
        config.extend(
            [("format.class", "JsonFormat"), ("flush.size", "1")]
                .map(|(key, value)| (key.into(), value.into())),
        );
        match execute(&ObjectCall::Open(Box::new(store_config(&config, access).unwrap()))).await? {
            ObjectReply::Opened(store) => Ok(Self::Real(store)),
            other => panic!("{other:?}"),
        }
    }

    async fn request(&self, request: Request) -> Result<ObjectReply, CallError> {
        match self {
            Self::Model(bucket) => {
                bucket.lock().unwrap().execute(&ObjectCall::Request(Store(Payload::new(())), request))
            }
            // Repeats the request as a task does. MinIO closes a connection after a conflict, which can fail the next request.
            Self::Real(store) => {
                let call = ObjectCall::Request(store.clone(), request);
                for _ in 0..10 {
                    match execute(&call).await {
                        Err(CallError::Unknown(_)) => {}
                        result => return result,
                    }
                }
                execute(&call).await
            }
        }
    }

    async fn get(&self, key: &str) -> Option<(String, Version)> {
        match self.request(Request::Get { key: key.into(), bytes_max: 100 }).await.unwrap() {
            ObjectReply::Found(content, version) => {
                Some((String::from_utf8(content.0.into()).unwrap(), version))
            }
            ObjectReply::Missing => None,
            other => panic!("{other:?}"),
        }
    }

    /// Writes one piece for each word.
    async fn put(&self, key: &str, text: &str, condition: Condition) -> Option<Version> {
        let body = text.split_inclusive(' ').map(|word| Content(word.to_owned().into())).collect();
        match self.request(Request::Put { key: key.into(), body, condition }).await.unwrap() {
            ObjectReply::Written(version) => Some(version),
            ObjectReply::Conflict => None,
            other => panic!("{other:?}"),
        }
    }

    async fn fulfils_the_contract(&self) {
        self.conditions_decide_about_writes().await;
        self.one_of_several_concurrent_writes_wins().await;
        self.keys_are_taken_literally().await;
        self.an_upload_is_invisible_until_it_is_completed().await;
    }

    async fn an_upload_is_invisible_until_it_is_completed(&self) {
        let staged =
            self.request(Request::Stage { key: "parts".into(), body: Content("text".into()) }).await.unwrap();
        assert_eq!(self.get("parts").await, None);
        let ObjectReply::Staged(upload) = staged else { return };
        for _ in 0..2 {
            self.request(Request::Complete { key: "parts".into(), upload: upload.clone() }).await.unwrap();
            assert_eq!(self.get("parts").await.unwrap().0, "text");
        }
    }

    async fn conditions_decide_about_writes(&self) {
        assert_eq!(self.get("a/b").await, None);
        let first = self.put("a/b", "first of two", Condition::Absent).await.unwrap();
        assert_eq!(self.put("a/b", "other", Condition::Absent).await, None);
        assert_eq!(self.get("a/b").await, Some(("first of two".into(), first.clone())));

        let second = self.put("a/b", "second", Condition::Unchanged(first.clone())).await.unwrap();
        assert_eq!(self.put("a/b", "late", Condition::Unchanged(first)).await, None);
        assert_eq!(self.get("a/b").await, Some(("second".into(), second.clone())));
        // The sink never deletes a journal. Stores differ in this case, but the reply must tell what has happened.
        let created = self.put("a/missing", "x", Condition::Unchanged(second)).await;
        assert_eq!(self.get("a/missing").await, created.map(|version| ("x".into(), version)));

        let small = self.request(Request::Get { key: "a/b".into(), bytes_max: 5 }).await;
        assert!(matches!(small, Ok(ObjectReply::TooLarge)), "{small:?}");
        let empty = self.put("a/b", "", Condition::Always).await.unwrap();
        assert_eq!(self.get("a/b").await, Some((String::new(), empty)));
    }

    async fn one_of_several_concurrent_writes_wins(&self) {
        let mut condition = Condition::Absent;
        for round in 0..5 {
            let texts: Vec<_> = (0..8).map(|writer| format!("{round} {writer}")).collect();
            let results = join_all(texts.iter().map(|text| self.put("race", text, condition.clone()))).await;
            let winners: Vec<_> =
                texts.into_iter().zip(results).filter_map(|(text, it)| Some((text, it?))).collect();
            assert_eq!(winners, [self.get("race").await.unwrap()]);
            condition = Condition::Unchanged(winners[0].1.clone());
        }
    }

    async fn keys_are_taken_literally(&self) {
        let keys = BTreeSet::from([
            "k/t+0+00.json",
            "k/t 0 00.json",
            "k/a=..%2Fb",
            "k/a=%00",
            "k/a=%2500",
            "k/é東😀",
            "k/'\";&?x",
        ]);
        for key in &keys {
            assert!(self.put(key, key, Condition::Absent).await.is_some(), "{key}");
        }
        for key in keys {
            assert_eq!(self.get(key).await.unwrap().0, key);
        }
    }
}

async fn directory(top: &std::path::Path, bucket: &str) -> Result<Subject, CallError> {
    let mut access = Access::default();
    access.directories.push(top.join("allowed").display().to_string());
    let config =
        [("store.url".into(), format!("file://{}", top.display())), ("s3.bucket.name".into(), bucket.into())];
    Subject::open(config.into(), &access).await
}

#[tokio::test]
async fn the_model_fulfils_the_contract() {
    Subject::Model(Mutex::default()).fulfils_the_contract().await;
}

#[tokio::test]
async fn a_directory_fulfils_the_contract() {
    let top = tempfile::tempdir().unwrap();
    std::fs::create_dir(top.path().join("allowed")).unwrap();
    directory(top.path(), "allowed").await.unwrap().fulfils_the_contract().await;
    assert!(top.path().join("allowed/k/a=..%2Fb").is_file());
    assert_eq!(
        std::fs::read_dir(top.path().join("allowed/.klamm-staging")).unwrap().count(),
        1,
        "only the lock remains"
    );
}

#[tokio::test]
#[ignore = "needs a server: net/interop/connectors/s3_suite.py runs it"]
async fn a_server_fulfils_the_contract() {
    let config: Config = serde_json::from_str(&std::env::var(SERVER_VARIABLE).unwrap()).unwrap();
    assert!(config["store.url"].starts_with("http://127.0.0.1:"));
    Subject::open(config, &Access::default()).await.unwrap().fulfils_the_contract().await;
}

#[tokio::test]
async fn no_file_outside_the_allowed_directories_is_used() {
    let top = tempfile::tempdir().unwrap();
    let at = |path: &str| top.path().join(path);
    ["allowed", "other"].iter().for_each(|name| std::fs::create_dir(at(name)).unwrap());
    std::fs::write(at("other/secret"), "secret").unwrap();
    symlink(at("other"), at("allowed/link")).unwrap();
    assert!(matches!(directory(top.path(), "other").await, Err(CallError::Refused(_))));

    let subject = directory(top.path(), "allowed").await.unwrap();
    for key in ["link/secret", "link/new/x", "../other/secret", "/other", "a//b", "a\0", ""] {
        let put = Request::Put { key: key.into(), body: Vec::new(), condition: Condition::Always };
        for request in [put, Request::Get { key: key.into(), bytes_max: 100 }] {
            assert!(matches!(subject.request(request).await, Err(CallError::Refused(_))), "{key}");
        }
    }
    assert_eq!(std::fs::read_dir(at("other")).unwrap().count(), 1);
    assert_eq!(std::fs::read(at("other/secret")).unwrap(), b"secret");
}
