//! The names that a file declares: its own, and those of its ports, settings and placeholders.

use notation::yaml::Location;

use super::Check;
use super::placeholders::RESERVED;
use crate::Port;

impl Check<'_> {
    pub(super) fn names(&mut self) {
        let file = self.file;
        if !is_word(&file.name, "-_.") {
            let advice = "it becomes a part of file names: use letters, digits, `-`, `_` and `.`";
            self.refuse(
                file.name.location(),
                format!("`{}` cannot be the name of a store", *file.name),
                advice,
            );
        }
        self.ports();
        for (name, value) in file.settings.iter().filter(|(name, _)| !is_word(name, "-_.")) {
            let advice = "use letters, digits, `-`, `_` and `.`, and begin with a letter or a digit";
            self.refuse(
                self.source.key(value, name),
                format!("`{name}` cannot be the name of a setting"),
                advice,
            );
        }
        for (name, values) in &file.allowed {
            self.one_of(self.source.key(values, name), name, "setting", &self.settings());
            if let Some(default) = file.settings.get(name).filter(|default| !values.contains(default)) {
                let advice = format!("`allowed` has: {}", values.join(", "));
                self.refuse(default.location(), format!("the default of `{name}` is not allowed"), advice);
            }
        }
        for (name, known) in file.non_defaults.iter().filter(|(name, _)| !file.takes(name)) {
            self.refuse(
                self.source.key(known, name),
                format!("`--with` cannot set `{name}`, so nobody could restore its default"),
                format!("add it to `settings`, and write `{{with.{name}}}` in the place of its value"),
            );
        }
        let source = self.source;
        let mut declared: Vec<(&str, &str, Option<Location>)> = Vec::new();
        declared.extend(file.ports.iter().map(|port| (Port::parse(port).name, "port", port.location())));
        declared.extend(file.lists.iter().map(|(name, list)| (&**name, "list", source.key(list, name))));
        declared
            .extend(file.choices.iter().map(|(name, choice)| (&**name, "choice", source.key(choice, name))));
        declared.extend(
            file.options.iter().map(|(name, options)| (&**name, "set of options", source.key(options, name))),
        );
        for (number, &(name, what, place)) in declared.iter().enumerate() {
            let advice = match declared[..number].iter().find(|(earlier, ..)| *earlier == name) {
                Some((_, other, _)) => format!("a {other} has that name already"),
                None if RESERVED.contains(&name) => format!("these names are taken: {}", RESERVED.join(", ")),
                None if is_word(name, "-_") && name.starts_with(|first: char| first.is_ascii_lowercase()) => continue,
                None if what == "port" && name.parse::<u16>().is_ok() => {
                    "the run chooses the numbers: write a name such as `api`, and give `{api.port}` to the node; or fix it under `fixed_ports`".to_owned()
                }
                None => "begin with a lower-case letter, and use letters, digits, `-` and `_`".to_owned(),
            };
            self.refuse(place, format!("`{name}` cannot be the name of a {what}"), advice);
        }
    }

    fn ports(&mut self) {
        let file = self.file;
        if file.ports.is_empty() {
            self.refuse(
                file.ports.location(),
                "a node needs a port",
                "name the one for clients first, as in [api, peer]",
            );
        }
        for (number, (entry, port)) in file.ports.iter().zip(file.port_list()).enumerate() {
            if !port.tcp && !port.udp {
                let advice = format!("write {0}, {0}/udp or {0}/tcp+udp", port.name);
                self.refuse(entry.location(), format!("`{}` has an unknown protocol", **entry), advice);
            } else if number == 0 && !port.tcp {
                self.refuse(
                    entry.location(),
                    "the first port is for clients, and has to carry TCP",
                    "put that port first",
                );
            }
        }
        if let Some(peers) = &file.peer_ports {
            let (all, named): (_, Vec<&str>) =
                (self.port_names(), peers.iter().map(|name| name.as_str()).collect());
            if !all.ends_with(&named) {
                let advice = format!("`ports` has, in this order: {}", all.join(", "));
                self.refuse(peers.location(), "`peer_ports` have to be the last ones of `ports`", advice);
            }
        }
    }
}

/// Whether a name begins with a letter or digit, and has only letters, digits and the characters in `others`.
pub(super) fn is_word(name: &str, others: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || others.contains(letter))
}
