//! The site's runtime: the operating system's clocks and randomness, and tokio's tasks.

use std::time::Duration;

use futures::future::BoxFuture;
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use tessera_base::time::clocks;
use tessera_consensus::clock::Clocks;
use tessera_site::ports::Runtime;
use tokio::runtime::Handle;

pub struct TokioRuntime(pub Handle);

impl Runtime for TokioRuntime {
    fn clocks(&self) -> Clocks {
        clocks()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let _entered = self.0.enter();
        Box::pin(tokio::time::sleep(duration))
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.0.spawn(task);
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        self.0.spawn_blocking(work);
    }

    fn rng(&self) -> ChaCha20Rng {
        ChaCha20Rng::from_rng(&mut rand::rng())
    }
}
