//! The manual, followed on a real Kubernetes cluster with one node, with no more rights than it names. The head of `kubernetes/cluster.sh` lists
//! the programs that this needs. `.ci/nightly kubernetes` runs it.

mod cluster;

use serde_json::Value;

use self::cluster::{Cluster, kill_run};
use crate::runs::code_of_sound_hunt;

/// The login with few rights.
const USER: &str = "ci";
/// Lists the Jobs and pods that runs have in their namespace.
const LEFT: &str = "kubectl --namespace chaos-test get jobs,pods --output name";
/// A scenario with one long partition.
const PARTITION: &str = "name: partition\nduration: 10m\nfaults:\n  \
                         - partition: { shape: isolate, mode: drop, target: leader, at: 1s, for: 9m }\n";
/// The nodes of the store, as pods reach them.
const ENDPOINTS: &str = "whitewater-store-1-0.whitewater-store.demo.svc:50051,\
                         whitewater-store-2-0.whitewater-store.demo.svc:50051,\
                         whitewater-store-3-0.whitewater-store.demo.svc:50051";
/// Waits until the store can spare a node, as its manifests say.
const STORE_STATUS: &str = "kubectl --namespace demo exec whitewater-store-1-0 -- \
                            whitewater-server ctl --endpoint localhost:50051 status --wait --timeout 1m > /dev/null";

/// A cluster with a namespace for tests, the login for it, and `staging.yaml`.
fn with_namespace() -> Cluster {
    let cluster = Cluster::start();
    cluster.run("chaos manifests --namespace chaos-test --service-account ci | kubectl apply -f -");
    cluster.wait_until_silent("kubectl --namespace chaos-test get serviceaccount default > /dev/null");
    cluster.log_in("chaos-test");
    let place = "kubernetes: { context: lab, namespace: chaos-test, image: localhost/tools:lab }";
    cluster.write("staging.yaml", place);
    cluster.write("partition.yaml", PARTITION);
    cluster
}

/// Writes an included scenario without its limits for the recovery and the traffic: the machine may be busy.
fn write_patient(cluster: &Cluster, name: &str) {
    cluster.run(&format!(
        "sed -e 's/recovers_within:.*/recovers_within: false/' \
         '{}/scenarios/{name}.yaml' > {name}.yaml",
        env!("CARGO_MANIFEST_DIR")
    ));
}

/// Deploys the reference store in the namespace `demo`, as its manifests say. They pass through `filter`.
fn deploy_store(cluster: &Cluster, filter: &str) {
    cluster.run(&format!(
        "kubectl create namespace demo\nopenssl rand -hex 32 > token\n\
         kubectl --namespace demo create secret generic whitewater-store --from-file=token\n\
         chaos manifests --namespace demo --store --image localhost/store:lab | {filter} | kubectl apply -f -",
    ));
    wait_for_store(cluster);
}

fn wait_for_store(cluster: &Cluster) {
    let pods = "whitewater-store-1-0 whitewater-store-2-0 whitewater-store-3-0";
    cluster.wait_until_silent(&format!(
        "kubectl --namespace demo wait --for condition=Ready pods {pods} > /dev/null\n{STORE_STATUS}"
    ));
}

/// The digest of the data in the first node of the store.
fn digest(cluster: &Cluster) -> String {
    let dump = "kubectl --namespace demo exec whitewater-store-1-0 -- whitewater-server ctl --token-file /token/token dump";
    let dump: Value = serde_json::from_str(&cluster.run(dump)).unwrap();
    dump["digest"].as_str().unwrap().to_owned()
}

