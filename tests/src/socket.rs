//! Polls a node through its control socket. The command line gives the same answers, but each costs a process.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;

use serde_json::Value;

use crate::node::WORK_DEADLINE;

/// The result of an operation that takes no argument, or `None` if the node in `directory` does not give one.
pub fn call(directory: &Path, path: &str) -> Option<Value> {
    call_socket(directory, path, &Value::Null)
}

/// The same with an argument.
pub fn call_socket(directory: &Path, path: &str, argument: &Value) -> Option<Value> {
    result_in(&post(directory, path, argument)?)
}

/// The whole HTTP response, or `None` if the node does not answer.
pub(crate) fn post(directory: &Path, path: &str, argument: &Value) -> Option<String> {
    let body = argument.to_string();
    let mut stream = UnixStream::connect(directory.join("node.sock")).ok()?;
    stream.set_read_timeout(Some(WORK_DEADLINE)).ok()?;
    // HTTP/1.0, so that the body is not chunked and ends with the connection.
    let request = format!(
        "POST {path} HTTP/1.0\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    Some(response)
}

/// The result in a response, or `None` if the operation failed or the response is incomplete.
pub(crate) fn result_in(response: &str) -> Option<Value> {
    let mut last_line: Value = serde_json::from_str(response.lines().last()?).ok()?;
    last_line.get_mut("done").map(Value::take)
}

/// Whether a response says that the node has no such operation.
pub(crate) fn is_not_found(response: &str) -> bool {
    response.split(' ').nth(1) == Some("404")
}
