package conflict

import (
	"errors"
	"testing"
	"time"
)

// TestOwnClaim_Check ensures that the right one of two agents stops.
func TestOwnClaim_Check(t *testing.T) {
	server := Claim{ID: "a/1", Uptime: 2, IsServer: true, Servers: []string{"a/1", "b/1"}}
	replaced := Claim{ID: "a/1", Uptime: 2, IsServer: true, Servers: []string{"a/2", "b/1"}}
	newcomer := Claim{ID: "a/1", Uptime: 2, Started: time.Unix(2, 0)}
	follower := server
	follower.HasLeader = true
	leader := func(servers ...string) Claim {
		return Claim{ID: servers[0], IsServer: true, IsLeader: true, Servers: servers}
	}
	for name, c := range map[string]struct {
		own   OwnClaim
		other Claim
		want  error
	}{
		"its leader":                     {OwnClaim{Claim: server}, leader("b/1", "a/1"), nil},
		"removed":                        {OwnClaim{Claim: server}, leader("b/1"), ErrRemoved},
		"removed before it was ready":    {OwnClaim{Claim: server, NeverReady: true}, leader("b/1"), ErrAdmissionLost},
		"removed because it leaves":      {OwnClaim{Claim: server, Leaving: true}, leader("b/1"), nil},
		"a deposed leader":               {OwnClaim{Claim: follower}, leader("b/1"), nil},
		"the leader of another cluster":  {OwnClaim{Claim: server}, leader("c/1"), nil},
		"not added yet":                  {OwnClaim{Claim: newcomer, NeverReady: true}, leader("b/1"), nil},
		"an older copy":                  {OwnClaim{Claim: server}, Claim{ID: "a/1", Uptime: 3}, ErrCopiedData},
		"a younger copy":                 {OwnClaim{Claim: server}, Claim{ID: "a/1", Uptime: 1}, nil},
		"an older copy without a leader": {OwnClaim{Claim: follower}, Claim{ID: "a/1", Uptime: 3}, nil},
		"a younger copy with a leader":   {OwnClaim{Claim: server}, Claim{ID: "a/1", Uptime: 1, HasLeader: true}, ErrCopiedData},
		"a newcomer of its name":         {OwnClaim{Claim: server}, Claim{ID: "a/2", Uptime: 3}, nil},
		"a server of its name":           {OwnClaim{Claim: newcomer}, Claim{ID: "a/2", IsServer: true}, ErrSameName},
		"a foreign server of its name":   {OwnClaim{Claim: server}, Claim{ID: "a/2", IsServer: true}, nil},
		"the server that replaced it":    {OwnClaim{Claim: replaced}, Claim{ID: "a/2", IsServer: true}, ErrSameName},
		"the older of two newcomers":     {OwnClaim{Claim: newcomer}, Claim{ID: "a/2", Started: time.Unix(3, 0)}, nil},
		"the younger of two newcomers":   {OwnClaim{Claim: newcomer}, Claim{ID: "a/2", Started: time.Unix(1, 0)}, ErrSameName},
	} {
		if err := c.own.Check(c.other); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