/// Gives the login the role that the manual shows for pods that run already, in the namespace `demo`.
fn allow_running_pods(cluster: &Cluster, labels: &str) {
    let manual = include_str!("../../../../docs/drills.md").lines().map(str::trim);
    let rules: Vec<&str> = manual.filter_map(|line| line.strip_prefix("- { apiGroups")).collect();
    let role = format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {{ name: ci }}\nrules:\n- {{ apiGroups{}",
        rules.join("\n- { apiGroups")
    );
    cluster.write("role.yaml", &role);
    cluster.run(
        "kubectl --namespace demo apply -f role.yaml\nkubectl --namespace demo create serviceaccount ci\n\
         kubectl --namespace demo create rolebinding ci --role ci --serviceaccount demo:ci",
    );
    cluster.log_in("demo");
    let place = format!(
        "kubernetes: {{ context: lab, namespace: demo, image: localhost/tools:lab, running: {labels} }}"
    );
    cluster.write("running.yaml", &place);
}

/// Waits until all containers that runs have added to pods have ended.
fn wait_until_added_containers_end(cluster: &Cluster) {
    cluster.wait_until_silent(
        "kubectl --namespace demo get pods --output 'jsonpath={.items[*].status.ephemeralContainerStatuses[*].state.running}'",
    );
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn scenarios_pass_in_jobs_and_a_killed_run_leaves_none() {
    let cluster = with_namespace();
    for name in ["leader-isolated", "leader-kill"] {
        write_patient(&cluster, name);
    }
    let run = "chaos run leader-isolated.yaml leader-kill.yaml --on staging.yaml --out both";
    let printed = cluster.exits_with(0, USER, run);
    assert_eq!(printed.matches("starting 3 pods").count(), 1);
    cluster.wait_until_silent(LEFT);

    let run = cluster.run_until_injected(USER, "partition.yaml --on staging.yaml --out killed");
    assert_eq!(cluster.run(LEFT).lines().count(), 6);
    kill_run(run);
    cluster.wait_until_silent(LEFT);
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn the_cluster_removes_the_jobs_that_a_run_cannot_delete() {
    let cluster = with_namespace();
    let run = cluster.run_until_injected(USER, "partition.yaml --on staging.yaml --out killed");
    // Without its login, the run cannot clean up, as if its machine had failed.
    cluster.run("rm ci.conf");
    kill_run(run);
    // One pod is lost, and the others do not wait their ten minutes.
    cluster.run(
        "set -- $(kubectl --namespace chaos-test get pods --output name)\ntest $# = 3\n\
         kubectl --namespace chaos-test delete $1\nshift\n\
         for pod; do kubectl --namespace chaos-test exec $pod -- sh -c ': > /tmp/end'; done",
    );
    cluster.wait_until_silent(LEFT);
    let created =
        "kubectl --namespace chaos-test get events --field-selector reason=SuccessfulCreate --output name";
    assert_eq!(cluster.run(created).lines().count(), 3);
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn pods_that_cannot_start_are_explained_and_removed() {
    let cluster = with_namespace();
    let refused = |place: &str, expected: &str| {
        let run = format!("chaos run leader-kill --on {place}.yaml --out {place}");
        assert!(cluster.exits_with(5, USER, &run).contains(expected));
        cluster.wait_until_silent(LEFT);
    };
    cluster.run("sed s/tools/store/ staging.yaml > no-shell.yaml");
    refused("no-shell", "check `image`, which has to contain `sh`");
    cluster.run("sed s/chaos-test/default/ staging.yaml > other-namespace.yaml");
    refused("other-namespace", "Forbidden");
    cluster.run(
        "kubectl --namespace chaos-test create quota small --hard pods=2\n\
         kubectl --namespace chaos-test wait --for 'jsonpath={.status.hard.pods}=2' --timeout 5m quota small",
    );
    refused("staging", "exceeded quota: small");
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn the_store_takes_load_from_jobs_and_keeps_its_data_when_its_pods_are_deleted() {
    let cluster = with_namespace();
    // Two cores have to be enough for three nodes and two agents.
    deploy_store(&cluster, "sed 's/cpu: 500m/cpu: 100m/'");
    let load = format!(
        "loadgen coordinate --on staging.yaml --hosts 2 --out load --threshold 'goodput:count>100' \
         -- run --endpoints {ENDPOINTS} --rate 200 --duration 5s"
    );
    let printed = cluster.exits_with(0, USER, &load);
    assert_eq!(printed.matches("agent whitewater-").count(), 2);
    cluster.wait_until_silent(LEFT);

    wait_for_store(&cluster);
    let before = digest(&cluster);
    assert_ne!(before, "0000000000000000", "the store is empty");
    for pods in ["whitewater-store-1-0", "--all"] {
        cluster.run(&format!("kubectl --namespace demo delete pods {pods}"));
        wait_for_store(&cluster);
        assert_eq!(digest(&cluster), before);
    }
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn the_running_store_passes_and_serves_after_a_killed_run() {
    let cluster = Cluster::start();
    deploy_store(&cluster, "cat");
    allow_running_pods(&cluster, "app.kubernetes.io/name=whitewater-store");
    let run = "chaos run leader-isolated --on running.yaml --out refused";
    assert!(cluster.exits_with(5, USER, run).contains("is missing on"));
    cluster.run("kubectl --namespace demo label pods --all whitewater=allowed");
    kill_and_pass(&cluster, "raft");
    wait_for_store(&cluster);
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn a_running_etcd_passes_and_serves_after_a_killed_run() {
    let cluster = Cluster::start();
    cluster.write("etcd.yaml", include_str!("etcd.yaml"));
    cluster.run("kubectl create namespace demo\nkubectl --namespace demo apply -f etcd.yaml");
    let ready = "kubectl --namespace demo wait --for condition=Ready pods etcd-0 etcd-1 etcd-2 > /dev/null";
    cluster.wait_until_silent(ready);
    allow_running_pods(&cluster, "app=etcd");
    kill_and_pass(&cluster, "etcd");
    cluster.wait_until_silent(ready);
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn the_shards_of_a_hunt_go_on_in_new_pods_and_their_results_outlive_the_job() {
    const KUBECTL: &str = "kubectl --namespace chaos-test";
    let cluster = with_namespace();
    // Two cores have to be enough for both shards.
    cluster.run(
        "chaos manifests --namespace chaos-test --hunt 2 --image localhost/hunt:lab -- --for 60s > hunt.yaml\n\
         sed 's/cpu: \"2\"/cpu: 100m/' hunt.yaml | kubectl apply -f -",
    );
    let has_saved =
        |index: u32| format!("grep -Eq '\"duration\": [0-9]{{11}}' /run/volumes/*/shard-{index}/hunt.json");
    cluster.wait_until_silent(&format!("{}\n{}", has_saved(0), has_saved(1)));
    // One pod gets SIGTERM, and the process of the other SIGKILL.
    cluster.run(&format!(
        "{KUBECTL} delete pods --selector batch.kubernetes.io/job-completion-index=0 --wait=false\n\
         kill -9 $(pgrep --full '^chaos hunt --shard=1/2')"
    ));
    cluster.wait_until_silent(&format!(
        "{KUBECTL} get job whitewater-hunt --output 'jsonpath={{.status.conditions[*].type}}' | grep -Eq 'Complete|Failed'"
    ));
    cluster.run(&format!("{KUBECTL} logs --prefix --tail 30 --selector app.kubernetes.io/name=whitewater-hunt\n{KUBECTL} get jobs,pods"));
    cluster.run(&format!("{KUBECTL} delete job whitewater-hunt"));
    cluster.wait_until_silent(LEFT);

    // The commands in the head of the manifests.
    let fetch = "sed -n 's/^#     //p' hunt.yaml | sed -e 's|--hunt-results|& --image localhost/tar:lab|' -e 's/ wait /&--timeout 5m /' | sh -e";
    let (code, printed) = cluster.result_of("admin", fetch);
    assert!(printed.contains("2 of 2 counted"), "{printed}");
    let merged: Value = serde_json::from_str(&cluster.run("reports show latest --json")).unwrap();
    assert_eq!((&merged["end"], &merged["resumed"]), (&"time".into(), &2.into()));
    assert!(merged["episodes"].as_u64() > Some(0), "{merged}");
    let outcomes = merged["outcomes"].as_object().unwrap();
    assert!(outcomes.keys().eq(["pass"]), "{merged}");
    assert_eq!(code, Some(code_of_sound_hunt(&merged)), "{printed}");
}

/// Kills a run on running pods during a partition. Another run has to pass afterwards.
fn kill_and_pass(cluster: &Cluster, target: &str) {
    cluster.write("partition.yaml", PARTITION);
    write_patient(cluster, "leader-isolated");
    let options = format!("--target {target} --on running.yaml");
    kill_run(cluster.run_until_injected(USER, &format!("partition.yaml {options} --out killed")));
    wait_until_added_containers_end(cluster);
    let run = format!("chaos run leader-isolated.yaml {options} --out passed");
    cluster.exits_with(0, USER, &run);
    wait_until_added_containers_end(cluster);
}

#[test]
#[ignore = "needs root and the programs of Kubernetes, which kubernetes/cluster.sh lists"]
fn a_drill_passes_the_deletion_of_the_pod_that_leads_etcd() {
    let cluster = Cluster::start();
    cluster.write("etcd.yaml", include_str!("etcd.yaml"));
    let printed = cluster.run(include_str!("etcd_drill.sh"));
    assert!(printed.contains("1 of 1 took effect"), "{printed}");
}
