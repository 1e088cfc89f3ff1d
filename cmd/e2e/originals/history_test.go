package originals

// This file has the model of one history: a sequence of steps, such as "postmap", that an operator takes on one table. The model records
// only what an attentive operator would know, and imitates no decision of the product.
//
// A table has a text (/etc/postfix/virtual) and usually a database (virtual.db). Its source is the file whose edits adopt merges into the
// raft table: the text, or the database if there was no text at the migration. The entries of a missing file are nil, and those of an
// empty file are an empty map.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// A history is the life of one raft table, and of its original files on each relay.
type history struct {
	table    string             // the name of the raft table, and of its text
	hasRules bool               // the table is of the type cidr
	script   map[phase][]string // nil for a random history
	random   *rand.Rand
	log      []string // the steps so far

	mayBeDeployed bool // the history may have steps that run "postraft apply"
	isDeployed    bool // it has had such a step

	lastNumber int      // makes each new key and value unique
	keys       []string // all keys that the history has used

	inRaft entries // the raft table after the last step

	// isKnownKey has each key that the raft table has ever had, or that a relay's Postfix had at its migration. Any other key is new.
	isKnownKey map[string]bool

	lastWriter map[entry]writer // of each entry that the raft table has got since the migration
}

// A relayTable is the table of a history on one relay.
type relayTable struct {
	*history // is shared by all relays; provides table, inRaft and isKnownKey
	*files   // belong to this relay; provide path, text and database
	relay    *relay

	isMigrated     bool
	isDatabaseOnly bool     // the table had no text at the migration
	atMigration    entries  // what Postfix found at the migration
	oldDifference  []string // the keys on which the text and the database disagreed at the migration

	lastMerged entries // the source at the migration, or at its last merge
	wasMissing bool    // the source has been missing since its last merge

	old           oldEntries       // for the revert; see received_test.go
	repeatedEdits map[entry]writer // with the earlier writer of each; see repeated_test.go
	outdatedEdits map[entry]bool   // until the next repair; see outdated_test.go

	isWoken    bool            // the source has been edited, or the database has been rebuilt from it
	conflicts  entries         // the lines of the source that a run has left out because of the raft table, by key; "" is a removed line
	wasLeftOut map[string]bool // the keys of all earlier conflicts
}

// source returns the entries of the file whose edits are merged, or nil if that is missing.
func (rt *relayTable) source() entries {
	if rt.isDatabaseOnly {
		return rt.database
	}
	return rt.text
}

func (rt *relayTable) sourcePath() string {
	if rt.isDatabaseOnly {
		return rt.databasePath()
	}
	return rt.path
}

// discardSource removes a file whose edit adopt has refused.
func (rt *relayTable) discardSource() {
	if rt.isDatabaseOnly {
		deleteDatabase(rt)
	} else {
		renameText(rt)
	}
	rt.logStep("discard a refused edit")
}

func (rt *relayTable) newKey() string {
	rt.lastNumber++
	key := fmt.Sprintf(rt.key, rt.lastNumber)
	rt.keys = append(rt.keys, key)
	return key
}

func (rt *relayTable) newValue() string {
	rt.lastNumber++
	return fmt.Sprintf(rt.value, rt.lastNumber)
}

// lastKey returns the key of the text that is the newest.
func (rt *relayTable) lastKey() string {
	for _, key := range slices.Backward(rt.keys) {
		if rt.text[key] != "" {
			return key
		}
	}
	return ""
}

func (h *history) pickKey(from entries) string {
	return from.sortedKeys()[h.random.IntN(len(from))]
}

// takeRandomStep takes one of the possible steps, or sometimes none.
func (rt *relayTable) takeRandomStep() {
	if rt.random.IntN(4) == 0 {
		return
	}
	var candidates []step
	for _, s := range steps() {
		if s.isPossible(rt) {
			candidates = append(candidates, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	chosen := candidates[rt.random.IntN(len(candidates))]
	chosen.take(rt)
	rt.logStep(chosen.name)
}

// takeNamedStep takes a step of a script.
func (rt *relayTable) takeNamedStep(name string) {
	for _, s := range steps() {
		if s.name == name && s.isPossible(rt) {
			s.take(rt)
			rt.logStep(name)
			return
		}
	}
	rt.t.Fatalf("table %s cannot take the step %q", rt.table, name)
}

func (rt *relayTable) logStep(event string) {
	rt.log = append(rt.log, fmt.Sprintf("%s: %s; %v, raft table %v", rt.relay.Agent.Name, event, rt.files, rt.inRaft))
}

// markMigrated records the files from which the relay has just been migrated.
func (rt *relayTable) markMigrated() {
	rt.isMigrated = true
	rt.conflicts = entries{}
	rt.wasLeftOut = map[string]bool{}
	rt.repeatedEdits = map[entry]writer{}
	rt.outdatedEdits = map[entry]bool{}
	rt.isDatabaseOnly = rt.text == nil
	rt.atMigration = rt.text
	if rt.builder != "" {
		rt.atMigration = rt.database
	}
	for key := range rt.atMigration {
		rt.isKnownKey[key] = true
	}
	rt.old = newOldEntries(rt.atMigration)
	rt.lastMerged = rt.source()
	rt.oldDifference = differingKeys(rt.lastMerged, rt.atMigration)
	rt.refreshRaftTable(rt.relay)
	rt.logStep("migrate")
}

// markMerged records that the raft table has received the edits of the source. An emptied source is an exception, because adopt never
// empties a raft table. The model waits until somebody has deleted the keys from the raft table.
func (rt *relayTable) markMerged() {
	isStillInRaft := func(key string) bool { return rt.inRaft[key] != "" }
	switch {
	case rt.source() == nil:
		rt.wasMissing = true
	case len(rt.source()) > 0:
		rt.lastMerged = rt.source()
		rt.wasMissing = false
	case !slices.ContainsFunc(rt.lastMerged.sortedKeys(), isStillInRaft):
		rt.lastMerged = rt.source()
	}
}

// markSettled records the lines that the agent has seen in both the text and the raft table. A cidr table is only compared as a whole.
func (rt *relayTable) markSettled() {
	if !rt.isReadableByAgent() || rt.hasRules || rt.mayLookReplaced() {
		return
	}
	for key, value := range rt.source() {
		if rt.inRaft[key] == value {
			rt.lastMerged = rt.lastMerged.with(key, value)
			rt.oldDifference = slices.DeleteFunc(rt.oldDifference, func(old string) bool { return old == key })
		}
	}
}

// forgetEndedConflicts drops each conflict whose line was edited again, or with which the raft table has come to agree.
func (rt *relayTable) forgetEndedConflicts() {
	maps.DeleteFunc(rt.conflicts, func(key, line string) bool {
		return rt.mayLookReplaced() || rt.source()[key] != line || rt.inRaft[key] == line
	})
}

// refreshRaftTable reads the raft table from a relay.
func (h *history) refreshRaftTable(r *relay) {
	h.inRaft = r.raftTable(h)
	for key := range h.inRaft {
		h.isKnownKey[key] = true
	}
}

// newKeys returns the keys that somebody has added to the source, and that the cluster has never had.
func (rt *relayTable) newKeys() []string {
	return slices.DeleteFunc(rt.source().sortedKeys(), func(key string) bool { return rt.isKnownKey[key] })
}

// failf fails the test with the whole history.
func (rt *relayTable) failf(format string, args ...any) {
	rt.t.Helper()
	rt.t.Errorf("table %s on %s: %s\n\t%s", rt.table, rt.relay.Agent.Name, fmt.Sprintf(format, args...), strings.Join(rt.log, "\n\t"))
}
