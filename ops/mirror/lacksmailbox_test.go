package mirror

import (
	"cmp"
	"testing"

	"postraft/dict/stale"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// scriptedStaleness implements Staleness. Its zero value says that all tables are current.
type scriptedStaleness struct {
	staleTable  string
	deferredKey string
}

func (s scriptedStaleness) Of(table string) (api.StaleTable, bool) {
	return api.StaleTable{Table: table}, table == s.staleTable
}

func (s scriptedStaleness) CheckMiss(_ string, miss stale.Miss) error {
	if string(miss.Key) == s.deferredKey {
		return stale.ErrUnknownRecipient
	}
	return nil
}

// TestSet_LacksMailbox ensures that a message bounces only if its recipient certainly does not exist.
func TestSet_LacksMailbox(t *testing.T) {
	dir := hosttest.PostfixConfig(t, "recipient_delimiter = -\n", "virtual unix - n n - - virtual\nlocal unix - n n - - local\n")
	postfix := &mta.Host{}
	postfix.Configure(mta.Settings{ConfigDir: dir})
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "boxes", opstest.Pairs("ann@a.test", "ann/"))
	opstest.Import(t, node, "lagging", opstest.Pairs("dev-team", "ann"))
	opstest.Import(t, node, "unmirrored", opstest.Pairs("dev-team", "ann"))

	for name, test := range map[string]struct {
		table     string
		address   string
		configDir string
		staleness scriptedStaleness
		want      bool
	}{
		"unknown recipient":  {table: "boxes", address: "bob@a.test", want: true},
		"new mailbox":        {table: "boxes", address: "ann@a.test"},
		"stale table":        {table: "boxes", address: "bob@a.test", staleness: scriptedStaleness{staleTable: "boxes"}},
		"stale aliases":      {table: "boxes", address: "bob@a.test", staleness: scriptedStaleness{deferredKey: "@a.test"}},
		"missing table":      {table: "dropped", address: "bob@a.test"},
		"no main.cf":         {table: "boxes", address: "bob@a.test", configDir: t.TempDir()},
		"unknown local user": {table: "lagging", address: "ops", want: true},
		"new extended alias": {table: "lagging", address: "dev"},
		"no lagging mirror":  {table: "unmirrored", address: "dev", want: true},
		"local, no main.cf":  {table: "lagging", address: "ops", configDir: t.TempDir()},
	} {
		// The Set does not run, so its mirror lags.
		set := NewSet(SetConfig{Settings: Settings{Mirrors: []Definition{{Table: "lagging"}}}, Postfix: postfix})
		set.Attach(node, nil, test.staleness)
		if got := set.LacksMailbox(cmp.Or(test.configDir, dir), test.table, test.address); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
