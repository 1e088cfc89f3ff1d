package adopt

import (
	"os"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestMigration_WholeWay ensures that import and verification work, that they find what differs, and that a raft table
// with something else in it is kept.
func TestMigration_WholeWay(t *testing.T) {
	testkit.Slow(t)
	g := adopttest.NewPostfix(t, "virtual_alias_maps = hash:$config_directory/virtual",
		"smtpd_client_restrictions = check_client_access cidr:$config_directory/nets",
		"header_checks = pcre:$config_directory/headers", "smtp_sasl_password_maps = hash:$config_directory/secret")
	virtual := g.Write("virtual", "Info@Example.com a@x\nStra\u00dfe b@x\n\"a b\"@x c\n")
	g.Postmap("hash:" + virtual)
	g.Write("nets", "if !10.1.0.0/16\n10.0.0.0/8 OK\nendif\n2001:db8::/32 six\n")
	g.Write("headers", "/^Subject: .*(lottery|prize)s?\\b/ HOLD $1\n/^X-(?!ok)\\w+:/ WARN\n")
	secret := g.Write("secret", "h u:p\n")
	g.Postmap("hash:" + secret)
	os.Chmod(secret, 0o600)
	agent := adopttest.Agent(t)
	fresh := func(o Options) *Migration {
		t.Helper()
		p, err := newRelay(RelayConfig{}, g.Host()).NewMigrationByHand(o)
		if err == nil {
			err = p.Load(t.Context(), g.Run)
		}
		if err == nil {
			err = p.Compare(t.Context(), agent)
		}
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := fresh(Options{})
	if got := len(p.Shared()); got != 3 {
		t.Errorf("%d tables are shared", got)
	}
	for i := range 2 { // a second time changes nothing
		if err := p.Import(t.Context(), agent); err != nil {
			t.Fatal(err)
		}
		if err := p.Verify(t.Context(), g.Run, agent); err != nil {
			t.Fatal(err)
		}
		for _, table := range p.Verified() {
			c := table.Check
			if c == nil || c.Absent < 1000 || c.Found < table.Source.Entries || len(c.Differences) > 0 || table.State != Equal {
				t.Errorf("%s: %+v", table.Name, c)
			}
			if i > 0 && table.Counts.Added+table.Counts.Changed+table.Counts.Removed > 0 {
				t.Errorf("%s: %+v", table.Name, table.Counts)
			}
		}
		if len(p.Verified()) != 3 {
			t.Errorf("%d tables are proved", len(p.Verified()))
		}
		p = fresh(Options{})
	}
	// What a raft table says otherwise is found: another value, a key that is lost, one too many, a rule.
	change := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rules := func(name, typ, text string) {
		t.Helper()
		_, err := agent.Import(t.Context(), name, tables.ImportOptions{Type: typ, Force: true}, pattern.Entries([]byte(text)))
		change(err)
	}
	_, err := agent.Delete(t.Context(), "virtual", []byte("strasse"), false)
	change(err)
	change(agent.Put(t.Context(), "virtual", []byte("info@example.com"), []byte("other"), false))
	change(agent.Put(t.Context(), "virtual", []byte("x0\"a b\"@x"), []byte("one too many"), false))
	rules("nets", dict.TypeCIDR, "if !10.1.0.0/16\n10.0.0.0/9 OK\nendif\n2001:db8::/32 six\n")
	rules("headers", dict.TypePCRE, "/^Subject: .*(lottery|prize)s?\\b/ HOLD other\n/^X-(?!ok)\\w+:/ WARN\n")
	if err := p.Verify(t.Context(), g.Run, agent); err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	for _, table := range p.Shared() {
		for _, d := range table.Check.Differences {
			found[strings.ToLower(d.Key)]++
		}
	}
	for _, key := range []string{"strasse", "10.255.255.255", "info@example.com"} {
		if found[key] == 0 {
			t.Errorf("the difference at %s was not found: %v", key, found)
		}
	}
	if len(found) < 4 || len(p.Verified()) != 0 {
		t.Errorf("%v; proved: %d", found, len(p.Verified()))
	}

	// A table that Postfix cannot answer for is left out alone.
	p = fresh(Options{Keep: true})
	change(os.Remove(virtual + ".db"))
	change(p.Verify(t.Context(), g.Run, agent))
	i := slices.IndexFunc(p.Tables(), func(table *Table) bool { return table.Raft == "virtual" })
	if c := p.Tables()[i].Check; len(p.Verified()) != 2 || !strings.Contains(c.Error, "open database") {
		t.Errorf("%d tables are proved; %+v", len(p.Verified()), c)
	}
	g.Postmap("hash:" + virtual)

	change(fresh(Options{Replace: true}).Import(t.Context(), agent))
	change(agent.Put(t.Context(), "virtual", []byte("info@example.com"), []byte("changed"), false))
	change(agent.ChangeTable(t.Context(), &fsm.Drop{Table: "nets"}))
	change(agent.ChangeTable(t.Context(), &fsm.Create{Table: "nets", Type: dict.TypeHash}))
	p = fresh(Options{Only: []string{"hash:" + virtual}})
	change(p.Import(t.Context(), agent))
	if v, err := agent.Get(t.Context(), "virtual", []byte("info@example.com"), true, false); string(v.Value) != "changed" {
		t.Errorf("kept: %s, %v", v.Value, err)
	}
	p = fresh(Options{Only: []string{"hash:" + virtual}, Replace: true})
	change(p.Import(t.Context(), agent))
	if v, err := agent.Get(t.Context(), "virtual", []byte("info@example.com"), true, false); string(v.Value) != "a@x" {
		t.Errorf("replaced: %s, %v", v.Value, err)
	}
	if err := fresh(Options{Replace: true}).Import(t.Context(), agent); err == nil ||
		!strings.Contains(err.Error(), "a different type") {
		t.Errorf("another type: %v", err)
	}
	if p := fresh(Options{Only: []string{"hash:" + secret}}); len(p.Shared()) != 1 {
		t.Error("a private table that was named is not shared")
	}
}

// TestMigration_LastTable ensures that the operator sees the same tables after Steps has appended an empty table to a parameter.
func TestMigration_LastTable(t *testing.T) {
	site := adopttest.PlainSite()
	site.MainCF = `relay_domains = example.com
relay_recipient_maps = proxy:raft:users texthash:DIR/virtual
`
	const record = "relay_recipient_maps hash:DIR/users=users\npublished \"virtual\" \"texthash:DIR/virtual\"\nmigrated\n"
	site.Record = *migration.ParseRecord([]byte(record))
	site.RaftTables = []string{"users", "virtual"}
	site.MasterCF += "cleanup unix n - n - 0 cleanup\nrewrite unix - - n - - trivial-rewrite\n"
	relay := inspect(t, site)
	relay.config.Agent = adopttest.Agent(t)
	m, err := relay.NewMigration(Options{Repair: true})
	adopttest.Must(t, err)
	adopttest.Must(t, m.Load(t.Context(), silentPostfix()))
	shown := namesOf(m.Tables())

	steps, err := m.Steps(t.Context())
	adopttest.Must(t, err)
	if !strings.Contains(strings.Join(steps.Change, "\n"), "proxy:raft:last_relay_recipient") {
		t.Fatalf("no table is appended by %q", steps.Change)
	}
	adopttest.WantList(t, "the tables", namesOf(m.Tables()), shown)
}

// TestMigration_Aliased ensures that a table stays if the agent already answers for it through an alias.
func TestMigration_Aliased(t *testing.T) {
	relay := inspect(t, adopttest.PlainSite())
	virtual := "texthash:" + relay.Settings.Path("virtual")
	relay.Status.Aliases = []api.Alias{{Name: virtual, Table: "other"}}
	m, err := relay.NewMigration(Options{Only: []string{virtual}})
	adopttest.Must(t, err)
	adopttest.WantList(t, "the shared tables before Load", namesOf(m.Shared()), []string{virtual})

	adopttest.Must(t, m.Load(t.Context(), silentPostfix()))
	adopttest.WantList(t, "the shared tables", namesOf(m.Shared()), nil)
}
