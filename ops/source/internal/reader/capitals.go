package reader

// Postfix converts each key to lower case before it queries a server. If that server compares case, as PostgreSQL does, Postfix never
// finds a row for Info@example.com. The query that lists all rows of the table does return it, and we store it as info@example.com. The
// row would then start to receive mail as soon as the server is down.
//
// Whether case matters depends on the column's type and collation, or on the LDAP attribute. So this file asks the server. For each key
// that a row spells with capitals, it runs Postfix's own query with both spellings. If case turns out to matter, the key gets the answer
// that Postfix gets. The results are cached, because a table is read every few seconds.
//
// With smtputf8_enable = no, Postfix converts only the letters A to Z, and so does find a row for groß@example.com. We store that row as
// gross@example.com in any case. Unless that setting is ruled out, an entry therefore keeps the answers for both of these keys.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/conn"
)

// These limit the keys that one reading of a table checks. The following readings check the others.
const (
	maxCaseChecks = 1000

	// maxHarmlessCaseChecks counts only the keys for which case does not matter. It spares a server such as Active Directory, where
	// most addresses have capitals and all of them are found.
	maxHarmlessCaseChecks = 10
)

// correctionLifetime is how long a correction is used before it is checked again, because the column may get another collation.
const correctionLifetime = 15 * time.Minute

// A capitalizedEntry combines the rows that have the same key in lower case. At least one of them spells that key with capitals.
type capitalizedEntry struct {
	key      string // info@example.com
	spelling string // Info@example.com
	values   string // from all its rows, separated by commas

	// unfoldedKeys are the other keys with which Postfix may find some of the rows, such as groß@example.com for gross@example.com.
	unfoldedKeys []string
}

// A caseResult is what the server has shown about one entry. The zero value means that the entry has not been checked.
type caseResult struct {
	checkedAt     time.Time
	caseMatters   bool   // Postfix does not find some of the entry's rows
	correctValues string // Postfix's answer if case matters; empty if it finds no row
}

// needsCheck reports whether the server must be asked about the entry.
func (r caseResult) needsCheck() bool {
	if r.checkedAt.IsZero() {
		return true
	}
	return r.caseMatters && time.Since(r.checkedAt) > correctionLifetime
}

// caseResults caches the results for one table, by a hash of the query and the entry.
type caseResults map[uint64]caseResult

// A caseBudget counts the checks in one reading of a table.
type caseBudget struct {
	total    int
	harmless int
}

func (b *caseBudget) hasRemaining() bool {
	return b.total < maxCaseChecks && b.harmless < maxHarmlessCaseChecks
}

func (b *caseBudget) spend(result caseResult) {
	b.total++
	if !result.caseMatters {
		b.harmless++
	}
}

// correctCapitals removes the values that Postfix would never find from a table that has just been read.
func (a *attempt) correctCapitals(ctx context.Context, t *task) error {
	if len(t.sink.spellings) == 0 {
		return nil
	}
	lookup, err := t.Driver.Lookup(t.File)
	if err != nil || !lookup.IsRepeatable {
		return nil // The file has no query for one key, or running it might change the database.
	}

	cached := a.history.caseResults[t.Name]
	current := caseResults{}
	var budget caseBudget
	for entry := range t.sink.capitalizedEntries {
		id := xxh3.HashString(strings.Join(append([]string{lookup.Text, entry.spelling, entry.values}, entry.unfoldedKeys...), "\x00"))
		result := cached[id]
		if result.needsCheck() && budget.hasRemaining() {
			result, err = a.checkCase(ctx, t, lookup, entry)
			if err != nil {
				return err
			}
			budget.spend(result)
		}
		if result.caseMatters {
			t.sink.replacements[entry.key] = []byte(result.correctValues)
		}
		current[id] = result
	}
	a.history.caseResults[t.Name] = current
	return nil
}

// capitalizedEntries yields the entries that have a row with capitals in its key.
func (s *sourceSink) capitalizedEntries(yield func(capitalizedEntry) bool) {
	for key, values := range s.entries.All() {
		spelling, hasCapitals := s.spellings[string(key)]
		if !hasCapitals {
			continue
		}
		entry := capitalizedEntry{key: string(key), spelling: spelling, values: string(values), unfoldedKeys: s.unfoldedKeys[string(key)]}
		if !yield(entry) {
			return
		}
	}
}

// checkCase looks up both spellings of an entry in one transaction.
func (a *attempt) checkCase(ctx context.Context, t *task, lookup conn.Lookup, entry capitalizedEntry) (caseResult, error) {
	var asSpelled, inLowerCase string
	err := a.transaction.use(ctx, func(int) (err error) {
		asSpelled, err = a.lookUpInSource(ctx, t, lookup, entry.spelling, entry.spelling)
		if err != nil {
			return err
		}
		inLowerCase, err = a.lookUpInLowerCase(ctx, t, lookup, entry)
		return err
	})
	if errors.Is(err, conn.ErrKeyFails) {
		return caseResult{checkedAt: time.Now()}, nil // Only this key cannot be looked up, for example because it cannot be quoted.
	}
	if err != nil {
		return caseResult{}, err
	}
	if !entry.dependsOnCase(asSpelled, inLowerCase) {
		return caseResult{checkedAt: time.Now()}, nil
	}
	return caseResult{checkedAt: time.Now(), caseMatters: true, correctValues: inLowerCase}, nil
}

// lookUpInLowerCase returns the values that Postfix can get for an entry.
func (a *attempt) lookUpInLowerCase(ctx context.Context, t *task, lookup conn.Lookup, entry capitalizedEntry) (string, error) {
	var answers []string
	for _, key := range append([]string{entry.key}, entry.unfoldedKeys...) {
		answer, err := a.lookUpInSource(ctx, t, lookup, key, entry.spelling)
		if err != nil {
			return "", err
		}
		// A collation may treat the keys alike, so that all of them find the same rows.
		isRepeat := slices.ContainsFunc(answers, func(earlier string) bool { return copytable.SameValues(earlier, answer) })
		if answer != "" && !isRepeat {
			answers = append(answers, answer)
		}
	}
	return strings.Join(answers, ","), nil
}

// dependsOnCase reports whether the server's answers for the two spellings come from different rows.
func (e capitalizedEntry) dependsOnCase(asSpelled, inLowerCase string) bool {
	if asSpelled == "" {
		return false // The row has just been deleted, or the query converts the column to lower case.
	}
	if !copytable.SameValues(asSpelled, inLowerCase) {
		return true
	}
	// Equal answers can still come from two rows, if Info@ and info@ both forward to ann@. Each lookup then returns ann@ once, whereas
	// the entry contains it twice.
	return copytable.SameValues(e.values, asSpelled+","+inLowerCase)
}

// lookUpInSource runs Postfix's query for a key, and returns the formatted result. That is empty if the server finds nothing.
// formattedKey takes the place of the key in result_format, so that two spellings which find the same rows have the same result.
func (a *attempt) lookUpInSource(ctx context.Context, t *task, lookup conn.Lookup, key, formattedKey string) (string, error) {
	var values [][]byte
	err := a.query(ctx, func(ctx context.Context) error {
		found, err := a.connection.Table(t.work(a.connection)).Values(ctx, lookup.Shape, key)
		for _, value := range found {
			values = append(values, []byte(value))
		}
		return err
	})
	if err != nil {
		return "", err
	}
	formatted, err := t.sink.formatValues(formattedKey, values)
	return string(formatted), err
}
