# ZooKeeper 3.6 or later, as Debian installs it, or the unpacked release in ZOOKEEPER_HOME.
name: zookeeper
install: apt-get install zookeeperd
version: [java, -cp, '{classes}', org.apache.zookeeper.version.VersionInfoMain]
ports: [client, quorum, election]

settings: { sync: '', jvm: quick-start }
allowed: { jvm: [quick-start, default] }
non_defaults:
  # The first three have no useful default in the program, so these are the values of `zoo_sample.cfg`.
  <<: &properties
    tickTime: { is: 500, default: 2000, restore: true }
    initLimit: { is: 20, default: 10, restore: true }
    syncLimit: { is: 10, default: 5, restore: true }
    maxSessionTimeout: { is: 3600000, default: 40000 }
    maxClientCnxns: { is: 0, default: 60 }
    admin.enableServer: { is: 'false', default: 'true' }
    reconfigEnabled: { is: 'true', default: 'false' }
  jvm: { is: quick-start, default: default, restore: true }
options:
  properties: { each: '{name}={value}' }
reserved: [dataDir, clientPort, clientPortAddress, dynamicConfigFile]

lists:
  servers: { each: 'server.{number}={quorum}:{election.port}', join: "\n" }

choices:
  # These reduce the processor time of a start, and faults restart nodes often.
  jvm: { if: '{with.jvm}', is: quick-start, then: ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'] }
  classes:
    if: '{env.ZOOKEEPER_HOME}'
    then: ['{env.ZOOKEEPER_HOME}/lib/*']
    else: ['/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-log4j12.jar:/usr/share/java/log4j-1.2.jar']

node:
  files:
    data/myid: '{number}'
    # By default, a node accepts only 60 connections from one address, and sessions without requests end soon. The limits are
    # multiples of `tickTime`, which is in milliseconds. Of settings that are given twice, the last one counts.
    zoo.cfg: |
      dataDir={data.json}
      clientPort={client.port}
      clientPortAddress={host}
      admin.enableServer=false
      maxClientCnxns=0
      tickTime=500
      initLimit=20
      syncLimit=10
      maxSessionTimeout=3600000
      reconfigEnabled=true
      {servers}
      {properties}
    # Warnings go to standard error, each with one line of its exception: the first one names the cause. What ends a node comes
    # with the whole exception.
    log4j.properties: |
      log4j.rootLogger=WARN, stderr
      log4j.appender.stderr=org.apache.log4j.ConsoleAppender
      log4j.appender.stderr.target=System.err
      log4j.appender.stderr.layout=org.apache.log4j.EnhancedPatternLayout
      log4j.appender.stderr.layout.ConversionPattern=%d %p %c{1}: %m %throwable\{short}%n
      log4j.logger.org.apache.zookeeper.server.quorum.QuorumPeerMain=WARN, whole
      log4j.additivity.org.apache.zookeeper.server.quorum.QuorumPeerMain=false
      log4j.appender.whole=org.apache.log4j.ConsoleAppender
      log4j.appender.whole.target=System.err
      log4j.appender.whole.layout=org.apache.log4j.PatternLayout
      log4j.appender.whole.layout.ConversionPattern=%d %p %c{1}: %m%n
    # Only the superuser may change the members, and the client takes a login only from its input.
    reconfig.sh: |
      classes=$1 server=$2
      shift 2
      printf '%s\n' 'addauth digest super:whitewater' "reconfig $*" quit |
        java -XX:-UsePerfData -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dlog4j.configuration="file:${0%/*}/log4j.properties" \
          -cp "$classes" org.apache.zookeeper.ZooKeeperMain -server "$server" >/dev/null
  # Without PerfData, a killed node leaves no file in /tmp. With IPv4 only, the system can tell which process has a port.
  # The observer needs the command `hash`, and `members` needs `conf`. The digest is that of `super:whitewater`.
  command: [java, '-XX:-UsePerfData', '-Dlog4j.configuration=file:{folder}/log4j.properties', -cp, '{classes}',
    '{jvm}', -Djava.net.preferIPv4Stack=true, '-Dzookeeper.4lw.commands.whitelist=srvr,hash,mntr,cons,dump,dirs,conf',
    '-Dzookeeper.DigestAuthenticationProvider.superDigest=super:KMyOaO94xT7ywBNgMrx9s9ifMGo=',
    '{arguments}', org.apache.zookeeper.server.quorum.QuorumPeerMain, '{folder}/zoo.cfg']
  withhold: [CLASSPATH, JAVA_TOOL_OPTIONS, JDK_JAVA_OPTIONS, _JAVA_OPTIONS]
  single_process: true
  directory: .

# Measurements need the usual compiler and garbage collector.
loadgen:
  non_defaults: *properties
  command: [java, '-XX:-UsePerfData', '-Dlog4j.configuration=file:{folder}/log4j.properties', -cp, '{classes}',
    '{arguments}', org.apache.zookeeper.server.quorum.QuorumPeerMain, '{folder}/zoo.cfg']
  starts_within: 30s

client: { builtin: zookeeper, with: { sync: '{with.sync}' } }
observer: zookeeper
# These make the verdict stricter. In a copy, keep only those that hold for your store.
assume: [correct-adapter, comparable-indexes, term-per-leader, local-reads, exact-samples, suitable-scenarios, short-timeouts,
  own-heartbeats]
# The released seeds of `faults: random` have none for this store.
random_link_faults: false
guarantees_of: zookeeper

episodes:
  settings:
    timeouts: [{ tickTime: 150, syncLimit: 3 }, { tickTime: 200, syncLimit: 5 }]
    # A follower that lags gets the missing writes from the leader's memory, from its log, or in a snapshot. Old snapshots are deleted
    # only at a start and once an hour, so more frequent ones would fill the disk.
    snapshots:
      - { preAllocSize: 1024, snapCount: 1000, autopurge.purgeInterval: 1 }
      - { preAllocSize: 1024, snapCount: 2000 }
      - { preAllocSize: 1024 }
    batches: [{ maxBatchSize: 1 }, {}, {}]

# No `transfer`: an operator cannot choose the leader.
# No `snapshot`: only the AdminServer of version 3.9 and later takes that request.
operators:
  members: { tcp: { send: conf, expect: '\nversion=' } }
  member: '\nserver\.{target.number}='
  # ZooKeeper refuses to keep fewer than two members.
  remove: { command: [sh, '{folder}/reconfig.sh', '{classes}', '{client}', -remove, '{target.number}'] }
  add: { command: [sh, '{folder}/reconfig.sh', '{classes}', '{client}', -add,
    'server.{target.number}={target.quorum}:{target.election.port}:participant;{target.client}'] }

chores:
  metrics: { tcp: { send: mntr, expect: zk_server_state } }
  connections: { tcp: { send: cons, expect: 'queued=' } }
  sessions: { tcp: { send: dump, expect: ephemeral } }
  sizes: { tcp: { send: dirs, expect: logdir_size } }

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
