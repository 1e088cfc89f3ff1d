package originals

// This file has the state of one history. It records only what an attentive operator would know, and imitates no decision of the product.

import (
	"fmt"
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

	lastNumber int      // makes each new key and value unique
	keys       []string // all keys that the history has used

	inRaft entries // the raft table after the last step

	// wasImported has each key that the raft table has ever had, or that a relay's Postfix had at its migration. Any other key is new.
	wasImported map[string]bool
}

// An original is the part of a history that happens on one relay.
type original struct {
	*history
	*files
	relay *relay

	isMigrated bool
	isBare     bool
	imported   entries // what Postfix had at the migration

	merged     entries  // the source at the migration, or at its last merge
	oldKeys    []string // the keys of the old difference
	wasMissing bool     // the source has been missing since its last merge

}

// source returns the entries of the file whose edits are merged, or nil if that is missing.
func (o *original) source() entries {
	if o.isBare {
		return o.database
	}
	return o.text
}

func (o *original) sourcePath() string {
	if o.isBare {
		return o.databasePath()
	}
	return o.path
}

// discardSource removes a file whose edit adopt has refused.
func (o *original) discardSource() {
	if o.isBare {
		deleteDatabase(o)
	} else {
		renameText(o)
	}
	o.note("discard a refused edit")
}

func (o *original) newKey() string {
	o.lastNumber++
	key := fmt.Sprintf(o.key, o.lastNumber)
	o.keys = append(o.keys, key)
	return key
}

func (o *original) newValue() string {
	o.lastNumber++
	return fmt.Sprintf(o.value, o.lastNumber)
}

func (h *history) pickKey(from entries) string {
	return from.sortedKeys()[h.random.IntN(len(from))]
}

// takeRandomStep takes one of the possible steps, or sometimes none.
func (o *original) takeRandomStep() {
	if o.random.IntN(4) == 0 {
		return
	}
	var candidates []step
	for _, s := range steps() {
		if s.isPossible(o) {
			candidates = append(candidates, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	chosen := candidates[o.random.IntN(len(candidates))]
	chosen.take(o)
	o.note(chosen.name)
}

// takeNamedStep takes a step of a script.
func (o *original) takeNamedStep(name string) {
	for _, s := range steps() {
		if s.name == name && s.isPossible(o) {
			s.take(o)
			o.note(name)
			return
		}
	}
	o.t.Fatalf("table %s cannot take the step %q", o.table, name)
}

func (o *original) note(event string) {
	o.log = append(o.log, fmt.Sprintf("%s: %s; %v, raft table %v", o.relay.agent.Name, event, o.files, o.inRaft))
}

// noteMigration records the files from which the relay has just been migrated.
func (o *original) noteMigration() {
	o.isMigrated = true
	o.isBare = o.text == nil
	o.imported = o.text
	if o.builder != "" {
		o.imported = o.database
	}
	for key := range o.imported {
		o.wasImported[key] = true
	}
	o.merged = o.source()
	o.oldKeys = differingKeys(o.merged, o.imported)
	o.observeRaftTable(o.relay)
	o.note("migrate")
}

// noteMerge records that the source counts as merged. A source without entries does so only if the raft table has lost them all too.
func (o *original) noteMerge() {
	isStillInRaft := func(key string) bool { return o.inRaft[key] != "" }
	switch {
	case o.source() == nil:
		o.wasMissing = true
	case len(o.source()) > 0:
		o.merged = o.source()
		o.wasMissing = false
	case !slices.ContainsFunc(o.merged.sortedKeys(), isStillInRaft):
		o.merged = o.source()
	}
}

// observeRaftTable reads the raft table from a relay.
func (h *history) observeRaftTable(r *relay) {
	h.inRaft = r.raftTable(h)
	for key := range h.inRaft {
		h.wasImported[key] = true
	}
}

// newKeys returns the keys that somebody has added to the source, and that the cluster has never had.
func (o *original) newKeys() []string {
	return slices.DeleteFunc(o.source().sortedKeys(), func(key string) bool { return o.wasImported[key] })
}

// failf fails the test with the whole history.
func (o *original) failf(format string, args ...any) {
	o.t.Helper()
	o.t.Errorf("table %s on %s: %s\n\t%s", o.table, o.relay.agent.Name, fmt.Sprintf(format, args...), strings.Join(o.log, "\n\t"))
}
