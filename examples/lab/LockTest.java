// LockTest.java: kvorum exec --lab -- java LockTest.java
import java.net.URI;
import java.net.http.*;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.Base64;

public class LockTest {
  static final URI LAB = URI.create(System.getenv("KVORUM_LAB"));
  static final HttpClient HTTP = HttpClient.newHttpClient();

  static String send(String path, String body) throws Exception {
    var url = "http://" + LAB.getHost() + ":" + LAB.getPort() + path;
    var request = HttpRequest.newBuilder(URI.create(url))
        .header("Authorization", "Basic " + Base64.getEncoder().encodeToString(LAB.getUserInfo().getBytes()));
    if (body != null) request.POST(HttpRequest.BodyPublishers.ofString(body));
    var response = HTTP.send(request.build(), BodyHandlers.ofString());
    if (response.statusCode() != 200) throw new AssertionError(response.body());
    return response.body();
  }

  static String field(String json, String name) {
    return json.replaceFirst("(?s).*\"" + name + "\": ?\"?([^\",}]*).*", "$1");
  }

  public static void main(String[] args) throws Exception {
    // etcd's lock service through the JSON gateway; in jetcd, use getLockClient()
    var lease = field(send("/v3/lease/grant", "{\"TTL\": 60}"), "ID");
    var name = Base64.getEncoder().encodeToString("jobs".getBytes());
    var key = field(send("/v3/lock/lock", "{\"name\": \"" + name + "\", \"lease\": " + lease + "}"), "key");

    var before = send("/lab/leader", null);
    send("/lab/kill", "{\"member\": \"" + field(before, "leader") + "\"}");
    send("/lab/leader?after=" + field(before, "term"), null);
    if (!field(send("/v3/kv/range", "{\"key\": \"" + key + "\"}"), "count").equals("1")) throw new AssertionError("lost");
  }
}
