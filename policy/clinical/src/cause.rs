//! Keeps the format string and the parameters of an error's cause, so that the caller can translate it.
//!
//! `LineError.cause` is a released `String`, which has no place for them. So each thread remembers its latest causes.
//! No result of this crate depends on that memory.

use std::cell::RefCell;
use std::collections::VecDeque;

/// A cause can contain others, up to three deep.
const RECENT_MAX: usize = 8;

type Parts = (&'static str, Vec<String>);

thread_local! {
    static RECENT: RefCell<VecDeque<(String, Parts)>> = const { RefCell::new(VecDeque::new()) };
}

/// Like `format!`, with `{}` as the only placeholder.
macro_rules! cause {
    ($template:literal, $($parameter:expr),+ $(,)?) => {
        $crate::cause::remember($template, vec![$($parameter.to_string()),+])
    };
}
pub(crate) use cause;

pub(crate) fn remember(template: &'static str, parameters: Vec<String>) -> String {
    debug_assert_eq!(template.matches('{').count(), parameters.len());
    let values = parameters.iter().map(String::as_str).chain([""]);
    let text: String = template.split("{}").zip(values).flat_map(<[&str; 2]>::from).collect();
    RECENT.with_borrow_mut(|recent| {
        recent.push_front((text.clone(), (template, parameters)));
        recent.truncate(RECENT_MAX);
    });
    text
}

/// The format string and the parameters of `text`, if it is a cause that this thread has just made.
pub fn parts_of_cause(text: &str) -> Option<Parts> {
    RECENT.with_borrow(|recent| recent.iter().find(|it| it.0 == text).map(|it| it.1.clone()))
}
