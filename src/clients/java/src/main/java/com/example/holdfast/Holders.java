package com.example.holdfast;

import java.util.AbstractList;
import java.util.ArrayList;
import java.util.List;

/** The holders of a lock or semaphore, which cannot be modified. See {@link Holdfast#holdersWithRevision}. */
public final class Holders extends AbstractList<Holder> {
  private final List<Holder> holders = new ArrayList<>();
  private long revision = Long.MAX_VALUE;

  private Holders() {}

  /** Runs on an application thread. */
  static Holders read(Sessions client, String name) throws InterruptedException {
    Holders all = new Holders();
    boolean isLock = true;
    for (String query = ""; query != null; ) {
      String path = (isLock ? Request.lock(name).path : Request.semaphorePath(name)) + query;
      Response response = client.cluster.await(Request.get(path), client.scopeForCaller());
      if (response.hasCode("kind-mismatch") || !isLock && response.hasCode("not-found")) {
        isLock = !isLock;
        continue;
      }
      Json page = response.orThrow();
      long after = page.has("nextAfter") ? page.number("nextAfter") : Long.MAX_VALUE;
      all.revision = Math.min(all.revision, Math.max(page.number("readRevision"), page.number("revision")));
      page.list("holders").stream().map(Holder::new).filter(each -> each.fence() <= after).forEach(all.holders::add);
      query = page.has("nextAfter") ? "?after=" + after : null;
    }
    return all;
  }

  /**
   * Returns the position of this read in the cluster's log.
   *
   * @return the revision to pass to {@link Holdfast#changes}, to miss no later change
   */
  public long revision() {
    return revision;
  }

  @Override
  public Holder get(int index) {
    return holders.get(index);
  }

  @Override
  public int size() {
    return holders.size();
  }
}
