//! Lists and resolves versions of a worker whose registry is a directory.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::names::setup_failure::SetupFailure;
use crate::run::worker::build::lock_files_hash;
use crate::run::worker::cache::BuildCache;
use crate::run::worker::resolve::resolve_in;

const MANIFEST: &str = r#"kind: worker
name: NAME
language: shell
toolchain: {name: sh, probe: [sh, -c, exit]}
inputs: [base.lock]
lock_files: [base.lock]
build: {command: [sh, -c, exit], artifact: base.lock}
run: [sh]
clients:
  kafka:
    library: NAME
    version: 1.9.0
    capabilities: []
    releases:
      versions: ">=1.2"
      list: [cat, index]
      resolve: [sh, -c, "test -d local || cp REGISTRY/{NAME.version} resolved"]
"#;

/// Each test needs its own name, because a tool's processes are killed by name.
fn worker(name: &str) -> (TempDir, WorkerManifest) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("worker.yaml");
    let text = MANIFEST.replace("NAME", name).replace("REGISTRY", dir.path().to_str().unwrap());
    fs::write(&path, text).unwrap();
    fs::write(dir.path().join("base.lock"), "").unwrap();
    (dir, manifest::load(&path).unwrap())
}

async fn resolved_lock_hash(
    variant: &WorkerManifest,
    dir: &TempDir,
    cache: &str,
) -> Result<String, WorkerBuildError> {
    let cache = BuildCache::at(dir.path().join(cache));
    let (resolved, source) = resolve_in(&cache, variant, dir.path()).await?;
    Ok(lock_files_hash(&resolved, &source).unwrap())
}

#[tokio::test]
async fn the_list_has_supported_releases_in_numeric_order() {
    let (dir, manifest) = worker("listed");
    let error = list_versions(&manifest, dir.path(), "listed").await.unwrap_err();
    assert!(error.detail.contains("returned no list"), "{error}");
    let index = r#"listed (1.10.0) v1.10.0, "1.2.0", 1.1.9 2.0.0-rc1 2.0.0b1"#;
    fs::write(dir.path().join("index"), index).unwrap();
    let versions = list_versions(&manifest, dir.path(), "listed").await.unwrap();
    assert_eq!(versions, ["1.2.0", "1.9.0", "1.10.0"]);
}

#[tokio::test]
async fn a_release_is_fetched_once_and_the_lock_covers_it() {
    let (dir, manifest) = worker("fetched");
    let variant = manifest.pinned_variant("fetched", "1.3.0", None).unwrap();
    let error = resolved_lock_hash(&variant, &dir, "cache").await.unwrap_err();
    assert!(matches!(error, WorkerBuildError::Fetch(_)), "{error}");
    assert!(error.to_string().starts_with("fetched 1.3.0 cannot be fetched"), "{error}");
    assert_eq!(error.into_error().setup_failure, Some(SetupFailure::ClientFetch));
    fs::write(dir.path().join("1.3.0"), "original").unwrap();
    let first = resolved_lock_hash(&variant, &dir, "cache").await.unwrap();
    assert_eq!(resolved_lock_hash(&variant, &dir, "second-cache").await.unwrap(), first);
    fs::write(dir.path().join("1.3.0"), "replaced").unwrap();
    assert_eq!(resolved_lock_hash(&variant, &dir, "cache").await.unwrap(), first);
    assert_ne!(resolved_lock_hash(&variant, &dir, "third-cache").await.unwrap(), first);
}

#[tokio::test]
async fn a_changed_local_build_is_resolved_again() {
    let (dir, manifest) = worker("edited");
    let checkout = dir.path().join("checkout");
    fs::create_dir_all(checkout.join(".git")).unwrap();
    std::os::unix::fs::symlink(".", checkout.join("cycle")).unwrap();
    let variant = manifest.pinned_variant("edited", "1.9.0", Some(&checkout)).unwrap();
    let first = resolved_lock_hash(&variant, &dir, "cache").await.unwrap();
    fs::write(checkout.join(".git/HEAD"), "ignored").unwrap();
    assert_eq!(resolved_lock_hash(&variant, &dir, "cache").await.unwrap(), first);
    fs::write(checkout.join("client"), "fixed").unwrap();
    assert_ne!(resolved_lock_hash(&variant, &dir, "cache").await.unwrap(), first);
}
