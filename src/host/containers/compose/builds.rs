//! Finds the images that a project builds for itself. An existing image with such a name can be
//! older than the source, so it must be neither run nor built upon.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::project::{Build, Project, Service};
use super::shell::expand;
use crate::evidence::hashing::sha256_of;
use crate::names::user_file::{self, FileKind};

impl Project {
    /// Gives a `build` to each service that runs the image of another, and links each build to
    /// those that it starts from.
    pub(super) fn resolve_builds(&mut self) {
        let declared = self.clone();
        for service in self.services.values_mut() {
            let builder = match service.build {
                Some(_) => declared.services.get(&service.name),
                None => service.image.as_ref().and_then(|image| declared.builder_of(image)),
            };
            let Some(builder) = builder else { continue };
            let build_keys = builder.keys.iter().filter(|key| key.starts_with("build."));
            service.keys.extend(build_keys.cloned());
            service.build = declared.resolved_build(builder, &[]);
        }
    }

    fn builder_of(&self, image: &str) -> Option<&Service> {
        let image = image.trim_end_matches(":latest");
        self.services.values().find(|service| {
            let Some(build) = &service.build else { return false };
            let default_name = format!("{}-{}", self.name, service.name);
            let name = service.image.as_ref().unwrap_or(&default_name);
            let mut tags = build.tags.iter().chain([name]);
            tags.any(|tag| tag.trim_end_matches(":latest") == image)
                || image.strip_prefix("service:") == Some(service.name.as_str())
        })
    }

    /// `dependents` are the services whose builds need this one, and which it cannot need in turn.
    fn resolved_build(&self, service: &Service, dependents: &[&str]) -> Option<Build> {
        let mut build = service.build.clone()?;
        build.platform.clone_from(&service.platform);
        for secret in &build.secrets {
            let id = secret.target.as_ref().unwrap_or(&secret.source);
            let source = self.secrets.get(&secret.source).cloned().unwrap_or_default();
            build.secret_sources.insert(id.clone(), source);
        }
        let mut dependents = dependents.to_vec();
        dependents.push(&service.name);
        let mut dockerfile = Dockerfile::of(&build);
        for Reference { line, written, image } in &dockerfile.references {
            let builder = self.builder_of(build.additional_contexts.get(image).unwrap_or(image));
            let builder = builder.filter(|builder| !dependents.contains(&builder.name.as_str()));
            if let Some(base) = builder.and_then(|other| self.resolved_build(other, &dependents)) {
                let text = &mut dockerfile.lines[*line];
                *text = text.replacen(written.as_str(), &base.image_name(), 1);
                build.bases.push(base);
            }
        }
        if !build.bases.is_empty() {
            build.dockerfile_inline = Some(dockerfile.lines.join("\n"));
        }
        build.additional_contexts.retain(|_, context| !context.starts_with("service:"));
        build.wrapped_image = dockerfile.wrapped_image;
        Some(build)
    }
}

impl Build {
    /// A name of ackproof's own, so the user's images keep theirs. Equal builds share it.
    pub(super) fn image_name(&self) -> String {
        let Self { context, dockerfile, dockerfile_inline, args, target, .. } = self;
        let settings = (context, dockerfile, dockerfile_inline, args, target);
        let platform = self.platform.as_deref().unwrap_or_default();
        let text = format!("{settings:?} {:?}{platform}", self.additional_contexts);
        format!("ackproof/compose:{}", &sha256_of(text.as_bytes())[..16])
    }

    /// The builds that this one starts from, and then itself.
    pub(super) fn with_bases(&self) -> Vec<&Self> {
        self.bases.iter().flat_map(Self::with_bases).chain([self]).collect()
    }

