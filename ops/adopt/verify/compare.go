// Package verify checks that two tables give the same answers, by looking up the same keys in both. Equal entries do not prove that,
// because Postfix folds keys, skips bad lines and matches patterns in ways of its own.
package verify

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/ops/adopt/internal/load"
	"postraft/proxy/postcmd"
)

// A Lookup looks up keys in one table, and returns an answer for each.
type Lookup func(keys []string) ([]load.Answer, error)

// AskPostfix returns the Lookup for a table of Postfix.
func AskPostfix(ctx context.Context, postfix postcmd.Postfix, table string) Lookup {
	return func(keys []string) ([]load.Answer, error) { return load.AskPostmap(ctx, postfix, table, keys) }
}

// AskOriginal is like AskPostfix for the table from which a source was read. It also works if that table is a very large
// pattern table, or of a type that Postfix no longer has.
func AskOriginal(ctx context.Context, s *load.Source, postfix postcmd.Postfix, table string) Lookup {
	return func(keys []string) ([]load.Answer, error) { return lookupOriginal(ctx, s, postfix, table, keys) }
}

// MaxDifferences limits Check.Differences.
const MaxDifferences = 1000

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
	Key     string      `json:"key"`
	Postfix load.Answer `json:"postfix"`
	Raft    load.Answer `json:"raft"`
}

// Equal reports whether the comparison was conclusive and found no difference. A nil Check, which means that none was needed, is equal.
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

// Compare looks up the same keys in two tables. The old one has the content of source, and its answers become Difference.Postfix. Those of
// the new one become Difference.Raft. all has the other tables of the site, whose keys are realistic input for a pattern table.
//
// Values must be equal, including the order of their members. Only an alias table may differ in what postalias(1) normalizes.
func Compare(source *load.Source, all []*load.Source, askOld, askNew Lookup) (*Check, error) {
	keys, absent := testKeys(source, all)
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
		if oldAnswer == newAnswer || source.Aliases && load.IsStoredAs(newAnswer.Value, oldAnswer.Value) {
			continue
		}
		check.Differ++
		if check.Differ <= MaxDifferences {
			check.Differences = append(check.Differences, Difference{Key: key, Postfix: oldAnswer, Raft: newAnswer})
		}
	}
	if source.Kind == load.SourceServer {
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
	sorted := func(answer load.Answer) []string { return slices.Sorted(strings.SplitSeq(answer.Value, ",")) }
	return slices.Equal(sorted(d.Postfix), sorted(d.Raft))
}

// FailedCheck returns the Check of a comparison that could not be made.
func FailedCheck(err error) *Check {
	return &Check{Differences: []Difference{}, Error: err.Error()}
}

// maxShownKeys limits the keys in a message.
const maxShownKeys = 10

// Abridge quotes the first of some keys, and counts the others.
func Abridge(keys []string) string {
	var quoted []string
	for _, key := range keys[:min(len(keys), maxShownKeys)] {
		quoted = append(quoted, strconv.Quote(key))
	}
	if len(keys) > maxShownKeys {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(keys)-maxShownKeys))
	}
	return strings.Join(quoted, ", ")
}
