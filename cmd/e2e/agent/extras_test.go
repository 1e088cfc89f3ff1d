package agent

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// An extra is something that an agent is to do and cannot do, though it can answer lookups.
type extra struct {
	args    []string
	warning string       // begins with this
	mend    func() error // removes the cause
	works   func() error // returns nil once the agent does it; nil if only the warning tells
}

// takenPort returns an address that is in use until the function is called.
func takenPort(t *testing.T) (address string, free func() error) {
	t.Helper()
	address = testkit.FreePort(t)
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return address, ln.Close
}

// asksAPI returns a function that connects to the API.
func asksAPI(address string) func() error {
	return func() error {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			conn.Close()
		}
		return err
	}
}

// TestAgent_Extras ensures that an agent starts without what lookups do not need, that its status says what it cannot do, and
// that it does so as soon as the cause is gone.
func TestAgent_Extras(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, prepare := range map[string]func(t *testing.T, dir string) extra{
		"port of the API": func(t *testing.T, _ string) extra {
			address, free := takenPort(t)
			return extra{[]string{"--api", address}, "api: ", free, asksAPI(address)}
		},
		"port of the metrics": func(t *testing.T, _ string) extra {
			address, free := takenPort(t)
			return extra{[]string{"--http", address}, "http: ", free, func() error {
				resp, err := http.Get("http://" + address + "/readyz")
				if err == nil {
					resp.Body.Close()
				}
				return err
			}}
		},
		"empty certificate of the API": func(t *testing.T, dir string) extra {
			address, good := testkit.FreePort(t), testkit.NewCA(t).Issue("n1", nil)
			cert := filepath.Join(dir, "api.crt")
			clitest.WriteFile(t, cert, nil)
			return extra{[]string{"--api", address, "--api-cert", cert, "--api-key", good.Key}, "api: ",
				func() error { return os.WriteFile(cert, clitest.ReadFile(t, good.Cert), 0o600) }, asksAPI(address)}
		},
		"key of the API that everybody may read": func(t *testing.T, _ string) extra {
			address, files := testkit.FreePort(t), testkit.NewCA(t).Issue("n1", nil)
			if err := os.Chmod(files.Key, 0o644); err != nil {
				t.Fatal(err)
			}
			return extra{[]string{"--api", address, "--api-cert", files.Cert, "--api-key", files.Key}, "api: ",
				func() error { return os.Chmod(files.Key, 0o600) }, asksAPI(address)}
		},
		"key of the node that everybody may read": func(t *testing.T, _ string) extra {
			files := testkit.NewCA(t).Issue("n1", nil)
			if err := os.Chmod(files.Key, 0o644); err != nil {
				t.Fatal(err)
			}
			return extra{[]string{"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA}, "tls_cert: ",
				func() error { return os.Chmod(files.Key, 0o600) }, func() error { return nil }}
		},
		"version in the data directory": func(t *testing.T, dir string) extra {
			full := filepath.Join(dir, "data", "version.tmp") // the agent cannot write to a directory
			if err := os.MkdirAll(filepath.Join(full, "x"), 0o700); err != nil {
				t.Fatal(err)
			}
			return extra{nil, "data_dir: ", func() error { return os.RemoveAll(full) }, func() error {
				_, err := os.Stat(filepath.Join(dir, "data", "version"))
				return err
			}}
		},
		"directory of a socket": func(t *testing.T, dir string) extra {
			sockets := filepath.Join(dir, "sockets")
			return extra{[]string{"--proxymap-socket", filepath.Join(sockets, "s")}, "proxymap_socket: ",
				func() error { return os.Mkdir(sockets, 0o700) }, func() error {
					conn, err := net.Dial("unix", filepath.Join(sockets, "s"))
					if err == nil {
						conn.Close()
					}
					return err
				}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := kit.ShortDir(t)
			clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
			e := prepare(t, dir)
			n := clitest.StartAgentIn(t, dir, append([]string{"--bootstrap-expect", "1"}, e.args...)...)
			awaitStart(t, n.Child)
			n.OK("table", "create", "t")
			n.OK("put", "t", "k", "v")
			if got := n.OK("get", "t", "k"); got != "v\n" {
				t.Errorf("get: %q", got)
			}
			warned := func() bool { return strings.Contains(n.OK("status"), "WARNING: "+e.warning) }
			if !warned() {
				t.Errorf("there is no warning %q in\n%s", e.warning, n.OK("status"))
			}
			if err := e.mend(); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the agent does it, and the warning is gone", func() error {
				if warned() {
					return errors.New("it warns")
				}
				return e.works()
			})
		})
	}
}

// TestAgent_WithoutPostfix ensures that an agent whose sockets only master(8) opens needs no answer of postconf(1).
func TestAgent_WithoutPostfix(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t, "--postfix-config", "/nonexistent")
	if out := n.OK("status"); strings.Contains(out, "/nonexistent") {
		t.Error(fmt.Sprint("status: ", out))
	}
}
