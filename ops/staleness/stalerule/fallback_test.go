package stalerule_test

import (
	"slices"
	"testing"

	"postraft/dict/fallback"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// TestAddFallbacks ensures that a copy decides about recipients only in the rule for an outage, even if a file follows it.
func TestAddFallbacks(t *testing.T) {
	const table, copyTable = "mysql:/boxes.cf", "fallback.boxes"
	for _, recipients := range []string{"proxy:" + table, "proxy:" + table + " hash:/more"} {
		config := conf.Load(conf.Source{MasterCF: masterCF, Parameters: map[string]string{
			"mydestination": "", "relay_domains": "relay.test", "relay_recipient_maps": recipients,
		}})
		instance := stalerule.Instance{Config: config}
		plan := stalerule.Derive(instance)
		plan.AddFallbacks(instance, fallback.Copies{table: {RaftTable: copyTable}})

		if len(plan.Rule.Deciders) > 0 {
			t.Errorf("%s: while the server works, the deciders are %v", recipients, plan.Rule.Deciders)
		}
		if outage := plan.Rule.WithCopies; !slices.Contains(outage.Deciders[table].DependsOn, copyTable) {
			t.Errorf("%s: in an outage, the deciders are %v", recipients, outage.Deciders)
		}
	}
}
