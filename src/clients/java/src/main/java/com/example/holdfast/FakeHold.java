package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32;

/**
 * Provides an exclusive {@link Hold} for an application's unit tests. It needs no cluster, excludes no other holder,
 * keeps its note in memory, and signs nothing.
 */
public final class FakeHold {
  private final Hold hold;

  /**
   * Creates a hold that is valid until it is lost or closed.
   *
   * @param name the lock's name
   * @param fence the fencing token
   */
  public FakeHold(String name, long fence) {
    LockRequest request = LockRequest.of(name);
    Claim claim = new Claim(createSession(), request.firstLock(), null);
    Map<String, String> resource = Map.of("lock", claim.name, "sequencer", sequencerOf(claim.name, fence));
    claim.grant = Json.of(Map.of("fence", fence, "resources", List.of(resource)));
    Activity.Entry entry = claim.session.cluster.activity.begin(Activity.Kind.HOLD, null, request);
    hold = Hold.create(claim, request, new Events(event -> {}, wait -> {}, null, request), entry);
  }

  /**
   * Returns the hold to pass to the code under test.
   *
   * @return the same hold for every call
   */
  public Hold hold() {
    return hold;
  }

  /** Invalidates the hold at once. As in a real loss, its future and its interrupts follow on another thread. */
  public void lose() {
    hold.claim.lose("a test ended it", null);
  }

  /** The session is never started, and is a named holder's, so it sends neither keepalives nor releases. */
  private static Session createSession() {
    Threads threads = new Threads();
    Nodes nodes = new Nodes("fake.invalid:1", false);
    Transport transport = new Transport(threads, new Token(null, null, threads), null);
    Cluster cluster = new Cluster(threads, nodes, transport, 0);
    Sessions client = new Sessions(cluster, Map.of(), new NamedHolder("test"), null);
    Session session = new Session(client, "test", Clock.now(), Json.of(Map.of("leaseMs", Long.MAX_VALUE / 2)));
    session.isFake = true;
    threads.close();
    return session;
  }

  private static String sequencerOf(String name, long fence) {
    byte[] fields = ("test\nexclusive\n" + fence + "\ntest\n" + name).getBytes(UTF_8);
    String body = "hf1." + Base64.getUrlEncoder().withoutPadding().encodeToString(fields);
    CRC32 checksum = new CRC32();
    checksum.update(body.getBytes(UTF_8));
    return String.format("%s.%08x", body, checksum.getValue());
  }
}
