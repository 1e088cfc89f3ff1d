package proxy

// This file has the interfaces through which a Server learns of its stand-ins: the raft tables that answer while an SQL or LDAP server is
// down. Config.Fallbacks must implement the first interface, and may implement the others. New combines them into one catalog for package
// failover:
//
//	Fallbacks         the fallback copies, and the state of the raft tables
//	Confirmer         the SQL or LDAP tables from which raft tables were migrated
//	Overrider         the keys that an operator has overridden
//	FallbackAuditor   receives the server's answers, so that a wrong copy gets corrected; answerComparer is its faster form
//	deletionTracker   the recently deleted domains
//
// They are separate because adding a method to a released interface would break its implementations.

import (
	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/failover"
)

// Fallbacks gives access to the fallback copies. Its methods may be called from any goroutine, and must not block.
type Fallbacks interface {
	// Copies returns the fallback copies of this relay.
	Copies() fallback.Copies

	// State returns one version of the raft tables, or an error if the named one must not answer now. With an empty name, it
	// fails only if no table may answer.
	State(raftTable string) (fallback.Tables, error)

	// Rule returns the rule that says which misses reject a recipient in a Postfix instance, or nil if that is unknown. instance is
	// Service.Instance.
	Rule(instance string) *stale.Rule
}

// A Confirmer is a Fallbacks that also knows the originals: the SQL or LDAP tables that raft tables have replaced in main.cf. It has its
// name from release 1.6, in which an original only confirmed misses.
type Confirmer interface {
	// Originals returns the originals to which the lookups in raft tables are sent.
	Originals() fallback.Originals
}

// An Overrider is a Confirmer that knows where an operator has overridden an original.
type Overrider interface {
	// IsOverridden reports whether a raft table answers for a folded key, whatever its original has. It must not block or keep the key.
	IsOverridden(raftTable string, key []byte) bool
}

// A FallbackAuditor is a Fallbacks that compares the fallback copies with their servers. Its methods must not keep the key.
type FallbackAuditor interface {
	// Compare is called with each answer from the server of a table that has a fallback copy.
	Compare(c fallback.Copy, key []byte, live fallback.Answer)

	// IsDisputed reports whether the server has contradicted an answer of a fallback copy. The method keeps its released name;
	// elsewhere in this package, such an answer is called contradicted.
	IsDisputed(c fallback.Copy, key []byte, answer fallback.Answer) bool

	// IsServerSuspect remains for compatibility. A Server never calls it.
	IsServerSuspect(c fallback.Copy) bool
}

// An answerComparer is a FallbackAuditor that accepts the result of the Server's own lookup in the fallback copy. That lookup is the most
// expensive step of a forwarded request, and Compare would repeat it.
type answerComparer interface {
	CompareAnswers(c fallback.Copy, key []byte, live, copied fallback.Answer, copyErr error)
}

// A deletionTracker is a Fallbacks that remembers the domains which syncs have deleted.
type deletionTracker interface {
	// IsDeletedDomain reports whether a key, which need not be folded, is a domain that a sync has recently deleted from a stand-in.
	// It must not block or keep the key.
	IsDeletedDomain(raftTable string, key []byte) bool
}

// A CopyUse says how a Server has used one stand-in: since when its server fails, and how many lookups it has answered and deferred.
type CopyUse = failover.Use

// UseOf returns how the Server has used a stand-in since its start.
func (s *Server) UseOf(c fallback.Copy) CopyUse {
	return s.failover.UseOf(c)
}

// A catalog implements failover.Catalog.
type catalog struct {
	Fallbacks

	// Each of these is nil if Fallbacks does not implement it.
	confirmer Confirmer
	overrider Overrider
	auditor   FallbackAuditor
	comparer  answerComparer
	deletions deletionTracker
}

func newCatalog(fallbacks Fallbacks) *catalog {
	if fallbacks == nil {
		fallbacks = noFallbacks{}
	}
	c := &catalog{Fallbacks: fallbacks}
	c.confirmer, _ = fallbacks.(Confirmer)
	c.overrider, _ = fallbacks.(Overrider)
	c.auditor, _ = fallbacks.(FallbackAuditor)
	c.comparer, _ = fallbacks.(answerComparer)
	c.deletions, _ = fallbacks.(deletionTracker)
	return c
}

func (c *catalog) Originals() fallback.Originals {
	if c.confirmer == nil {
		return nil
	}
	return c.confirmer.Originals()
}

func (c *catalog) IsOverridden(raftTable string, key []byte) bool {
	return c.overrider != nil && c.overrider.IsOverridden(raftTable, key)
}

func (c *catalog) Compare(standIn fallback.Copy, key []byte, live, copied fallback.Answer, copyErr error) {
	switch {
	case c.comparer != nil:
		c.comparer.CompareAnswers(standIn, key, live, copied, copyErr)
	case c.auditor != nil:
		c.auditor.Compare(standIn, key, live)
	}
}

func (c *catalog) IsContradicted(standIn fallback.Copy, key []byte, answer fallback.Answer) bool {
	return c.auditor != nil && c.auditor.IsDisputed(standIn, key, answer)
}

func (c *catalog) IsDeletedDomain(raftTable string, key []byte) bool {
	return c.deletions != nil && c.deletions.IsDeletedDomain(raftTable, key)
}

// noFallbacks implements Fallbacks for a relay without stand-ins.
type noFallbacks struct{}

func (noFallbacks) Copies() fallback.Copies               { return nil }
func (noFallbacks) State(string) (fallback.Tables, error) { return nil, dict.ErrNoTable }
func (noFallbacks) Rule(string) *stale.Rule               { return nil }
