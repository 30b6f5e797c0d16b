//! The services of a store, from `.proto` files or by reflection.
//!
//! Only messages and methods matter. So custom options are ignored, and so is an import that cannot be found, unless a type of it is used.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use prost::Message as _;
use protox::file::{File, FileResolver as _, GoogleFileResolver};
use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use protox::prost_reflect::{DescriptorPool, MethodDescriptor, ServiceDescriptor};
use storefile::StoreFile;
use storefile::model::Exchange;
use tonic::Code;

use super::binding::{metadata, no_such};
use super::{Values, is_timeout};
use crate::target::Malformed;
use crate::target::protobuf::{Fields, put_bytes};
use crate::wire::{CallError, Connection, Method};

/// The versions of reflection have the same messages.
const REFLECTION: [&str; 2] = [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];
/// The fields of a request and of a response in `reflection.proto`.
const FILE_BY_NAME: u32 = 3;
const FILE_WITH_SYMBOL: u32 = 4;
const LIST_SERVICES: u32 = 7;
const FILES: u32 = 4;
const SERVICES: u32 = 6;

#[derive(Debug, Default)]
pub(super) struct Types {
    pub(super) services: Vec<ServiceDescriptor>,
    /// The names of all services, also of those that were not asked for.
    names: Vec<String>,
    /// The files that were read.
    pub(super) paths: Vec<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum TypesError {
    /// The node has not responded.
    #[error("{0}")]
    Node(String),
    /// The store file has to change.
    #[error("{0}")]
    File(String),
}

/// Descriptors by the names under which they are imported.
type Files = BTreeMap<String, FileDescriptorProto>;

pub(super) fn has_files(file: &StoreFile) -> bool {
    file.client.grpc.as_ref().is_some_and(|grpc| !grpc.proto.is_empty())
}

/// A path of the store file, from its directory.
pub(super) fn from_here(name: &str) -> &Path {
    Path::new(name.strip_prefix("{here}/").unwrap_or(name))
}

impl Types {
    /// The types for these conversations with the node behind `wire`.
    pub(super) async fn of(
        file: &StoreFile,
        exchanges: &[&Exchange],
        wire: &Connection,
        values: Values<'_>,
        limit: Duration,
    ) -> Result<Types, TypesError> {
        if has_files(file) {
            return Types::of_store(file).map_err(TypesError::File);
        }
        let calls = exchanges.iter().flat_map(|exchange| exchange.chain());
        let wanted = Vec::from_iter(calls.map(|call| call.service_and_method().0));
        let metadata = metadata(file, None, values).map_err(TypesError::File)?;
        Types::reflected(wire, metadata, &|name| wanted.contains(&name), limit).await
    }

    /// The types in the `.proto` files of a store file.
    pub(super) fn of_store(file: &StoreFile) -> Result<Types, String> {
        let mut types = Types::default();
        for name in file.client.grpc.iter().flat_map(|grpc| &grpc.proto) {
            let added = types.add_file(file.here(), from_here(name));
            added.map_err(|error| format!("`proto` ({}): {error}", file.cite(name.location())))?;
        }
        Ok(types)
    }

    /// Adds the file at `path` from `here`. Its imports are looked for in its directory, and in those above it.
    pub(super) fn add_file(&mut self, here: &Path, path: &Path) -> Result<(), String> {
        let depth = here.components().count();
        let above = (1..depth).map(|levels| PathBuf::from_iter(std::iter::repeat_n("..", levels)));
        let directories = Vec::from_iter(path.ancestors().skip(1).map(Path::to_owned).chain(above));
        let (mut files, mut next) = (Files::new(), Some((path.display().to_string(), Some(path.to_owned()))));
        while let Some((name, path)) = next {
            let mut descriptor = stand_in(&name);
            if let Some(path) = path {
                let text = std::fs::read_to_string(here.join(&path));
                let text =
                    text.map_err(|error| format!("cannot read {}: {error}", here.join(&path).display()))?;
                // Only this form of the error has the line.
                let parsed = File::from_source(&name, &text).map_err(|error| format!("{error:?}"))?;
                descriptor = parsed.file_descriptor_proto().clone();
                self.paths.push(path);
            }
            files.insert(name, descriptor);
            next = missing_import(&files).map(|name| {
                let mut paths = directories.iter().map(|directory| directory.join(&name));
                let found = paths.find(|path| here.join(path).is_file());
                (name, found)
            });
        }
        let services = Vec::from_iter(pool(files)?.services());
        self.names.extend(services.iter().map(|service| service.full_name().to_owned()));
        self.services.extend(services);
        Ok(())
    }

