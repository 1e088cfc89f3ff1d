// Package adopttest has the fixtures that the tests of the migration's packages share.
package adopttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/agent"
	"postraft/ops/client"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix"
	"postraft/ops/server"
	"postraft/ops/service"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// Settings returns the settings of an instance without needing Postfix. Each line has one of these forms:
//
//	name = value                 a parameter of main.cf
//	default name = value         a parameter that has its default value
//	smtp/inet/name = value       an override in master.cf
//	service smtp inet n - ...    a line of master.cf
//
// A later line replaces an earlier one with the same name.
func Settings(t *testing.T, lines ...string) *observe.Settings {
	t.Helper()
	base := []string{
		"default proxymap_service_name = proxymap",
		"default proxywrite_service_name = proxywrite",
		"default virtual_transport = virtual",
		"default proxy_read_maps = $virtual_alias_maps",
		"default proxy_write_maps = $address_verify_map",
		"config_directory = /etc/postfix",
		"service virtual unix - n n - - virtual",
		"service proxymap unix - - n - - proxymap",
		"service proxywrite unix - - n - 1 proxymap",
	}
	var files postfix.Files
	defaults := map[string]string{}
	for _, line := range append(base, lines...) {
		first, rest, _ := strings.Cut(line, " ")
		switch {
		case first == "default":
			maps.Insert(defaults, postcmd.ParsePostconf(rest))
		case first == "service":
			files.MasterCF += rest + "\n"
		case strings.Contains(first, "/"):
			files.MasterCF = withOverride(files.MasterCF, observe.NewParameter(first, strings.TrimPrefix(rest, "= ")))
		default:
			files.MainCF += line + "\n"
		}
		if first == "config_directory" {
			files.Dir = strings.TrimPrefix(rest, "= ")
		}
	}
	// A parameter counts only if Postfix knows it, so each one gets a default.
	for _, assignment := range postfix.Written(maincf.ParseMain("", files.MainCF), maincf.ParseMaster("", files.MasterCF)) {
		if _, hasDefault := defaults[assignment.Name]; !hasDefault {
			defaults[assignment.Name] = ""
		}
	}

	snapshot, err := postfix.NewSnapshot(files, postfix.Release{Defaults: defaults, IsInstalled: true})
	Must(t, err)
	return observe.FromSnapshot(snapshot)
}

// withOverride adds an override to the last service of master.cf, or to a new one if that has another name.
func withOverride(masterCF string, parameter *observe.Parameter) string {
	services := maincf.ParseMaster("", masterCF).Services
	if services[len(services)-1].String() != parameter.Service {
		masterCF += strings.Replace(parameter.Service, "/", " ", 1) + " n - n - - smtpd\n"
	}
	return masterCF + fmt.Sprintf("  -o {%s=%s}\n", parameter.Name, parameter.Raw)
}

// Host returns a host with these Settings and this record, and without an agent.
func Host(t *testing.T, record string, lines ...string) *observe.Host {
	t.Helper()
	return &observe.Host{Settings: Settings(t, lines...), Record: migration.ParseRecord([]byte(record))}
}

// ApproveAll is a diff.StepsConfig.Approved that approves every table.
func ApproveAll(context.Context, []string) (read, write func(string) bool, err error) {
	always := func(string) bool { return true }
	return always, always, nil
}

// Scripted returns a Postfix whose commands are answered by a function.
func Scripted(answer func(command string, args []string, stdin string) (stdout, stderr string, err error)) postcmd.Postfix {
	return func(_ context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
		var input strings.Builder
		if stdin != nil {
			if _, err := io.Copy(&input, stdin); err != nil {
				return nil, "", err
			}
		}
		stdout, stderr, err := answer(command, args, input.String())
		return []byte(stdout), stderr, err
	}
}

// A Postfix is the installed Postfix with a configuration directory of its own. It is never started.
type Postfix struct {
	Dir string
	Run postcmd.Postfix

	t *testing.T
}

// NewPostfix returns an instance with these additional lines of main.cf. It skips the test if Postfix is not installed.
func NewPostfix(t *testing.T, lines ...string) *Postfix {
	t.Helper()
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	p := &Postfix{Dir: dir, Run: postcmd.Commands(dir), t: t}
	p.Write("main.cf", "compatibility_level = 3.6\nmyhostname = mx.test\nmynetworks = 127.0.0.0/8\n"+strings.Join(lines, "\n")+"\n")
	p.Write("master.cf", "smtp inet n - n - - smtpd\nproxymap unix - - n - - proxymap\n")
	return p
}

// Write writes a file beside main.cf, and returns its path. The file is dated back, because Postfix waits for a new one to settle.
func (p *Postfix) Write(name, text string) string {
	p.t.Helper()
	path := filepath.Join(p.Dir, name)
	hosttest.WriteOldFile(p.t, path, text, 0o644)
	return path
}

// Postmap builds the database of a table.
func (p *Postfix) Postmap(table string) {
	p.t.Helper()
	if _, stderr, err := p.Run(p.t.Context(), "postmap", nil, table); err != nil {
		p.t.Fatalf("postmap %s: %v: %s", table, err, stderr)
	}
}

// Host observes the instance, without an agent.
func (p *Postfix) Host() *observe.Host {
	p.t.Helper()
	settings, err := observe.ReadInstance(p.t.Context(), p.Dir)
	Must(p.t, err)
	record, err := migration.ReadRecord(settings.Dir())
	Must(p.t, err)
	return &observe.Host{Settings: settings, Record: record}
}

// Agent starts a cluster of one node, and returns a client of its API.
func Agent(t *testing.T, options ...func(*cluster.Config)) *client.Client {
	t.Helper()
	n := clustertest.New(t, 1, options...).Nodes[0].Node
	path := filepath.Join(hosttest.ShortDir(t), "s")
	config := agent.NewServerConfig(service.Config{Node: n, Sources: sourcesync.New(sourcesync.Config{})}, nil)
	config.SocketPath = path
	s, err := server.Listen(config)
	Must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { s.Serve() })
	t.Cleanup(func() {
		s.Shutdown(context.Background())
		serving.Wait()
	})
	return client.New(path, testkit.LongPatience)
}

// HostWithAgentUser returns a Host whose agent seems to run as another user. One new directory, which all users can read, is both
// the configuration directory and the run directory. It skips the test unless that runs as root.
func HostWithAgentUser(t *testing.T, uid int, lines ...string) *observe.Host {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := hosttest.ShortDir(t) // Other users cannot reach a t.TempDir.
	socket := filepath.Join(dir, "admin.sock")
	if err := errors.Join(os.WriteFile(socket, nil, 0o600), os.Chown(socket, uid, uid)); err != nil {
		t.Fatal(err)
	}
	host := Host(t, "", append(lines, "config_directory = "+dir)...)
	host.Agent.RunDir = dir
	host.Agent.DataDir = filepath.Join(dir, "data")
	return host
}
