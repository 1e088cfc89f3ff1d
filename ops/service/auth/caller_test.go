package auth_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
)

// abilitiesOf returns the sorted names of all that holds for a caller. The node has a hash table, a cache and a pattern table.
func abilitiesOf(r auth.Rights) string {
	may := func(right auth.Right, table string) bool { return r.Require(right, table) == nil }
	abilities := map[string]bool{
		"anonymous":    r.IsAnonymous(),
		"job":          r.IsJob(),
		"restricted":   r.IsRestricted(),
		"list":         r.RequireReadable() == nil,
		"bad-name":     r.RequireReadable("no/name") == nil,
		"rules":        r.RequireReadable("t", "rules") == nil,
		"hashes":       r.CanSeeTable(dict.TokenTable),
		"own-key":      r.RequireKey("t", []byte("Ann@A.test")) == nil,
		"other-key":    r.RequireKey("t", []byte("ann@b.test")) == nil,
		"cache-key":    r.CanSeeKey("cache", []byte("ann@a.test")),
		"write":        may(auth.WriteSomething, ""),
		"write-t":      may(auth.WriteTable, "t"),
		"write-cache":  may(auth.WriteTable, "cache"),
		"manage":       may(auth.ManageTables, ""),
		"manage-cache": may(auth.ManageTables, "cache"),
	}
	maps.DeleteFunc(abilities, func(_ string, holds bool) bool { return !holds })
	return strings.Join(slices.Sorted(maps.Keys(abilities)), " ")
}

// TestRights_Callers ensures that each kind of caller has exactly its rights.
func TestRights_Callers(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		opstest.Alter(t, s.Node, &fsm.Create{Table: "t", Type: dict.TypeHash})
		opstest.Alter(t, s.Node, &fsm.Create{Table: "cache", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 1}})
		opstest.Alter(t, s.Node, &fsm.Create{Table: "rules", Type: dict.TypePCRE})
		delegate := auth.Holder(api.Token{Write: true, Domains: []string{"a.test"}})
		manager := auth.Holder(api.Token{Write: true, Manage: true, Tables: []string{"t"}})
		for _, test := range []struct {
			caller auth.Caller
			want   string
		}{
			{caller: auth.Caller{}, want: "anonymous"},
			{caller: auth.Job(), want: "cache-key hashes job list manage manage-cache other-key own-key rules write write-cache write-t"},
			{caller: auth.OperatorNamed("ann"), want: "cache-key hashes list manage manage-cache other-key own-key rules write write-cache write-t"},
			{caller: auth.Holder(api.Token{}), want: "cache-key list other-key own-key rules"},
			{caller: auth.Holder(api.Token{Write: true}), want: "cache-key list other-key own-key rules write write-cache write-t"},
			{caller: delegate, want: "cache-key list own-key restricted write write-t"},
			{caller: manager, want: "list manage other-key own-key restricted write write-t"},
		} {
			if got := abilitiesOf(auth.RightsOf(test.caller, s.Node, noUses)); got != test.want {
				t.Errorf("%+v:\n got %s\nwant %s", test.caller, got, test.want)
			}
		}

		// The kind of the error tells a client whether logging in would help.
		anonymous := auth.RightsOf(auth.Caller{}, s.Node, noUses)
		wantKind(t, "an anonymous writer", anonymous.RequireWriter(), api.NoToken)
		wantKind(t, "an anonymous reader", anonymous.RequireKey("t", []byte("k")), api.NoToken)
		wantKind(t, "an operator who writes", s.operator().RequireWriter(), allowed)
	})
}

// TestCaller_IsForeignAddress ensures that no address counts as a delegate's own that can lead to another domain.
func TestCaller_IsForeignAddress(t *testing.T) {
	delegate := auth.Holder(api.Token{Domains: []string{"a.test", "b.test"}})
	for address, want := range map[string]bool{
		"ann@a.test":        false,
		"Ann+tag@B.Test":    false,
		"ann":               true,
		"ann@sub.a.test":    true,
		"ann%c.test@a.test": true,
		"c.test!ann@a.test": true,
		"ann@c.test@a.test": true,
	} {
		if delegate.IsForeignAddress(address) != want || auth.Operator().IsForeignAddress(address) {
			t.Errorf("%s: want %t for a delegate, and false for an operator", address, want)
		}
	}
}
