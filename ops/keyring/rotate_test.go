package keyring_test

import (
	"context"
	"slices"
	"testing"

	"postraft/ops/api"
	"postraft/ops/keyring"
)

// A scriptedCluster is a keyring.Sender with two members: the local node, which obeys, and another one, which never changes.
type scriptedCluster struct {
	self    keyring.Member
	other   keyring.Member
	actions []string
}

func (c *scriptedCluster) Keyring(_ context.Context, action, key string) ([]keyring.Member, error) {
	c.actions = append(c.actions, action)
	if action == keyring.Use {
		c.self.Uses = key
	}
	return []keyring.Member{c.self, c.other}, nil
}

// TestRotate_StopsInTime ensures that a rotation makes no step that could cut off a server, and that only servers can delay it.
func TestRotate_StopsInTime(t *testing.T) {
	both := []string{"old", "new"}
	allSteps := []string{keyring.Reload, keyring.Use, keyring.Remove}
	tests := map[string]struct {
		other     keyring.Member
		wantSteps int
		wantKind  api.Kind // of the error, unless all steps are made
	}{
		"ready":                  {other: keyring.Member{Server: true, Uses: "new", Accepts: both}, wantSteps: 3},
		"unreachable non-server": {other: keyring.Member{Silent: "timeout"}, wantSteps: 3},
		"unreachable server":     {other: keyring.Member{Server: true, Silent: "timeout"}, wantSteps: 1, wantKind: api.UnknownOutcome},
		"refuses":                {other: keyring.Member{Server: true, Refused: "disk full"}, wantSteps: 1, wantKind: api.Retry},
		"lacks the new key":      {other: keyring.Member{Server: true, Accepts: both[:1]}, wantSteps: 1, wantKind: api.Refused},
		"still uses the old key": {other: keyring.Member{Server: true, Uses: "old", Accepts: both}, wantSteps: 2, wantKind: api.Refused},
	}
	for name, test := range tests {
		cluster := &scriptedCluster{
			self:  keyring.Member{ID: "self", Server: true, Uses: "old", Accepts: both},
			other: test.other,
		}
		_, err := keyring.Rotate(t.Context(), cluster, "self", "new")
		if !slices.Equal(cluster.actions, allSteps[:test.wantSteps]) {
			t.Errorf("%s: the steps are %q", name, cluster.actions)
		}
		isComplete := test.wantSteps == len(allSteps)
		if isComplete && err != nil || !isComplete && !api.HasKind(err, test.wantKind) {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}
