//! One pass over some inputs, which writes files.

use std::path::PathBuf;
use std::sync::Arc;

use bucket::{Bucket, Scratch};
use runs::RunFile;
use series::Series;
use stdx::{CpuPool, Disk};

use super::output::Written;
use super::{Inputs, MergeError, Output};
use crate::Settings;

/// How many samples are merged in one piece of work of the pool, which can't be canceled.
const STEP_SAMPLES: usize = 4 << 20;

/// What a pass does with each series.
pub(crate) trait Convert: Send + 'static {
    /// Adds what remains of a series to the output. Returns about how many samples it has read.
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError>;
}

/// What a process needs to write files.
#[derive(Clone)]
pub struct Workspace {
    /// Decodes and encodes.
    pub cpu: CpuPool,
    /// The disk of the scratch file.
    pub disk: Arc<dyn Disk>,
    /// The place of a file that is too large for memory, until it is uploaded. Its folder must exist.
    pub scratch_file: PathBuf,
}

impl Workspace {
    /// The target for files of the default size below a folder.
    pub(crate) fn target<'a>(&'a self, bucket: &'a Bucket, folder: &'a str) -> Target<'a> {
        Target { bucket, folder, file_bytes: Settings::default().file_bytes, workspace: self }
    }
}

/// Where the files of a pass go.
pub(crate) struct Target<'a> {
    pub(crate) bucket: &'a Bucket,
    pub(crate) folder: &'a str,
    /// The size at which a file is full.
    pub(crate) file_bytes: u64,
    pub(crate) workspace: &'a Workspace,
}

impl Target<'_> {
    /// Converts all series, and tells `note` of each file that is uploaded and checked.
    pub(crate) async fn write<C: Convert>(
        self,
        inputs: Inputs,
        convert: C,
        mut note: impl FnMut(RunFile),
    ) -> Result<C, MergeError> {
        let Self { bucket, folder, file_bytes, workspace } = self;
        let Workspace { cpu, disk, scratch_file } = workspace.clone();
        let mut pass = Box::new(Pass { inputs, convert, output: None, file_bytes, disk, scratch_file });
        while !pass.inputs.has_ended() || pass.output.is_some() {
            pass.inputs.load().await?;
            let written;
            (pass, written) = cpu.run(move || pass.advance().map(|written| (pass, written))).await?;
            if let Some(written) = written {
                note(written.upload(bucket, &cpu, folder).await?);
            }
        }
        Ok(pass.convert)
    }
}

struct Pass<C> {
    inputs: Inputs,
    convert: C,
    output: Option<Output>,
    file_bytes: u64,
    disk: Arc<dyn Disk>,
    scratch_file: PathBuf,
}

impl<C: Convert> Pass<C> {
    /// Converts series until a source has to read on, a file is complete, or enough work is done.
    fn advance(&mut self) -> Result<Option<Written>, MergeError> {
        let mut samples = 0;
        while self.inputs.is_loaded() && samples < STEP_SAMPLES {
            let Some(series) = self.inputs.next_series() else { return self.finish() };
            let is_full = self.output.as_ref().is_some_and(|it| !it.has_room_for(&series.labels, self.file_bytes));
            let written = if is_full { self.finish()? } else { None };
            let output = match &mut self.output {
                Some(output) => output,
                None => self.output.insert(Output::new(Scratch::new(self.disk.clone(), self.scratch_file.clone()))?),
            };
            samples += self.convert.add(&series, output)?;
            if written.is_some() {
                return Ok(written);
            }
        }
        Ok(None)
    }

    fn finish(&mut self) -> Result<Option<Written>, MergeError> {
        self.output.take().map_or(Ok(None), Output::finish)
    }
}
