package sourcesync

// A look is a batch that stores nothing. It reads some tables as a sync does, and finds out for each whether that sync would change an
// answer. It needs neither a leader nor a quorum, because it builds on this node's own version of the tables.
//
//  1. It reads the tables (read.go).
//  2. It lists how each differs from its raft table. For a fallback copy, that takes a draft (draftcopy.go).
//  3. It leaves out the deletions that a sync would hold back: those of an emptied table, those beyond a removal limit, and those of a
//     replica that may lag.
//
// Invariant: a look changes nothing that a later sync builds on.

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/proxy/copylag"
)

// A lookResult is the result of one look at some tables.
type lookResult struct {
	began time.Time
	round source.RoundResult
	looks map[string]copylag.Look // by table; it lacks those that could not be compared
}

// A tableDifference says how a server differs from the raft table that stands in for it.
type tableDifference struct {
	hasChangedKey bool     // the server has a new key, or another value
	deletedKeys   []string // the keys that only the raft table has
	storedKeys    int      // the number of keys that the raft table finds
	isComplete    bool     // all rows have been compared
}

// look compares some tables with their server. members is the number of nodes that share the load.
func (l *looker) look(ctx context.Context, due []*lookedAtTable, members int) lookResult {
	unlock, err := l.database.lock(ctx)
	if err != nil {
		return lookResult{began: time.Now()}
	}
	defer unlock()

	result := lookResult{began: time.Now(), looks: map[string]copylag.Look{}}
	b := l.newLookBatch(due, members)
	if len(b.tables) == 0 {
		return result
	}
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	b.readWhatMatters(ctx)
	result.round = b.readResult

	for _, t := range b.tables {
		if t.err != nil {
			t.dropUpdate()
			continue
		}
		t.mayDelete = b.deletionCaseOf(ctx, t).verdict()
		stored, _ := b.state.Table(t.name())
		if finding, isKnown := b.findingOf(t, stored, l.tables[t.src].draft); isKnown {
			result.looks[t.name()] = copylag.Look{Began: result.began, Version: stored.Version, Finding: finding}
		}
	}
	return result
}

// newLookBatch returns the batch for those of the tables that exist, and that this node defines as their reader does.
func (l *looker) newLookBatch(due []*lookedAtTable, members int) *batch {
	b := &batch{syncer: l.syncer, service: l.service, database: l.database, lookers: members, state: l.node.FSM().State()}
	isRead := map[*trackedSource]bool{}
	for _, table := range due {
		name := table.src.table.Table
		stored, exists := b.state.Table(name)
		if !exists || !l.site.Load().sources[name].assignment.allows(table.src.report().Digest) {
			continue
		}
		t := newTableSync(table.src, tables.ImportOptions{Type: stored.Type, DryRun: true})
		if t.isFallback() {
			table.draft = table.draft.orNewFor(stored)
			t.copyProgress = &table.draft.progress
		}
		if table.lastFinding == copylag.FoundNothingYet && l.syncer.lags.Record(name).IsBehind() {
			b.effort = source.AllTables // Only a complete look can show that the copy is right again.
		}
		b.tables = append(b.tables, t)
		isRead[table.src] = true
	}
	for _, src := range l.syncer.trackedSources() {
		if !isRead[src] && src.isInDatabase() && src.currentLogin() == l.database.login {
			b.skipped = append(b.skipped, src)
		}
	}
	return b
}

// findingOf takes steps 2 and 3 for a table that has been read. isKnown is false if the look cannot tell whether the table differs.
func (b *batch) findingOf(t *tableSync, stored *fsm.Table, draft *draftCopy) (finding copylag.Finding, isKnown bool) {
	if t.mayDelete == nothing {
		t.dropUpdate() // A draft keeps its answers, as the copy would.
		return copylag.FoundEmptied, true
	}
	var difference tableDifference
	if t.isFallback() {
		difference, isKnown = b.compareDraft(t, draft)
	} else {
		difference, isKnown = compareSource(t.outcome.Reading, stored.Permanent())
	}
	if !isKnown {
		return 0, false
	}

	isOverLimit := b.excessRemoval(t, len(difference.deletedKeys), difference.storedKeys) != ""
	hasDeletions := len(difference.deletedKeys) > 0 && !isOverLimit
	switch {
	case difference.hasChangedKey:
		return copylag.FoundChange, true
	case hasDeletions && b.hasDeliveredAny(t, stored, difference.deletedKeys):
		return copylag.FoundDeletion, true
	case hasDeletions:
		return copylag.FoundLag, true
	case difference.isComplete:
		return copylag.FoundEqual, true
	default:
		return copylag.FoundNothingYet, true
	}
}

// dropUpdate makes the next look repeat the update of a fallback copy, because this look has not applied it to the draft.
func (t *tableSync) dropUpdate() {
	if t.isFallback() {
		t.copyProgress.discardUpdate(nil)
	}
}

// compareSource compares the rows of a source with its raft table. isKnown is false if no table can hold those rows.
//
// Another order of the same values is no difference. Many servers vary it, and finding out whether this one does takes twenty readings.
func compareSource(reading *source.Reading, stored *packed.Table) (difference tableDifference, isKnown bool) {
	delivered, err := packed.Build(reading.All())
	if err != nil {
		return tableDifference{}, false
	}
	difference = tableDifference{storedKeys: stored.Len(), isComplete: true}
	for change := range fsm.Diff(stored, delivered) {
		if change.New == nil {
			difference.deletedKeys = append(difference.deletedKeys, string(change.Key))
		} else if !slices.EqualFunc(sortedValues(change.Old), sortedValues(change.New), bytes.Equal) {
			difference.hasChangedKey = true
		}
	}
	return difference, true
}

// hasDeliveredAny reports whether the host that a look has read is known to have had one of some keys. Otherwise it may be a replica that
// has not received them yet; see origin.go.
func (b *batch) hasDeliveredAny(t *tableSync, stored *fsm.Table, keys []string) bool {
	check := b.checkOrigin(t, stored)
	if !check.mayLag {
		return true
	}
	// Most nodes that look have never been the reader. What a host has delivered to the reader counts for them too, or they could not see
	// any deletion. But a name such as localhost stands for another server on each node.
	from := b.origin(t)
	if current := check.before.Current; current.Host == from.Host && !isLocalHost(from.Host) {
		from = current
	}
	return slices.ContainsFunc(keys, func(key string) bool { return check.before.hasDelivered(from, []byte(key)) })
}

// isLocalHost reports whether the address of a server, such as inet:127.0.0.1:3306 or ldap://db1, leads to the node's own machine.
func isLocalHost(address string) bool {
	address = strings.ToLower(address)
	if strings.HasPrefix(address, "ldapi:") || strings.HasPrefix(address, "unix:") {
		return true
	}
	host := strings.TrimPrefix(address, "inet:")
	if _, rest, isURL := strings.Cut(host, "://"); isURL {
		host, _, _ = strings.Cut(rest, "/")
	}
	if withoutPort, _, err := net.SplitHostPort(host); err == nil {
		host = withoutPort
	}
	isSocket := strings.HasPrefix(host, "/")
	return isSocket || host == "" || host == "localhost" || net.ParseIP(strings.Trim(host, "[]")).IsLoopback()
}
