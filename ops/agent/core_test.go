package agent

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/server"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// noFeatures leaves an agent with nothing but its core.
type noFeatures struct{}

func (noFeatures) attachNode()                                       {}
func (noFeatures) attachService()                                    {}
func (noFeatures) extendProxy(*proxy.Config)                         {}
func (noFeatures) extendNode(*cluster.Config)                        {}
func (noFeatures) configure(*config.Reloadable, *mta.Settings)       {}
func (noFeatures) jobs() []func(context.Context)                     { return nil }
func (noFeatures) prepareOwnSockets(context.Context)                 {}
func (noFeatures) prepareFrontEnd(context.Context, *master.FrontEnd) {}
func (noFeatures) canEndStandby() bool                               { return true }
func (noFeatures) featureWarnings() []api.Warning                    { return nil }
func (noFeatures) addStatus(*api.Status)                             {}
func (noFeatures) hasRestartedSMTPD(string, time.Time) bool          { return false }
func (noFeatures) tableUses(string, string) []api.TableUse           { return nil }
func (noFeatures) newService(config service.Config) server.Config {
	config.Sources = noSources{}
	return server.Config{Service: service.New(config), Logger: config.Logger}
}

type noSources struct{ service.Sources }

func (noSources) SourceOf(string) (api.SourceState, bool) { return api.SourceState{}, false }
func (noSources) Registered() map[string]string           { return nil }

// A testAgent runs in the process of the test, beside the configuration of a Postfix instance.
type testAgent struct {
	*client.Client
	dir        string // has the directories "data" and "run", and is Postfix's queue directory
	settings   *config.Settings
	gossip     string
	postfixDir string
	configFile string
	runCh      chan *agent // receives the agent of each run of the node
	exitCh     chan error  // receives the result of the run, and is closed then
}

// startCoreAgent starts an agent without features, whose Postfix approves the table "virtual".
func startCoreAgent(t *testing.T, name string, flags ...string) testAgent {
	a := newTestAgent(t, name, "proxy_read_maps = proxy:raft:virtual\n", flags...)
	a.start(t, func(*agent) extension { return noFeatures{} })
	return a
}

// newTestAgent writes the files of an agent and loads its settings.
func newTestAgent(t *testing.T, name, mainCF string, flags ...string) testAgent {
	dir := hosttest.ShortDir(t)
	mainCF += "queue_directory = " + dir + "\n"
	a := testAgent{
		Client:     client.New(filepath.Join(dir, "run", api.AdminSocket), testkit.Patience),
		dir:        dir,
		settings:   config.New(),
		gossip:     testkit.FreePort(t),
		postfixDir: hosttest.PostfixConfig(t, mainCF, hosttest.SiteMasterCF),
		configFile: filepath.Join(dir, "postraft.cf"),
		runCh:      make(chan *agent, 2),
		exitCh:     make(chan error, 1),
	}
	if err := os.Mkdir(filepath.Join(dir, "private"), 0o755); err != nil {
		t.Fatal(err)
	}
	hosttest.WriteOldFile(t, a.configFile, "", 0o644)
	hosttest.WriteOldFile(t, filepath.Join(dir, "secret"), "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=\n", 0o600)
	err := a.settings.Flags.Parse(append(flags,
		"--name", name, "--config", a.configFile, "--secret-file", dir+"/secret", "--data-dir", dir+"/data", "--run-dir", dir+"/run",
		"--bind", testkit.FreePort(t), "--gossip", a.gossip, "--http", "",
		"--postfix-config", a.postfixDir, "--proxymap-socket", dir+"/private/proxymap"))
	if err != nil {
		t.Fatal(err)
	}
	if err := a.settings.Load(nil); err != nil {
		t.Fatal(err)
	}
	return a
}

// start runs the agent until the test ends, or until stop is called. It waits for the API, but not for a cluster.
func (a testAgent) start(t *testing.T, newExtension func(*agent) extension) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	p := newProcess(a.settings, Options{Version: "test", Stderr: t.Output()})
	t.Cleanup(p.logging.Close)
	hosttest.RunJobs(t, func(context.Context) {
		defer close(a.exitCh)
		a.exitCh <- p.runWithRestarts(ctx, nil, func(core *agent) extension {
			a.runCh <- core
			return newExtension(core)
		})
	})
	testkit.Eventually(t, a.settings.Node.Name+" answers", func() error {
		_, err := a.Status(t.Context())
		return err
	})
	return func() {
		cancel()
		if err := <-a.exitCh; err != nil {
			t.Errorf("the agent has failed: %v", err)
		}
	}
}

