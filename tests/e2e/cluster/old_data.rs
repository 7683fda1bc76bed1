//! The data that each release has stored open whole, give the answers that the release gave, and take further samples.
//!
//! `data/README.md` describes the recordings.

mod killed_cluster;
mod recording;
mod single;
mod stored;

pub(crate) use recording::unpack;
use single::Content;

#[test]
fn a_process_of_level_1() {
    single::check("level-1", Content::Scrapes);
}

#[test]
fn a_process_of_0_1_0() {
    single::check("0.1.0", Content::Scrapes);
}

#[test]
fn a_process_of_0_2_0() {
    single::check("0.2.0", Content::PushesAndRules);
}

#[test]
fn a_process_of_level_5() {
    single::check("level-5", Content::SettingsAndBackup);
}

#[test]
fn a_process_of_0_3_0() {
    single::check("0.3.0", Content::SettingsAndBackup);
}

#[test]
fn a_process_of_0_4_0() {
    single::check("0.4.0", Content::SettingsAndBackup);
}

#[test]
fn a_process_of_0_5_0() {
    single::check("0.5.0", Content::SettingsAndBackup);
}

#[test]
fn a_process_of_0_6_0() {
    single::check("0.6.0", Content::SettingsAndBackup);
}

#[test]
fn a_cluster_of_0_4_0() {
    killed_cluster::check("cluster-0.4.0");
}

#[test]
fn a_cluster_of_0_6_0() {
    killed_cluster::check("cluster-0.6.0");
}
