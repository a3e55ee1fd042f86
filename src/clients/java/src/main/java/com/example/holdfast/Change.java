package com.example.holdfast;

import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/** A transition of one claim. It is not a grant: only an acquiring call tells a caller that it holds a lock. */
public final class Change {
  /** The revision that makes {@link Holdfast#changes} report only future changes. */
  public static final long FROM_NOW = -1;

  private final Json view;

  Change(Json view) {
    this.view = view;
  }

  /**
   * Returns the claim's new state. {@code missed} marks a gap, after which the caller should reread the locks; such a
   * change has only a revision.
   *
   * @return {@code waiting}, {@code held}, {@code ended} or {@code missed}
   */
  public String state() {
    return view.string("state");
  }

  /**
   * Returns the position in the cluster's log.
   *
   * @return the revision, which several changes can share
   */
  public long revision() {
    return view.number("revision");
  }

  /**
   * Returns when the change happened.
   *
   * @return the time, if it is known
   */
  public Optional<Instant> at() {
    return view.has("at") ? Optional.of(Instant.parse(view.string("at"))) : Optional.empty();
  }

  /**
   * Identifies the claim's locks and semaphores.
   *
   * @return their names
   */
  public List<String> names() {
    return view.list("resources").stream()
        .map(resource -> resource.string("lock") + resource.string("semaphore"))
        .collect(Collectors.toUnmodifiableList());
  }

  /**
   * Identifies the claim.
   *
   * @return its ID
   */
  public String claimId() {
    return view.string("claimId");
  }

  /**
   * Identifies the claim's client.
   *
   * @return its label
   */
  public String label() {
    return view.string("label");
  }

  /**
   * Identifies the client's access token, which the server has verified.
   *
   * @return its name, or an empty string for the initial admin token and for anonymous clients
   */
  public String token() {
    return view.string("token");
  }

  /**
   * Returns the claim's fencing token.
   *
   * @return the token, or 0 if the claim was not granted
   */
  public long fence() {
    return view.number("fence");
  }

  /**
   * Returns why the claim ended.
   *
   * @return the reason, or an empty string
   */
  public String reason() {
    return view.string("reason");
  }

  @Override
  public String toString() {
    return state() + " " + names() + " at revision " + revision();
  }
}
