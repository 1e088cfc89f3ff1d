package apply

// A snapshot file brings the fallback copies of a lost cluster to the rebuilt one. A migration reuses such a copy if the table's query and
// hosts are still the same. Any other would stay for ever, with a warning that nobody synchronizes it.

import (
	"context"
	"fmt"
	"time"

	"postraft/dict/source"
)

// dropOrphanedFallbacks drops the fallback copies that no node defines, and returns notes for the operator. No relay answers from such a
// copy, and one that is migrated later fills its own again.
func (r *Relay) dropOrphanedFallbacks(ctx context.Context) (notes []string) {
	states, err := r.config.Agent.SourceStates(ctx)
	if err != nil {
		return nil // The status warns of any orphan, and the next migration drops it.
	}
	for _, state := range states {
		from, err := source.Parse(state.Source)
		if err != nil || !from.IsFallback() || !state.Vanished {
			continue
		}
		if err := r.dropUnusedFallback(ctx, state.Table, time.Now().Add(forgetTimeout)); err != nil {
			notes = append(notes, fmt.Sprintf("no relay uses the fallback copy %s, but it was not dropped: %v; "+
				"run: postraft table drop %[1]s", state.Table, err))
		}
	}
	return notes
}
