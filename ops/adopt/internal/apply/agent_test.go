package apply

import (
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/rollout"
)

// TestRelay_SettingsAfter ensures that removing a source also removes its interval, because the agent refuses an interval without a
// source. A table whose name merely starts alike keeps both.
func TestRelay_SettingsAfter(t *testing.T) {
	const (
		before = "source = users=ldap:/a users2=ldap:/b\nsource_interval = users=1m users2=2m\n"
		want   = "source = users2=ldap:/b\nsource_interval = users2=2m\n"
	)
	host := &observe.Host{}
	adopttest.AddAgent(t, host)
	host.Files[host.Agent.AdoptFile] = []byte(before)
	relay := &Relay{Host: host, disk: rollout.NewDisk(host.Files)}

	after := relay.settingsAfter([]observe.AgentSetting{{Name: "source", Value: "users=ldap:/a"}}, nil)

	adopttest.WantList(t, "the words of the settings", strings.Fields(string(after)), strings.Fields(want))
}
