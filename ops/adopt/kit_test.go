package adopt

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/maincf"
	"postraft/ops/client"
	"postraft/ops/internal/server"
	opsservice "postraft/ops/internal/service"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// site makes settings of lines "name = value", those of master.cf as "name/type/parameter = value". A line that begins
// with "default " is not set in main.cf; one that begins with "service " is a line of master.cf.
func site(t *testing.T, lines ...string) *Settings {
	t.Helper()
	var all, standard, master, services strings.Builder
	for _, line := range append([]string{
		"default proxymap_service_name = proxymap", "default proxywrite_service_name = proxywrite",
		"default virtual_transport = virtual",
		"default proxy_read_maps = $virtual_alias_maps", "default proxy_write_maps = $address_verify_map",
		"config_directory = /etc/postfix",
		"service virtual unix - n n - - virtual", "service proxymap unix - - n - - proxymap",
		"service proxywrite unix - - n - 1 proxymap",
	}, lines...) {
		name, _, _ := strings.Cut(line, " ")
		switch {
		case name == "default":
			fmt.Fprintln(&all, line[len("default "):])
			fmt.Fprintln(&standard, line[len("default "):])
		case name == "service":
			fmt.Fprintln(&services, line[len("service "):])
		case strings.Contains(name, "/"):
			fmt.Fprintln(&master, line)
		default:
			fmt.Fprintln(&all, line)
		}
	}
	output := map[string]string{"": all.String(), "-d": standard.String(), "-P": master.String(), "-M": services.String()}
	raw := parse(output)
	expanded := func(text string) string {
		var b strings.Builder
		for name, value := range proxy.ParsePostconf(text) {
			expansion, err := maincf.ExpandValue(value, func(name string) (string, bool) { return raw.rawValue(name), true })
			if err == nil {
				value = expansion.Text
			}
			fmt.Fprintf(&b, "%s = %s\n", name, value)
		}
		return b.String()
	}
	output["-x"], output["-Px"] = expanded(output[""]), expanded(output["-P"])
	return parse(output)
}

// plan is NewPlan, which has to work.
func plan(t *testing.T, o Options, lines ...string) *Plan {
	t.Helper()
	p, err := NewPlan(site(t, lines...), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// approveAll approves every table.
func approveAll(context.Context, []string) (read, write func(string) bool, err error) {
	yes := func(string) bool { return true }
	return yes, yes, nil
}

// newClient starts a node, and returns a client of its API.
func newClient(t *testing.T) *client.Client {
	t.Helper()
	return clientOf(t, clustertest.New(t, 1).Nodes[0].Node)
}

// clientOf serves the API of a node, and returns a client.
func clientOf(t *testing.T, n *cluster.Node) *client.Client {
	t.Helper()
	dir, err := os.MkdirTemp("", "ops") // short enough for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "s")
	logger := slog.New(slog.DiscardHandler)
	svc := opsservice.New(opsservice.Config{Node: n, Sources: sourcesync.New(sourcesync.Config{}), Logger: logger})
	s, err := server.Listen(server.Config{SocketPath: path, Service: svc, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { s.Serve() })
	t.Cleanup(func() {
		s.Shutdown(context.Background())
		serving.Wait()
	})
	return client.New(path, 10*time.Second)
}

// A genuine is the Postfix of the system, with a main.cf of its own.
type genuine struct {
	t       *testing.T
	dir     string
	postfix proxy.Postfix
}

func newGenuine(t *testing.T, lines ...string) *genuine {
	t.Helper()
	if _, err := os.Stat(proxy.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	g := &genuine{t, dir, proxy.Commands(dir)}
	g.write("main.cf", strings.Join(append([]string{"compatibility_level = 3.6", "myhostname = mx.test",
		"mynetworks = 127.0.0.0/8"}, lines...), "\n")+"\n")
	g.write("master.cf", "smtp inet n - n - - smtpd\nproxymap unix - - n - - proxymap\n")
	return g
}

// write makes a file, of an hour ago: Postfix waits for one that is being written to.
func (g *genuine) write(name, text string) string {
	g.t.Helper()
	path := filepath.Join(g.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		g.t.Fatal(err)
	}
	past := time.Now().Add(-time.Hour)
	if err := os.Chtimes(path, past, past); err != nil {
		g.t.Fatal(err)
	}
	return path
}

// postmap makes the database of a table.
func (g *genuine) postmap(program, table string) {
	g.t.Helper()
	if _, said, err := g.postfix(g.t.Context(), program, nil, table); err != nil {
		g.t.Fatalf("%s %s: %v: %s", program, table, err, said)
	}
}

// scripted returns a Postfix that answers as it is told.
func scripted(answer func(command string, args []string, stdin string) (out, said string, err error)) proxy.Postfix {
	return func(_ context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
		in := []byte{}
		if stdin != nil {
			in, _ = io.ReadAll(stdin)
		}
		out, said, err := answer(command, args, string(in))
		return []byte(out), said, err
	}
}
