// A Spring job that is scheduled on every instance, and sends each day's invoices once.
import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.LockRequest;
import com.example.holdfast.Names;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;

class Billing {
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final ForkJoinPool pool = new ForkJoinPool(4);
  @Autowired private Holdfast holdfast;

  public static void main(String[] args) {
    // The post-processor is what @EnableScheduling registers.
    new AnnotationConfigApplicationContext(Billing.class, ScheduledAnnotationBeanPostProcessor.class)
        .registerShutdownHook();
    System.err.println("ready");
  }

  @Bean(destroyMethod = "shutdown")
  static Holdfast holdfast() {
    return Holdfast.builder().label("billing").build();
  }

  @Scheduled(fixedDelay = 1_000)
  void run() throws IOException, InterruptedException {
    String day = call("GET", "day");
    if (!day.isEmpty()) {
      holdfast.once(LockRequest.of("invoices"), day, job -> sendInvoices(day, job));
    }
  }

  private void sendInvoices(String day, Hold job) {
    job.interruptOnLoss();
    for (int page = 0; page < 2 && !Thread.currentThread().isInterrupted(); page++) {
      List<ForkJoinTask<String>> tasks = new ArrayList<>();
      for (int i = 0; i < 5; i++) {
        int customer = 5 * page + i;
        tasks.add(pool.submit(job.wrap(() -> sendInvoice(day, customer))));
      }
      tasks.forEach(ForkJoinTask::quietlyJoin); // No task may outlast the job, even if another fails.
      tasks.forEach(ForkJoinTask::join);
    }
  }

  private String sendInvoice(String day, int customer) throws IOException, InterruptedException {
    return holdfast.withLock(LockRequest.of("customers/" + Names.of(String.valueOf(customer))),
        hold -> call("POST", "invoices/" + day + "/" + customer + "?fence=" + hold.fence()));
  }

  private String call(String method, String path) throws IOException, InterruptedException {
    URI uri = URI.create(System.getenv("BACKEND_URL") + "/" + path);
    HttpRequest request = HttpRequest.newBuilder(uri).method(method, HttpRequest.BodyPublishers.noBody()).build();
    HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() != 200) {
      throw new IOException(path + ": status " + response.statusCode());
    }
    return response.body();
  }
}
