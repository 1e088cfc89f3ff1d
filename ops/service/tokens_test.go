package service

import (
	"bytes"
	"errors"
	"sync"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
	"postraft/ops/tables/opresult"
)

// TestTokens_RewriteCannotBeRaced ensures that no rewrite of a token gives back a right that somebody has taken away meanwhile.
func TestTokens_RewriteCannotBeRaced(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		ctx := t.Context()
		node := opstest.NewNode(t, nil)
		rival := newService(node.Node).Session(auth.Operator())
		edit := func(s *Session, name string, change api.TokenChange) error {
			_, err := s.EditToken(ctx, name, change)
			return err
		}
		rewrites := map[string]func(s *Session, name string) error{
			"edit":       func(s *Session, name string) error { return edit(s, name, api.TokenChange{Tables: &[]string{"t"}}) },
			"delegation": func(s *Session, name string) error { return s.EndDelegations(ctx, []string{name + ".test"}) },
		}
		withdrawals := map[string]func(name string) error{
			"revoked":   func(name string) error { return rival.RevokeToken(ctx, name) },
			"read-only": func(name string) error { return edit(rival, name, api.TokenChange{Write: new(false)}) },
		}

		for rewriteName, rewrite := range rewrites {
			for withdrawalName, withdraw := range withdrawals {
				name := rewriteName + "-" + withdrawalName
				token := api.Token{Name: name, Write: true, Domains: []string{name + ".test", "other.test"}}
				if _, err := rival.CreateToken(ctx, token); err != nil {
					t.Fatal(err)
				}
				stored := func() []byte { return node.Item(dict.TokenTable, []byte(name)).Current().Value }
				var want []byte
				getInFirst := sync.OnceValue(func() error {
					err := withdraw(name)
					want = stored()
					return err
				})
				session := newService(node.Node, func(*inspection) error { return getInFirst() }).Session(auth.Operator())
				if err := rewrite(session, name); !errors.Is(err, opresult.ErrChanged) || !bytes.Equal(stored(), want) {
					t.Errorf("%s: got %v, and the token is %s, want %s", name, err, stored(), want)
				}
			}
		}
	})
}

// TestTokens_EditOnCondition ensures that the condition gets the stored token, and that a token which it rejects stays as it is.
func TestTokens_EditOnCondition(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		session := newService(opstest.NewNode(t, nil).Node).Session(auth.Operator())
		if _, err := session.CreateToken(t.Context(), api.Token{Name: "ben"}); err != nil {
			t.Fatal(err)
		}
		isReadOnly := func(token api.Token) bool { return !token.Write }
		if _, err := session.EditTokenIf(t.Context(), "ben", api.TokenChange{Write: new(true)}, isReadOnly); err != nil {
			t.Fatal(err)
		}
		_, err := session.EditTokenIf(t.Context(), "ben", api.TokenChange{Admin: new(true)}, isReadOnly)
		if !errors.Is(err, opresult.ErrChanged) {
			t.Errorf("the edit of a changed token: %v", err)
		}
		if tokens, err := session.Tokens(); err != nil || tokens[0].Admin {
			t.Errorf("the tokens are %+v, %v", tokens, err)
		}
	})
}
