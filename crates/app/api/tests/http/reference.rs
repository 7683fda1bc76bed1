//! The page `docs/reference/http-api.md`, which is generated from the declarations of the routes. `UPDATE_EXPECT=1` rewrites it.

use api::endpoint::{Admits, Effect, Endpoint, Kind, Origin, Parameter, Place, Returns, RouteScope, Subject, subjects};

const UPDATE: &str = "UPDATE_EXPECT=1 cargo test --workspace --test http reference::";

const INTRODUCTION: &str = "# HTTP API

This page lists all routes of the port `--web.listen-address`.
Ringwood has [the API of Prometheus](https://prometheus.io/docs/prometheus/latest/querying/api/), which describes the formats of responses, and adds routes of its own.

```sh
curl http://localhost:9090/api/v1/query --data-urlencode 'query=up == 0'
```

- A route that takes `GET` and `POST` also takes its parameters as a form.
- A *time* is a number of seconds since the epoch, or a time of RFC 3339. A *duration* is a number of seconds, or a text such as `1h30m`.
- JSON responses below `/api/v1` have the envelope `{\"status\": \"success\", \"data\": …}`, and this page describes their `data`.
- `--web.route-prefix` puts its prefix before all paths. The routes below `/api/v1`, except for `/api/v1/push`, also exist below `/prometheus/api/v1`, as in Mimir.
- `--role=receiver` enables remote write, OTLP and Influx line protocol without their flags. OTLP over gRPC has [a port of its own](../operate/receiving.md#opentelemetry).

## Access

If `--web.config.file` has [users](../../SECURITY.md), each route needs the password of one of them.
With [`--access.file`](../operate/access.md), the column *right* says what a user needs instead.
Without that file, a route with *changes: local* in the column *enabled by* needs a [local request or a flag](../operate/access.md#without-an-access-file) for each method but `GET`.
The column *access* of the tables says what else applies.

| access | meaning |
| --- | --- |
| tenant | The route shows or changes the data of the tenant in the header `X-Scope-OrgID`. Without the header, that is the default tenant, and [some routes show more](../operate/many-clusters.md#what-a-tenant-sees). |
| operator | The route is about the whole cluster. A request with the header `X-Scope-OrgID` gets status 403. |
| public | The answer is the same for all tenants. |
| same origin | A web page of another origin gets status 403 for each method but `GET`, whatever `--web.cors.origin` allows. |
| also when not ready | The route answers while the process starts or stops. All other routes return status 503 then. |

| right | meaning |
| --- | --- |
| none | The route needs no credentials. |
| any user | It is for each user of the access file. |
| `read`, `write`, `rules`, `silences`, `admin` | The user needs this right for the tenant. For a route of operators: for all tenants, and without matchers. |
| with matchers | Users with matchers may use the route, and it applies them. Other routes of tenants refuse such users with status 403. |

## Headers

| header | meaning |
| --- | --- |
| `X-Scope-OrgID` | The [tenant](../operate/many-clusters.md#tenants). A query may name several, separated by `\\|`. |
| `X-Read-Consistency` | With `bounded`, the default, a query may lack the last 250 ms. With `strong` it has all acknowledged samples, and with `stale_ok` it accepts a replica of any age. |
| `X-Query-Push-Down` | With `off`, shards evaluate no [part of the query](../adr/0004-push-down.md). |
| `X-Prometheus-Use-Start-Timestamps` | Whether rates use start timestamps, as in Prometheus. |
";

#[test]
fn the_page_matches_the_routes() {
    let sections: String = subjects().iter().map(section).collect();
    let page = format!("<!-- Generated from the routes by: {UPDATE} -->\n\n{INTRODUCTION}{sections}");
    testkit::check_generated("docs/reference/http-api.md", &page);
}

#[test]
fn every_route_is_described_completely() {
    let flags = include_str!("../../../../../docs/reference/flags.md");
    for endpoint in subjects().into_iter().flat_map(|subject| subject.endpoints) {
        let Endpoint { path, methods, parameters, returns, flag, is_in_api, .. } = endpoint;
        assert!(!methods.is_empty(), "{path} has no handler");
        assert!(returns.is_some() || !is_in_api, "{path} does not say what it returns");
        let in_braces = path.split('/').filter(|part| part.starts_with('{'));
        let in_braces: Vec<&str> = in_braces.map(|part| part.trim_matches(['{', '*', '}'])).collect();
        let in_path = parameters.iter().filter(|parameter| parameter.place == Place::Path);
        assert_eq!(in_path.map(|parameter| parameter.name).collect::<Vec<_>>(), in_braces, "{path}");
        if let Some(name) = flag.and_then(|flag| flag.split('=').next()) {
            let is_listed = |end| flags.contains(&format!("| `{name}{end}"));
            assert!(is_listed('`') || is_listed(' '), "{path} needs {name}, which is no flag");
        }
    }
}

/// A table of the routes of a subject, followed by their details. Routes that differ only in their paths are listed together.
fn section(subject: &Subject) -> String {
    let is_alias = |a: &Endpoint, b: &Endpoint| Endpoint { path: b.path.clone(), ..a.clone() } == *b;
    let mut table = "| route | methods | purpose | API of | access | right | enabled by |\n".to_owned();
    table += "| --- | --- | --- | --- | --- | --- | --- |\n";
    let mut all_details = String::new();
    for aliases in subject.endpoints.chunk_by(is_alias) {
        let paths = aliases.iter().map(|alias| format!("`{}`", alias.path)).collect::<Vec<_>>().join(", ");
        table += &row(&paths, &aliases[0]);
        let details = details(&aliases[0]);
        if !details.is_empty() {
            all_details += &format!("\n### {paths}\n{details}");
        }
    }
    format!("\n## {}\n\n{table}{all_details}", subject.title)
}

fn row(paths: &str, endpoint: &Endpoint) -> String {
    let methods = endpoint.methods.iter().map(|method| method.as_str()).collect::<Vec<_>>().join(", ");
    let origin = match endpoint.origin {
        Origin::Ringwood => "Ringwood",
        Origin::Prometheus => "Prometheus",
        Origin::Pushgateway => "Pushgateway",
        Origin::InfluxDb => "InfluxDB",
        Origin::Mimir => "Mimir",
    };
    let scope = match endpoint.scope {
        RouteScope::Tenant => "tenant",
        RouteScope::Cluster => "operator",
        RouteScope::Public => "public",
    };
    let same_origin = if endpoint.is_changing() { ", same origin" } else { "" };
    let unready = if endpoint.needs_readiness { "" } else { ", also when not ready" };
    let right = match endpoint.admits {
        Admits::Anyone => "none".to_owned(),
        Admits::Users => "any user".to_owned(),
        Admits::Holders { to_get, otherwise }
            if to_get != otherwise && endpoint.methods.contains(&http::Method::GET) =>
        {
            format!("`{otherwise}`, `{to_get}` for GET")
        }
        Admits::Holders { otherwise, .. } => format!("`{otherwise}`"),
    };
    let matchers = if endpoint.applies_matchers { ", with matchers" } else { "" };
    let flag = match endpoint.effect {
        Some(Effect::Control(control)) => format!("changes: local, or `{}`", control.flag()),
        _ => endpoint.flag.map_or_else(String::new, |flag| format!("`{flag}`")),
    };
    format!(
        "| {paths} | {methods} | {} | {origin} | {scope}{same_origin}{unready} | {right}{matchers} | {flag} |\n",
        endpoint.summary
    )
}

/// The response, the notes and the parameters; empty if the route has none of them.
fn details(endpoint: &Endpoint) -> String {
    let returns = endpoint.returns.map(|returns| match returns {
        Returns::Json(data) => format!("Response (JSON): {data}"),
        Returns::Nothing(meaning) => format!("Response (no content): {meaning}"),
        Returns::Other { media_type, description } => format!("Response (`{media_type}`): {description}"),
    });
    let sentences = returns.as_deref().into_iter().chain(endpoint.notes.iter().copied());
    let mut text: String = sentences.map(|sentence| format!("\n{sentence}\n")).collect();
    if !endpoint.parameters.is_empty() {
        text += "\n| parameter | type | meaning |\n| --- | --- | --- |\n";
        text.extend(endpoint.parameters.iter().map(parameter_row));
    }
    text
}

fn parameter_row(parameter: &Parameter) -> String {
    let kind = match parameter.kind {
        Kind::Text => "string",
        Kind::Texts => "string, repeatable",
        Kind::Integer => "integer",
        Kind::Bool => "boolean",
        Kind::Time => "time",
        Kind::Duration => "duration",
    };
    let need = match parameter.place {
        Place::Path => ", in the path",
        Place::Query if parameter.is_required => ", required",
        Place::Query => "",
    };
    let extension = if parameter.is_extension { " Only Ringwood has it." } else { "" };
    format!("| `{}` | {kind}{need} | {}{extension} |\n", parameter.name, parameter.description)
}
