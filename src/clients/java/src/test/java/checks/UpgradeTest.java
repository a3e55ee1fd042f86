package checks;

import static checks.Checks.expect;
import static checks.Checks.uniqueName;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.example.holdfast.Holdfast;
import com.example.holdfast.LockRequest;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.Test;

/** A proxy plays a new follower whose leader is too old for jobs. */
public final class UpgradeTest extends WithCluster {
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final AtomicInteger rejections = new AtomicInteger();

  @Test
  public void jobsAndCampaignsRunWithoutTheNewFields() throws Exception {
    String name = uniqueName();
    HttpServer proxy = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    proxy.createContext("/", this::handle);
    proxy.start();
    try (Holdfast own = Holdfast.builder().endpoints("127.0.0.1:" + proxy.getAddress().getPort()).build()) {
      own.withLock(LockRequest.of(name).overdueAfter(Duration.ofHours(1)), hold -> null);
      own.elect(name, "a", term -> {});
      expect(List.of(4, List.of()), List.of(rejections.get(), client.holders(name)));
    } finally {
      proxy.stop(0);
    }
  }

  private void handle(HttpExchange exchange) throws IOException {
    String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
    exchange.getResponseHeaders().add("Holdfast-Node", "n1");
    if (exchange.getRequestURI().getPath().contains(":start-")) {
      rejections.incrementAndGet();
      respond(exchange, 404, "{\"code\":\"not-found\"}");
    } else if (body.contains("\"outcome\"") || body.contains("\"standby\"")) {
      rejections.incrementAndGet();
      respond(exchange, 422, "{\"code\":\"invalid\",\"errors\":[{\"unknown\":true}]}");
    } else {
      HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(cluster.endpoint() + exchange.getRequestURI()))
          .method(exchange.getRequestMethod(), HttpRequest.BodyPublishers.ofString(body));
      for (String header : List.of("Content-Type", "Holdfast-Session")) {
        exchange.getRequestHeaders().getOrDefault(header, List.of()).forEach(value -> request.header(header, value));
      }
      HttpResponse<String> response = http.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString()).join();
      exchange.getResponseHeaders().put("Holdfast-Cluster", response.headers().allValues("Holdfast-Cluster"));
      respond(exchange, response.statusCode(), response.body());
    }
  }

  private static void respond(HttpExchange exchange, int status, String body) throws IOException {
    exchange.sendResponseHeaders(status, body.getBytes(UTF_8).length);
    exchange.getResponseBody().write(body.getBytes(UTF_8));
    exchange.close();
  }
}
