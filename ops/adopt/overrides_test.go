package adopt

import (
	"context"
	"maps"
	"strings"
	"testing"

	"postraft/ops/internal/postfix/lagfilter"
)

// TestSteps_Mirrors ensures that exactly the programs that need a mirror get one, and that a stamp is added only to a list.
func TestSteps_Mirrors(t *testing.T) {
	t.Parallel()
	const (
		table   = "texthash:$config_directory/t"
		raft    = "proxy:raft:t"
		stamped = "STAMP,MIRROR"
	)
	for name, test := range map[string]struct {
		mainCF   string
		masterCF string
		want     map[string]string
	}{
		"each virtual service, and the filter that it has": {
			mainCF:   "boxes = " + table + "\nother = static:x/\nvirtual_mailbox_maps = $boxes $other",
			masterCF: "virtual unix - n n - - virtual\nslow unix - n n - 1 virtual -o virtual_delivery_status_filter=static:own",
			want: map[string]string{
				"boxes":                                    raft,
				"virtual/unix/virtual_mailbox_maps":        stamped + ",$other",
				"slow/unix/virtual_mailbox_maps":           stamped + ",$other",
				"virtual_delivery_status_filter":           "$default_delivery_status_filter, " + lagfilter.ForMailboxes,
				"slow/unix/virtual_delivery_status_filter": "static:own, " + lagfilter.ForMailboxes,
			},
		},
		"aliases in a unionmap": {
			mainCF:   "alias_maps = unionmap:{" + table + ",static:x}\nlocal_delivery_status_filter =",
			masterCF: "local unix - n n - - local",
			want: map[string]string{
				"alias_maps":                   "unionmap:{" + raft + ",static:x}",
				"local/unix/alias_maps":        "unionmap:{MIRROR,static:x}",
				"local_delivery_status_filter": lagfilter.ForAliases("MIRROR", raft),
			},
		},
		"relay domains, and options that no command sees": {
			mainCF:   "relay_domains = a.test " + table,
			masterCF: "2525 inet n - n - - smtpd -o mynetworks=" + table,
			want: map[string]string{
				"relay_domains":        "a.test " + raft,
				"fast_flush_domains":   "a.test," + stamped,
				"2525/inet/mynetworks": raft,
			},
		},
		"no room for a stamp": {
			mainCF: "debug_peer_list = !" + table + "\nsmtpd_command_filter = " + table + "\nshared = " + table +
				"\nsmtpd_milter_maps = $shared\nsmtpd_client_restrictions = check_client_access $shared",
			want: map[string]string{"debug_peer_list": "!MIRROR", "smtpd_command_filter": "MIRROR", "shared": "MIRROR"},
		},
	} {
		g := newGenuine(t, "alias_maps =", test.mainCF)
		g.write("master.cf", "proxymap unix - - n - - proxymap\n"+test.masterCF+"\n")
		g.write("t", "key value\n")
		if got := g.editsWithMirrors(); !maps.Equal(got, test.want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, test.want)
		}
	}
}

// editsWithMirrors returns the values that a migration gives to places. MIRROR and STAMP stand for those of its only table.
func (g *genuine) editsWithMirrors() map[string]string {
	g.t.Helper()
	settings, err := Read(g.t.Context(), g.postfix)
	if err != nil {
		g.t.Fatal(err)
	}
	plan, err := NewPlan(settings, Options{Apply: true, MirrorDir: "/mirrors", Only: []string{"t"}})
	if err != nil {
		g.t.Fatal(err)
	}
	if err := plan.Load(g.t.Context(), g.postfix); err != nil {
		g.t.Fatal(err)
	}
	approveAll := func(context.Context, []string) (read, write func(string) bool, err error) {
		always := func(string) bool { return true }
		return always, always, nil
	}
	steps, err := plan.Steps(g.t.Context(), plan.Shared(), StepsConfig{Approved: approveAll})
	if err != nil || len(plan.Shared()) != 1 {
		g.t.Fatalf("%d tables are migrated: %v", len(plan.Shared()), err)
	}

	shared := plan.Shared()[0]
	shorten := strings.NewReplacer(plan.stampOf(shared), "STAMP", shared.Mirror, "MIRROR")
	values := map[string]string{}
	for _, e := range steps.change.tables {
		values[e.target] = shorten.Replace(e.value)
	}
	return values
}
