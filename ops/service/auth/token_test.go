package auth_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

func decode(t *testing.T, value []byte) api.Token {
	t.Helper()
	token, err := auth.DecodeToken(value)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// TestRights_IssueToken ensures that a new token is valid, and has neither more rights nor a longer life than its issuer.
func TestRights_IssueToken(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		own := []string{"t"}
		issuer := s.holder(api.Token{Name: "boss", Admin: true, Write: true, Manage: true, Tables: own, Expires: end})
		for _, test := range []struct {
			token api.Token
			want  api.Kind
		}{
			{token: api.Token{Name: "equal", Tables: own, Write: true, Manage: true, Expires: end}, want: allowed},
			{token: api.Token{Name: "later", Tables: own, Expires: end.Add(time.Second)}, want: api.Denied},
			{token: api.Token{Name: "all-tables"}, want: api.Denied},
			{token: api.Token{Name: "more-tables", Tables: []string{"t", "u"}}, want: api.Denied},
			{token: api.Token{Name: "a:colon", Tables: own}, want: api.BadData},
			{token: api.Token{Name: strings.Repeat("n", 129), Tables: own}, want: api.BadData},
			{token: api.Token{Name: "wildcard", Tables: own, Domains: []string{"*.a.test"}}, want: api.Usage},
			{token: api.Token{Name: "reading-manager", Tables: own, Manage: true}, want: api.Usage},
			{token: api.Token{Name: "domain-manager", Tables: own, Manage: true, Write: true, Domains: []string{"a.test"}}, want: api.Usage},
		} {
			_, _, err := issuer.IssueToken(test.token)
			wantKind(t, test.token.Name, err, test.want)
		}
		for _, invalid := range []api.Token{{Name: "n", Tables: []string{"no/name"}}, {Name: "n", Expires: end.AddDate(9000, 0, 0)}} {
			if _, _, err := s.operator().IssueToken(invalid); err == nil {
				t.Errorf("%+v was issued", invalid)
			}
		}

		earlier := end.Add(-time.Hour)
		for requested, granted := range map[time.Time]time.Time{{}: end, earlier: earlier} {
			token := api.Token{Name: "desk", Tables: own, Domains: []string{"A.Test"}, Write: true, Admin: true, By: "forged", Expires: requested}
			_, value, err := issuer.IssueToken(token)
			wantKind(t, "a narrower token", err, allowed)
			token.Domains = []string{"a.test"}
			token.By = "boss"
			token.Created = time.Now().UTC().Truncate(time.Second)
			token.Expires = granted
			if got := decode(t, value); !reflect.DeepEqual(got, token) {
				t.Errorf("stored %+v, want %+v", got, token)
			}
		}
	})
}

// TestRights_EditToken ensures that an edit obeys the same limits as a new token.
func TestRights_EditToken(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		editor := s.holder(api.Token{Name: "boss", Admin: true, Domains: []string{"a.test", "b.test"}, Expires: end})
		_, value := s.issue(api.Token{Name: "desk", Domains: []string{"a.test"}, Expires: end})
		for name, test := range map[string]struct {
			change api.TokenChange
			want   api.Kind
		}{
			"an own domain":  {change: api.TokenChange{Domains: &[]string{"B.test"}}, want: allowed},
			"all domains":    {change: api.TokenChange{Domains: &[]string{}}, want: api.Denied},
			"not a domain":   {change: api.TokenChange{Domains: &[]string{"@a.test"}}, want: api.Usage},
			"write":          {change: api.TokenChange{Write: new(true)}, want: api.Denied},
			"no expiry":      {change: api.TokenChange{Expires: new(api.NeverExpires)}, want: api.Denied},
			"a later expiry": {change: api.TokenChange{Expires: new("2030-01-01T00:00:01Z")}, want: api.Denied},
			"not a time":     {change: api.TokenChange{Expires: new("soon")}, want: api.Usage},
		} {
			_, err := editor.EditToken(value, test.change)
			wantKind(t, name, err, test.want)
		}
	})
}

// TestToken_StoredForm ensures that the hash and the ID stay as other releases compute them. A release that knows no domains must
// not recognize the hash of a token that has some.
func TestToken_StoredForm(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		for suffix, domains := range map[string][]string{"": nil, "d": {"a.test"}} {
			secret, value := s.issue(api.Token{Name: "desk", Domains: domains})
			var stored struct{ Hash []byte }
			hash := sha256.Sum256([]byte(secret))
			if err := json.Unmarshal(value, &stored); err != nil || string(stored.Hash) != string(hash[:])+suffix {
				t.Errorf("stored %s, %v", value, err)
			}
			id := sha256.Sum256(hash[:])
			if got := auth.IDOfToken(value); string(got) != hex.EncodeToString(id[:8]) {
				t.Errorf("the ID is %s", got)
			}
		}
	})
}

// TestToken_Damaged ensures that a damaged token has no identity and cannot be edited.
func TestToken_Damaged(t *testing.T) {
	operator := auth.RightsOf(auth.Operator(), tables.Node{}, noUses)
	hash := base64.StdEncoding.EncodeToString(make([]byte, sha256.Size))
	for _, value := range []string{"{", `{"name":"n","hash":"AAAA"}`, `{"name":"n","domains":1,"hash":"` + hash + `"}`} {
		_, err := operator.EditToken([]byte(value), api.TokenChange{})
		wantKind(t, value, err, api.BadData)
		if id := auth.IDOfToken([]byte(value)); id != "" {
			t.Errorf("%s has the ID %s", value, id)
		}
	}
}

// TestRights_MayRevoke ensures that a token revokes only what it could have issued, and an operator everything that exists.
func TestRights_MayRevoke(t *testing.T) {
	operator := auth.RightsOf(auth.Operator(), tables.Node{}, noUses)
	reader := auth.RightsOf(auth.Holder(api.Token{Admin: true}), tables.Node{}, noUses)
	for value, want := range map[string]bool{`{"write":false}`: true, `{"write":true}`: false, "{": false} {
		if !operator.MayRevoke([]byte(value)) || reader.MayRevoke([]byte(value)) != want {
			t.Errorf("%s: want true for an operator, and %t for a read-only token", value, want)
		}
	}
	if operator.MayRevoke(nil) || reader.MayRevoke(nil) {
		t.Error("a missing token may be revoked")
	}
}

// TestWithoutDomains ensures that a token keeps its secret when it loses a domain, and never gets all keys by losing the last one.
func TestWithoutDomains(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		secret, value := s.issue(api.Token{Name: "desk", Domains: []string{"a.test", "b.test"}})
		reduced, err := auth.WithoutDomains(value, func(domain string) bool { return domain == "a.test" })
		wantKind(t, "removing one domain", err, allowed)
		s.store("desk", reduced)
		if domains := s.callerOf(secret).Domains(); !slices.Equal(domains, []string{"b.test"}) {
			t.Errorf("the domains are %q", domains)
		}
		all := func(string) bool { return true }
		if left, err := auth.WithoutDomains(value, all); left != nil || err != nil {
			t.Errorf("without any domain: %s, %v", left, err)
		}
		_, err = auth.WithoutDomains([]byte("{"), all)
		wantKind(t, "a damaged token", err, api.BadData)
	})
}
