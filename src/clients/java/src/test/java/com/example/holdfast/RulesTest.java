package com.example.holdfast;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;

import java.io.IOException;
import java.net.ProtocolException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.Test;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Runs the cases that all client libraries share. It needs no cluster. */
@RunWith(Parameterized.class)
public final class RulesTest {
  private static final Map<String, Rule> RULES = Map.ofEntries(
      rule("responses/classify", RulesTest::classify),
      rule("retries/backoff", RulesTest::backoff),
      rule("retries/permanent", given -> Map.of("isPermanent", Verdict.isPermanent(responseOf(given)))),
      rule("retries/limits", RulesTest::limits),
      rule("addresses/endpoints", RulesTest::endpoints),
      rule("addresses/table", RulesTest::table),
      rule("call-queue/queue", RulesTest::queue),
      rule("divide/locks", given -> Map.of(
          "workersLock", Assignment.workersLockOf(given.string("name")),
          "keyLock", Assignment.keyLockOf(given.string("name"), given.string("key")))),
      rule("divide/assign", RulesTest::assign),
      rule("names/encode", given -> Map.of("name", Names.of(given.string("text")))),
      rule("resends/request", RulesTest::resend),
      rule("resends/quiet", RulesTest::quiet),
      rule("resends/rotation", RulesTest::rotation),
      rule("resends/limits",
          given -> Map.of("resendAfterMs", Resends.RESEND_AFTER_MS, "openTriesMax", Resends.OPEN_TRIES_MAX)),
      rule("keepalives/pause", given -> Map.of("pauseMs", Hedges.hedgeMs(given.number("leftMs")))),
      rule("keepalives/hedges", RulesTest::hedges),
      rule("keepalives/retry", RulesTest::retry),
      rule("keepalives/lapse", RulesTest::lapse),
      rule("leases/lease", RulesTest::lease),
      rule("leases/revoke", RulesTest::revoke),
      rule("leases/clock", RulesTest::clock),
      rule("acknowledgments/seen", RulesTest::seen),
      rule("sessions/opening", RulesTest::opening),
      rule("clusters/adoption", RulesTest::adoption),
      rule("clusters/majority", given ->
          Map.of("hasMajority", Survey.hasMajority(strings(given.list("endpoints")), strings(given.list("silent"))))),
      rule("clusters/mixed", RulesTest::mixed),
      rule("outcomes/work", RulesTest::work),
      rule("outcomes/term", RulesTest::term),
      rule("reports/delivery", RulesTest::delivery),
      rule("reports/timeouts", RulesTest::timeouts),
      rule("files/decode", RulesTest::decode),
      rule("certificates/extract",
          given -> Map.of("certificates", TrustedCa.extractCertificates(given.string("text")))));

  private final Rule rule;
  private final Json each;

  private interface Rule {
    Map<String, ?> run(Json given) throws IOException;
  }

  public RulesTest(String ruleName, String caseName, String text) {
    rule = RULES.get(ruleName);
    each = Json.parse(text);
  }

  @Parameterized.Parameters(name = "{0}: {1}")
  public static List<Object[]> cases() throws IOException {
    List<Object[]> cases = new ArrayList<>();
    Set<String> names = new TreeSet<>();
    Path folder = Path.of(System.getProperty("holdfast.rules"));
    try (DirectoryStream<Path> paths = Files.newDirectoryStream(folder, "*.json")) {
      for (Path path : paths) {
        Json file = Json.parse(Files.readString(path));
        for (String key : file.strings().keySet()) {
          String name = path.getFileName().toString().replace(".json", "/") + key;
          for (Json each : file.list(key)) {
            names.add(name);
            cases.add(new Object[] {name, each.string("name"), each.toString()});
          }
        }
      }
    }
    assertEquals("the rules that the Java client runs", names, new TreeSet<>(RULES.keySet()));
    return cases;
  }

  @Test
  public void follows() throws IOException {
    String actual = Json.stringify(rule.run(each.get("given")));
    assertEquals(JsonParser.parse(each.get("expect").toString()), JsonParser.parse(actual));
  }

  private static Map.Entry<String, Rule> rule(String name, Rule rule) {
    return Map.entry(name, rule);
  }

