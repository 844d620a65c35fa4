//! Reads elements of FHIR resources, allowing for the nulls and unwrapped lists that hospital systems send.

use serde_json::Value;

/// A string that is not blank.
pub fn text(element: &Value) -> Option<&str> {
    element.as_str().map(str::trim).filter(|text| !text.is_empty())
}

pub fn list(element: &Value) -> &[Value] {
    match element {
        Value::Array(items) => items,
        Value::Null => &[],
        single => std::slice::from_ref(single),
    }
}

/// The codes of a CodeableConcept.
pub fn codes(concept: &Value) -> impl Iterator<Item = &str> {
    list(&concept["coding"]).iter().filter_map(|coding| text(&coding["code"]))
}

/// The displays of a CodeableConcept, and then its text.
pub fn descriptions(concept: &Value) -> impl Iterator<Item = &str> {
    let displays = list(&concept["coding"]).iter().map(|coding| &coding["display"]);
    displays.chain([&concept["text"], concept]).filter_map(text)
}

/// The ID in a relative or absolute reference to a resource of this type.
pub fn referenced_id<'a>(reference: &'a str, resource_type: &str) -> Option<&'a str> {
    let mut segments = reference.split("/_history/").next()?.rsplit('/');
    let id = segments.next().filter(|id| !id.is_empty())?;
    (segments.next()? == resource_type).then_some(id)
}

/// Whether text has one of these lower-case words. Chinese has no word boundaries, so any occurrence counts there.
pub fn mentions(text: &str, words: &[&str]) -> bool {
    let text = text.to_lowercase();
    let has_word = |word: &str| text.split(|letter: char| !letter.is_ascii_alphabetic()).any(|found| found == word);
    let is_latin = |word: &str| word.bytes().all(|byte| byte.is_ascii_lowercase());
    words.iter().any(|word| if is_latin(word) { has_word(word) } else { text.contains(word) })
}
