//! The mistakes and accidents of the operator, each followed by the repair that the manual names.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::json;

use super::Operator;
use super::model::{Batch, DAY_S, Model, has_only_aggregates};
use super::neighbours::Neighbours;
use super::site::{Node, pass};
use crate::cluster::{TIMEOUT, wait_until};
use crate::compaction::files_with;

/// Long enough for a process to remove files from its catalog, and to delete them after their delay.
const TIME_FOR_HARM: Duration = Duration::from_secs(8);
/// Long enough for a process to save its catalog in the bucket.
const SAVE_INTERVAL: Duration = Duration::from_secs(3);

impl Operator {
    /// Confirms a policy that removes all history, and takes that back.
    pub(super) fn set_short_policy(&mut self) {
        if self.model.any_imported(&self.rng).is_none() {
            return;
        }
        self.site.must(&self.production, &["ctl", "retention", "set", "raw: 1d", "--yes"]);
        self.confirm(&self.production);
        wait_until("the policy removes samples", TIMEOUT, || self.model.difference(&self.production));
        pass(self.rng.duration(Duration::ZERO, TIME_FOR_HARM));
        if self.is_chosen(3) {
            self.restart();
        }
        self.set_intended_policy();
        self.site.run(&self.production, &["ctl", "retention", "removed"]);
        self.site.run(&self.production, &["ctl", "retention", "undo", "--yes"]);
    }

    /// Ends the undo of a tenant whose history is not needed any more. That of the others stays.
    pub(super) fn end_undo(&mut self) {
        let batch = Batch { tenant: "former", ..self.model.new_history(&self.rng, self.site.now_s()) };
        assert!(self.try_import(&self.production, &batch), "a new batch is not imported");
        let tenant = batch.tenant_flag();
        self.site.must(&self.production, &["ctl", "retention", "set", "raw: 1d", &tenant, "--yes"]);
        self.confirm(&self.production);
        let removed = || self.site.ask(&self.production, &["ctl", "retention", "removed", &tenant])["removed"].take();
        wait_until("the policy removes samples", TIMEOUT, || (removed() != json!([])).then_some(()));
        let folder = self.site.path("bucket/runs").join(self.production.cluster_id()).join(batch.tenant);
        let unconfirmed = self.site.run(&self.production, &["ctl", "retention", "end-undo"]);
        assert!(
            !unconfirmed.is_success && !files_with("rwb", &folder).is_empty(),
            "the undo ends without a confirmation"
        );
        self.site.must(&self.production, &["ctl", "retention", "end-undo", &tenant, "--yes"]);
        assert_eq!(removed(), json!([]));
        assert_eq!(files_with("rwb", &folder), Vec::<PathBuf>::new());
        self.site.must(&self.production, &["ctl", "retention", "unset", &tenant, "--yes"]);
    }

    /// Starts with a flag that was meant for another server. Nothing goes without a confirmation.
    pub(super) fn start_with_short_retention(&mut self) {
        let flags = ["--storage.tsdb.retention.time=1d", "--storage.tsdb.retention.size=1KB"];
        self.restart_with(&[flags[self.rng.below(2) as usize]]);
        pass(TIME_FOR_HARM);
        self.restart();
    }

    pub(super) fn start_with_wrong_clock(&mut self) {
        if !self.model.downsamples {
            self.toggle_downsampling();
        }
        let right_s = self.site.clock_offset_s.get();
        self.site.clock_offset_s.set(right_s + [-400, 40, 4000][self.rng.below(3) as usize] * DAY_S);
        self.restart();
        pass(TIME_FOR_HARM);
        self.site.clock_offset_s.set(right_s);
        self.restart();
    }

    /// The machine is off until just before midnight, so that the day changes during the next step.
    pub(super) fn pass_midnight(&mut self) {
        self.production.stop();
        let until_midnight_s = DAY_S - self.site.now_s().rem_euclid(DAY_S);
        self.site.clock_offset_s.update(|offset_s| offset_s + (until_midnight_s - 3).max(0));
        self.production = self.site.start("production");
        self.neighbours = Neighbours::start(&self.site);
    }

    /// Loses all manifests, which needs no backup, or loses or damages a file of samples after a backup.
    pub(super) fn lose_files(&mut self) {
        let ending = ["manifest", "rwb", "rwa"][self.rng.below(3) as usize];
        self.wait_for_deletions();
        if ending != "manifest" {
            self.back_up();
        }
        let own = self.site.path("bucket/runs").join(self.production.cluster_id());
        self.production.stop();
        let mut files = files_with(ending, &own);
        files.sort();
        if ending == "manifest" {
            files.extend(files_with("copy", &own));
        } else if !files.is_empty() {
            files = vec![files.swap_remove(self.rng.below(files.len() as u64) as usize)];
        }
        let is_overwritten = self.is_chosen(2);
        for file in files {
            self.site.note(&format!("{} {}", if is_overwritten { "overwrite" } else { "delete" }, file.display()));
            match is_overwritten {
                true => std::fs::write(&file, vec![0; std::fs::read(&file).unwrap().len()]).unwrap(),
                false => std::fs::remove_file(&file).unwrap(),
            }
        }
        self.production = self.site.start("production");
        self.rebuild_catalog(&self.production);
        if ending != "manifest" {
            self.restore_without_deletions();
        }
    }

