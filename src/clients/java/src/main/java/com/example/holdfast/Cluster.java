package com.example.holdfast;

import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Sends requests to the cluster as a whole. Except for {@code await}, its methods are confined to the loop. */
final class Cluster {
  static final long DEFAULT_TIMEOUT_MS = 10_000;

  final Threads threads;
  final Nodes nodes;
  final Transport transport;
  final Discovery discovery;
  final ClusterIdCheck idCheck;
  final Activity activity = new Activity();
  final long timeoutMs;
  /** The client has the default endpoints and the default timeout. */
  final boolean failsFast;
  FailoverWatch failover;
  Dispatcher dispatcher;
  Places places;
  /** The lifetime of queries and failover polls. */
  Scope background;
  /** The latest failed attempt of any call, except for refused connections, and its time. */
  HoldfastException lastFailure;
  long lastFailureAt = Long.MIN_VALUE;

  /** A timeout of 0 means the default. */
  Cluster(Threads threads, Nodes nodes, Transport transport, long timeoutMs) {
    this.threads = threads;
    failsFast = timeoutMs == 0 && Nodes.areDefaultEndpoints(nodes.given);
    this.timeoutMs = timeoutMs > 0 ? timeoutMs : DEFAULT_TIMEOUT_MS;
    this.nodes = nodes;
    this.transport = transport;
    background = new Scope(threads);
    discovery = new Discovery(this);
    failover = new FailoverWatch(this);
    idCheck = new ClusterIdCheck(this);
    dispatcher = new Dispatcher(this);
    places = new Places(this);
    threads.recovery.add(this::reset);
  }

  /** Closes the connections that outlive calls. */
  void close() {
    dispatcher.scope.close();
    background.close();
    background = new Scope(threads); // Requests can still be sent.
    transport.close();
  }

  /** Calls back with the final response or a failure, unless the scope closes first. */
  void send(Request request, Scope scope, Consumer<Response> then) {
    new Call(this, request, scope, then).start();
  }

  /** Sends a request from an application thread. */
  Response await(Request request, Scope scope) throws InterruptedException {
    CompletableFuture<Response> response = submit(request, scope);
    try {
      return Threads.await(response);
    } finally {
      response.cancel(false);
    }
  }

  Response awaitUninterruptibly(Request request, Scope scope) {
    return Threads.awaitUninterruptibly(submit(request, scope));
  }

  private CompletableFuture<Response> submit(Request request, Scope parent) {
    return threads.call(Response::failed, response -> {
      Scope scope = parent.child(() -> response.complete(Response.failed(HoldfastException.closed())));
      response.whenComplete((result, canceled) -> threads.execute(scope::close));
      send(request, scope, response::complete);
    });
  }

  private void reset(HoldfastException why) {
    transport.reset();
    background.prune();
    failover = new FailoverWatch(this);
    dispatcher = new Dispatcher(this);
    places = new Places(this);
    threads.callBack(() -> Threads.log(Level.ERROR, "The Holdfast client ends its session after an error", why));
  }
}
