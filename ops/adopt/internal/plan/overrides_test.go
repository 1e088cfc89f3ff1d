package plan

import (
	"maps"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/postfix/stamp"
)

// TestWanted_Mirrors ensures that exactly the programs that need a mirror get one, and that a stamp is added only to a list.
func TestWanted_Mirrors(t *testing.T) {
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
				"virtual_delivery_status_filter":           "$default_delivery_status_filter, " + lagfilter.ForMailboxTable("t"),
				"slow/unix/virtual_delivery_status_filter": "static:own, " + lagfilter.ForMailboxTable("t"),
			},
		},
		"the filter of version 1.3": {
			mainCF: "virtual_mailbox_maps = " + table + "\nvirtual_delivery_status_filter = static:own, " +
				"pipemap:{regexp:$config_directory/postraft-lag.regexp,static:{4.1.1 unknown user; the mirror may be out of date}}",
			masterCF: "virtual unix - n n - - virtual",
			want: map[string]string{
				"virtual_mailbox_maps":              raft,
				"virtual/unix/virtual_mailbox_maps": stamped,
				"virtual_delivery_status_filter":    "static:own, " + lagfilter.ForMailboxTable("t"),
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
		"body checks beside header checks": {
			mainCF: "header_checks = static:DUNNO\nbody_checks = " + table,
			want:   map[string]string{"body_checks": "MIRROR", "nested_header_checks": "STAMP, $header_checks"},
		},
		"body checks alone": {
			mainCF: "body_checks = " + table,
			want:   map[string]string{"body_checks": "pipemap:{inline:{stamp=stamp},STAMP},MIRROR"},
		},
		"header checks": {
			mainCF: "header_checks = " + table,
			want:   map[string]string{"header_checks": "pipemap:{inline:{stamp=stamp},STAMP},MIRROR"},
		},
		"no room for a stamp": {
			mainCF: "debug_peer_list = !" + table + "\nsmtpd_command_filter = " + table + "\nshared = " + table +
				"\nsmtpd_milter_maps = $shared\nsmtpd_client_restrictions = check_client_access $shared",
			want: map[string]string{"debug_peer_list": "!MIRROR", "smtpd_command_filter": "MIRROR", "shared": "MIRROR"},
		},
	} {
		g := adopttest.NewPostfix(t, "alias_maps =", test.mainCF)
		g.Write("master.cf", "proxymap unix - - n - - proxymap\n"+test.masterCF+"\n")
		g.Write("t", "key value\n")
		if got := wantedWithMirrors(t, g); !maps.Equal(got, test.want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, test.want)
		}
	}
}

// wantedWithMirrors returns the values that a migration changes. MIRROR and STAMP stand for those of its only table.
func wantedWithMirrors(t *testing.T, postfix *adopttest.Postfix) map[string]string {
	t.Helper()
	host := postfix.Host()
	adopttest.AddAgent(t, host)
	p, err := ForApply(host, Options{MirrorDir: "/mirrors", Only: []string{"t"}})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Load(t.Context(), postfix.Run); err != nil || len(p.Shared()) != 1 {
		t.Fatalf("%d tables are migrated: %v", len(p.Shared()), err)
	}

	shared := p.Shared()[0]
	shorten := strings.NewReplacer(p.ReloadStampOf(shared), "STAMP", shared.Mirror, "MIRROR")
	changed := map[string]string{}
	for name, value := range p.Wanted(p.Shared()).Values {
		isForRestartStamp := name == stamp.RestartClass || name == stamp.ClassesParameter // See restartstamp_test.go.
		if value != host.Settings.Parameter(name).Raw && !isForRestartStamp {
			changed[name] = shorten.Replace(value)
		}
	}
	return changed
}
