package adopted

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route/conf"
)

// setupOf returns an instance with the parameters "name=value; ...". DIR in a value stands for a directory.
func setupOf(dir, text string) mta.Setup {
	parameters := map[string]string{"myhostname": "mx.example.com"}
	for setting := range strings.SplitSeq(strings.ReplaceAll(text, "DIR", dir), "; ") {
		name, value, _ := strings.Cut(setting, "=")
		parameters[name] = value
	}
	return mta.Setup{Config: conf.Load(conf.Source{Parameters: parameters})}
}

// TestPeers ensures that a local file is reported where a relay for the same domains has a raft table, and that relays which differ on
// purpose stay quiet.
func TestPeers(t *testing.T) {
	const (
		hosted   = "virtual_alias_domains=example.com; "
		shared   = "virtual_alias_maps=proxy:raft:virtual"
		local    = "virtual_alias_maps=hash:DIR/virtual"
		routes   = "; transport_maps=proxy:raft:transport"
		ownHost  = "mydestination=mx.example.com, localhost.localdomain; "
		database = "virtual_mailbox_domains=proxy:mysql:/etc/postfix/domains.cf; "
	)
	dir := t.TempDir()
	for name, text := range map[string]string{"virtual": "example.com x\n", "other": "other.example x\nroot ann@example.com\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	tables := func(string) *fsm.Table { return fsm.DraftTable(pairs("example.com=x"), dict.TypeHash, dict.Settings{}) }

	for name, test := range map[string]struct {
		own, peer string
		excepted  string
		want      string // the raft tables
	}{
		"never migrated": {own: hosted + local + "; transport_maps=lmdb:/transport", peer: hosted + shared + routes, want: "transport virtual"},
		"renamed table":  {own: hosted + local, peer: hosted + "virtual_alias_maps=proxy:raft:people", want: "people"},
		"domains in SQL": {own: database + local, peer: database + shared, want: "virtual"},
		"one is left":    {own: hosted + local + routes, peer: hosted + "virtual_alias_maps=proxy:raft:mx_virtual" + routes, want: "mx_virtual"},
		"domains in the table": {
			own:  "virtual_alias_domains=hash:DIR/virtual; " + local,
			peer: "virtual_alias_domains=proxy:raft:virtual; " + shared,
			want: "virtual",
		},
		"access table": {
			own:  hosted + "smtpd_client_restrictions=check_client_access cidr:/clients",
			peer: hosted + "smtpd_client_restrictions=check_client_access proxy:raft:clients",
			want: "clients",
		},

		"migrated":       {own: hosted + shared, peer: hosted + shared},
		"excepted":       {own: hosted + local, peer: hosted + shared, excepted: "hash:" + dir + "/virtual"},
		"own routes":     {own: hosted + shared + "; transport_maps=hash:/transport", peer: hosted + shared + routes},
		"own raft table": {own: hosted + "virtual_alias_maps=proxy:raft:east hash:/extra", peer: hosted + shared},
		"local on both":  {own: hosted + local, peer: hosted + shared + ", hash:/etc/postfix/virtual"},
		"other domain":   {own: "virtual_alias_domains=example.org; " + local, peer: hosted + shared},
		"backup MX":      {own: "relay_domains=example.com; " + local, peer: hosted + shared},
		"no such table":  {own: hosted, peer: hosted + shared},
		"reads SQL":      {own: hosted + "virtual_alias_maps=mysql:/virtual.cf", peer: hosted + shared},
		"witness":        {own: ownHost + "alias_maps=hash:/etc/aliases", peer: ownHost + "alias_maps=proxy:raft:aliases"},
		"other domains in the table": {
			own:  "virtual_alias_domains=hash:DIR/other; virtual_alias_maps=hash:DIR/other",
			peer: "virtual_alias_domains=proxy:raft:virtual; " + shared,
		},
	} {
		peers := []*site.Member{{Setup: setupOf(dir, test.peer)}}
		var got []string
		for _, u := range newPeerComparer(tables).compare(setupOf(dir, test.own), []string{test.excepted}, peers) {
			got = append(got, u.raftTable)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
