package proxy

// This file supports Config.Fallbacks, for programs that were written against earlier releases. postraft itself sets Config.Catalog; see
// fallbacks.go. Both describe the raft tables that answer while an SQL or LDAP server is down, which are called stand-ins. There are
// two kinds of stand-in for mysql:/etc/postfix/boxes.cf:
//
//   - If main.cf still names that table, a fallback copy stores its answers.
//   - If main.cf names raft:boxes instead, that raft table is the stand-in, and the mysql: table is called its original.
//
// A released interface cannot gain methods, so each release added an optional one. Do not add another: the compiler does not check them.

import (
	"postraft/dict/fallback"
	"postraft/dict/stale"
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

// A Confirmer knows the originals. Config.Fallbacks may implement it.
type Confirmer interface {
	// Originals returns the originals to which the lookups in raft tables are sent.
	Originals() fallback.Originals
}

// An Overrider knows where an operator has overridden an original. Config.Fallbacks may implement it.
type Overrider interface {
	// IsOverridden reports whether a raft table answers for a folded key, whatever its original has. It must not block or keep the key.
	IsOverridden(raftTable string, key []byte) bool
}

// A FallbackAuditor compares the fallback copies with their servers. Config.Fallbacks may implement it.
// Its methods must not keep the key.
type FallbackAuditor interface {
	// Compare is called with each answer from the server of a table that has a fallback copy.
	Compare(c fallback.Copy, key []byte, live fallback.Answer)

	// IsDisputed reports whether the server has contradicted an answer of a fallback copy. The method keeps its released name;
	// elsewhere in this package, such an answer is called contradicted.
	IsDisputed(c fallback.Copy, key []byte, answer fallback.Answer) bool

	// IsServerSuspect remains for compatibility. A Server never calls it.
	IsServerSuspect(c fallback.Copy) bool
}

// An answerComparer replaces FallbackAuditor.Compare, and accepts the result of the Server's own lookup in the fallback copy. That lookup
// is the most expensive step of a forwarded request, and Compare would repeat it.
type answerComparer interface {
	CompareAnswers(c fallback.Copy, key []byte, live, copied fallback.Answer, copyErr error)
}

// A deletionTracker remembers the domains which syncs have deleted.
type deletionTracker interface {
	// IsDeletedDomain reports whether a key, which need not be folded, is a domain that a sync has recently deleted from a stand-in.
	// It must not block or keep the key.
	IsDeletedDomain(raftTable string, key []byte) bool
}

// A fallbacksAdapter implements failover.Catalog with those of the interfaces above that a Fallbacks has. Where one is missing,
// the adapter does nothing or answers "no".
type fallbacksAdapter struct {
	Fallbacks

	// Each of these is nil if Fallbacks does not implement it.
	confirmer Confirmer
	overrider Overrider
	auditor   FallbackAuditor
	comparer  answerComparer
	deletions deletionTracker
}

func adaptFallbacks(fallbacks Fallbacks) *fallbacksAdapter {
	c := &fallbacksAdapter{Fallbacks: fallbacks}
	c.confirmer, _ = fallbacks.(Confirmer)
	c.overrider, _ = fallbacks.(Overrider)
	c.auditor, _ = fallbacks.(FallbackAuditor)
	c.comparer, _ = fallbacks.(answerComparer)
	c.deletions, _ = fallbacks.(deletionTracker)
	return c
}

func (c *fallbacksAdapter) Originals() fallback.Originals {
	if c.confirmer == nil {
		return nil
	}
	return c.confirmer.Originals()
}

func (c *fallbacksAdapter) IsOverridden(raftTable string, key []byte) bool {
	return c.overrider != nil && c.overrider.IsOverridden(raftTable, key)
}

func (c *fallbacksAdapter) CompareAnswers(standIn fallback.Copy, key []byte, live, copied fallback.Answer, copyErr error) {
	switch {
	case c.comparer != nil:
		c.comparer.CompareAnswers(standIn, key, live, copied, copyErr)
	case c.auditor != nil:
		c.auditor.Compare(standIn, key, live)
	}
}

func (c *fallbacksAdapter) IsContradicted(standIn fallback.Copy, key []byte, answer fallback.Answer) bool {
	return c.auditor != nil && c.auditor.IsDisputed(standIn, key, answer)
}

func (c *fallbacksAdapter) IsDeletedDomain(raftTable string, key []byte) bool {
	return c.deletions != nil && c.deletions.IsDeletedDomain(raftTable, key)
}

func (*fallbacksAdapter) IsLoginRefused(string) bool {
	return false
}
