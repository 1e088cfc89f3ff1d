package site_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
)

// TestDependents ensures that each instance counts that would suffer without the agent, and that one with local tables does not.
func TestDependents(t *testing.T) {
	t.Parallel()
	const mirror = "cidr:/var/lib/postraft-mirrors/clients"
	stock := strings.Replace(hosttest.SiteMasterCF, "postraft_proxymap", "proxymap", 1)
	want := []string{
		hosttest.PostfixConfig(t, "", hosttest.SiteMasterCF),
		hosttest.PostfixConfig(t, "postscreen_access_list = "+mirror+"\n", stock),
	}
	migratedBack := hosttest.PostfixConfig(t, "# was proxy:raft:virtual\nmulti_instance_directories = "+strings.Join(want, " ")+"\n", stock)

	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: migratedBack})
	relays := site.New(site.Config{
		Node:    opstest.NewNode(t, nil).Node,
		Postfix: host,
		Mirrors: func() map[string]string { return map[string]string{mirror: "clients"} },
	})
	got, isComplete, err := relays.Dependents(t.Context())
	if err != nil || !isComplete || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
