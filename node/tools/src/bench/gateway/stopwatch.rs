//! Times a pass, and the share of it in which the client itself was computing.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

#[derive(Clone, Copy)]
pub struct Timing {
    pub milliseconds: f64,
    /// This process's processor time over the elapsed time. Near 1, the client limits the result.
    pub client_share: f64,
}

impl Timing {
    pub fn per(self, requests: usize) -> Self {
        Self { milliseconds: self.milliseconds / requests as f64, ..self }
    }
}

pub async fn timed<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<(T, Timing)> {
    let (begun, computed) = (Instant::now(), processor_time());
    let result = work.await?;
    let seconds = begun.elapsed().as_secs_f64();
    let client_share = (processor_time() - computed).as_secs_f64() / seconds;
    Ok((result, Timing { milliseconds: seconds * 1e3, client_share }))
}

fn processor_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}
