//! Runs several cases against one federation, which separate tests cannot share because each has its own process.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// A case's name and body.
pub type Case<T> = (&'static str, fn(&mut T));

/// Names each function for [`run_cases`].
#[macro_export]
macro_rules! cases {
    ($($case:path),+ $(,)?) => { &[$((stringify!($case), |shared| $case(shared))),+] };
}

/// Runs all cases in order, and then fails with the name of each one that failed.
/// Every case but the last must leave the nodes running.
#[track_caller]
pub fn run_cases<T>(mut shared: T, cases: &[Case<T>]) {
    let mut failed = Vec::new();
    for (name, case) in cases {
        eprintln!("case {name}");
        if catch_unwind(AssertUnwindSafe(|| case(&mut shared))).is_err() {
            failed.push(*name);
        }
    }
    assert!(failed.is_empty(), "failed cases: {}", failed.join(", "));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "failed cases: first, last")]
    fn cases_share_their_state_and_every_failure_is_named() {
        let is_one: fn(&mut u32) = |it| assert_eq!(*it, 1);
        run_cases(0, &[("first", is_one), ("add", |it| *it += 1), ("passes", is_one), ("last", |_| panic!("fails"))]);
    }
}
