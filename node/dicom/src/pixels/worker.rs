//! Runs the codecs in child processes. Two of them are C or C++, so a bad stream can crash or hang more than a thread.
//!
//! A request is five 16-bit numbers and a block; a response is a flag and a block, which holds samples or an error's text.
//! The first number is the codec, with a precision in its high byte if the frame is to be encoded, or else `PICTURE` or 0.
//! A block starts with its 32-bit length. All numbers are little endian.

use std::io::{self, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, OnceLock, PoisonError, mpsc};
use std::time::Duration;

use super::codec::Job;
use super::codestream::Codec;
use super::{FRAME_BYTES_MAX, PixelError};

/// How long one frame may take.
const DECODE_TIMEOUT: Duration = Duration::from_secs(60);
/// A worker that has decoded a larger frame ends, which returns its memory.
const REUSE_BYTES_MAX: usize = 4 << 20;
/// A codec may return two bytes for a sample of which one is allocated.
const BLOCK_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;
/// In place of a precision: the block is a JPEG file, to be scaled to the shape.
const PICTURE: u8 = u8::MAX;

static COMMAND: OnceLock<fn() -> Command> = OnceLock::new();
/// There are never more than the decoding budget lets run at once.
static IDLE: Mutex<Vec<Worker>> = Mutex::new(Vec::new());

/// From now on, frames are decoded by `command`, a program that calls [`serve`]. Until then they are decoded in this process.
pub fn isolate(command: fn() -> Command) {
    COMMAND.get_or_init(|| command);
}

pub(super) fn decode(job: Job) -> Result<Vec<u8>, PixelError> {
    submit(job, 0)
}

pub(super) fn decode_picture(job: Job) -> Result<Vec<u8>, PixelError> {
    submit(job, PICTURE)
}

pub(super) fn encode(job: Job, precision: u8) -> Result<Vec<u8>, PixelError> {
    submit(job, precision)
}

fn run(job: Job, precision: u8) -> Result<Vec<u8>, String> {
    match precision {
        0 => job.run(),
        PICTURE => job.decode_picture(),
        _ => job.encode(precision),
    }
}

fn submit(job: Job, precision: u8) -> Result<Vec<u8>, PixelError> {
    let Some(command) = COMMAND.get() else { return run(job, precision).map_err(PixelError::Malformed) };
    let idle = || IDLE.lock().unwrap_or_else(PoisonError::into_inner);
    let reused = idle().pop().and_then(|mut worker| matches!(worker.0.try_wait(), Ok(None)).then_some(worker));
    let start = || command().stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().map(Worker);
    let mut worker = reused.map_or_else(start, Ok).map_err(PixelError::Worker)?;
    let crashed = |_| PixelError::malformed("the codec crashed, or exceeded its time or memory");
    let decoded = worker.exchange(&job, precision).map_err(crashed)?.map_err(PixelError::Malformed)?;
    if decoded.len().max(job.stored.len()) <= REUSE_BYTES_MAX {
        idle().push(worker);
    }
    Ok(decoded)
}

struct Worker(Child);

impl Worker {
    fn exchange(&mut self, job: &Job, precision: u8) -> io::Result<Result<Vec<u8>, String>> {
        let (input, output) = self.0.stdin.as_mut().zip(self.0.stdout.as_mut()).ok_or(io::ErrorKind::BrokenPipe)?;
        let numbers =
            [u16::from_le_bytes([job.codec as u8, precision]), job.rows, job.columns, job.samples, job.sample_bytes];
        write_block(input, numbers.map(u16::to_le_bytes).as_flattened(), &job.stored)?;
        let ([is_decoded], block) = read_block(output)?;
        Ok(if is_decoded == 1 { Ok(block) } else { Err(String::from_utf8_lossy(&block).into_owned()) })
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // It may have ended already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Answers requests until the input ends or a frame times out. The process must then exit.
pub fn serve(input: &mut dyn Read, output: &mut dyn Write) -> io::Result<()> {
    loop {
        let (head, stored) = read_block::<10>(input)?;
        let [codec, rows, columns, samples, sample_bytes] =
            std::array::from_fn(|index| u16::from_le_bytes([head[2 * index], head[2 * index + 1]]));
        let [codec, precision] = codec.to_le_bytes();
        let codec = *Codec::ALL.get(usize::from(codec)).ok_or(io::ErrorKind::InvalidInput)?;
        let (job, (done, result)) = (Job { codec, rows, columns, samples, sample_bytes, stored }, mpsc::channel());
        std::thread::Builder::new().spawn(move || done.send(run(job, precision)))?;
        match result.recv_timeout(DECODE_TIMEOUT).map_err(io::Error::other)? {
            Ok(samples) => write_block(output, &[1], &samples)?,
            Err(why) => write_block(output, &[0], why.as_bytes())?,
        }
    }
}

fn write_block(out: &mut dyn Write, head: &[u8], block: &[u8]) -> io::Result<()> {
    out.write_all(&[head, &u32::try_from(block.len()).map_err(io::Error::other)?.to_le_bytes()].concat())?;
    out.write_all(block)?;
    out.flush()
}

fn read_block<const HEAD: usize>(input: &mut dyn Read) -> io::Result<([u8; HEAD], Vec<u8>)> {
    let (mut head, mut length) = ([0; HEAD], [0; 4]);
    input.read_exact(&mut head)?;
    input.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length) as usize;
    if length > BLOCK_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut block = vec![0; length];
    input.read_exact(&mut block)?;
    Ok((head, block))
}
