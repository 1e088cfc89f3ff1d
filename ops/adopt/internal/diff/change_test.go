package diff

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/frontend"
)

// These tests cover the edits of main.cf and master.cf, which they spell as the postconf(1) commands that the operator sees.

// wantCommands fails a test unless some edits are exactly these commands, in this order.
func wantCommands(t *testing.T, edits []Edit, want []string) {
	t.Helper()
	adopttest.WantList(t, "commands", StepsConfig{}.commands(edits), want)
}

// TestParameterEdits_Order ensures that Postfix works after each single edit. An override in master.cf is added before main.cf changes,
// and removed afterwards. proxy_read_maps comes last, because it must list a table as long as anything uses that.
func TestParameterEdits_Order(t *testing.T) {
	observed := adopttest.Settings(t,
		"virtual_mailbox_maps = hash:/boxes",
		"relay_domains = a.test, b.test",
		"smtp/inet/relocated_maps = hash:/moved")
	wanted := &plan.Wanted{Values: map[string]string{}, Record: &migration.Record{}}
	for _, parameter := range observed.Parameters {
		wanted.Values[parameter.String()] = parameter.Raw
	}
	wanted.Values["proxy_read_maps"] = ""
	wanted.Values["relay_domains"] = "a.test b.test" // Another separator needs no edit.
	wanted.Values["virtual_mailbox_maps"] = "proxy:raft:boxes"
	wanted.Values["virtual/unix/virtual_mailbox_maps"] = "hash:/mirrors/boxes"
	delete(wanted.Values, "smtp/inet/relocated_maps")

	wantCommands(t, parameterEdits(observed, wanted), []string{
		"postconf -Pe virtual/unix/virtual_mailbox_maps=hash:/mirrors/boxes",
		"postconf -e 'virtual_mailbox_maps = proxy:raft:boxes'",
		"postconf -PX smtp/inet/relocated_maps",
		"postconf -e 'proxy_read_maps = '",
	})
}

// frontEndChange returns the change that makes two services run the front end, postraft_proxymap, with --standby. The service proxymap
// already runs it but has lost that option, while proxywrite still runs Postfix's own program.
func frontEndChange(t *testing.T) *Change {
	t.Helper()
	const defaultRunDir = ""
	observed := adopttest.Settings(t, "service proxymap unix - - n - 1 postraft_proxymap -n proxymap")
	change := &Change{Record: &migration.Record{}}
	adopttest.Must(t, change.addFrontEnd(observed, &plan.FrontEnd{DataDir: "/my data"}, defaultRunDir))
	return change
}

// TestChange_AddFrontEnd ensures that an existing front end regains --standby, and that a new one follows the service which it needs.
func TestChange_AddFrontEnd(t *testing.T) {
	wantCommands(t, frontEndChange(t).Connect, []string{
		"postconf -Me 'proxymap/unix=proxymap unix - - n - 1 postraft_proxymap -n proxymap --standby --data-dir {/my data}'",
		"postconf -Me 'proxywrite-local/unix=proxywrite-local unix - - n - 1 proxymap -n proxywrite'",
		"postconf -Me 'proxywrite/unix=proxywrite unix - - n - 1 postraft_proxymap -n proxywrite --passthrough proxywrite-local " +
			"--standby --data-dir {/my data}'",
	})
}

// TestChange_MovedDataDir ensures that a front end with an outdated data directory gets the agent's, and keeps its other options.
func TestChange_MovedDataDir(t *testing.T) {
	const defaultRunDir = ""
	observed := adopttest.Settings(t,
		"service proxymap unix - - n - 1 postraft_proxymap -n proxymap --data-dir { /old data } --standby --passthrough stock",
		"service proxywrite unix - - n - 1 postraft_proxymap -n proxywrite --data-dir /new --standby --passthrough writer",
		"service stock unix - - n - - proxymap -n proxymap",
		"service writer unix - - n - 1 proxymap -n proxywrite")
	wanted := &plan.FrontEnd{DataDir: "/new", ConfirmedDataDir: "/new"}
	change := &Change{Record: &migration.Record{}}
	adopttest.Must(t, change.addFrontEnd(observed, wanted, defaultRunDir))
	wantCommands(t, change.Connect, []string{
		"postconf -Me 'proxymap/unix=proxymap unix - - n - 1 postraft_proxymap -n proxymap --passthrough stock --standby --data-dir /new'",
	})
}

