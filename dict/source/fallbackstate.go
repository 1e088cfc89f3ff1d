package source

import (
	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// A fallbackState is what a Reader remembers of a fallback copy. It only saves work, so losing it does no harm.
type fallbackState struct {
	definition      string
	hasSecretValues bool

	plan      *queryshape.Plan    // nil until the catalog has been read
	ldapTypes map[string][]string // see ldapTable.returnedTypes

	// These describe the last update, if isUpdated says that there has been one.
	isUpdated     bool
	inputChecksum uint64 // see fallbackRound.inputChecksum
	usesSiteNames bool   // its keys are chosen from all tables of the database
	pending       int    // the probes that it has not asked for lack of budget

	renewal renewal
}

func newFallbackState(query copyfill.Query) *fallbackState {
	return &fallbackState{definition: query.Definition, hasSecretValues: query.HasSecretValues, ldapTypes: map[string][]string{}}
}

func (s *fallbackState) isFor(query copyfill.Query) bool {
	return s.definition == query.Definition && s.hasSecretValues == query.HasSecretValues
}

func (s *fallbackState) recordUpdate(job copyfill.Job, result copyfill.Result) {
	s.isUpdated = true
	s.usesSiteNames = result.UsesSiteNames
	s.pending = result.Pending
	s.renewal.record(job, result)
}
