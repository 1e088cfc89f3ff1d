package service

import (
	"encoding/json"
	"maps"
	"sync"
	"time"

	"postraft/cluster/board"
	"postraft/dict"
	"postraft/ops/service/auth"
)

const (
	// tokenUseSubject is the record in which a node says when it has last seen each token. The raft log would need an entry per use.
	tokenUseSubject board.Subject = "token-use"

	// tokenUseInterval is how often a node publishes the use of one token, and so how late the other nodes may be.
	tokenUseInterval = 5 * time.Minute
)

// lastUses has the time of each token's last use.
type lastUses map[auth.TokenID]time.Time

// tokenUses are the uses on this node.
type tokenUses struct {
	mu        sync.Mutex // guards the fields below
	latest    lastUses   // nil until the first use since the start
	published lastUses
}

// recordUse notes that a caller has been authenticated. It passes on the result of the authentication.
func (s *Service) recordUse(caller auth.Caller, err error) (auth.Caller, error) {
	id := caller.TokenID()
	if err != nil || id == "" {
		return caller, err
	}
	uses := &s.tokenUses
	uses.mu.Lock()
	defer uses.mu.Unlock()
	if uses.latest == nil {
		uses.latest = s.publishedUses(func(entry board.Entry) bool { return entry.ID == s.node.ID() })
	}
	now := s.node.Now().UTC().Truncate(time.Second)
	uses.latest[id] = now
	if now.Sub(uses.published[id]).Abs() < tokenUseInterval {
		return caller, nil
	}

	s.forgetRevoked(uses.latest)
	uses.published = maps.Clone(uses.latest)
	if err := board.Post(s.config.Board, tokenUseSubject, uses.published); err != nil {
		s.config.Logger.Warn("cannot publish the use of a token", "err", err)
	}
	return caller, nil
}

// forgetRevoked removes the uses of the tokens that no longer exist.
func (s *Service) forgetRevoked(uses lastUses) {
	tokens, exists := s.node.FSM().State().Table(dict.TokenTable)
	if !exists {
		return
	}
	isValid := map[auth.TokenID]bool{}
	for _, stored := range tokens.All() {
		isValid[auth.IDOfToken(stored)] = true
	}
	maps.DeleteFunc(uses, func(id auth.TokenID, _ time.Time) bool { return !isValid[id] })
}

// lastUses returns the newest use of each token on any node.
func (s *Service) lastUses() lastUses {
	newest := s.publishedUses(func(board.Entry) bool { return true })
	s.tokenUses.mu.Lock()
	defer s.tokenUses.mu.Unlock()
	newest.add(s.tokenUses.latest)
	return newest
}

// publishedUses returns the newest uses that the wanted nodes have published.
func (s *Service) publishedUses(isWanted func(board.Entry) bool) lastUses {
	newest := lastUses{}
	for _, entry := range s.config.Board.Read(tokenUseSubject) {
		var uses lastUses
		if isWanted(entry) && json.Unmarshal(entry.Content, &uses) == nil {
			newest.add(uses)
		}
	}
	return newest
}

// add takes the uses that are newer.
func (u lastUses) add(others lastUses) {
	for id, used := range others {
		if used.After(u[id]) {
			u[id] = used
		}
	}
}
