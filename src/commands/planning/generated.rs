//! Plans many generated suites for the same versions, and reads the manifests and pins only once.

use std::path::Path;

use super::{add_libraries, client_pins, defaults, secrets, worker_dirs};
use crate::plan::{self, Plan, Request};
use crate::suite::loading::problem::fail_on_errors;
use crate::suite::{self, LoadedFiles, Problem};

pub(crate) struct Planner {
    /// The pins and client libraries.
    context: LoadedFiles,
    request: Request,
}

impl Planner {
    /// `sample` has the pins, and a suite for the same broker as the later ones.
    pub(crate) fn new(
        sample: &LoadedFiles,
        workers: &Path,
        mut request: Request,
    ) -> Result<Self, Vec<Problem>> {
        let mut manifests = worker_dirs::manifests(workers, "--workers")?;
        defaults::complete_versions(sample, &mut request);
        client_pins::add_for_request(sample, &mut request, &mut manifests)?;
        let mut context = LoadedFiles { pins: sample.pins.clone(), ..LoadedFiles::default() };
        add_libraries(&mut context.libraries, &[workers], workers);
        Ok(Self { context, request })
    }

    /// Takes each file as name and text. Warnings about generated files are of no use to the user.
    pub(crate) fn plan(&self, files: &[(&str, &str)]) -> Result<Plan, Vec<Problem>> {
        let mut loaded = suite::load_texts(files);
        loaded.pins.extend_from_slice(&self.context.pins);
        loaded.libraries.clone_from(&self.context.libraries);
        suite::respell_options(&mut loaded);
        fail_on_errors(suite::validate(&loaded))?;
        let (plan, _warnings) = plan::build_with_warnings(&loaded, &self.request)?;
        Ok(secrets::externalize(plan))
    }
}
