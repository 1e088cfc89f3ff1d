package sourcesync

// Without a quorum no sync can be stored, so a raft table may fall behind its SQL or LDAP server. A comparison finds out whether it has.
// It reads the server as a sync does, and reports whether that sync would change an answer. For a raft table with the keys ann and bob:
//
//	the server has                                         finding
//	ann and bob, with the same values                      FoundEqual
//	a third key, or another value for ann                  FoundChange
//	only ann                                               FoundDeletion
//	only ann, and may be a replica that never had bob      FoundLag
//	only ann, but max-removal forbids the deletion         FoundEqual, because a sync would keep bob too
//
// A comparison needs no leader, because it uses this node's own version of the tables. comparer.go decides when to run one.
//
// Invariant: a comparison stores nothing, and changes nothing that a later sync builds on.

import (
	"bytes"
	"context"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/proxy/copylag"
)

// A comparisonRequest is the input of one comparison.
type comparisonRequest struct {
	database *databaseReader
	tables   map[*trackedSource]tableToCompare
	members  int // the number of nodes that share the load on the server
}

// A tableToCompare is the part of one table in a comparisonRequest.
type tableToCompare struct {
	draft        *draftCopy // never nil; the comparison updates it if the table is a fallback copy
	needsAllRows bool       // read the server's large tables too, which most reads skip
}

// A comparisonResult is the output of one comparison.
type comparisonResult struct {
	began   time.Time
	read    source.RoundResult            // the error and the cost of reading the server
	byTable map[string]copylag.Comparison // lacks the tables that could not be compared
}

// A tableDifference says how a server differs from a raft table.
type tableDifference struct {
	hasChangedKey bool     // the server has a new key, or another value
	deletedKeys   []string // the keys that only the raft table has
	storedKeys    int      // the number of keys that the raft table finds
	isComplete    bool     // all rows have been compared
}

// deletionChecks has the reasons for which a sync would keep the deleted keys of a tableDifference.
type deletionChecks struct {
	exceedsLimit    bool // they are more than max-removal allows
	mayBeReplicaLag bool // the host may never have received them
}

// compare runs one comparison. It waits until no sync is reading the database.
func (c *Coordinator) compare(ctx context.Context, request comparisonRequest) comparisonResult {
	unlock, err := request.database.lock(ctx)
	if err != nil {
		return comparisonResult{began: time.Now()}
	}
	defer unlock()

	result := comparisonResult{began: time.Now(), byTable: map[string]copylag.Comparison{}}
	b := c.newComparisonBatch(request, c.node.FSM().State())
	if len(b.tables) == 0 {
		return result
	}
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	b.readAndRecheckIfEmpty(ctx)
	result.read = b.readResult

	for _, t := range b.tables {
		stored, _ := b.state.Table(t.name())
		if finding, isKnown := b.compareTable(ctx, t, stored, request.tables[t.src].draft); isKnown {
			result.byTable[t.name()] = copylag.Comparison{Began: result.began, Version: stored.Version, Finding: finding}
		}
	}
	return result
}

// newComparisonBatch returns a dry run for the requested tables. It leaves out a table that is missing from state, or for which this node
// has another query than the table's reader.
func (c *Coordinator) newComparisonBatch(request comparisonRequest, state *fsm.State) *batch {
	b := &batch{syncer: c.syncer, service: c.service, database: request.database, comparingNodes: request.members, state: state}
	isInBatch := map[*trackedSource]bool{}
	for src, requested := range request.tables {
		stored, exists := state.Table(src.table.Table)
		hasReadersQuery := c.site.Load().sources[src.table.Table].assignment.allows(src.report().Digest)
		if !exists || !hasReadersQuery {
			continue
		}
		t := newTableSync(src, tables.ImportOptions{Type: stored.Type, DryRun: true})
		if t.isFallback() {
			requested.draft.resetUnlessBasedOn(stored)
			t.copyProgress = &requested.draft.progress
		}
		if requested.needsAllRows {
			b.effort = source.AllTables
		}
		b.tables = append(b.tables, t)
		isInBatch[src] = true
	}

	// The other tables of the database help to decide whether all of it has been wiped.
	for _, src := range c.syncer.trackedSources() {
		if !isInBatch[src] && src.isInDatabase() && src.currentLogin() == request.database.login {
			b.skipped = append(b.skipped, src)
		}
	}
	return b
}

