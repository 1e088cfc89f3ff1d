package mta

import (
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/proxy/postcmd"
)

// singleLookups is how many keys of a table are looked up one by one before the rest is batched. An ordinary trace stays
// below it, and so sends an SQL or LDAP server only the queries that Postfix would send.
const singleLookups = 12

// maxFailures is after how many failed runs in a row a table is given up. postmap(1) sleeps for a second before it exits with an error, so
// a run for each key of an unusable table would take minutes. A single failure may be caused by its key.
const maxFailures = 2

// A postmapReader looks up keys with postmap(1), and remembers the answers.
type postmapReader struct {
	postfix  postcmd.Postfix
	tables   map[string]*postmapTable
	batching bool // see Instance.Batch

	recent    *recentAnswers
	versionOf func(table string) tableVersion
}

// A postmapTable is what a postmapReader knows about one table.
type postmapTable struct {
	version tableVersion             // before the first lookup
	answers map[string]postmapAnswer // by key
	pending map[string]bool          // the keys that have been reported missing without a lookup
	single  bool                     // a batch has failed, and only single lookups can tell for which key

	failures    int   // of the latest runs, in a row
	lastFailure error // is the answer for all further keys after maxFailures
}

func (t *postmapTable) noteRun(err error) {
	if err == nil {
		t.failures = 0
		return
	}
	t.failures++
	t.lastFailure = err
}

type postmapAnswer struct {
	value string
	found bool
	err   error
}

func newPostmapReader(m model, versionOf func(table string) tableVersion) *postmapReader {
	return &postmapReader{
		postfix:   postcmd.Commands(m.config.Dir()),
		recent:    m.recent,
		versionOf: versionOf,
		tables:    make(map[string]*postmapTable),
	}
}

// hasRead reports whether the reader has been asked for a key of the table.
func (r *postmapReader) hasRead(name string) bool {
	return r.tables[name] != nil
}

// lookup looks up a key or, while batching, may postpone that until flush and report the key as missing.
func (r *postmapReader) lookup(ctx context.Context, name, key string) (value string, found bool, err error) {
	table := r.tables[name]
	if table == nil {
		table = &postmapTable{
			version: r.versionOf(name),
			answers: make(map[string]postmapAnswer),
			pending: make(map[string]bool),
		}
		r.tables[name] = table
	}

	answer, known := table.answers[key]
	if known {
		return answer.value, answer.found, answer.err
	}
	if answer, known = r.recent.find(table.version, key); known {
		table.answers[key] = answer
		return answer.value, answer.found, nil
	}
	if table.failures >= maxFailures {
		return "", false, table.lastFailure
	}
	// In the output of a batch, a tab ends the key.
	if r.batching && !table.single && len(table.answers) >= singleLookups && !strings.ContainsAny(key, "\t\n") {
		table.pending[key] = true
		return "", false, nil
	}

	answer.value, answer.found, answer.err = r.postfix.Lookup(ctx, name, key)
	table.noteRun(answer.err)
	r.recent.add(table.version, key, answer)
	table.answers[key] = answer
	return answer.value, answer.found, answer.err
}

// flush looks up the postponed keys, and reports whether there were any.
func (r *postmapReader) flush(ctx context.Context) bool {
	flushed := false
	for name, table := range r.tables {
		if len(table.pending) == 0 {
			continue
		}
		flushed = true

		keys := slices.Collect(maps.Keys(table.pending))
		clear(table.pending)
		result, err := r.postfix.Query(ctx, postcmd.Query{Table: name, Keys: keys})
		table.noteRun(err)
		if err != nil {
			table.single = true
			continue
		}
		for _, key := range keys {
			value, found := result.Values[key]
			table.answers[key] = postmapAnswer{
				value: value,
				found: found,
			}
			r.recent.add(table.version, key, table.answers[key])
		}
	}
	return flushed
}

// maxRememberedAnswers is how many answers of one table are kept from one Batch to the next.
const maxRememberedAnswers = 100_000

// trim forgets the answers of the tables that have been asked very often. It bounds the memory of a caller that uses one Instance for a
// million addresses.
func (r *postmapReader) trim() {
	for _, table := range r.tables {
		if len(table.answers) > maxRememberedAnswers {
			clear(table.answers)
		}
	}
}
