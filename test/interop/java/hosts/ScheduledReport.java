// A Spring job that is scheduled on every instance, and runs on one per day.
import com.example.holdfast.Holdfast;
import com.example.holdfast.Job;
import com.example.holdfast.LockRequest;
import java.time.LocalDate;
import java.time.ZoneOffset;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

@Component
class ScheduledReport {
  @Autowired Holdfast holdfast;
  @Autowired Job<Exception> report;

  @Scheduled(cron = "${report.cron:0 0 2 * * *}", zone = "UTC")
  void run() throws Exception {
    String day = LocalDate.now(ZoneOffset.UTC).toString();
    holdfast.once(LockRequest.of("nightly-report"), day, hold -> report.run(hold.interruptOnLoss()));
  }
}
