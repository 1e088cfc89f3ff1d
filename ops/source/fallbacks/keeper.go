// Package fallbacks is the agent's part in fallback copies. Package sourcesync fills them, and package proxy decides when they answer.
// This package tells the proxymap server which copies the relay has (keeper.go), compares them with the answers that Postfix gets from
// the servers (disputes.go), and describes them in the status (status.go). It also tells the proxymap server which SQL and
// LDAP tables answer for raft tables (originals.go), where an operator has overridden those (overrides.go), and when a refused login
// keeps all of them from answering (refusal.go).
//
// These terms are about a table such as mysql:/etc/postfix/alias.cf:
//
//	fallback copy   the raft table that stores its answers for an outage, if main.cf still has the mysql: table
//	original        the mysql: table, if main.cf has raft:alias in its place; Postfix gets its answers while the server works
//	stand-in        either of these raft tables
//	source          the query from which a stand-in is synchronized
//	reader          the node that runs those syncs
package fallbacks

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/ops/host/task"
	"postraft/ops/relays/mta"
	"postraft/ops/source/internal/deleteddomains"
)

// refreshInterval is how often the files of the copies are read, and disputed keys are reported.
const refreshInterval = time.Second

// A Keeper implements proxy.Config.Catalog for Postfix's lookups, and mta.Copies for the agent's own. It is safe for concurrent use.
type Keeper struct {
	parts          *Parts     // nil until Attach
	failedLookups  eventTimes // when one of the agent's own lookups has failed, by fallback.Copy.Server
	recoveries     eventTimes // when the server showed no sign of failure, by fallback.Copy.RaftTable
	readerFailures eventTimes // when the reader was seen failing, by fallback.Copy.RaftTable
	readerOutages  eventTimes // when the reader was first seen failing, by fallback.Copy.RaftTable; only while it does
	targets        targetCache
	forced         forcedKeyCache
	deletedDomains *deleteddomains.Tracker

	usage atomic.Pointer[Usage] // never nil

	refreshMu    sync.Mutex // serializes Attach and Refresh; guards descriptions
	descriptions descriptionCache
	current      atomic.Pointer[snapshot]
}

// Package mta finds these by type assertion. Without them, the agent's own lookups could miss a new mailbox, or lock an account.
var (
	_ mta.OriginalFinder = (*Keeper)(nil)
	_ mta.LoginGuard     = (*Keeper)(nil)
)

// A snapshot is the result of one refresh. Its maps are immutable.
type snapshot struct {
	copies   fallback.Copies
	disputes map[string]*disputes // by raft table

	originals fallback.Originals
}

func (s *snapshot) hasSameTables(other *snapshot) bool {
	return maps.Equal(s.copies, other.copies) && maps.Equal(s.originals, other.originals)
}

// New returns a Keeper, which has no copies until Attach and Refresh have been called. deleted is the last result of
// UpdateDeletedDomains in the agent's previous run, and may be nil.
func New(deleted fallback.DeletedDomains) *Keeper {
	k := &Keeper{}
	k.forced.byTable = map[string]cachedKeys{}
	k.deletedDomains = deleteddomains.NewTracker(deleted, k.domainTables)
	k.current.Store(&snapshot{})
	k.usage.Store(&Usage{})
	return k
}

// Attach connects the Keeper to the rest of the agent. That is a separate step, because most of the parts need the Keeper themselves. Until
// then, only Refresh, Copies, Originals and PrefersOriginal may be called.
func (k *Keeper) Attach(parts Parts) {
	k.refreshMu.Lock()
	defer k.refreshMu.Unlock()
	k.parts = &parts
}

// Run keeps the copies up to date with the settings and the files, and reports disputed keys, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	task.Every(ctx, refreshInterval, func() {
		for _, c := range k.Copies() {
			k.review(ctx, c)
		}
		for _, standIn := range k.standIns() {
			k.watchServer(standIn)
		}
		k.targets.clear()
		k.Refresh()
		k.deletedDomains.Update()
	})
}

// Refresh reads the settings and the files of the copies. A copy whose file is unusable stays as it was; its source reports the error.
// Before Attach, it does nothing.
func (k *Keeper) Refresh() {
	k.refreshMu.Lock()
	defer k.refreshMu.Unlock()
	if k.parts == nil {
		return
	}
	previous := k.current.Load()
	k.descriptions.beginRefresh()
	next := &snapshot{copies: fallback.Copies{}, disputes: map[string]*disputes{}}
	for table, from := range k.parts.Relay.FallbackSources() {
		name := from.FallbackFor().String()
		described, err := k.descriptions.describe(table, from)
		if err != nil {
			described = previous.copies[name]
			described.RaftTable = table
			described.IsShareable = false // The query may have changed.
		}
		described.QueryDigest = cmp.Or(k.rejectedDefinition(table), described.QueryDigest)
		next.disputes[table] = previous.disputes[table]
		if next.disputes[table] == nil {
			next.disputes[table] = newDisputes()
		}
		described.IsDistrusted = next.disputes[table].isAnyConfirmed()
		// A daemon that reads the server itself would bounce the mail that smtpd(8) has accepted from the copy.
		described.IsEmptied = k.parts.Relay.IsEmptied(table) && !slices.Contains(k.usage.Load().OpenedDirectly, name)
		next.copies[name] = described
	}
	k.addOriginals(next, previous.originals)
	if previous.originals == nil || !next.hasSameTables(previous) {
		k.current.Store(next)
	}
	if previous.originals == nil || !maps.Equal(next.originals, previous.originals) {
		k.parts.Relay.SaveOriginals(next.originals)
	}
}

