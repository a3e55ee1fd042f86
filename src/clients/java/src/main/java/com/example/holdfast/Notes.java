package com.example.holdfast;

import java.util.HashMap;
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
      known.putIfAbsent(lock, fetch(lock));
    }
    return known.getOrDefault(lock, granted.string("note"));
  }

  /** Reads the note from the cluster. The one in the grant may be stale if other processes share the hold. */
  String fetch(String lock) {
    return hold.send(Request.lock(lock)).orThrow().string("note");
  }

  /** {@code more} has any further fields of the request. */
  Response write(String lock, String note, Map<String, ?> more) {
    grantOf(lock);
    writing.lock();
    try {
      return writeInTurn(lock, note, more);
    } finally {
      writing.unlock();
    }
  }

  private Response writeInTurn(String lock, String note, Map<String, ?> more) {
    while (true) {
      Map<String, Object> body = new HashMap<>(more);
      // `seen` prevents a delayed duplicate from overwriting a later note.
      body.putAll(Map.of("lock", lock, "note", note, "seen", Math.max(revision, hold.claim.grant.number("revision"))));
      Response response = hold.post(":note", body);
      if (response.isOk()) {
        revision = response.body.number("revision");
        known.put(lock, note);
      }
      if (!response.hasCode("note-conflict")) {
        return response;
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
