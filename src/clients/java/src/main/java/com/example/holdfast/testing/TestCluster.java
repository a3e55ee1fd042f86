package com.example.holdfast.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.example.holdfast.Holder;
import com.example.holdfast.Holdfast;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A single-node {@code holdfast dev} on loopback, with a temporary data directory. */
public final class TestCluster implements AutoCloseable {
  private static final long START_SECONDS = 60;
  private static final long STOP_SECONDS = 10;
  /** The distance between a node's HTTP port and its peer port. */
  private static final int PEER_OFFSET = 10;

  private final Path directory;
  private final int port;
  private final Process process;
  private final Thread shutdownHook = new Thread(this::stop);

  private TestCluster(Path directory, int port, Process process) {
    this.directory = directory;
    this.port = port;
    this.process = process;
  }

  /**
   * Starts the executable in {@code HOLDFAST_BIN}, or else {@code holdfast} on the {@code PATH}.
   *
   * @return a cluster that is ready, and that stops when it is closed or the JVM exits
   * @throws IOException if it does not start
   * @throws InterruptedException if the thread is interrupted
   */
  public static TestCluster start() throws IOException, InterruptedException {
    String program = program();
    int port = freePort();
    Path directory = Files.createTempDirectory("holdfast-test-");
    String data = directory.resolve("data").toString();
    Process process;
    try {
      process = new ProcessBuilder()
          .command(program, "dev", "--nodes", "1", "--port", "" + port, "--data", data, "--output", "json")
          .redirectErrorStream(true)
          .redirectOutput(directory.resolve("log").toFile())
          .start();
    } catch (IOException e) {
      delete(directory);
      throw new IOException("Cannot run " + program + ". Install Holdfast, or set HOLDFAST_BIN.", e);
    }
    TestCluster cluster = new TestCluster(directory, port, process);
    try {
      Runtime.getRuntime().addShutdownHook(cluster.shutdownHook);
      cluster.awaitReady();
      return cluster;
    } catch (IOException | InterruptedException | RuntimeException e) {
      cluster.close();
      throw e;
    }
  }

  /**
   * Returns the node's address.
   *
   * @return a URL for {@link com.example.holdfast.HoldfastBuilder#endpoints}
   */
  public String endpoint() {
    return "http://127.0.0.1:" + port;
  }

  /**
   * Creates a client with default settings.
   *
   * @return the client, which the caller must close
   */
  public Holdfast client() {
    return Holdfast.builder().endpoints(endpoint()).build();
  }

  /**
   * Sets a semaphore's capacity, as an operator would.
   *
   * @param name the semaphore's name
   * @param capacity the total number of permits
   * @throws InterruptedException if the thread is interrupted
   */
  public void setCapacity(String name, int capacity) throws InterruptedException {
    try (Holdfast operator = client()) {
      operator.setCapacity(name, capacity);
    }
  }

  /**
   * Revokes all holds of a lock or semaphore. A holder is notified with its next renewal, so wait for
   * {@link com.example.holdfast.Hold#lost}.
   *
   * @param name the name of the lock or semaphore
   * @throws IOException if the command fails
   * @throws InterruptedException if the thread is interrupted
   */
  public void revoke(String name) throws IOException, InterruptedException {
    try (Holdfast operator = client()) {
      List<Holder> holders = operator.holders(name);
      if (holders.isEmpty()) {
        throw new IOException("\"" + name + "\" is not held.");
      }
      for (Holder holder : holders) {
        revoke(name, holder.fence());
      }
    }
  }

  private void revoke(String name, long fence) throws IOException, InterruptedException {
    ProcessBuilder builder = new ProcessBuilder(program(), "revoke", name, "--fence", "" + fence, "--reason", "test");
    builder.environment().keySet().removeIf(key -> key.startsWith("HOLDFAST_"));
    builder.environment().put("HOLDFAST_ENDPOINTS", endpoint());
    Process command = builder.redirectErrorStream(true).start();
    try {
      String output = new String(command.getInputStream().readAllBytes(), UTF_8);
      if (command.waitFor() != 0) {
        throw new IOException("`holdfast revoke` failed: " + output.strip());
      }
    } finally {
      command.destroy();
    }
  }

  /** Stops the node and deletes its data. */
  @Override
  public void close() {
    try {
      Runtime.getRuntime().removeShutdownHook(shutdownHook);
    } catch (IllegalStateException e) {
      // The JVM is shutting down, and stopping twice is harmless.
    }
    stop();
  }

  private static String program() {
    return System.getenv().getOrDefault("HOLDFAST_BIN", "holdfast");
  }

  private void awaitReady() throws IOException, InterruptedException {
    long begun = System.nanoTime();
    while (true) {
      boolean mayStart = process.isAlive() && System.nanoTime() - begun < TimeUnit.SECONDS.toNanos(START_SECONDS);
      String log = new String(Files.readAllBytes(directory.resolve("log")), UTF_8);
      if (!mayStart) {
        throw new IOException("`holdfast dev` did not become ready: " + log);
      } else if (log.contains("\"event\":\"ready\"")) {
        return;
      }
      Thread.sleep(20);
    }
  }

  private synchronized void stop() {
    List<ProcessHandle> nodes = process.descendants().collect(Collectors.toList());
    process.destroy();
    process.onExit().completeOnTimeout(process, STOP_SECONDS, TimeUnit.SECONDS).join();
    process.destroyForcibly();
    nodes.forEach(ProcessHandle::destroyForcibly);
    if (Files.exists(directory)) {
      delete(directory);
    }
  }

  private static void delete(Path directory) {
    try (Stream<Path> paths = Files.walk(directory)) {
      paths.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Chooses below the ephemeral range, where no outgoing connection can take the port before the node binds it. */
  private static int freePort() throws IOException {
    for (int attempt = 0; attempt < 100; attempt++) {
      int port = ThreadLocalRandom.current().nextInt(10_000, 30_000);
      if (isFree(port) && isFree(port + PEER_OFFSET)) {
        return port;
      }
    }
    throw new IOException("There is no free port on 127.0.0.1.");
  }

  private static boolean isFree(int port) {
    try (ServerSocket socket = new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1"))) {
      return socket.isBound();
    } catch (IOException e) {
      return false;
    }
  }
}
