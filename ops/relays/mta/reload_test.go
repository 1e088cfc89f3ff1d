package mta_test

import (
	"slices"
	"testing"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// TestHost_InstancesToReload ensures that an instance needs a reload exactly if it reads a mirror without its stamp.
func TestHost_InstancesToReload(t *testing.T) {
	for _, test := range []struct {
		mainCF  string
		service string
		want    int
	}{
		{mainCF: "header_checks = regexp:/m/t\n", want: 1},
		{mainCF: "header_checks = hash:/m/t.stamp, regexp:/m/t\n"},
		{mainCF: "proxy_read_maps = proxy:regexp:/m/t\n"},
		{service: "second unix n - n - 0 cleanup -o header_checks=regexp:/m/t\n", want: 1},
	} {
		var host mta.Host
		host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, test.mainCF, hosttest.SiteMasterCF+test.service)})
		if dirs, isComplete := host.InstancesToReload(t.Context(), "regexp:/m/t"); len(dirs) != test.want || !isComplete {
			t.Errorf("%+v: got %q, complete: %v", test, dirs, isComplete)
		}
	}
}

// TestHost_Scopes ensures that secondary instances are found, and count as in use only if they name a raft table or a mirror.
func TestHost_Scopes(t *testing.T) {
	t.Setenv("MAIL_CONFIG", t.TempDir())
	secondary := newRelay(t)
	secondary.write("main.cf", "header_checks = regexp:/m/t\n")
	secondary.write("master.cf", "smtp inet n - n - - smtpd\n")
	primary := hosttest.PostfixConfig(t, "multi_instance_directories = "+secondary.settings.ConfigDir+"\n", hosttest.SiteMasterCF)
	both := []string{primary, secondary.settings.ConfigDir}
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: primary})
	for _, test := range []struct {
		scope      mta.Scope
		mirrors    map[string]string
		want       []string
		wantUnused bool
	}{
		{scope: mta.All, want: both},
		{scope: mta.InUse, want: []string{primary}, wantUnused: true},
		{scope: mta.InUse, mirrors: map[string]string{"regexp:/m/t": "t"}, want: both},
	} {
		instances, hasUnused, err := host.OpenInstances(t.Context(), test.scope, test.mirrors)
		var got []string
		for _, instance := range instances {
			got = append(got, instance.Config.Dir())
			instance.Close()
		}
		if err != nil || !slices.Equal(got, test.want) || hasUnused != test.wantUnused {
			t.Errorf("%+v: got %q, %v, %v", test, got, hasUnused, err)
		}
	}
	if got := host.Directories(t.Context()); !slices.Equal(got, slices.Sorted(slices.Values(both))) {
		t.Errorf("the directories are %q, want %q", got, both)
	}
}
