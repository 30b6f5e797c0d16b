//! Finds what is valid but almost certainly a mistake. Only the user's file is checked: its copy in a run folder must always open.

use std::path::Path;

use notation::yaml::Problem;

use super::Check;
use super::requests::operations;
use crate::StoreFile;
use crate::model::{Definition, Text};

/// The likely mistakes in a valid file.
pub(crate) fn implausibilities(file: &StoreFile) -> Vec<Problem> {
    let mut check = Check::of(file, &file.text);
    check.port_is_passed();
    check.operands_are_sent();
    check.paths_are_absolute(file.here());
    check.finish()
}

impl Check<'_> {
    fn port_is_passed(&mut self) {
        let (file, port) = (self.file, self.port_names()[0]);
        if !file.fixed_ports.contains_key(port) && !file.uses(|name| name.split('.').next() == Some(port)) {
            let advice = format!(
                "the run chooses its number: give `{{{port}}}` or `{{{port}.port}}` to the node, in a command, in `env` or in a file"
            );
            self.refuse(file.ports[0].location(), format!("no node is told its port `{port}`"), advice);
        }
    }

    fn operands_are_sent(&mut self) {
        for (purpose, exchange) in self.file.client.requests().into_iter().flat_map(operations) {
            let used = exchange.placeholders();
            for operand in
                purpose.operands().iter().filter(|operand| !used.iter().any(|name| name == *operand))
            {
                let advice = if exchange
                    .body
                    .iter()
                    .chain([&exchange.request])
                    .any(|text| text.contains(&format!("${{{operand}}}")))
                {
                    "write it without a `$`"
                } else if exchange.is_grpc() {
                    "put it into a field under `json`, or compare with it by `equals`"
                } else {
                    "put it into the path, the body or a header, or compare with it by `equals`"
                };
                self.refuse(
                    exchange.request.location(),
                    format!("this operation does not use `{{{operand}}}`"),
                    advice,
                );
            }
        }
    }

    /// The commands of a node run in its own directory, so they do not find what lies beside the store file by its name.
    fn paths_are_absolute(&mut self, here: &Path) {
        let file = self.file;
        for argument in commands(self.file).flat_map(|command| &command[1..]) {
            let name = argument.trim_start_matches("./");
            let is_path = argument.contains(['.', '/']) && Path::new(name).is_relative();
            if is_path && here.join(name).is_file() && file.all_files().all(|(own, _)| own != name) {
                let message =
                    format!("`{name}` lies beside the store file, and the command runs in another directory");
                self.refuse(argument.location(), message, format!("write '{{here}}/{name}'"));
            }
        }
    }
}

/// The commands that start a node, ask it, or serve as its client.
pub(super) fn commands(file: &Definition) -> impl Iterator<Item = &[Text]> {
    let of_clients = [&file.leader, &file.client.command].into_iter().flatten();
    file.node_commands()
        .chain(of_clients)
        .chain(file.ready_commands())
        .map(|command| command.as_slice())
        .chain(file.setup.as_ref().and_then(|setup| setup.command()))
}
