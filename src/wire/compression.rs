//! Decompresses Kafka and Pulsar batches, so that the events in them can be found.

use std::io::{ErrorKind, Read};

use flate2::bufread::GzDecoder;
use flate2::read::ZlibDecoder;
use zstd::zstd_safe::find_frame_compressed_size;

use super::FRAME_MAX;
use super::primitives::{take, take_length};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    Gzip,
    Zlib,
    /// One raw block, or the length-prefixed blocks (xerial format) of Kafka's Java client.
    Snappy,
    Lz4Frame,
    /// One raw block with this uncompressed size.
    Lz4Block(usize),
    Zstd,
}

const XERIAL_MAGIC: &[u8] = b"\x82SNAPPY\0";
/// Two version numbers follow the magic bytes.
const XERIAL_VERSION_BYTES: usize = 8;

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";
const ZSTD_MAGIC: &[u8] = b"\x28\xb5\x2f\xfd";
/// Limits the decoder's window to 128 MiB.
const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// Returns `None` if the input is damaged or expands to more than `FRAME_MAX` bytes.
pub(crate) fn decompress(codec: Codec, compressed: &[u8]) -> Option<Vec<u8>> {
    match codec {
        Codec::Gzip => gzip_members(compressed),
        Codec::Zlib => zlib(compressed),
        Codec::Lz4Frame => read_limited(lz4_flex::frame::FrameDecoder::new(compressed)),
        Codec::Lz4Block(length) if length > FRAME_MAX => None,
        Codec::Lz4Block(length) => lz4_flex::block::decompress(compressed, length).ok(),
        Codec::Zstd => zstd_frames(compressed),
        Codec::Snappy => snappy(compressed),
    }
}

/// Pulsar's Java client flushes its stream instead of finishing it.
fn zlib(compressed: &[u8]) -> Option<Vec<u8>> {
    const SYNC_FLUSH_MARKER: [u8; 4] = [0, 0, 0xff, 0xff];
    let mut output = Vec::new();
    let result = ZlibDecoder::new(compressed).take(FRAME_MAX as u64 + 1).read_to_end(&mut output);
    let is_flushed = compressed.ends_with(&SYNC_FLUSH_MARKER)
        && result.as_ref().is_err_and(|error| error.kind() == ErrorKind::UnexpectedEof);
    ((result.is_ok() || is_flushed) && output.len() <= FRAME_MAX).then_some(output)
}

fn read_limited(decoder: impl Read) -> Option<Vec<u8>> {
    let mut output = Vec::new();
    decoder.take(FRAME_MAX as u64 + 1).read_to_end(&mut output).ok()?;
    (output.len() <= FRAME_MAX).then_some(output)
}

/// Decompresses every member. Like Java's decoder, it ignores other bytes after the last one.
fn gzip_members(mut compressed: &[u8]) -> Option<Vec<u8>> {
    let mut output = read_limited(GzDecoder::new(&mut compressed))?;
    while compressed.starts_with(GZIP_MAGIC) {
        output.extend(read_limited(GzDecoder::new(&mut compressed))?);
        if output.len() > FRAME_MAX {
            return None;
        }
    }
    Some(output)
}

/// Decompresses every frame, and ignores other bytes after the last one.
fn zstd_frames(compressed: &[u8]) -> Option<Vec<u8>> {
    // libzstd would also accept a skippable frame, as an empty payload.
    if !compressed.starts_with(ZSTD_MAGIC) {
        return None;
    }
    let mut rest = compressed;
    while let Ok(frame_length @ 1..) = find_frame_compressed_size(rest) {
        rest = rest.get(frame_length..)?;
    }
    let is_truncated = rest.starts_with(ZSTD_MAGIC);
    if is_truncated {
        return None;
    }
    let frames = &compressed[..compressed.len() - rest.len()];
    let mut decoder = zstd::Decoder::with_buffer(frames).ok()?;
    decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).ok()?;
    read_limited(decoder)
}

fn snappy(compressed: &[u8]) -> Option<Vec<u8>> {
    let Some(mut blocks) = compressed.strip_prefix(XERIAL_MAGIC) else {
        return snappy_block(compressed);
    };
    take(&mut blocks, XERIAL_VERSION_BYTES)?;
    let mut output = Vec::new();
    while !blocks.is_empty() {
        let length = take_length(&mut blocks)?;
        output.extend(snappy_block(take(&mut blocks, length)?)?);
        if output.len() > FRAME_MAX {
            return None;
        }
    }
    Some(output)
}

