package adopt

import (
	"fmt"
	"slices"
	"strings"
)

// maxDifferences limits Check.Differences.
const maxDifferences = 1000

// A Check is the result of looking up the same keys in a Postfix table and in its replacement.
type Check struct {
	Keys        int          `json:"keys"`        // number of keys
	Found       int          `json:"found"`       // keys that the Postfix table has
	Absent      int          `json:"absent"`      // keys that were made up to be in neither table
	Differ      int          `json:"differ"`      // keys with different answers
	Differences []Difference `json:"differences"` // the first of them

	Error string `json:"error,omitempty"` // why the comparison has failed, or proves nothing
	Hint  string `json:"hint,omitempty"`  // the likely cause of the differences
}

// A Difference is a key for which the two tables have different answers.
type Difference struct {
	Key     string `json:"key"`
	Postfix Answer `json:"postfix"`
	Raft    Answer `json:"raft"`
}

// Equal reports whether the replacement can be trusted. Nil, which means that no check was needed, is equal.
//
// If no key has returned a value, that holds only for a file, whose content is known without lookups.
func (c *Check) Equal() bool {
	return c == nil || c.Differ == 0 && c.Error == ""
}

// Failure says why a check is not Equal.
func (c *Check) Failure() string {
	if c.Error != "" {
		return c.Error
	}
	return fmt.Sprintf("%d of %d answers differ, the first for %q", c.Differ, c.Keys, c.Differences[0].Key)
}

// compare looks up the same keys in two tables, of which the old one has the content of source. Values must be exactly equal,
// including their order.
func compare(source *Source, all []*Source, askOld, askNew func(keys []string) ([]Answer, error)) (*Check, error) {
	keys, absent := verifyKeys(source, all)
	oldAnswers, err := askOld(keys)
	if err != nil {
		return nil, err
	}
	newAnswers, err := askNew(keys)
	if err != nil {
		return nil, err
	}

	check := &Check{Keys: len(keys), Absent: absent, Differences: []Difference{}}
	for i, key := range keys {
		oldAnswer, newAnswer := oldAnswers[i], newAnswers[i]
		if oldAnswer.Found {
			check.Found++
		}
		if oldAnswer == newAnswer || source.Aliases && isStoredAs(newAnswer.Value, oldAnswer.Value) {
			continue
		}
		check.Differ++
		if check.Differ <= maxDifferences {
			check.Differences = append(check.Differences, Difference{Key: key, Postfix: oldAnswer, Raft: newAnswer})
		}
	}
	if source.Kind == SourceServer {
		check.interpretForServer()
	}
	return check, nil
}

// interpretForServer sets Error and Hint for a table on an SQL or LDAP server.
func (c *Check) interpretForServer() {
	isMissing := func(d Difference) bool { return !d.Raft.Found }
	switch {
	case c.Found == 0 && c.Differ == 0:
		c.Error = fmt.Sprintf("none of %d keys returned a value, so the comparison proves nothing", c.Keys)
	case slices.ContainsFunc(c.Differences, isMissing):
		c.Hint = "the query for all entries misses keys that Postfix finds"
	case slices.ContainsFunc(c.Differences, Difference.isOnlyInOrder):
		c.Hint = "the values are in a different order; for SQL, give query and dump_query the same ORDER BY"
	}
}

func (d Difference) isOnlyInOrder() bool {
	sorted := func(answer Answer) []string { return slices.Sorted(strings.SplitSeq(answer.Value, ",")) }
	return slices.Equal(sorted(d.Postfix), sorted(d.Raft))
}
