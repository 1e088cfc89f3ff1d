package cluster

import (
	"errors"
	"testing"
	"time"
)

// TestOwnClaim_Check ensures that the right one of two agents stops.
func TestOwnClaim_Check(t *testing.T) {
	server := claim{id: "a/1", uptime: 2, isServer: true, servers: []string{"a/1", "b/1"}}
	replaced := claim{id: "a/1", uptime: 2, isServer: true, servers: []string{"a/2", "b/1"}}
	newcomer := claim{id: "a/1", uptime: 2, started: time.Unix(2, 0)}
	follower := server
	follower.hasLeader = true
	leader := func(servers ...string) claim {
		return claim{id: servers[0], isServer: true, isLeader: true, servers: servers}
	}
	for name, c := range map[string]struct {
		own   ownClaim
		other claim
		want  error
	}{
		"its leader":                     {ownClaim{claim: server}, leader("b/1", "a/1"), nil},
		"removed":                        {ownClaim{claim: server}, leader("b/1"), errRemoved},
		"removed before it was ready":    {ownClaim{claim: server, neverReady: true}, leader("b/1"), errAdmissionLost},
		"removed because it leaves":      {ownClaim{claim: server, leaving: true}, leader("b/1"), nil},
		"a deposed leader":               {ownClaim{claim: follower}, leader("b/1"), nil},
		"the leader of another cluster":  {ownClaim{claim: server}, leader("c/1"), nil},
		"not added yet":                  {ownClaim{claim: newcomer, neverReady: true}, leader("b/1"), nil},
		"an older copy":                  {ownClaim{claim: server}, claim{id: "a/1", uptime: 3}, ErrCopiedData},
		"a younger copy":                 {ownClaim{claim: server}, claim{id: "a/1", uptime: 1}, nil},
		"an older copy without a leader": {ownClaim{claim: follower}, claim{id: "a/1", uptime: 3}, nil},
		"a younger copy with a leader":   {ownClaim{claim: server}, claim{id: "a/1", uptime: 1, hasLeader: true}, ErrCopiedData},
		"a newcomer of its name":         {ownClaim{claim: server}, claim{id: "a/2", uptime: 3}, nil},
		"a server of its name":           {ownClaim{claim: newcomer}, claim{id: "a/2", isServer: true}, errSameName},
		"a foreign server of its name":   {ownClaim{claim: server}, claim{id: "a/2", isServer: true}, nil},
		"the server that replaced it":    {ownClaim{claim: replaced}, claim{id: "a/2", isServer: true}, errSameName},
		"the older of two newcomers":     {ownClaim{claim: newcomer}, claim{id: "a/2", started: time.Unix(3, 0)}, nil},
		"the younger of two newcomers":   {ownClaim{claim: newcomer}, claim{id: "a/2", started: time.Unix(1, 0)}, errSameName},
	} {
		if err := c.own.check(c.other); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