fn snappy_block(compressed: &[u8]) -> Option<Vec<u8>> {
    if snap::raw::decompress_len(compressed).ok()? > FRAME_MAX {
        return None;
    }
    snap::raw::Decoder::new().decompress_vec(compressed).ok()
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn compress(codec: Codec, plain: &[u8]) -> Vec<u8> {
        let level = flate2::Compression::default();
        match codec {
            Codec::Gzip => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
                encoder.write_all(plain).unwrap();
                encoder.finish().unwrap()
            }
            Codec::Zlib => {
                let mut encoder = flate2::write::ZlibEncoder::new(Vec::new(), level);
                encoder.write_all(plain).unwrap();
                encoder.finish().unwrap()
            }
            Codec::Snappy => snap::raw::Encoder::new().compress_vec(plain).unwrap(),
            Codec::Lz4Frame => {
                let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
                encoder.write_all(plain).unwrap();
                encoder.finish().unwrap()
            }
            Codec::Lz4Block(_) => lz4_flex::block::compress(plain),
            Codec::Zstd => zstd::encode_all(plain, 1).unwrap(),
        }
    }

    #[test]
    fn every_codec_round_trips_unless_the_input_is_truncated() {
        use Codec::{Gzip, Lz4Block, Lz4Frame, Snappy, Zlib, Zstd};
        let plain = b"e-0001 e-0002 e-0003 ".repeat(50);
        for codec in [Gzip, Zlib, Snappy, Lz4Frame, Lz4Block(plain.len()), Zstd] {
            let compressed = compress(codec, &plain);
            assert!(compressed.len() < plain.len(), "{codec:?}");
            assert!(decompress(codec, &compressed).unwrap() == plain, "{codec:?}");
            let half = decompress(codec, &compressed[..compressed.len() / 2]);
            assert!(half.is_none_or(|half| half.len() < plain.len()), "{codec:?}");
        }
    }

    #[test]
    fn a_flushed_zlib_stream_needs_no_end() {
        let mut encoder = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(b"e-0001").unwrap();
        encoder.flush().unwrap();
        assert_eq!(decompress(Codec::Zlib, encoder.get_ref()).unwrap(), b"e-0001");
    }

    #[test]
    fn xerial_snappy_blocks_are_concatenated() {
        let block = |text| {
            let compressed = compress(Codec::Snappy, text);
            [&u32::try_from(compressed.len()).unwrap().to_be_bytes()[..], &compressed].concat()
        };
        let compressed =
            [XERIAL_MAGIC, &[0, 0, 0, 1, 0, 0, 0, 1], &block(b"one "), &block(b"text")].concat();
        assert_eq!(decompress(Codec::Snappy, &compressed).unwrap(), b"one text");
    }

    #[test]
    fn oversized_output_is_rejected() {
        assert!(decompress(Codec::Lz4Block(FRAME_MAX + 1), &[0]).is_none());
        // A declared length of 4 GiB, with no data.
        assert!(decompress(Codec::Snappy, &[0xff, 0xff, 0xff, 0xff, 0x0f]).is_none());
        for codec in [Codec::Gzip, Codec::Zstd] {
            let bomb = compress(codec, &vec![0; FRAME_MAX + 1]);
            assert!(decompress(codec, &bomb).is_none(), "{codec:?}");
            let in_pieces = compress(codec, &vec![0; FRAME_MAX / 16]).repeat(17);
            assert!(decompress(codec, &in_pieces).is_none(), "{codec:?}");
        }
    }

    /// A zstd frame with a window of `2^window_log` bytes and one raw block, `x`.
    fn zstd_with_window(window_log: u8) -> Vec<u8> {
        [ZSTD_MAGIC, &[0, (window_log - 10) << 3, 9, 0, 0, b'x']].concat()
    }

    #[test]
    fn zstd_window_is_limited() {
        assert_eq!(decompress(Codec::Zstd, &zstd_with_window(27)).unwrap(), b"x");
        assert!(decompress(Codec::Zstd, &zstd_with_window(28)).is_none());
    }

    #[test]
    fn zstd_input_must_start_with_a_complete_frame() {
        let frame = zstd_with_window(10);
        for length in 0..frame.len() {
            assert!(decompress(Codec::Zstd, &frame[..length]).is_none(), "{length} bytes");
        }
        let skippable = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
        assert!(decompress(Codec::Zstd, &skippable).is_none());
    }

    #[test]
    fn every_gzip_member_and_zstd_frame_is_decompressed() {
        for codec in [Codec::Gzip, Codec::Zstd] {
            let both = [compress(codec, b"e-0001 "), compress(codec, b"e-0002")].concat();
            assert_eq!(decompress(codec, &both).unwrap(), b"e-0001 e-0002", "{codec:?}");
            let padded = [both.as_slice(), &[0; 9]].concat();
            assert_eq!(decompress(codec, &padded).unwrap(), b"e-0001 e-0002", "{codec:?}");
            assert!(decompress(codec, &both[..both.len() - 1]).is_none(), "{codec:?}");
        }
    }
}
