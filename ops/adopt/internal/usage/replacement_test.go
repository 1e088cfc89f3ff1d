package usage

import (
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
)

// TestWithAvailableType ensures that a lost type of database is replaced by the site's default, or else by one that Postfix has.
func TestWithAvailableType(t *testing.T) {
	for preferred, want := range map[string]string{"cdb": "cdb", "hash": "lmdb"} {
		settings := adopttest.Settings(t, "default_database_type = "+preferred)
		settings.Types = []string{"cdb", "cidr", "lmdb"}
		if got := WithAvailableType(settings, dict.Name{Type: "btree", Map: "/t"}); got.Type != want {
			t.Errorf("with the default %s: %s", preferred, got)
		}
	}
}

// These are the things that can replace a table in one use.
const (
	raftTable     = "proxy:raft:"
	mirrorForAll  = "a mirror"
	mirrorForOne  = "proxy:raft:, and a mirror for one program"
	noReplacement = "nothing"
)

func replacementOf(u *Use) string {
	switch {
	case u.StaysBecause != "":
		return noReplacement
	case u.NamesMirror():
		return mirrorForAll
	case u.IsMirrored():
		return mirrorForOne
	default:
		return raftTable
	}
}

// TestScanner_Replacements ensures that a replacement suits every program that reads the table.
func TestScanner_Replacements(t *testing.T) {
	const ownProxymap = "service smtp inet n - n - - smtpd -o proxymap_service_name=other"
	for _, test := range []struct {
		config []string
		want   string
	}{
		{config: []string{"transport_maps = hash:/t"}, want: raftTable},
		{config: []string{"debug_peer_list = hash:/t"}, want: mirrorForAll},
		{config: []string{"smtp/inet/alias_maps = hash:/t"}, want: raftTable},
		{config: []string{"alias_maps = hash:/t"}, want: mirrorForOne},
		{config: []string{"alias_maps = hash:/t", "debug_peer_list = $alias_maps"}, want: mirrorForAll},
		{config: []string{"alias_maps = mysql:/t"}, want: noReplacement},
		{config: []string{"tls_server_sni_maps = hash:/t"}, want: noReplacement},
		{config: []string{"transport_maps = proxy:unionmap:{hash:/t}"}, want: noReplacement},
		{config: []string{"smtpd_client_restrictions = check_client_access hash:/t", ownProxymap}, want: noReplacement},
	} {
		use := scan(t, test.config...)[0].Uses[0]
		adopttest.WantEqual(t, strings.Join(test.config, "; "), replacementOf(use), test.want)
	}
}

// TestScanner_NoMirrors ensures that a table stays where it would need a forbidden mirror, and that the operator learns why.
func TestScanner_NoMirrors(t *testing.T) {
	host := adopttest.Host(t, noRecord, "debug_peer_list = hash:/t")

	use := Scanner{Host: host, WhyNoMirrors: "they are off"}.Scan(host.Settings)[0].Uses[0]

	adopttest.WantEqual(t, "the replacement", replacementOf(use), noReplacement)
	adopttest.WantEqual(t, "RequiresMirror", use.RequiresMirror, true)
	adopttest.WantEqual(t, "Help", use.Help, "it needs a mirror, but they are off")
}

// TestScanner_VirtualDaemon ensures that virtual(8) gets a mirror only if it may have mail to deliver.
func TestScanner_VirtualDaemon(t *testing.T) {
	for name, test := range map[string]struct {
		virtual bool
		record  string
		want    string
	}{
		"idle":                       {virtual: false, want: raftTable},
		"named in a transport table": {virtual: true, want: mirrorForOne},
		"given a mirror earlier":     {virtual: false, record: `set "virtual/unix/virtual_mailbox_maps" "hash:/m/t"`, want: mirrorForOne},
	} {
		host := adopttest.Host(t, test.record, "virtual_mailbox_maps = hash:/t", "virtual_transport = lmtp", "service lmtp unix - - n - - lmtp")
		host.IsVirtualInUse = test.virtual
		use := Scanner{Host: host, AllowMirrors: true}.Scan(host.Settings).Named("hash:/t").Uses[0]
		adopttest.WantEqual(t, name, replacementOf(use), test.want)
	}
}
