package adoptedfile

// A line that is deleted from a file such as /etc/aliases is normally deleted from its table too. But suppose that a package upgrade
// overwrites a file of 400 aliases with its default of 10. Merging that as an edit would delete 390 aliases, and bounce their mail.
//
// This file recognizes such a replaced file, of which the agent merges nothing, and "postraft adopt" only the additions. A file counts as
// replaced if it was deleted and created again, or if it has lost more than half of its keys at once. One lost key is an ordinary edit, even
// in a file of one line.

import (
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

// isFileReplaced reports whether the file seems to be a different file, rather than an edited one. It compares the file with its previous
// version and with the merge base, which has the entries that the table has got from the file.
func (f MergeInput) isFileReplaced() bool {
	if f.IsRecreated {
		return true
	}
	if dict.IsPattern(f.TableType) {
		return lacksMostKeys(keysOf(f.TableType, f.File), keysOf(f.TableType, f.Base))
	}

	// Only the keys that have reached the table count towards the half. Removing lines that never took effect is harmless.
	wereInEffect := f.PreviousFile.Len() - len(missingKeys(f.PreviousFile, f.Base))
	lost := missingKeys(f.PreviousFile, f.File)
	lostInEffect := keysPresentIn(f.Base, lost)
	return len(lost) > 1 && len(lostInEffect) > wereInEffect/2
}

// lacksMostKeys reports whether a file lacks several of the expected keys, and more than half of them.
func lacksMostKeys(file, expected *packed.Table) bool {
	lost := missingKeys(expected, file)
	return len(lost) > 1 && len(lost) > expected.Len()/2
}

// keysDeletedOnlyFromFile returns the keys that the file has lost, and that the table still has.
func keysDeletedOnlyFromFile(f MergeInput) []string {
	lost := missingKeys(keysOf(f.TableType, f.Base), keysOf(f.TableType, f.File))
	return keysPresentIn(keysOf(f.TableType, f.Table), lost)
}

func keysPresentIn(table *packed.Table, keys []string) []string {
	var present []string
	for _, key := range keys {
		if valueOf(table, key).exists {
			present = append(present, key)
		}
	}
	return present
}

// keysOf returns the keys and values that a person sees in a file.
//
// A pattern table, such as cidr, is stored as a list of lines. Its line "10.1.0.0/16 REJECT" has the key 10.1.0.0/16 and the value REJECT,
// and a comment has neither.
func keysOf(tableType string, entries *packed.Table) *packed.Table {
	if !dict.IsPattern(tableType) {
		return entries
	}
	patterns := new(packed.Table).Edit()
	for rule := range pattern.RuleTexts(tableType, pattern.Text(entries.All())) {
		patterns.Put([]byte(rule.Pattern), []byte(rule.Result))
	}
	return patterns.Table()
}