  private static Map<String, ?> classify(Json given) throws IOException {
    Response response = responseOf(given);
    return Map.of("verdict", nameOf(response.verdict), "needsToken", Verdict.needsToken(response));
  }

  private static Map<String, ?> backoff(Json given) {
    int pauses = (int) given.number("pauses");
    return Map.of("pauseMs", Backoff.pauseMs(pauses, given.number("ceilingMs"), given.number("retryAfterMs")));
  }

  private static Map<String, ?> assign(Json given) {
    Set<Long> workers = new TreeSet<>();
    given.list("workers").forEach(each -> workers.add(each.number()));
    Map<String, Long> keys = Assignment.placeKeys(new TreeSet<>(stringsOf(given, "keys")));
    Map<String, Long> assignment = Assignment.assign(workers, keys);
    List<Long> result = new ArrayList<>();
    stringsOf(given, "keys").forEach(key -> result.add(assignment.get(key)));
    return Map.of("workers", result);
  }

  private static Map<String, ?> queue(Json given) {
    CallQueue<CallQueue.Entry> queue = new CallQueue<>();
    Map<String, CallQueue.Entry> calls = new HashMap<>();
    Map<CallQueue.Entry, String> ids = new HashMap<>();
    List<String> chosen = new ArrayList<>();
    for (Json step : given.list("steps")) {
      long now = step.number("atMs");
      long deadline = step.has("deadlineMs") ? step.number("deadlineMs") : CallQueue.NO_DEADLINE;
      CallQueue.Entry call = calls.computeIfAbsent(step.string("id"), id -> new CallQueue.Entry(deadline));
      ids.put(call, step.string("id"));
      Map<String, Runnable> actions = Map.of(
          "add", () -> queue.add(call, now),
          "next", () -> {
            CallQueue.Entry next = queue.next(now);
            chosen.add(next != null && next.isLate ? ids.get(next) + " is late" : ids.get(next));
          },
          "fill", () -> {
            queue.add(new CallQueue.Entry(deadline), now);
            queue.next(now);
          },
          "free", queue::free,
          "overload", queue::recordOverload,
          "response", () -> queue.recordResponse(step.number("tookMs")),
          "give-up", () -> queue.recordGiveUp(call, now));
      for (int i = 0; i < Math.max(1, step.number("times")); i++) {
        actions.get(step.string("do")).run();
      }
    }
    return Map.of("chosen", chosen);
  }

  private static Map<String, ?> table(Json given) {
    AddressTable table = new AddressTable(stringsOf(given, "configured"));
    stringsOf(given, "discovered").forEach(table::at);
    table.all.forEach(each -> each.node = each.url.substring(0, 1));
    List<String> chosen = new ArrayList<>();
    List<String> closed = new ArrayList<>();
    for (Json step : given.list("steps")) {
      String action = step.string("do");
      long now = step.number("nowMs");
      Function<String, List<Address>> all =
          key -> stringsOf(step, key).stream().map(table::at).collect(Collectors.toList());
      if (action.equals("call") || action.equals("keepalive")) {
        chosen.add(table.pick(action.equals("keepalive"), all.apply("tried"), all.apply("pending")).url);
      } else if (action.equals("grow") || action.equals("connect")) {
        table.recordLatency(action.equals("grow") && !step.isTrue("isQuiet") ? 2_000 : 0, true, now);
        boolean mayOpen = action.equals("connect") || table.mayGrow(table.size, now, 1);
        chosen.add(table.nextToOpen(now, action.equals("connect"), each -> mayOpen).map(each -> each.url).orElse(null));
      } else if (action.equals("resize")) {
        table.resize(step.number("keepAliveNodes")).forEach(each -> closed.add(each.url));
      } else if (action.equals("up")) {
        table.at(step.string("address")).isTrusted = true;
        table.recordSuccess(table.at(step.string("address")), step.number("term"), step.string("leader"));
      } else {
        Address.State state = Address.State.valueOf(action.toUpperCase(Locale.ROOT));
        table.at(step.string("address")).recordFailure(state, now, null);
      }
    }
    return Map.of("chosen", chosen, "closed", closed);
  }

