package migration

import (
	"testing"

	"postraft/ops/postfix/cfedit"
)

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
