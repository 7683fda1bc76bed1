//! A replica that has lost files of its snapshot counts as damaged, because only a damaged replica is rebuilt.

use std::fs;
use std::path::Path;

use consensus::{GroupError, LOG_TAIL};

use crate::cluster::Cluster;
use crate::take_snapshot;

/// Lets a replica purge its log and then lose files. Returns the damage that the replica reports when it is opened again.
async fn damage_after(lose: impl FnOnce(&Path)) -> String {
    let cluster = Cluster::new(1).await;
    cluster.propose(&vec!["word"; LOG_TAIL as usize + 10], None).await;
    take_snapshot(&cluster).await;
    match cluster.error_after(cluster.nodes[0].id, lose).await {
        GroupError::Damaged(_, what) => what,
        other => panic!("the replica is not reported as damaged: {other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_file_of_a_snapshot_is_named_as_damage() {
    let mut lost = String::new();
    let damage = damage_after(|folder| {
        let mut names = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        lost = names.find(|name| name != "MANIFEST").unwrap();
        fs::remove_file(folder.join(&lost)).unwrap();
    })
    .await;
    assert_eq!(damage, format!("{lost} is missing"));
}

#[tokio::test(start_paused = true)]
async fn a_missing_manifest_or_folder_is_damage_once_the_log_is_purged() {
    let without_manifest = damage_after(|folder| fs::remove_file(folder.join("MANIFEST")).unwrap()).await;
    assert!(without_manifest.contains("MANIFEST is missing"), "{without_manifest}");
    let without_folder = damage_after(|folder| fs::remove_dir_all(folder).unwrap()).await;
    assert!(without_folder.contains("MANIFEST is missing"), "{without_folder}");
}
