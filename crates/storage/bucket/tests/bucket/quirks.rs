//! Tests of stores that differ from S3.

use std::fs;
use std::time::Duration;

use bucket::{Bucket, BucketConfig, ErrorKind, Usability, contract};
use bytes::Bytes;
use tempfile::TempDir;

use crate::s3::{Quirk, Server};
use crate::stores::{config, open, s3_config};

async fn start(quirk: Quirk, change: impl Fn(&mut BucketConfig)) -> (TempDir, Server, Bucket) {
    let folder = TempDir::new().unwrap();
    fs::create_dir(folder.path().join("bucket")).unwrap();
    let server = Server::start_with(folder.path(), quirk).await;
    let mut config = s3_config(server.address);
    change(&mut config);
    (folder, server, open(config).unwrap())
}

#[tokio::test]
async fn stores_without_conditional_writes_pass_the_contract() {
    let (_folder, _server, bucket) = start(Quirk::RefusesConditions, |_| ()).await;
    contract::run_without_races(&bucket).await;
}

#[tokio::test]
async fn a_probe_reports_the_capabilities_of_a_store() {
    for (quirk, expected) in [
        (Quirk::None, "blocks can be written, read and deleted"),
        (Quirk::LacksBulkDeletion, "blocks can be written, read and deleted"),
        (Quirk::RefusesConditions, "501 Not Implemented: NotImplemented: If-None-Match is not implemented."),
        (Quirk::IgnoresConditions, "which upload is a block: it overwrites the object"),
    ] {
        let (_folder, _server, bucket) = start(quirk, |_| ()).await;
        let probe = bucket.probe("1-a").await;
        assert_eq!(probe.usability, Usability::Good, "{quirk:?}: {}", probe.message);
        assert!(probe.message.ends_with(expected), "{quirk:?}: {}", probe.message);
        assert_eq!(bucket.list("").await.unwrap(), [], "the probe leaves nothing behind");
        // The bucket does not overwrite objects, even if the store would.
        bucket.create("x", "first".into()).await.unwrap();
        let again = bucket.create("x", "again".into()).await.unwrap_err();
        assert_eq!((again.kind(), bucket.read("x", 10).await.unwrap()), (ErrorKind::AlreadyExists, "first".into()));
    }
}

#[tokio::test]
async fn a_probe_finds_each_missing_permission() {
    for (quirk, usability, expected) in [
        (Quirk::DeniesListBucket, Usability::Unusable, "s3:ListBucket"),
        (Quirk::Denies("PUT", ""), Usability::Unusable, "can't be written"),
        (Quirk::Denies("GET", ""), Usability::Unusable, "can't be read"),
        (Quirk::Denies("GET", "list-type"), Usability::Limited, "does not list objects"),
        (Quirk::Denies("POST", "uploads"), Usability::Limited, "refuses multipart uploads"),
        (Quirk::DeniesDeleteObject, Usability::Limited, "does not delete objects"),
        (Quirk::Denies("DELETE", "uploadId"), Usability::Limited, "does not abort multipart uploads"),
    ] {
        let (_folder, _server, bucket) = start(quirk, |_| ()).await;
        let probe = bucket.probe("1-a").await;
        assert!(probe.usability == usability && probe.message.contains(expected), "{quirk:?}: {probe:?}");
        assert_eq!(probe.is_usable(), usability == Usability::Limited, "{probe:?}");
        assert_eq!(probe.message.starts_with("blocks can be written"), usability == Usability::Limited, "{probe:?}");
    }
}

#[tokio::test]
async fn a_setting_turns_bulk_deletion_on() {
    let in_bulk = |config: &mut BucketConfig| {
        config.settings.insert("aws_disable_bulk_delete".to_owned(), "false".to_owned());
    };
    for quirk in [Quirk::LacksBulkDeletion, Quirk::DeniesDeleteObject] {
        let (_folder, _server, bucket) = start(quirk, in_bulk).await;
        assert_eq!(bucket.delete("x").await.unwrap_err().kind(), ErrorKind::Rejected, "{quirk:?}");
    }
}

#[tokio::test]
async fn a_probe_reports_the_errors_of_the_store() {
    let wrong_secret = |config: &mut BucketConfig| {
        config.settings.insert("aws_secret_access_key".to_owned(), "another".to_owned());
    };
    let (_folder, _server, bucket) = start(Quirk::None, wrong_secret).await;
    let probe = bucket.probe("1-a").await;
    assert_eq!(probe.usability, Usability::Unusable, "{}", probe.message);
    assert!(probe.message.contains("403 Forbidden: SignatureDoesNotMatch"), "{}", probe.message);

    let mut nowhere = config("s3://bucket");
    nowhere.settings = s3_config(([127, 0, 0, 1], 1).into()).settings;
    nowhere.attempt_timeout = Duration::from_secs(1);
    nowhere.deadline = Duration::from_millis(500);
    let probe = open(nowhere).unwrap().probe("1-a").await;
    assert_eq!(probe.usability, Usability::Unavailable, "{}", probe.message);
}

#[tokio::test]
async fn an_upload_whose_completion_is_not_confirmed_is_found() {
    let hasty = |config: &mut BucketConfig| config.attempt_timeout = Duration::from_secs(3);
    let (_folder, server, bucket) = start(Quirk::LosesCompletions, hasty).await;
    let parts = [Bytes::from(vec![7; 6 << 20]), Bytes::from(vec![8; 1 << 20])];
    bucket.upload("large", &parts).await.unwrap();
    let patient = open(s3_config(server.address)).unwrap();
    assert!(patient.read("large", 8 << 20).await.unwrap() == parts.concat(), "other bytes came back");
}
