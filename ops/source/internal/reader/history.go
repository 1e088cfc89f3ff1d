package reader

import (
	"time"

	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
)

// A history is what a Reader remembers from one round to the next. It only saves work, so losing it does no harm.
type history struct {
	sources      map[string]contentHistory // by Table.Name
	serverTables map[string]contentHistory // by the name on the server
	copies       map[string]*copyHistory   // by Table.Name
	caseResults  map[string]caseResults    // by Table.Name

	// changes counts how often a source or a server's table has differed from its previous reading.
	changes int
}

// A contentHistory describes the last reading of a source or of a server's table.
type contentHistory struct {
	rows     int
	checksum uint64
	readTime time.Duration
}

// A copyHistory describes the earlier rounds of a fallback copy.
type copyHistory struct {
	// These identify the query. Another one starts a new history.
	definition      string
	hasSecretValues bool

	plan      *queryshape.Plan // which tables the query uses; nil until the server's catalog has been read
	plannedAt time.Time

	// These describe the last time that all those tables were read.
	seenChanges int       // history.changes at that time
	recheckAt   time.Time // when the large ones must be read again, although nothing else has changed

	// These describe the last update.
	isCurrent     bool   // there has been one, and it has not been discarded
	inputChecksum uint64 // see attempt.inputChecksum
	usesSiteNames bool   // it has chosen its keys from all tables of the database, and not only from its own
	pending       int    // the lookups that it has left for later

	renewal renewal

	// These describe the challenges; see firstrows.go.
	sample    []copyfill.SampleTable
	sampledAt time.Time
	challenge copyfill.Challenge
}

func newHistory() *history {
	return &history{
		sources:      map[string]contentHistory{},
		serverTables: map[string]contentHistory{},
		copies:       map[string]*copyHistory{},
		caseResults:  map[string]caseResults{},
	}
}

// recordReading stores a reading in history.sources or history.serverTables, and notes how it differs from the previous one.
func (a *attempt) recordReading(contents map[string]contentHistory, name string, reading contentHistory) {
	previous := contents[name]
	contents[name] = reading
	if reading.checksum != previous.checksum {
		a.history.changes++
	}
	if reading.rows < previous.rows {
		a.hasShrunk = true
	}
}

func (h *history) copyOf(t *task) *copyHistory {
	known := h.copies[t.Name]
	if known == nil || known.definition != t.Query.Definition || known.hasSecretValues != t.Query.HasSecretValues {
		known = &copyHistory{definition: t.Query.Definition, hasSecretValues: t.Query.HasSecretValues}
		h.copies[t.Name] = known
	}
	return known
}

func (h *history) forgetCopy(t *task) {
	delete(h.copies, t.Name)
}
