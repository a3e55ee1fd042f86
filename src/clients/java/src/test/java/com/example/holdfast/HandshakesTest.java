package com.example.holdfast;

import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import javax.net.ssl.SSLContext;
import org.junit.Test;

/** The limit of one TLS handshake per node. */
public final class HandshakesTest {
  @Test(timeout = 60_000)
  public void aCallOvertakesALongPollAndReplacesAStalledHandshake() throws Exception {
    try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"))) {
      Origin origin = Origin.parse("127.0.0.1:" + server.getLocalPort(), true);
      ConnectionPool pool = new ConnectionPool(origin, SSLContext.getDefault(), Runnable::run);
      Future<?> stalled = send(new Exchange(pool, Request.get("/"), false));
      try (Socket first = server.accept()) {
        pool.handshakes.add(new Handshakes.Turn(Request.get("/").held(1), () -> {}));
        Exchange call = new Exchange(pool, Request.get("/"), false);
        Future<?> replacement = send(call);

        assertTrue(assertThrows(ExecutionException.class, stalled::get).getMessage().contains("stalled"));
        first.getInputStream().readAllBytes();
        call.cancel();
        assertThrows(ExecutionException.class, replacement::get);
      }
    }
  }

  @Test(timeout = 60_000)
  public void aWaiterTakesAnIdleConnection() throws Exception {
    Handshakes handshakes = new Handshakes();
    Handshakes.Turn turn = new Handshakes.Turn(Request.get("/"), () -> {});
    handshakes.add(new Handshakes.Turn(Request.get("/"), () -> {}));
    handshakes.add(turn);
    Connection idle = new Connection(InetAddress.getLoopbackAddress());
    assertSame(idle, handshakes.await(turn, () -> idle));
  }

  @Test(timeout = 60_000)
  public void keepAlivesStartBesideAStalledHandshake() throws Exception {
    List<Socket> accepted = new ArrayList<>();
    try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"))) {
      Origin origin = Origin.parse("127.0.0.1:" + server.getLocalPort(), true);
      ConnectionPool pool = new ConnectionPool(origin, SSLContext.getDefault(), Runnable::run);
      Request renewal = Request.get("/").renewal(Clock.now() + 300);
      List<Future<?>> results = new ArrayList<>();

      for (Request request : List.of(Request.get("/"), renewal, renewal)) {
        results.add(send(new Exchange(pool, request, true)));
        accepted.add(server.accept());
      }

      assertFalse(results.stream().anyMatch(Future::isDone));
    } finally {
      for (Socket each : accepted) {
        each.close();
      }
    }
  }

  @Test(timeout = 60_000)
  public void discoveryBorrowsTheConnectionOfKeepAlives() throws Exception {
    byte[] response = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n".getBytes(StandardCharsets.US_ASCII);
    try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"))) {
      Origin origin = Origin.parse("127.0.0.1:" + server.getLocalPort(), false);
      ConnectionPool pool = new ConnectionPool(origin, null, Runnable::run);
      Future<?> renewed = send(new Exchange(pool, Request.get("/").renewal(Clock.now() + 15_000), true));
      try (Socket only = server.accept()) {
        only.getOutputStream().write(response);
        renewed.get();
        Request discovery = Request.cluster("");
        discovery.isDiscovery = true;

        Future<?> discovered = send(new Exchange(pool, discovery, false));
        only.getInputStream().readNBytes(2);
        only.getOutputStream().write(response);
        discovered.get();

        assertTrue(pool.take(each -> true).isForKeepAlives);
      }
    }
  }

  private static Future<?> send(Exchange exchange) {
    FutureTask<?> result = new FutureTask<>(() -> exchange.send(new byte[1]));
    new Thread(result).start();
    return result;
  }
}
