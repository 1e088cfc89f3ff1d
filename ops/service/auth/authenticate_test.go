package auth_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A tokenStore is a node with tokens, and its verifier.
type tokenStore struct {
	auth.Verifier
	t *testing.T
}

func storeOn(t *testing.T, node *clustertest.Node) tokenStore {
	hasNoLeader := func() bool { return node.LeaderID() == "" }
	logouts := auth.Logouts{}
	verifier := auth.Verifier{
		Node:    tables.Node{Node: node.Node},
		IsStale: hasNoLeader,
		Logouts: func() auth.Logouts { return logouts },
	}
	return tokenStore{t: t, Verifier: verifier}
}

// withStore runs a test with one node on the simulated clock.
func withStore(t *testing.T, test func(*testing.T, tokenStore)) {
	testkit.Simulate(t, func(t *testing.T) { test(t, storeOn(t, clustertest.New(t, 1).Leader())) })
}

func (s tokenStore) operator() auth.Rights { return auth.RightsOf(auth.Operator(), s.Node, noUses) }

func (s tokenStore) holder(token api.Token) auth.Rights {
	return auth.RightsOf(auth.Holder(token), s.Node, noUses)
}

// issue stores a new token, and returns its secret and the stored value.
func (s tokenStore) issue(token api.Token) (secret string, value []byte) {
	s.t.Helper()
	secret, value, err := s.operator().IssueToken(token)
	if err != nil {
		s.t.Fatal(err)
	}
	s.store(token.Name, value)
	return secret, value
}

func (s tokenStore) store(name string, value []byte) {
	s.t.Helper()
	for _, body := range []fsm.Body{
		&fsm.Create{Table: dict.TokenTable, Type: dict.TypeHash},
		&fsm.Write{Ops: []fsm.Op{{Table: dict.TokenTable, Key: []byte(name), Value: value}}},
	} {
		if _, err := s.Node.Node.Apply(s.t.Context(), &fsm.Command{Body: body}); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s tokenStore) callerOf(secret string) auth.Caller {
	s.t.Helper()
	caller, err := s.Authenticate(s.t.Context(), secret)
	if err != nil {
		s.t.Fatal(err)
	}
	return caller
}

// allowed is the kind that wantKind takes for no error.
const allowed api.Kind = ""

func wantKind(t *testing.T, what string, err error, want api.Kind) {
	t.Helper()
	if want == allowed && err == nil || want != allowed && api.HasKind(err, want) {
		return
	}
	t.Errorf("%s: %v, want the error kind %q", what, err, want)
}

// TestVerifier_Authenticate ensures that only the exact secret of a stored token is accepted, and only until the token expires.
func TestVerifier_Authenticate(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		_, err := s.Authenticate(t.Context(), "desk.SECRET")
		wantKind(t, "before the first token", err, api.NoToken)
		secret, value := s.issue(api.Token{Name: "help.desk", Expires: time.Now().Add(time.Second)})
		other, _ := s.issue(api.Token{Name: "x"})
		s.store("damaged", []byte("{"))
		if caller := s.callerOf(secret); caller.Name() != "help.desk" || caller.HasAllRights() || caller.IsProxied() {
			t.Errorf("the caller is %+v", caller)
		}
		random := strings.TrimPrefix(secret, "help.desk.")
		if strings.Contains(string(value), random) {
			t.Error("the secret is stored")
		}

		for _, wrong := range []string{secret + "A", secret[:len(secret)-1], "x." + random, random, "help.desk.", "damaged.A", "\x00.A"} {
			if caller, err := s.Authenticate(t.Context(), wrong); !errors.Is(err, auth.ErrWrongToken) || !caller.IsAnonymous() {
				t.Errorf("%q: %+v, %v", wrong, caller, err)
			}
		}
		// Only a guess has to be slowed down.
		time.Sleep(2 * time.Second)
		for name, secret := range map[string]string{"no secret": "", "an expired token": secret} {
			if _, err := s.Authenticate(t.Context(), secret); !api.HasKind(err, api.NoToken) || errors.Is(err, auth.ErrWrongToken) {
				t.Errorf("%s: %v", name, err)
			}
		}
		s.callerOf(other)
	})
}

// TestVerifier_Behind ensures that a node rejects no token that it has merely not received yet, unless it has no leader to wait for.
func TestVerifier_Behind(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		disk := &testkit.Disk{}
		defer disk.Heal()
		slow := c.Add(func(cfg *cluster.Config) { cfg.LogFault = disk.Fault })
		slow.WaitReady()
		leader, follower := storeOn(t, c.Leader()), storeOn(t, slow)

		disk.Slow(300 * time.Millisecond)
		known, _ := leader.issue(api.Token{Name: "known"})
		follower.callerOf(known)
		disk.Heal()
		c.Agree()

		for _, n := range c.Nodes[:3] {
			n.Kill()
		}
		follower.IsStale = func() bool { return false }
		_, err := follower.Authenticate(t.Context(), "new.SECRET")
		wantKind(t, "an unknown token while the node cannot catch up", err, api.Retry)

		began := time.Now()
		follower.callerOf(known)
		_, err = follower.Authenticate(t.Context(), "not a name.SECRET")
		wantKind(t, "an impossible name", err, api.NoToken)
		follower.IsStale = func() bool { return true }
		_, err = follower.Authenticate(t.Context(), "new.SECRET")
		wantKind(t, "an unknown token without a leader", err, api.NoToken)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("decisions that need no leader have waited for %v", waited)
		}

		follower.IsStale = func() bool { return time.Since(began) > 0 }
		_, err = follower.Authenticate(t.Context(), "new.SECRET")
		wantKind(t, "an unknown token when the leader is lost during the wait", err, api.NoToken)
	})
}

