//! Holds the services, methods, field numbers and enum values of the gRPC interfaces to their list.

use std::collections::BTreeSet;

use prost::Message;
use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorSet};

#[test]
fn every_service_and_field_is_as_it_was_listed() {
    let lines = include_str!("wire.txt").lines().filter(|line| !line.starts_with('#'));
    let (listed, present) = (BTreeSet::from_iter(lines.map(str::to_owned)), present());
    let lines =
        |these: &BTreeSet<String>, others| Vec::from_iter(these.difference(others).cloned()).join("\n");
    assert!(listed.is_subset(&present), "these are gone or changed:\n{}", lines(&listed, &present));
    assert!(present.is_subset(&listed), "add these to proto/tests/wire.txt:\n{}", lines(&present, &listed));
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
            lines.insert(format!("{scope}.{}.{} = {}", one.name(), value.name(), value.number()));
        }
    }
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        lines.insert(format!("{name} message"));
        for field in &message.field {
            let label = keyword(field.label().as_str_name());
            let kind = field.type_name.clone().unwrap_or_else(|| keyword(field.r#type().as_str_name()));
            let oneof = field.oneof_index.map(|index| message.oneof_decl[index as usize].name());
            let oneof = oneof.map(|oneof| format!(" in {oneof}")).unwrap_or_default();
            lines.insert(format!("{name}.{} = {}: {label} {kind}{oneof}", field.name(), field.number()));
        }
        add_types(&name, &message.nested_type, &message.enum_type, lines);
    }
}

/// `repeated` for `LABEL_REPEATED`, `string` for `TYPE_STRING`.
fn keyword(constant: &str) -> String {
    constant.rsplit('_').next().unwrap_or_default().to_lowercase()
}
