//! Messages for people, as codes with parameters.
//!
//! [`message!`](crate::message) is `format!` for a text that people read. As in gettext, its format string selects an
//! entry of the catalogue in `federation/site/messages/`, which gives the code and the Chinese. Its arguments become
//! the parameters. A text without parameters needs no macro, because it is its own format string.
//!
//! A message keeps its code through any `Display` that displays it, such as a wrapping error's, but not in a `String`.
//! For an error whose released field is a `String`, see [`Message::carried`].

mod catalogue;
pub(crate) mod checkout;
mod lower;
mod recorder;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::fmt::Display;

pub use lower::Coded;
pub use recorder::wording;
use serde::{Deserialize, Serialize};
#[doc(hidden)]
pub use {recorder::Boundary, tessera_macros::delimited_args};

/// The code of a text that is never translated.
const VERBATIM: &str = "text";
const PUNCTUATION: [(&str, &str); 5] = [(" and ", "、"), ("; ", "；"), (": ", "："), (", ", "，"), (". ", "。")];

thread_local! {
    static CARRIED: RefCell<Option<Message>> = const { RefCell::new(None) };
}

/// Like `format!`, but returns a [`Message`].
#[macro_export]
macro_rules! message {
    ($($format:tt)+) => {{
        // The block drops the arguments, which are not `Send`.
        $crate::text::Message::of(&$crate::text::delimited_args!(($crate::text::Boundary::default()) $($format)+))
    }};
}

/// Defines a released function that returns the English of another function's messages.
#[doc(hidden)]
#[macro_export]
macro_rules! in_english {
    ($name:ident(&self $(, $argument:ident: $type:ty)*) -> $answer:ty = $coded:ident) => {
        pub fn $name(&self $(, $argument: $type)*) -> $answer {
            $crate::text::English::english(self.$coded($($argument),*))
        }
    };
    ($name:ident($($argument:ident: $type:ty),*) -> $answer:ty = $coded:ident) => {
        pub fn $name($($argument: $type),*) -> $answer {
            $crate::text::English::english($coded($($argument),*))
        }
    };
}

/// It displays as English. The audit trail stores it, so its fields are part of the disk format.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Message {
    text: String,
    code: Option<String>,
    /// Without a code: the consecutive parts of the text, if any of them has a code.
    parameters: Vec<Message>,
}

impl Message {
    /// What `value` displays, with the codes of the messages in it.
    pub fn of(value: &dyn Display) -> Self {
        let spans = recorder::record(value);
        let literals = Vec::from_iter(spans.iter().step_by(2).map(Self::as_str));
        match spans.len() {
            1 => Self::sequence(spans),
            _ => Self::formatted(&literals.join("{}"), spans),
        }
    }

    /// The catalogue's entry `code`, for a text whose format string is in a crate without `message!`.
    pub fn entry(code: &str, parameters: &[&dyn Display]) -> Self {
        Self::filled(catalogue::template(code).unwrap_or(code), parameters)
    }

    /// Recovers the code of one message that a released format stores in English.
    pub fn from_stored(text: &str) -> Self {
        /// Bounds the recursion.
        const NESTED_BYTES_MAX: usize = 512;
        let Some((template, values)) = catalogue::parse(text) else { return text.into() };
        let takes_message =
            |at: usize| catalogue::find(template).is_some_and(|it| it.takes_message.get(at) == Some(&true));
        let parameter = |(at, value): (usize, &str)| {
            let is_list = value.contains(" and ") && value.split(" and ").all(|it| Self::from(it).is_coded());
            if is_list {
                Self::join(value.split(" and "), " and ")
            } else if takes_message(at)
                && value.len() < text.len().min(NESTED_BYTES_MAX)
                && !Self::from(value).is_coded()
            {
                Self::from_stored(value)
            } else {
                Self::plain(value)
            }
        };
        Self::filled(template, &Vec::from_iter(values.into_iter().enumerate().map(parameter)))
    }

    /// The English, for a released `String` field of an error that is returned at once.
    ///
    /// The thread remembers its last such message, and exactly this text regains the code when it becomes a message
    /// again. After an `.await` or another call of this function, it may stay without one.
    pub fn carried(self) -> String {
        CARRIED.set(Some(self.clone()));
        self.text
    }

    /// A name or a user's text, where a message could stand.
    pub fn verbatim(text: impl Display) -> Self {
        Self::plain(text.to_string()).or_code(VERBATIM)
    }

    pub fn join<T: Display>(items: impl IntoIterator<Item = T>, separator: &str) -> Self {
        Self::sequence(items.into_iter().flat_map(|it| [Self::plain(separator), Self::of(&it)]).skip(1).collect())
    }

    /// Gives an error's text that has no code of its own the code of the error.
    pub fn or_code(self, code: &str) -> Self {
        if self.is_coded() { self } else { Self { code: Some(code.to_owned()), ..self } }
    }

