package checks;

import static checks.Checks.expectThrows;
import static checks.Checks.uniqueName;

import com.example.holdfast.LockRequest;
import com.example.holdfast.Schedule;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneOffset;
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

  private static final class UnprintableException extends IOException {
    private static final long serialVersionUID = 1;

    @Override
    public String getMessage() {
      throw new IllegalStateException();
    }
  }
}
