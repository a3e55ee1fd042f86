package com.example.holdfast;

import java.util.ArrayList;
import java.util.List;

/** One row of the {@link AddressTable}. Confined to the loop. */
final class Address {
  /** The result of an address's latest try, best first. */
  enum State {
    UP,
    /** A node returned a retryable error or a redirect, or knows no leader. */
    REJECTING,
    /** It was never tried, or its connections were closed as surplus. */
    UNUSED,
    /** A try fails quickly. */
    FAILED,
    /** A response is overdue, so another try would be expensive. */
    SILENT
  }

  /** This many rotations need no pause, because two of five nodes may be sick. */
  private static final int FREE_ROTATIONS = 2;

  final String url;
  State state = State.UNUSED;
  /** It is configured, or a node of this cluster has responded there. */
  boolean isTrusted;
  /** It may lead to several nodes, like a host name or a load balancer. */
  boolean isShared = true;
  /** The ID of the node that last responded there, or that advertises it. */
  String node = "";
  /** The term of its last success. */
  long term;
  /** Higher if a keepalive went there more recently. */
  long turn;
  long failedAt = Long.MIN_VALUE / 2;
  /** Since its last success. */
  int rotations;
  private long rotateAt;

  // The table's rules do not read the rest.
  HoldfastException failure;
  /** The recent tries, except long polls. */
  final List<Try> shortTries = new ArrayList<>();
  /** The latest query of {@link Discovery}, or null. */
  Try query;

  Address(String url) {
    this.url = url;
  }

  boolean isOpen() {
    return state == State.UP || state == State.REJECTING;
  }

  boolean hasFailed() {
    return state == State.FAILED || state == State.SILENT;
  }

  boolean isSameNode(Address other) {
    return this == other || !node.isEmpty() && node.equals(other.node);
  }

  boolean isQueried() {
    return query != null && query.scope.isOpen();
  }

  /**
   * Follows a response without a leader. Returns true if a new connection should look for another node. Without a
   * quorum, all nodes respond like that, so the pauses grow.
   */
  boolean mayRotate(long now) {
    if (!isShared || rotations >= FREE_ROTATIONS && now < rotateAt) {
      return false;
    }
    rotations++;
    long pauseMs = AddressTable.SLOW_MS << Math.min(rotations, 16) >> FREE_ROTATIONS;
    rotateAt = now + Math.min(pauseMs, AddressTable.RECONNECT_MS);
    return true;
  }

  void recordFailure(State result, long now, HoldfastException why) {
    state = result;
    failedAt = now;
    failure = why;
  }
}
