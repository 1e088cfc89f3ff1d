package sourcesync

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"sync"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// After a failover, a source is read by another node or from another database host. That host may lag, and a mailbox that it
// has not yet received looks just like one that was deleted. Removing it would bounce its mail.
//
// Invariant: a sync removes only entries that its own origin has delivered before. Other missing entries are held: they stay in the
// table, which counts as stale. For example, with a primary and a replica:
//
//	origin   delivers   table   held
//	primary  a b c      a b c
//	replica  a b        a b c   c     the replica may not have received c
//	replica  b d        b c d   c     it has delivered a, so a was deleted
//	primary  b          b d     d     the primary has delivered c, but never d
//	primary  b d        b d           it has caught up
//
// "source sync --force" removes held entries.
//
// Listing the keys of each origin would take too much space on the board. So a provenance describes only two origins, each by the keys of
// the table that it has not delivered. Any other origin counts as having delivered nothing, so forgetting one never loses an entry.

// maxAddedKeys limits provenance.Added, which every node posts.
const maxAddedKeys = 500

// An origin is a place where a source's data has been read.
type origin struct {
	Reader string `json:"reader"`         // server id
	Host   string `json:"host,omitempty"` // see source.Reading
}

// A provenance says which origins have delivered the entries of a table. The reader revises it, and every node repeats the newest one in
// its record, so that the next reader finds it. The zero value is that of a table before its first sync.
type provenance struct {
	Generation uint64 `json:"generation"`     // grows with each change
	Definition string `json:"definition"`     // its digest; another query may well select fewer entries
	Current    origin `json:"current"`        // of the last sync
	Held       int    `json:"held,omitempty"` // the number of entries that Current has not delivered

	// Previous is the origin before a failover, or zero. It has delivered all entries except those whose hashKey is in Added.
	Previous origin   `json:"previous,omitzero"`
	Added    []uint32 `json:"added,omitempty"`
}

// compareProvenances orders provenances by age. Two readers may have used the same generation, and all nodes must then choose alike.
func compareProvenances(a, b provenance) int {
	return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Current.Reader, b.Current.Reader))
}

// hashKey keeps keys off the board. A collision only holds an entry needlessly.
func hashKey(key []byte) uint32 {
	hash := fnv.New32a()
	hash.Write(key)
	return hash.Sum32()
}

// A lineage is a provenance together with the held keys themselves. Keys are never posted, so only the reader has them, in its memory.
// A lineage is not modified once it is in use.
type lineage struct {
	provenance
	heldKeys map[string]bool // nil if they are unknown, as after a restart
	trial    trialRead       // the last dry run, if this node has just been a standby; see handback.go
}

// restartAt returns the lineage of a table that equals what an origin has delivered, whatever came before.
func (l lineage) restartAt(from origin, definition string) lineage {
	if l.isSettledAt(from) && l.Definition == definition {
		return l
	}
	return lineage{provenance: provenance{Generation: l.Generation + 1, Definition: definition, Current: from}}
}

// covers reports whether the lineage is about a definition. One whose digest is not yet known counts as unchanged.
func (l lineage) covers(definition string) bool {
	return l.Definition != "" && (definition == "" || definition == l.Definition)
}

// isSettledAt reports whether no other origin matters, which is the usual case.
func (l lineage) isSettledAt(from origin) bool {
	return l.Current == from && l.Held == 0 && !l.hasPrevious()
}

// hasDelivered reports whether an origin is known to have delivered a key of the table.
func (l lineage) hasDelivered(from origin, key []byte) bool {
	knowsHeldKeys := l.Held == 0 || l.heldKeys != nil
	switch {
	case l.trial.hasDelivered(from, key):
		return true
	case from == l.Current && knowsHeldKeys:
		return !l.heldKeys[string(key)]
	case from == l.Previous:
		return !slices.Contains(l.Added, hashKey(key))
	default:
		return false
	}
}

