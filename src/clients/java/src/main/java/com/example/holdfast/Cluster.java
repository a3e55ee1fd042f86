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
  final Routes routes;
  final KeepAliveRoutes keepAlives;
  final ClusterIdCheck idCheck;
  final Activity activity = new Activity();
  final long timeoutMs;
  /** The application set the timeout, perhaps because the nodes start together with it. */
  final boolean hasOwnTimeout;
  FailoverWatch failover;
  CallQueue queue;
  /** The lifetime of probes. */
  Scope background;
  /** The latest failed attempt of any call, except for refused connections, and its time. */
  HoldfastException lastFailure;
  long lastFailureAt = Long.MIN_VALUE;

  /** A timeout of 0 means the default. */
  Cluster(Threads threads, Nodes nodes, Transport transport, long timeoutMs) {
    this.threads = threads;
    hasOwnTimeout = timeoutMs > 0;
    this.timeoutMs = hasOwnTimeout ? timeoutMs : DEFAULT_TIMEOUT_MS;
    this.nodes = nodes;
    this.transport = transport;
    background = new Scope(threads);
    routes = new Routes(this);
    keepAlives = new KeepAliveRoutes(this);
    failover = new FailoverWatch(this);
    idCheck = new ClusterIdCheck(this);
    queue = new CallQueue(this);
    threads.recovery.add(this::reset);
  }

  /** Closes the connections that outlive calls. */
  void close() {
    queue.scope.close();
    failover.stopLingering();
    background.close();
    background = new Scope(threads); // Requests can still be sent.
    transport.close();
  }

  /** Calls back with the final response or a failure, unless the scope closes first. */
  Call send(Request request, Scope scope, Consumer<Response> then) {
    Call call = new Call(this, request, scope, then);
    call.start();
    return call;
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

  /** Refreshes the members' addresses until the scope closes. After a failure, the known ones stay in use. */
  void discover(Scope scope) {
    fetchMembers(scope, response -> scope.after(response.isOk() ? 60_000 : 5_000, () -> discover(scope)));
  }

  Call fetchMembers(Scope scope, Consumer<Response> then) {
    Request request = Request.cluster("").timeout(2_000);
    request.isDiscovery = true;
    return send(request, scope, response -> {
      adoptMembers(response.body);
      then.accept(response);
    });
  }

  void adoptMembers(Json view) {
    nodes.adoptMembers(view);
    routes.probeUnusable(Routes.CURRENT_MS);
  }

  private void reset(HoldfastException why) {
    transport.reset();
    background.prune();
    failover = new FailoverWatch(this);
    queue = new CallQueue(this);
    threads.callBack(() -> Threads.log(Level.ERROR, "The Holdfast client ends its session after an error", why));
  }
}
