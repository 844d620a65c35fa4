//! Reports errors and warnings as OperationOutcome.

use axum::body::to_bytes;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use super::Resource;

/// The system of the API's error codes.
const CODE_SYSTEM: &str = "urn:tessera:error";
const ERROR_BYTES_MAX: usize = 64 << 10;

/// `kind` is from FHIR's value set IssueType.
pub fn warning(kind: &str, text: impl ToString) -> Value {
    json!({"severity": "warning", "code": kind, "diagnostics": text.to_string()})
}

pub fn of_issues(issues: Vec<Value>) -> Value {
    json!({"resourceType": "OperationOutcome", "issue": issues})
}

/// Converts every error response, whether it comes from a handler, the sign-in check or the router.
pub async fn of_error(response: Response) -> Response {
    if response.status().is_success() {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let body = to_bytes(body, ERROR_BYTES_MAX).await.unwrap_or_default();
    let problem = serde_json::from_slice(&body).unwrap_or_else(|_| json!({"message": String::from_utf8_lossy(&body)}));
    let kind = match parts.status {
        StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY => "invalid",
        StatusCode::UNAUTHORIZED => "login",
        StatusCode::FORBIDDEN => "forbidden",
        StatusCode::NOT_FOUND => "not-found",
        StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_ACCEPTABLE => "not-supported",
        StatusCode::CONFLICT => "multiple-matches",
        StatusCode::PAYLOAD_TOO_LARGE => "too-long",
        StatusCode::TOO_MANY_REQUESTS => "throttled",
        StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => "transient",
        _ => "exception",
    };
    let coding = problem["code"].as_str().map(|code| json!({"system": CODE_SYSTEM, "code": code}));
    let text = problem["message"].as_str().filter(|text| !text.is_empty()).or(parts.status.canonical_reason());
    let issue = json!({"severity": "error", "code": kind, "details": {"coding": [coding]}, "diagnostics": text});
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.remove(header::CONTENT_TYPE);
    (parts, Resource(of_issues(vec![issue]))).into_response()
}
