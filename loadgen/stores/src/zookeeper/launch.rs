//! Starts nodes of ZooKeeper, as Debian installs it.
//!
//! A node has three ports: for clients, for the leader's followers, and for elections.

use std::path::{Path, PathBuf};

use super::client::Zookeeper;
use crate::target::{Launch, NodeCommand, NodeSpec, NodeStatus, Package, Plan, Program};

/// Debian's ZooKeeper, and what it needs to write its log.
const CLASS_PATH: &str =
    "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-log4j12.jar:/usr/share/java/log4j-1.2.jar";
/// The environment variable for the directory of an unpacked release, which is used instead.
const HOME_VARIABLE: &str = "ZOOKEEPER_HOME";
const MAIN_CLASS: &str = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
/// Environment variables that add options or classes.
const JAVA_VARIABLES: [&str; 4] = [
    "CLASSPATH",
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "_JAVA_OPTIONS",
];

/// Warnings go to standard error, each with one line of its exception: the first one names the cause.
const LOGGING: &str = "log4j.rootLogger=WARN, stderr

log4j.appender.stderr=org.apache.log4j.ConsoleAppender

log4j.appender.stderr.target=System.err

log4j.appender.stderr.layout=org.apache.log4j.EnhancedPatternLayout

log4j.appender.stderr.layout.ConversionPattern=%d %p %c{1}: %m %throwable{short}%n
";

impl Zookeeper {
    /// Where Java finds ZooKeeper: in the release that `ZOOKEEPER_HOME` names, or else in Debian's package.
    pub fn class_path() -> String {
        class_path(std::env::var(HOME_VARIABLE).ok().as_deref())
    }
}

fn class_path(home: Option<&str>) -> String {
    match home {
        None | Some("") => CLASS_PATH.to_owned(),
        Some(home) => format!("{home}/lib/*"),
    }
}

impl Launch for Zookeeper {
    fn ports(&self) -> usize {
        3
    }

    /// A node opens sessions only while there is a leader, but does not name it.
    fn has_leader(&self) -> bool {
        false
    }

    fn elects(&self) -> bool {
        self.has_leader()
    }

    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let node_spec = &plan.seats[node];
        let arguments = [
            // Otherwise a killed node leaves a file in the system's temporary directory.
            "-XX:-UsePerfData",
            &format!("-Dlog4j.configuration=file:{}", logging(node_spec).display()),
            "-cp",
            &Zookeeper::class_path(),
            MAIN_CLASS,
            &configuration(node_spec).display().to_string(),
        ];
        NodeCommand {
            program: Program::Installed {
                name: "java",
                package: Package::Debian("zookeeperd"),
                withheld: |name| JAVA_VARIABLES.contains(&name),
            },
            arguments: arguments.map(str::to_owned).to_vec(),
        }
    }

    /// The main class and its file: options of Java come before them.
    fn last_arguments(&self) -> usize {
        2
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let node_spec = &plan.seats[node];
        vec![
            (node_spec.data.join("myid"), (node + 1).to_string()),
            (logging(node_spec), LOGGING.to_owned()),
            (configuration(node_spec), self.settings(plan, node_spec)),
        ]
    }

    fn software(&self, probed: &NodeStatus) -> String {
        probed.software.clone()
    }

    fn durability(&self) -> &'static str {
        match self.directives.get("forceSync").map(String::as_str) {
            Some("no") => "an acknowledged write is in the memory of a majority",
            _ => "every write is synced on a majority before it is acknowledged",
        }
    }
}

impl Zookeeper {
    /// The configuration file of a node. Of settings that are given twice, the last one counts.
    fn settings(&self, plan: &Plan, node_spec: &NodeSpec) -> String {
        let mut settings = vec![
            ("dataDir".to_owned(), node_spec.data.display().to_string()),
            ("clientPort".to_owned(), node_spec.ports[0].to_string()),
        ];
        let fixed = [
            ("clientPortAddress", "127.0.0.1"),
            ("admin.enableServer", "false"),
            // By default, a node accepts only 60 connections from one address.
            ("maxClientCnxns", "0"),
            // The limits below are multiples of this time, in milliseconds.
            ("tickTime", "500"),
            ("initLimit", "20"),
            ("syncLimit", "10"),
            // Sessions without requests end after this time, and their connections with them.
            ("maxSessionTimeout", "3600000"),
        ];
        settings.extend(fixed.map(|(name, value)| (name.to_owned(), value.to_owned())));
        for (number, node_spec) in plan.seats.iter().enumerate() {
            let address = format!("127.0.0.1:{}:{}", node_spec.ports[1], node_spec.ports[2]);
            settings.push((format!("server.{}", number + 1), address));
        }
        settings.extend(self.directives.clone());
        let lines = settings.iter().map(|(name, value)| format!("{name}={value}\n"));
        lines.collect()
    }
}

fn configuration(node_spec: &NodeSpec) -> PathBuf {
    beside_data(node_spec, "zoo.cfg")
}

fn logging(node_spec: &NodeSpec) -> PathBuf {
    beside_data(node_spec, "log4j.properties")
}

fn beside_data(node_spec: &NodeSpec, name: &str) -> PathBuf {
    let folder: &Path = &node_spec.data;
    folder.with_file_name(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_replaces_the_package() {
        assert_eq!(class_path(Some("/opt/zookeeper")), "/opt/zookeeper/lib/*");
        assert_eq!([class_path(None), class_path(Some(""))], [CLASS_PATH; 2]);
    }

    #[test]
    fn additional_arguments_come_before_the_main_class() {
        let plan = Plan::new(Path::new("/nodes"), 1, &[1, 2, 3]);
        let command = Zookeeper::default().command_with(&plan, 0, &["-Xmx1g".to_owned()]);
        let [.., additional, class, _] = &command.arguments[..] else {
            panic!("{command:?}")
        };
        assert_eq!([additional, class], ["-Xmx1g", MAIN_CLASS]);
    }
}
