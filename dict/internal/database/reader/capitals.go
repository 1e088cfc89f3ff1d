package reader

// Postfix converts each key to lower case before it queries a server. If that server compares case, as PostgreSQL does, Postfix never
// finds a row for Info@example.com. The query that lists all rows of the table does return it, and we store it as info@example.com. The
// row would then start to receive mail as soon as the server is down.
//
// Whether case matters depends on the column's type and collation, or on the LDAP attribute. So this file asks the server. For each key
// that a row spells with capitals, it runs Postfix's own query with both spellings. If case turns out to matter, the key gets the answer
// that Postfix gets. The results are cached, because a table is read every few seconds.

import (
	"context"
	"errors"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/copytable"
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

// A capitalizedEntry is an entry of a table, of whose rows at least one has capitals in its key.
type capitalizedEntry struct {
	key      string // info@example.com
	spelling string // Info@example.com
	values   string // from all its rows, separated by commas
}

// A caseCorrection is Postfix's answer for an entry whose rows it does not all find.
type caseCorrection struct {
	values    string // empty if Postfix finds none
	checkedAt time.Time
}

// caseChecks caches the results for one table, by a hash of the query and the entry. A nil value means that case does not matter.
type caseChecks map[uint64]*caseCorrection

// needsCheck reports whether the server must be asked about an entry.
func (c caseChecks) needsCheck(id uint64) bool {
	correction, isKnown := c[id]
	return !isKnown || correction != nil && time.Since(correction.checkedAt) > correctionLifetime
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

	cached := a.history.caseChecks[t.Name]
	current := caseChecks{}
	var checks, harmlessChecks int
	for key, values := range t.sink.entries.All() {
		spelling, hasCapitals := t.sink.spellings[string(key)]
		if !hasCapitals {
			continue
		}
		entry := capitalizedEntry{key: string(key), spelling: spelling, values: string(values)}
		id := xxh3.HashString(lookup.Text + "\x00" + entry.spelling + "\x00" + entry.values)
		if correction, isKnown := cached[id]; isKnown {
			current[id] = correction
		}

		if cached.needsCheck(id) && checks < maxCaseChecks && harmlessChecks < maxHarmlessCaseChecks {
			current[id], err = a.checkCase(ctx, t, lookup, entry)
			if err != nil {
				return err
			}
			checks++
			if current[id] == nil {
				harmlessChecks++
			}
		}
		if correction := current[id]; correction != nil {
			t.sink.replacements[entry.key] = []byte(correction.values)
		}
	}
	a.history.caseChecks[t.Name] = current
	return nil
}

// checkCase looks up both spellings of an entry in one transaction. It returns nil unless that proves that case matters.
func (a *attempt) checkCase(ctx context.Context, t *task, lookup conn.Lookup, entry capitalizedEntry) (*caseCorrection, error) {
	var asSpelled, inLowerCase string
	err := a.transaction.use(ctx, func(int) (err error) {
		asSpelled, err = a.lookUpInSource(ctx, t, lookup, entry.spelling)
		if err != nil {
			return err
		}
		inLowerCase, err = a.lookUpInSource(ctx, t, lookup, entry.key)
		return err
	})
	if errors.Is(err, conn.ErrKeyFails) {
		return nil, nil // Only this key cannot be looked up, for example because it cannot be quoted.
	}
	if err != nil {
		return nil, err
	}
	if !entry.dependsOnCase(asSpelled, inLowerCase) {
		return nil, nil
	}
	return &caseCorrection{values: inLowerCase, checkedAt: time.Now()}, nil
}

// dependsOnCase reports whether the server's answers for the two spellings come from different rows.
func (e capitalizedEntry) dependsOnCase(asSpelled, inLowerCase string) bool {
	if asSpelled == "" {
		return false // The row has just been deleted, or the query converts the column to lower case.
	}
	if !haveSameValues(asSpelled, inLowerCase) {
		return true
	}
	// Two rows may have equal values. The entry then contains both answers.
	return haveSameValues(e.values, asSpelled+","+inLowerCase)
}

// haveSameValues compares two answers, and ignores the order of their values.
func haveSameValues(a, b string) bool {
	return copytable.Answer{Value: a}.Agrees(copytable.Answer{Value: b})
}

// lookUpInSource runs Postfix's query for a key, and returns the formatted result. That is empty if the server finds nothing.
func (a *attempt) lookUpInSource(ctx context.Context, t *task, lookup conn.Lookup, key string) (string, error) {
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
	formatted, err := t.sink.formatValues(key, values)
	return string(formatted), err
}