// wantAnswer ensures that Postfix's own client finds a value for info@example.com.
func (a testAgent) wantAnswer(t *testing.T, want string) {
	t.Helper()
	var got strings.Builder
	stderr, err := postcmd.RunPostfix(t.Context(), a.postfixDir, "postmap", nil, &got, "-q", "info@example.com", "proxy:raft:virtual")
	if err != nil || got.String() != want+"\n" {
		t.Errorf("postmap prints %q, want %q: %v: %s", got.String(), want, err, stderr)
	}
}

func (a testAgent) awaitVoters(t *testing.T, want int) {
	t.Helper()
	testkit.Eventually(t, "the node is ready", func() error {
		status, err := a.Status(t.Context())
		if err != nil || !status.Ready || status.Leader == "" || len(status.Voters) != want {
			return fmt.Errorf("the voters are %v: %v", status.Voters, err)
		}
		return nil
	})
}

// TestCore_Alone ensures that an agent without any feature joins, takes a write as a follower, answers Postfix, saves and restores a
// snapshot, and leaves.
func TestCore_Alone(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	leader := startCoreAgent(t, "mx1", "--bootstrap-expect", "1")
	leader.awaitVoters(t, 1)
	follower := startCoreAgent(t, "mx2", "--nonvoter")
	must(t, follower.Join(ctx, []string{leader.gossip}))
	follower.awaitVoters(t, 1)

	_, err := follower.Import(ctx, "virtual", tables.ImportOptions{}, opstest.Pairs("info@example.com", "ann@example.com"))
	must(t, err)
	var snapshot bytes.Buffer
	must(t, follower.SaveSnapshot(ctx, &snapshot))
	must(t, follower.Put(ctx, "virtual", []byte("info@example.com"), []byte("bob@example.com"), false))
	follower.wantAnswer(t, "bob@example.com")

	_, err = follower.RestoreSnapshot(ctx, &snapshot, nil, false)
	must(t, err)
	follower.wantAnswer(t, "ann@example.com")

	must(t, follower.Leave(ctx))
	must(t, <-follower.exitCh)
	if members, err := leader.Members(ctx); err != nil || slices.ContainsFunc(members, isServer("mx2")) {
		t.Errorf("the members are %+v: %v", members, err)
	}
	leader.wantAnswer(t, "ann@example.com")
}

// TestCore_ReloadSurvivesRestart ensures that a node restarts with the settings of the last successful reload, and with the warning about
// a later one that has failed.
func TestCore_ReloadSurvivesRestart(t *testing.T) {
	t.Parallel()
	a := startCoreAgent(t, "mx1", "--bootstrap-expect", "1")
	first := <-a.runCh
	reload := func(text string) error {
		hosttest.WriteOldFile(t, a.configFile, text, 0o644)
		return configuration{reloadCh: first.reloadCh}.Reload(t.Context())
	}
	if err := reload("alias = hash:/accepted=virtual\n"); err != nil {
		t.Fatal(err)
	}
	if err := reload("alias = hash:/refused=virtual\nnosuch = 1\n"); err == nil {
		t.Fatal("an invalid file was reloaded")
	}

	first.fail(cluster.ErrRestart)
	select {
	case <-a.runCh:
	case err := <-a.exitCh:
		t.Fatalf("the agent has exited: %v", err)
	}
	a.awaitVoters(t, 1)
	status, err := a.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if want := []api.Alias{{Name: "hash:/accepted", Table: "virtual"}}; !slices.Equal(status.Aliases, want) {
		t.Errorf("the aliases are %v, want %v", status.Aliases, want)
	}
	if !strings.Contains(strings.Join(status.Warnings, "\n"), "nosuch") {
		t.Errorf("the warnings lack the failed reload: %q", status.Warnings)
	}
}

func isServer(name string) func(cluster.Member) bool {
	return func(member cluster.Member) bool { return member.Name == name && member.Role != "" }
}
