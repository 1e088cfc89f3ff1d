package importer

// Postfix reads a watched file directly, and nothing expires in a file. So a hand-back writes the temporary entries without which Postfix
// would reject an address, as a revert does:
//
//	# temporary until 2027-04-05 14:32 UTC; delete it then
//	bob@example.com   ann@example.com
//
// The agent publishes such a line like any other. The entry thus becomes permanent on all relays, until somebody deletes the line.

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
)

// keptEntriesStay tells the operator what becomes of the temporary entries in a watched file.
const keptEntriesStay = "they stay on all relays until somebody deletes their lines"

// A KeptFinder returns the temporary entries of a raft table that Postfix needs, if it otherwise finds only the given permanent ones.
type KeptFinder func(ctx context.Context, raftTable string, permanent *packed.Table) ([]load.KeptEntry, error)

// find calls f only for a table that has temporary entries, because f reads all tables of the cluster.
func (f KeptFinder) find(ctx context.Context, name string, table *fsm.Table, permanent *packed.Table) ([]load.KeptEntry, error) {
	if table.TemporaryLen() == 0 {
		return nil, nil
	}
	return f(ctx, name, permanent)
}

// describeKeptEntries returns the lines that show the kept entries in the plan of a hand-back.
func describeKeptEntries(kept []load.KeptEntry) []string {
	if len(kept) == 0 {
		return nil
	}
	var names []string
	for _, entry := range kept {
		names = append(names, fmt.Sprintf("%q (until %s)", entry.Key, entry.End))
	}
	const reason = "    mail may be rejected without these temporary entries, so the file gets them, and "
	return []string{reason + keptEntriesStay + ": " + strings.Join(names, ", ")}
}

// checkNoneNeeded returns an error if Postfix would reject mail because a file that gets no hand-back lacks a temporary entry.
func checkNoneNeeded(p *plan.Plan, file restoredFile) error {
	raftTable := file.watched.Table
	if len(file.kept) == 0 || p.Options.Keep || p.Options.Replace || p.IsWatchedHere(raftTable) {
		return nil
	}
	inFile, err := readEntriesIfExists(file.source.AdoptedFile)
	if err != nil {
		return api.Errorf(api.Config, "--watch %s: read %s: %v", raftTable, file.name.Map, err)
	}
	var missing []string
	for _, entry := range file.kept {
		if !hasEntry(inFile, entry.Key, entry.Value) {
			missing = append(missing, entry.Key)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return api.Errorf(api.Usage, "--watch %s: Postfix would reject mail, because %s is maintained elsewhere, "+
		"and lacks these temporary entries: %s", raftTable, file.name.Map, verify.Abridge(missing)).
		AdviseUnchanged("add them where that file comes from, and repeat the command; "+
			"or end each, as with: postraft delete %s %s --temporary", raftTable, tablefile.ShellQuote(missing[0]))
}

// warnOfTemporaryEntries lists the temporary entries that Postfix no longer finds once it reads a file with the given entries.
func (o *OriginalEdits) warnOfTemporaryEntries(file restoredFile, inFile *packed.Table) {
	var keys []string
	for key, item := range file.table.TemporaryItems() {
		if !hasEntry(inFile, string(key), item.Temporary.Value) {
			keys = append(keys, string(key))
		}
	}
	if len(keys) > 0 {
		o.warnf("Postfix on this relay will read %s, where these temporary entries do not apply: %s", file.name, verify.Abridge(keys))
	}
}

// areKeptEntries reports whether the file of a table marks each of some keys with the comment of a kept entry.
func areKeptEntries(t *plan.Table, keys []string) bool {
	isMarked := map[string]bool{}
	for _, comment := range t.Source.Comments {
		if load.IsTemporaryComment(comment.Note) {
			isMarked[string(comment.Key)] = true
		}
	}
	return !slices.ContainsFunc(keys, func(key string) bool { return !isMarked[key] })
}

func hasEntry(entries *packed.Table, key string, value []byte) bool {
	found, exists := entries.Get([]byte(key))
	return exists && bytes.Equal(found, value)
}
