//! Compressed batches: clients pack several messages together, and their events with them.
//! Packed bytes and their method come in; the plain bytes come out, or nothing.
//! It must never unpack more than a frame may have, whatever the bytes promise.

use std::io::Read;

use flate2::read::{GzDecoder, ZlibDecoder};

use super::FRAME_MAX;
use super::fields::{size, take};

/// How bytes were packed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Gzip,
    Zlib,
    /// One block, or several with a length each, as Java clients of Kafka write it.
    Snappy,
    /// With a header of its own.
    Lz4Frame,
    /// One block that has so many bytes when it is unpacked.
    Lz4Block(usize),
    Zstd,
}

/// What begins Snappy's several blocks, and what stands before the first of them.
const SEVERAL: &[u8] = b"\x82SNAPPY\0";
const VERSIONS: usize = 8;

const ZSTD_MAGIC: &[u8] = b"\x28\xb5\x2f\xfd";
/// Limits the decoder's window to 128 MiB.
const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// The plain bytes.
pub fn unpack(method: Method, packed: &[u8]) -> Option<Vec<u8>> {
    match method {
        Method::Gzip => read(GzDecoder::new(packed)),
        Method::Zlib => read(ZlibDecoder::new(packed)),
        Method::Lz4Frame => read(lz4_flex::frame::FrameDecoder::new(packed)),
        Method::Lz4Block(size) if size <= FRAME_MAX => {
            lz4_flex::block::decompress(packed, size).ok()
        }
        Method::Lz4Block(_) => None,
        Method::Zstd => zstd_frame(packed),
        Method::Snappy => snappy(packed),
    }
}

fn read(decoder: impl Read) -> Option<Vec<u8>> {
    let mut plain = Vec::new();
    let read = decoder.take(FRAME_MAX as u64 + 1).read_to_end(&mut plain).ok()?;
    (read <= FRAME_MAX).then_some(plain)
}

/// Decompresses the first frame and ignores any bytes after it.
fn zstd_frame(compressed: &[u8]) -> Option<Vec<u8>> {
    // libzstd would also accept a skippable frame, as an empty payload.
    if !compressed.starts_with(ZSTD_MAGIC) {
        return None;
    }
    let mut decoder = zstd::Decoder::with_buffer(compressed).ok()?.single_frame();
    decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).ok()?;
    read(decoder)
}

fn snappy(packed: &[u8]) -> Option<Vec<u8>> {
    let Some(mut blocks) = packed.strip_prefix(SEVERAL) else { return snappy_block(packed) };
    take(&mut blocks, VERSIONS)?;
    let mut plain = Vec::new();
    while !blocks.is_empty() {
        let size = size(&mut blocks)?;
        plain.extend(snappy_block(take(&mut blocks, size)?)?);
        if plain.len() > FRAME_MAX {
            return None;
        }
    }
    Some(plain)
}

fn snappy_block(packed: &[u8]) -> Option<Vec<u8>> {
    let size = snap::raw::decompress_len(packed).ok()?;
    (size <= FRAME_MAX).then(|| snap::raw::Decoder::new().decompress_vec(packed).ok()).flatten()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use std::io::Write;

    fn packed(method: Method, plain: &[u8]) -> Vec<u8> {
        let level = flate2::Compression::default();
        match method {
            Method::Gzip => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
                encoder.write_all(plain).unwrap();
                encoder.finish().unwrap()
            }
            Method::Zlib => {
                let mut encoder = flate2::write::ZlibEncoder::new(Vec::new(), level);
                encoder.write_all(plain).unwrap();
                encoder.finish().unwrap()
            }
            Method::Snappy => snap::raw::Encoder::new().compress_vec(plain).unwrap(),
            Method::Lz4Frame => {
                let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
                encoder.write_all(plain).unwrap();
                encoder.finish().unwrap()
            }
            Method::Lz4Block(_) => lz4_flex::block::compress(plain),
            Method::Zstd => zstd::encode_all(plain, 1).unwrap(),
        }
    }

    #[test]
    fn what_was_packed_comes_out_and_damage_does_not() {
        let plain = b"e-0001 e-0002 e-0003 ".repeat(50);
        let lz4_block = Method::Lz4Block(plain.len());
        use Method::{Gzip, Lz4Frame, Snappy, Zlib, Zstd};
        for method in [Gzip, Zlib, Snappy, Lz4Frame, lz4_block, Zstd] {
            let packed = packed(method, &plain);
            assert!(packed.len() < plain.len(), "{method:?}");
            assert!(unpack(method, &packed).unwrap() == plain, "{method:?}");
            let half = unpack(method, &packed[..packed.len() / 2]);
            assert!(half.is_none_or(|half| half.len() < plain.len()), "{method:?}");
        }
    }

    #[test]
    fn several_blocks_of_snappy_are_one_text() {
        let block = |text| {
            let packed = packed(Method::Snappy, text);
            [&u32::try_from(packed.len()).unwrap().to_be_bytes()[..], &packed].concat()
        };
        let packed =
            [SEVERAL, &[0, 0, 0, 1, 0, 0, 0, 1], &block(b"one "), &block(b"text")].concat();
        assert_eq!(unpack(Method::Snappy, &packed).unwrap(), b"one text");
    }

    #[test]
    fn what_would_be_too_large_is_not_unpacked() {
        assert!(unpack(Method::Lz4Block(FRAME_MAX + 1), &[0]).is_none());
        // A length of 4 GiB and nothing behind it.
        assert!(unpack(Method::Snappy, &[0xff, 0xff, 0xff, 0xff, 0x0f]).is_none());
        let bomb = packed(Method::Gzip, &vec![0; FRAME_MAX + 1]);
        assert!(unpack(Method::Gzip, &bomb).is_none());
        let bomb = packed(Method::Zstd, &vec![0; FRAME_MAX + 1]);
        assert!(unpack(Method::Zstd, &bomb).is_none());
    }

    /// A zstd frame with a window of `2^window_log` bytes and one raw block, `x`.
    fn zstd_with_window(window_log: u8) -> Vec<u8> {
        [ZSTD_MAGIC, &[0, (window_log - 10) << 3, 9, 0, 0, b'x']].concat()
    }

    #[test]
    fn zstd_window_is_limited() {
        assert_eq!(unpack(Method::Zstd, &zstd_with_window(27)).unwrap(), b"x");
        assert!(unpack(Method::Zstd, &zstd_with_window(28)).is_none());
    }

    #[test]
    fn zstd_input_must_start_with_a_complete_frame() {
        let frame = zstd_with_window(10);
        for length in 0..frame.len() {
            assert!(unpack(Method::Zstd, &frame[..length]).is_none(), "{length} bytes");
        }
        let skippable = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
        assert!(unpack(Method::Zstd, &skippable).is_none());
        assert_eq!(unpack(Method::Zstd, &frame.repeat(2)).unwrap(), b"x");
    }
}
