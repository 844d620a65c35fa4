//! Finds the refusal in an SMS gateway's answer, which often has the status 200.

use hyper::StatusCode;
use serde_json::Value;
use tessera_site::message;

/// Never repeats the answer's text, which may hold the secret or the number.
pub(super) fn refusal(status: StatusCode, body: &[u8], success: Option<&str>) -> Option<String> {
    let compact = |text: &str| text.replace(char::is_whitespace, "");
    let (answer, expected) = (compact(&String::from_utf8_lossy(body)), compact(success.unwrap_or_default()));
    // `"code":1` is not in `"code":104`.
    let is_cut = |rest: &str| expected.ends_with(char::is_numeric) && rest.starts_with(char::is_numeric);
    let has_field = expected.contains([':', '=']);
    let is_met = answer.match_indices(&expected).any(|(at, it)| !(has_field && is_cut(&answer[at + it.len()..])));
    match (status.is_success(), is_met) {
        (true, true) if !expected.is_empty() => None,
        (true, true) => error_code(&answer),
        (true, false) => {
            error_code(&answer).or_else(|| Some(message!("the gateway's answer lacks {expected}").to_string()))
        }
        (false, _) => error_code(&answer).or_else(|| Some(format!("HTTP {status}"))),
    }
}

/// The code of a refusal in the form of Aliyun or Tencent Cloud.
fn error_code(answer: &str) -> Option<String> {
    let json: Value = serde_json::from_str(answer).ok()?;
    let text = |pointer: &str| json.pointer(pointer).and_then(Value::as_str);
    let tencent = text("/Response/Error/Code").or(text("/Response/SendStatusSet/0/Code"));
    let code = tencent.or(text("/Code").filter(|it| it.contains('.') || it.starts_with("Signature")))?;
    let name = code.chars().filter(|it| it.is_ascii_alphabetic() || ['.', '_'].contains(it)).take(80);
    (!code.eq_ignore_ascii_case("ok")).then(|| message!("Code={}", String::from_iter(name)).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_found_within_a_success() {
        for (body, success, is_refused) in [
            ("", None, false),
            (r#"{"Code":"OK"}"#, None, false),
            (r#"{"Code":"isv.SMS_TEMPLATE_ILLEGAL"}"#, None, true),
            (r#"{"Response":{"SendStatusSet":[{"Code":"Ok"}]}}"#, None, false),
            (r#"{"Response":{"SendStatusSet":[{"Code":"LimitExceeded"}]}}"#, None, true),
            (r#"{"Response":{"Error":{"Code":"InternalError"}}}"#, None, true),
            (r#"{"code": 1}"#, Some(r#""code":1"#), false),
            (r#"{"code": 104}"#, Some(r#""code":1"#), true),
        ] {
            assert_eq!(refusal(StatusCode::OK, body.as_bytes(), success).is_some(), is_refused, "{body}");
        }
    }
}
