package holdfast

import (
	"flag"
	"fmt"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// clusterDirectory has the certificates and tokens of the node that TestMain starts.
var clusterDirectory string

// supervisor kills the node when its input closes, so that a test that panics or times out leaves no process behind.
const supervisor = `const node = require("node:child_process").spawn(process.execPath, process.argv.slice(1), { stdio: "ignore" });
process.stdin.resume().on("end", () => node.kill("SIGKILL"));`

// TestMain runs the tests against a node of this checkout, which must be built. The node accepts anonymous requests over HTTP, and tokens
// over TLS. `go test -run TestRules` needs no node, and starts none.
func TestMain(m *testing.M) {
	flag.Parse()
	if regexp.MustCompile(`^\^?TestRules[^|]*$`).MatchString(flag.Lookup("test.run").Value.String()) {
		m.Run()
	} else if err := runWithNode(m); err != nil {
		fmt.Fprintln(os.Stderr, "cannot start a node; run `npm run build` first:", err)
		os.Exit(1)
	}
}

func runWithNode(m *testing.M) error {
	program, err := filepath.Abs("../../../bin/holdfast.js")
	if err != nil {
		return err
	}
	if clusterDirectory, err = os.MkdirTemp("", "holdfast-go-"); err != nil {
		return err
	}
	defer os.RemoveAll(clusterDirectory)
	for _, name := range []string{"HOLDFAST_CA", "HOLDFAST_TOKEN", "HOLDFAST_TOKEN_FILE"} {
		os.Unsetenv(name)
	}
	address := freeAddress(firstHTTPPort)
	os.Setenv("HOLDFAST_ENDPOINTS", "http://"+address)
	config := fmt.Sprintf(`clusterName: test
members: [{ id: n1, peer: %q, http: %q }]
security: { tls: tls, plain: true, anonymous: admin }
`, freeAddress(firstPeerPort), address)
	if err := os.WriteFile(filepath.Join(clusterDirectory, "cluster.yaml"), []byte(config), 0o600); err != nil {
		return err
	}
	command := func(args string) *exec.Cmd {
		command := exec.Command("node", append([]string{program}, strings.Fields(args)...)...)
		command.Dir = clusterDirectory
		return command
	}
	const member = " --config cluster.yaml --id n1 --data data"
	for _, args := range []string{"cert --config cluster.yaml", "init" + member} {
		if output, err := command(args).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
	}
	node := command("server" + member)
	node.Args = append([]string{"node", "-e", supervisor}, node.Args[1:]...)
	input, err := node.StdinPipe()
	if err == nil {
		err = node.Start()
	}
	if err != nil {
		return err
	}
	defer node.Wait()
	defer input.Close()
	if output, err := command("token set app acquire:app/ --to app.token --timeout 60s").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	m.Run()
	return nil
}

// The node binds its ports seconds after they are chosen. These ranges lie above those of holdfasttest and test/support/ports.ts, and
// below the ephemeral range, so that neither their clusters nor an outgoing connection can take a port in between.
const (
	portsPerRange = 350
	firstHTTPPort = 32_050
	firstPeerPort = firstHTTPPort + portsPerRange
)

func freeAddress(firstPort int) string {
	for {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.Intn(portsPerRange))
		if listener, err := net.Listen("tcp", address); err == nil && listener.Close() == nil {
			return address
		}
	}
}

// useTLS gives the test's clients a token that may acquire the locks below app/.
func useTLS(t *testing.T) {
	t.Setenv("HOLDFAST_ENDPOINTS", strings.Replace(os.Getenv("HOLDFAST_ENDPOINTS"), "http:", "https:", 1))
	t.Setenv("HOLDFAST_CA", filepath.Join(clusterDirectory, "tls/ca.crt"))
	t.Setenv("HOLDFAST_TOKEN_FILE", filepath.Join(clusterDirectory, "app.token"))
}
