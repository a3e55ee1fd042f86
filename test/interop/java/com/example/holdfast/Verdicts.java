package com.example.holdfast;

/** Classifies each argument, a response as JSON, for a client of the cluster "ours". */
public final class Verdicts {
  private Verdicts() {}

  public static void main(String[] rows) {
    for (String text : rows) {
      Json row = Json.parse(text);
      Response response = new Response((int) row.number("status"), row.get("body"));
      response.node = row.string("node");
      response.cluster = row.string("cluster");
      Verdict verdict = Verdict.of(response, "ours", row.isTrue("hasPrefix"));
      System.out.println(verdict + (Verdict.needsToken(response) ? " needs a token" : ""));
    }
  }
}
