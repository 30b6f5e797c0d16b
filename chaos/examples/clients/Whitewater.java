import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The loop of a client program for Whitewater, in Java 25 or later. Copy this file next to your client:
 *
 * <pre>
 * public class Client implements Whitewater.Client {
 *     public static void main(String[] arguments) throws Exception { Whitewater.serve(Client::new); }
 *     Client(Whitewater.Node node) { ... }  // connects to this one node; an exception here is `fail`
 *     public String read(String key) { ... }
 *     public void write(String key, String value) { ... }
 * }
 * </pre>
 *
 * Throw {@link Fail} if an operation was certainly not executed and never will be, or {@link Disconnected} if the client also needs to
 * be replaced. Any other exception makes its outcome unknown.
 * Never send a write twice. The loop answers `unknown` if a call takes longer than {@code node.timeout()}, but cannot end the call.
 * A client gets one operation at a time, and is replaced after any error but `Fail`. With {@link #serveShared}, each node has one
 * client for all operations at once: it must be thread-safe, and is replaced only after five timeouts with nothing but such errors.
 * Whatever is printed to {@code System.out} after the call of {@link #serve} goes to standard error.
 */
public final class Whitewater {
    /** The operations. Beyond read and write, only those that `operations` in the store file names are needed. */
    public interface Client {
        /** Returns null if the key is absent. */
        String read(String key) throws Exception;

        void write(String key, String value) throws Exception;

        /** Returns false if the key held something else. */
        default boolean cas(String key, String expected, String value) throws Exception { throw lacks("cas"); }

        /** Returns false if the key was there. */
        default boolean create(String key, String value) throws Exception { throw lacks("create"); }

        default void delete(String key) throws Exception { throw lacks("delete"); }

        /** Runs and commits the steps. Returns the list of each read, in their order; an empty one if its key is absent. */
        default List<List<String>> txn(List<Step> steps) throws Exception { throw lacks("txn"); }

        /** Returns role ("leader" or "follower"), and perhaps term, index and digest. */
        default Map<String, ?> status() throws Exception { throw lacks("status"); }

        /** Only with `locks` in the store file. Does not wait for the lock. */
        default Acquisition acquire(String key, String owner, Duration ttl) throws Exception { throw lacks("acquire"); }

        /** Returns false if the owner did not hold the lock. */
        default boolean release(String key, String owner) throws Exception { throw lacks("release"); }

        /** Only with `renewals: true`. Returns false if the owner did not hold the lock. */
        default boolean renew(String key, String owner, Duration ttl) throws Exception { throw lacks("renew"); }

        default void close() throws Exception {}
    }

    /** Makes a client for one node. */
    public interface Connect {
        Client to(Node node) throws Exception;
    }

    /** The node that a client speaks to. `ports` has the addresses of all its ports, and `nodes` those of all nodes for clients. */
    public record Node(String name, String address, String host, int port, Map<String, String> ports, Map<String, String> nodes,
            Map<String, String> settings, Duration timeout) {}

    /** The operation was not executed, and never will be. */
    public static class Fail extends RuntimeException {
        private static final long serialVersionUID = 1;

        public Fail(Object why) { super(String.valueOf(why)); }
    }

    /** The operation was not sent, because the connection of this client is broken. */
    public static final class Disconnected extends Fail {
        private static final long serialVersionUID = 1;

        public Disconnected(Object why) { super(why); }
    }

    /** A step of a transaction: it appends `element` to the list of `key`, or reads that list if `element` is null. */
    public record Step(String key, String element) {}

    /** The result of `acquire`: the fencing `token` of a grant, or the `holder` of a refused lock. Both may be null. */
    public record Acquisition(boolean granted, Long token, String holder) {}

    /** The deadline of a request, in percent of the timeout. It leaves a driver that keeps the timeout the time to report its own error. */
    private static final int DEADLINE_PERCENT = 105;
    /** For so many timeouts, a shared client may give only errors, or be opening, before another is opened. */
    private static final int PATIENCE = 5;
    /** The outcomes after which a connection may be broken. `disconnected` is answered as `fail`. */
    private static final Set<String> BROKEN = Set.of("unknown", "disconnected");
    /** Whitewater has no more open requests for one node. */
    private static final int IDLE_MAX = 64;
    /** With so many blocked calls, a silent node gets one request at a time. */
    private static final int BLOCKED_MANY = 64;
    /** With so many for one node, the program ends, since nothing else frees them. */
    private static final int BLOCKED_MAX = 1024;
    /** How long the program may go on after `serve`: a thread of the driver must not keep it alive. */
    private static final int EXIT_GRACE_SECONDS = 2;
    private static final ExecutorService THREADS = Executors.newCachedThreadPool(Whitewater::daemon);
    private static final ScheduledExecutorService TIMER = Executors.newSingleThreadScheduledExecutor(Whitewater::daemon);
    private static final PrintStream ANSWERS = new PrintStream(new FileOutputStream(FileDescriptor.out));

    private Whitewater() {}

    /** Answers requests until standard input ends. */
    public static void serve(Connect connect) throws IOException { serve(connect, false); }

    /** As {@link #serve}, with one client for each node, which must be thread-safe. */
    public static void serveShared(Connect connect) throws IOException { serve(connect, true); }

    private static void serve(Connect connect, boolean shared) throws IOException {
        System.setOut(System.err);
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var opening = new Parser(input.readLine()).object();
        if (!opening.get("protocol").equals(1L)) throw quit("this Whitewater.java speaks protocol 1, not " + opening.get("protocol"));
        var nodes = texts(opening.get("nodes"));
        var timeout = Duration.ofMillis((Long) opening.get("timeout_ms"));
        var pools = new HashMap<String, Pool>();
        nodes.forEach((name, address) -> {
            int colon = address.lastIndexOf(':');
            var host = address.substring(0, colon).replaceAll("[\\[\\]]", "");
            int port = Integer.parseInt(address.substring(colon + 1));
            var ports = texts(((Map<?, ?>) opening.get("ports")).get(name));
            var node = new Node(name, address, host, port, ports, nodes, texts(opening.get("with")), timeout);
            pools.put(name, shared ? new Shared(connect, node) : new Unshared(connect, node));
        });
        answer(opening, "ok", Map.of("concurrent", true));
        for (String line; (line = input.readLine()) != null; ) {
            var request = new Parser(line).object();
            pools.get((String) request.get("node")).accept(request);
        }
        while (pools.values().stream().anyMatch(Pool::hasCalls)) LockSupport.parkNanos(10_000_000);
        TIMER.schedule(() -> Runtime.getRuntime().halt(0), EXIT_GRACE_SECONDS, TimeUnit.SECONDS);
    }

    private static Thread daemon(Runnable work) {
        var thread = new Thread(work);
        thread.setDaemon(true);
        return thread;
    }

    /** A client, and what is known of its health. */
    private static final class Held {
        final Client client;
        boolean isSuspect;
        Long failingSince;

        Held(Client client) { this.client = client; }

        void close() {
            try {
                client.close();
            } catch (Exception error) {
                System.err.println("cannot close a client: " + error);
            }
        }
    }

    /** A new client, or why there is none. */
    private record Opened(Held held, String why) {}

    /** A request, and the client that it was handed to. */
    private static final class Call {
        final Map<String, Object> request;
        final long arrived = System.nanoTime();
        Held held;

        Call(Map<String, Object> request) { this.request = request; }
    }

    /** The requests and clients of one node. Its monitor guards all of them, and is never held while the driver runs. */
    private abstract static class Pool {
        final Node node;
        final long limitNanos;
        /** Those without an answer. */
        final Set<Call> calls = new LinkedHashSet<>();
        private final Connect connect;
        /** No operation has returned since a deadline was missed. */
        private boolean isSilent;
        private int busyThreads;

        Pool(Connect connect, Node node) {
            this.connect = connect;
            this.node = node;
            limitNanos = node.timeout().toNanos() * DEADLINE_PERCENT / 100;
        }

        /** Finds a client for a request, and has it run. */
        abstract void assign(Call call);

        /** Learns from the answer to a request that this client had. */
        abstract void judge(Held held, String type);

        /** Takes a client back when its call has returned, however late. */
        void release(Held held, String type) {}

        synchronized boolean hasCalls() { return !calls.isEmpty(); }

        synchronized void accept(Map<String, Object> request) {
            var call = new Call(request);
            int blocked = busyThreads - calls.size();
            if (blocked >= BLOCKED_MAX) throw quit(blocked + " calls for " + node.name() + " have not returned; give the driver a timeout");
            calls.add(call);
            if (blocked >= BLOCKED_MANY && isSilent && calls.size() > 1) {
                refuse(call, "not sent: too many earlier calls have not returned");
            } else {
                TIMER.schedule(() -> expire(call), limitNanos, TimeUnit.NANOSECONDS);
                assign(call);
            }
        }

        private synchronized void expire(Call call) {
            if (!calls.contains(call)) return;
            isSilent = true;
            var why = call.held == null ? "no client was open in time" : "the driver did not return in time";
            finish(call, "unknown", Map.of("error", why));
        }

        void run(Call call, Held held) {
            synchronized (this) {
                if (System.nanoTime() - call.arrived >= limitNanos) {
                    release(held, "unused");
                    return;
                }
                call.held = held;
            }
            var fields = new HashMap<String, Object>();
            String type;
            try {
                type = execute(held.client, call.request, fields) ? "ok" : "mismatch";
            } catch (Throwable error) {
                type = error instanceof Disconnected ? "disconnected" : error instanceof Fail ? "fail" : "unknown";
                fields.put("error", error instanceof Fail ? error.getMessage() : error.toString());
            }
            synchronized (this) {
                isSilent = false;
                finish(call, type, fields);
                release(held, type);
            }
        }

        Opened open() {
            try {
                return new Opened(new Held(connect.to(node)), null);
            } catch (LinkageError error) {
                throw quit(error.toString());
            } catch (Throwable error) {
                return new Opened(null, "cannot connect: " + error);
            }
        }

        /** Answers a request that no client will get. To a probe, `fail` would say that the node responds. */
        synchronized void refuse(Call call, String why) {
            finish(call, "whitewater-probe".equals(call.request.get("key")) ? "unknown" : "fail", Map.of("error", why));
        }

        /** Answers a request, unless it has its answer. */
        private void finish(Call call, String type, Map<String, Object> fields) {
            if (!calls.remove(call)) return;
            answer(call.request, type.equals("disconnected") ? "fail" : type, fields);
            if (call.held != null) judge(call.held, type);
        }

        synchronized void spawn(Runnable job) {
            busyThreads++;
            THREADS.execute(() -> {
                try {
                    job.run();
                } finally {
                    synchronized (this) { busyThreads--; }
                }
            });
        }

        void start(Call call, Held held) { spawn(() -> run(call, held)); }
    }

    /** A client for each call. One is suspect if it has been idle since an `unknown` of another. */
    private static final class Unshared extends Pool {
        /** The suspects first. */
        private final Deque<Held> idle = new ArrayDeque<>();

        Unshared(Connect connect, Node node) { super(connect, node); }

        @Override
        void assign(Call call) {
            if (idle.isEmpty()) spawn(() -> openFor(call));
            else start(call, idle.getFirst().isSuspect ? idle.removeFirst() : idle.removeLast());
        }

        private void openFor(Call call) {
            var opened = open();
            if (opened.held() == null) refuse(call, opened.why());
            else run(call, opened.held());
        }

        @Override
        void judge(Held held, String type) {
            if (!type.equals("unknown")) return;
            // One suspect stands for all: after a restart of the node, each would spoil an operation.
            while (held.isSuspect && !idle.isEmpty() && idle.getFirst().isSuspect) spawn(idle.removeFirst()::close);
            for (var one : idle) one.isSuspect = true;
        }

        @Override
        void release(Held held, String type) {
            // After an exception, a late response could be taken for that of the next request.
            if (BROKEN.contains(type) || idle.size() >= IDLE_MAX) {
                spawn(held::close);
            } else {
                held.isSuspect = false;
                idle.addLast(held);
            }
        }
    }

    /** One client for all calls. It is suspect if it has long given only errors, and then serves until its successor is open. */
    private static final class Shared extends Pool {
        private final long patienceNanos = node.timeout().toNanos() * PATIENCE;
        private Held current;
        private Long openingSince;

        Shared(Connect connect, Node node) { super(connect, node); }

        @Override
        void assign(Call call) {
            long now = System.nanoTime();
            boolean isOpening = openingSince != null && now - openingSince < patienceNanos;
            if ((current == null || current.isSuspect) && !isOpening) {
                openingSince = now;
                spawn(() -> adopt(open(), now));
            }
            if (current != null) start(call, current);
        }

        private synchronized void adopt(Opened opened, long since) {
            if (openingSince != null && openingSince == since) openingSince = null;
            var held = opened.held();
            if (current == null) {
                current = held;
                for (var call : List.copyOf(calls)) {
                    if (held == null) refuse(call, opened.why());
                    else start(call, held);
                }
            } else if (held != null) {
                var spare = current.isSuspect ? current : held;
                if (current.isSuspect) current = held;
                // By then, its requests have their answers.
                TIMER.schedule(() -> spawn(spare::close), limitNanos, TimeUnit.NANOSECONDS);
            }
        }

        @Override
        void judge(Held held, String type) {
            long now = System.nanoTime();
            if (!BROKEN.contains(type)) held.failingSince = null;
            else if (held.failingSince == null) held.failingSince = now;
            held.isSuspect = held.failingSince != null && now - held.failingSince >= patienceNanos;
        }
    }

    /** Returns false for a mismatch. */
    private static boolean execute(Client client, Map<String, Object> request, Map<String, Object> fields) throws Exception {
        String key = (String) request.get("key"), value = (String) request.get("value");
        switch ((String) request.get("f")) {
            case "read" -> fields.put("value", client.read(key));
            case "write" -> client.write(key, value);
            case "cas" -> { return client.cas(key, (String) request.get("expected"), value); }
            case "create" -> { return client.create(key, value); }
            case "delete" -> client.delete(key);
            case "acquire" -> {
                var got = client.acquire(key, (String) request.get("owner"), Duration.ofMillis((Long) request.get("ttl_ms")));
                fields.put("token", got.token());
                fields.put("holder", got.holder());
                return got.granted();
            }
            case "renew" -> { return client.renew(key, (String) request.get("owner"), Duration.ofMillis((Long) request.get("ttl_ms"))); }
            case "release" -> { return client.release(key, (String) request.get("owner")); }
            case "txn" -> fields.put("steps", transact(client, (List<?>) request.get("steps")));
            case "status" -> fields.putAll(client.status());
            default -> throw quit("this Whitewater.java does not know the operation `" + request.get("f") + "`");
        }
        return true;
    }

    private static List<List<?>> transact(Client client, List<?> asked) throws Exception {
        var steps = asked.stream().map(step -> (List<?>) step).map(step -> new Step((String) step.get(1), (String) step.get(2))).toList();
        var lists = client.txn(steps);
        if (lists == null || lists.size() != steps.stream().filter(step -> step.element() == null).count()) {
            throw quit("`txn` has to return one list for each read");
        }
        var next = lists.iterator();
        var done = new ArrayList<List<?>>();
        for (var step : steps) {
            done.add(step.element() == null ? Arrays.asList("r", step.key(), next.next()) : List.of("append", step.key(), step.element()));
        }
        return done;
    }

    private static void answer(Map<String, Object> request, String type, Map<String, Object> fields) {
        var line = new StringJoiner(",", "{", "}").add("\"id\":" + request.get("id")).add("\"type\":" + json(type));
        fields.forEach((name, value) -> line.add(json(name) + ":" + json(value)));
        ANSWERS.println(line);
    }

    private static String json(Object value) {
        if (value == null || value instanceof Number || value instanceof Boolean) return String.valueOf(value);
        if (value instanceof List<?> list) return "[" + String.join(",", list.stream().map(Whitewater::json).toList()) + "]";
        var text = new StringBuilder("\"");
        for (char one : value.toString().toCharArray()) {
            if (one < ' ' || one > '~' || one == '"' || one == '\\') text.append(String.format("\\u%04x", (int) one));
            else text.append(one);
        }
        return text.append('"').toString();
    }

    private static Map<String, String> texts(Object object) {
        var texts = new LinkedHashMap<String, String>();
        ((Map<?, ?>) object).forEach((name, text) -> texts.put((String) name, (String) text));
        return texts;
    }

    private static Error lacks(String operation) {
        return quit("the client has no method `" + operation + "`, which the store file needs");
    }

    /** Ends the program after a mistake of the client, which must not pass for an error of the store. */
    private static Error quit(String mistake) {
        System.err.println(mistake);
        Runtime.getRuntime().halt(1);
        return new AssertionError(mistake);
    }

    /** Reads the JSON of requests, which has only objects, arrays, strings, whole numbers and null. */
    private static final class Parser {
        private final String line;
        private int at;

        Parser(String line) { this.line = line; }

        Map<String, Object> object() {
            var object = new LinkedHashMap<String, Object>();
            for (skip('{'); !skip('}'); skip(',')) {
                var name = string();
                skip(':');
                object.put(name, value());
            }
            return object;
        }

        private Object value() {
            if (skip('[')) {
                var array = new ArrayList<Object>();
                for (; !skip(']'); skip(',')) array.add(value());
                return array;
            }
            if (peek() != 'n') return peek() == '{' ? object() : peek() == '"' ? string() : number();
            at += "null".length();
            return null;
        }

        private Long number() {
            int from = at;
            while (Character.isDigit(line.charAt(at))) at++;
            return Long.valueOf(line.substring(from, at));
        }

        private String string() {
            var text = new StringBuilder();
            skip('"');
            for (char one; (one = line.charAt(at++)) != '"'; ) {
                if (one != '\\') text.append(one);
                else if ((one = line.charAt(at++)) == 'u') text.append((char) Integer.parseInt(line.substring(at, at += 4), 16));
                else text.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(one)));
            }
            return text.toString();
        }

        private char peek() {
            while (line.charAt(at) == ' ') at++;
            return line.charAt(at);
        }

        private boolean skip(char expected) {
            boolean found = peek() == expected;
            if (found) at++;
            return found;
        }
    }
}