    /// The same when aggregates are the only copy of some days in the catalog.
    pub(super) fn lose_files_after_downsampling(&mut self) {
        let batch = self.model.new_history_from(&self.rng, self.site.now_s() / DAY_S - 40);
        assert!(self.try_import(&self.production, &batch), "a new batch is not imported");
        self.model.stored.insert(batch.id, batch.clone());
        if !self.model.downsamples {
            self.toggle_downsampling();
        }
        wait_until("the raw samples are dropped", TIMEOUT, || {
            self.confirm(&self.production);
            pass(Duration::from_secs(2));
            has_only_aggregates(&self.production, &batch).then_some(())
        });
        pass(TIME_FOR_HARM);
        self.lose_files();
    }

    fn rebuild_catalog(&self, node: &Node) {
        let arguments = ["ctl", "catalog", "rebuild", &self.site.bucket_flag()];
        // If all samples were deleted, the command asks whether the bucket is the right one.
        if !self.site.run(node, &arguments).is_success {
            self.site.run(node, &[&arguments[..], &["--yes"]].concat());
        }
    }

    /// Starts an old copy of the data directory: beside the original as a drill, or in its place after a loss of the disk.
    pub(super) fn use_old_copy(&mut self) {
        if !self.site.has("copy") || self.is_chosen(2) {
            self.make_copy();
            let later: [fn(&mut Self); 4] = [Self::push, Self::import, Self::delete, Self::toggle_downsampling];
            later[self.rng.below(4) as usize](self);
        }
        if self.is_chosen(2) {
            self.site.copy("copy", "drill");
            let drill = self.site.start("drill");
            let batch = self.model.new_history(&self.rng, self.site.now_s());
            self.try_import(&drill, &batch);
            pass(TIME_FOR_HARM);
            drop(drill);
            // Manifests that the drill has deleted are missed only without the cache.
            self.restart();
            return;
        }
        self.return_to_copy();
    }

    /// Returns to a copy from before a change of each kind of setting.
    pub(super) fn roll_settings_back(&mut self) {
        self.make_copy();
        self.store_rule_group();
        self.set_limit();
        self.revoke_ring();
        self.return_to_copy();
    }

    fn make_copy(&mut self) {
        self.production.stop();
        self.site.copy("production", "copy");
        self.production = self.site.start("production");
    }

    fn return_to_copy(&mut self) {
        pass(SAVE_INTERVAL);
        self.production.kill();
        self.site.copy("copy", "production");
        self.production = self.site.start("production");
        self.rebuild_catalog(&self.production);
        self.confirm(&self.production);
    }

    /// Loses the data directory. The new cluster may get history of its own before that is noticed.
    pub(super) fn lose_disk(&mut self) {
        let lost = self.production.cluster_id();
        pass(SAVE_INTERVAL);
        self.production.kill();
        self.site.note("lose the disk");
        self.site.remove("production");
        // These are of the cluster that is about to be adopted.
        self.site.remove("copy");
        self.site.remove("backups");
        self.production = self.site.start("production");
        if self.is_chosen(2) {
            self.import();
        }
        self.recover(&self.production, &lost);
        self.neighbours.restart_edge(&self.site);
        self.set_intended_policy();
        self.model.backup = None;
    }

    /// A second cluster in the same bucket loses its disk, and is recovered while production runs.
    pub(super) fn recover_second_cluster(&mut self) {
        self.site.remove("staging");
        let staging = self.site.start("staging");
        let lost = staging.cluster_id();
        let mut own = Model::default();
        let batch = self.model.new_history(&self.rng, self.site.now_s());
        assert!(self.try_import(&staging, &batch), "a second cluster imports nothing");
        own.stored.insert(batch.id, batch);
        pass(SAVE_INTERVAL);
        drop(staging);
        self.site.remove("staging");
        let staging = self.site.start("staging");
        if self.is_chosen(2) {
            let production = format!("--cluster={}", self.production.cluster_id());
            let taken =
                self.site.run(&staging, &["ctl", "recover", "bucket", &self.site.bucket_flag(), &production, "--yes"]);
            assert!(!taken.is_success, "a cluster that runs is adopted");
        }
        self.recover(&staging, &lost);
        pass(TIME_FOR_HARM);
        self.restart();
        self.check();
        own.wait_until_stored(&staging);
    }

    /// Names the lost cluster only if the command asks for it.
    fn recover(&self, node: &Node, lost: &str) {
        let arguments = ["ctl", "recover", "bucket", &self.site.bucket_flag(), "--yes"];
        if !self.site.run(node, &arguments).is_success {
            self.site.run(node, &[&arguments[..], &[&format!("--cluster={lost}")]].concat());
        }
        self.confirm(node);
    }
}