    /// `None` if the Dockerfile is inline, or the context is a URL.
    pub(super) fn dockerfile_path(&self) -> Option<PathBuf> {
        let context = Path::new(&self.context);
        if self.dockerfile_inline.is_some() || !context.is_absolute() {
            return None;
        }
        let path = context.join(self.dockerfile.as_deref().unwrap_or("Dockerfile"));
        // Docker also finds the default name in lower case.
        let lower_case = path.with_file_name("dockerfile");
        let is_lower_case = path.ends_with("Dockerfile") && !path.exists() && lower_case.exists();
        Some(if is_lower_case { lower_case } else { path })
    }
}

struct Dockerfile {
    lines: Vec<String>,
    references: Vec<Reference>,
    wrapped_image: Option<String>,
}

/// An image in `FROM` or `COPY --from`.
struct Reference {
    line: usize,
    written: String,
    /// With the build arguments substituted.
    image: String,
}

impl Dockerfile {
    fn of(build: &Build) -> Self {
        let file = build
            .dockerfile_path()
            .and_then(|path| user_file::read_text(&path, FileKind::PROJECT_FILE).ok());
        let text = file.or_else(|| build.dockerfile_inline.clone()).unwrap_or_default();
        let mut arguments: BTreeMap<String, String> = build.arguments();
        let mut stages = Vec::new();
        let mut references = Vec::new();
        let mut wrapped_image = None;
        for (line, content) in text.lines().enumerate() {
            let mut words = content.split_whitespace();
            let instruction = words.next().unwrap_or_default().to_uppercase();
            let written = match instruction.as_str() {
                "FROM" => words.find(|word| !word.starts_with("--")),
                "COPY" => words.find_map(|word| word.strip_prefix("--from=")),
                "ARG" => {
                    for (name, default) in words.filter_map(|word| word.split_once('=')) {
                        arguments.entry(name.into()).or_insert_with(|| default.replace('"', ""));
                    }
                    continue;
                }
                "CMD" | "ENTRYPOINT" => {
                    wrapped_image = None;
                    continue;
                }
                _ => continue,
            };
            let Some(written) = written else { continue };
            let image = expand(written, &arguments);
            let is_stage = stages.contains(&image);
            if instruction == "FROM" {
                wrapped_image = (!is_stage && build.target.is_none()).then(|| image.clone());
                stages.extend(words.nth(1).map(str::to_lowercase));
            }
            if !is_stage {
                references.push(Reference { line, written: written.to_owned(), image });
            }
        }
        Self { lines: text.lines().map(String::from).collect(), references, wrapped_image }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_image_of_the_project_is_built_wherever_it_is_used() {
        let built = |dockerfile: &str| json!({"context": "/app", "dockerfile_inline": dockerfile});
        let config = json!({"name": "shop", "services": {
            "api": {"image": "core", "build": built("FROM core")},
            "worker": {"image": "core:latest"},
            "released": {"image": "core:1"},
            "derived": {"build": built("ARG BASE=core\nFROM $BASE")},
            "by-default-name": {"image": "shop-derived"},
            "staged": {"build": built("FROM python AS core\nFROM core")},
        }});
        let project = Project::parse(&config.to_string()).expect("a project");
        let build = |name: &str| project.services[name].build.clone().expect("a build");
        let core = build("api").image_name();
        assert_eq!(build("worker").image_name(), core);
        assert_eq!(build("derived").dockerfile_inline, Some(format!("ARG BASE=core\nFROM {core}")));
        assert_eq!(build("by-default-name").with_bases().len(), 2);
        assert!(build("api").bases.is_empty() && build("staged").bases.is_empty());
        assert!(project.services["released"].build.is_none());
    }

    #[test]
    fn a_build_has_the_platform_of_its_service() {
        let build = json!({"context": "/app", "dockerfile_inline": "FROM python"});
        let config = json!({"services": {
            "emulated": {"build": build, "platform": "linux/amd64"},
            "native": {"build": build},
        }});
        let project = Project::parse(&config.to_string()).expect("a project");
        let build = |name: &str| project.services[name].build.clone().expect("a build");
        assert_eq!(build("emulated").platform.as_deref(), Some("linux/amd64"));
        assert_ne!(build("emulated").image_name(), build("native").image_name());
    }
}
