package adoptedfile

// This file decides what an edit of a text file, such as /etc/postfix/virtual, means for the raft table that has replaced the file.
//
// Importing the text would undo every change of the table since the migration. So each key is compared with two saved versions: the entries
// that were imported into the table, and those that were last seen in the text. For example:
//
//	key        imported   seen   text   table   verdict
//	jobs@      -          -      ann    ann     settled: somebody has made the same change with "postraft put"
//	info@      ann        ann    ann    bob     settled: only the table has changed
//	press@     -          -      ann    -       edit: it is merged
//	desk@      edda       olaf   olaf   edda    old difference: postmap was forgotten before the migration
//	payroll@   olaf       olaf   -      pia     conflict: both sides have changed, and the table keeps its value
//
// Invariant: a run without --repair may be unattended, so it merges only edits. Old differences and conflicts stay open, which means that
// they are reported until a repair has shown them to the operator. The repair merges the old differences.
//
// The saved versions advance in two ways. In the example, the agent at once saves that jobs@ is ann (Decision.Settled), so a later
// "postraft delete" of jobs@ is not undone by its line. adopt saves press@ too, but only once it has merged that line (Decision.Next).

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// Saved is what is remembered about a text between two decisions. A version that is unknown is nil, and counts as empty.
type Saved struct {
	Imported *packed.Table // the entries that the table has got from this relay
	Seen     *packed.Table // the entries of the text at the migration, or at its last merge

	IsPartlyMerged bool // an earlier edit of the text has left some keys open
}

// Facts are the input of Decide.
type Facts struct {
	Saved
	Text      *packed.Table // the present entries of the file
	Table     *packed.Table // the present entries of the raft table, without temporary ones
	TableType string

	IsRecreated bool // the file was deleted, and another has taken its place
	IsRebuilt   bool // postmap has built the database from the text since the migration
	IsRepair    bool // the run has --repair, so an operator reviews its plan
}

// A Decision says what to merge, what to report, and what to save. Its lists contain keys, or the patterns of a table such as cidr.
type Decision struct {
	Entries *packed.Table // of the table after the merge

	OldDifferences []string // Entries includes them only in a repair
	Conflicts      []string
	Skipped        []string // the table keeps their values, because the text seems to be another file; see looksReplaced
	IsEmptied      bool     // the text has lost all its entries, which is never merged

	Next    Saved // what adopt saves once the table has Entries
	Settled Saved // what the agent saves without a merge; only the settled keys have advanced
}

// Decide compares a text with its table. It has no side effects, so the agent and "postraft adopt" come to the same result.
func Decide(f Facts) Decision {
	f.Seen = cmp.Or(f.Seen, new(packed.Table))
	f.Imported = cmp.Or(f.Imported, new(packed.Table))
	if !dict.IsPattern(f.TableType) {
		f.Imported = withAgreedEntries(f.Imported, f.Seen, f.Table) // A line that was seen earlier may have been added with "put" since.
	}

	// A text that nobody maintains may be years old. Not even a repair applies it, because every upgrade of postraft runs one.
	isMaintained := f.isTextEdited() || f.IsPartlyMerged || f.IsRebuilt
	switch {
	case !isMaintained:
		return Decision{Entries: f.Table, Next: f.Saved, Settled: f.Saved}
	case keysOf(f.TableType, f.Text).Len() == 0:
		return decideEmptied(f)
	case dict.IsPattern(f.TableType):
		return decideRules(f)
	default:
		return decideKeys(f)
	}
}

func (f Facts) isTextEdited() bool {
	return f.Seen == nil || f.Text.Digest() != f.Seen.Digest()
}

// A verdict says what has happened to one key.
type verdict int

const (
	settled        verdict = iota // the text has nothing new for the table
	edit                          // the text has changed, and the table has not
	oldDifference                 // the text disagrees with what was imported, and did so when it was last seen
	conflict                      // the text and the table have changed differently
	goneEverywhere                // the key was imported from the database, and is now in neither the text nor the table
	skipped                       // the text seems to be another file, so the table keeps its value
)

// A value is what one version has for a key. The zero value stands for a missing entry.
type value struct {
	exists bool
	text   string
}

func valueOf(entries *packed.Table, key string) value {
	text, exists := entries.Get([]byte(key))
	return value{exists: exists, text: string(text)}
}

// judge returns the verdict on one key. It is never skipped, because that depends on the whole text.
func judge(imported, seen, text, table value) verdict {
	switch {
	case !seen.exists && !text.exists && !table.exists:
		return goneEverywhere
	case text == table, text == imported:
		return settled
	case text == seen && table == imported:
		return oldDifference
	case table == imported, table == seen:
		return edit
	default:
		return conflict
	}
}

