package service

// This file adds to the report of a restore what package tables cannot know: what the stored tokens mean, and which tables have a source.

import (
	"context"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

func (s *Service) markSynchronized(restored []tables.RestoredTable) {
	for i, table := range restored {
		_, hasSource := s.config.Sources.SourceOf(table.Table)
		restored[i].Synchronized = hasSource || s.watchedFilesOf(table.Table) != ""
	}
}

// A tokenReporter is the Adviser that says what becomes of the tokens. It reads the plan before the commit, which consumes the entries.
type tokenReporter struct {
	tokens []api.RestoredToken // for the latest plan
}

// Inspect accepts every plan.
func (r *tokenReporter) Inspect(_ context.Context, plan *tables.Plan) error {
	r.tokens = nil
	for _, table := range plan.Tables {
		if table.Name == dict.TokenTable {
			r.tokens = describeTokenChanges(table.PeekChanges())
		}
	}
	return nil
}

// Report implements Adviser.
func (r *tokenReporter) Report(_ context.Context, result *Result) {
	result.Tokens = r.tokens
	if result.SkippedTokens {
		const notice = "the restore keeps the present tokens, although the file has different ones; --table " + dict.TokenTable + " restores those"
		result.Review.Notices = append(result.Review.Notices, notice)
	}
}

// describeTokenChanges decodes changes of the table of tokens. The result has no hashes.
func describeTokenChanges(changes iter.Seq[fsm.Change]) []api.RestoredToken {
	var tokens []api.RestoredToken
	for change := range changes {
		name := string(change.Key)
		before := describeStoredToken(name, change.Old)
		after := describeStoredToken(name, change.New)
		hasOtherSecret := before != nil && after != nil && auth.IDOfToken(change.Old) != auth.IDOfToken(change.New)
		if hasOtherSecret {
			// The token was revoked and created again, perhaps because its secret had leaked. These are two tokens with one name.
			tokens = append(tokens, api.RestoredToken{Before: before}, api.RestoredToken{After: after})
		} else {
			tokens = append(tokens, api.RestoredToken{Before: before, After: after})
		}
	}
	return tokens
}

// describeStoredToken returns nil if stored is nil. A damaged token is only named, because the restore may be meant to repair it.
func describeStoredToken(name string, stored []byte) *api.Token {
	if stored == nil {
		return nil
	}
	token, err := auth.DecodeToken(stored)
	if err != nil {
		return &api.Token{Name: name}
	}
	token.Name = name // Authentication looks a token up by its key.
	return &token
}
