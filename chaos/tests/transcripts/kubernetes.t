Clusters that do not let a run begin. A script stands in for `kubectl`, and notes what it was asked. It answers `get KIND` with the next
line of the file `KIND`, where `GROUP` stands for the name of the run.

  $ mkdir bin; cat >bin/kubectl <<'END'; chmod +x bin/kubectl
  > #!/bin/sh
  > cd "${0%/*}/.."; echo "$3 $4" >>asked
  > case $3 in
  >   create) grep -o 'whitewater-[0-9a-f]\{8\}' | sort -u >group ;;
  >   get) sed -n "s/GROUP/$(cat group)/g; $(grep -c "get $4" asked)p" "$4" ;;
  > esac
  > END
  > touch group events; echo 'kubernetes: { context: lab, namespace: shop, image: debian:12 }' >jobs.yaml

Nothing is created in a namespace whose owner has not allowed it.

  $ echo >namespace; PATH=$PWD/bin:$PATH chaos run leader-kill --on jobs.yaml --out 1
  ...
  [..]`kubectl --context lab label namespace shop whitewater=allowed`
  ...
  [5]
  $ cat asked; rm asked
  get namespace

A run ends as soon as the pod of a Job is refused, and deletes its Jobs.

  $ printf allowed >namespace; touch pods
  > printf '{"items": [%s]}\n' '' '{"involvedObject": {"name": "GROUP-n3"}, "message": "exceeded quota: small"}' >events
  > PATH=$PWD/bin:$PATH chaos run leader-kill --on jobs.yaml --out 2
  ...
    cannot use lab/shop: exceeded quota: small; [..]
  ...
  [5]
  $ tail -1 asked; rm asked
  delete jobs

It says once that it waits for room. After four answers, the pods are gone.

  $ pod='{"metadata": {"name": "GROUP-nN-x7k2p", "ownerReferences": [{"name": "GROUP-nN"}]}, "status": {"phase": "Pending", '
  > pod+='"conditions": [{"reason": "Unschedulable", "message": "Insufficient cpu"}]}}'
  > for answer in {1..4}; do echo "{\"items\": [${pod//N/1}, ${pod//N/2}, ${pod//N/3}]}"; done >pods; : >events
  > PATH=$PWD/bin:$PATH chaos run leader-kill --on jobs.yaml --out 3 >said 2>&1
  [5]
  $ grep -o -e '-n1-x7k2p: Unschedulable: Insufficient cpu' said; grep -om 1 'somebody has deleted' said; tail -1 asked; rm asked
  -n1-x7k2p: Unschedulable: Insufficient cpu
  somebody has deleted
  delete jobs

Somebody else's pods are not touched unless their owner allows it, and unless there is one for each node.

  $ echo 'kubernetes: { context: lab, namespace: shop, image: nft, running: app=etcd }' >running.yaml
  > pod='{"metadata": {"name": "etcd-N", "labels": {"app": "etcd"}}, "status": {"phase": "Running"}}'
  > echo "{\"items\": [${pod/N/0}, ${pod/N/1}, ${pod/N/2}]}" >pods
  $ PATH=$PWD/bin:$PATH chaos run leader-isolated --target etcd --on running.yaml --out 4
  ...
  [..]`kubectl --context lab --namespace shop label pods etcd-0 etcd-1 etcd-2 whitewater=allowed`
  ...
  [5]
  $ cat asked; rm asked
  get pods
  $ sed -i 's/"app": "etcd"/"whitewater": "allowed"/g' pods; echo '{ name: five, duration: 20s, cluster: { target: etcd, nodes: 5 } }' >five.yaml
  > PATH=$PWD/bin:$PATH chaos run five.yaml --on running.yaml --out 5
  ...
  [..]selects 3 running pods, but 5 are needed
  ...
  [5]
  $ cat asked
  get pods
