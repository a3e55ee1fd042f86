package com.example.holdfast;

import java.text.Normalizer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/** Long-polls /v1/changes on an application thread, and retries through outages. */
final class Watch {
  /** Follows a failed request or a lost term. It keeps the load low, and is short compared to a lease. */
  static final long PAUSE_MS = 500;

  private final Cluster cluster;
  private final Scope clientScope;

  private interface PageHandler {
    void accept(Json page) throws InterruptedException;
  }

  Watch(Sessions client) {
    cluster = client.cluster;
    clientScope = client.scopeForCaller();
  }

  static boolean isTransient(HoldfastException error) {
    return error instanceof UnavailableException || error.code().equals("quota");
  }

  void changes(String prefix, long since, Consumer<Change> handler) throws InterruptedException {
    String normalized = Normalizer.normalize(Names.checkUnicode("prefix", prefix), Normalizer.Form.NFC);
    watch("prefix=" + Request.escape(normalized), since, page -> {
      List<Json> changes = page.list("changes");
      if (page.isTrue("forgotten")) {
        long revision = changes.isEmpty() ? page.number("revision") : changes.get(0).number("revision") - 1;
        handler.accept(new Change(Json.of(Map.of("state", "missed", "revision", revision))));
      }
      changes.forEach(change -> handler.accept(new Change(change)));
    });
  }

  void observe(String name, Consumer<Optional<Leader>> handler) throws InterruptedException {
    AtomicLong reportedFence = new AtomicLong(-1);
    watch("name=" + Request.escape(name), Change.FROM_NOW, page -> {
      Optional<Leader> leader = read(Request.lock(name)).list("holders").stream().findFirst().map(Leader::new);
      long fence = leader.map(Leader::fence).orElse(0L);
      if (reportedFence.getAndSet(fence) != fence) {
        handler.accept(leader);
      }
      Thread.sleep(Call.RETRY_MS / 2); // Limits the reads of a busy lock.
    });
  }

  /** Passes on every response, including empty ones. */
  private void watch(String filter, long since, PageHandler handler) throws InterruptedException {
    CompletableFuture<Void> ended = new CompletableFuture<>();
    CompletableFuture<HoldfastException> checked = cluster.threads.call(why -> null, result -> {
      Scope scope = clientScope.child(() -> result.complete(HoldfastException.closed()));
      ended.thenRun(() -> cluster.threads.execute(scope::close));
      cluster.idCheck.run(scope, result::complete);
    });
    try {
      if (Threads.await(checked) != null && !isTransient(checked.join())) {
        throw checked.join().copy();
      }
      for (long cursor = since; ; ) {
        String poll = cursor < 0 ? "" : "&since=" + cursor + "&pollMs=" + Request.POLL_MS;
        Json page = read(Request.get("/v1/changes?" + filter + poll).direct().held(cursor < 0 ? 0 : Request.POLL_MS));
        cursor = page.number("revision");
        handler.accept(page);
      }
    } finally {
      ended.complete(null);
    }
  }

  private Json read(Request request) throws InterruptedException {
    while (true) {
      Response response = cluster.await(request, clientScope);
      if (response.isOk() || !isTransient(response.error())) {
        return response.orThrow();
      }
      cluster.threads.warn("Watching failed, retrying", response.error());
      Thread.sleep(PAUSE_MS);
    }
  }
}
