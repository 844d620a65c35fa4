//! Keeps Zstandard's contexts and their buffers between blocks.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Bounds the memory that is kept, however many threads have coded a block.
const IDLE_MAX: usize = 4;

pub struct Pool<T>(Mutex<Vec<T>>);

impl<T: Default> Pool<T> {
    pub const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// Lends an idle value, or a new one.
    pub fn with<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        let taken = self.idle().pop();
        let mut value = taken.unwrap_or_default();
        let result = work(&mut value);
        let mut idle = self.idle();
        if idle.len() < IDLE_MAX {
            idle.push(value);
        }
        result
    }

    fn idle(&self) -> MutexGuard<'_, Vec<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A buffer that only grows.
#[derive(Default)]
pub struct Scratch(Vec<u8>);

impl Scratch {
    /// The bytes are left over from earlier blocks, so the caller must write each before reading it.
    pub fn get(&mut self, size: usize) -> &mut [u8] {
        if self.0.len() < size {
            self.0 = vec![0; size];
        }
        &mut self.0[..size]
    }
}
