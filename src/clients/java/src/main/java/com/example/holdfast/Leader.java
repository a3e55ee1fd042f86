package com.example.holdfast;

/** The leader of an election, as an observer sees it. */
public final class Leader {
  private final Json holder;

  Leader(Json holder) {
    this.holder = holder;
  }

  /**
   * Returns what the candidate published, typically its address.
   *
   * @return the value passed to {@link Holdfast#elect}
   */
  public String value() {
    return holder.get("metadata").string("value");
  }

  /**
   * Identifies the leader's client.
   *
   * @return its label
   */
  public String label() {
    return holder.string("label");
  }

  /**
   * Identifies the leader's term.
   *
   * @return its fencing token
   */
  public long fence() {
    return holder.number("fence");
  }

  @Override
  public String toString() {
    return value() + " (" + label() + ", fence " + fence() + ")";
  }
}
