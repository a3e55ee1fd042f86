import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockLostException;
import com.example.holdfast.LockRequest;
import com.example.holdfast.Names;
import com.example.holdfast.NotAcquiredException;
import com.example.holdfast.UnavailableException;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.concurrent.Executors;

/** The shop's endpoint that charges a customer: {@code POST /customers/{id}}. */
public final class Handler {
  private final Holdfast holdfast = Holdfast.builder().label("shop").build();
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  private Handler() {}

  int handle(String id) throws IOException, InterruptedException {
    LockRequest request = LockRequest.of("customers/" + Names.of(id)).deadline(Duration.ofMillis(500));
    try {
      holdfast.withLock(request, hold -> charge(id, hold));
      return 200;
    } catch (NotAcquiredException e) { // Another request has this customer.
      return 409;
    } catch (UnavailableException | LockLostException e) {
      return 503;
    }
  }

  private Void charge(String id, Hold hold) throws IOException, InterruptedException {
    URI uri = URI.create(System.getenv("BACKEND_URL") + "/charges/" + Names.of(id) + "?fence=" + hold.fence());
    HttpRequest request = HttpRequest.newBuilder(uri).POST(HttpRequest.BodyPublishers.noBody()).build();
    HttpResponse<Void> response = http.send(request, HttpResponse.BodyHandlers.discarding());
    if (response.statusCode() != 200) {
      throw new IOException("the charge failed with status " + response.statusCode());
    }
    return null;
  }

  private void serve(HttpExchange exchange) throws IOException {
    String id = exchange.getRequestURI().getPath().substring("/customers/".length());
    int status = 500;
    try {
      status = exchange.getRequestMethod().equals("POST") ? handle(id) : 404;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      exchange.sendResponseHeaders(status, -1);
      exchange.close();
    }
  }

  public static void main(String[] args) throws IOException {
    Handler handler = new Handler();
    int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "8080"));
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 128);
    server.createContext("/customers/", handler::serve);
    server.setExecutor(Executors.newCachedThreadPool());
    server.start();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      server.stop(5); // Waits for the running requests.
      handler.holdfast.shutdown();
    }));
  }
}
