A name selects a built-in scenario, and its run goes by `latest`. The recorded command has the name too.

  $ chaos run alone --engine sim --seed 1 --rate 50
  ...
  PASS[..]
  ...
    rerun:  chaos run alone --seed 1 --engine sim --rate 50/s
  ...
  $ chaos check latest
  PASS[..]
  ...
  $ eval "chaos $(tr -d ' \n' <target/runs/latest/manifest.json | grep -o '"command":\["chaos","run","alone"[^]]*' | cut -d , -f 2- | tr , ' ')" 2>/dev/null
  PASS[..]
  ...

The list begins with five to start with, and has the gallery only on request. What tests the suite itself is not in the help.

  $ chaos list | grep -E '^postgres-lock |--gallery'
  `chaos list --gallery` adds the known problems of other stores.
  $ chaos list --filter postgres-lock | grep -c '^postgres-lock '
  1
  $ { chaos --help; chaos run --help; } | grep -cE '^ +(controls|mutants|--gallery|--count-only|--seeds)( |$)'
  0
  [1]
  $ chaos list --gallery >list; grep '^[a-z]' list | cut -d ' ' -f 1 | tee names | sed -n '1p;5p'; test $(wc -l <names) -gt 90
  leader-kill
  power-loss-torn
  $ grep -oE '^(leader-kill |postgres-lock |Gallery,)' list
  leader-kill
  Gallery,
  postgres-lock

All files of the folder are built in, under their names.

  $ chaos list --json >list.json
  > for key in file name; do grep -oP "\"$key\": ?\"\K[^\"]*" list.json | sed 's/$/.yaml/' | sort | diff - <(ls "$PACKAGE/scenarios" | sort); done

Each name can be copied, also as the list of a checkout has it.

  $ mkdir copies; cd copies
  > for name in $({ cat ../names; cd "$PACKAGE/.."; chaos list | grep '^[a-z]' | cut -d ' ' -f 1; } | sort -u); do
  >   chaos new copy-$((++number)) --from $name >/dev/null 2>&1 || echo $name
  > done

A new scenario begins as a copy, with its comments, and replaces no file.

  $ mkdir new; cd new; chaos new my-first --from slow-links
  ...
  [..] run my-first.yaml
  $ cd new; head -c 2 my-first.yaml; echo; cp my-first.yaml ../written; chaos list --json . | grep -oE '"(file|name)": ?"[^"]*"'
  #
  "file":"./my-first.yaml"
  "name":"my-first"
  $ cd new; chaos new my-first
  error: my-first.yaml already exists; choose another name
  [2]
  $ cd new; chaos new My-Second
  error: invalid value 'My-Second' for '[NAME]': allowed: lower-case letters, digits and hyphens

  For more information, try '--help'.
  [2]
  $ cd new; chaos new my-second --from slow-link
  [..]slow-links[..]
  ...
  [2]
  $ cmp new/my-first.yaml written; ls new
  my-first.yaml

The directory of an earlier run has its random faults written out, so another seed would not change them. A namesake is noted.

  $ mkdir alone; chaos run alone
  note: `alone` is a directory here, which is used instead of the built-in scenario; rename it to run that one
  ...
  [2]
  $ rmdir alone; printf 'name: alone\nduration: 30\n' >alone; chaos run alone
  note: `alone` is a file here, which is used instead of the built-in scenario; rename it to run that one
  ...
  [2]

In a checkout, the folder of scenarios takes the place of the built-in ones.

  $ mkdir -p chaos/scenarios; echo '{ name: own, duration: 5s }' >chaos/scenarios/own.yaml; chaos list --json | grep -oE '"(file|name)": ?"[^"]*"'
  "file":"chaos/scenarios/own.yaml"
  "name":"own"
  $ mv alone chaos/scenarios/alone.yaml; chaos run alone
  error[scenario]: `30` has no unit, expected a duration such as 30s, 500ms or 2m
    ┌ chaos/scenarios/alone.yaml:2:11
  2 │ duration: 30
    │           ^^
  [2]
