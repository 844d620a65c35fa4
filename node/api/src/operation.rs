//! How an operation is defined, and what follows from its definition.
//!
//! Each feature declares its operations in a trait, inside `operations!`:
//!
//! ```text
//! /// Give or change a study's grade.
//! #[socket("/quality/grade")]
//! #[http(Post "/quality/studies/{study}/grade", Grading)]
//! async fn grade_study(study: String, body: NewGrade) -> StudyQuality;
//! ```
//!
//! That gives the trait a method, which the node implements, and an [`Operation`], from which the gateways build the
//! routes, the permission check and the OpenAPI entry. An operation with a socket path also gets a function of the
//! same name that returns a [`Call`] for the client.
//!
//! - A `blocking fn` may read the disk, and runs on the blocking pool.
//! - On the socket the request is `[operator, arguments]`, or only the arguments if the path is marked `anonymous`.
//!   No argument is `null`, and several are nested pairs: `[a, [b, c]]`.
//! - Over HTTP an argument comes from the parameter of its name, as in `/cases/{id}?all&cursor`. The one called `body`
//!   is the JSON body, `upload` is a body that holds a file, `page` is a [`Paging`](crate::paging::Paging), and
//!   `window` is a [`Window`](crate::paging::Window). Any other must be an `Option`, and is `None`.
//!   A [`Reply`] may follow the [`Permission`].

use std::marker::PhantomData;
use std::pin::Pin;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::{RawValue, to_raw_value};
use utoipa::openapi::{HttpMethod, RefOr, Schema};

use crate::permission::Permission;
use crate::{Error, Kind, Result};

/// Requests and answers cross the gateways as text, so that these hold no code for each type.
pub type Json = Box<RawValue>;
pub type Answering = Pin<Box<dyn Future<Output = Result<Json>> + Send>>;

/// An operation that runs in a context `C`.
pub struct Operation<C> {
    /// Also its OpenAPI `operationId`.
    pub name: &'static str,
    pub documentation: &'static [&'static str],
    pub arguments: &'static [&'static str],
    pub socket: Option<SocketPath>,
    pub http: Option<Route>,
    /// Fails at once if an argument is malformed.
    pub start: fn(C, Vec<Json>) -> Result<Answering>,
}

#[derive(Clone, Copy)]
pub struct SocketPath {
    pub path: &'static str,
    /// The request begins with the operator's name, for the audit trail.
    pub names_operator: bool,
}

pub struct Route {
    pub method: HttpMethod,
    /// Below `/api/v1`, with the names of the query parameters after a `?`.
    pub path: &'static str,
    pub permission: Permission,
    pub reply: Reply,
    /// An object with a property for each argument, and one called `answer`.
    pub schema: fn() -> RefOr<Schema>,
    /// Adds the schemas that those refer to.
    pub components: fn(&mut Vec<(String, RefOr<Schema>)>),
}

/// How the answer is sent over HTTP.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reply {
    Whole,
    /// The answer is a list, which the gateway divides into pages. With a `page` argument, it is the list's beginning.
    Paged,
    /// The work goes on after the answer.
    Accepted,
    NoContent,
}

impl Route {
    /// The path without the query, and the names of the query parameters.
    pub fn split(&self) -> (&'static str, Vec<&'static str>) {
        match self.path.split_once('?') {
            Some((path, query)) => (path, query.split('&').collect()),
            None => (self.path, Vec::new()),
        }
    }
}

impl SocketPath {
    /// Splits a request into the operator's name and `count` arguments.
    pub fn unpack(self, request: Json, count: usize) -> Result<(String, Vec<Json>)> {
        let (operator, mut rest) = if self.names_operator { decode(&request)? } else { (String::new(), request) };
        let mut arguments = Vec::new();
        for _ in 1..count {
            let first;
            (first, rest) = decode::<(Json, Json)>(&rest)?;
            arguments.push(first);
        }
        arguments.push(rest);
        Ok((operator, arguments))
    }
}

/// A request for the control socket, whose answer is an `R`.
#[must_use]
pub struct Call<R> {
    socket: SocketPath,
    operator: String,
    arguments: serde_json::Result<Json>,
    answer: PhantomData<fn() -> R>,
}

impl<R> Call<R> {
    pub(crate) fn new(socket: SocketPath, arguments: &impl Serialize) -> Self {
        Self { socket, operator: String::new(), arguments: to_raw_value(arguments), answer: PhantomData }
    }

    /// Names the operator, unless the operation is anonymous.
    pub fn by(self, operator: &str) -> Self {
        Self { operator: operator.to_owned(), ..self }
    }

    /// The path and the body.
    pub(crate) fn pack(self) -> serde_json::Result<(&'static str, String)> {
        let (SocketPath { path, names_operator }, arguments) = (self.socket, self.arguments?);
        let body = if names_operator { to_raw_value(&(self.operator, arguments))? } else { arguments };
        Ok((path, body.get().to_owned()))
    }
}

pub(crate) fn decode<T: DeserializeOwned>(json: &RawValue) -> Result<T> {
    serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_str(json.get())).map_err(|error| {
        let kind = if error.inner().is_data() { Kind::Refused } else { Kind::Malformed };
        let message = format!("Failed to deserialize the JSON body into the target type: {error}");
        Error::new(kind, "request.invalid_body", message)
    })
}

pub(crate) fn encode(answer: Result<impl Serialize>) -> Result<Json> {
    to_raw_value(&answer?).map_err(Error::internal)
}