// TestVerifier_AuthenticatePerson ensures that a person gets the token of the same name, and that only mail addresses ignore case.
func TestVerifier_AuthenticatePerson(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		for _, name := range []string{"kim", "kim@example.com", "KIM@example.com"} {
			s.issue(api.Token{Name: name})
		}
		s.issue(api.Token{Name: "expired", Expires: time.Now().Add(-time.Second)})
		s.store("damaged", []byte("{"))
		for name, want := range map[string]string{"kim": "kim", "Kim@Example.com": "kim@example.com", "KIM@example.com": "KIM@example.com"} {
			if caller, err := s.AuthenticatePerson(t.Context(), name); err != nil || caller.Name() != want || !caller.IsProxied() {
				t.Errorf("%s: %+v, %v", name, caller, err)
			}
		}
		// The lower case of U+212A, the Kelvin sign, is k.
		for _, name := range []string{"Kim", "\u212aim@example.com", "bob@example.com", "expired", "damaged", ""} {
			_, err := s.AuthenticatePerson(t.Context(), name)
			wantKind(t, name, err, api.Denied)
		}
	})
}

// TestVerifier_Reauthenticate ensures that a stream ends with every change of its token's rights, and with the token itself.
func TestVerifier_Reauthenticate(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		delegate := api.Token{Name: "desk", Domains: []string{"a.test", "b.test"}}
		writer := api.Token{Name: "desk", Write: true}
		for name, test := range map[string]struct {
			token  api.Token
			change api.TokenChange
			want   api.Kind
		}{
			"fewer domains": {token: delegate, change: api.TokenChange{Domains: &[]string{"a.test"}}, want: api.NoToken},
			"other domains": {token: delegate, change: api.TokenChange{Domains: &[]string{"a.test", "c.test"}}, want: api.NoToken},
			"no domains":    {token: delegate, change: api.TokenChange{Domains: &[]string{}}, want: api.NoToken},
			"first domain":  {token: writer, change: api.TokenChange{Domains: &[]string{"a.test"}}, want: api.NoToken},
			"tables":        {token: writer, change: api.TokenChange{Tables: &[]string{"t"}}, want: api.NoToken},
			"write":         {token: writer, change: api.TokenChange{Write: new(false)}, want: api.NoToken},
			"admin":         {token: writer, change: api.TokenChange{Admin: new(true)}, want: api.NoToken},
			"manage":        {token: writer, change: api.TokenChange{Manage: new(true)}, want: api.NoToken},
			"later expiry":  {token: delegate, change: api.TokenChange{Expires: new("2099-01-01T00:00:00Z")}, want: allowed},
		} {
			secret, value := s.issue(test.token)
			caller := s.callerOf(secret)
			edited, err := s.operator().EditToken(value, test.change)
			if err != nil {
				t.Fatal(err)
			}
			s.store("desk", edited)
			wantKind(t, name, s.Reauthenticate(caller), test.want)
			if id := caller.TokenID(); id != s.callerOf(secret).TokenID() || id != auth.IDOfToken(edited) {
				t.Errorf("%s: the edit has changed the ID", name)
			}
		}

		secret, _ := s.issue(writer)
		caller := s.callerOf(secret)
		_, successor := s.issue(writer)
		if err := s.Reauthenticate(caller); !errors.Is(err, auth.ErrWrongToken) || caller.TokenID() == auth.IDOfToken(successor) {
			t.Errorf("a new token of the same name passes for the previous one: %v", err)
		}
		wantKind(t, "an operator", s.Reauthenticate(auth.Operator()), allowed)
	})
}

// TestVerifier_Session ensures that a session cannot be altered, outlasts the rotation of the cluster secret, and ends with its
// lifetime, its token or the secret that signed it.
func TestVerifier_Session(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		secret, _ := s.issue(api.Token{Name: "desk"})
		s.issue(api.Token{Name: "boss"})
		logIn := func() string {
			credential, err := s.LogIn(t.Context(), secret, 3*time.Second)
			wantKind(t, "logging in", err, allowed)
			return credential
		}
		check := func(what, credential string, want api.Kind) {
			t.Helper()
			_, err := s.AuthenticateSession(t.Context(), credential)
			wantKind(t, what, err, want)
		}
		_, err := s.LogIn(t.Context(), secret+"A", time.Minute)
		wantKind(t, "a wrong secret", err, api.NoToken)

		credential := logIn()
		check("another name", strings.Replace(credential, "desk", "boss", 1), api.NoToken)
		check("a later expiry", strings.Replace(credential, ":", ":1", 1), api.NoToken)
		check("the secret itself", secret, api.NoToken)
		time.Sleep(2 * time.Second)
		check("the last second", credential, allowed)
		time.Sleep(time.Second)
		check("after the lifetime", credential, api.NoToken)

		before := logIn()
		previous, next := s.Node.Secrets()[0], trust.NewSecret()
		wantKind(t, "adding a secret", s.Node.SetSecrets(trust.Secrets{next, previous}), allowed)
		check("during the rotation", before, allowed)
		during := logIn()
		wantKind(t, "removing a secret", s.Node.SetSecrets(trust.Secrets{next}), allowed)
		check("signed with the removed secret", before, api.NoToken)
		check("signed with the new secret", during, allowed)
		s.issue(api.Token{Name: "desk"})
		check("a new token of the same name", during, api.NoToken)
	})
}
