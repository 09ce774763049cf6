//! Names the Compose features that ackproof cannot reproduce, or that would break the isolation of
//! a unit. A key that is not listed here is unsupported, so a new one is never silently dropped.

use std::os::unix::fs::FileTypeExt;

use super::mounts::holds_state;
use super::project::{Project, Service, Volume};

const APPLIED: &str = "image build entrypoint command environment working_dir user init depends_on \
    healthcheck hostname container_name networks links volumes tmpfs secrets configs \
    build.context build.dockerfile build.args build.target build.network";
/// These concern the host, resources or the life cycle, all of which the runner controls.
const IGNORED: &str = "ports expose env_file profiles restart deploy scale labels label_file \
    annotations logging attach develop pull_policy platform stdin_open tty read_only stop_signal \
    stop_grace_period extra_hosts dns dns_opt dns_search domainname cap_drop security_opt ulimits \
    shm_size pids_limit oom_score_adj oom_kill_disable cpus cpu_count cpu_percent cpu_period \
    cpu_quota cpu_shares cpuset mem_limit mem_reservation mem_swappiness memswap_limit \
    build.cache_from build.cache_to build.labels build.no_cache build.platforms build.pull \
    build.tags build.shm_size";

/// One phrase for each unsupported feature of a service that would be started.
pub(super) fn unsupported_features(project: &Project, service: &Service) -> Vec<String> {
    let is_known = |key: &str| {
        let is_extension = key.trim_start_matches("build.").starts_with("x-");
        is_extension || APPLIED.split(' ').chain(IGNORED.split(' ')).any(|known| known == key)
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
        } else if volume.kind == "bind" && is_folder_with_socket(volume) {
            features.push(format!("a socket in the mounted folder {}", volume.source));
        }
    }
    for (kind, mounts, sources) in [
        ("secret", &service.secrets, &project.secrets),
        ("config", &service.configs, &project.configs),
    ] {
        for mount in mounts {
            let file = sources.get(&mount.source).and_then(|source| source.file.as_ref());
            if !file.is_some_and(|file| file.exists()) {
                features.push(format!("the {kind} `{}` without an existing `file`", mount.source));
            }
        }
    }
    features
}

/// Finds folders such as `/var/run`. One that becomes an empty volume exposes no socket.
fn is_folder_with_socket(bind: &Volume) -> bool {
    let mut entries = std::fs::read_dir(&bind.source).into_iter().flatten().flatten();
    !holds_state(bind) && entries.any(|entry| entry.file_type().is_ok_and(|kind| kind.is_socket()))
}