  private static Map<String, ?> resend(Json given) {
    Map<String, ?> body = given.has("body") ? given.get("body").strings() : null;
    Request request = new Request(given.string("method"), given.string("path"), body).held(given.number("pollMs"));
    return Map.of("mayResend", Resends.mayResend(request));
  }

  private static Map<String, ?> quiet(Json given) {
    AddressTable table = new AddressTable(List.of());
    for (Json each : given.list("responses")) {
      table.recordLatency(each.number("ms"), each.string("result").equals("final"), each.number("atMs"));
      if (!each.string("result").equals("retryable")) {
        table.recordLoad(each.string("result").equals("final"), each.isTrue("isBackground"),
            each.isTrue("spansElection"), each.number("atMs"));
      }
    }
    return Map.of("wasQuiet", table.wasQuiet);
  }

  private static Map<String, ?> rotation(Json given) {
    AddressTable table = new AddressTable(List.of());
    Address address = table.at("a");
    address.isShared = given.isTrue("isShared");
    List<Boolean> rotates = new ArrayList<>();
    for (Json atMs : given.list("atMs")) {
      if (atMs.toString().equals("null")) {
        table.recordSuccess(address, 1, "");
      } else {
        rotates.add(address.mayRotate(atMs.number()));
      }
    }
    return Map.of("rotates", rotates);
  }

  private static Map<String, ?> hedges(Json given) {
    List<Long> agesMs = given.list("pendingMs").stream().map(Json::number).collect(Collectors.toList());
    int index = Hedges.next(agesMs, given.has("silentMs") ? given.number("silentMs") : Long.MAX_VALUE);
    if (index == Hedges.WAIT) {
      return Map.of("action", "wait");
    }
    return index < agesMs.size() ? Map.of("action", "replace", "hedge", index) : Map.of("action", "add");
  }

  private static Map<String, ?> retry(Json given) {
    int pauses = (int) given.number("pauses");
    return Map.of("pauseMs", Hedges.retryMs(pauses, given.isTrue("hasUntried"), given.number("retryAfterMs")));
  }

  private static Map<String, ?> lapse(Json given) {
    RenewalHistory history = new RenewalHistory();
    long now = given.number("renewedAgoMs");
    history.recordTimer(0, now - given.number("stalledMs"));
    given.list("tries").forEach(each -> history.recordFailure(each.string("address"), each.string("result")));
    return Map.of("text", history.explain(now));
  }

  private static Map<String, ?> limits(Json given) {
    return Map.of("timeoutMs", Cluster.DEFAULT_TIMEOUT_MS, "redirectsMax", Call.REDIRECTS_MAX);
  }

  private static Map<String, ?> lease(Json given) {
    Lease lease = null;
    for (Json grant : given.list("grants")) {
      Lease granted = Lease.of(grant.number("sentAtMs"), grant);
      lease = lease == null ? granted : lease.renewed(granted, grant.number("receivedAtMs"));
    }
    boolean isValid = lease.isValid(given.number("nowMs"));
    return Map.of("validUntilMs", lease.end, "renewAtMs", lease.renewAt, "isValid", isValid);
  }

  private static Map<String, ?> revoke(Json given) {
    Revocation revocation = null;
    for (Json revoke : given.list("revokes")) {
      revocation = Revocation.updated(revocation, revoke.number("sentAtMs"), revoke);
    }
    return Map.of("untilMs", revocation.deadline);
  }

  private static Map<String, ?> clock(Json given) {
    Clock clock = new Clock(0);
    long elapsedMs = 0;
    for (Json sample : given.list("samples")) {
      elapsedMs = clock.advance(sample.number("monotonicMs"), sample.number("wallMs"));
    }
    return Map.of("elapsedMs", elapsedMs);
  }

  private static Map<String, ?> seen(Json given) {
    Set<String> inUse = Set.copyOf(stringsOf(given, "inUse"));
    return Map.of("seen", Acknowledgment.nextSeen(given.number("seen"), given, inUse, given.isTrue("isNamedHolder")));
  }