// decideKeys is Decide for a table with fixed keys.
func decideKeys(f Facts) Decision {
	isReplaced := f.IsRecreated || looksReplaced(f.Imported, f.Seen, f.Text)
	isOutdated := looksReplaced(f.Imported, f.Imported, f.Text) // The text lacks most imported keys, whether or not it ever had them.

	keys := map[verdict][]string{}
	for _, key := range differingKeys(f.Text, f.Imported, f.Seen) {
		inTable := valueOf(f.Table, key)
		found := judge(valueOf(f.Imported, key), valueOf(f.Seen, key), valueOf(f.Text, key), inTable)
		canOnlyAdd := isReplaced || (isOutdated && f.IsRepair && found == oldDifference)
		if canOnlyAdd && inTable.exists && found != settled {
			found = skipped
		}
		keys[found] = append(keys[found], key)
	}

	merged := keys[edit]
	if f.IsRepair {
		merged = slices.Concat(keys[edit], keys[oldDifference])
	}
	decision := Decision{
		Entries:        withValuesFrom(f.Table, f.Text, merged),
		OldDifferences: keys[oldDifference],
		Conflicts:      keys[conflict],
		Skipped:        keys[skipped],
		Next:           savedAfterMerge(f, keys),
		Settled:        f.Saved,
	}
	if isReplaced {
		// Seen must not advance before the merge. Otherwise the text could stop looking replaced, and then delete what it lacks.
		decision.Settled.Imported = withAgreedEntries(f.Imported, f.Text, f.Table)
	} else {
		decision.Settled = savedWithSettled(f, keys)
	}
	return decision
}

// savedAfterMerge returns the versions for Decision.Next. Both become the text, but two kinds of key keep their imported value:
//
//   - an open key, so that it is reported again;
//   - a key that is gone everywhere, so that its line is not merged when somebody corrects the outdated text.
//
// Once the operator has dealt with all open keys, nothing is kept, and any later line of the text counts as new.
func savedAfterMerge(f Facts, keys map[verdict][]string) Saved {
	open := slices.Concat(keys[oldDifference], keys[conflict])
	hasOperatorResolvedAll := f.IsRepair || (f.IsPartlyMerged && len(open) == 0)
	if hasOperatorResolvedAll {
		return fullyMerged(f.Text)
	}
	return Saved{
		Imported:       withValuesFrom(f.Text, f.Imported, slices.Concat(open, keys[goneEverywhere])),
		Seen:           f.Text,
		IsPartlyMerged: len(open) > 0 && (f.IsPartlyMerged || f.isTextEdited()),
	}
}

// savedWithSettled returns the versions for Decision.Settled.
func savedWithSettled(f Facts, keys map[verdict][]string) Saved {
	isMissingInText := func(key string) bool { return !valueOf(f.Text, key).exists }
	mayBeHalfWritten := slices.ContainsFunc(keys[edit], isMissingInText)
	if mayBeHalfWritten {
		// A key that is missing now may be back in a moment. If it were settled as missing, its line would then count as a new one.
		return f.Saved.WithSettled(f.Text, slices.DeleteFunc(keys[settled], isMissingInText))
	}
	return f.Saved.WithSettled(f.Text, keys[settled])
}

// WithSettled returns the versions in which some keys have the values of a text. If that changes the seen version, somebody is
// editing the text, so its old differences are reported from now on.
func (saved Saved) WithSettled(text *packed.Table, keys []string) Saved {
	seen := withValuesFrom(saved.Seen, text, keys)
	return Saved{
		Imported:       withValuesFrom(saved.Imported, text, keys),
		Seen:           seen,
		IsPartlyMerged: saved.IsPartlyMerged || seen.Digest() != saved.Seen.Digest(),
	}
}

// fullyMerged returns the versions of a text that has no open keys.
func fullyMerged(text *packed.Table) Saved {
	return Saved{Imported: text, Seen: text}
}

// decideEmptied is Decide for a text without entries, which may be a mere placeholder. The saved versions stay as they are, because the
// entries that were deleted from the table would otherwise count as new when the real text returns.
func decideEmptied(f Facts) Decision {
	keptKeys := lostKeysInTable(f)
	if len(keptKeys) == 0 && !f.IsRecreated {
		// The operator has deleted the entries from the table too.
		return Decision{Entries: f.Table, Next: fullyMerged(f.Text), Settled: fullyMerged(f.Text)}
	}
	return Decision{Entries: f.Table, Skipped: keptKeys, IsEmptied: true, Next: f.Saved, Settled: f.Saved}
}

// looksReplaced reports whether a text lacks most of the keys that are both imported and seen. Such a text is probably another file, for
// example the default of a package, and must not change or delete entries. One lost key is an ordinary edit even in a small table.
func looksReplaced(imported, seen, text *packed.Table) bool {
	inBoth := seen.Len() - len(missingKeys(seen, imported))
	lost := missingKeys(seen, text)
	lostFromBoth := 0
	for _, key := range lost {
		if valueOf(imported, key).exists {
			lostFromBoth++
		}
	}
	return len(lost) > 1 && 2*lostFromBoth > inBoth
}

// withAgreedEntries returns imported with each entry that the text and the table have in common.
func withAgreedEntries(imported, text, table *packed.Table) *packed.Table {
	editor := imported.Edit()
	for change := range fsm.Diff(imported, text) {
		inText := valueOf(text, string(change.Key))
		if inText.exists && inText == valueOf(table, string(change.Key)) {
			editor.Put(change.Key, change.New)
		}
	}
	return editor.Table()
}
