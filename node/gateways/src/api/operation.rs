//! The HTTP route of a defined operation, and its OpenAPI entry.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequest, FromRequestParts, Path, Request, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::on;
use serde_json::value::to_raw_value;
use serde_json::{Value, json};
use tessera_api::Error;
use tessera_api::operation::{self, Operation, Reply, Route};
use tessera_api::paging::{Page, Paging, Window};
use tessera_services::Context;
use utoipa::openapi::path::{OperationBuilder, ParameterBuilder, ParameterIn};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::SchemaType;
use utoipa::openapi::{Content, Object, Paths, Ref, RefOr, Required, ResponseBuilder, Schema};
use utoipa::{IntoParams, PartialSchema, ToSchema};
use utoipa_axum::PathItemExt;
use utoipa_axum::router::UtoipaMethodRouter;

use super::context::{Body, FileBody, invalid_path};
use super::paging::{Beginning, PageParameters, paging, window};
use super::{Backend, Result, description};
use crate::http::problem::Problem;

const BODY: &str = "body";
const UPLOAD: &str = "upload";
const PAGE: &str = "page";
const WINDOW: &str = "window";
const JSON: &str = "application/json";

type Components = Vec<(String, RefOr<Schema>)>;

/// A route's operation, and what reading its requests needs to know.
struct Served {
    operation: Operation<Context>,
    reply: Reply,
    query: Vec<QueryParameter>,
}

struct QueryParameter {
    name: &'static str,
    /// Its JSON schema.
    schema: Value,
    is_required: bool,
}

impl QueryParameter {
    fn read(&self, uri: &Uri) -> Result<Value> {
        let invalid = |problem: &str| Problem::invalid(self.name, format!("{} {problem}", self.name));
        let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        let values = Vec::from_iter(pairs.filter(|(name, _)| name == self.name).map(|(_, value)| value));
        let is = |kind: &str| self.schema["type"] == kind || self.schema["type"][0] == kind;
        match &values[..] {
            [] if self.is_required => Err(invalid("is required")),
            [] => Ok(Value::Null),
            [text] if is("boolean") => text.parse().map(Value::Bool).map_err(|_| invalid("must be true or false")),
            [text] if is("integer") => text.parse::<u64>().map(Value::from).map_err(|_| invalid("must be a number")),
            [text] => Ok(text.as_ref().into()),
            _ => Err(invalid("must be given once")),
        }
    }
}

/// `None` if the operation is not offered over HTTP.
pub fn route(mut operation: Operation<Context>) -> Option<UtoipaMethodRouter<Backend>> {
    let route = operation.http.take()?;
    let (components, paths, query) = describe(&operation, &route);
    let served = Arc::new(Served { operation, reply: route.reply, query });
    let handler = move |State(backend), request| serve(served, backend, request);
    Some((components, paths, on(route.method.to_method_filter(), handler)))
}

async fn serve(served: Arc<Served>, backend: Backend, request: Request) -> Result<Response> {
    let Served { operation, reply, query } = &*served;
    let (mut parts, body) = request.into_parts();
    let context = Context::from_request_parts(&mut parts, &backend).await?;
    let takes = |name| operation.arguments.contains(&name);
    let window = (*reply == Reply::Paged || takes(PAGE) || takes(WINDOW)).then(|| window(&parts.uri)).transpose()?;
    let page = window.as_ref().filter(|_| !takes(WINDOW)).map(paging).transpose()?.map(|it| match reply {
        Reply::Paged => Paging { cursor: None, limit: it.items_needed() as usize },
        _ => it,
    });
    let Path(path) =
        Path::<BTreeMap<String, String>>::from_request_parts(&mut parts, &()).await.map_err(invalid_path)?;
    let mut values = BTreeMap::from([(PAGE, json!(page)), (WINDOW, json!(window))]);
    values.extend(path.iter().map(|(name, value)| (name.as_str(), json!(value))));
    for parameter in query {
        values.insert(parameter.name, parameter.read(&parts.uri)?);
    }
    let request = Request::from_parts(parts, body);
    let (mut body, _permit) = if operation.arguments.contains(&UPLOAD) {
        let FileBody { body, permit } = FileBody::receive(request).await?;
        (Some(body), Some(permit))
    } else if operation.arguments.contains(&BODY) {
        (Some(Body::from_request(request, &()).await?.0), None)
    } else {
        (None, None)
    };
    let argument = |name: &&str| match body.take_if(|_| matches!(*name, BODY | UPLOAD)) {
        Some(body) => Ok(body),
        None => to_raw_value(&values.get(*name)).map_err(Error::internal),
    };
    let arguments: Vec<operation::Json> =
        operation.arguments.iter().map(argument).collect::<tessera_api::Result<_>>()?;
    let answer = (operation.start)(context, arguments)?.await?;
    Ok(match (reply, window) {
        (Reply::Paged, Some(window)) => {
            let list = match takes(PAGE) {
                true => serde_json::from_str(answer.get()),
                false => serde_json::from_str(answer.get()).map(|items| Beginning { items, ..Beginning::default() }),
            };
            Json(list.map_err(Error::internal)?.page(&window)?).into_response()
        }
        (Reply::NoContent, _) => StatusCode::NO_CONTENT.into_response(),
        (Reply::Accepted, _) => (StatusCode::ACCEPTED, Json(answer)).into_response(),
        _ => Json(answer).into_response(),
    })
}

