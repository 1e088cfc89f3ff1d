package importer

import (
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
)

// TestImport_OldNode ensures that a site without UTF-8 can adopt its ASCII tables while a node of version 1.0 is in the
// cluster, and that a table which needs the setting is still refused.
func TestImport_OldNode(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t, func(c *cluster.Config) { c.CommandLevel = 1 })
	g := adopttest.NewPostfix(t, "smtputf8_enable = no")
	for name, text := range map[string]string{"ascii": "Info@x a@x\n", "upper": "Äb@x a@x\n", "latin": "a@x \xe4@x\n"} {
		p := mustPlan(t, plan.Options{}, "config_directory = "+g.Dir, "smtputf8_enable = no",
			"virtual_alias_maps = texthash:"+g.Write(name, text))
		if err := p.Load(t.Context(), g.Run); err != nil {
			t.Fatal(err)
		}
		if err := Compare(t.Context(), p, agent); err != nil {
			t.Fatal(err)
		}
		err := Import(t.Context(), p, agent)
		if name != "ascii" {
			if err == nil || !strings.Contains(err.Error(), "upgrade first") {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := Verify(t.Context(), p, g.Run, agent); err != nil || len(p.Verified()) != 1 {
			t.Errorf("%+v, %v", p.Shared()[0].Check, err)
		}
	}
}

// mustPlan plans a migration by hand; see adopttest.Settings for the lines.
func mustPlan(t *testing.T, o plan.Options, lines ...string) *plan.Plan {
	t.Helper()
	p, err := plan.ByHand(adopttest.Host(t, "", lines...), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}
