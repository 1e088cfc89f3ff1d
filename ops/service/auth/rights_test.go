package auth_test

import (
	"testing"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
)

func TestRights_Require(t *testing.T) {
	node := opstest.NewNode(t, nil)
	writer := auth.Holder(api.Token{Name: "writer", Write: true, Tables: []string{"a"}})
	delegate := auth.Holder(api.Token{Name: "delegate", Write: true, Manage: true, Domains: []string{"example.com"}})
	reader := auth.Holder(api.Token{Name: "reader", Admin: true})
	for _, c := range []struct {
		caller    auth.Caller
		right     auth.Right
		table     string
		isAllowed bool
	}{
		{caller: auth.Caller{}, right: auth.Authenticated},
		{caller: auth.Operator(), right: auth.OperatorOnly, isAllowed: true},
		{caller: reader, right: auth.OperatorOnly},
		{caller: reader, right: auth.ManageTokens, isAllowed: true},
		{caller: reader, right: auth.ReadTable, table: "b", isAllowed: true},
		{caller: reader, right: auth.ReadTable, table: dict.TokenTable},
		{caller: reader, right: auth.WriteTable, table: "b"},
		{caller: writer, right: auth.WriteTable, table: "a", isAllowed: true},
		{caller: writer, right: auth.ReadTable, table: "b"},
		{caller: writer, right: auth.ManageTokens},
		{caller: writer, right: auth.ManageTables, table: "a"},
		{caller: delegate, right: auth.ManageTables, table: "a"},
	} {
		if err := auth.RightsOf(c.caller, node, noUses).Require(c.right, c.table); (err == nil) != c.isAllowed {
			t.Errorf("%s needs right %d for table %q: %v", c.caller.Name(), c.right, c.table, err)
		}
	}

	for key, want := range map[string]bool{"Ann@Example.COM": true, "ann@sub.example.com": false, "ann@example.com.evil": false} {
		if got := auth.RightsOf(delegate, node, noUses).CanSeeKey("a", []byte(key)); got != want {
			t.Errorf("a delegate of example.com sees %s: %t", key, got)
		}
	}
}

// TestRights_RequireWithinOwnRights ensures that no token can hand out more than it has.
func TestRights_RequireWithinOwnRights(t *testing.T) {
	domains := []string{"a.test", "b.test"}
	rights := auth.RightsOf(auth.Holder(api.Token{Name: "own", Admin: true, Domains: domains}), opstest.NewNode(t, nil), noUses)
	if err := rights.RequireWithinOwnRights(api.Token{Domains: domains[:1], Tables: []string{"t"}}); err != nil {
		t.Errorf("a narrower token: %v", err)
	}
	for _, wider := range []api.Token{{}, {Domains: []string{"c.test"}}, {Domains: domains, Write: true}, {Domains: domains, Manage: true}} {
		if err := rights.RequireWithinOwnRights(wider); !api.HasKind(err, api.Denied) {
			t.Errorf("%+v: %v", wider, err)
		}
	}
}
