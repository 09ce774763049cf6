//! The relay's mode `--disk`: it holds a server's data on a disk that can lose power.
//!
//! The disk is an ext4 file system on a loop device, which is backed by memory. The mount is in
//! this container's own namespace, and the device detaches itself at its last close. So the kernel
//! frees everything when this process and the server have ended, however they end.
//!
//! It answers its start, and each line of its input, with `ok TEXT` or `error TEXT`.

use std::ffi::{CString, c_char, c_int, c_uint, c_ulong, c_void};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::time::{Duration, Instant};

/// Written by `ci/generate/empty-disk`.
const EMPTY_FILE_SYSTEM: &[u8] = include_bytes!("../../../../fixtures/embedded/disk/ext4.blocks");
const DISK_BYTES: u64 = 4 << 30;
const BLOCK_BYTES: usize = 4096;
const OFFSET_BYTES: usize = 8;
/// `host::containers::engine::disk` knows these two paths too.
const DEVICE: &str = "/dev/disk";
const MOUNT_POINT: &str = "/disk";
/// A file that is written and never synced. Servers ignore it.
const CANARY: &str = "/disk/.ackproof-unsynced";
const CANARY_TEXT: &[u8] = b"A loss of power drops this text.\n";
/// The engine unmounts the volume shortly after it has reported the server's exit.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

const LOOP_CONTROL: (c_uint, c_uint) = (10, 237);
const LOOP_CTL_GET_FREE: c_ulong = 0x4c82;
const LOOP_CONFIGURE: c_ulong = 0x4c0a;
const LOOP_GET_STATUS64: c_ulong = 0x4c05;
const LO_FLAGS_AUTOCLEAR: u32 = 4;
const EXT4_IOC_SHUTDOWN: c_ulong = 0x8004_587d;
const EXT4_GOING_FLAGS_NOLOGFLUSH: u32 = 2;
const S_IFCHR: c_uint = 0o020_000;
const S_IFBLK: c_uint = 0o060_000;
const O_EXCL: c_int = 0o200;

/// `struct loop_info64`.
#[repr(C)]
#[derive(Default)]
struct LoopInfo {
    backing_device: u64,
    backing_inode: u64,
    before_flags: [u32; 9],
    flags: u32,
    after_flags: [u64; 22],
}

/// `struct loop_config`.
#[repr(C)]
#[derive(Default)]
struct LoopConfig {
    backing_descriptor: c_int,
    block_size: u32,
    info: LoopInfo,
    reserved: [u64; 8],
}

unsafe extern "C" {
    safe fn gnu_dev_makedev(major: c_uint, minor: c_uint) -> u64;
    safe fn syncfs(descriptor: c_int) -> c_int;
    fn ioctl(descriptor: c_int, request: c_ulong, ...) -> c_int;
    fn memfd_create(name: *const c_char, flags: c_uint) -> c_int;
    fn mknod(path: *const c_char, mode: c_uint, device: u64) -> c_int;
    fn mount(
        source: *const c_char,
        target: *const c_char,
        kind: *const c_char,
        flags: c_ulong,
        data: *const c_void,
    ) -> c_int;
    fn umount(target: *const c_char) -> c_int;
}

struct Disk {
    backing: File,
    device: File,
}

/// Creates the disk, and serves the requests `sync` and `cut FOLDER` until its input ends.
pub(super) fn serve() -> io::Result<()> {
    let disk = Disk::create();
    respond(disk.as_ref().map(|_| "ready"));
    let disk = disk?;
    for request in io::stdin().lines() {
        let response = match request?.split(' ').collect::<Vec<&str>>()[..] {
            ["sync"] => sync().map(|()| "synced"),
            ["cut", folder] => disk.cut_power(folder),
            _ => Err(ErrorKind::Unsupported.into()),
        };
        respond(response.as_ref().copied());
    }
    Ok(())
}

fn respond(response: Result<&str, &io::Error>) {
    match response {
        Ok(text) => println!("ok {text}"),
        Err(error) => println!("error {error}"),
    }
}

impl Disk {
    fn create() -> io::Result<Self> {
        // SAFETY: the name ends with a zero.
        let descriptor = check("memfd_create", unsafe { memfd_create(c"disk".as_ptr(), 0) })?;
        // SAFETY: the descriptor is new, so it has no other owner.
        let backing = unsafe { File::from_raw_fd(descriptor) };
        backing.set_len(DISK_BYTES)?;
        for record in EMPTY_FILE_SYSTEM.chunks(OFFSET_BYTES + BLOCK_BYTES) {
            let (offset, block) = record.split_first_chunk().ok_or(ErrorKind::InvalidData)?;
            backing.write_all_at(block, u64::from_be_bytes(*offset))?;
        }
        let device = attach(&backing)?;
        fs::create_dir(MOUNT_POINT)?;
        mount_disk()?;
        // The engine gives only an empty volume the owner that the image expects.
        fs::remove_dir(format!("{MOUNT_POINT}/lost+found"))?;
        Ok(Self { backing, device })
    }

