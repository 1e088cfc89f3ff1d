package apply

import (
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// Before Postfix is switched, each table is looked up under its live names, which are those that Postfix will use afterwards.

// planFor plans the migration of a host with these lines in main.cf, including its caches. The agent has the raft table "existing".
// Where Postfix cannot use proxy:, it gets a local mirror of the raft table, named lmdb:/mirrors/TABLE.
func planFor(t *testing.T, mainCF ...string) *plan.Plan {
	t.Helper()
	const noRecord = ""
	host := adopttest.Host(t, noRecord, append(mainCF, "default_database_type = lmdb")...)
	adopttest.AddAgent(t, host, "existing")
	p, err := plan.ForApply(host, plan.Options{MirrorDir: "/mirrors", Caches: true})
	adopttest.Must(t, err)
	return p
}

// TestLiveNames ensures that a table is verified under each name by which Postfix will read it from postraft.
func TestLiveNames(t *testing.T) {
	for name, test := range map[string]struct {
		mainCF string
		want   []string
	}{
		"a file becomes a raft table":       {mainCF: "transport_maps = hash:/new", want: []string{"proxy:raft:new"}},
		"a proxied file becomes one too":    {mainCF: "transport_maps = proxy:hash:/new", want: []string{"proxy:raft:new"}},
		"a raft table is verified again":    {mainCF: "transport_maps = proxy:raft:existing", want: []string{"proxy:raft:existing"}},
		"NIS is not migrated":               {mainCF: "transport_maps = proxy:nis:routes", want: nil},
		"a cache has no entries to compare": {mainCF: "address_verify_map = btree:/cache", want: nil},
		"local(8) reads a mirror and smtpd(8) the raft table": {
			mainCF: "alias_maps = proxy:raft:existing",
			want:   []string{"lmdb:/mirrors/existing", "proxy:raft:existing"},
		},
		"all programs read a mirror": {
			mainCF: "debug_peer_list = proxy:raft:existing",
			want:   []string{"lmdb:/mirrors/existing"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := planFor(t, test.mainCF)
			adopttest.WantList(t, "live names", liveNames(p, p.Tables[0]), test.want)
		})
	}
}

// TestRelay_VerifyName ensures that a name passes only if Postfix gets the raft table's answers under it. Tables of the types inline and
// static stand in for live names, because they need no running Postfix.
func TestRelay_VerifyName(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	_, err := agent.Import(t.Context(), "existing", tables.ImportOptions{Type: dict.TypeHash}, opstest.Pairs("ann", "new"))
	adopttest.Must(t, err)
	p := planFor(t, "transport_maps = proxy:raft:existing")
	relay := &Relay{Host: p.Observed, config: Config{Agent: agent}, postfix: adopttest.NewPostfix(t).Run}
	sample, err := relay.sampleOf(t.Context(), p.Tables[0])
	adopttest.Must(t, err)
	verifyAs := func(name string) error {
		return relay.verifyName(t.Context(), relay.readConditions(t.Context(), p), p.Tables[0], name, sample)
	}

	adopttest.Must(t, verifyAs("inline:{ann=new}"))

	// The errors also count the keys that were tried, which is not the subject here.
	adopttest.WantError(t, "another value", verifyAs("inline:{ann=old}"), `answers differ, the first for "ann"`)
	adopttest.WantError(t, "a value for absent keys", verifyAs("static:new"), "answers differ")
}

// TestRelay_VerifyNameBesideDatabase ensures that a table fails if Postfix cannot use it, even if it has no key to look up, and if the relay
// may defer unknown recipients.
func TestRelay_VerifyNameBesideDatabase(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	_, err := agent.Import(t.Context(), "existing", tables.ImportOptions{Type: dict.TypeHash, Force: true}, opstest.Pairs())
	adopttest.Must(t, err)
	p := planFor(t, "transport_maps = proxy:raft:existing")
	p.Tables = append(p.Tables, &plan.Table{RaftTable: "boxes", Source: &load.Source{Kind: load.SourceServer}})
	relay := &Relay{Host: p.Observed, config: Config{Agent: agent}, postfix: adopttest.NewPostfix(t).Run}
	sample, err := relay.sampleOf(t.Context(), p.Tables[0])
	adopttest.Must(t, err)
	verifyAs := func(name string) error {
		return relay.verifyName(t.Context(), relay.readConditions(t.Context(), p), p.Tables[0], name, sample)
	}

	const defersAddresses = "pipemap:{inline:{postmaster@example.com=unknown},fail:outage}"
	adopttest.Must(t, verifyAs(defersAddresses))
	adopttest.WantError(t, "an unusable table", verifyAs("fail:denied"), "query error")
}
