`chaos check --export` writes the format of Knossos, which comes back as it was.

  $ cat >a.jsonl <<'END'
  > {"process":0,"type":"invoke","f":"write","key":"k","value":"5","time":1}
  > {"process":0,"type":"ok","f":"write","key":"k","value":"5","time":2}
  > {"process":0,"type":"invoke","f":"cas","key":"k","value":["1","6"],"time":3}
  > {"process":0,"type":"fail","f":"cas","key":"k","value":["5","6"],"time":4,"error":"mismatch"}
  > {"process":0,"type":"invoke","f":"delete","key":"k","value":null,"time":5}
  > {"process":0,"type":"ok","f":"delete","key":"k","value":null,"time":6}
  > END
  $ chaos check a.jsonl --export a.edn >/dev/null 2>&1 && cat a.edn
  {:index 0, :time 1, :type :invoke, :process 0, :f :write, :value ["k" 5]}
  {:index 1, :time 2, :type :ok, :process 0, :f :write, :value ["k" 5]}
  {:index 2, :time 3, :type :invoke, :process 0, :f :cas, :value ["k" [1 6]]}
  {:index 3, :time 4, :type :fail, :process 0, :f :cas, :value ["k" [1 6]], :found 5, :error "mismatch"}
  {:index 4, :time 5, :type :invoke, :process 0, :f :write, :value ["k" nil], :delete true}
  {:index 5, :time 6, :type :ok, :process 0, :f :write, :value ["k" nil], :delete true}
  $ chaos check a.edn --export again.edn >/dev/null 2>&1 && cmp a.edn again.edn

An export has the verdict of its history. Each line has the exit codes of both.

  $ swap() { printf '{"process":1,"type":"%s","f":"%s","key":"k","value":%s,"time":%s}\n' \
  >   invoke write '"1"' 1  ok write '"1"' 2  invoke cas '["1","6"]' 3  fail cas "$1" 4; }
  > swap '["1","6"]' >swap-fits.jsonl; swap null >swap-unknown.jsonl; swap '["5","6"]' >swap-wrong.jsonl
  > printf '{:process 0, :type :%s, :f :%s, :key "0", :value %s}\n' invoke get nil ok get '""' invoke put '"a"' ok put '"a"' >text.txt
  > printf '{:process 0, :type :%s, :f :acquire, :value nil}\n' invoke ok invoke ok >lock.edn
  > for file in swap-* text.txt lock.edn; do
  >   chaos check $file --export export >/dev/null 2>&1; first=$?; chaos check export >/dev/null 2>&1; echo $file $first $?
  > done
  swap-fits.jsonl 4 4
  swap-unknown.jsonl 4 4
  swap-wrong.jsonl 1 1
  text.txt 0 0
  lock.edn 1 1

A failed export changes no file, and keeps the verdict.

  $ cp lock.edn before; ln -s lock.edn link; chaos check lock.edn --export lock.edn; echo $?; chaos check lock.edn --export link
  error: --export would overwrite the history, lock.edn
  2
  error: --export would overwrite the history, lock.edn
  [2]
  $ cmp lock.edn before
  $ chaos check lock.edn --export none/export
  error: cannot write none/export: there is no directory none; create it first
  [2]
  $ chaos check lock.edn --export /dev/full
  ...
  [..]No space left[..]
  [1]
  $ chaos check text.txt --export /dev/full
  PASS[..]
  ...
  [5]

Some events have a key and others do not, which EDN cannot express. No temporary file is left.

  $ mkdir mixed; echo kept >mixed/export
  > printf '{"process":%s,"type":"invoke","f":"write","key":"%s","value":"1","time":1}\n' 0 '' 1 a >mixed/a.jsonl
  > chaos check mixed/a.jsonl --export mixed/export
  ...
  [..]event 2 has a key, unlike those before
  [4]
  $ cat mixed/export; ls -A mixed
  kept
  a.jsonl
  export