    /// Asks a node for the services whose names are `wanted`.
    pub(super) async fn reflected(
        wire: &Connection,
        metadata: Vec<(String, String)>,
        wanted: &(dyn Fn(&str) -> bool + Sync),
        limit: Duration,
    ) -> Result<Types, TypesError> {
        let [current, old] = REFLECTION.map(|path| Method::with_metadata(path, metadata.clone()));
        let mut reflection = Reflection { wire, method: current, limit };
        let mut listed = reflection.ask(LIST_SERVICES, "*", SERVICES).await;
        if matches!(listed, Err(TypesError::File(_))) {
            reflection.method = old;
            listed = reflection.ask(LIST_SERVICES, "*", SERVICES).await;
        }
        let names = listed?.into_iter().flat_map(|service| repeated(&service, 1).unwrap_or_default());
        let names = Vec::from_iter(names.map(|name| String::from_utf8_lossy(&name).into_owned()));
        let mut services = Vec::new();
        for name in Vec::from_iter(names.iter().filter(|name| wanted(name))) {
            let mut files = Files::new();
            reflection.add_files(FILE_WITH_SYMBOL, name, &mut files).await?;
            while let Some(import) = missing_import(&files) {
                reflection.add_files(FILE_BY_NAME, &import, &mut files).await?;
                files.entry(import).or_insert_with_key(|import| stand_in(import));
            }
            let service = pool(files)
                .and_then(|pool| pool.get_service_by_name(name).ok_or("it sends no file with it".to_owned()));
            services.push(
                service.map_err(|why| reflection.unusable(&format!("it does not describe {name}: {why}")))?,
            );
        }
        Ok(Types { services, names, paths: Vec::new() })
    }

    /// The method of a call, or else those that exist.
    pub(super) fn method(&self, exchange: &Exchange) -> Result<MethodDescriptor, String> {
        let (name, method) = exchange.service_and_method();
        let service = self.services.iter().find(|service| service.full_name() == name);
        let service =
            service.ok_or_else(|| no_such("the store", "service", name, self.names.iter().cloned()))?;
        let names = service.methods().map(|one| one.name().to_owned());
        service
            .methods()
            .find(|one| one.name() == method)
            .ok_or_else(|| no_such(name, "method", method, names))
    }
}

/// Reflection is a stream in both directions. With one request, it is like a unary call.
struct Reflection<'a> {
    wire: &'a Connection,
    method: Method,
    limit: Duration,
}

