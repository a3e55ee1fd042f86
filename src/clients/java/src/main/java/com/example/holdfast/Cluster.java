package com.example.holdfast;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** Sends requests to the cluster as a whole. Except for {@code await}, its methods are confined to the loop. */
final class Cluster {
  final Threads threads;
  final Nodes nodes;
  final FailoverWatch failover;
  final ClusterIdCheck idCheck;
  final CallQueue queue;
  final long timeoutMs;
  /** The application set the timeout, perhaps because the nodes start together with it. */
  final boolean hasOwnTimeout;

  /** A timeout of 0 means the default. */
  Cluster(Threads threads, Transport transport, List<String> endpoints, long timeoutMs) {
    this.threads = threads;
    hasOwnTimeout = timeoutMs > 0;
    this.timeoutMs = hasOwnTimeout ? timeoutMs : 10_000;
    nodes = new Nodes(endpoints);
    failover = new FailoverWatch(nodes, transport);
    idCheck = new ClusterIdCheck(nodes, transport);
    queue = new CallQueue(this);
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
    CompletableFuture<Response> response = new CompletableFuture<>();
    threads.execute(() -> {
      Scope scope = parent.child(() -> response.complete(Response.failed(HoldfastException.closed())));
      response.whenComplete((result, canceled) -> threads.execute(scope::close));
      send(request, scope, response::complete);
    });
    return response;
  }

  /** Refreshes the members' addresses until the scope closes. After a failure, the known ones stay in use. */
  void discover(Scope scope) {
    send(Request.cluster("").timeout(2_000), scope, response -> {
      nodes.adoptMembers(response.body);
      scope.after(response.isOk() ? 60_000 : 5_000, () -> discover(scope));
    });
  }
}
