package service

import (
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestTenant_BothValuesCount ensures that a token for a domain cannot change the alias of a local user who has the name of that domain,
// whether the alias is the permanent value of the entry or the temporary one.
func TestTenant_BothValuesCount(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		s := newService(node.Node)
		token := api.Token{Name: "owner", Write: true, Domains: []string{"john.li"}}
		secret, err := s.Session(auth.Operator()).CreateToken(t.Context(), token)
		if err != nil {
			t.Fatal(err)
		}
		owner, err := s.Authenticate(t.Context(), secret)
		if err != nil {
			t.Fatal(err)
		}
		write := func(value string, expires time.Time) *tables.WriteEntry {
			return &tables.WriteEntry{Table: "t", Key: []byte("john.li"), Value: []byte(value), Details: tables.Details{Expires: expires}}
		}

		const alias = "john@store.test"
		later := time.Now().Add(time.Hour)
		for _, test := range []struct {
			permanent string
			temporary string
			isDenied  bool
		}{
			{permanent: "REJECT", temporary: "DUNNO"},
			{permanent: alias, temporary: "DUNNO", isDenied: true},
			{permanent: "REJECT", temporary: alias, isDenied: true},
		} {
			for name, change := range map[string]*tables.WriteEntry{
				"permanent": write("DEFER", time.Time{}),
				"temporary": write("DEFER", later),
				"deletion":  {Table: "t", Key: []byte("john.li")},
			} {
				opstest.Execute(t, node, write(test.permanent, time.Time{}))
				opstest.Execute(t, node, write(test.temporary, later))
				_, err := s.Session(owner).Submit(t.Context(), change, WriteOptions{})
				if test.isDenied && !api.HasKind(err, api.Denied) || !test.isDenied && err != nil {
					t.Errorf("%s of %+v: got %v", name, test, err)
				}
			}
		}
	})
}
