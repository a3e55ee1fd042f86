package com.example.holdfast;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Decides where keepalives go. They rotate over a few nodes, so that the connections that a failover needs are already
 * open. See test/conformance/rules/keepalives.json.
 */
final class Rotation {
  private static final int NODES_MAX = 3;
  /** After a failure, the rotation does not grow for this long, because other clients may need a handshake more. */
  private static final long CALM_MS = 10_000;

  /** The number of nodes that the cluster asks for. */
  int size = 1;

  private final Map<String, Entry> entries = new LinkedHashMap<>();
  private long turn;
  private long growAt = Long.MIN_VALUE;

  /** The result of an address's latest try, best first. */
  enum State {
    /** The address is in the rotation. */
    RENEWED,
    /** It returned an error or a redirect, so its connection is probably still open. */
    RESPONDED,
    /** It was never tried, or was taken out of the rotation. */
    UNUSED,
    /** The connection failed, or the response is overdue. */
    FAILED
  }

  private static final class Entry {
    State state = State.UNUSED;
    /** Higher for an address that was chosen more recently. */
    long turn;
    /** The ID of the node that last renewed at this address. */
    String node = "";
  }

  /** Returns the address for a keepalive's next try. The order of the candidates breaks ties. */
  String pick(List<String> candidates, List<String> started, List<String> pending) {
    List<String> choices = new ArrayList<>(candidates);
    if (choices.stream().anyMatch(each -> !pending.contains(each) && stateOf(each) != State.FAILED)) {
      choices.removeAll(pending); // A second copy at the same address needs another connection.
    } else if (choices.stream().anyMatch(each -> Collections.frequency(pending, each) < 2)) {
      choices.removeIf(each -> Collections.frequency(pending, each) >= 2); // A third would leave none for the others.
    }
    int earliest = choices.stream().mapToInt(started::lastIndexOf).min().orElseThrow();
    choices.removeIf(each -> started.lastIndexOf(each) > earliest);
    return takeBest(choices);
  }

  /** Returns an address for an extra keepalive that adds it to the rotation, or null if it is not time for one. */
  String grow(List<String> candidates, long now) {
    List<String> others = new ArrayList<>(candidates);
    others.removeIf(each -> stateOf(each) == State.RENEWED);
    if (now < growAt || candidates.size() - others.size() >= size) {
      return null;
    }
    others.removeIf(this::isAlias);
    return others.isEmpty() ? null : takeBest(others);
  }

  void recordFailure(String address, State state, long now) {
    entryOf(address).state = state;
    growAt = now + CALM_MS;
  }

  /** Returns the addresses that are no longer needed. Their idle keepalive connections must be closed. */
  List<String> recordRenewal(String address, String node, long keepAliveNodes) {
    size = (int) Math.min(Math.max(1, keepAliveNodes), NODES_MAX);
    Entry entry = entryOf(address);
    entry.node = node;
    // A load balancer's address stays in the rotation, whichever node it chooses later.
    boolean isAlias = entry.state != State.RENEWED && isAlias(address);
    entry.state = isAlias ? State.UNUSED : State.RENEWED;
    List<String> open = new ArrayList<>(entries.keySet());
    open.removeIf(each -> stateOf(each).compareTo(State.RESPONDED) > 0);
    open.sort(Comparator.comparing(this::stateOf).thenComparingLong(each -> -entryOf(each).turn));
    List<String> dropped = open.subList(Math.min(size, open.size()), open.size());
    dropped.forEach(each -> entryOf(each).state = State.UNUSED);
    if (isAlias) {
      dropped.add(address);
    }
    return dropped;
  }

  /** Forgets all other addresses, and returns them. */
  List<String> retain(List<String> addresses) {
    List<String> others = new ArrayList<>(entries.keySet());
    others.removeAll(addresses);
    others.forEach(entries::remove);
    return others;
  }

  /** Returns true if the address leads to a node that is already in the rotation. */
  private boolean isAlias(String address) {
    String node = entryOf(address).node;
    return !node.isEmpty()
        && entries.values().stream().anyMatch(each -> each.state == State.RENEWED && each.node.equals(node));
  }

  private String takeBest(List<String> addresses) {
    addresses.sort(Comparator.comparing(this::stateOf).thenComparingLong(each -> entryOf(each).turn));
    entryOf(addresses.get(0)).turn = ++turn;
    return addresses.get(0);
  }

  private State stateOf(String address) {
    return entryOf(address).state;
  }

  private Entry entryOf(String address) {
    return entries.computeIfAbsent(address, unused -> new Entry());
  }
}
