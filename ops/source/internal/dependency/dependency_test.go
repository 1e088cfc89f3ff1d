package dependency

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
)

const masterCF = `smtp inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap
virtual unix - n n - - virtual
smtp unix - - n - - smtp
`

// TestOf ensures that mail to existing recipients is said to be accepted only if no table is in the way, and that each obstacle has its
// reason.
func TestOf(t *testing.T) {
	const (
		flows     = "mail to existing recipients is accepted"
		aliases   = "virtual_alias_maps = proxy:mysql:/t.cf"
		mailboxes = "virtual_mailbox_maps = proxy:mysql:/t.cf"
		toStore   = mailboxes + "\nvirtual_transport = smtp:store\n"
		waits     = "virtual(8) reads the server itself"
	)
	// A table such as hash:/smtp has one entry, which names that transport.
	list := func(use catalog.Use) (mta.Listing, bool) {
		entries := func(yield func(key, value []byte) bool) {
			yield([]byte("a.test"), []byte(filepath.Base(use.Table)+":"))
		}
		return mta.Listing{Type: dict.TypeHash, Entries: entries}, true
	}
	ready := api.FallbackState{Ready: true}
	for _, test := range []struct {
		mainCF     string
		copy       api.FallbackState // of mysql:/t.cf
		hasStandby bool
		want       []string // a part of the sentences on the quorum, the agent and the database
	}{
		{mainCF: "virtual_alias_maps = proxy:raft:t", hasStandby: true, want: []string{flows, flows}},
		{mainCF: "virtual_alias_maps = proxy:raft:t", want: []string{flows, "no --standby"}},
		{mainCF: "virtual_alias_maps = proxy:raft:limited", hasStandby: true, want: []string{"max_staleness", flows}},
		{mainCF: aliases, copy: ready, want: []string{flows, flows, flows}},
		{mainCF: aliases, want: []string{flows, flows, "not filled yet"}},
		{mainCF: aliases, copy: api.FallbackState{Ready: true, Distrusted: true}, want: []string{flows, flows, "differs"}},
		{mainCF: aliases, copy: api.FallbackState{Ready: true, Refilling: true}, want: []string{flows, flows, "filled again"}},
		{mainCF: aliases, copy: api.FallbackState{Ready: true, Incomplete: "of patterns"}, want: []string{flows, flows, "of patterns"}},
		{mainCF: "virtual_alias_maps = mysql:/t.cf", copy: ready, want: []string{flows, flows, "lacks proxy:"}},
		{mainCF: "virtual_alias_maps = proxy:ldap:/other.cf", want: []string{flows, flows, "no fallback copy"}},
		{mainCF: aliases + " memcache:/m.cf", copy: ready, want: []string{flows, flows, "not known because of memcache:/m.cf"}},
		{mainCF: aliases + " proxy:unionmap:{static:a,ldap:/l.cf}", copy: ready, want: []string{flows, flows, "not known"}},
		{mainCF: aliases + " proxy:unionmap:{static:a,hash:/h}", copy: ready, want: []string{flows, flows, flows}},
		{mainCF: mailboxes, want: []string{flows, flows, "mail is deferred"}},
		{mainCF: mailboxes, copy: ready, want: []string{flows, flows, "may wait in the queue"}},
		{mainCF: toStore, copy: ready, want: []string{flows, flows, flows}},
		{mainCF: toStore + "mydestination = a.test\nlocal_transport = virtual", copy: ready, want: []string{flows, flows, waits}},
		{mainCF: toStore + "mydestination =\nlocal_transport = virtual", copy: ready, want: []string{flows, flows, flows}},
		{mainCF: toStore + "relay_transport = virtual:", copy: ready, want: []string{flows, flows, waits}},
		{mainCF: toStore + "transport_maps = inline:{a.test=virtual:}", copy: ready, want: []string{flows, flows, waits}},
		{mainCF: toStore + "transport_maps = hash:/virtual", copy: ready, want: []string{flows, flows, waits}},
		{mainCF: toStore + "transport_maps = hash:/smtp", copy: ready, want: []string{flows, flows, flows}},
	} {
		loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, test.mainCF+"\n", masterCF))
		if err != nil {
			t.Fatal(err)
		}
		test.copy.Table = "mysql:/t.cf"
		limits := map[string]time.Duration{"limited": time.Minute}
		got, _ := Of(Instance{
			Setup:        mta.Setup{Config: loaded.Config},
			HasStandby:   test.hasStandby,
			List:         list,
			Fallbacks:    []api.FallbackState{test.copy},
			MaxStaleness: func(table string) time.Duration { return limits[table] },
		})
		if !slices.EqualFunc(got, test.want, func(d api.Dependency, part string) bool { return strings.Contains(d.String(), part) }) {
			t.Errorf("%s:\n got %q\nwant %q", test.mainCF, got, test.want)
		}
		if hasDatabase := len(test.want) > 2; hasDatabase != (len(Notes(got)) > 0) {
			t.Errorf("%s: the notes are %q", test.mainCF, Notes(got))
		}
	}
}

// TestNotes_GiveRemedies ensures that the status says what to do about a copy that cannot answer.
func TestNotes_GiveRemedies(t *testing.T) {
	for _, test := range []struct {
		table string
		copy  api.FallbackState
		want  string
	}{
		{table: "mysql:/t.cf", want: `mysql:/t.cf: "postraft adopt --apply" adds a copy`},
		{table: "mysql:/t.cf", copy: api.FallbackState{Table: "mysql:/t.cf", Ready: true, Distrusted: true}, want: "with --name"},
		{table: "mysql:/t.cf", copy: api.FallbackState{Table: "mysql:/t.cf", Ready: true, Incomplete: "of patterns"}, want: "text column"},
		{table: "ldap:/t.cf", copy: api.FallbackState{Table: "ldap:/t.cf", Ready: true, Incomplete: "of aliases"}, want: "dereference = 0"},
	} {
		loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, "virtual_alias_maps = proxy:"+test.table+"\n", masterCF))
		if err != nil {
			t.Fatal(err)
		}
		dependencies, _ := Of(Instance{Setup: mta.Setup{Config: loaded.Config}, Fallbacks: []api.FallbackState{test.copy}})
		if notes := strings.Join(Notes(dependencies), "\n"); !strings.Contains(notes, test.want) {
			t.Errorf("the notes lack %q:\n%s", test.want, notes)
		}
	}
}

// TestOf_UnknownServer ensures that nothing is promised for a database while a table whose file is unreadable may need it too.
func TestOf_UnknownServer(t *testing.T) {
	file := filepath.Join(t.TempDir(), "aliases.cf")
	if err := os.WriteFile(file, []byte("hosts = db\ndbname = mail\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for unreadable, want := range map[string]string{
		"mysql:/t.cf": "mail is deferred because of mysql:/t.cf (it has no fallback copy, and it may be on this server)",
		"pgsql:/t.cf": "mail to existing recipients is accepted",
	} {
		mainCF := "virtual_alias_maps = proxy:mysql:" + file + " proxy:" + unreadable + "\n"
		loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, mainCF, masterCF))
		if err != nil {
			t.Fatal(err)
		}
		got, _ := Of(Instance{
			Setup:     mta.Setup{Config: loaded.Config},
			Fallbacks: []api.FallbackState{{Table: "mysql:" + file, Ready: true}},
		})
		want = "without the mysql database mail on db, " + want
		if !slices.ContainsFunc(got, func(d api.Dependency) bool { return d.String() == want }) {
			t.Errorf("with %s:\n got %q\nwant %q", unreadable, got, want)
		}
	}
}
