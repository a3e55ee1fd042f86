package com.example.holdfast;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;

/** Reads and writes the notes of one hold. Writes are serialized. Runs on application threads. */
final class Notes {
  private final Hold hold;
  /** The notes that are newer than the grant, or that it omitted. */
  private final Map<String, String> known = new ConcurrentHashMap<>();
  /** Not a monitor, which would pin a virtual thread's carrier during the request before Java 24. */
  private final ReentrantLock writing = new ReentrantLock();
  /** The claim's latest known revision. */
  private long revision;

  Notes(Hold hold) {
    this.hold = hold;
  }

  String get(String lock) {
    Json granted = grantOf(lock);
    if (granted.isTrue("noteOmitted") && !known.containsKey(lock)) {
      known.putIfAbsent(lock, hold.send(Request.lock(lock)).orThrow().string("note"));
    }
    return known.getOrDefault(lock, granted.string("note"));
  }

  /** Stores a note that a response has reported. */
  void update(String lock, String note) {
    known.put(lock, note);
  }

  void write(String lock, String note) {
    grantOf(lock);
    inTurn(() -> send(lock, note));
  }

  /** Runs an action after the pending writes, and before later ones. */
  void inTurn(Runnable action) {
    writing.lock();
    try {
      action.run();
    } finally {
      writing.unlock();
    }
  }

  private void send(String lock, String note) {
    while (true) {
      // `seen` prevents a delayed duplicate from overwriting a later note.
      long seen = Math.max(revision, hold.claim.grant.number("revision"));
      Response response = hold.post(":note", Map.of("lock", lock, "note", note, "seen", seen));
      if (!response.hasCode("note-conflict")) {
        revision = response.orThrow().number("revision");
        update(lock, note);
        return;
      }
      revision = response.body.get("claim").number("revision");
    }
  }

  private Json grantOf(String name) {
    return hold.request.resources.stream()
        .filter(resource -> resource.name.equals(name))
        .findFirst()
        .orElseThrow(() -> new IllegalArgumentException("The hold does not include " + name + "."))
        .viewIn(hold.claim.grant);
  }
}
