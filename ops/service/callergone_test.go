package service_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// withoutSources is the service.Sources of a node that synchronizes no table.
type withoutSources struct{ service.Sources }

func (withoutSources) Problems() api.Problems { return nil }

func (withoutSources) Registered() map[string]string { return nil }

func (withoutSources) SourceOf(string) (api.SourceState, bool) {
	return api.SourceState{}, false
}

// serviceWithTable returns the service of a node with the table "t", and the operator's session.
func serviceWithTable(t *testing.T) (*service.Service, *service.Session) {
	svc := service.New(service.Config{
		Node:    opstest.NewNode(t, nil).Node,
		Sources: withoutSources{},
		Logger:  slog.New(slog.DiscardHandler),
	})
	return svc, svc.Session(auth.Operator())
}

// sessionOfNewToken lets creator create a token, and returns a session of its holder.
func sessionOfNewToken(t *testing.T, svc *service.Service, creator *service.Session, token api.Token) *service.Session {
	t.Helper()
	secret, err := creator.CreateToken(t.Context(), token)
	if err != nil {
		t.Fatal(err)
	}
	caller, err := svc.Authenticate(t.Context(), secret)
	if err != nil {
		t.Fatal(err)
	}
	return svc.Session(caller)
}

// TestFeed_EndsWithItsToken ensures that a stream ends when its token expires, or is replaced by another of the same name.
func TestFeed_EndsWithItsToken(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		svc, operator := serviceWithTable(t)
		openFeed := func(token api.Token) *service.Feed {
			feed, err := sessionOfNewToken(t, svc, operator, token).OpenFeed("t", "", 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(feed.Close)
			return feed
		}
		replaced := openFeed(api.Token{Name: "mirror"})
		expiring := openFeed(api.Token{Name: "guest", Expires: time.Now().Add(5 * time.Second)})

		if err := operator.RevokeToken(t.Context(), "mirror"); err != nil {
			t.Fatal(err)
		}
		successor := openFeed(api.Token{Name: "mirror"})
		time.Sleep(6 * time.Second)

		if _, err := replaced.Next(); !api.HasKind(err, api.NoToken) {
			t.Errorf("the feed of the replaced token gets: %v", err)
		}
		if _, err := expiring.Next(); !api.HasKind(err, api.NoToken) {
			t.Errorf("the feed of the expired token gets: %v", err)
		}
		if _, err := successor.Next(); err != nil {
			t.Errorf("the feed of the new token gets: %v", err)
		}
	})
}

// TestLookup_EndsWithItsRequest ensures that a lookup of many keys stops when its caller no longer waits, and says why.
func TestLookup_EndsWithItsRequest(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		_, operator := serviceWithTable(t)
		cause := errors.New("the client has disconnected")
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		if values, err := operator.Lookup(ctx, "t", [][]byte{[]byte("a"), []byte("b")}); !errors.Is(err, cause) {
			t.Errorf("got %v, %v", values, err)
		}
	})
}
