package adoptedfile

// The agent merges a change of /etc/postfix/virtual only when plain Postfix would have obeyed it. Postfix reads virtual.db and not the
// text, so this file looks at both:
//
//	text          database              the agent
//	changed       unchanged             waits for postmap(1)
//	changed       has the same change   accepts the change
//	unchanged     has a new value       accepts that value, which stems from "postmap -i"
//	has the key   has lost it           only warns, because postmap may have failed halfway

import (
	"slices"

	"postraft/dict"
	"postraft/fsm/packed"
)

// textWithAcceptedChanges returns the text of the last merge, plus the changes that the agent accepts.
func textWithAcceptedChanges(input MergeInput, database databaseVersions, allowed scope) *packed.Table {
	keys := slices.Concat(keysConfirmedByPostmap(input, database), keysWrittenToDatabase(database))
	if allowed.allowsOnlyAdditions() {
		keys = slices.DeleteFunc(keys, input.hasKey)
	}
	return withValuesFrom(input.PreviousFile, database.current, keys)
}

// keysConfirmedByPostmap returns the keys that were added, changed or deleted in the text, and in which the database agrees with the text.
func keysConfirmedByPostmap(input MergeInput, database databaseVersions) []string {
	var keys []string
	for _, key := range differingKeys(input.File, input.PreviousFile) {
		inText := valueOf(input.File, key)
		if !inText.exists && database.isBare {
			continue // Without a real text, a deletion cannot be told from a failure of postmap.
		}
		if inText == valueOf(database.current, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// keysWrittenToDatabase returns the keys that have a new value in the database, whatever the text says.
func keysWrittenToDatabase(database databaseVersions) []string {
	changes := Compare(dict.TypeHash, database.previous, database.current)
	return slices.Concat(changes.Added, changes.Changed)
}

// hasKey reports whether a key was known at the last merge, so that a value for it is no addition.
func (s MergeState) hasKey(key string) bool {
	return valueOf(s.Base, key).exists || valueOf(s.PreviousFile, key).exists
}
