//! Compiles `proto/opentelemetry/` without protoc. The messages of a request can also be read from JSON.

use std::error::Error;

use protox::prost_reflect::prost_types::FieldDescriptorProto;
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};

const ROOT: &str = "../../../proto";
const REQUEST: &str = "opentelemetry/request.proto";
const RESPONSE: &str = "opentelemetry/response.proto";
const DESERIALIZE: &str =
    r#"#[derive(serde::Deserialize)] #[serde(remote = "Self", default, rename_all = "camelCase")]"#;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={ROOT}/opentelemetry");
    let descriptors = protox::compile([REQUEST, RESPONSE], [ROOT])?;
    let mut builder = tonic_prost_build::configure();
    for message in descriptors.file.iter().filter(|file| file.name() == REQUEST).flat_map(|file| &file.message_type) {
        let path = format!(".otlp.{}", message.name());
        builder = builder.type_attribute(&path, DESERIALIZE);
        for field in &message.field {
            builder = builder.field_attribute(format!("{path}.{}", field.name()), serde_attribute(field));
        }
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}

/// In JSON, a field has its name in camel case or as in the schema, and `null` is its default.
fn serde_attribute(field: &FieldDescriptorProto) -> String {
    let name = field.name();
    let function = match field.r#type() {
        Type::Message | Type::String | Type::Bool => "or_default",
        Type::Bytes if name.ends_with("_id") => "hex_bytes",
        Type::Bytes => "base64_bytes",
        _ if name == "aggregation_temporality" => "temporality",
        _ if field.label() == Label::Repeated => "numbers",
        _ if field.proto3_optional() => "optional_number",
        _ => "number",
    };
    format!(r#"#[serde(alias = "{name}", deserialize_with = "crate::otlp::json::{function}")]"#)
}
