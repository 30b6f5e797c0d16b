What release d67d1d04 has stored still opens. The fixtures are never rewritten, and have only the files with these formats. They were made
by its code with the version number 0.3.0: by the commands that `manifest.json` and `hunt.json` record, and by
`chaos controls --table table.yaml --target mine --scenario stopped-in-order --out results`.

  $ cp -R "$PACKAGE"/tests/fixtures/d67d1d04/* .

Runs with locks, transactions and answers are judged again.

  $ chaos check etcd
  ...
    pass  mutual_exclusion:[..]
    pass  fencing_tokens:[..]
  ...
    pass  lock_expiry:[..]
  ...

A run without a verdict is inconclusive, and the results of its checks can only come from its histories.

  $ rm etcd/verdict.json; chaos check etcd 2>&1 | grep -E '^ +pass +(isolation|lost_appends|watches|scans)'
    pass  watches: one watch received 164 changes in order, without gaps or duplicates, and moved to another node 0 times; 4 short watches with other prefixes and starts received 116 changes
    pass  scans: 77 scans with 378 keys, all consistent; 14 may be stale, and the others are up to date
    pass  lost_appends: none of 23 acknowledged appends lost
    pass  isolation: strict serializability holds for 35 committed transactions; 37 failed, 0 unknown, 28 overlapped on a key
  [4]
  $ chaos check raft 2>&1 | grep -E '^ +pass +(exactly_once|operator_answers)'
    pass  exactly_once: 12 responses to retried writes, all equal to the first one; no write took effect twice
    pass  operator_answers: 7 requests answered as done and 0 lists of members agree with all other answers
  [4]

A table of controls is held to results that have no format number.

  $ cd controls; chaos controls --table table.yaml --target mine --scenario stopped-in-order --out results --budget 0s
  ...
  [..]1 matched[..]
  ...

Agents recognise another release by its version, and users look it up in the changelog: it is the newest heading, and no earlier one.

  $ grep -oP '^## \K[^, ]*' "$PACKAGE/../.github/CHANGELOG.md" >versions
  $ grep -nxF "$(chaos --version | cut -d ' ' -f 2)" versions | cut -d : -f 1
  1