impl Reflection<'_> {
    /// The list in the field `answer` of the response; empty if the node does not know what is asked for.
    async fn ask(&self, question: u32, name: &str, answer: u32) -> Result<Vec<Vec<u8>>, TypesError> {
        let call =
            self.wire.call(self.method, Some(self.limit), |out| put_bytes(question, name.as_bytes(), out));
        let address = self.wire.address();
        let response = match tokio::time::timeout(self.limit, call).await {
            Ok(Ok(response)) => response,
            Ok(Err(CallError::Status(status))) if status.grpc_code() == Code::NotFound => {
                return Ok(Vec::new());
            }
            Ok(Err(CallError::Status(status))) if status.grpc_code() == Code::Unimplemented => {
                return Err(self.unusable("it has no reflection"));
            }
            Ok(Err(CallError::Status(status)))
                if status.grpc_code() != Code::Unavailable && !is_timeout(status.grpc_code()) =>
            {
                return Err(self.unusable(&format!(
                    "its reflection answers {:?}: {}",
                    status.grpc_code(),
                    status.message
                )));
            }
            Ok(Err(error)) => return Err(TypesError::Node(error.to_string())),
            Err(_) => return Err(TypesError::Node(format!("the reflection of {address} does not answer"))),
        };
        let list = repeated(response.body(), answer).and_then(|lists| repeated(&lists.concat(), 1));
        list.map_err(|malformed| self.unusable(&malformed.to_string()))
    }

    async fn add_files(&self, question: u32, name: &str, files: &mut Files) -> Result<(), TypesError> {
        for bytes in self.ask(question, name, FILES).await? {
            let file =
                FileDescriptorProto::decode(&*bytes).map_err(|error| self.unusable(&error.to_string()))?;
            files.entry(file.name().to_owned()).or_insert(file);
        }
        Ok(())
    }

    fn unusable(&self, why: &str) -> TypesError {
        TypesError::File(format!(
            "cannot get the types from the node at {}: {why}; name its files in the store file, as in `client: {{ grpc: {{ proto: [kv.proto] }} }}`",
            self.wire.address()
        ))
    }
}

fn repeated(message: &[u8], number: u32) -> Result<Vec<Vec<u8>>, Malformed> {
    let (mut fields, mut found) = (Fields::of(message), Vec::new());
    while let Some((field, value)) = fields.next()? {
        found.extend((field == number).then(|| value.bytes().to_vec()));
    }
    Ok(found)
}

fn missing_import(files: &Files) -> Option<String> {
    files.values().flat_map(|file| &file.dependency).find(|name| !files.contains_key(*name)).cloned()
}

/// An import that was not found: one of Google's, or else an empty file.
fn stand_in(name: &str) -> FileDescriptorProto {
    match GoogleFileResolver::new().open_file(name) {
        Ok(file) => file.file_descriptor_proto().clone(),
        Err(_) => FileDescriptorProto { name: Some(name.to_owned()), ..FileDescriptorProto::default() },
    }
}

fn pool(mut files: Files) -> Result<DescriptorPool, String> {
    let absent = files
        .values()
        .filter(|file| file.package.is_none() && file.message_type.is_empty() && file.service.is_empty());
    let absent = Vec::from_iter(absent.map(|file| file.name().to_owned()));
    files.values_mut().for_each(remove_custom_options);
    let mut pool = DescriptorPool::new();
    pool.add_file_descriptor_protos(files.into_values()).map_err(|error| match &absent[..] {
        [] => format!("{error:?}"),
        absent => format!("{error:?}; these imports were not found: {}", absent.join(", ")),
    })?;
    Ok(pool)
}

fn remove_custom_options(file: &mut FileDescriptorProto) {
    fn of_enum(one: &mut EnumDescriptorProto) {
        one.options.iter_mut().for_each(|options| keep_standard(&mut options.uninterpreted_option));
        one.value.iter_mut().for_each(|value| value.options = None);
    }
    fn of_message(message: &mut DescriptorProto) {
        message.options.iter_mut().for_each(|options| keep_standard(&mut options.uninterpreted_option));
        let of_fields = message.field.iter_mut().flat_map(|field| &mut field.options);
        of_fields.for_each(|options| keep_standard(&mut options.uninterpreted_option));
        message.oneof_decl.iter_mut().for_each(|oneof| oneof.options = None);
        message.extension.clear();
        message.enum_type.iter_mut().for_each(of_enum);
        message.nested_type.iter_mut().for_each(of_message);
    }
    fn keep_standard(options: &mut Vec<UninterpretedOption>) {
        options.retain(|option| option.name.iter().all(|part| !part.is_extension));
    }
    file.options = None;
    file.extension.clear();
    file.enum_type.iter_mut().for_each(of_enum);
    file.message_type.iter_mut().for_each(of_message);
    for service in &mut file.service {
        service.options = None;
        service.method.iter_mut().for_each(|method| method.options = None);
    }
}