  private static Map<String, ?> opening(Json given) {
    Response response = new Response((int) given.number("status"), given.get("body"));
    return Map.of("action", nameOf(OpeningStep.after(response, given.number("elapsedMs"),
        given.isTrue("isResent"), given.isTrue("isReplaced"), given.isTrue("isNamedHolder"))));
  }

  private static Map<String, ?> adoption(Json given) {
    Survey survey = new Survey();
    List<Json> endpoints = given.list("endpoints");
    for (int index = 0; index < endpoints.size(); index++) {
      boolean needsMore = true;
      for (Json reports : endpoints.get(index).list()) {
        for (int i = 0; i < reports.number("times") && needsMore; i++) {
          needsMore = survey.record("n" + index, reports.string("clusterId"), given.string("clusterId"));
        }
      }
    }
    return Collections.singletonMap("adopts", survey.successor(given.string("clusterId")));
  }

  private static Map<String, ?> endpoints(Json given) {
    List<String> listed = given.has("endpoints") ? strings(given.list("endpoints")) : Nodes.DEV_ENDPOINTS;
    return Map.of("urls", new Nodes(String.join(",", listed), given.isTrue("isSecured")).given);
  }

  private static List<String> strings(List<Json> list) {
    return list.stream().map(Json::string).collect(Collectors.toList());
  }

  private static Map<String, ?> mixed(Json given) {
    Survey survey = new Survey();
    for (Json id : given.list("clusterIds")) {
      if (!id.string().isEmpty()) {
        survey.record("n" + survey.ids.size(), id.string(), "");
      }
    }
    return Map.of("isMixed", survey.isMixed());
  }

  private static Map<String, ?> work(Json given) {
    String work = given.string("work");
    WorkRun.Phase phase = work.equals("skipped") ? WorkRun.Phase.SKIPPED
        : work.endsWith("recorded") ? WorkRun.Phase.RECORDING : WorkRun.Phase.WORKING;
    Exception error = Set.of("threw", "not-recorded").contains(work) ? new Exception(work) : null;
    return WorkRun.outcomeOf(phase, given.has("loss") ? lossOf(given.string("loss")) : null, error);
  }

  private static Map<String, ?> term(Json given) {
    boolean hasThrown = given.string("work").equals("threw");
    boolean hasFailed = WorkRun.hasTermFailed(hasThrown, !given.has("loss"), given.isTrue("isAskedToStop"));
    return Map.of("reportsFailure", hasFailed);
  }

  private static Map<String, ?> delivery(Json given) {
    return Map.of("via", nameOf(Reports.deliveryOf(
        given.string("outcome"), given.has("jobKey"), given.isTrue("isNamedHolder"), given.isTrue("isMonitored"))));
  }

  private static Map<String, ?> timeouts(Json given) {
    return Map.of("startJobMs", Reports.startJobMs(given.number("timeoutMs")), "reportMs", Reports.REPORT_MS);
  }

  private static Map<String, ?> decode(Json given) throws IOException {
    Path file = Files.write(Files.createTempFile("holdfast-", ""), Base64.getDecoder().decode(given.string("base64")));
    try {
      return Map.of("text", TextFile.read(file));
    } catch (IOException e) {
      return Collections.singletonMap("text", null);
    } finally {
      Files.delete(file);
    }
  }

  private static Response responseOf(Json given) throws ProtocolException {
    HttpReader.Message message = new HttpReader.Message();
    message.status = (int) given.number("status");
    message.headers = given.get("headers").strings();
    message.body = (given.has("body") ? given.get("body").toString() : given.string("text")).getBytes(UTF_8);
    Response response = Transport.decode(message);
    response.verdict = Verdict.of(response, given.string("clusterId"), given.isTrue("hasPrefix"));
    return response;
  }

  private static LockLostException lossOf(String reason) {
    return reason.equals("closed")
        ? LockLostException.of("a", reason, HoldfastException.closed())
        : LockLostException.ofEnd("a", Json.of(Map.of("reason", reason)));
  }

  private static List<String> stringsOf(Json given, String key) {
    return given.list(key).stream().map(Json::string).collect(Collectors.toList());
  }

  private static String nameOf(Enum<?> value) {
    return value.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
