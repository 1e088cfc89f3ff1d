package adopt

import (
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
)

// TestPlan_ImportWithOldNode ensures that a site without UTF-8 can adopt its ASCII tables while a node of version 1.0 is in the
// cluster, and that a table which needs the setting is still refused.
func TestPlan_ImportWithOldNode(t *testing.T) {
	t.Parallel()
	agent := clientOf(t, clustertest.New(t, 1, func(c *cluster.Config) { c.CommandLevel = 1 }).Nodes[0].Node)
	g := newGenuine(t, "smtputf8_enable = no")
	for name, text := range map[string]string{"ascii": "Info@x a@x\n", "upper": "Äb@x a@x\n", "latin": "a@x \xe4@x\n"} {
		p := plan(t, Options{}, "config_directory = "+g.dir, "smtputf8_enable = no",
			"virtual_alias_maps = texthash:"+g.write(name, text))
		if err := p.Load(t.Context(), g.postfix); err != nil {
			t.Fatal(err)
		}
		if err := p.Compare(t.Context(), agent); err != nil {
			t.Fatal(err)
		}
		err := p.Import(t.Context(), agent)
		if name != "ascii" {
			if err == nil || !strings.Contains(err.Error(), "upgrade first") {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Verify(t.Context(), g.postfix, agent); err != nil || len(p.Verified()) != 1 {
			t.Errorf("%+v, %v", p.Shared()[0].Check, err)
		}
	}
}
