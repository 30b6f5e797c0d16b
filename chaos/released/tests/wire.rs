//! Holds services, methods, field numbers and enum values. `.ci/public_api/wire.py` writes the same lines for a release.

use std::collections::BTreeSet;

use prost::Message;
use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorSet};

use crate::{entries, read, releases};

#[test]
fn every_released_service_and_field_is_still_there() {
    let present = present();
    for release in releases() {
        let file = release.join("wire.txt");
        let released = read(&file);
        assert!(entries(&released).count() > 100, "{}", file.display());
        let missing: Vec<&str> = entries(&released)
            .filter(|line| !present.contains(*line))
            .collect();
        assert!(
            missing.is_empty(),
            "of {}, these are gone or changed: {missing:#?}",
            file.display()
        );
    }
}

fn present() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    let descriptors =
        FileDescriptorSet::decode(proto::DESCRIPTORS).expect("the build script has encoded them");
    for file in &descriptors.file {
        let package = file.package();
        add_types(package, &file.message_type, &file.enum_type, &mut lines);
        for service in &file.service {
            for method in &service.method {
                let stream = |is_stream| if is_stream { "stream " } else { "" };
                lines.insert(format!(
                    "{package}.{}/{} rpc ({}{}) returns ({}{})",
                    service.name(),
                    method.name(),
                    stream(method.client_streaming()),
                    method.input_type(),
                    stream(method.server_streaming()),
                    method.output_type()
                ));
            }
        }
    }
    lines
}

fn add_types(
    scope: &str,
    messages: &[DescriptorProto],
    enums: &[EnumDescriptorProto],
    lines: &mut BTreeSet<String>,
) {
    for one in enums {
        for value in &one.value {
            lines.insert(format!(
                "{scope}.{}.{} = {}",
                one.name(),
                value.name(),
                value.number()
            ));
        }
    }
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        lines.insert(format!("{name} message"));
        for field in &message.field {
            let label = keyword(field.label().as_str_name());
            let kind = field
                .type_name
                .clone()
                .unwrap_or_else(|| keyword(field.r#type().as_str_name()));
            let oneof = field
                .oneof_index
                .map(|index| message.oneof_decl[index as usize].name());
            let oneof = oneof.map(|oneof| format!(" in {oneof}")).unwrap_or_default();
            lines.insert(format!(
                "{name}.{} = {}: {label} {kind}{oneof}",
                field.name(),
                field.number()
            ));
        }
        add_types(&name, &message.nested_type, &message.enum_type, lines);
    }
}

/// `repeated` for `LABEL_REPEATED`, `string` for `TYPE_STRING`.
fn keyword(constant: &str) -> String {
    constant.rsplit('_').next().unwrap_or_default().to_lowercase()
}
