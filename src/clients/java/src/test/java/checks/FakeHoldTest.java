package checks;

import static checks.Checks.expect;
import static checks.Checks.expectThrows;

import com.example.holdfast.FakeHold;
import com.example.holdfast.Hold;
import com.example.holdfast.LockLostException;
import com.example.holdfast.fencing.FencingGuard;
import java.util.List;
import org.junit.Test;

/** The hold that applications use in their unit tests. */
public final class FakeHoldTest {
  @Test(timeout = 60_000)
  public void worksUntilItIsClosed() throws Exception {
    Hold hold = new FakeHold("job", 7).hold();
    hold.writeNote("half");
    expect("half", FencingGuard.inMemory().use("job", hold.sequencer(), () -> hold.note()));
    hold.close();
    expect(List.of(7L, false), List.of(hold.fence(), hold.isValid()));
  }

  @Test(timeout = 60_000)
  public void reportsALossLikeARealHold() throws Exception {
    FakeHold fake = new FakeHold("job", 7);
    Hold hold = fake.hold().interruptOnLoss();
    fake.lose();
    expectThrows(InterruptedException.class, () -> Thread.sleep(Long.MAX_VALUE));
    expect(new LockLostException("constructed").code(), hold.lost().get().code());
    expectThrows(LockLostException.class, () -> hold.writeNote("late"));
    expectThrows(LockLostException.class, hold::close);
  }
}
