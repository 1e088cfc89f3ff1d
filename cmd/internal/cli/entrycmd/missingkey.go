package entrycmd

// This file explains why get or delete has not found a key. Both fold the key to lower case, as Postfix does for most tables. But a
// table can have keys with capitals: verify(8), for example, stores Ann.Lee@example.com as the sender has spelled it.

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// maxSearchedInScripts is the size of the largest table that is searched for other spellings without a terminal. A script may look up
// many missing keys, and each search reads the whole table.
const maxSearchedInScripts = 10_000

func noEntryError(table, key string) *api.Error {
	return api.Errorf(api.NotFound, "key %q not found", key).WithCause("there is no entry for %q in %s", key, table)
}

// noFoldAdvice says how to reach a missing key that the table has with capitals. It returns "" if no such key is found.
func noFoldAdvice(ctx context.Context, a *app.App, table, typed string) string {
	agent := a.DetailsClient()
	info, err := agent.Table(ctx, table)
	if err != nil || info.Type != dict.TypeHash {
		return ""
	}
	if typed != string(dict.Fold([]byte(typed))) {
		exact, err := agent.Get(ctx, table, []byte(typed), true, false)
		if err == nil && exact.Found {
			return "the table has this key with its capitals, so add --no-fold"
		}
	}
	if info.Entries > maxSearchedInScripts && !a.ShowsConfirmations() {
		return ""
	}
	if stored := findSpelling(ctx, a, table, typed); stored != "" {
		return fmt.Sprintf("the table has it with capitals, so write it as %q and add --no-fold", stored)
	}
	return ""
}

// findSpelling returns a key with capitals that folds to the same key as typed, or "". It gives up after one page of search results.
func findSpelling(ctx context.Context, a *app.App, table, typed string) string {
	errEnough := errors.New("the search can end")
	folded := dict.Fold([]byte(typed))
	stored := ""
	hits := 0
	// A search that fails only costs the hint.
	a.DetailsClient().Find(ctx, typed, []string{table}, func(hit tables.Hit) error {
		hits++
		if hit.Key != string(folded) && bytes.Equal(dict.Fold([]byte(hit.Key)), folded) {
			stored = hit.Key
		}
		if stored != "" || hits == api.MaxPageSize {
			return errEnough
		}
		return nil
	})
	return stored
}
