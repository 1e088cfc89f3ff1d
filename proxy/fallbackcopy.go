package proxy

// A fallback copy is a raft table that stores the answers of an SQL or LDAP table, such as mysql:/etc/postfix/boxes.cf. This file lets it
// stand in for that table while the server is down (fallback.go), and has it compared with the server at all other times.

import (
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
)

// A FallbackAuditor is a Fallbacks that compares the fallback copies with their servers. Its methods must not keep the key.
type FallbackAuditor interface {
	// Compare is called with each answer from the server of a table that has a fallback copy.
	Compare(c fallback.Copy, key []byte, live fallback.Answer)

	// IsDisputed reports whether the server has contradicted an answer of a fallback copy.
	IsDisputed(c fallback.Copy, key []byte, answer fallback.Answer) bool

	// IsServerSuspect reports whether the syncs that fill a fallback copy are failing too. A Server no longer calls it.
	IsServerSuspect(c fallback.Copy) bool
}

// compareWithCopy shows the server's answer to the FallbackAuditor, if there is one.
func (c *conn) compareWithCopy(copied fallback.Copy, reply stockReply) {
	if auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor); isAudited {
		auditor.Compare(copied, c.keyForServer(), fallback.Answer{Found: reply.status == statusOK, Value: string(reply.value)})
	}
}

// keyForServer returns the key of the request as the stock service would send it to the server.
func (c *conn) keyForServer() []byte {
	if c.req.flags&dict.FoldFix == 0 {
		return c.req.key
	}
	c.fold = dict.AppendFoldAs(c.fold[:0], c.req.key, !c.req.wantsUTF8())
	return c.fold
}

// A copyStandIn is the standIn of a table that has a fallback copy.
type copyStandIn struct {
	conn *conn
	copy fallback.Copy
}

func (s copyStandIn) isUsable() bool {
	tables, err := s.conn.s.cfg.Fallbacks.State(s.copy.Table)
	return err == nil && !s.copy.IsDistrusted && s.copy.State(tables) != fallback.State{}
}

func (copyStandIn) replaces(reply stockReply) bool {
	return reply.status == statusRetry
}

func (s copyStandIn) lookUp() (fallback.Answer, error) {
	fallbacks := s.conn.s.cfg.Fallbacks
	state, err := fallbacks.State(s.copy.Table)
	if err != nil {
		return fallback.Answer{}, fmt.Errorf("its fallback copy is unavailable: %w", err)
	}
	key := s.conn.keyForServer()
	answer, err := s.copy.Lookup(state, key)
	if err != nil {
		return fallback.Answer{}, err
	}
	if auditor, isAudited := fallbacks.(FallbackAuditor); isAudited && auditor.IsDisputed(s.copy, key, answer) {
		return fallback.Answer{}, errors.New("its fallback copy has an outdated answer for this key")
	}
	if rule := s.conn.outageRule(); !answer.Found && (rule == nil || !slices.Contains(rule.Copies, s.copy.Table)) {
		return fallback.Answer{}, errMissMayReject
	}
	return answer, nil
}

func (s copyStandIn) reply(result status, value []byte) {
	s.conn.reply(result, nil, value)
}
