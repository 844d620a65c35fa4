//! The HTTP route of a defined operation, and its OpenAPI entry.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequest, FromRequestParts, Path, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::on;
use serde_json::value::{RawValue, to_raw_value};
use tessera_api::Error;
use tessera_api::operation::{self, Operation, Reply, Route};
use tessera_services::Context;
use utoipa::openapi::path::{OperationBuilder, ParameterBuilder, ParameterIn};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::{Content, Paths, Ref, RefOr, Required, ResponseBuilder, Schema};
use utoipa::{IntoParams, PartialSchema};
use utoipa_axum::PathItemExt;
use utoipa_axum::router::UtoipaMethodRouter;

use super::context::{Body, FileBody, invalid_path};
use super::paging::{Page, PageParameters, Paging};
use super::{Backend, Result, description};

const BODY: &str = "body";
const UPLOAD: &str = "upload";
const JSON: &str = "application/json";

type Components = Vec<(String, RefOr<Schema>)>;

/// `None` if the operation is not offered over HTTP.
pub fn route(mut operation: Operation<Context>) -> Option<UtoipaMethodRouter<Backend>> {
    let route = operation.http.take()?;
    let (components, paths) = describe(&operation, &route);
    let operation = Arc::new(operation);
    let handler = move |State(backend), request| serve(operation, route.reply, backend, request);
    Some((components, paths, on(route.method.to_method_filter(), handler)))
}

async fn serve(
    operation: Arc<Operation<Context>>,
    reply: Reply,
    backend: Backend,
    request: Request,
) -> Result<Response> {
    let (mut parts, body) = request.into_parts();
    let context = Context::from_request_parts(&mut parts, &backend).await?;
    let paging = if reply == Reply::Paged { Some(Paging::from_request_parts(&mut parts, &()).await?) } else { None };
    let Path(path) =
        Path::<BTreeMap<String, String>>::from_request_parts(&mut parts, &()).await.map_err(invalid_path)?;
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
        None => to_raw_value(&path.get(*name)).map_err(Error::internal),
    };
    let arguments: Vec<operation::Json> =
        operation.arguments.iter().map(argument).collect::<tessera_api::Result<_>>()?;
    let answer = (operation.start)(context, arguments)?.await?;
    Ok(match paging {
        Some(paging) => {
            let items: Vec<&RawValue> = serde_json::from_str(answer.get()).map_err(Error::internal)?;
            Json(paging.page(items, false)).into_response()
        }
        None if reply == Reply::NoContent => StatusCode::NO_CONTENT.into_response(),
        None => Json(answer).into_response(),
    })
}

/// Panics if the definition is inconsistent, which the test of the API reference shows.
fn describe(operation: &Operation<Context>, route: &Route) -> (Components, Paths) {
    let RefOr::T(Schema::Object(shape)) = (route.schema)() else { unreachable!("the schema of a struct") };
    let json = |schema: RefOr<Schema>| Content::new(Some(schema));
    let mut components = Components::new();
    (route.components)(&mut components);

    let text = Vec::from_iter(operation.documentation.iter().map(|line| line.trim())).join("\n");
    let (summary, details) = text.split_once("\n\n").map_or((text.as_str(), None), |(first, rest)| (first, Some(rest)));
    let mut entry =
        OperationBuilder::new().operation_id(Some(operation.name)).summary(Some(summary)).description(details);
    let mut unused = route.path.matches('{').count();
    for &name in operation.arguments {
        let schema = shape.properties[name].clone();
        if matches!(name, BODY | UPLOAD) {
            let body = RequestBodyBuilder::new().content(JSON, json(schema)).required(Some(Required::True));
            entry = entry.request_body(Some(body.build()));
        } else if route.path.contains(&format!("{{{name}}}")) {
            let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path).required(Required::True);
            (entry, unused) = (entry.parameter(parameter.schema(Some(schema))), unused - 1);
        } else {
            assert!(shape.required.iter().all(|it| it != name), "{} cannot get {name} over HTTP", operation.name);
        }
    }
    assert_eq!(unused, 0, "{} does not take all parameters of its path", operation.name);

    let (answer, response) = (shape.properties["answer"].clone(), ResponseBuilder::new());
    entry = match route.reply {
        Reply::Whole => entry.response("200", response.content(JSON, json(answer))),
        Reply::NoContent => entry.response("204", response),
        Reply::Paged => {
            let page = page_of(answer, &mut components);
            entry
                .parameters(Some(PageParameters::into_params(|| None)))
                .response("200", response.content(JSON, json(page)))
        }
    };
    let mut paths = Paths::new();
    let entry = entry.extensions(Some(description::requires(route.permission))).build();
    paths.add_path_operation(route.path, vec![route.method.clone()], entry);
    (components, paths)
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
