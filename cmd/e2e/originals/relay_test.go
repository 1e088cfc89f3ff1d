package originals

// This file has the relays of a test. A migration is slow, so their main.cf names many tables, one for each case or history. Postfix is not
// started unless a test sends mail.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
)

const services = `cleanup    unix n - n - 0 cleanup
rewrite    unix - - n - - trivial-rewrite
proxymap   unix - - n - - proxymap
proxywrite unix - - n - 1 proxymap
anvil      unix - - n - 1 anvil
smtp       unix - - n - - smtp
relay      unix - - n - - smtp
error      unix - - n - - error
local      unix - n n - - local
postlog    unix-dgram n - n - 1 postlogd
`

const commonSettings = `mydestination = local.test
mynetworks = 198.51.100.1
inet_protocols = ipv4
smtpd_peername_lookup = no
virtual_alias_domains = alias.test
relay_domains = relay.test
smtp_sasl_auth_enable = yes
`

const diskSize = 64 << 20

// A relay is a kit.Relay with the original files of its tables.
type relay struct {
	*kit.Relay
	t      *testing.T
	admin  *client.Client
	tables []*files

	disk string // the small file system that has the agent's data; empty for the first relay
}

// newRelays returns relays without tables, whose agents have not been started. The first agent is not root, as on a real relay. The others
// are, because only root can reach their small disks.
func newRelays(t *testing.T, count int) []*relay {
	kit.NeedPostfix(t)
	var relays []*relay
	for i, agent := range kit.NewCluster(t, kit.ClusterConfig{Size: count, Program: kit.Program(t, "postraft")}) {
		r := newRelay(t, agent)
		if i == 0 {
			agent.RunAs("nobody")
		} else {
			r.disk = testkit.SmallDisk(t, diskSize)
			agent.Args = append(agent.Args, "--data-dir", filepath.Join(r.disk, "data"))
		}
		relays = append(relays, r)
	}
	return relays
}

func newRelay(t *testing.T, agent *kit.Agent) *relay {
	postfix := kit.NewPostfixIn(t, kit.MemoryDir(t), kit.Program(t, "postraft-proxymap"))
	r := &relay{
		Relay: kit.NewRelay(postfix),
		t:     t,
		admin: agent.Admin(testkit.LongPatience),
	}
	r.Mkdir("tables", "root", 0o755)
	r.Mkdir("tables/hidden", "root", 0o700)
	kit.WriteSettled(t, r.Path("tables/main.cf"), r.BaseSettings())
	kit.WriteSettled(t, r.Path("postraft.cf"), "log_level = info\n")
	agent.Args = append(agent.Args, "--config", r.Path("postraft.cf"))
	r.Attach(agent)
	return r
}

// addTable creates the files of a table, and returns them.
func (r *relay) addTable(k kind, content entries) *files {
	f := &files{kind: k, t: r.t, relay: r, table: fmt.Sprintf("%s%02d", k.name, len(r.tables))}
	f.path = r.Path("tables/" + f.table)
	if k.isHidden {
		f.path = r.Path("tables/hidden/" + f.table)
	}
	f.writeText(content)
	kit.Must(r.t, os.Chmod(f.path, k.mode))
	f.build()
	r.tables = append(r.tables, f)
	return f
}

// migrate starts the agents, and migrates all tables. Where the files of the relays differ, the raft table gets those of the first.
func migrate(relays []*relay) {
	for _, r := range relays {
		r.configure()
		r.Agent.Start()
	}
	awaitAgents(relays)
	for _, r := range relays {
		// --only is needed for a private table, and --force for a database without a text.
		flags := []string{"--force", "--only", "header_checks"}
		for _, f := range r.tables {
			flags = append(flags, "--only", f.name())
		}
		if r != relays[0] {
			flags = append(flags, "--keep")
		}
		r.Adopt(flags...)
		r.backdateMainCF()
	}
}

func awaitAgents(relays []*relay) {
	for _, r := range relays {
		r.Agent.AwaitReady(len(relays))
	}
}

// configure writes main.cf and master.cf. Nobody edits the table in header_checks. It gets a mirror, which a copied instance shares.
func (r *relay) configure() {
	values := entries{"header_checks": "regexp:" + r.Write("header_checks", "/^Subject: lottery/ REJECT\n")}
	for _, f := range r.tables {
		if f.parameter == "smtpd_client_restrictions" {
			values[f.parameter] += " check_client_access"
		}
		values[f.parameter] += " " + f.name()
	}
	values["myhostname"] = r.hostname()
	values["alias_database"] = values["alias_maps"]
	values["alias_maps"] = values["alias_database"] // Even without such a table, this must replace the host's own aliases.

	mainCF := r.BaseSettings() + commonSettings
	for _, parameter := range values.sortedKeys() {
		mainCF += parameter + " = " + strings.TrimSpace(values[parameter]) + "\n"
	}
	r.Write("main.cf", mainCF)
	r.Write("master.cf", r.SMTP+" inet n - n - - smtpd\n"+services)
}

func (r *relay) hostname() string {
	return r.Agent.Name + ".test"
}

// backdateMainCF writes main.cf again, with an earlier modification time. Postfix's commands sleep if the file has only just been changed.
func (r *relay) backdateMainCF() {
	r.Write("main.cf", r.Read("main.cf"))
}

// editOnFullDisk fills the agent's disk, makes some edits, and lets the agent try to merge them. The disk stays full until the result is
// called. The Raft log takes writes only as long as its reserved room lasts, so the attempt may also fail for lack of a quorum.
func (r *relay) editOnFullDisk(edit func()) (free func()) {
	filler := filepath.Join(r.disk, "filler")
	fill(r.t, filler)
	edit()
	const patience = 5 * time.Second // A write that has begun waits for the disk. No check depends on the outcome.
	if _, err := r.admin.WithTimeout(patience).MergeFiles(r.t.Context(), api.MergeRequest{}); err != nil {
		r.t.Logf("on the full disk: %v", err)
	}
	return func() {
		kit.Must(r.t, os.Remove(filler))
		r.mergeFiles(api.MergeRequest{}) // This waits until the log takes writes again.
	}
}

// fill writes a file until the disk is full. testkit.FillDisk would fail if the agent deleted a file at the same time.
func fill(t *testing.T, path string) {
	if err := os.WriteFile(path, make([]byte, diskSize), privateMode); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
}

// mergeFiles sends the request of "postraft merge". A busy machine can cause an election, during which the agent refuses it.
func (r *relay) mergeFiles(request api.MergeRequest) []api.FileMerge {
	r.t.Helper()
	var reports []api.FileMerge
	testkit.Within(r.t, testkit.LongPatience, "a leader for the merges of "+r.Agent.Name, func() error {
		var err error
		reports, err = r.admin.MergeFiles(r.t.Context(), request)
		if !api.HasKind(err, api.Retry) {
			kit.Must(r.t, err)
		}
		return err
	})
	return reports
}

// command is Agent.Command for a subtest.
func (r *relay) command(t *testing.T, args ...string) (output string, code int) {
	t.Helper()
	return kit.Command(t, "", r.Agent.Program, slices.Concat(args, []string{"--run-dir", r.Agent.Path("run")})...)
}
