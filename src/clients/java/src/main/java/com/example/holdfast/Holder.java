package com.example.holdfast;

import java.util.Map;

/** A client that holds a lock or permits. See {@link Holdfast#holders}. */
public final class Holder {
  private final Json holder;

  Holder(Json holder) {
    this.holder = holder;
  }

  /**
   * Identifies the client.
   *
   * @return its label
   */
  public String label() {
    return holder.string("label");
  }

  /**
   * Identifies the client's access token, which the server has verified.
   *
   * @return its name, or an empty string for the initial admin token and for anonymous clients
   */
  public String token() {
    return holder.string("token");
  }

  /**
   * Identifies the grant.
   *
   * @return its fencing token
   */
  public long fence() {
    return holder.number("fence");
  }

  /**
   * Returns what the client published with its claim.
   *
   * @return the entries, which cannot be modified
   */
  public Map<String, String> metadata() {
    return holder.get("metadata").strings();
  }

  @Override
  public String toString() {
    return label() + " (fence " + fence() + ")";
  }
}