    pub(crate) fn has_code(&self, code: &str) -> bool {
        self.code.as_deref() == Some(code)
    }

    /// The first parameter of the message with this code, which is this one or a part of it.
    pub(crate) fn first_parameter_of(&self, code: &str) -> Option<&str> {
        match self.has_code(code) {
            true => self.parameters.first().map(Self::as_str),
            false => self.parameters.iter().find_map(|part| part.first_parameter_of(code)),
        }
    }

    /// The English.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether it or a part of it has a code.
    pub fn is_coded(&self) -> bool {
        self.code.is_some() || !self.parameters.is_empty()
    }

    /// Whatever has no code, or one that this release does not know, stays as it is, except for the operating
    /// system's errors.
    pub fn chinese(&self) -> String {
        let translated = match &self.code {
            Some(code) => catalogue::chinese(code, &Vec::from_iter(self.parameters.iter().map(Self::chinese))),
            None if self.is_coded() => Some(self.parameters.iter().map(Self::chinese_part).collect()),
            None => Some(catalogue::with_chinese_os_errors(&self.text)),
        };
        translated.unwrap_or_else(|| self.text.clone())
    }

    fn chinese_part(&self) -> String {
        let mark = PUNCTUATION.iter().find(|it| it.0 == self.text && !self.is_coded());
        mark.map_or_else(|| self.chinese(), |it| it.1.to_owned())
    }

    fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    /// `spans` alternate between the literal parts of `template` and its arguments.
    fn formatted(template: &str, spans: Vec<Self>) -> Self {
        let rest = template.trim_start_matches([';', ':', ',', '.', ' ']);
        let key = rest.trim_end_matches(' ');
        let (before, after) = (&template[..template.len() - rest.len()], &rest[key.len()..]);
        let whole = String::from_iter(spans.iter().map(Self::as_str));
        let Some(entry) = catalogue::find(key).filter(|it| it.takes_message.len() == spans.len() / 2) else {
            let only_joins = spans.len() > 1 && !template.contains(char::is_alphabetic);
            return if only_joins { Self::sequence(spans) } else { Self::plain(whole) };
        };
        let arguments = spans.into_iter().skip(1).step_by(2).zip(&entry.takes_message);
        let coded = Self {
            text: whole[before.len()..whole.len() - after.len()].to_owned(),
            code: Some(entry.code.to_owned()),
            parameters: arguments.map(|(it, is_message)| if *is_message { it.looked_up() } else { it }).collect(),
        };
        Self::concatenated(vec![Self::plain(before), coded, Self::plain(after)])
    }

    /// Gives its code to a text without parameters, the carried one, or a recent cause from `tessera-clinical`.
    fn looked_up(self) -> Self {
        if self.is_coded() {
            return self;
        }
        let carried = CARRIED.with_borrow(|it| it.as_ref().filter(|it| it.text == self.text).cloned());
        let cause = || tessera_clinical::parts_of_cause(&self.text).map(|it| Self::filled(it.0, &it.1));
        carried.or_else(cause).unwrap_or_else(|| Self::formatted(&self.text.clone(), vec![self]))
    }

    fn filled(template: &str, parameters: &[impl Display]) -> Self {
        let mut parameters = parameters.iter().map(|it| Self::concatenated(recorder::record(it)));
        let spans = template.split("{}").flat_map(|it| [Some(Self::plain(it)), parameters.next()]);
        Self::formatted(template, spans.flatten().collect())
    }

    fn sequence(parts: Vec<Self>) -> Self {
        Self::concatenated(parts.into_iter().map(Self::looked_up).collect())
    }

    fn concatenated(mut parts: Vec<Self>) -> Self {
        parts.retain(|it| !it.text.is_empty());
        let whole = Self::plain(String::from_iter(parts.iter().map(Self::as_str)));
        match parts.len() {
            1 => parts.remove(0),
            _ if parts.iter().any(Self::is_coded) => Self { parameters: parts, ..whole },
            _ => whole,
        }
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self::plain(text).looked_up()
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<&String> for Message {
    fn from(text: &String) -> Self {
        text.clone().into()
    }
}

impl From<&Self> for Message {
    fn from(message: &Self) -> Self {
        message.clone()
    }
}

impl From<Message> for String {
    fn from(message: Message) -> Self {
        message.text
    }
}

/// Replaces the messages in a value by their English.
pub trait English<T> {
    fn english(self) -> T;
}

impl English<String> for Message {
    fn english(self) -> String {
        self.text
    }
}

impl English<Option<String>> for Option<Message> {
    fn english(self) -> Option<String> {
        self.map(String::from)
    }
}

impl English<Vec<String>> for Vec<Message> {
    fn english(self) -> Vec<String> {
        self.into_iter().map(String::from).collect()
    }
}

impl<T, M: English<T>, E> English<Result<T, E>> for Result<M, E> {
    fn english(self) -> Result<T, E> {
        self.map(M::english)
    }
}