// hold takes the permanent entries of a table and what an origin has just delivered. It returns the entries to import, and the lineage
// after that import.
func (l lineage) hold(from origin, table *packed.Table, delivered iter.Seq2[[]byte, []byte]) (*packed.Table, lineage, error) {
	entries, err := packed.Build(delivered)
	if err != nil {
		return nil, lineage{}, err
	}
	editor := entries.Edit()
	held := map[string]bool{}
	var added []uint32
	for change := range fsm.Diff(table, entries) {
		if change.Old == nil {
			added = append(added, hashKey(change.Key))
		} else if change.New == nil && !l.hasDelivered(from, change.Key) {
			held[string(change.Key)] = true
			editor.Put(change.Key, change.Old)
		}
	}
	return editor.Table(), lineage{provenance: l.afterSync(from, len(held), added), heldKeys: held}, nil
}

// afterUpdate does the work of hold for a fallback copy, which changes as a whole or not at all. It takes the keys that an update adds
// and removes, and returns the lineage after it. If that holds any key, the update must not be made.
func (l lineage) afterUpdate(from origin, added, removed []string) lineage {
	held := map[string]bool{}
	for _, key := range removed {
		if !l.hasDelivered(from, []byte(key)) {
			held[key] = true
		}
	}
	var hashes []uint32
	if len(held) == 0 {
		for _, key := range added {
			hashes = append(hashes, hashKey([]byte(key)))
		}
	}
	return lineage{provenance: l.afterSync(from, len(held), hashes), heldKeys: held}
}

// afterSync returns the provenance after a sync that has held some entries, and has added the keys with the given hashes.
func (p provenance) afterSync(from origin, held int, added []uint32) provenance {
	if from == p.Current && held == p.Held && len(added) == 0 {
		return p
	}
	next := p
	switch from {
	case p.Previous:
		// The source has failed back. The failover is over once that origin has caught up.
		if held == 0 {
			next = p.withoutPrevious()
		}
	case p.Current:
		next = p.withAdded(added)
	default:
		next = p.afterFailover(held, added)
	}
	next.Generation++
	next.Current = from
	next.Held = held
	return next
}

// afterFailover revises Previous and Added for the first sync from a new origin.
func (p provenance) afterFailover(held int, added []uint32) provenance {
	// Only an origin that has delivered the whole table can become Previous. After several failovers, the first such origin stays.
	if !p.hasPrevious() && p.Held == 0 {
		p.Previous = p.Current
	}
	if held > 0 {
		// The new origin lags, so the keys that it adds are old ones whose deletion it has missed. Previous may delete them again.
		return p
	}
	return p.withAdded(added)
}

// withAdded records keys that Previous has not delivered. If they become too many, it forgets Previous instead.
func (p provenance) withAdded(added []uint32) provenance {
	p.Added = slices.Concat(p.Added, added)
	if !p.hasPrevious() || len(p.Added) > maxAddedKeys {
		return p.withoutPrevious()
	}
	return p
}

func (p provenance) hasPrevious() bool {
	return p.Previous != origin{}
}

func (p provenance) withoutPrevious() provenance {
	p.Previous = origin{}
	p.Added = nil
	return p
}

// A lineageStore holds the lineages that this node has written. The zero value has none, and it is safe for concurrent use.
type lineageStore struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]lineage
}

// newest returns the lineage of a table, given the newest provenance on the board.
func (s *lineageStore) newest(table string, posted provenance) lineage {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own := s.byTable[table]; compareProvenances(own.provenance, posted) >= 0 {
		return own
	}
	return lineage{provenance: posted}
}

func (s *lineageStore) store(table string, l lineage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byTable == nil {
		s.byTable = map[string]lineage{}
	}
	s.byTable[table] = l
}

// heldEntries returns the number of entries that the present reader holds.
func (s sharedSource) heldEntries() int {
	if s.provenance.Current.Reader != s.assignment.Reader {
		return 0 // The provenance is still that of the previous reader.
	}
	return s.provenance.Held
}

// heldError explains the held entries of a source, which the named node reads.
func (s sharedSource) heldError(reader string) *api.Error {
	where := "on " + reader
	if host := s.provenance.Current.Host; host != "" {
		where = fmt.Sprintf("from %s on %s", host, reader)
	}
	return api.Errorf(api.BadData, "it is now read %s, where %d of the table's entries are missing; "+
		"they are kept, because that server may lag", where, s.heldEntries()).
		Advise("repair its replication, or restore the previous reader or host; "+
			"only if those entries were deleted on purpose, run: postraft source sync %s --force", s.table)
}
