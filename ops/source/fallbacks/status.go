package fallbacks

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
)

// States returns the state of each copy, sorted by its Postfix table.
func (k *Keeper) States() []api.FallbackState {
	copies := k.Copies()
	var states []api.FallbackState
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		c := copies[name]
		use := k.parts.Proxy.UseOf(c)
		state := api.FallbackState{
			Table:        name,
			Copy:         c.RaftTable,
			Distrusted:   c.IsDistrusted,
			Behind:       use.IsBehind,
			FailingSince: use.FailingSince,
			Answered:     use.Answered,
			Deferred:     use.Deferred,
		}
		if tables, err := k.parts.Node.State(c.RaftTable); err == nil {
			stored := c.State(tables)
			state.Ready = stored.IsFinished
			state.Incomplete = stored.Incomplete
			state.Refilling = stored.IsRefilling
			state.MaxAgeSeconds = int64(c.MaxAge(tables).Seconds())
		}
		states = append(states, state)
	}
	return states
}

// TableUses returns the use of a raft table on the named node, if that is a copy which answers in place of its server. While the server
// works, Postfix does not depend on the copy, and the reader would replace it.
func (k *Keeper) TableUses(node, raftTable string) []api.TableUse {
	for _, c := range k.Copies() {
		use := k.parts.Proxy.UseOf(c)
		if c.RaftTable != raftTable || use.FailingSince.IsZero() || use.LastUsed.IsZero() {
			continue
		}
		return []api.TableUse{{
			Node:    node,
			Service: "fallback copy",
			Ago:     int64(time.Since(use.LastUsed).Seconds()),
		}}
	}
	return nil
}

// AddTo completes the status of the agent.
func (k *Keeper) AddTo(status *api.Status) {
	status.Fallbacks = k.States()
	k.correctSyncWarnings(status.TypedWarnings)
	for _, warning := range slices.Concat(k.refusalWarnings(), k.outageWarnings(status.Fallbacks), distrustWarnings(status.Fallbacks)) {
		status.AddWarning(warning)
	}
}

// outageWarnings returns one warning for all copies that are in use, because their tables usually fail together.
func (k *Keeper) outageWarnings(states []api.FallbackState) []api.Warning {
	var tables []string
	since := time.Now()
	isReaderFailing := false
	for _, state := range states {
		isInUse := state.Ready && !state.Distrusted && !state.Behind && !state.FailingSince.IsZero()
		if !isInUse || k.IsLoginRefused(state.Copy) {
			continue
		}
		start, isOngoing := k.outageOf(k.Copies()[state.Table])
		if !isOngoing {
			continue
		}
		tables = append(tables, state.Table)
		isReaderFailing = isReaderFailing || k.parts.Readers.IsReaderFailing(state.Copy)
		if start.Before(since) {
			since = start
		}
	}
	if len(tables) == 0 {
		return nil
	}
	names := strings.Join(tables, ", ")
	warning := api.Warning{Kind: api.WarnFallback, Since: since}
	if isReaderFailing {
		warning.Text = fmt.Sprintf("a server fails, so fallback copies answer for %s; see the mail log", names)
	} else {
		// Only the next lookup in each table can tell whether Postfix reaches the server too.
		warning.Text = fmt.Sprintf("fallback copies answered for %s within the last minute, but their server may be back", names)
		warning.Advice = "this ends a minute after the last failed lookup; if it stays, see the mail log, and run: postfix reload"
	}
	return []api.Warning{warning}
}

func distrustWarnings(states []api.FallbackState) []api.Warning {
	var warnings []api.Warning
	for _, state := range states {
		if state.Distrusted {
			text := fmt.Sprintf("the fallback copy of %s is not used, because this relay gets other answers from the server than the "+
				"copy's reader does; if the relays have different databases, run: postraft adopt --apply --name %[1]s=NEW-NAME", state.Table)
			warnings = append(warnings, api.Warning{Kind: api.WarnFallback, Table: state.Copy, Text: text})
		}
	}
	return warnings
}
