//! Puts nodes and their commands on the rehearsal's calendar, by preloading `shifted_clock.c`.

use std::process::Command;

use crate::node::Environment;
use crate::rehearsal::calendar;
use crate::{Node, Scratch, run};

const CLOCK_SHIFT: &str = "CLOCK_SHIFT_SECONDS";

/// Compiles the library, and returns the variables that put a process on the first day.
pub fn first_day(scratch: &Scratch) -> Environment {
    let source = scratch.file("shifted_clock.c", include_str!("shifted_clock.c"));
    let library = source.with_extension("so");
    let mut compiler = Command::new("cc");
    compiler.args(["-O2", "-shared", "-fPIC", "-o"]).arg(&library).arg(source).arg("-ldl");
    run(compiler).success();

    let shift = calendar::shift_seconds(0).to_string();
    // A node must not ask the time service of the machine that runs the tests.
    let absent_bus = format!("unix:path={}", scratch.path().join("no-bus").display());
    vec![
        ("LD_PRELOAD", library.into()),
        (CLOCK_SHIFT, shift.clone().into()),
        ("FILE_SHIFT_SECONDS", shift.into()),
        ("DBUS_SYSTEM_BUS_ADDRESS", absent_bus.into()),
    ]
}

/// Applies from the node's next start on. Its commands stay on the first day, and so do its files, which thus age.
pub fn set_day(node: &mut Node, day: usize) {
    node.set_variable(CLOCK_SHIFT, Some(&calendar::shift_seconds(day).to_string()));
}
