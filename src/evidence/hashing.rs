//! SHA-256 hashes of evidence files, and a run's root hash over them, in lower-case hexadecimal.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use sha2::{Digest, Sha256};

pub fn sha256_of(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// Hashes a file in constant memory.
pub fn sha256_of_file(path: &Path) -> std::io::Result<String> {
    let mut file = File::open(path)?;
    let mut hasher = Sha256::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hex::encode(hasher.finalize())),
            length => hasher.update(&buffer[..length]),
        }
    }
}

/// Hashes `(path, SHA-256)` pairs, given in any order and relative to the output directory.
/// It is the hash of `sha256sum`'s output sorted by path, so it can be checked without ackproof.
pub(crate) fn root_hash(files: &[(String, String)]) -> String {
    let mut files: Vec<_> = files.iter().collect();
    files.sort();
    let mut lines = String::new();
    for (path, sha256) in files {
        lines.push_str(&format!("{sha256}  {path}\n"));
    }
    sha256_of(lines.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

    fn files() -> Vec<(String, String)> {
        let file = |path: &str, bytes: &str| (path.to_owned(), sha256_of(bytes.as_bytes()));
        vec![file("run.json", "r"), file("plan.json", "p"), file("histories/a.ndjson", "a")]
    }

    #[test]
    fn a_file_hash_matches_the_published_test_vector() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("abc");
        std::fs::write(&path, "abc").expect("written");
        assert_eq!(sha256_of_file(&path).expect("a hash"), ABC);
        assert_eq!(sha256_of(b"abc"), ABC);
        // Longer than the read buffer.
        let long = vec![7_u8; (1 << 16) + 3];
        std::fs::write(&path, &long).expect("written");
        assert_eq!(sha256_of_file(&path).expect("a hash"), sha256_of(&long));
        assert!(sha256_of_file(&directory.path().join("missing")).is_err());
    }

    #[test]
    fn the_root_hash_is_the_hash_of_sha256sum_output() {
        let single_file = [("abc".to_owned(), ABC.to_owned())];
        assert_eq!(root_hash(&single_file), sha256_of(format!("{ABC}  abc\n").as_bytes()));
    }

    #[test]
    fn the_root_hash_depends_on_paths_and_contents_but_not_on_order() {
        let root = root_hash(&files());
        let mut reversed = files();
        reversed.reverse();
        assert_eq!(root_hash(&reversed), root);
        let mut renamed = files();
        renamed[0].0.push('x');
        assert_ne!(root_hash(&renamed), root);
        let mut changed = files();
        changed[2].1 = sha256_of(b"b");
        assert_ne!(root_hash(&changed), root);
        assert_ne!(root_hash(&files()[..2]), root);
    }
}
