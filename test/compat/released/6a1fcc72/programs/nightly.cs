// With .NET 10 or newer: dotnet run nightly.cs. The process exits if the lock is lost.
var (session, claim) = (Guid.NewGuid().ToString(), Guid.NewGuid().ToString());
string[] nodes = ["http://127.0.0.1:7400", "http://127.0.0.1:7401", "http://127.0.0.1:7402"];
var lease = TimeSpan.FromSeconds(13.5); // for a TTL of 15 s
var http = new HttpClient { Timeout = TimeSpan.FromSeconds(4) };
http.DefaultRequestHeaders.Add("Holdfast-Session", session);
using var end = new Timer(_ => Stop("the lease or the grace period of a revoke expired"), null, lease, Timeout.InfiniteTimeSpan);

void Stop(string reason) => Environment.FailFast("lock lost: " + reason);

// Retries a request, on the next node each time, until it is decided.
async Task<string> Ask(string method, string path, string body = "")
{
    for (var i = 0; ; i++, await Task.Delay(200))
        try
        {
            var content = new StringContent(body, null, "application/json");
            var response = await http.SendAsync(new(new(method), nodes[i % nodes.Length] + path) { Content = content });
            var text = await response.Content.ReadAsStringAsync();
            if ((int)response.StatusCode == 202 || text.Contains("\"retryable\":true")) continue; // 202: still queued
            return response.IsSuccessStatusCode ? text : throw new InvalidOperationException(text);
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
        {
            // The outcome is unknown. Retrying with the same IDs is idempotent.
        }
}

async Task Renew(string path, string body = "")
{
    var sent = System.Diagnostics.Stopwatch.StartNew(); // deadlines count from here, not from the response
    var response = System.Text.Json.Nodes.JsonNode.Parse(await Ask("POST", path, body))!;
    // This session has a single claim, so any entry in `ended` or `revokes` is about it.
    if (response["ended"]?.AsArray() is [var ended, ..]) Stop($"the cluster ended the hold: {ended}");
    var leftMs = lease.TotalMilliseconds;
    if (response["revokes"]?.AsArray() is [var revoke, ..]) leftMs = Math.Min(leftMs, (double)revoke!["leftMs"]!);
    end.Change(Math.Max(0, (long)leftMs - sent.ElapsedMilliseconds), Timeout.Infinite);
}

await Renew("/v1/sessions", $$"""{"sessionId":"{{session}}","ttlMs":15000}""");
_ = Task.Run(async () =>
{
    try { for (; ; await Task.Delay(5000)) await Renew($"/v1/sessions/{session}:keepalive"); }
    catch (Exception rejected) { Stop("the session cannot be renewed: " + rejected.Message); }
});
Console.WriteLine("held: " + await Ask("POST", "/v1/locks/nightly:acquire",
    $$"""{"claimId":"{{claim}}","waitMs":60000,"pollMs":2000,"onDisconnect":"keep"}"""));
await Task.Delay(300); // the work
await Ask("DELETE", $"/v1/claims/{claim}");