// TestChange_FrontEndTrial ensures that a new or edited front end is first tested without --standby. With that option, it would answer
// from disk and pass the test although it cannot reach the agent.
func TestChange_FrontEndTrial(t *testing.T) {
	wantCommands(t, frontEndChange(t).Trial, []string{
		"postconf -Me 'proxymap/unix=proxymap unix - - n - 1 postraft_proxymap -n proxymap'",
		"postconf -Me 'proxywrite/unix=proxywrite unix - - n - 1 postraft_proxymap -n proxywrite --passthrough proxywrite-local'",
	})
}

// TestChange_WrongFrontEnd ensures that an existing line which does not lead to the agent is corrected and tested, and keeps its options -o.
func TestChange_WrongFrontEnd(t *testing.T) {
	const corrected = "postconf -Me 'proxymap/unix=proxymap unix - - n - 1 postraft_proxymap -o ipc_timeout=9s --run-dir /agent " +
		"-n proxymap --passthrough proxymap-local"
	for _, options := range []string{
		"--standby --passthrough proxymap-local --run-dir /nonexistent",
		"--standby --run-dir /agent",
		"--standy --passthrough proxymap-local --run-dir /agent",
	} {
		observed := adopttest.Settings(t,
			"service proxymap unix - - n - 1 postraft_proxymap -o ipc_timeout=9s "+options,
			"service proxymap-local unix - - n - - proxymap -n proxymap")
		change := &Change{Record: &migration.Record{}}
		adopttest.Must(t, change.addFrontEnd(observed, &plan.FrontEnd{ConfirmedDataDir: "/var/lib/postraft"}, "/agent"))
		wantCommands(t, change.Connect[:1], []string{corrected + " --standby'"})
		wantCommands(t, change.Trial[:1], []string{corrected + "'"})
	}
}

// TestChange_OtherAgent ensures that an instance is not taken away from another agent, whose cluster may have other entries.
func TestChange_OtherAgent(t *testing.T) {
	otherRunDir := t.TempDir()
	listener, err := net.Listen("unix", filepath.Join(otherRunDir, frontend.HandoffSocket))
	adopttest.Must(t, err)
	defer listener.Close()

	observed := adopttest.Settings(t, "service proxymap unix - - n - 1 postraft_proxymap -n proxymap --run-dir "+otherRunDir)
	change := &Change{Record: &migration.Record{}}
	err = change.addFrontEnd(observed, &plan.FrontEnd{ConfirmedDataDir: "/var/lib/postraft"}, "/agent")
	if err == nil || !strings.Contains(err.Error(), otherRunDir) {
		t.Errorf("got %v, want an error that names %s", err, otherRunDir)
	}
}

// TestChange_WrongPassthrough ensures that a corrected passthrough service keeps its options -o and its process limit.
func TestChange_WrongPassthrough(t *testing.T) {
	observed := adopttest.Settings(t,
		"service proxymap unix - - n - 1 postraft_proxymap --run-dir /agent -n proxymap --passthrough proxymap-local",
		"service proxymap-local unix - - n - 7 proxymap -o max_idle=9s")
	change := &Change{Record: &migration.Record{}}
	adopttest.Must(t, change.addFrontEnd(observed, &plan.FrontEnd{ConfirmedDataDir: "/var/lib/postraft"}, "/agent"))
	wantCommands(t, change.Connect[:1], []string{
		"postconf -Me 'proxymap-local/unix=proxymap-local unix - - n - 7 proxymap -o max_idle=9s -n proxymap'",
	})
}
