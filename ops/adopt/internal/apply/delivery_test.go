package apply

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// TestCompareWith ensures that a migration fails if virtual(8) gets mail and can no longer read its mailboxes, and only then.
func TestCompareWith(t *testing.T) {
	model := func(mailboxes, transports string) *deliveryModel {
		config := conf.Load(conf.Source{
			Dir: "/nonexistent",
			Parameters: map[string]string{
				"virtual_mailbox_maps": mailboxes,
				"virtual_mailbox_base": "/var/mail",
				"virtual_uid_maps":     "static:5000",
				"transport_maps":       transports,
			},
			MasterCF: "rewrite unix - - n - - trivial-rewrite\nvirtual unix - n n - - virtual\n",
		})
		return &deliveryModel{setup: mta.Setup{Config: config}}
	}
	const (
		file = "static:box/"
		raft = "proxy:raft:boxes"
	)
	for _, transports := range []string{"inline:{example.org=virtual:}", "tcp:localhost:1"} {
		err := model(raft, transports).compareWith(t.Context(), model(file, transports))
		adopttest.WantError(t, transports, err, "virtual/unix would hold mail")
		adopttest.Must(t, model(raft, transports).compareWith(t.Context(), model(raft, transports)))
	}
	const elsewhere = "inline:{example.org=smtp:}"
	adopttest.Must(t, model(raft, elsewhere).compareWith(t.Context(), model(file, elsewhere)))
}
