//! The names of external nodes: the run calls them `n1`, `n2` and so on, in the order of their hosts, but they have
//! names of their own.

use record::answers::Answer;
use record::{Event, NodeSample, Observation, place_of_member};

use crate::store::Introduction;

/// What the nodes of a cluster call themselves. Nodes that a run has started have the names of the run, unless they have
/// taken the place of a removed member.
#[derive(Debug, Clone, Default)]
pub struct NodeNames {
    /// Pairs of a node's own name and its name in the run. Empty if there is no difference.
    own: Vec<(String, String)>,
}

impl NodeNames {
    /// `nodes` are all nodes of the run, with their names there. An error says why they are not one whole cluster.
    pub fn new(nodes: Vec<(Introduction, String)>) -> Result<NodeNames, String> {
        let mut names: Vec<&str> = nodes.iter().map(|(node, _)| node.name.as_str()).collect();
        names.sort_unstable();
        for (node, in_run) in &nodes {
            let mut members: Vec<&str> = node.members.iter().map(String::as_str).collect();
            members.sort_unstable();
            if !members.is_empty() && members != names {
                return Err(format!(
                    "{in_run} belongs to a cluster of {}, but the nodes on the hosts are {}",
                    members.join(", "),
                    names.join(", ")
                ));
            }
        }
        let mentioned = nodes.into_iter().filter(|(node, _)| node.mentions_names);
        let own = mentioned.map(|(node, in_run)| (node.name, in_run));
        Ok(NodeNames { own: own.collect() })
    }

    /// What the node with this name in the run calls itself.
    pub fn own<'a>(&'a self, in_run: &'a str) -> &'a str {
        let node = self.own.iter().find(|(_, name)| name == in_run);
        node.map_or(in_run, |(own, _)| own.as_str())
    }

    /// Replaces the names that a node has reported by those in the run.
    pub fn translate_sample(&self, sample: &mut NodeSample) {
        self.translate(&mut sample.leader);
        if let Some(log) = &mut sample.log {
            self.translate(&mut log.voted_for);
        }
    }

    /// Translates the node name in a client operation to the name in the run.
    pub fn translate_event(&self, event: &mut Event) {
        self.translate(&mut event.node);
    }

    /// Translates the node name in a client observation to the name in the run.
    pub fn translate_observation(&self, observation: &mut Observation) {
        let node = match observation {
            Observation::Watch(message) => &mut message.node,
            Observation::Scan(answer) => &mut answer.node,
            Observation::Stamped(answer) => &mut answer.node,
        };
        if let Some(in_run) = self.in_run(node) {
            *node = in_run.to_owned();
        }
    }

    /// The same for any other response to a client.
    pub fn translate_answer(&self, answer: &mut Answer) {
        let node = match answer {
            Answer::Changes(message) => &mut message.node,
            Answer::Page(page) => &mut page.node,
            Answer::StaleScan(scan) => &mut scan.node,
            Answer::Session(answer) => &mut answer.node,
            Answer::Refusal(refusal) => &mut refusal.node,
            Answer::WatchOpened(_) | Answer::Operator(_) | Answer::Limits(_) => return,
        };
        if let Some(in_run) = self.in_run(node) {
            *node = in_run.to_owned();
        }
    }

    /// Translates a name, or clears it if the node is not part of the run: the run may use that name for another node.
    fn translate(&self, name: &mut Option<String>) {
        if !self.own.is_empty() || name.as_deref().and_then(place_of_member).is_some() {
            *name = name.take().and_then(|own| self.in_run(&own).map(str::to_owned));
        }
    }

    fn in_run<'a>(&'a self, own: &'a str) -> Option<&'a str> {
        if self.own.is_empty() {
            return place_of_member(own);
        }
        let node = self.own.iter().find(|(name, _)| name == own);
        node.map(|(_, in_run)| in_run.as_str())
    }
}

#[cfg(test)]
mod tests {
    use record::{NodeLog, Role, StampReply, StampedAnswer};

    use super::*;

    /// Nodes of one cluster, in the order of their hosts.
    fn nodes(names: &[&str], members: &[&str]) -> Vec<(Introduction, String)> {
        let introduction = |name: &str| Introduction {
            name: name.to_owned(),
            members: members.iter().map(|member| (*member).to_owned()).collect(),
            mentions_names: true,
        };
        let nodes = names.iter().zip(1..);
        nodes.map(|(name, number)| (introduction(name), format!("n{number}"))).collect()
    }

    fn sample(leader: &str, vote: &str) -> NodeSample {
        NodeSample {
            leader: Some(leader.to_owned()),
            log: Some(NodeLog { voted_for: Some(vote.to_owned()), ..NodeLog::default() }),
            ..NodeSample::bare("n1", 1, Role::Follower)
        }
    }

    /// A node's own name may be the run's name for another node. The two must not be mixed up.
    #[test]
    fn nodes_have_the_names_of_the_run_whatever_they_call_themselves() {
        let own = ["n2", "store-0", "n1"];
        let names = NodeNames::new(nodes(&own, &own)).unwrap();
        assert_eq!(["n1", "n2", "n3"].map(|in_run| names.own(in_run)), own);

        let mut reported = sample("n1", "store-0");
        names.translate_sample(&mut reported);
        assert_eq!(reported, sample("n3", "n2"));
        let mut reported = sample("n3", "n2");
        names.translate_sample(&mut reported);
        assert_eq!((reported.leader, reported.log.unwrap().voted_for), (None, Some("n1".to_owned())));

        let mut seen = Observation::Stamped(StampedAnswer {
            session: 1,
            sequence: 1,
            key: "k".to_owned(),
            time: 1,
            node: "n2".to_owned(),
            reply: StampReply::Done(1),
        });
        names.translate_observation(&mut seen);
        assert!(matches!(&seen, Observation::Stamped(answer) if answer.node == "n1"), "{seen:?}");
    }

    #[test]
    fn nodes_that_a_run_has_started_keep_their_names() {
        let names = NodeNames::default();
        assert_eq!(names.own("n1"), "n1");
        // n4 has joined during the run.
        let mut reported = sample("n4", "n4");
        names.translate_sample(&mut reported);
        assert_eq!(reported, sample("n4", "n4"));
        let mut reported = sample("n2-2", "n3-4");
        names.translate_sample(&mut reported);
        assert_eq!(reported, sample("n2", "n3"));
    }

    /// As for etcd, whose observers know the names of the run.
    #[test]
    fn names_that_nobody_mentions_replace_none() {
        let mut nodes = nodes(&["8e9e", "91bc"], &["91bc", "8e9e"]);
        nodes.iter_mut().for_each(|(node, _)| node.mentions_names = false);
        let names = NodeNames::new(nodes).unwrap();
        let mut reported = sample("n2", "n1");
        names.translate_sample(&mut reported);
        assert_eq!(reported, sample("n2", "n1"));
    }

    #[test]
    fn nodes_that_are_not_one_whole_cluster_are_refused() {
        let refused = |names: &[&str], members: &[&str]| NodeNames::new(nodes(names, members)).unwrap_err();
        let error = refused(&["a", "b"], &["c", "b", "a"]);
        assert!(error.contains("a cluster of a, b, c, but") && error.ends_with("are a, b"), "{error}");
        // Each node is the only member of a cluster.
        refused(&["a", "a"], &["a"]);
        // A new cluster may have no leader yet that could list the members.
        NodeNames::new(nodes(&["a", "b"], &[])).unwrap();
    }
}
