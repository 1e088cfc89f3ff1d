package apply

import (
	"reflect"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
)

// These tests cover what protects the processes of a running Postfix while its configuration changes.

// TestMigrationNeedsDrain ensures that a migration waits for running sessions only if they can lose a table. A process keeps a file that
// it has opened, but a table with proxy: stops working once the configuration no longer names it.
func TestMigrationNeedsDrain(t *testing.T) {
	for name, test := range map[string]struct {
		mainCF string
		want   bool
	}{
		"a proxied file is replaced":             {mainCF: "transport_maps = proxy:hash:/new", want: true},
		"a mirror replaces a raft table":         {mainCF: "debug_peer_list = proxy:raft:existing", want: true},
		"an open file is replaced":               {mainCF: "transport_maps = hash:/new", want: false},
		"an open cache is replaced":              {mainCF: "address_verify_map = btree:/cache", want: false},
		"a raft table stays":                     {mainCF: "transport_maps = proxy:raft:existing", want: false},
		"a raft table stays beside a new mirror": {mainCF: "alias_maps = proxy:raft:existing", want: false},
		"a proxied table is not migrated":        {mainCF: "transport_maps = proxy:nis:routes", want: false},
	} {
		t.Run(name, func(t *testing.T) {
			got := migrationNeedsDrain(planFor(t, test.mainCF))
			adopttest.WantEqual(t, "removes a table in use", got, test.want)
		})
	}
}

// TestEarlyEdits ensures that only the override of a delivery agent's recipients is set before main.cf changes. A new process reads main.cf
// at once, but gets its overrides from master.cf only after a reload.
func TestEarlyEdits(t *testing.T) {
	inMainCF := diff.Edit{Target: "virtual_mailbox_maps"}
	otherOverride := diff.Edit{Target: "virtual/unix/virtual_uid_maps"}
	newOverride := diff.Edit{Target: "virtual/unix/virtual_mailbox_maps", Value: "hash:/mirrors/boxes"}
	removedOverride := diff.Edit{Target: "virtual/unix/virtual_mailbox_maps", IsGone: true}

	got := deliveryAgentOverrides(adopttest.Settings(t), &diff.Change{Tables: []diff.Edit{inMainCF, otherOverride, newOverride, removedOverride}})

	if want := []diff.Edit{newOverride}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
