package checks;

import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;
import static org.junit.Assert.assertTrue;

import com.example.holdfast.LockRequest;
import com.example.holdfast.Schedule;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;
import org.junit.Test;

/** The options of a monitored job. */
public final class MonitoredJobTest extends WithCluster {
  @Test
  public void aScheduleRejectsAMinimumHold() throws Exception {
    LockRequest request = LockRequest.of(uniqueName()).minHold(Duration.ofMinutes(1));
    Schedule daily = Schedule.of("@daily", ZoneOffset.UTC);
    expectThrows(IllegalArgumentException.class, () -> client.onceScheduled(request, daily, hold -> {}));
  }

  @Test
  public void keepErrorRethrowsAnUnprintableException() throws Exception {
    LockRequest request = LockRequest.of(uniqueName()).overdueAfter(Duration.ofHours(1)).keepError();
    expectThrows(UnprintableException.class, () -> client.once(request, "k", hold -> {
      throw new UnprintableException();
    }));
  }

  @Test
  public void keepErrorRethrowsAnExceptionWithARecursiveMessage() throws Exception {
    LockRequest request = LockRequest.of(uniqueName()).overdueAfter(Duration.ofHours(1)).keepError();
    expectThrows(RecursiveException.class, () -> client.once(request, "k", hold -> {
      throw new RecursiveException();
    }));
  }

  @Test
  public void aChangedScheduleLogsTheClustersWarning() throws Exception {
    LockRequest request = LockRequest.of(uniqueName());
    CountDownLatch warned = new CountDownLatch(1);
    Logger logger = Logger.getLogger("com.example.holdfast");
    logger.setFilter(record -> {
      if (record.getMessage().contains("7 3 * * *")) {
        warned.countDown();
      }
      return true;
    });
    try {
      client.onceScheduled(request, Schedule.of("7 3 * * *", ZoneOffset.UTC), hold -> {});
      client.onceScheduled(request, Schedule.of("17 3 * * *", ZoneOffset.UTC).rerun(), hold -> {});
      assertTrue(warned.await(15, TimeUnit.SECONDS));
    } finally {
      logger.setFilter(null);
    }
  }

  private static final class RecursiveException extends IOException {
    private static final long serialVersionUID = 1;

    @Override
    public String getMessage() {
      return toString();
    }
  }

  private static final class UnprintableException extends IOException {
    private static final long serialVersionUID = 1;

    @Override
    public String getMessage() {
      throw new IllegalStateException();
    }
  }
}
