import com.example.holdfast.Hold;
import com.example.holdfast.Holdfast;
import com.example.holdfast.HoldfastException;
import com.example.holdfast.Job;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;

/** Runs the recipe of release 0.5.0 every second. Its job lasts until shutdown, and then reports who holds its lock. */
final class SpringApp {
  private static final Holdfast CLIENT = Holdfast.builder().label("billing").build();
  private static final Holdfast OBSERVER = Holdfast.create();

  @Bean(destroyMethod = "shutdown")
  Holdfast holdfast() {
    return CLIENT;
  }

  @Bean
  Job<Exception> report() {
    return SpringApp::runUntilShutdown;
  }

  public static void main(String[] args) throws InterruptedException {
    System.setProperty("report.cron", "* * * * * *");
    new AnnotationConfigApplicationContext(
        SpringApp.class, ScheduledReport.class, ScheduledAnnotationBeanPostProcessor.class).registerShutdownHook();
    new CountDownLatch(1).await();
  }

  private static void runUntilShutdown(Hold hold) {
    System.out.println("running as " + holders());
    CompletableFuture.runAsync(() -> {
      try {
        while (true) {
          CLIENT.checkHealth();
          Thread.sleep(20);
        }
      } catch (HoldfastException | InterruptedException e) {
        // The shutdown has begun.
      }
    }).join();
    System.out.println("stopping as " + holders());
    Thread.interrupted(); // The job has finished, although Spring has interrupted it.
  }

  /** Reads on another thread, because Spring interrupts the job's. */
  private static String holders() {
    return CompletableFuture.supplyAsync(() -> {
      try {
        Thread.sleep(200); // Lets a premature release arrive first.
        return OBSERVER.holders("nightly-report").toString();
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
    }).join();
  }
}
