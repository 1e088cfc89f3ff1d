package importer

import (
	"strings"
	"sync"
	"testing"

	"postraft/cluster"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// TestImport_CacheOfOtherRelay ensures that relays which are migrated at the same time can all share a cache that none of them has found.
func TestImport_CacheOfOtherRelay(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t, func(*cluster.Config) {})
	g := adopttest.NewPostfix(t)
	var plans []*plan.Plan
	for range 5 {
		p := mustPlan(t, plan.Options{Caches: true}, "config_directory = "+g.Dir, "address_verify_map = btree:"+g.Dir+"/verify_cache")
		if err := Compare(t.Context(), p, agent); err != nil {
			t.Fatal(err)
		}
		plans = append(plans, p)
	}

	var relays sync.WaitGroup
	for _, p := range plans {
		relays.Go(func() {
			if err := Import(t.Context(), p, agent); err != nil {
				t.Error(err)
			}
		})
	}
	relays.Wait()
	status, err := agent.Status(t.Context())
	if err != nil || len(status.Tables) != 1 || !status.Tables[0].Settings.IsCache() {
		t.Errorf("the tables are %+v: %v", status.Tables, err)
	}
}

// TestVerify_TemporaryValues ensures that a ban does not stop the migration of a further relay, whose file cannot have it.
func TestVerify_TemporaryValues(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t, func(*cluster.Config) {})
	g := adopttest.NewPostfix(t)
	settings := []string{
		"config_directory = " + g.Dir,
		"smtpd_client_restrictions = check_client_access cidr:" + g.Write("clients", "192.0.2.0/24 OK\n"),
		"virtual_alias_maps = texthash:" + g.Write("virtual", "info@x a@x\n"),
	}
	migrate := func() {
		t.Helper()
		p := mustPlan(t, plan.Options{}, settings...)
		if err := p.Load(t.Context(), g.Run); err != nil {
			t.Fatal(err)
		}
		if err := Compare(t.Context(), p, agent); err != nil {
			t.Fatal(err)
		}
		if err := Import(t.Context(), p, agent); err != nil {
			t.Fatal(err)
		}
		if err := Verify(t.Context(), p, g.Run, agent); err != nil {
			t.Fatal(err)
		}
		for _, table := range p.Shared() {
			if table.Check == nil || !table.Check.Equal() || table.Check.Found == 0 {
				t.Errorf("%s: %+v", table.Name, table.Check)
			}
		}
	}

	migrate()
	temporary := map[string]string{"clients": "192.0.2.0/25", "virtual": "info@x"}
	for table, key := range temporary {
		if err := agent.PutWithDetails(t.Context(), table, []byte(key), []byte("REJECT"), api.EntryDetails{Expires: "1h"}, true); err != nil {
			t.Fatal(err)
		}
	}
	migrate()
	for table, key := range temporary {
		values, err := agent.Lookup(t.Context(), table, [][]byte{[]byte(strings.TrimSuffix(key, "/25"))})
		if err != nil || string(values[0].Value) != "REJECT" {
			t.Errorf("%s has lost its temporary value: %+v, %v", table, values, err)
		}
	}
}

// mustPlan plans a migration by hand; see adopttest.Settings for the lines.
func mustPlan(t *testing.T, o plan.Options, lines ...string) *plan.Plan {
	t.Helper()
	p, err := plan.New(adopttest.Host(t, "", lines...), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}
