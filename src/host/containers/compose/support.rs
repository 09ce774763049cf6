//! Names the Compose features that ackproof cannot reproduce, or that would break the isolation of
//! a unit. A key that is not listed here is unsupported, so a new one is never silently dropped.

use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use super::error::ComposeError;
use super::project::{Build, FileSource, Project, Service};
use super::purpose::Purpose;
use super::words::is_listed;

const APPLIED: &str = "image build entrypoint command environment working_dir user init depends_on \
    healthcheck hostname container_name networks links volumes tmpfs secrets configs group_add \
    build.context build.dockerfile build.args build.target build.network \
    build.dockerfile_inline build.additional_contexts build.secrets build.ssh platform stop_signal";
/// These concern the host, resources or the life cycle, all of which the runner controls.
const IGNORED: &str = "ports expose env_file profiles restart deploy scale labels label_file \
    annotations logging attach develop pull_policy stdin_open tty read_only \
    stop_grace_period extra_hosts dns dns_opt dns_search domainname cap_drop security_opt ulimits \
    shm_size pids_limit oom_score_adj oom_kill_disable cpus cpu_count cpu_percent cpu_period \
    cpu_quota cpu_shares cpuset mem_limit mem_reservation mem_swappiness memswap_limit \
    build.cache_from build.cache_to build.labels build.no_cache build.platforms build.pull \
    build.tags build.shm_size build.ulimits build.provenance build.sbom blkio_config storage_opt \
    cgroup_parent mac_address external_links pre_stop pull_refresh_after";
/// A server asks for these to tune its memory or its scheduling, and also runs without them.
const SERVER_TUNING: &str = "cap_add privileged sysctls";
/// These lead to the sockets of the engine's machine.
const HOST_FOLDERS: [&str; 5] = ["/", "/proc", "/dev", "/run", "/var/run"];

/// For the services without which the test cannot run.
pub(super) fn refuse_unsupported<'a>(
    project: &Project,
    services: impl Iterator<Item = &'a Service>,
) -> Result<(), ComposeError> {
    let mut problems = Vec::new();
    for service in services {
        let features = unsupported_features(project, service);
        if !features.is_empty() {
            problems.push(format!("service `{}` uses {}", service.name, features.join(", ")));
        }
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(ComposeError::Unsupported(problems))
}

pub(super) fn refuse_missing_dockerfile(service: &Service) -> Result<(), ComposeError> {
    match service.build.as_ref().and_then(Build::dockerfile_path) {
        Some(path) if !path.is_file() => {
            Err(ComposeError::NoDockerfile(service.name.clone(), path))
        }
        _ => Ok(()),
    }
}

/// The unsupported keys without which a service is started.
pub(super) fn dropped_keys(project: &Project, service: &Service) -> Vec<String> {
    let tuning = service.keys.iter().filter(|key| is_listed(key, SERVER_TUNING));
    tuning.filter(|_| project.purpose(service) == Purpose::Server).cloned().collect()
}

/// One phrase for each unsupported feature of a service that would be started.
pub(super) fn unsupported_features(project: &Project, service: &Service) -> Vec<String> {
    let dropped = dropped_keys(project, service);
    let is_bridged = matches!(service.network_mode.as_deref(), Some("bridge" | "default"));
    let is_known = |key: &String| {
        let is_extension = key.trim_start_matches("build.").starts_with("x-");
        let is_harmless = dropped.contains(key) || key == "network_mode" && is_bridged;
        is_extension || is_harmless || is_listed(key, APPLIED) || is_listed(key, IGNORED)
    };
    let unknown_keys = service.keys.iter().filter(|key| !is_known(key));
    let mut features: Vec<String> = unknown_keys.map(|key| format!("`{key}`")).collect();
    for volume in &service.volumes {
        // A socket leads out of the internal network, even if it is mounted read-only.
        let is_socket = volume.source.ends_with(".sock")
            || std::fs::metadata(&volume.source).is_ok_and(|file| file.file_type().is_socket());
        if !["bind", "volume", "tmpfs"].contains(&volume.kind.as_str()) {
            features.push(format!("a volume of type `{}`", volume.kind));
        } else if volume.kind == "bind" && is_socket {
            features.push(format!("the mounted socket {}", volume.source));
        } else if HOST_FOLDERS.map(Path::new).contains(&Path::new(&volume.source)) {
            features.push(format!("the host's folder {}", volume.source));
        }
    }
    for (kind, mounts, sources) in [
        ("secret", &service.secrets, &project.secrets),
        ("config", &service.configs, &project.configs),
    ] {
        for mount in mounts {
            if !sources.get(&mount.source).is_some_and(is_available) {
                features.push(format!("the {kind} `{}` without a file or a value", mount.source));
            }
        }
    }
    features
}

fn is_available(source: &FileSource) -> bool {
    source.content.is_some() || source.file.as_ref().is_some_and(|file| file.exists())
}
