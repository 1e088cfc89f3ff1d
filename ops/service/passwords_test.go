package service_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestStatus_HidesPasswords ensures that a token learns of a fault in a table of passwords, but not its cause, which may quote an entry.
func TestStatus_HidesPasswords(t *testing.T) {
	t.Parallel()
	config := newSite(t, "\nsmtp_sasl_password_maps = proxy:raft:logins\n").config
	config.Status = func() api.Status {
		var status api.Status
		status.AddWarning(api.Warning{Kind: api.WarnTask, Table: "logins", Text: "the import fails", Cause: "relay:invented is invalid"})
		return status
	}
	svc := service.New(config)

	for _, caller := range []auth.Caller{auth.Operator(), auth.Holder(api.Token{Name: "monitor"})} {
		status, err := svc.Session(caller).Health()
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Join(status.Warnings, "\n")
		if !strings.Contains(text, "the import fails") || strings.Contains(text, "invented") != caller.HasAllRights() {
			t.Errorf("%q sees: %s", caller.Name(), text)
		}
	}
}

// TestSaveSnapshot_RecordsUses ensures that a snapshot file says which table holds passwords, because an export has no agent to ask.
func TestSaveSnapshot_RecordsUses(t *testing.T) {
	t.Parallel()
	config := newSite(t, "\nsmtp_sasl_password_maps = unionmap:{proxy:raft:logins}\n").config
	opstest.Import(t, tables.Node{Node: config.Node}, "logins", opstest.Pairs("[relay.example]", "user:invented"))

	var file bytes.Buffer
	if err := service.New(config).SaveSnapshot(t.Context(), &file); err != nil {
		t.Fatal(err)
	}
	snapshot, err := fsm.ReadSnapshot(&file)
	if err != nil {
		t.Fatal(err)
	}
	if got := snapshot.UsedBy["logins"]; !slices.Equal(got, []string{"smtp_sasl_password_maps"}) {
		t.Errorf("the table is used by %q", got)
	}
}
