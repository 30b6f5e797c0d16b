import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Arrays;
import java.util.Base64;
import java.util.Map;
import java.util.regex.Pattern;

/** A client for the JSON gateway of etcd. An HttpClient is thread-safe, costly to make, and reconnects by itself, so it is shared. */
public final class Client implements Whitewater.Client {
    private static final String PUT = "{'key':'%s','value':'%s'}";
    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Whitewater.Node node;

    public static void main(String[] arguments) throws IOException {
        HttpClient.newHttpClient(); // loads its classes before the first deadline runs
        Whitewater.serveShared(Client::new);
    }

    Client(Whitewater.Node node) { this.node = node; }

    @Override
    public String read(String key) throws Exception {
        var reply = post("kv/range", "{'key':'%s'}", key);
        return reply.contains("\"kvs\"") ? new String(Base64.getDecoder().decode(field(reply, "value")), UTF_8) : null;
    }

    @Override
    public void write(String key, String value) throws Exception { post("kv/put", PUT, key, value); }

    @Override
    public boolean cas(String key, String expected, String value) throws Exception {
        return putIf("{'key':'%s','target':'VALUE','value':'%s'}", key, expected, key, value);
    }

    @Override
    public boolean create(String key, String value) throws Exception {
        return putIf("{'key':'%s','target':'VERSION','version':0}", key, key, value);
    }

    @Override
    public void delete(String key) throws Exception { post("kv/deleterange", "{'key':'%s'}", key); }

    @Override
    public Map<String, ?> status() throws Exception {
        var reply = post("maintenance/status", "{}");
        boolean leads = field(reply, "leader").equals(field(reply, "member_id"));
        // No term: raftTerm is that of the last applied entry, so a new leader shows that of the old one.
        return Map.of("role", leads ? "leader" : "follower");
    }

    private boolean putIf(String condition, String... texts) throws Exception {
        var reply = post("kv/txn", "{'compare':[" + condition + "],'success':[{'requestPut':" + PUT + "}]}", texts);
        return field(reply, "succeeded").equals("true");
    }

    /** The template is JSON with single quotes. The texts go into it in base64, as the gateway wants them. */
    private String post(String path, String template, String... texts) throws Exception {
        var encoded = Arrays.stream(texts).map(text -> Base64.getEncoder().encodeToString(text.getBytes(UTF_8))).toArray();
        var body = HttpRequest.BodyPublishers.ofString(template.replace('\'', '"').formatted(encoded));
        var request = HttpRequest.newBuilder(URI.create("http://" + node.address() + "/v3/" + path)).POST(body).timeout(node.timeout());
        try {
            var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
            // Not Fail: a write that gets "503 request timed out" may be applied later.
            if (response.statusCode() != 200) throw new IOException(response.statusCode() + " " + response.body());
            return response.body();
        } catch (ConnectException error) {
            throw new Whitewater.Fail(error);
        }
    }

    /** A number, a boolean or base64; empty if the gateway has left it out. The standard library has no parser for JSON. */
    private static String field(String reply, String name) {
        var found = Pattern.compile('"' + name + "\":\\s*\"?([\\w+/=]*)").matcher(reply);
        return found.find() ? found.group(1) : "";
    }
}
