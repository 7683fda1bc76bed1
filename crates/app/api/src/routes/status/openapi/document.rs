//! Writes the OpenAPI document.

use http::Method;

use crate::description::{Endpoint, Kind, Parameter, Place, Returns};

/// The common schemas of responses and errors.
const COMPONENTS: &str = r#"components:
  schemas:
    Success:
      type: object
      required: [status]
      properties:
        status: {type: string, const: success}
        data: {description: What the path describes; left out where there is none.}
        warnings: {type: array, items: {type: string}}
        infos: {type: array, items: {type: string}}
    Error:
      type: object
      required: [status, errorType, error]
      properties:
        status: {type: string, const: error}
        errorType:
          type: string
          enum: [bad_data, execution, cost_limit, canceled, timeout, internal, unavailable, not_found, not_acceptable, forbidden]
        error: {type: string}
    Time:
      description: Seconds since the epoch, with decimals, or a time of RFC 3339.
      oneOf:
        - {type: number}
        - {type: string, format: date-time}
    Duration:
      description: Seconds, with decimals, or a duration such as 5m or 1h30m.
      oneOf:
        - {type: number}
        - {type: string}
  responses:
    Error:
      description: The request failed; the error says why.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
"#;

/// The document in a version of OpenAPI, for a version of Prometheus' API.
pub(super) fn document(endpoints: &[Endpoint], openapi_version: &str, api_version: &str) -> String {
    let mut yaml = format!(
        "openapi: {openapi_version}\n\
         info:\n  title: Ringwood, with the API of Prometheus\n  version: {api_version}\n\
         servers:\n  - url: /api/v1\n\
         paths:\n"
    );
    for endpoint in endpoints {
        let Some(path) = endpoint.path_in_api() else { continue };
        yaml.push_str(&format!("  {path}:\n"));
        for method in &endpoint.methods {
            endpoint.write_operation(path, method, &mut yaml);
        }
    }
    yaml + COMPONENTS
}

impl Endpoint {
    fn write_operation(&self, path: &str, method: &Method, yaml: &mut String) {
        let name = method.as_str().to_ascii_lowercase();
        let id = path.trim_matches('/').replace(['/', '_', '.', '{', '}'], "-");
        let tag = path.trim_start_matches('/').split('/').next().unwrap_or_default();
        yaml.push_str(&format!("    {name}:\n      tags: [{tag}]\n"));
        yaml.push_str(&format!("      operationId: {name}-{id}\n      summary: {}\n", quoted(self.summary)));
        // As in Prometheus, a `POST` request may send its parameters as a form.
        let takes_form = method == Method::POST && !self.parameters.is_empty();
        let in_url = |parameter: &&Parameter| parameter.place == Place::Path || !takes_form;
        let mut in_url = self.parameters.iter().filter(in_url).peekable();
        if in_url.peek().is_some() {
            yaml.push_str("      parameters:\n");
        }
        for parameter in in_url {
            parameter.write_in_url(yaml);
        }
        if takes_form {
            self.write_form(yaml);
        }
        yaml.push_str("      responses:\n");
        if let Some(returns) = self.returns {
            returns.write(yaml);
        }
        yaml.push_str("        default: {$ref: '#/components/responses/Error'}\n");
    }

    fn write_form(&self, yaml: &mut String) {
        yaml.push_str("      requestBody:\n        content:\n          application/x-www-form-urlencoded:\n");
        yaml.push_str("            schema:\n              type: object\n");
        let required: Vec<_> = self.parameters.iter().filter(|parameter| parameter.is_required).collect();
        if !required.is_empty() {
            let names: Vec<_> = required.iter().map(|parameter| quoted(parameter.name)).collect();
            yaml.push_str(&format!("              required: [{}]\n", names.join(", ")));
        }
        yaml.push_str("              properties:\n");
        for parameter in &self.parameters {
            let name = quoted(parameter.name);
            yaml.push_str(&format!("                {name}: {}\n", parameter.kind.schema()));
        }
    }
}

impl Parameter {
    fn write_in_url(&self, yaml: &mut String) {
        let place = if self.place == Place::Path { "path" } else { "query" };
        let required = self.is_required;
        yaml.push_str(&format!("        - name: {}\n          in: {place}\n", quoted(self.name)));
        yaml.push_str(&format!(
            "          description: {}\n          required: {required}\n",
            quoted(self.description)
        ));
        yaml.push_str(&format!("          schema: {}\n", self.kind.schema()));
    }
}

impl Kind {
    fn schema(self) -> &'static str {
        match self {
            Self::Text => "{type: string}",
            Self::Texts => "{type: array, items: {type: string}}",
            Self::Integer => "{type: integer}",
            Self::Bool => "{type: boolean}",
            Self::Time => "{$ref: '#/components/schemas/Time'}",
            Self::Duration => "{$ref: '#/components/schemas/Duration'}",
        }
    }
}

impl Returns {
    fn write(self, yaml: &mut String) {
        let (code, media_type, description) = match self {
            Self::Json(data) => {
                let schema = "{$ref: '#/components/schemas/Success'}";
                let head = format!("        '200':\n          description: {}\n", quoted(data));
                let content =
                    format!("          content:\n            application/json:\n              schema: {schema}\n");
                yaml.push_str(&(head + &content));
                return;
            }
            Self::Nothing(description) => {
                return yaml.push_str(&format!("        '204':\n          description: {}\n", quoted(description)));
            }
            Self::Other { media_type, description } => ("200", media_type, description),
        };
        yaml.push_str(&format!("        '{code}':\n          description: {}\n", quoted(description)));
        yaml.push_str(&format!("          content:\n            {media_type}: {{}}\n"));
    }
}

/// A string in YAML: in single quotes, which are the only characters that need escaping.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
