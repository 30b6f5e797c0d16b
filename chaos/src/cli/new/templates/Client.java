import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;

/**
 * A client for one node. This one speaks HTTP: replace that with the client library of the store.
 * Whitewater.java lists the further operations: cas, create, delete and status.
 */
public final class Client implements Whitewater.Client {
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Whitewater.Node node;

    /** If the driver is thread-safe and costly to open, `serveShared` makes one client for each node. */
    public static void main(String[] arguments) throws Exception { Whitewater.serve(Client::new); }

    /** Stay with this node, give up after its timeout, and turn off retries. */
    Client(Whitewater.Node node) { this.node = node; }

    @Override
    public String read(String key) throws Exception { return request("GET", key, ""); }

    @Override
    public void write(String key, String value) throws Exception { request("PUT", key, value); }

    private String request(String method, String key, String body) throws Exception {
        var request = HttpRequest.newBuilder(URI.create("http://" + node.address() + "/kv/" + key))
                .method(method, HttpRequest.BodyPublishers.ofString(body)).timeout(node.timeout()).build();
        var response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() == 200) return response.body();
        if (response.statusCode() == 404 && method.equals("GET")) return null;
        // Only if it was not executed, and never will be. Any other exception makes the outcome unknown.
        if (response.body().contains("not the leader")) throw new Whitewater.Fail(response.body());
        throw new IOException(response.statusCode() + " " + response.body());
    }
}
