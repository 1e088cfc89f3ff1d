package auth_test

import (
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
)

// noUses is the auth.UsesFunc of a cluster without Postfix.
func noUses(string) []catalog.Use { return nil }

// usedBy returns the auth.UsesFunc of a relay that has only the table "logins", in some parameters.
func usedBy(parameters ...string) auth.UsesFunc {
	var uses []catalog.Use
	for _, parameter := range parameters {
		uses = append(uses, catalog.Use{Parameter: parameter})
	}
	return func(table string) []catalog.Use {
		if table != "logins" {
			return nil
		}
		return uses
	}
}

// TestRights_Passwords ensures that only a token which names a table of passwords can read it, or pass that right on.
func TestRights_Passwords(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "staged", opstest.Pairs("[smtp.example.com]", "relay:invented"))
	opstest.Alter(t, node, &fsm.Rename{Table: "staged", To: "logins"})
	uses := usedBy("smtp_sasl_password_maps")
	passwords := []string{"logins", "staged", "sasl_passwd"}
	general := auth.RightsOf(auth.Holder(api.Token{Name: "general", Admin: true}), node, uses)
	named := auth.RightsOf(auth.Holder(api.Token{Name: "named", Admin: true, Tables: passwords}), node, uses)

	_, ordinary, err := general.IssueToken(api.Token{Name: "ordinary", Tables: []string{"virtual"}})
	if err != nil || !general.CanSeeTable("virtual") {
		t.Fatalf("an ordinary table is not accessible: %v", err)
	}
	for _, table := range passwords {
		if general.CanSeeTable(table) || general.Require(auth.ReadTable, table) == nil || !named.CanSeeTable(table) {
			t.Errorf("the wrong token sees %s", table)
		}
		wanted := api.Token{Name: "wanted", Tables: []string{table}}
		if _, _, err := general.IssueToken(wanted); !api.HasKind(err, api.Denied) {
			t.Errorf("a new token for %s: got %v, want a denial", table, err)
		}
		if _, err := general.EditToken(ordinary, api.TokenChange{Tables: &wanted.Tables}); !api.HasKind(err, api.Denied) {
			t.Errorf("an edited token for %s: got %v, want a denial", table, err)
		}
		_, stored, err := named.IssueToken(wanted)
		if err != nil || !general.MayRevoke(stored) {
			t.Errorf("a token for %s cannot be created and revoked: %v", table, err)
		}
	}
}

// TestRights_PasswordsWithSecondUse ensures that a token counts as restricted only if a trace could look up a password.
func TestRights_PasswordsWithSecondUse(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "logins", opstest.Pairs("[smtp.example.com]", "relay:invented"))
	for second, want := range map[string]bool{"transport_maps": true, "lmtp_sasl_password_maps": false, "my_variable": false} {
		rights := auth.RightsOf(auth.Holder(api.Token{Name: "general"}), node, usedBy("smtp_sasl_password_maps", second))
		if got := rights.IsRestricted(); got != want {
			t.Errorf("with %s: got %t", second, got)
		}
	}
}
