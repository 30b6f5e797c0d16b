#!/usr/bin/env python3
"""Stands in for `kubectl` in the lab of `hosts.sh`: the pod of the Job `...-n1` is the host `h1`, and so on.

It knows the commands that `chaos` uses, and does with the hosts what a cluster does with pods. `etcd-n1`, `etcd-n2` and `etcd-n3` run
already.
"""

import json
import os
import subprocess
import sys

LAB = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PODS = os.path.join(LAB, "pods.json")
# The suffix that Kubernetes adds to the name of a Job to name its pod.
SUFFIX = "-x7k2p"
# For each pod that runs already, a folder with an empty file for each container that was added and has not ended.
ADDED = os.path.join(LAB, "added")
# Runs the first program of a pod, so that it can be ended later.
START = "echo $$ > /tmp/first && exec \"$0\" \"$@\""
# The agent removes its own files.
END = "kill $(cat /tmp/first /tmp/agent); rm -f /tmp/first /tmp/agent /tmp/chaos"
# Runs the first program of a container that is added to a pod. Its files end with it.
RUN = "\"$0\" \"$@\"; rm -f /tmp/agent /tmp/chaos /tmp/end"
NOWHERE = {name: subprocess.DEVNULL for name in ["stdin", "stdout", "stderr"]}


def on_host(pod, command):
    """The command that runs another one on the host of a pod. `command` must not contain single quotes."""
    host = "h" + pod.removesuffix(SUFFIX).rpartition("-n")[2]
    words = " ".join(f"'{word}'" for word in command)
    return ["ssh", "-F", os.path.join(LAB, "ssh_config"), host, f"exec {words}"]


def pod_of(job):
    if job["kind"] != "Job":
        sys.exit("error: the role allows only Jobs")
    name, pod = job["metadata"]["name"], job["spec"]["template"]
    pod["metadata"] |= {"name": name + SUFFIX, "ownerReferences": [{"kind": "Job", "name": name}]}
    return pod


def create():
    pods = [pod_of(job) for job in json.load(sys.stdin)["items"]]
    for pod in pods:
        container = pod["spec"]["containers"][0]
        command = on_host(pod["metadata"]["name"], ["sh", "-c", START, *container["command"]])
        subprocess.Popen(command, **NOWHERE, start_new_session=True)
        running = {"name": container["name"], "state": {"running": {}}}
        pod["spec"]["nodeName"] = "lab"
        pod["status"] = {"phase": "Running", "containerStatuses": [running]}
    with open(PODS, "w") as file:
        json.dump({"items": pods}, file)


def delete():
    if os.path.exists(PODS):
        with open(PODS) as file:
            pods = json.load(file)["items"]
        os.remove(PODS)
        for pod in pods:
            subprocess.run(on_host(pod["metadata"]["name"], ["sh", "-c", END]), stdin=subprocess.DEVNULL)


def running_pods():
    for name in ["etcd-n1", "etcd-n2", "etcd-n3"]:
        folder = os.path.join(ADDED, name)
        added = os.listdir(folder) if os.path.exists(folder) else []
        yield {
            "metadata": {"name": name, "labels": {"app": "etcd", "whitewater": "allowed"}},
            "spec": {"nodeName": "lab"},
            "status": {
                "phase": "Running",
                "ephemeralContainerStatuses": [{"name": one, "state": {"running": {}}} for one in added],
            },
        }


def debug(pod, options, command):
    """Adds a container to a pod that runs already."""
    with open(options["custom"]) as file:
        user = json.load(file)["securityContext"]["runAsUser"]
    if options["profile"] != "netadmin" or user != 0:
        sys.exit("error: this container could not change the packet filter")
    container = os.path.join(ADDED, pod, options["container"])
    os.makedirs(os.path.dirname(container), exist_ok=True)
    open(container, "x").close()
    command = on_host(pod, ["sh", "-c", RUN, *command])
    subprocess.Popen(["sh", "-c", '"$@"; rm "$0"', container, *command], **NOWHERE, start_new_session=True)


def main(words, command):
    options = dict(word[2:].partition("=")[::2] for word in words if word.startswith("--"))
    if (options["context"], options["namespace"]) != ("lab", "chaos-test"):
        sys.exit("error: another cluster")
    match [word for word in words if not word.startswith("--")]:
        case ["get", "namespace", "chaos-test"]:
            print("allowed", end="")
        case ["create"]:
            create()
        case ["get", "pods"] if options["selector"] == "app=etcd":
            print(json.dumps({"items": list(running_pods())}))
        case ["get", "pods"]:
            with open(PODS) as file:
                print(file.read())
        case ["debug", pod]:
            debug(pod, options, command)
        case ["exec", pod]:
            if pod.startswith("etcd-") and not os.path.exists(os.path.join(ADDED, pod, options["container"])):
                sys.exit("error: no such container runs in this pod")
            command = on_host(pod, command)
            os.execvp(command[0], command)
        case ["delete", "jobs"]:
            delete()
        case other:
            sys.exit(f"error: unknown command {other}")


arguments = sys.argv[1:]
end = arguments.index("--") if "--" in arguments else len(arguments)
main(arguments[:end], arguments[end + 1 :])