/// Panics if the definition is inconsistent, which the test of the API reference shows.
fn describe(operation: &Operation<Context>, route: &Route) -> (Components, Paths, Vec<QueryParameter>) {
    let RefOr::T(Schema::Object(shape)) = (route.schema)() else { unreachable!("the schema of a struct") };
    let json = |schema: RefOr<Schema>| Content::new(Some(schema));
    let mut components = Components::new();
    (route.components)(&mut components);
    components.retain(|(name, _)| *name != Paging::name() && *name != Window::name());

    let text = Vec::from_iter(operation.documentation.iter().map(|line| line.trim())).join("\n");
    let (summary, details) = text.split_once("\n\n").map_or((text.as_str(), None), |(first, rest)| (first, Some(rest)));
    let mut entry =
        OperationBuilder::new().operation_id(Some(operation.name)).summary(Some(summary)).description(details);
    let ((path, query_names), mut query) = (route.split(), Vec::new());
    let mut unused = path.matches('{').count() + query_names.len();
    for &name in operation.arguments {
        let (schema, is_required) = (shape.properties[name].clone(), shape.required.iter().any(|it| it == name));
        if matches!(name, BODY | UPLOAD) {
            let body = RequestBodyBuilder::new().content(JSON, json(schema)).required(Some(Required::True));
            entry = entry.request_body(Some(body.build()));
        } else if matches!(name, PAGE | WINDOW) {
            entry = entry.parameters(Some(PageParameters::into_params(|| None)));
        } else if query_names.contains(&name) {
            query.push(QueryParameter { name, schema: json!(schema), is_required });
            let required = if is_required { Required::True } else { Required::False };
            let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Query).required(required);
            (entry, unused) = (entry.parameter(parameter.schema(Some(without_null(&schema)))), unused - 1);
        } else if path.contains(&format!("{{{name}}}")) {
            let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path).required(Required::True);
            (entry, unused) = (entry.parameter(parameter.schema(Some(schema))), unused - 1);
        } else {
            assert!(!is_required, "{} cannot get {name} over HTTP", operation.name);
        }
    }
    assert_eq!(unused, 0, "{} does not take all parameters of its path", operation.name);

    let (answer, response) = (shape.properties["answer"].clone(), ResponseBuilder::new());
    entry = match route.reply {
        Reply::Whole => entry.response("200", response.content(JSON, json(answer))),
        Reply::Accepted => entry.response("202", response.content(JSON, json(answer))),
        Reply::NoContent => entry.response("204", response),
        Reply::Paged if operation.arguments.contains(&PAGE) => {
            entry.response("200", response.content(JSON, json(answer)))
        }
        Reply::Paged => {
            let page = page_of(answer, &mut components);
            entry
                .parameters(Some(PageParameters::into_params(|| None)))
                .response("200", response.content(JSON, json(page)))
        }
    };
    let mut paths = Paths::new();
    let entry = entry.extensions(Some(description::requires(route.permission))).build();
    paths.add_path_operation(path, vec![route.method.clone()], entry);
    (components, paths, query)
}

/// An optional query parameter is left out, and is never null.
fn without_null(schema: &RefOr<Schema>) -> RefOr<Schema> {
    let mut schema = schema.clone();
    if let RefOr::T(Schema::Object(Object { schema_type, .. })) = &mut schema
        && let SchemaType::Array(types) = schema_type
    {
        *schema_type = SchemaType::Type(types[0].clone());
    }
    schema
}

/// Adds the schema of a page of a list, and refers to it.
fn page_of(list: RefOr<Schema>, components: &mut Components) -> RefOr<Schema> {
    let RefOr::T(Schema::Object(mut page)) = Page::<String>::schema() else { unreachable!("the schema of a struct") };
    let item = serde_json::json!(list)["items"]["$ref"].as_str().map(|it| it.replace("#/components/schemas/", "Page_"));
    let name = item.expect("a paged answer is a list of a named type");
    page.properties.insert("items".into(), list);
    components.push((name.clone(), page.into()));
    Ref::from_schema_name(name).into()
}