    /// Drops what was not synced. The server must have exited. Says what became of the canary.
    fn cut_power(&self, folder: &str) -> io::Result<&'static str> {
        if fs::read(CANARY)? != CANARY_TEXT {
            return Err(io::Error::other("the disk was not prepared"));
        }
        self.shut_down(&File::open(folder)?)?;
        // SAFETY: the string ends with a zero.
        check("umount", unsafe { umount(CString::new(MOUNT_POINT)?.as_ptr()) })?;
        await_last_unmount()?;
        mount_disk()?;
        let is_kept = fs::read(CANARY)? == CANARY_TEXT;
        sync()?;
        Ok(if is_kept { "kept" } else { "dropped" })
    }

    /// The ioctl stops whichever file system it is given. So the open folder must be on this loop
    /// device, and the device on this memory.
    fn shut_down(&self, folder: &File) -> io::Result<()> {
        let mut info = LoopInfo::default();
        // SAFETY: the kernel writes one `loop_info64`.
        let status = unsafe { ioctl(self.device.as_raw_fd(), LOOP_GET_STATUS64, &raw mut info) };
        check("loop status", status)?;
        let backing = self.backing.metadata()?;
        if folder.metadata()?.dev() != self.device.metadata()?.rdev()
            || (info.backing_device, info.backing_inode) != (backing.dev(), backing.ino())
        {
            return Err(io::Error::other("this file system is not on the run's own disk"));
        }
        let flags = EXT4_GOING_FLAGS_NOLOGFLUSH;
        // SAFETY: the kernel reads one 32-bit number.
        let result = unsafe { ioctl(folder.as_raw_fd(), EXT4_IOC_SHUTDOWN, &raw const flags) };
        check("shutdown", result).map(drop)
    }
}

fn mount_disk() -> io::Result<()> {
    let (source, target) = (CString::new(DEVICE)?, CString::new(MOUNT_POINT)?);
    // SAFETY: each string ends with a zero, and ext4 needs no data.
    let result =
        unsafe { mount(source.as_ptr(), target.as_ptr(), c"ext4".as_ptr(), 0, std::ptr::null()) };
    check("mount", result).map(drop)
}

/// Makes all data durable, and then writes the canary. It is older than all later unsynced data,
/// so the kernel's periodic writeback saves none of that without saving the canary.
fn sync() -> io::Result<()> {
    // ext4 flushes a file that was truncated when it is closed, but not a new one.
    let _ = fs::remove_file(CANARY);
    let canary = File::create_new(CANARY)?;
    check("syncfs", syncfs(canary.as_raw_fd()))?;
    canary.write_all_at(CANARY_TEXT, 0)
}

/// While any mount remains, a new one would share its stopped file system. An exclusive open fails
/// until then.
fn await_last_unmount() -> io::Result<()> {
    let deadline = Instant::now() + UNMOUNT_TIMEOUT;
    loop {
        match File::options().read(true).custom_flags(O_EXCL).open(DEVICE) {
            Err(error) if error.kind() == ErrorKind::ResourceBusy => {
                if Instant::now() > deadline {
                    return Err(io::Error::other("another process keeps the disk mounted"));
                }
                std::thread::sleep(POLL_INTERVAL);
            }
            opened => return opened.map(drop),
        }
    }
}

/// Attaches a free loop device as [`DEVICE`]. The container has no device files of the host.
fn attach(backing: &File) -> io::Result<File> {
    let control = open_device("/dev/loop-control", S_IFCHR, LOOP_CONTROL)?;
    let info = LoopInfo { flags: LO_FLAGS_AUTOCLEAR, ..LoopInfo::default() };
    let config = LoopConfig { backing_descriptor: backing.as_raw_fd(), info, ..Default::default() };
    loop {
        // SAFETY: this request has no argument.
        let free = check("loop device", unsafe { ioctl(control.as_raw_fd(), LOOP_CTL_GET_FREE) })?;
        let device = open_device(DEVICE, S_IFBLK, device_number(free)?)?;
        // SAFETY: the kernel reads one `loop_config`.
        let result = unsafe { ioctl(device.as_raw_fd(), LOOP_CONFIGURE, &raw const config) };
        match check("loop device", result) {
            // Another process has taken that device first.
            Err(error) if error.kind() == ErrorKind::ResourceBusy => fs::remove_file(DEVICE)?,
            configured => return configured.map(|_| device),
        }
    }
}

/// The minor number differs from the index if loop devices can have partitions.
fn device_number(loop_index: c_int) -> io::Result<(c_uint, c_uint)> {
    let text = fs::read_to_string(format!("/sys/block/loop{loop_index}/dev"))?;
    let numbers = text.trim().split_once(':');
    let parsed = numbers.and_then(|(major, minor)| major.parse().ok().zip(minor.parse().ok()));
    parsed.ok_or_else(|| ErrorKind::InvalidData.into())
}

fn open_device(path: &str, kind: c_uint, (major, minor): (c_uint, c_uint)) -> io::Result<File> {
    let c_path = CString::new(path)?;
    // SAFETY: the string ends with a zero.
    let result = unsafe { mknod(c_path.as_ptr(), kind | 0o600, gnu_dev_makedev(major, minor)) };
    check("mknod", result)?;
    File::options().read(true).write(true).open(path)
}

/// Turns the result of a system call into an error that names the operation.
fn check(operation: &str, result: c_int) -> io::Result<c_int> {
    super::checked(result)
        .map_err(|error| io::Error::new(error.kind(), format!("{operation}: {error}")))
}
