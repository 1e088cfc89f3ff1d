package service_test

import (
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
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
