package migration

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/api"
	"postraft/ops/postfix/cfedit"
)

// TestDescribeLostMirror ensures that mail counts as deferred exactly if Postfix cannot open the mirror.
func TestDescribeLostMirror(t *testing.T) {
	for _, test := range []struct {
		tableType string
		file      string // the only one that exists
		want      api.Impact
	}{
		{tableType: "regexp", file: "mirror", want: api.ImpactRejected},
		{tableType: "regexp", file: "other", want: api.ImpactDeferred},
		{tableType: "hash", file: "mirror.db", want: api.ImpactRejected},
		{tableType: "hash", file: "mirror", want: api.ImpactDeferred},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, test.file), nil, 0o600); err != nil {
			t.Fatal(err)
		}

		got := describeLostMirror(test.tableType+":"+filepath.Join(dir, "mirror"), "table")

		if got.Impact != test.want {
			t.Errorf("%s with the file %s: got %+v, want the impact %s", test.tableType, test.file, got, test.want)
		}
	}
}

// TestCompare_Overrides ensures that only a table which is missing from a copy of the list in main.cf is reported.
func TestCompare_Overrides(t *testing.T) {
	record := &Record{Mirrors: map[string]string{"hash:/m/aliases": "aliases"}}
	for aliasMaps, want := range map[string]int{
		"proxy:raft:aliases nis:mail.aliases":       0,
		"proxy:raft:aliases hash:/lists":            1,
		"proxy:raft:aliases proxy:raft:more":        1,
		"unionmap:{proxy:raft:aliases,hash:/lists}": 1,
		"hash:/other": 0,
	} {
		parameters := map[string]string{"local_transport": "local:mx", "alias_maps": aliasMaps}
		live := Live{
			Parameter:        func(name string) string { return parameters[name] },
			Master:           cfedit.ParseMaster([]byte("local unix - n n - - local -o alias_maps=hash:/m/aliases,nis:mail.aliases\n")),
			Mirrors:          record.Mirrors,
			UsesAgentSockets: true,
		}
		if got := Compare(record, live); len(got) != want {
			t.Errorf("%s: %v, want %d differences", aliasMaps, got, want)
		}
	}
}
