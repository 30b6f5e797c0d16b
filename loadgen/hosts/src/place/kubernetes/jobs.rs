//! New pods. Each belongs to a Job of its own, so the cluster removes it when it has ended, even if this machine has failed.

use record::format::count;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::pod::{self, items, text};
use super::pods::Pods;
use super::{Kubernetes, POLL_INTERVAL, REQUEST_TIMEOUT, START_TIMEOUT, input, not_started};
use crate::place::{PlaceError, Tell, new_group_name, node_name};

/// The cluster ends a Job after a day, whatever runs in it, and also if its pod has never started.
const SECONDS_MAX: u32 = 24 * 60 * 60;
/// How long a Job stays after its end, so that a run can still read why its pod has failed.
const SECONDS_KEPT: u32 = 60;

impl Kubernetes {
    /// Creates Jobs, and returns their pods, which may not run yet.
    pub(super) async fn create(&self, hosts: usize, tell: Tell<'_>) -> Result<Pods, PlaceError> {
        tell(format!("starting {} in {}", count(hosts, "pod"), self.name()));
        let group = new_group_name();
        let jobs: Vec<String> = (0..hosts).map(|host| format!("{group}-{}", node_name(host))).collect();
        let manifest = manifest(&group, &jobs, &self.template(&group));
        let selector = format!("--selector={}={group}", pod::GROUP_LABEL);
        // The cluster deletes the pods of the Jobs.
        let delete = self.kubectl(&["delete", "jobs", &selector, "--wait=false", REQUEST_TIMEOUT]);
        let pods = Pods::new(Vec::new(), selector, pod::CONTAINER.to_owned(), &[delete]);
        let mut pods = pods.map_err(not_started)?;
        let mut create = self.kubectl(&["create", "--filename=-", REQUEST_TIMEOUT]);
        create.stdin(input(&manifest.to_string()).map_err(not_started)?);
        let own = if self.pod.is_some() { "check `pod`; " } else { "" };
        self.run_kubectl(create, &format!("{own}{}", self.advice_on_rights())).await?;
        pods.names = self.wait_for_pods(&jobs, &pods.selector).await?;
        Ok(pods)
    }

    /// Waits until each Job has a pod, and returns their names. A cluster accepts a Job even if it refuses its pod, and says so only in an
    /// event.
    async fn wait_for_pods(&self, jobs: &[String], selector: &str) -> Result<Vec<String>, PlaceError> {
        let deadline = Instant::now() + START_TIMEOUT;
        loop {
            if let Some(names) = pods_of(jobs, &self.list(selector).await?) {
                return Ok(names);
            }
            let failures = "--field-selector=reason=FailedCreate";
            let get = self.kubectl(&["get", "events", failures, "--output=json", REQUEST_TIMEOUT]);
            if let Some(why) = refusal(jobs, &self.run_kubectl(get, &self.advice_on_rights()).await?) {
                return Err(self.error(
                    why,
                    "ask the owner of the namespace to allow such pods, or add what it demands with `pod`",
                ));
            }
            if Instant::now() > deadline {
                let why = format!("a Job has got no pod within {START_TIMEOUT:?}");
                return Err(
                    self.error(why, "check that the cluster runs Jobs, and that nothing suspends them")
                );
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn advice_on_rights(&self) -> String {
        format!(
            "`chaos manifests --namespace {} --user NAME` prints the rights that are needed there",
            self.namespace.value
        )
    }
}

/// Jobs with these names and this pod, for `kubectl create`.
fn manifest(group: &str, names: &[String], template: &Value) -> Value {
    let jobs = names.iter().map(|name| {
        json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": { "name": name, "labels": pod::labels(group) },
            "spec": {
                // Another pod would have neither the agent nor its data.
                "backoffLimit": 0,
                "activeDeadlineSeconds": SECONDS_MAX,
                "ttlSecondsAfterFinished": SECONDS_KEPT,
                "template": template,
            },
        })
    });
    json!({ "apiVersion": "v1", "kind": "List", "items": jobs.collect::<Vec<Value>>() })
}

/// The name of the pod of each Job, if all have one in this list of `kubectl get`.
fn pods_of(jobs: &[String], pods: &[u8]) -> Option<Vec<String>> {
    let list: Value = serde_json::from_slice(pods).unwrap_or_default();
    let names = jobs.iter().map(|job| {
        let mut pods = items(&list).iter();
        let pod = pods.find(|pod| pod["metadata"]["ownerReferences"][0]["name"] == *job)?;
        Some(pod::name(pod).to_owned())
    });
    names.collect()
}

/// What the first event about one of these Jobs says, in this list of `kubectl get`.
fn refusal(jobs: &[String], events: &[u8]) -> Option<String> {
    let list: Value = serde_json::from_slice(events).unwrap_or_default();
    let is_ours = |event: &&Value| jobs.iter().any(|job| event["involvedObject"]["name"] == *job);
    let event = items(&list).iter().find(is_ours)?;
    Some(text(&event["message"]).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn jobs() -> [String; 2] {
        ["run-1-n1", "run-1-n2"].map(str::to_owned)
    }

    fn list(items: &[Value]) -> Vec<u8> {
        json!({ "items": items }).to_string().into()
    }

    #[test]
    fn a_job_is_not_retried_ends_by_itself_and_is_removed() {
        let manifest = manifest("run-1", &jobs(), &pod::template("run-1", "debian:12", 1000));
        assert_eq!(items(&manifest).len(), 2);
        for job in items(&manifest) {
            let spec = &job["spec"];
            assert_eq!(spec["backoffLimit"], 0);
            assert_eq!(spec["activeDeadlineSeconds"], 86_400);
            assert_eq!(spec["ttlSecondsAfterFinished"], 60);
            // One selector finds the Jobs and their pods.
            for object in [job, &spec["template"]] {
                assert_eq!(object["metadata"]["labels"][pod::GROUP_LABEL], "run-1");
            }
        }
    }

    #[test]
    fn pods_are_in_the_order_of_their_jobs_once_all_have_one() {
        let pods = ["run-1-n2", "run-1-n1"].map(
            |job| json!({ "metadata": { "name": format!("{job}-x7k2p"), "ownerReferences": [{ "name": job }] } }),
        );
        assert_eq!(pods_of(&jobs(), &list(&pods[..1])), None);
        let names = pods_of(&jobs(), &list(&pods)).unwrap();
        assert_eq!(names, ["run-1-n1-x7k2p", "run-1-n2-x7k2p"]);
    }

    #[test]
    fn refusals_of_other_jobs_do_not_count() {
        let events = ["run-0-n2", "run-1-n2"]
            .map(|job| json!({ "involvedObject": { "name": job }, "message": format!("no pod for {job}") }));
        assert_eq!(refusal(&jobs(), &list(&events[..1])), None);
        assert_eq!(refusal(&jobs(), &list(&events)).unwrap(), "no pod for run-1-n2");
    }
}
