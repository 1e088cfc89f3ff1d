package importer

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// TestVerify_BanDuringLookups ensures that a temporary value which arrives during the comparison does not count as a difference.
func TestVerify_BanDuringLookups(t *testing.T) {
	t.Parallel()
	postfix := adopttest.NewPostfix(t)
	p := mustPlan(t, plan.Options{}, "config_directory = "+postfix.Dir, "virtual_alias_maps = texthash:"+postfix.Write("virtual", "ann 1\n"))
	adopttest.Must(t, p.Load(t.Context(), postfix.Run))
	p.Tables[0].State = plan.Equal
	info := fsm.TableInfo{Name: "virtual", Type: dict.TypeHash}
	agent := adopttest.ScriptedAgentWithBodies(t, func(request string, body []byte) any {
		if !strings.HasSuffix(request, "/entries") {
			return info
		}
		info.Temporary = 1
		var keys []json.RawMessage
		if err := json.Unmarshal(body, &keys); err != nil {
			t.Error(err)
		}
		return slices.Repeat([]api.Value{{Found: true, Value: []byte("REJECT")}}, len(keys))
	})

	adopttest.Must(t, Verify(t.Context(), p, postfix.Run, agent))

	if check := p.Tables[0].Check; check == nil || !check.Equal() {
		t.Errorf("the check is %+v", check)
	}
}