// compareTable compares what a batch has read for one table with the stored version. isKnown is false if it cannot tell.
func (b *batch) compareTable(ctx context.Context, t *tableSync, stored *fsm.Table, draft *draftCopy) (_ copylag.Finding, isKnown bool) {
	if t.err != nil {
		draft.skipUpdate()
		return 0, false
	}
	t.mayDelete = b.deletionCaseOf(ctx, t).verdict()
	if t.mayDelete == nothingBecauseEmptied {
		draft.skipUpdate() // A sync would not apply the update either.
		return copylag.FoundEmptied, true
	}

	difference, isKnown := b.differenceOf(t, stored, draft)
	if !isKnown {
		return 0, false
	}
	checks := deletionChecks{
		exceedsLimit:    b.excessRemoval(t, len(difference.deletedKeys), difference.storedKeys) != "",
		mayBeReplicaLag: mayBeReplicaLag(difference.deletedKeys, b.origin(t), b.checkOrigin(t, stored)),
	}
	return findingOf(difference, checks), true
}

// differenceOf returns how the server differs from a stored table. For a fallback copy, it first applies the update to the draft.
func (b *batch) differenceOf(t *tableSync, stored *fsm.Table, draft *draftCopy) (difference tableDifference, isKnown bool) {
	if !t.isFallback() {
		return compareRows(t.outcome.Reading, stored.Permanent())
	}
	update := t.outcome.Update
	if update != nil {
		draft.apply(update, b.updatedEntries(t))
	}
	hasReadAllRows := update != nil || b.effort != source.WhatIsDue // Computing an update takes all rows.
	return draft.compareWithStored(keysChangedInDatabase(update), hasReadAllRows)
}

// compareRows compares the rows of a source with its raft table. isKnown is false if no table can hold the rows.
//
// It ignores the order of a key's values. Many servers vary it, and finding out whether this one does takes twenty reads.
func compareRows(rows *source.Reading, stored *packed.Table) (difference tableDifference, isKnown bool) {
	onServer, err := packed.Build(rows.All())
	if err != nil {
		return tableDifference{}, false
	}
	difference = tableDifference{storedKeys: stored.Len(), isComplete: true}
	for change := range fsm.Diff(stored, onServer) {
		if change.New == nil {
			difference.deletedKeys = append(difference.deletedKeys, string(change.Key))
		} else if !slices.EqualFunc(sortedValues(change.Old), sortedValues(change.New), bytes.Equal) {
			difference.hasChangedKey = true
		}
	}
	return difference, true
}

// findingOf says what a sync would make of a difference.
func findingOf(difference tableDifference, checks deletionChecks) copylag.Finding {
	hasAllowedDeletions := len(difference.deletedKeys) > 0 && !checks.exceedsLimit
	switch {
	case difference.hasChangedKey:
		return copylag.FoundChange
	case hasAllowedDeletions && checks.mayBeReplicaLag:
		return copylag.FoundLag
	case hasAllowedDeletions:
		return copylag.FoundDeletion
	case difference.isComplete:
		return copylag.FoundEqual
	default:
		return copylag.FoundNothingYet
	}
}

// mayBeReplicaLag reports whether the host that was read may lack some keys only because it has not received them yet. That is ruled out
// if an earlier sync has read one of the keys from the same host; see origin.go.
func mayBeReplicaLag(missingKeys []string, readAt origin, history originCheck) bool {
	if !history.mayLag {
		return false
	}
	// The history lists what each node has read, and most nodes have never run a sync. So use that of the last sync, if it has read the
	// same server. A name such as localhost stands for another server on each node.
	lastSync := history.before.Current
	if lastSync.Host == readAt.Host && !isLocalHost(readAt.Host) {
		readAt = lastSync
	}
	wasOnHost := func(key string) bool { return history.before.hasDelivered(readAt, []byte(key)) }
	return !slices.ContainsFunc(missingKeys, wasOnHost)
}
