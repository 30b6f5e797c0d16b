`chaos check` on small histories. `edn` writes consecutive operations of one process, each from its function and its two values.

  $ cat >edn <<'END'
  > for ((; $#; )); do
  >   echo "{:type :invoke, :f :$1, :value $2, :process 0}"
  >   echo "{:type :ok, :f :$1, :value $3, :process 0}"
  >   shift 3
  > done >a.edn
  > END

A history in which nothing was read is no pass.

  $ bash edn write 1 1; chaos check a.edn
  ...
    inconclusive  traffic: no read was answered, so the history cannot show whether the writes took effect
  ...
  [4]
  $ bash edn txn '[[:append 1 1]]' '[[:append 1 1]]'; chaos check a.edn
  ...
    inconclusive  isolation: none of 1 committed transaction has a read, so the history cannot show whether the writes took effect
  ...
  [4]
  $ bash edn write 1 1 cas '[1 2]' '[1 2]'; chaos check a.edn
  PASS[..]
  ...

Every kind of history takes an initial value, and has a page.

  $ bash edn read nil 0 write 1 1; chaos check a.edn
  VIOLATION[..]
  ...
  [1]
  $ chaos check a.edn --initial 0
  PASS[..]
  ...
  $ bash edn read nil 0 write 1 1 read nil 0; chaos check a.edn --initial 0 --report keys.html
  VIOLATION[..]
  ...
  [1]
  $ bash edn txn '[[:r 1 nil]]' '[[:r 1 0]]' txn '[[:w 1 1]]' '[[:w 1 1]]'; chaos check a.edn
  VIOLATION[..]
  ...
  [1]
  $ chaos check a.edn --initial 0
  PASS[..]
  ...
  $ cat a.edn <(head -2 a.edn) >b.edn; chaos check b.edn --initial 0 --report transactions.html
  VIOLATION[..]
  ...
  [1]
  $ grep -l '<svg' *.html
  keys.html
  transactions.html

Registers and counters have an initial value. A history that only reads 0 may come from a counter.

  $ bash edn read nil 0 cas '[0 3]' '[0 3]' read nil 3; chaos check a.edn
  ...
  [..]a value that was never written; if it is the initial value, use --initial 0
  ...
  [1]
  $ chaos check a.edn --initial 0
  PASS[..]
  ...
  $ chaos check a.edn --initial 1
  ...
  [..]a value that was never written
  ...
  [1]
  $ bash edn read nil -5 add 2 2 read nil -3; chaos check a.edn
  ...
  [..]the adds allow only 0
  ...
  [1]
  $ chaos check a.edn --initial -5
  PASS[..]
  ...
  $ chaos check a.edn --initial x
  error: a.edn: --initial x is not a whole number, but the keys are counters
  [2]
  $ bash edn append 1 1; chaos check a.edn --initial 0
  error: a.edn: --initial requires registers or counters, but the keys are lists
  [2]
  $ bash edn read nil 0; chaos check a.edn
  PASS[..]
  ...
  $ bash edn read nil nil read nil 0; chaos check a.edn
  PASS[..]
  ...
  $ bash edn get nil '""' put 1 1; chaos check a.edn
  ...
  [..]use --model text
  ...
  [1]
  $ chaos check a.edn --model text
  PASS[..]
  ...

A collection may be the initial value.

  $ printf '{"process":0,"type":"%s","f":"read","value":%s}\n' invoke null ok '{"a": [1, null]}' >a.jsonl; chaos check a.jsonl
  ...
  [..]use --initial '{"a" [1 nil]}'
  ...
  [1]
  $ chaos check a.jsonl --initial '{"a": [1, null]}'
  PASS[..]
  ...
  $ chaos check a.jsonl --initial '{"a" [1 nil]}'
  PASS[..]
  ...

Lists are detected without appends, and a set is not taken for a counter.

  $ bash edn read nil [] read nil []; chaos check a.edn
  PASS[..]
  ...
  $ bash edn read nil [7]; chaos check a.edn
  ...
  [..]returned [7][..]
  ...
  [1]
  $ bash edn add 1 1 read nil nil; chaos check a.edn
  ...
  [..]without 1, whose add had been acknowledged[..]
  ...
  [1]

An operation that does not fit the data type is refused.

  $ bash edn append 1 1 read nil [1]; chaos check a.edn --model register
  error: a.edn: operation 1 (append of 1, invoked by process 0 at event 1) does not fit a register: it supports read, write, cas and delete
  [2]
  $ chaos check a.edn --model text
  error: a.edn: operation 2 (read that returned [1], invoked by process 0 at event 3) does not fit a text: its reads return one value
  [2]
  $ bash edn acquire nil nil; chaos check a.edn --model register
  error: a.edn: operation 1 (acquire, invoked by process 0 at event 1) does not fit a register: it supports read, write, cas and delete
  [2]
  $ bash edn write 5 5 read nil [5]; chaos check a.edn
  error: a.edn: operation 1 (write of 5, invoked by process 0 at event 1) does not fit a list: it supports read and append. The data type was inferred from the history; --model sets another one
  [2]
  $ bash edn add a a read nil 3; chaos check a.edn
  error: a.edn: operation 1 (add of a, invoked by process 0 at event 1) does not fit a counter: it adds integers. The data type was inferred from the history; --model sets another one
  [2]

Only registers are checked for lost writes and indexes.

  $ printf '{"process":1,"type":"%s","f":"%s","key":"k","value":%s,"time":%s}\n' \
  >   invoke append '"a"' 10  ok append '"a"' '11,"index":11' \
  >   invoke append '"b"' 20  ok append '"b"' '21,"index":21' \
  >   invoke read null 30     ok read '["a","b"]' '31,"index":31' >a.jsonl; chaos check a.jsonl
  ...
    pass  linearizable: 3 operations on 1 key, 0 of unknown outcome: linearizable (found by search on 1 key)
  3 operations read in [..]
  $ chaos check a.jsonl --final-reads-from 30ns
  error: a.jsonl: --final-reads-from requires registers, but the keys are lists
  [2]

A violation of a mutex names the holder.

  $ printf '{:type :%s, :f :acquire, :value nil, :process %s}\n' invoke 0 invoke 1 ok 0 ok 1 >a.edn; chaos check a.edn
  ...
  [..]the store granted the lock to process 1 at event 4, although process 0 had held it since event 3
  ...
  [1]
  $ bash edn release nil nil; chaos check a.edn
  ...
  [..]released the lock for process 0 at event 2, which cannot have held it
  ...
  [1]

An abandoned search suggests a larger budget.

  $ bash edn read nil 1
  > for type in invoke ok; do for process in {0..29}; do
  >   echo "{:type :$type, :f :write, :value $((process % 3)), :process $process}"
  > done; done | cat - a.edn >b.edn; chaos check b.edn --budget 1
  ...
  [..]with a larger --budget
  ...
  [4]
  $ chaos check b.edn
  PASS[..]
  ...
  $ chaos check b.edn --budget 0
  error: invalid value '0' for '--budget <STEPS>': expected a positive whole number of steps
  ...
  [2]

A failed compare-and-swap is a mismatch only if its reason says so. Otherwise nothing was read.

  $ bash edn write 1 1
  > for reason in '' ':error :did-not-succeed' ':error :timed-out' ':exception {:via [{:type java.net.ConnectException}]}' ':reason "not sent"'; do
  >   printf '{:type :%s, :f :cas, :value [1 2], :process 0 %s}\n' invoke '' fail "$reason" | cat a.edn - >b.edn
  >   chaos check b.edn | grep -q ' linearizable: '; echo "$? $reason"
  > done
  4
  1 :error :did-not-succeed
  4 :error :timed-out
  4 :exception {:via [{:type java.net.ConnectException}]}
  4 :reason "not sent"

Without a reason, it is a mismatch if other failures have reasons.

  $ printf '{:type :%s, :f :%s, :value %s, :process 1}\n' invoke read nil fail read nil invoke cas '[1 2]' fail cas '[1 2]' >>a.edn
  $ chaos check a.edn
  ...
  [..]no read was answered[..]
  ...
  [4]
  $ sed '/:fail, :f :read/s/}/, :error :timeout}/' a.edn >b.edn; chaos check b.edn
  VIOLATION  linearizable[..]
  ...
  [1]

Histories of other tools: the invocation of a read may have its result, a log has prefixes, and `index` may number the events.

  $ bash edn write 1 1 read 1 1; chaos check a.edn
  PASS[..]
  ...
    pass  linearizable:[..]
  ...
  $ printf 'INFO jepsen.print: 0\t:%s\t:%s\t3\n' invoke write ok write invoke read ok read >jepsen.log; chaos check jepsen.log
  PASS[..]
  ...
    pass  linearizable:[..]
  ...
  $ printf '0\t:%s\t:%s\t%s\n' invoke write 1 ok write 1 invoke read nil ok read nil >a.txt; chaos check a.txt --initial 0
  PASS[..]
  ...
    pass  linearizable:[..]
  ...
  $ printf '{"index": %s, "type": "%s", "process": 0, "f": "%s", "value": %s, "time": %s}\n' \
  >   0 invoke write 1 0  1 ok write 1 1  2 invoke read null 2  3 ok read 1 3 >a.jsonl; chaos check a.jsonl
  PASS[..]
  ...
    pass  linearizable:[..]
  ...
  $ echo "[$(paste -sd , a.jsonl)]" >a.json; chaos check a.json
  PASS[..]
  ...
    pass  linearizable:[..]
  ...

A history that ends too soon is no pass.

  $ echo -n "[$(paste -sd , a.jsonl)" >a.json; chaos check a.json
  ...
  [..]in the middle of an event
  ...
  [4]
  $ bash edn write 1 1; echo -n '{:type :inv' >>a.edn; chaos check a.edn
  ...
  [..]in the middle of an event
  ...
  [4]

A closed pipe is no error.

  $ bash edn write 1 1 read nil 2; exec 3> >(:); wait $!; chaos check a.edn >&3; echo $?; chaos check a.edn --json >&3
  1
  [1]

The folder of a run of Jepsen is checked by its history.

  $ mkdir jepsen; cp a.edn jepsen/history.edn; chaos check jepsen
  reading jepsen/history.edn
  ...
  [1]
  $ chaos check jepsen --export jepsen/history.edn
  ...
  error: --export would overwrite the history, jepsen/history.edn
  [2]
  $ rm jepsen/history.edn; chaos check jepsen
  error: cannot read history jepsen
    this directory has none of history.jsonl, history.edn, history.json, history.txt, jepsen.log
  [2]

The histories of the checker's own tests have their verdicts in the exit code and in JSON.

  $ for kind in ok bad; do for file in "$PACKAGE"/checker/tests/histories/$kind/*.jsonl; do
  >   json=$(chaos check "$file" --json 2>/dev/null); echo "$kind: $? ${json%%,*}"
  > done; done | uniq
  ok: 0 {"outcome":"pass"
  bad: 1 {"outcome":"violation"
