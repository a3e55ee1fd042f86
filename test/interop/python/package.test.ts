/** Tests the Python package: lint, types, installation, and its use with pytest, gevent and OpenTelemetry. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster } from "../../support/cluster.ts";
import { readManual } from "../../support/manual.ts";
import { root } from "../../support/root.ts";
import { find } from "../programs.ts";

const source = join(root, "src/clients/python");
const examples = ["lock.py", "tracing.py"].map((name) => join(root, "docs/examples", name));
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly version: string;
};
/** The environment that `.ci/install` creates has all the Python tools in one folder. */
const tools = dirname(find("ruff") ?? "/missing/ruff");
const hasTools = ["mypy", "pytest", "python"].every((name) => existsSync(join(tools, name)));

let cluster: Cluster;

/** Runs a tool and returns its stdout. A failure's message includes the output. */
async function run(
  tool: string,
  args: readonly string[],
  path = source,
  cwd = cluster.directory,
): Promise<string> {
  const own = { HOLDFAST_ENDPOINTS: cluster.urls.join(), PYTHONPATH: path, PYTHONDONTWRITEBYTECODE: "1" };
  const env = { ...process.env, ...own, RUFF_NO_CACHE: "true" };
  const { stdout } = await promisify(execFile)(join(tools, tool), args, { cwd, env }).catch(
    (error: Error & { readonly stdout: string }) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    },
  );
  return stdout;
}

/** Saves the manual's recipe under this heading as a module. */
function saveRecipe(heading: string, module: string): void {
  const [, code = ""] =
    /```python\n([^]*?)```/.exec(readManual("reference/python.md").split(`## ${heading}\n`)[1] ?? "") ?? [];
  writeFileSync(join(cluster.directory, `${module}.py`), code);
}

describe.skipIf(!hasTools).concurrent("the Python package", () => {
  beforeAll(async () => {
    cluster = await Cluster.start({ size: 1 });
  });

  afterAll(() => cluster.destroy());

  it("passes ruff's lint and format checks", async () => {
    const tests = ["interop/python", "conformance", "tools/bench", "tools/chaos/production"].map((path) =>
      join(root, "test", path),
    );
    const files = [source, ...tests, ...examples, join(root, "docs/examples/apps")];
    const args = ["--quiet", "--config", "pyproject.toml", ...files];

    expect(await run("ruff", ["check", ...args], source, source)).toBe("");
    expect(await run("ruff", ["format", "--check", ...args], source, source)).toBe("");
  });

  it("passes its own tests", async () => {
    expect(await run("pytest", ["-q", "-p", "no:cacheprovider"], "", source)).toMatch(/\d+ passed/);
  });

  it("passes mypy --strict", async () => {
    const files = [join(source, "holdfast"), join(source, "build_backend.py"), ...examples];

    expect(await run("mypy", ["--strict", ...files], "")).toMatch(/^Success/);
  });

  it("installs from its sdist with the version of package.json, and provides pytest fixtures", async () => {
    const site = join(cluster.directory, "site");
    await run("python", [join(source, "build_backend.py"), cluster.directory]);
    await run(
      "python",
      [
        "-m",
        "pip",
        "install",
        "--no-index",
        "--no-cache-dir",
        "--target",
        site,
        `holdfast_client-${version}.tar.gz`,
      ],
      "",
    );
    writeFileSync(
      join(cluster.directory, "test_app.py"),
      `import holdfast, importlib.metadata, os
def test_lock(holdfast_client, holdfast_endpoints):
    assert holdfast.__version__ == importlib.metadata.version("holdfast-client") == "${version}"
    assert holdfast_endpoints != [os.environ["HOLDFAST_ENDPOINTS"]]
    with holdfast_client.lock("a") as hold: assert hold.fence > 0`,
    );
    const command = `holdfast_command="${process.execPath}" "${join(root, "bin/holdfast.js")}"`;

    expect(await run("pytest", ["-q", "-o", command, "test_app.py"], site)).toMatch(/1 passed/);
    expect(existsSync(join(site, "holdfast/py.typed"))).toBe(true);
  });

  it("works in a forked worker that applies gevent's patch after the client was used", async () => {
    const program = `
import os
from holdfast import Holdfast
h = Holdfast()
lock = h.lock("gevent")
with lock: pass
if os.fork() == 0:
    import gevent.monkey
    gevent.monkey.patch_all()
    def request():
        with lock as hold:
            gevent.sleep(0.01)
            return lock.fence == hold.fence
    print(sum(each.get() for each in [gevent.spawn(request) for _ in range(30)]), flush=True)
    os._exit(0)
os.wait()`;

    expect(await run("python", ["-W", "ignore", "-c", program])).toBe("30\n");
  });

  it("finishes a greenlet's job after a SIGTERM that arrives in gevent's hub", async () => {
    const program = `
import gevent.monkey
gevent.monkey.patch_all()
import os, signal
from holdfast import Holdfast
holdfast = Holdfast()
signal.signal(signal.SIGTERM, lambda *_: holdfast.begin_shutdown())
def work(hold):
    gevent.get_hub().loop.run_callback(os.kill, os.getpid(), signal.SIGTERM)
    while holdfast.health(): gevent.sleep(0.01)
print(gevent.spawn(holdfast.once, "hub", "k", work).get().ran, holdfast.shutdown())`;

    expect(await run("python", ["-c", program])).toBe("True True\n");
  });

  it("finishes its block and exits with 0 after SIGTERM, in the shutdown recipe", async () => {
    saveRecipe("Shutdown", "worker");
    const program = `
import runpy, signal
def work():
    signal.raise_signal(signal.SIGTERM)
    print("finished")
runpy.run_module("worker", {"work": work})`;

    expect(await run("python", ["-c", program])).toBe("finished\n");
  });

  it("responds with 409 while another request has the lock, in the Django recipe", async () => {
    saveRecipe("Django", "views");
    const program = `
import django
from django.conf import settings
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
import views
from django.test import Client
from django.urls import path
from holdfast import Holdfast
urlpatterns = [path("orders/<int:order_id>/ship", views.ship)]
with Holdfast().lock("orders/7"): print(Client().post("/orders/7/ship").status_code)
print(Client().post("/orders/7/ship").status_code)`;

    expect(await run("python", ["-c", program])).toBe("409\n200\n");
  });

  it("adds events to the caller's span in the OpenTelemetry example", async () => {
    const program = `
import runpy, sys
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider, export
provider = TracerProvider()
describe = lambda span: "%s: %s" % (span.name, ", ".join(event.name for event in span.events))
provider.add_span_processor(export.SimpleSpanProcessor(export.ConsoleSpanExporter(formatter=describe)))
trace.set_tracer_provider(provider)
runpy.run_path(sys.argv[1])`;

    expect(await run("python", ["-c", program, join(root, "docs/examples/tracing.py")])).toBe(
      "held\nreport: lock granted, lock released",
    );
  });
});
