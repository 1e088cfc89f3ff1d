package ops

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"time"

	"postraft/cluster"
	"postraft/ops/keyring"
)

type formerJoinRequest struct {
	Addresses []string `json:"addresses"`
}

func (s *Server) formerJoin(c *call, request formerJoinRequest) (any, error) {
	if len(request.Addresses) == 0 {
		return nil, Errorf(Usage, "join: no address")
	}
	setQuery(c.Request, "address", request.Addresses...)
	return s.join(c)
}

func (s *Server) formerRemove(c *call, member struct{ Name string }) (any, error) {
	if member.Name == "" {
		return nil, Errorf(Usage, "remove: no name")
	}
	return nil, s.Node.Remove(c.Context(), member.Name)
}

func (s *Server) formerTransfer(c *call, member struct{ Name string }) (any, error) {
	return nil, s.Node.TransferLeader(c.Context(), member.Name)
}

// formerReached says whether a member has applied an index.
type formerReached struct {
	cluster.Member
	Reached bool   `json:"reached"`
	Error   string `json:"error,omitempty"`
}

// formerReach waits until this node, or with "all" each alive member, has applied an index. At the timeout it tells who has not.
func (s *Server) formerReach(c *call) (any, error) {
	index, err := strconv.ParseUint(c.query("index"), 10, 64)
	if err != nil {
		return nil, Errorf(Usage, "index: want a number")
	}
	var list []formerReached
	for {
		own := s.Node.Status()
		members := []cluster.Member{{Name: own.Name, ID: own.ID, Address: own.Address, Role: own.Role, Version: own.Version,
			Leader: own.Leader == own.Name, Alive: cluster.Alive, AppliedIndex: own.AppliedIndex}}
		if c.flag("all") {
			if members, err = s.Node.Members(c.Context()); err != nil {
				return nil, err
			}
		}
		if c.Context().Err() != nil && list != nil { // the members had no time to answer in this round
			return list, nil
		}
		list = make([]formerReached, len(members))
		for i, m := range members {
			list[i] = formerReached{Member: m, Reached: m.Alive == cluster.Alive && m.AppliedIndex >= index}
			if m.Alive == cluster.Alive && m.AppliedIndex == 0 && m.ID != own.ID {
				list[i].Error = "no answer"
			}
		}
		if !slices.ContainsFunc(list, func(m formerReached) bool { return m.Alive == cluster.Alive && !m.Reached }) {
			return list, nil
		}
		select {
		case <-time.After(retryInterval):
		case <-s.running.Done():
			return list, nil
		}
	}
}

// formerKeyring lists or reloads the secrets of all members.
func (s *Server) formerKeyring(c *call) (any, error) {
	do := keyring.List
	if c.Method == "POST" {
		do = keyring.Reload
	}
	return withFileWarnings(keyring.Order(c.Context(), s.Node.Node, do, "")), nil
}

type formerKeyRequest struct {
	Key   string `json:"key"` // fingerprint
	Force bool   `json:"force"`
}

// formerChangeKey makes all members use or remove a secret, unless that would cut off a member.
func (s *Server) formerChangeKey(c *call, request formerKeyRequest) (any, error) {
	if request.Key == "" {
		return nil, Errorf(Usage, "no fingerprint of a key")
	}
	do, members := path.Base(c.URL.Path), keyring.Order(c.Context(), s.Node.Node, keyring.List, "")
	if err := CheckKeyring(s.Node.Status().ID, members, do, request.Key, request.Force); err != nil {
		return nil, err
	}
	return withFileWarnings(keyring.Order(c.Context(), s.Node.Node, do, request.Key)), nil
}

// withFileWarnings gives a warning to each member whose secret file differs from the secrets that it has.
func withFileWarnings(members []keyring.Member) []keyring.Member {
	for i, m := range members {
		_, next := CompareSecretFile(m)
		members[i].Warning = cmp.Or(m.Warning, next)
	}
	return members
}
