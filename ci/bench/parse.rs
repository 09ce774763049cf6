//! Parses every record of the given histories on one thread: the baseline for the cost of judging.

use std::error::Error;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};

use ackproof::internals::Record;

// The same as in the `ackproof` binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<(), Box<dyn Error>> {
    let mut records = 0_u64;
    let mut line = String::new();
    for path in std::env::args().skip(1) {
        let file = File::open(&path).map_err(|error| format!("cannot read {path}: {error}"))?;
        let source: Box<dyn Read> = if path.ends_with(".zst") {
            Box::new(zstd::Decoder::new(file)?)
        } else {
            Box::new(file)
        };
        let mut reader = BufReader::with_capacity(128 * 1024, source);
        while reader.read_line(&mut line)? > 0 {
            std::hint::black_box(serde_json::from_str::<Record>(&line)?);
            records += 1;
            line.clear();
        }
    }
    println!("{records}");
    Ok(())
}