// rejectedDefinition returns the definition of the query in Postfix's file, if the agent has not taken that over. It is empty otherwise.
// A copy must not answer for a query that Postfix no longer has, whether or not the new one works.
func (k *Keeper) rejectedDefinition(raftTable string) string {
	edited, exists := k.parts.Relay.RejectedSource(raftTable)
	if !exists {
		return ""
	}
	described, _ := k.descriptions.describe(raftTable, edited) // A file that cannot be parsed has no query that could differ.
	return described.QueryDigest
}

// Copies implements proxy.Config.Catalog.
func (k *Keeper) Copies() fallback.Copies {
	return k.current.Load().copies
}

// State implements proxy.Config.Catalog.
func (k *Keeper) State(raftTable string) (fallback.Tables, error) {
	return k.parts.Node.State(raftTable)
}

// Rule implements proxy.Config.Catalog.
func (k *Keeper) Rule(instance string) *stale.Rule {
	return k.parts.Rules.Rule(instance)
}

// IsContradicted implements proxy.Config.Catalog.
func (k *Keeper) IsContradicted(c fallback.Copy, key []byte, answer fallback.Answer) bool {
	d := k.current.Load().disputes[c.RaftTable]
	return d != nil && d.has(key, verdict{isKnown: true, answer: answer})
}

// Compare compares a server's answer with the copy. A key that the copy does not know is reported too if the server finds it, so that an
// incomplete copy learns it.
func (k *Keeper) Compare(c fallback.Copy, key []byte, live fallback.Answer) {
	copied, _ := k.verdictOf(c, key) // While the tables are unavailable, the copy knows no key.
	k.compareVerdict(c, key, live, copied)
}

// CompareAnswers is Compare for package proxy, which has already looked the key up in the copy, with the results copied and copyErr.
func (k *Keeper) CompareAnswers(c fallback.Copy, key []byte, live, copied fallback.Answer, copyErr error) {
	if c.IsDistrusted {
		k.Compare(c, key, live) // The copy has given the caller no answer, but only its answers can restore the trust.
		return
	}
	k.compareVerdict(c, key, live, verdict{isKnown: copyErr == nil, answer: copied})
}

func (k *Keeper) compareVerdict(c fallback.Copy, key []byte, live fallback.Answer, copied verdict) {
	d := k.current.Load().disputes[c.RaftTable]
	switch {
	case d == nil:
	case copied.isKnown && copied.answer.Agrees(live), !copied.isKnown && !live.Found:
		d.agree(key)
	default:
		d.contradict(key, copied)
	}
}

// verdictOf returns what a copy says about a key, even if it is distrusted. ok is false if the tables are unavailable.
func (k *Keeper) verdictOf(c fallback.Copy, key []byte) (v verdict, ok bool) {
	state, err := k.parts.Node.State(c.RaftTable)
	if err != nil {
		return verdict{}, false
	}
	c.IsDistrusted = false
	answer, err := c.Lookup(state, key)
	return verdict{isKnown: err == nil, answer: answer}, true
}

// review ends the disputes that a copy has settled, and passes the others on.
func (k *Keeper) review(ctx context.Context, c fallback.Copy) {
	d := k.current.Load().disputes[c.RaftTable]
	if d == nil {
		return
	}
	d.prune(func(key string) (verdict, bool) { return k.verdictOf(c, []byte(key)) })
	k.report(ctx, c, d)
	k.withhold(ctx, c, d)
}

// withhold stores the open disputes in the copy, if its server fails. The answers of a distrusted copy may be right for other relays.
func (k *Keeper) withhold(ctx context.Context, c fallback.Copy, d *disputes) {
	if !k.isServerFailing(c.Server) {
		d.resetWithheld()
		return
	}
	keys := d.toWithhold()
	if len(keys) == 0 || c.IsDistrusted {
		return
	}
	// After an error, the disputes remain, and the next review tries again.
	if err := k.parts.Readers.WithholdAnswers(ctx, c.RaftTable, keys); err == nil {
		d.addWithheld(len(keys))
	}
}

// isServerFailing reports whether any table of a server fails. The others may not have been asked since.
func (k *Keeper) isServerFailing(server string) bool {
	for _, c := range k.Copies() {
		if c.Server == server && k.isFailing(c) {
			return true
		}
	}
	return false
}

// report passes the new disputes to the reader.
func (k *Keeper) report(ctx context.Context, c fallback.Copy, d *disputes) {
	keys, isWaiting := d.unreported()
	if !isWaiting {
		return
	}
	// After an error, the keys are sent again. The status already shows that the reader is unreachable.
	if syncs, err := k.parts.Readers.ReportToReader(ctx, c.RaftTable, keys); err == nil {
		d.recordReport(keys, syncs)
	}
}