/// Defines a feature's operations. See the [module](self).
macro_rules! operations {
    ($(
        $(#[$attribute:meta])*
        pub trait $feature:ident {$(
            $(#[doc = $doc:literal])+
            $(#[socket $socket:tt])?
            $(#[http $http:tt])?
            $mode:ident fn $name:ident($($argument:ident: $type:ty),* $(,)?) -> $answer:ty;
        )+}
    )+) => {$(
        $(#[$attribute])*
        pub trait $feature: Sized + Send + Sync + 'static {
            $(operations!(@method $mode [$($doc)+] $name($($argument: $type),*) $answer);)+

            /// These operations, for the gateways.
            fn operations<C: Into<Self>>() -> Vec<$crate::operation::Operation<C>> {
                vec![$($crate::operation::Operation {
                    name: stringify!($name),
                    documentation: &[$($doc),+],
                    arguments: &[$(stringify!($argument)),*],
                    socket: None$(.or(Some(operations!(@socket $socket))))?,
                    http: operations!(@http [$($http)?] ($($argument: $type),*) $answer),
                    start: |context: C, _arguments: Vec<$crate::operation::Json>| {
                        let (service, mut _arguments): (Self, _) = (context.into(), _arguments.iter().map(|it| &**it));
                        $(let $argument = _arguments.next().unwrap_or(serde_json::value::RawValue::NULL);
                        let $argument: $type = $crate::operation::decode($argument)?;)*
                        Ok(Box::pin(async move {
                            $crate::operation::encode(operations!(@run $mode service.$name($($argument),*)))
                        }))
                    },
                }),+]
            }
        }

        $(operations!(@call [$($socket)?] [$($doc)+] $name($($argument: $type),*) $answer);)+
    )+};

    (@method async [$($doc:literal)+] $name:ident($($arguments:tt)*) $answer:ty) => {
        $(#[doc = $doc])+
        fn $name(&self, $($arguments)*) -> impl Future<Output = $crate::Result<$answer>> + Send;
    };
    (@method blocking [$($doc:literal)+] $name:ident($($arguments:tt)*) $answer:ty) => {
        $(#[doc = $doc])+
        fn $name(&self, $($arguments)*) -> $crate::Result<$answer>;
    };

    (@run async $work:expr) => { $work.await };
    (@run blocking $work:expr) => { tessera_base::internal::spawn_blocking(move || $work).await? };

    (@socket ($path:literal)) => { $crate::operation::SocketPath { path: $path, names_operator: true } };
    (@socket ($path:literal, anonymous)) => { $crate::operation::SocketPath { path: $path, names_operator: false } };

    (@http [] $($rest:tt)*) => { None };
    (@http [($method:ident $path:literal, $permission:ident)] $($rest:tt)*) => {
        operations!(@http [($method $path, $permission, Whole)] $($rest)*)
    };
    (@http [($method:ident $path:literal, $permission:ident, $reply:ident)] ($($arguments:tt)*) $answer:ty) => {{
        #[derive(utoipa::ToSchema)]
        #[allow(dead_code, reason = "only its schema is used")]
        struct Shape { answer: $answer, $($arguments)* }

        Some($crate::operation::Route {
            method: utoipa::openapi::HttpMethod::$method,
            path: $path,
            permission: $crate::permission::Permission::$permission,
            reply: $crate::operation::Reply::$reply,
            schema: <Shape as utoipa::PartialSchema>::schema,
            components: <Shape as utoipa::ToSchema>::schemas,
        })
    }};

    (@call [] $($rest:tt)*) => {};
    (@call [$socket:tt] [$($doc:literal)+] $name:ident($($argument:ident: $type:ty),*) $answer:ty) => {
        $(#[doc = $doc])+
        pub fn $name($($argument: $type),*) -> $crate::Call<$answer> {
            $crate::Call::new(operations!(@socket $socket), &operations!(@pairs $($argument)*))
        }
    };

    (@pairs) => { () };
    (@pairs $only:ident) => { $only };
    (@pairs $first:ident $($rest:ident)+) => { ($first, operations!(@pairs $($rest)+)) };
}
pub(crate) use operations;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{consultation, status, users};

    fn packed<R>(call: Call<R>) -> (&'static str, String) {
        call.by("li").pack().expect("JSON")
    }

    #[test]
    fn requests_have_their_released_form() {
        let report = consultation::report_file("7".into(), Some(2), "html".into());
        let socket = report.socket;
        let table = [
            (packed(status::status()), "/status", "null"),
            (packed(users::revoke_token("pacs".into())), "/token/revoke", r#""pacs""#),
            (packed(consultation::rosters()), "/consult/experts", r#"["li",null]"#),
            (packed(report), "/consult/report", r#"["li",["7",[2,"html"]]]"#),
        ];
        for ((path, body), expected_path, expected_body) in &table {
            assert_eq!((path, body.as_str()), (expected_path, *expected_body));
        }
        let json = |text: &str| RawValue::from_string(text.into()).expect("JSON");
        let (operator, arguments) = socket.unpack(json(table[3].2), 3).expect("a request");
        assert_eq!(operator, "li");
        assert_eq!(Vec::from_iter(arguments.iter().map(|it| it.get())), [r#""7""#, "2", r#""html""#]);
        assert!(socket.unpack(json(r#"["li","7"]"#), 3).is_err_and(|error| error.code == "request.invalid_body"));
    }
}
