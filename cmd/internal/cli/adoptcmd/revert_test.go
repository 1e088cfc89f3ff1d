package adoptcmd

import (
	"strings"
	"testing"

	"postraft/cluster/nodestatus"
	"postraft/cmd/internal/cli/app"
	"postraft/ops/api"
)

// TestAdviseOnUnusedNode ensures that "leave" is suggested only to a node whose cluster would let it go.
func TestAdviseOnUnusedNode(t *testing.T) {
	c := &adoptCommand{App: app.New(app.Config{})}
	for _, test := range []struct {
		status nodestatus.Status
		want   string
	}{
		{status: nodestatus.Status{Voters: []string{"mx1", "mx2"}, Alive: []string{"mx1", "mx2"}}, want: " leave"},
		{status: nodestatus.Status{Voters: []string{"mx2"}, Alive: []string{"mx1", "mx2"}}, want: " leave"},
		{status: nodestatus.Status{Voters: []string{"mx1"}, Alive: []string{"mx1"}, Failed: []string{"mx2"}}, want: "keep the agent running"},
		{status: nodestatus.Status{Voters: []string{"mx1"}, Alive: []string{"mx1"}}, want: "snapshot save"},
	} {
		test.status.Name = "mx1"
		if got := c.adviseOnUnusedNode(&api.Status{Status: test.status}); !strings.Contains(got, test.want) {
			t.Errorf("with the voters %q, the advice is %q, want %q", test.status.Voters, got, test.want)
		}
	}
}
