package source

import (
	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// A copyState is what a Reader remembers of a fallback copy. It only saves work, so losing it does no harm.
type copyState struct {
	definition      string
	hasSecretValues bool

	plan      *queryshape.Plan    // nil until the catalog has been read
	ldapTypes map[string][]string // see ldapTable.returnedTypes

	// These describe the last update, if isUpdated says that there has been one.
	isUpdated     bool
	input         uint64 // see copyRound.inputOf
	usesSiteNames bool   // its keys are chosen from all tables of the database
	pending       int    // the probes that it has not asked for lack of budget

	renewal renewal
}

func newCopyState(query copyfill.Query) *copyState {
	return &copyState{definition: query.Definition, hasSecretValues: query.HasSecretValues, ldapTypes: map[string][]string{}}
}

func (s *copyState) recordUpdate(job copyfill.Job, result copyfill.Result) {
	s.isUpdated = true
	s.usesSiteNames = result.UsesSiteNames
	s.pending = result.Pending
	s.renewal.record(job, result)
}
